/** A classic send is a retry only on proof that no OK was written for the first. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { CLASSIC_REPEATS } from '../../src/broker/common/limits/produce.ts';
import { REQUEST_CODE, RESPONSE_CODE } from '../../src/protocol/remoting/codes.ts';
import { encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { settled } from '../memory/manual-clock.ts';
import { TOPIC } from './broker-fixture.ts';
import { batchedOf, openTwoNodes, QUEUE_IDS } from './classic-producers.ts';

for (const error of ['the node stops', 'the connection breaks', 'the client is silent']) {
  test(`${error} after an OK: the same object again is stored`, async (t) => {
    const { a, b, broker, clock, counts, send } = await openTwoNodes(t);
    await send(a.client);
    if (error === 'the node stops') a.die();
    else if (error === 'the connection breaks') await a.client.hangUp();
    else a.client.isDeaf = true;
    await clock.advanceSettling(3_000);
    await send(b.client);
    deepEqual([counts(), broker.counters.classicRetries], [[2, 0, 0, 0], 0]);
  });
}

test('one object is stored in each queue although the broker paused before the first OK', async (t) => {
  const { a, clock, counts, fieldsOf, send } = await openTwoNodes(t);
  const fields = { ...fieldsOf(0, {}), g: clock.wallMs() - 3_300 };
  await a.client.ask(REQUEST_CODE.sendMessageV2, fields, 'pay');
  for (const queueId of QUEUE_IDS.slice(1)) await send(a.client, queueId);
  deepEqual(counts(), [1, 1, 1, 1]);
});

test('asynchronous sends of one object are stored once each', async (t) => {
  const { a, b, counts, send } = await openTwoNodes(t);
  await Promise.all(
    Array.from({ length: 200 }, (_, at) => send((at % 8 < 4 ? a : b).client, at % 4)),
  );
  deepEqual(counts(), [50, 50, 50, 50]);
});

for (const [form, properties] of Object.entries({ plain: {}, decoded: { KEYS: '订单' } })) {
  for (const at of ['a', 'b'] as const) {
    test(`a ${form} send that timed out has one retry, at node ${at}`, async (t) => {
      const scene = await openTwoNodes(t);
      const { broker, counts, send, sendTimingOut } = scene;
      await sendTimingOut(scene.a.client, properties);
      await send(scene[at].client, 1, properties);
      deepEqual([counts(), broker.counters.classicRetries], [[1, 0, 0, 0], 1]);
      await send(scene[at].client, 1, properties);
      deepEqual([counts(), broker.counters.classicRetries], [[1, 1, 0, 0], 1]);
    });
  }

  test(`a ${form} send whose connection closed before the answer has a retry`, async (t) => {
    const { a, b, counts, send, sendSlowly } = await openTwoNodes(t);
    const hangUp = () => a.client.hangUp().then(settled);
    equal(await sendSlowly(a.client, hangUp, properties), null);
    await send(b.client, 1, properties);
    deepEqual(counts(), [1, 0, 0, 0]);
  });
}

test('the proof ends with its node, and after the time in which senders retry', async (t) => {
  const { a, b, clock, counts, send, sendTimingOut } = await openTwoNodes(t);
  await sendTimingOut(a.client, { UNIQ_KEY: 'x' });
  await clock.advanceSettling(CLASSIC_REPEATS.retryMs);
  await send(b.client, 1, { UNIQ_KEY: 'x' });
  await sendTimingOut(a.client, { UNIQ_KEY: 'y' });
  a.die();
  await send(b.client, 1, { UNIQ_KEY: 'y' });
  deepEqual(counts(), [2, 2, 0, 0]);
});

test('a failed send proves nothing about its twin of the same millisecond, which got an OK', async (t) => {
  const { a, b, counts, fieldsOf, send } = await openTwoNodes(t);
  await send(a.client);
  const twin = await a.client.ask(REQUEST_CODE.sendMessageV2, fieldsOf(0, {}), '');
  equal(twin.code, RESPONSE_CODE.messageIllegal);
  await send(b.client);
  deepEqual(counts(), [2, 0, 0, 0]);
});

test('the gateway repeats a send after a change of leader, and it is stored once', async (t) => {
  const { a, counts, replica, send } = await openTwoNodes(t);
  replica.commitMode = 'held';
  const sending = send(a.client);
  while (replica.openCount === 0) await settled();
  replica.loseLeadership(null, 'survive');
  replica.commitMode = 'auto';
  replica.lead();
  await sending;
  deepEqual(counts(), [1, 0, 0, 0]);
});

test('`drop`, as a release has recorded it for the cluster or a topic, drops nothing', async (t) => {
  const { a, counts, replica, send } = await openTwoNodes(t);
  for (const topic of ['', TOPIC]) {
    const put = { kind: 'settingPut', key: 'classic-repeats', value: 'drop', topic } as const;
    await replica.propose({ records: encodeCommandRecord(put), messageRecordAt: [] });
  }
  for (const client of [await a.connect(), await a.connect()]) {
    await send(client);
    await client.hangUp();
  }
  deepEqual(counts(), [2, 0, 0, 0]);
});

test('the proof about one batch does not cover a copy that another batch has stored', async (t) => {
  const { a, b, bodiesOf, clock, fieldsOf, replica, sendBatch } = await openTwoNodes(t);
  await sendBatch(a.client, ['x', 'y'], ['old', 'same']);
  clock.advance(1);
  // The first message is new, and commits too late. The second is a repeat.
  replica.commitMode = 'held';
  const body = Buffer.concat([batchedOf('x', 'new'), batchedOf('y', 'same')]);
  const failing = a.client.request(REQUEST_CODE.sendBatchMessage, fieldsOf(0, {}), body);
  while (replica.openCount === 0) await settled();
  await clock.advanceSettling(3_000);
  replica.commitMode = 'auto';
  replica.commitOpen();
  equal((await failing)?.code, RESPONSE_CODE.serviceNotAvailable);
  await sendBatch(b.client, ['x', 'y'], ['new', 'same']);
  deepEqual(await bodiesOf(0), ['old', 'same', 'new', 'same', 'new', 'same']);
});
