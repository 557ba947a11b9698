/** The page and the command line say the same of one cluster, and read input alike. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { questionHandlers } from '../../src/broker/front/http/api/questions.ts';
import { SharedAnswers } from '../../src/broker/front/http/api/shared-answers.ts';
import { createBrokerCallClient } from '../../src/client/broker-call-client.ts';
import { clusterAudit } from '../../src/client/cluster-audit.ts';
import { judgeCluster } from '../../src/client/cluster-checks.ts';
import { MqClient } from '../../src/client/mq-client.ts';
import { NodeDirectory } from '../../src/client/node-directory.ts';
import { reasonZh } from '../../src/page/reason-text.ts';
import type { AdminRequest } from '../../src/protocol/admin/admin.ts';
import { NO_OPTIONS } from '../../src/protocol/admin/admin.ts';
import { aNodeReport } from '../cli/memory-cluster.ts';
import { aHealth } from '../cli/memory-group.ts';
import { HOSTS, SharedMachines } from '../cli/shared-machines.ts';
import { ManualClock } from '../memory/manual-clock.ts';
import { type Fixture, GROUP, openBroker, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';
import { openPage, posted } from './page-fixture.ts';

function checksOnPage(cluster: SharedMachines) {
  const groups = [...new Set(cluster.nodes.map(({ group }) => group))].map((group) => ({
    cluster: 'dev',
    group,
    leader: cluster.leaderOf(group),
    nodes: cluster.of(group).map((node) => ({
      nodeId: node.nodeId,
      raft: node.raftAddress,
      report: cluster.isUp(node) ? cluster.reportOf(node) : null,
    })),
  }));
  const sources = {
    cluster: { groups: groups.map(({ group }) => group) },
    status: async () => ({ groups, nameServers: [] }),
    administer: async (group: string, request: AdminRequest) =>
      cluster.answer({ options: NO_OPTIONS, request }, cluster.of(group)[0]!),
  };
  const handlers = questionHandlers(sources as never, new SharedAnswers(new ManualClock()));
  return handlers.checks({}, null as never);
}

for (const [what, spoil] of [
  ['small machines', (cluster) => Object.assign(cluster, { coreCount: 2 })],
  ['a dead machine', ({ dead }) => dead.add(HOSTS[2])],
  ['a full disk', ({ full }) => full.add(HOSTS[1])],
  ['a slow disk', ({ slow }) => slow.add(HOSTS[1])],
  ['a dead broker of the last broker group', ({ dead }) => dead.add('c2')],
  ['a dead broker group', ({ dead }) => dead.add('c1').add('c2').add('c3')],
  ['a drain', ({ nodes }) => Object.assign(nodes[1]!, { drainedAtMs: 0 })],
] satisfies [string, (cluster: SharedMachines) => unknown][]) {
  test(`the page has the findings of check for ${what}, and can say them in Chinese`, async () => {
    const cluster = new SharedMachines(3);
    spoil(cluster);
    const { text } = await cluster.run('check', '--timeout', '2s');
    const printed = [...text.matchAll(/^ {2}(?:FAILED|review) +(.*)/gm)].map(([, title]) => title);
    const { count, open } = await checksOnPage(cluster);
    match(text, new RegExp(`^CHECKS ${count - open.length}/${count} ok, \\d`, 'm'));
    const titles = open.map(({ id, subject }) => (subject === null ? id : `${id} of ${subject}`));
    deepEqual(titles.sort(), printed.sort());
    for (const { observed, observedReason: reason } of open)
      if (reason) match(reasonZh(reason, observed) ?? '', /\p{Script=Han}/u);
  });
}

test('a silent name server is a warning, and it is a failure if none answers', () => {
  const verdictsOf = (own: Record<string, boolean>, ...ofBrokers: Record<string, boolean>[]) => {
    const nameServers = Object.entries(own).map(([address, isReachable]) => ({
      address,
      isReachable,
    }));
    const members = ofBrokers.map((each) => {
      const all = Object.entries(each).map(([address, isReached]) => ({ address, isReached }));
      return { health: { ...aHealth('n1' as never), nameServers: { all } } };
    });
    const report = { checks: [], consumerChecks: [], members } as never;
    const seen = { status: { groups: [], nameServers }, reports: [], machines: [] };
    return judgeCluster(seen, new Map([['a', report]])).findings.map(({ verdict }) => verdict);
  };
  deepEqual(verdictsOf({}), []);
  deepEqual(verdictsOf({}, { a: false }, { a: true }), []);
  deepEqual(verdictsOf({ a: true }, { a: true, b: false }), ['warning']);
  deepEqual(verdictsOf({ a: false }, { a: true }), ['failed']);
  deepEqual(verdictsOf({}, { a: false, b: false }), ['failed']);
});

test('a node that status calls diverged fails the check', () => {
  const checkpoints = { lastIndex: null, agreedIndex: null, divergence: 'another digest' };
  const report = aNodeReport('n1', { checkpoints });
  const nodes = [{ nodeId: 'n1', raft: '', grpc: null, http: null, why: '', report }];
  const status = { groups: [{ cluster: '', group: 'a', leader: 'n1', nodes }], nameServers: [] };
  const reports = new Map([['a', { checks: [], consumerChecks: [], members: [] }]]);
  const [found] = judgeCluster({ status, reports: [], machines: [] }, reports).findings;
  deepEqual([found?.verdict, found?.observed], ['failed', 'n1 reports: another digest']);
});

test('the audit names a node whose address is unknown', async (t) => {
  const clock = new ManualClock();
  const nodes = [{ nodeId: 'n2', raft: '', grpc: null, http: null }];
  const directory = new NodeDirectory({ nameServers: [], endpoints: nodes, clock });
  const client = new MqClient({ directory, connect: createBrokerCallClient, clock, timeoutMs: 0 });
  t.after(() => client.close());
  const { problems } = await clusterAudit(client, [{ group: 'a', nodes }], { find: '', only: '' });
  deepEqual([problems[0]?.node, problems[0]?.reason?.code], ['n2', 'addressUnknown']);
});

test('the page names the message that blocks a consumer group', async (t) => {
  const { ask, broker } = await openPage(t);
  await broker.send({ messageId: 'M1', messageGroup: 'a' }, { messageId: 'M2', messageGroup: 'a' });
  await broker.receive({ clientId: 'hanging', batchSize: 1 });
  const [head] = (await ask('heads', { name: GROUP })).heads;
  deepEqual([head?.attempt, head?.clientId], [1, 'hanging']);
  const place = { queueId: String(head?.queueId), queueOffset: String(head?.queueOffset) };
  deepEqual(await ask('queued', { topic: TOPIC, brokerGroup: 'g1', ...place }), {
    messageId: 'M1',
  });
});

test('a reset shows as a skip for each unfinished message, and not for a consumed one', async (t) => {
  const { broker } = await openPage(t);
  for (const messageId of ['done', 'flying', 'blocked', 'waiting']) {
    await broker.send({ messageId, messageGroup: 'a' });
    const got = messageId === 'waiting' ? [] : await broker.receive();
    if (messageId === 'done') await broker.ack(...got.map(({ handle }) => handle));
  }
  const reset = { group: GROUP, topic: TOPIC, queueId: null, dryRun: false };
  for (let round = 0; round < 2; round++)
    await broker.serve({ kind: 'resetOffset', ...reset, to: { kind: 'latest' } }, 'offsetReset');
  const skipCountOf = async (id: string) =>
    (await runAt(broker, 'message', 'trace', id)).stdout.split('skipped by a reset').length - 1;
  for (const [id, count] of Object.entries({ done: 0, flying: 1, blocked: 1, waiting: 1 }))
    equal(await skipCountOf(id), count, id);
});

test('a search from a day to the same day finds the messages of that day', async (t) => {
  const { broker } = await openPage(t);
  await broker.clock.advanceSettling(5);
  await broker.send({ messageId: 'M1' });
  const day = new Date(broker.clock.wallMs()).toISOString().slice(0, 10);
  const { stdout } = await runAt(broker, 'message', 'find', 'M1', '--time', `${day}..${day}`);
  match(stdout, /id M1/);
});

async function giveUp(broker: Fixture, group: string, count: number): Promise<void> {
  const topic = `of-${group}`;
  await broker.serve({ kind: 'topicPut', topic, queueCount: 1 }, 'topicPut');
  const change = { group, mayCreate: true, deadLetterTopic: 'graveyard' };
  await broker.serve({ kind: 'groupChange', ...change }, 'groupChanged');
  for (let at = 0; at < count; at++) {
    await broker.send({ topic });
    for (const { handle, messageId } of await broker.receive({ group, topic }))
      await broker.serve({ kind: 'deadLetter', group, topic, handle, messageId }, 'deadLettered');
  }
}

test('the dead letters of a consumer group are found among those of another, each once', async (t) => {
  const { ask, broker } = await openPage(t);
  await broker.serve({ kind: 'topicPut', topic: 'graveyard', queueCount: 1 }, 'topicPut');
  await giveUp(broker, 'quiet', 52);
  await giveUp(broker, 'loud', 55);
  const first = await ask('letters', { group: 'quiet' });
  const second = await ask('letters', { group: 'quiet', before: String(first.before) });
  deepEqual(
    [...first.letters, ...second.letters].map(({ letterOffset }) => letterOffset),
    Array.from({ length: 52 }, (_, at) => 51 - at),
  );
  equal(second.before, null);
});

test('the page and the command line take the same values for a setting', async (t) => {
  const { broker, raw } = await openPage(t);
  const key = 'topics-max';
  for (const [value, saved] of [
    ['25.000', null],
    ['0x20', null],
    ['1e3', null],
    ['25,000', '25000'],
    [' 2k ', '2000'],
  ] as const) {
    const { answer, status } = await raw('settingSet', posted({ key, value, isDryRun: false }));
    const { settings } = await broker.serve({ kind: 'settingList' }, 'settings');
    equal(status === 200 ? settings.find((each) => each.key === key)?.value : null, saved, value);
    const { exit } = await runAt(broker, 'cluster', 'settings', 'set', key, value, '--dry-run');
    equal(exit === 0, status === 200, `${value}: ${answer.error}`);
  }
});

test('a topic is created while a broker group is silent, and not twice', async (t) => {
  const { change, raw } = await openPage(t, await openBroker());
  const order = { topic: 'new', queueCount: 1, messageTypes: [], isFixed: false };
  deepEqual(
    (await change('topicCreate', order)).lacking.map(({ group }) => group),
    ['g3'],
  );
  match((await raw('topicCreate', posted(order))).answer.error, /exists/);
});

test('what is typed too large is refused with its real limit, and without the name of a field', async (t) => {
  const { raw } = await openPage(t);
  const errorOf = async (name: string, order: object) =>
    (await raw(name, posted(order))).answer.error;
  const topic = { topic: 'new', messageTypes: [], isFixed: false };
  match(await errorOf('topicCreate', { ...topic, queueCount: 5e9 }), /1024/);
  match(await errorOf('send', { body: 'x'.repeat(10_001) }), /at most 10000 characters/);
  match(await errorOf('send', { body: 'x'.repeat(70_000) }), /too long/);
});
