import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { WatchedGateway } from '../../../test/grpc/watched-gateway.ts';
import { ManualClock } from '../../../test/memory/manual-clock.ts';
import { NodeId } from '../../base/units.ts';
import {
  type AnswerTo,
  ask,
  BrokerError,
  type BrokerGateway,
  type BrokerRequest,
  type CallContext,
  type OutgoingMessage,
  type ReceiveRequest,
  type TopicRoute,
} from '../common/broker-api.ts';
import { OTHER_GROUPS } from '../common/limits/cluster.ts';
import { PollRotation } from './poll-rotation.ts';
import { Router } from './router.ts';

const TOPIC = 'orders';
const NAMES = ['a', 'b', 'c'];
const CONTEXT: CallContext = {
  deadlineAtMonotonicMs: 60_000,
  signal: new AbortController().signal,
};

/** Three groups in memory, and the router of a node of each. */
async function aCluster(holders: readonly string[] = NAMES) {
  const clock = new ManualClock();
  const groups = new Map<string, WatchedGateway>();
  for (const groupId of NAMES) groups.set(groupId, await WatchedGateway.open({ clock, groupId }));
  const groupOf = (name: string): WatchedGateway => groups.get(name) as WatchedGateway;
  for (const name of holders) await groupOf(name).addTopic(TOPIC, 2);
  const acceptors = NAMES.map((groupId): Pick<BrokerGateway, 'call' | 'makeTopic'> => {
    const names = NAMES.filter((name) => name !== groupId);
    const routeOf = (group: string, topic: string): TopicRoute => {
      const { local } = groupOf(group);
      return { group, topic: local.topic(topic), nodes: [], hasLeader: local.hasLeader() };
    };
    const own = groupOf(groupId);
    const others = {
      names,
      forget: () => undefined,
      ask: async <R extends BrokerRequest>(name: string, request: R): Promise<AnswerTo<R>> =>
        ask(groupOf(name), request, CONTEXT),
      routes: async (topic: string) => names.map((name) => routeOf(name, topic)),
    };
    const options = {
      groupId,
      local: { ...own.local, nodeId: NodeId('n1') },
      others,
      clock,
      pollRotation: new PollRotation(groupId),
      layout: () => null,
      listed: () => null,
    };
    const router = new Router(options, (...asked) => own.call(...asked));
    return {
      call: (request) => router.answer(request, CONTEXT),
      makeTopic: (topic) => router.makeTopic(topic, 2, CONTEXT),
    };
  });
  const at = (node: number) => acceptors[node % acceptors.length] as (typeof acceptors)[number];
  return { clock, groupOf, at };
}

function aMessage(messageId: string, messageGroup?: string): OutgoingMessage {
  return {
    topic: TOPIC,
    messageId,
    body: Buffer.from(messageId),
    bodyEncoding: 'identity',
    tag: null,
    keys: [],
    userProperties: {},
    bornTimestampMs: 1,
    bornHost: '10.1.0.2:6',
    traceContext: null,
    ...(messageGroup !== undefined && { messageGroup }),
  };
}

const poll: ReceiveRequest = {
  kind: 'receive',
  group: 'g',
  topic: TOPIC,
  filter: { tags: [] },
  batchSize: 3,
  invisibleMs: 43_200_000,
  autoRenew: false,
  waitMs: 0,
  clientId: 'c',
  attemptId: '',
};

test('whatever node is asked, each message comes once and is acknowledged anywhere', async () => {
  const nodes = fc.array(fc.nat(2), { minLength: 1, maxLength: 30 });
  const holders = fc.subarray(NAMES, { minLength: 1 });
  await fc.assert(
    fc.asyncProperty(holders, nodes, nodes, async (having, senders, ackers) => {
      const { at } = await aCluster(having);
      for (const [i, node] of senders.entries()) {
        await ask(at(node), { kind: 'send', messages: [aMessage(`m${i}`)] }, CONTEXT);
      }
      const received: string[] = [];
      const handles: string[] = [];
      for (let i = 0; received.length < senders.length; i++) {
        const { messages } = await ask(at(ackers[i % ackers.length] ?? 0), poll, CONTEXT);
        ok(messages.length > 0, 'a poll finds what is there, in whichever group');
        received.push(...messages.map(({ messageId }) => messageId));
        handles.push(...messages.map(({ handle }) => handle));
      }
      deepEqual(received.sort(), senders.map((_, i) => `m${i}`).sort());
      const request = { kind: 'ack', group: 'g', topic: TOPIC, handles } as const;
      const { outcomes } = await ask(at(ackers[0] ?? 0), request, CONTEXT);
      deepEqual(new Set(outcomes), new Set(['ok']));
    }),
  );
});

test('messages of a message group or lite topic, and consumers of those, go to the first group that has the topic', async () => {
  const { at, groupOf } = await aCluster(['b', 'c']);
  for (const node of [0, 1, 2]) {
    await ask(at(node), { kind: 'send', messages: [aMessage(`m${node}`, 'alice')] }, CONTEXT);
    const lite = { ...aMessage(`lite${node}`), liteTopic: 'x' };
    await ask(at(node), { kind: 'send', messages: [lite] }, CONTEXT);
    await ask(at(node), { ...poll, autoRenew: true, isLite: true }, CONTEXT);
  }
  equal(groupOf('b').requests('send').length, 6);
  equal(groupOf('b').requests('receive').length, 3);
});

test('a client of unknown type gets no message of the topic itself, until a leader knows its type', async () => {
  const { at, groupOf } = await aCluster();
  const idsOf = async (type: { isLite?: boolean; mayBeLite?: boolean }, clientId = 'c') => {
    const ids: string[] = [];
    for (const node of [0, 1, 2]) {
      const { messages } = await ask(at(node), { ...poll, clientId, ...type }, CONTEXT);
      ids.push(...messages.map(({ messageId }) => messageId));
    }
    return ids.sort();
  };
  const sendToEach = async (round: number) => {
    for (const name of NAMES)
      await ask(groupOf(name), { kind: 'send', messages: [aMessage(name + round)] }, CONTEXT);
  };
  await sendToEach(1);
  deepEqual(await idsOf({ mayBeLite: true }), [], 'its group has nothing on record');
  deepEqual(await idsOf({ isLite: false }), ['a1', 'b1', 'c1']);
  await sendToEach(2);
  deepEqual(await idsOf({ mayBeLite: true }, 'lite'), [], 'its group has ordinary members');
  deepEqual(await idsOf({ mayBeLite: true }), ['a2', 'b2', 'c2']);
  const sync = { topic: TOPIC, group: poll.group, liteTopics: ['x'], from: null };
  await ask(at(1), { kind: 'liteSync', ...sync, clientId: 'lite', action: 'add' }, CONTEXT);
  await ask(at(0), { kind: 'send', messages: [{ ...aMessage('x1'), liteTopic: 'x' }] }, CONTEXT);
  await sendToEach(3);
  deepEqual(await idsOf({ mayBeLite: true }, 'lite'), ['x1']);
});

test('a topic that is asked for everywhere is made in one group, and found by all', async () => {
  const { at, groupOf } = await aCluster([]);
  await Promise.all([0, 1, 2].map((node) => at(node).makeTopic(TOPIC, 2, CONTEXT)));
  await at(1).makeTopic(TOPIC, 2, CONTEXT);
  equal(NAMES.filter((name) => groupOf(name).local.topic(TOPIC) !== null).length, 1);
});

test('a group in trouble does not hold up a poll; when all are, it fails', async () => {
  const { at, groupOf } = await aCluster();
  await ask(at(1), { kind: 'send', messages: [aMessage('m')] }, CONTEXT);
  const failure = new BrokerError('timeout', 'no leader');
  groupOf('a').refusals.set('receive', failure);
  equal((await ask(at(0), poll, CONTEXT)).messages.length, 1);
  for (const name of NAMES) groupOf(name).refusals.set('receive', failure);
  await ask(at(0), poll, CONTEXT).then(
    () => ok(false, 'no group could be asked'),
    (error: unknown) => equal(error, failure),
  );
});

test('a push consumer, which polls every node, is served by the group of the node', async () => {
  const { at, groupOf } = await aCluster();
  await ask(at(0), { ...poll, autoRenew: true }, CONTEXT);
  deepEqual(
    NAMES.map((name) => groupOf(name).requests('receive').length),
    [1, 0, 0],
  );
});

/** Each group has a backlog; a message's id begins with the name of its group. */
async function aBacklog(countOf: (name: string) => number) {
  const { at } = await aCluster();
  for (const [node, name] of NAMES.entries()) {
    const messages = Array.from({ length: countOf(name) }, (_, i) => aMessage(`${name}${i}`));
    for (const message of messages)
      await ask(at(node), { kind: 'send', messages: [message] }, CONTEXT);
  }
  return async (group = 'g') =>
    (await ask(at(0), { ...poll, group }, CONTEXT)).messages[0]?.messageId[0];
}

test('polls stay in the group of their node while it fills whole batches, and still reach the others', async () => {
  const next = await aBacklog(() => 120);
  const round = `${'a'.repeat(1 + OTHER_GROUPS.pollStaysMax)}bc`;
  let sources = '';
  while (sources.length < 2 * round.length) sources += await next();
  equal(sources, round + round);
});

test('after a batch that is not full, the groups rotate again', async () => {
  const next = await aBacklog((name) => (name === 'a' ? 4 : 30));
  deepEqual([await next(), await next(), await next(), await next()], ['a', 'a', 'b', 'c']);
});

test('consumer groups that poll in step each reach every broker group', async () => {
  const next = await aBacklog(() => 120);
  const sources = { g: new Set(), h: new Set(), i: new Set() };
  for (let i = 0; i < OTHER_GROUPS.pollStaysMax + NAMES.length; i++)
    for (const [group, seen] of Object.entries(sources)) seen.add(await next(group));
  for (const seen of Object.values(sources)) deepEqual(seen, new Set(NAMES));
});
