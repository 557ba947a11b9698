import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from 'yaml';
import { openBroker } from '../../../test/broker/broker-fixture.ts';
import { ClusterTerminal } from '../../../test/cli/cluster-terminal.ts';
import { failed } from '../../../test/cli/memory-environment.ts';

const FILE = `
topics:
  - { name: orders, queues: "4", permission: RW, types: [FIFO, normal], minRetention: 1h30m, maxRetention: 48h, keepUnconsumed: yes }
  - { name: 007, permission: none, liteExpiry: 1h }
groups:
  - { name: billing, attempts: 5, backoff: 10s .. 600s, deadLetterTopic: failed, liteModel: exclusive }
  - name: "no"
users:
  - name: shop
    enabled: Yes
    secretEnv: SHOP
    rules:
      - { effect: allow, resource: topic, pattern: "*", actions: sub }
      - { effect: allow, resource: topic, pattern: "*", actions: [pub] }
      - { effect: deny, resource: topic, pattern: pay*, actions: all, sources: [10.0.0.0/8] }
`;

const RULE_FROM = `
users:
  - name: shop
    rules:
      - effect: allow
        resource: topic
        pattern: orders
        actions: pub
        sources:`;

function apply(
  terminal: ClusterTerminal,
  file: string | Buffer,
  ...flags: string[]
): Promise<number> {
  terminal.inputs.set('mq.yaml', [Buffer.from(file)]);
  terminal.variables['SHOP'] = 'planted-secret';
  return terminal.run('definitions', 'apply', 'mq.yaml', ...flags);
}

async function exported(terminal: ClusterTerminal, ...flags: string[]): Promise<string> {
  equal(await terminal.run('definitions', 'export', ...flags), 0);
  return terminal.stdout.text;
}

async function defined() {
  const broker = await openBroker();
  const terminal = new ClusterTerminal(broker);
  equal(await apply(terminal, FILE), 0, terminal.stderr.text);
  return { broker, terminal, state: broker.replica.state };
}

test('an export, applied to an empty cluster, exports the same', async () => {
  const { terminal } = await defined();
  const [yaml, json] = [await exported(terminal), await exported(terminal, '-o', 'json')];
  deepEqual(parse(yaml), JSON.parse(json));
  deepEqual(parse(yaml).topics[1], {
    name: 'orders',
    queues: 4,
    permission: 'read+write',
    types: 'normal,fifo',
    minRetention: '90m',
    maxRetention: '2d',
    keepUnconsumed: true,
    once: 'none',
    liteExpiry: 'none',
  });
  doesNotMatch(yaml, /secret/);
  for (const file of [
    yaml,
    json,
    Buffer.from(`\ufeff${yaml.replaceAll('\n', '\r\n')}`, 'utf16le'),
  ]) {
    const other = new ClusterTerminal(await openBroker());
    equal(await apply(other, file, '--generate-secrets'), 0, other.stderr.text);
    match(other.stdout.text, /^secret of shop: \w+$/m);
    equal(await exported(other), yaml);
  }
});

test('a second apply, a dry run and a check write nothing', async () => {
  const { state, terminal } = await defined();
  const { appliedIndex } = state;
  equal(await apply(terminal, FILE), 0);
  equal(await apply(terminal, FILE, '--check', '--prune'), 0);
  const changed = FILE.replace('"4"', '6')
    .replace('007', 'new')
    .replace('attempts: 5', 'attempts: 6');
  equal(await apply(terminal, changed, '--check'), 9);
  equal(await apply(terminal, changed, '--dry-run', '--prune'), 0);
  match(
    terminal.stdout.text,
    /^~ topic orders\n {4}queues: 4 -> 6\n\+ topic new\n.*^- topic 007: loses its messages$/ms,
  );
  equal(state.appliedIndex, appliedIndex);
});

test('a file with a problem changes nothing, and the message names the cause', async () => {
  const { state, terminal } = await defined();
  const { appliedIndex } = state;
  terminal.variables = { MQ_RAFT_USER: 'shop', MQ_RAFT_SECRET: 'planted-secret' };
  const cases = [
    ['', 2, /empty/],
    ['topics:', 2, /write \[\]/],
    ['topics: [{name: a, queus: 2}]', 2, /topics > a: unknown key 'queus': did you mean queues/],
    ['topics: [{queues: 2}]', 2, /item 1 > name: is missing/],
    ['topics: [{name: a, maxRetention: 3}]', 2, /not a valid duration/],
    ['topics:\n  - name: *', 2, /line 2/],
    ['topics: [{name: a}, {name: a}]', 4, /listed twice/],
    ['topics: [{name: a}, {name: b c}]', 4, /topic b c/],
    ['topics: [{name: a}, {name: orders, queues: 1}]', 4, /has 4 queues/],
    ['topics: [{name: a, minRetention: 2d, maxRetention: 1d}]', 4, /longer than/],
    ['topics: [{name: a, brokerGroups: [x]}]', 4, /broker group x/],
    ['topics: [{name: orders, maxRetention: 1d}]', 2, /needs confirmation/],
    ['users: [{name: bob}]', 4, /--generate-secrets/],
    ['users: [{name: bob, secretFile: none}]', 4, /missing or empty/],
    ['users: [{name: bob, secretEnv: SHOP, secretFile: s}]', 2, /bob: has both secretEnv and/],
    [`${RULE_FROM}\n`, 2, /sources: is empty; write \[\]/],
    [`${RULE_FROM} " , "`, 2, /sources: is empty/],
    [`${RULE_FROM} [""]`, 2, /must be an address/],
    ['users: [{name: shop, enabled: false}]', 4, /another user/],
  ] as const;
  for (const [file, exit, told] of cases) {
    equal(await apply(terminal, file), exit, file);
    match(terminal.stderr.text, told);
  }
  equal(state.appliedIndex, appliedIndex);
});

test('an empty --from is refused, not taken for every address', async () => {
  const { state, terminal } = await defined();
  const { appliedIndex } = state;
  for (const verb of ['allow', 'deny', 'explain']) {
    for (const from of ['', ' , ']) {
      const rule = ['--user', 'shop', '--topic', 'orders', '--action', 'pub', '--from', from];
      equal(await terminal.run('acl', verb, ...rule), 2);
      match(terminal.stderr.text, /--from names no address/);
    }
  }
  equal(state.appliedIndex, appliedIndex);
});

test('an unknown action is refused, also beside all', async () => {
  const { terminal } = await defined();
  const rule = ['--user', 'shop', '--topic', 'orders', '--action', 'all,-delete'];
  equal(await terminal.run('acl', 'allow', ...rule), 2);
  match(terminal.stderr.text, /'-delete' is not an action/);
});

test('--prune asks first, and spares dead-letter topics and absent sections', async () => {
  const { broker, state, terminal } = await defined();
  await broker.send({ topic: 'failed' });
  equal(await apply(terminal, 'topics: [{name: orders}]', '--prune'), 2);
  equal(await apply(terminal, 'topics: [{name: orders}]', '--prune', '--yes'), 0);
  deepEqual(
    state.topics().map(({ topic }) => topic),
    ['failed', 'orders'],
  );
  deepEqual([state.groups().length, state.topic('orders')?.queueCount], [2, 4]);
});

test('a list of rules replaces the old one', async () => {
  const { terminal } = await defined();
  const rule = { effect: 'allow', resource: 'topic', pattern: '*', actions: ['get'], sources: [] };
  for (const rules of [[rule], []]) {
    equal(await apply(terminal, JSON.stringify({ users: [{ name: 'shop', rules }] })), 0);
    deepEqual(parse(await exported(terminal)).users[0].rules, rules);
  }
});

test('a run that fails halfway says so, and the next one finishes it', async () => {
  const terminal = new ClusterTerminal(await openBroker());
  terminal.intercept = ({ kind }) => (kind === 'accessPut' ? failed('diskFull', 'full') : null);
  equal(await apply(terminal, FILE), 1);
  match(terminal.stderr.text, /4 of 5 changes are done.*user shop: full/s);
  terminal.intercept = () => null;
  equal(await apply(terminal, FILE), 0);
  equal(await apply(terminal, FILE, '--check'), 0);
});

test('queues count per broker group, and a topic stays in the broker groups that have it', async () => {
  const terminal = new ClusterTerminal(await openBroker(), await openBroker());
  equal(await apply(terminal, 'topics: [{name: a, queues: 2}, {name: b, brokerGroups: b1}]'), 0);
  const yaml = await exported(terminal);
  const [a, b] = parse(yaml).topics;
  deepEqual([a.queues, a.brokerGroups, b.brokerGroups], [2, undefined, ['b1']]);
  equal(await apply(terminal, yaml, '--check', '--prune'), 0);
});

test('quotas are checked, applied, exported and pruned', async () => {
  const { state, terminal } = await defined();
  equal(await apply(terminal, 'quotas: [{name: orders}]'), 2);
  equal(await apply(terminal, 'quotas: [{name: group/g, sendBytes: 1}]'), 4);
  const file =
    'quotas: [{name: topic/*, sendBytes: 1KiB/s, connections: none}, {name: user/shop, connections: none}]';
  equal(await apply(terminal, file, '--check'), 9);
  equal(state.quotas.count, 0);
  equal(await apply(terminal, file), 0);
  equal(await apply(terminal, file, '--check'), 0);
  const yaml = await exported(terminal);
  equal(await apply(terminal, 'quotas: []', '--prune', '--yes'), 0);
  equal(state.quotas.count, 0);
  equal(await apply(terminal, yaml), 0);
  deepEqual(state.quotas.all(), [
    { scope: 'topic', name: '*', measure: 'send-bytes', limit: 1024 },
  ]);
});

test('a period is applied to a new and an existing topic, and its export applies elsewhere', async () => {
  const { terminal } = await defined();
  equal(await apply(terminal, 'topics: [{ name: orders, once: 7d }, { name: pay, once: 1h }]'), 0);
  const text = await exported(terminal, '--only', 'topics');
  match(text, /once: 7d.*once: 1h/s);
  for (const other of [new ClusterTerminal(await openBroker()), (await defined()).terminal]) {
    equal(await apply(other, text), 0, other.stderr.text);
    equal(await exported(other, '--only', 'topics'), text);
  }
});
