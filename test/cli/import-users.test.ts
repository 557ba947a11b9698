/** `mq-raft import --users`: the users and rules of RocketMQ 5, never with more rights than they had. */
import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { authorize } from '../../src/broker/common/authorize.ts';
import { ruleText } from '../../src/cli/definitions/model.ts';
import { importRules } from '../../src/cli/import/rules.ts';
import { importUsers } from '../../src/cli/import/users.ts';
import { bitsOf, RESOURCE_NUMBERS } from '../../src/protocol/security/access.ts';
import { openBroker } from '../broker/broker-fixture.ts';
import { ClusterTerminal } from './cluster-terminal.ts';
import { MemoryRocketMq } from './memory-rocketmq.ts';

const IMPORT = ['import', '10.0.0.1:9876', '--users'];
const SHOP = { username: 'shop', password: 'secret-of-shop', userType: 'Normal' };
const ORDERS = { resource: 'Topic:orders', actions: ['Pub'], decision: 'Allow' };
const custom = (...entries: readonly object[]) => [{ policyType: 'Custom', entries }];

async function beside(access: MemoryRocketMq['access']) {
  const terminal = new ClusterTerminal(await openBroker());
  const there = new MemoryRocketMq(terminal.clock);
  there.access = access;
  terminal.openStream = () => there.openStream();
  return terminal;
}

test('users, secrets and rules come over by way of a definitions file', async () => {
  const policies = custom(
    { ...ORDERS, sourceIps: ['10.0.0.0/8'] },
    { resource: 'Group:shop*', actions: ['Sub', 'Get'], decision: 'Allow' },
    { resource: 'Cluster:old', actions: ['List'], decision: 'Allow' },
    { resource: 'Namespace:x', actions: ['All'], decision: 'Allow' },
  );
  const root = { username: 'root', password: 'secret-of-root', userType: 'Super' };
  const terminal = await beside({
    users: [SHOP, { ...root, userStatus: 'disable' }],
    acls: [{ subject: 'User:shop', policies }],
  });
  equal(await terminal.run(...IMPORT, '--dry-run'), 0, terminal.stderr.text);
  equal(terminal.files.size, 0);
  doesNotMatch(terminal.stdout.text + terminal.stderr.text, /secret-of/);
  equal(await terminal.run(...IMPORT, '--out', '/in/users.yaml'), 0);
  match(terminal.stderr.text, /user shop: left out .*Namespace:x/);
  equal(terminal.files.get('/in/users.secrets/shop.secret'), 'secret-of-shop\n');
  equal(await terminal.run(...IMPORT, '--out', '/in/users.yaml'), 4);

  terminal.inputs.set('/in/users.yaml', [Buffer.from(terminal.files.get('/in/users.yaml') ?? '')]);
  equal(await terminal.run('definitions', 'apply', '/in/users.yaml'), 0, terminal.stderr.text);
  equal(await terminal.run('definitions', 'export', '--only', 'users', '-o', 'json'), 0);
  const [first, second] = JSON.parse(terminal.stdout.text).users;
  deepEqual([first.name, first.super, first.enabled], ['root', true, false]);
  deepEqual([second.name, second.super, second.enabled], ['shop', false, true]);
  deepEqual(second.rules.map(ruleText), [
    'allow list on cluster *',
    'allow sub,get on group shop*',
    'allow pub on topic orders from 10.0.0.0/8',
  ]);
});

test('without users to take over nothing is written, and it says why', async () => {
  const cases = [
    [null, [], 3, /has no ACL 2\.0[\s\S]*plain_acl\.yml/],
    [{ users: [], acls: [] }, [], 3, /has no users/],
    [{ users: [{ username: 'shop' }], acls: [] }, [], 4, /does not reveal its secret/],
    [{ users: [SHOP], acls: [] }, ['--once'], 2, /--once/],
  ] as const;
  for (const [access, flags, exit, told] of cases) {
    const terminal = await beside(access);
    equal(await terminal.run(...IMPORT, ...flags), exit, terminal.stderr.text);
    match(terminal.stderr.text, told);
    equal(terminal.files.size, 0);
  }
  equal(await (await beside(null)).run('import', '10.0.0.1:9876', '--out', 'users.yaml'), 2);
});

test('a user that cannot be the same here is left out, and named', () => {
  const on = (broker: string, users: readonly Record<string, unknown>[]) => {
    return { broker, users, acls: [] };
  };
  const odd = [
    ...[{ username: '../shop' }, { password: 'short' }, { password: 'secret-of-shop ' }],
    ...[{ userType: 'Root' }, { userStatus: 'locked' }],
  ];
  for (const brokers of [
    ...odd.map((change) => [on('a', [{ ...SHOP, ...change }])]),
    [on('a', [SHOP]), on('b', [])],
    [on('a', []), on('b', [SHOP])],
    [on('a', [SHOP]), on('b', [{ ...SHOP, userType: 'Super' }])],
  ]) {
    const { users, notes } = importUsers(brokers, ['old']);
    deepEqual(users, []);
    match(notes.join(), /shop: left out/);
  }
  equal(importUsers([on('a', [SHOP]), on('b', [SHOP])], ['old']).users.length, 1);
});

test('what is not understood allows nothing; if it may deny, neither does the rest', () => {
  const odd = [
    ...[{ resource: 'Topic:a.b' }, { resource: 'orders' }, { resource: 'Topic:%DLQ%shop' }],
    ...[{ actions: ['Pub', 'Any'] }, { actions: [] }, { sourceIps: ['10.*'] }, { sourceIps: '' }],
    { until: 'tomorrow' },
  ];
  const counts = (policies: unknown) => {
    const { rules, notes } = importRules(policies, ['old']);
    return [rules.length, notes.length];
  };
  for (const change of odd) {
    deepEqual(counts(custom(ORDERS, { ...ORDERS, ...change })), [1, 1]);
    deepEqual(counts(custom(ORDERS, { ...ORDERS, ...change, decision: 'Deny' })), [0, 1]);
  }
  deepEqual(counts(custom(ORDERS, { ...ORDERS, decision: 'Reject' })), [0, 1]);
  deepEqual(counts(custom(ORDERS, { ...ORDERS, resource: 'Cluster:other' })), [1, 1]);
  deepEqual(counts([...custom(ORDERS), { policyType: 'Other', entries: [] }]), [0, 1]);
});

const entry = fc.record({
  resource: fc.constantFrom('*', 'Topic:*', 'Topic:a*', 'Topic:ab*', 'Topic:ab', 'Group:ab'),
  actions: fc.constantFrom(['Pub'], ['Sub'], ['All']),
  sourceIps: fc.constantFrom([], [], ['10.0.0.1'], ['10.0.0.2']),
  decision: fc.constantFrom('Allow', 'Deny'),
});
type Entry = typeof entry extends fc.Arbitrary<infer Value> ? Value : never;

/** What RocketMQ may decide. Between equally close entries that depends on their order. */
function decisionsThere(policies: readonly Entry[][], topic: string, from: string): string[] {
  const closeness = ({ resource }: Entry) => (resource.endsWith('*') ? resource.length : 100);
  const fits = ({ resource, actions, sourceIps }: Entry) =>
    new RegExp(`^${resource.replace('*', '.*')}$`).test(`Topic:${topic}`) &&
    !actions.some((action) => action === 'Sub') &&
    sourceIps.every((source) => source === from);
  const fitting = policies.map((each) => each.filter(fits)).find(({ length }) => length > 0) ?? [];
  const closest = Math.max(...fitting.map(closeness));
  return fitting.filter((each) => closeness(each) === closest).map(({ decision }) => decision);
}

test('the rules allow no more than the policies, and less only with a warning', () => {
  const entries = fc.array(entry, { maxLength: 4 });
  const property = fc.property(entries, entries, (first, second) => {
    const policies = [{ policyType: 'Default', entries: second }, ...custom(...first)];
    const { rules, notes } = importRules(policies, ['old']);
    const rows = rules.map(({ effect, resource, pattern, actions, sources }) => ({
      user: 'u',
      resource: RESOURCE_NUMBERS[resource],
      pattern,
      actions: bitsOf(actions),
      isDenied: effect === 'deny',
      sources: sources.join(),
    }));
    for (const name of ['ab', 'abc', 'a', 'b']) {
      for (const from of ['10.0.0.1', '10.0.0.2', '10.0.0.3']) {
        const need = { resource: 'topic', name, anyOf: ['pub'] } as const;
        const { isAllowed } = authorize({ isSuper: false, rules: rows }, need, from);
        const there = decisionsThere([first, second], name, from);
        if (isAllowed) ok(there.includes('Allow'), `wider: ${name} from ${from}`);
        else ok(!there.includes('Allow') || notes.length > 0, `narrower: ${name} from ${from}`);
      }
    }
  });
  fc.assert(property, { numRuns: 3_000 });
});
