/** Classic consumers whose route is older than the placement of their topic. */
import { deepEqual, equal, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import { PULL_LIMITS } from '../../src/broker/common/limits/pull.ts';
import { decodeMessageRecords, messageIdOf } from '../../src/protocol/message/message-record.ts';
import { RESPONSE_CODE as CODE, REQUEST_CODE } from '../../src/protocol/remoting/codes.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { type ClassicClient, openClassicAt } from './classic-client.ts';
import { type BrokerGroup, openGroups } from './groups-fixture.ts';

const QUEUE = { consumerGroup: GROUP, topic: TOPIC, queueId: 0 };

async function openListed(t: TestContext) {
  const scene = await openGroups(t);
  const { all } = scene.groups;
  const list = async (of: BrokerGroup, heir = '') => {
    const row = { brokerGroup: of.groupId, number: all.indexOf(of) + 1, heir };
    for (const each of all)
      await each.commit({ kind: 'brokerGroupPut', ...row, isLeaving: heir !== '' });
  };
  for (const each of all) await list(each);
  const connect = async (at: BrokerGroup) => (await openClassicAt(t, at))();
  return { ...scene, list, connect };
}

/** A topic with two consumed messages in broker-a and three unread ones in broker-b, which becomes its home. */
async function openConverted(t: TestContext) {
  const scene = await openListed(t);
  const { groups, clock, a, b, connect } = scene;
  await groups.createSpread(1);
  await a.send({ messageId: 'A0' }, { messageId: 'A1' });
  await b.send({ messageId: 'B0' }, { messageId: 'B1' }, { messageId: 'B2' });
  const [atA, atB] = [await connect(a), await connect(b)];
  for (const client of [atA, atB]) await pull(client, 0);
  await save(atA, 2);
  await groups.place(TOPIC, {
    fixedCount: 1,
    home: b.groupId,
    spans: [{ queueId: 0, epoch: 0, brokerGroup: b.groupId, first: 0 }],
    stopped: [{ brokerGroup: b.groupId, atMs: clock.wallMs() }],
  });
  const savedOffset = async () =>
    (await b.call({ kind: 'offsetGet', group: GROUP, topic: TOPIC, queueId: 0 })).queueOffset;
  return { ...scene, atA, atB, savedOffset };
}

function pull(client: ClassicClient, queueOffset: number, named = {}) {
  const fields = { ...QUEUE, ...named, queueOffset, maxMsgNums: 8, sysFlag: 4, subscription: '*' };
  return client.ask(REQUEST_CODE.pullMessage, fields);
}

function save(client: ClassicClient, commitOffset: number, named = {}) {
  return client.ask(REQUEST_CODE.updateConsumerOffset, { ...QUEUE, ...named, commitOffset });
}

test('the offset of a former queue neither reads the fixed one nor is saved for it', async (t) => {
  const { atA, atB, savedOffset } = await openConverted(t);
  await save(atA, 2);
  equal(await savedOffset(), 0);
  equal((await pull(atA, 2)).code, CODE.systemBusy);
  equal((await pull(atB, 0)).code, CODE.success);
});

test('a leader refuses that offset from a node that still takes the topic for spread', async (t) => {
  const { groups, a, b, savedOffset } = await openConverted(t);
  await groups.move(0, a);
  await a.send({ messageId: 'A3' });
  const put = { kind: 'offsetPut', group: GROUP, topic: TOPIC, queueId: 0 } as const;
  const stale = { ...put, queueOffset: QueueOffset(4), brokerName: '' };
  await rejects(b.cluster.ask(a.groupId, stale, 1_000), { code: 'busy' });
  equal(await savedOffset(), 0);
});

test('a former queue can neither take nor release the lock of the fixed one', async (t) => {
  const { atA, atB } = await openConverted(t);
  const ask = async (client: ClassicClient, code: number, clientId: string) => {
    const body = { consumerGroup: GROUP, clientId, mqSet: [{ topic: TOPIC, queueId: 0 }] };
    const answer = await client.ask(code, {}, JSON.stringify(body));
    return Buffer.from(answer.body).includes(TOPIC);
  };
  equal(await ask(atA, REQUEST_CODE.lockQueues, 'c2'), false);
  equal(await ask(atB, REQUEST_CODE.lockQueues, 'c1'), true);
  await ask(atA, REQUEST_CODE.unlockQueues, 'c1');
  equal(await ask(atB, REQUEST_CODE.lockQueues, 'c2'), false);
});

test("an heir tells its own former queue from the home's by the name, or else by waiting", async (t) => {
  const { groups, clock, a, b, atA, list } = await openConverted(t);
  await groups.move(0, a);
  await a.send({ messageId: 'A3' });
  await list(b, a.groupId);
  const codes = async () => {
    const names = [a.groupId, b.groupId, ''];
    return Promise.all(names.map(async (bname) => (await pull(atA, 3, { bname })).code));
  };
  deepEqual(await codes(), [CODE.systemBusy, CODE.success, CODE.systemBusy]);
  await clock.advanceSettling(PULL_LIMITS.formerRouteMs);
  deepEqual(await codes(), [CODE.systemBusy, CODE.success, CODE.success]);
});

test("the offset of a retired home's queue is not saved for the heir's queue of a spread topic", async (t) => {
  const { groups, clock, a, b, connect, list } = await openListed(t);
  await groups.createSpread(1);
  await groups.createFixed([b], 'ledger');
  await a.send({ messageId: 'A0' }, { messageId: 'A1' }, { messageId: 'A2' });
  const atA = await connect(a);
  await pull(atA, 0, { bname: a.groupId });
  await list(b, a.groupId);
  await clock.advanceSettling(1);
  const savedBy = async (bname: string, offset: number) => {
    await save(atA, offset, { bname });
    return a.replica.state.progress(GROUP, TOPIC, 0).consumerOffset;
  };
  equal((await pull(atA, 2, { bname: b.groupId })).code, CODE.systemBusy);
  deepEqual([await savedBy(b.groupId, 2), await savedBy('', 2)], [0, 0]);
  equal(await savedBy(a.groupId, 1), 1);
  await clock.advanceSettling(PULL_LIMITS.formerRouteMs);
  deepEqual([await savedBy(b.groupId, 3), await savedBy('', 2)], [1, 2]);
});

test('a POP message from another broker group is acknowledged there, also if the asked one gets the topic', async (t) => {
  const { groups, clock, a, b, connect } = await openListed(t);
  await b.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  await b.send({ messageId: 'B0' });
  const pop = async (client: ClassicClient) => {
    const fields = { ...QUEUE, maxMsgNums: 8, invisibleTime: 10_000, pollTime: 0 };
    return decodeMessageRecords((await client.ask(REQUEST_CODE.popMessage, fields)).body);
  };
  const atA = await connect(a);
  const [fromB] = await pop(atA);
  equal(fromB && messageIdOf(fromB), 'B0');
  await groups.createSpread(1);
  await a.send({ messageId: 'A0' });
  await pop(atA);
  const extraInfo = fromB?.properties.get('POP_CK') ?? '';
  const acked = await atA.ask(REQUEST_CODE.ackMessage, { ...QUEUE, offset: 0, extraInfo });
  equal(acked.code, CODE.success);
  await clock.advanceSettling(60_000);
  deepEqual((await pop(await connect(b))).map(messageIdOf), []);
  deepEqual((await pop(atA)).map(messageIdOf), ['A0']);
});

test("a relay's name counts as that of its broker group, also when that has retired", async (t) => {
  const { groups, a, b, connect, list } = await openListed(t);
  await groups.createSpread(1);
  await groups.createFixed([b], 'ledger');
  await a.send({ messageId: 'A0' }, { messageId: 'A1' }, { messageId: 'A2' });
  await list(b, a.groupId);
  const atA = await connect(a);
  const use = async ({ groupId }: BrokerGroup, offset: number) => {
    const named = { bname: `${groupId}-relay` };
    const { code } = await pull(atA, 0, named);
    await save(atA, offset, named);
    return [code, a.replica.state.progress(GROUP, TOPIC, 0).consumerOffset];
  };
  deepEqual(await use(a, 1), [CODE.success, 1]);
  deepEqual(await use(b, 3), [CODE.systemBusy, 1]);
});

test("an owner's relay of a fixed topic serves the queue that a send result names", async (t) => {
  const { groups, a, b, connect } = await openListed(t);
  await groups.createFixed([a]);
  await a.send({ messageId: 'A0' });
  await groups.move(0, b);
  const atB = await connect(b);
  const named = { bname: 'broker-a.broker-b-relay' };
  const { code, body } = await pull(atB, 0, named);
  equal(code, CODE.success);
  equal(Buffer.from(body).includes('UNIQ_KEY\x01A0'), true);
  await save(atB, 1, named);
  equal(a.replica.state.progress(GROUP, TOPIC, 0).consumerOffset, 1);
  equal((await pull(atB, 0, { bname: 'broker-b-relay' })).code, CODE.systemBusy);
});

test('every broker group names the home in its answer to the reset of a fixed topic', async (t) => {
  const { groups, a, b, connect } = await openListed(t);
  await groups.createFixed([a]);
  await a.send({ messageId: 'A0' });
  await groups.move(0, b);
  for (const each of [a, b]) await each.call({ kind: 'subscribe', group: GROUP, topics: [TOPIC] });
  const fields = { topic: TOPIC, group: GROUP, timestamp: 0, isForce: true };
  const { body, code } = await (await connect(b)).ask(REQUEST_CODE.resetOffset, fields);
  equal(code, CODE.success);
  deepEqual(
    Buffer.from(body)
      .toString()
      .match(/broker-\w/g),
    ['broker-a'],
  );
});
