/** A look-up is right, or says that it is partial. */

import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import {
  BrokerError,
  type MessageFindRequest,
  type OutgoingMessage,
} from '../../src/broker/common/broker-api.ts';
import { runCli } from '../../src/cli/main.ts';
import type { ClientTarget } from '../../src/client/messaging/messaging-client.ts';
import { MqClient } from '../../src/client/mq-client.ts';
import { NodeDirectory } from '../../src/client/node-directory.ts';
import type { BrokerCall } from '../../src/protocol/broker-api.ts';
import { failureReplyOf } from '../../src/protocol/broker-error.ts';
import { decodeMessageRecords, messageIdOf } from '../../src/protocol/message/message-record.ts';
import { REQUEST_CODE as REQUEST } from '../../src/protocol/remoting/codes.ts';
import { ClusterTerminal } from '../cli/cluster-terminal.ts';
import { aGroupRoute, MemoryNameServer } from '../cli/memory-cluster.ts';
import { answered, failed, MemoryTerminal } from '../cli/memory-environment.ts';
import { memoryMessaging } from '../cli/memory-messaging.ts';
import { type Fixture, GROUP, type openBroker, TOPIC } from './broker-fixture.ts';
import { terminalAt } from './broker-terminal.ts';
import { type ClassicClient, numberIn, openClassic, openClassicAt } from './classic-client.ts';
import { failOver } from './fork-scene.ts';
import { openGroups } from './groups-fixture.ts';
import { aCluster, moveTo } from './move-scene.ts';

const ONE_QUEUE = { kind: 'topicPut', topic: TOPIC, queueCount: 1 } as const;
const HOME_HOST = '10.0.0.3:10911';
const PHYSICAL_OFFSET_AT = 28;
const ALL_TIME = { beginTimestamp: 0, endTimestamp: '9223372036854775807' };

async function open(t: TestContext, options: Parameters<typeof openBroker>[0] = {}) {
  const fixture = await openClassic(t, options);
  await fixture.serve(ONE_QUEUE, 'topicPut');
  return { ...fixture, client: await fixture.connect() };
}

async function sendMany(fixture: Fixture, count: number, message: Partial<OutgoingMessage>) {
  for (let at = 0; at < count; at += 25) {
    await fixture.send(...Array.from({ length: Math.min(25, count - at) }, () => message));
  }
}

async function query(client: ClassicClient, key: string, fields: object = ALL_TIME) {
  const asked = { topic: TOPIC, key, maxNum: 32, ...fields };
  return decodeMessageRecords((await client.ask(REQUEST.queryMessage, asked)).body);
}

async function find({ serve }: Fixture, request: Partial<MessageFindRequest>) {
  const asked = { kind: 'messageFind', topic: '', id: '', countMax: 32, ...request } as const;
  return (await serve(asked, 'messagesFound')).messages.map(({ message }) => message.messageId);
}

// Level 1 has a row for each key, later levels have the hash index.
for (const featureLevel of [1, undefined]) {
  test(`key and time find 5 messages behind 1,500 newer ones, stored at level ${featureLevel ?? 'max'}`, async (t) => {
    const scene = await open(t, featureLevel === undefined ? {} : { featureLevel });
    const { client, clock } = scene;
    await sendMany(scene, 100, { keys: ['k'] });
    clock.advance(1_000);
    const atMs = clock.wallMs();
    const wanted = ['e', 'd', 'c', 'b', 'a'];
    await scene.send(...wanted.toReversed().map((messageId) => ({ messageId, keys: ['k'] })));
    clock.advance(1_000);
    await sendMany(scene, 1_500, { keys: ['k'] });
    if (featureLevel !== undefined) await scene.replica.raiseLevel();
    const found = await query(client, 'k', { beginTimestamp: atMs, endTimestamp: atMs });
    deepEqual(found.map(messageIdOf), wanted);
    deepEqual(await find(scene, { id: 'k', fromMs: atMs, toMs: atMs }), wanted);
  });
}

test('messages that a search does not show hide none that it does', async (t) => {
  const scene = await open(t);
  await scene.send({ messageId: 'first', keys: ['k'] }, { messageId: 'x' });
  await sendMany(scene, 1_100, { keys: ['k', 'x'], deliverAtMs: scene.clock.wallMs() + 60_000 });
  deepEqual((await query(scene.client, 'k')).map(messageIdOf), ['first']);
  deepEqual(await find(scene, { id: 'x', by: 'id' }), ['x']);
});

const KINDS: Readonly<Record<string, (nowMs: number) => Partial<OutgoingMessage>>> = {
  plain: () => ({}),
  ordered: () => ({ messageGroup: 'account-1' }),
  delayed: (nowMs) => ({ deliverAtMs: nowMs + 1_000 }),
  transactional: () => ({ isTransactional: true }),
  priority: () => ({ priority: 1 }),
};
const IDS = ['7F00000100002A9F0000000000000001', '01AB-lower_case', '订单', 'i'.repeat(120)];

for (const [kind, fieldsOf] of Object.entries(KINDS)) {
  test(`every look-up finds a ${kind} message once, whatever its id`, async (t) => {
    const scene = await open(t);
    const { client, clock, send, serve } = scene;
    for (const messageId of IDS) {
      const [key, fromMs] = [`key-${messageId}`, clock.wallMs()];
      const [receipt] = await send({ messageId, keys: [key, 'shared'], ...fieldsOf(fromMs) });
      if (kind === 'transactional') {
        const end = {
          topic: TOPIC,
          transactionId: receipt?.recallHandle ?? '',
          decision: 'commit',
        } as const;
        await serve({ kind: 'transactionEnd', ...end }, 'transactionEnded');
      }
      await clock.advanceSettling(2_000);
      for (const asked of [
        { id: messageId, by: 'id' },
        { id: key, by: 'key' },
        { id: key },
      ] as const)
        deepEqual(await find(scene, asked), [messageId]);
      deepEqual(await find(scene, { topic: TOPIC, fromMs }), [messageId]);
      deepEqual(await find(scene, { id: 'shared', fromMs }), [messageId]);
      const byId = await query(client, messageId, { ...ALL_TIME, _UNIQUE_KEY_QUERY: true });
      const byKey = await query(client, key);
      const viewed = await client.ask(REQUEST.viewMessageById, {
        offset: byKey[0]!.physicalOffset,
      });
      for (const found of [byId, byKey, decodeMessageRecords(viewed.body)])
        deepEqual(found.map(messageIdOf), [messageId]);
      clock.advance(1);
    }
  });
}

test('an offset by time has the boundary that was asked for', async (t) => {
  const scene = await open(t);
  const { client, clock } = scene;
  const atMs = clock.wallMs() + 1_000;
  for (let step = 0; step < 3; step++) {
    await sendMany(scene, 10, {});
    clock.advance(1_000);
  }
  const offsetAt = async (timestamp: number, boundary: object) => {
    const asked = { topic: TOPIC, queueId: 0, timestamp, ...boundary };
    return numberIn(await client.ask(REQUEST.searchOffsetByTimestamp, asked), 'offset');
  };
  const times = [1, atMs, atMs + 500, atMs + 9_000];
  const all = (boundary: object) => Promise.all(times.map((each) => offsetAt(each, boundary)));
  deepEqual(await all({}), [0, 10, 20, 30]);
  deepEqual(await all({ boundaryType: 'LOWER' }), [0, 10, 20, 30]);
  deepEqual(await all({ boundaryType: 'upper' }), [0, 19, 19, 29]);
});

test("after a site failover RocketMQ's tools see which messages are consumed, and the lag", async (t) => {
  const main = await open(t, { storeHost: '10.0.0.1:10911' });
  await main.send({ messageId: 'done' }, { messageId: 'waits' });
  const [done] = await main.receive({ batchSize: 1 });
  await main.ack(done!.handle);
  const site = await openClassic(t);
  failOver(main, site, main.replica.state.appliedIndex, 1);
  const before = site.clock.wallMs();
  site.clock.advance(1_000);
  await site.send({ messageId: 'new' });
  const client = await site.connect();
  const { body } = await client.ask(REQUEST.getConsumeStats, {
    consumerGroup: GROUP,
    topic: TOPIC,
  });
  const offsetOf = (name: string) =>
    Number(new RegExp(`"${name}":(\\d+)`).exec(`${Buffer.from(body)}`)?.[1]);
  // The rule of `mqadmin queryMsgById`: the store host is the master, and the group is past the message.
  const isConsumed = async (id: string) => {
    const [message] = await query(client, id);
    return (
      message?.storeHost === '10.0.0.9:10911' && offsetOf('consumerOffset') > message.queueOffset
    );
  };
  deepEqual(await Promise.all(['done', 'waits', 'new'].map(isConsumed)), [true, false, false]);
  equal(offsetOf('brokerOffset') - offsetOf('consumerOffset'), 2);
  // `mqadmin queryMsgByOffset` has the same rule, and pulls.
  const hostPulledBy = async (consumerGroup: string) => {
    const at = { topic: TOPIC, queueId: 0, queueOffset: 0, maxMsgNums: 1 };
    const asked = { consumerGroup, ...at, sysFlag: 4, subscription: '*' };
    const [message] = decodeMessageRecords((await client.ask(REQUEST.pullMessage, asked)).body);
    return message?.storeHost;
  };
  equal(await hostPulledBy('TOOLS_CONSUMER'), '10.0.0.9:10911');
  equal(await hostPulledBy('others'), '10.0.0.1:10911');
  const upper = { topic: TOPIC, queueId: 0, timestamp: before, boundaryType: 'UPPER' };
  equal(numberIn(await client.ask(REQUEST.searchOffsetByTimestamp, upper), 'offset'), 1);
});

/** Numbered broker groups. Only the leader of the fourth has `HOME_HOST`. */
async function openHosts(t: TestContext) {
  const { groups, a } = await openGroups(t);
  const home = await groups.add(t, 'broker-d', { storeHost: HOME_HOST });
  for (const [at, { groupId: brokerGroup }] of groups.all.entries()) {
    const row = { brokerGroup, number: at + 1, heir: '', isLeaving: false };
    for (const each of groups.all) await each.commit({ kind: 'brokerGroupPut', ...row });
  }
  const [atOwner, atHome] = [await openClassicAt(t, a), await openClassicAt(t, home)];
  return { groups, owner: a, home, atOwner: await atOwner(), atHome: await atHome() };
}

/** Our decoder cannot read an offset with a broker group's number. */
function foundIn({ body }: { body: Uint8Array }) {
  const record = Buffer.from(body);
  const shownOffset = record.readBigUInt64BE(PHYSICAL_OFFSET_AT);
  record.writeBigUInt64BE(0n, PHYSICAL_OFFSET_AT);
  const [message] = decodeMessageRecords(record);
  return { storeHost: message?.storeHost, id: message && messageIdOf(message), shownOffset };
}

async function view(client: ClassicClient, offset: bigint) {
  return foundIn(await client.ask(REQUEST.viewMessageById, { offset: `${offset}` }));
}

async function hostOf(client: ClassicClient, key: string) {
  const asked = { topic: TOPIC, key, maxNum: 1, ...ALL_TIME };
  return foundIn(await client.ask(REQUEST.queryMessage, asked)).storeHost;
}

test("every node names the leader of a fixed topic's home as the store host", async (t) => {
  const { groups, owner, home, atOwner, atHome } = await openHosts(t);
  await groups.createFixed([home]);
  await home.send({ messageId: 'before' });
  await groups.move(0, owner);
  const [receipt] = await owner.send({ messageId: 'after' });
  for (const client of [atOwner, atHome])
    for (const id of ['before', 'after']) equal(await hostOf(client, id), HOME_HOST);
  // The offset id of a send has no number if the asked broker group stored it.
  const found = await view(atOwner, BigInt(receipt!.physicalOffset));
  deepEqual([found.id, found.storeHost], ['after', HOME_HOST]);
  deepEqual(await view(atHome, found.shownOffset), found);
});

test('a query names the asked node if the home does not tell its store host', async (t) => {
  const { groups, owner, home, atOwner } = await openHosts(t);
  await groups.createFixed([home]);
  await groups.move(0, owner);
  await owner.send({ messageId: 'paid' });
  groups.intercept = async ({ request }, pass) => {
    if (request.kind === 'homeHost') throw new BrokerError('timeout', 'No answer.');
    return pass();
  };
  equal(await hostOf(atOwner, 'paid'), '10.0.0.9:10911');
});

test('a message of a spread topic names the leader that has it, wherever it is asked for', async (t) => {
  const { groups, home: other, atOwner } = await openHosts(t);
  await groups.createSpread(1);
  const [receipt] = await other.send({ messageId: 'crossed' });
  const found = await view(atOwner, (4n << 53n) | BigInt(receipt!.physicalOffset));
  deepEqual([found.id, found.storeHost], ['crossed', HOME_HOST]);
});

test('with --endpoints a search fails as incomplete, and a list warns', async (t) => {
  const { a, b, clock } = await openGroups(t, { joinsCatalogue: true });
  await clock.advanceSettling(6_000);
  await a.call({ ...ONE_QUEUE });
  await clock.advanceSettling(6_000);
  await b.send({ keys: ['A-1'] });
  const run = async (words: string) => {
    const terminal = terminalAt(a);
    const exit = await terminal.run(...words.split(' '), '--endpoints', '10.0.0.1:10912');
    return { exit, stderr: terminal.stderr.text };
  };
  for (const words of [
    'message find A-1',
    'message trace A-1',
    `consume ${TOPIC} --group g --until-empty`,
  ]) {
    const running = run(words);
    await clock.advanceSettling(3_000);
    const { exit, stderr } = await running;
    equal(exit, 6, words);
    match(stderr, /incomplete, without broker groups broker-b, broker-c/);
  }
  for (const words of [
    'topic list',
    `account ${TOPIC}`,
    `topic purge ${TOPIC} --dry-run`,
    'dlq list g',
  ]) {
    const { exit, stderr } = await run(words);
    equal(exit, 0, stderr);
    match(stderr, /partial result; broker-b, broker-c not asked/);
  }
});

test('consume --until-empty never takes a silent broker group for an empty one', async (t) => {
  const [a, b] = [await open(t), await open(t)];
  await b.send({});
  const terminal = new ClusterTerminal(a, b);
  const words = ['consume', TOPIC, '--group', GROUP, '--until-empty'];
  // Each poll passes over the second group, as it does when that is slow.
  const empty = answered({ kind: 'received', messages: [] });
  terminal.intercept = ({ kind }) =>
    kind === 'receive'
      ? new Promise((resolve) => terminal.clock.setTimer(1_000, () => resolve(empty)))
      : null;
  equal(await terminal.run(...words), 6);
  match(terminal.stderr.text, /Not empty: messages wait in b1/);
  let askedCount = 0;
  terminal.intercept = ({ kind }) => {
    if (kind === 'receive') return empty;
    return kind === 'queueProgress' && askedCount++ > 0 ? failed('timeout', 'no leader') : null;
  };
  ok((await terminal.run(...words)) !== 0);
  match(terminal.stderr.text, /incomplete, without broker group b1/);
});

test('consume --until-empty takes a queue that has moved from all its broker groups', async (t) => {
  const { a, b, carryOut, clock, create, groups, send } = await aCluster(t);
  await create(1);
  for (const [at, to] of ['broker-b', 'broker-a', 'broker-b'].entries()) {
    await send(a, { body: Buffer.from(`sent-${at}`) });
    equal(await carryOut(moveTo(to)), null);
  }
  const terminal = new MemoryTerminal(() => failed('internal', 'replaced below'));
  const routes = groups.all.map(({ groupId }) => ({ ...aGroupRoute([groupId]), group: groupId }));
  const nameServers = [new MemoryNameServer('names:1', routes)];
  const directory = new NodeDirectory({ nameServers, endpoints: [], clock });
  const connect = () => ({
    call: (call: BrokerCall, signal: AbortSignal) =>
      (call.group === undefined ? b : groups.named(call.group)).gateway.answer(call, signal),
    close: () => {},
  });
  const openClient = () => new MqClient({ directory, connect, clock, timeoutMs: 5_000 });
  // The clients' port asks for the whole cluster, unlike the peer port.
  const call = ({ request }: BrokerCall) => b.call(request).then(answered, failureReplyOf);
  const nodes = { directory, connect: () => ({ call, close: () => {} }), clock };
  const environment = terminal.environment();
  const openMessaging = (target: ClientTarget) => memoryMessaging(nodes, environment.newId, target);
  const words = ['consume', TOPIC, '--group', 'readers', '--until-empty'];
  let exit: number | null = null;
  const running = runCli(words, { ...environment, clock, openClient, openMessaging }).then(
    (code) => {
      exit = code;
    },
  );
  for (let step = 0; step < 200 && exit === null; step++) await clock.advanceSettling(250);
  await running;
  equal(exit, 0, terminal.stderr.text);
  // They have no message group, so their order is not promised.
  deepEqual(terminal.stdout.text.match(/sent-\d/g)?.sort(), ['sent-0', 'sent-1', 'sent-2']);
});
