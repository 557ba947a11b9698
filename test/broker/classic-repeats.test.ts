/** A classic application sends one message object again on purpose, and each OK has its copy. */
import { deepEqual, equal, notEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { decodeMessageRecord } from '../../src/protocol/message/message-record.ts';
import { REQUEST_CODE, RESPONSE_CODE } from '../../src/protocol/remoting/codes.ts';
import type { Frame } from '../../src/protocol/remoting/frame.ts';
import { withOverrides } from '../stack/planted/with-overrides.ts';
import { classicPull } from './both-ports.ts';
import { numberIn } from './classic-client.ts';
import { batchedOf, openTwoNodes, QUEUE_IDS } from './classic-producers.ts';

const HALF = { TRAN_MSG: 'true', PGROUP: 'producers' };
const placeIn = ({ fields }: Frame) => fields.get('msgId');

async function until(isSo: () => boolean, step: () => Promise<unknown> = turn): Promise<void> {
  while (!isSo()) await step();
}

test('one message object is stored in each queue that it is sent to, each time', async (t) => {
  const { a, counts, send } = await openTwoNodes(t);
  for (const queueId of [...QUEUE_IDS, 0, 0]) {
    equal(numberIn(await send(a.client, queueId), 'queueId'), queueId);
  }
  deepEqual(counts(), [3, 1, 1, 1]);
});

for (const pauseMs of [0, 1, 5_000, 100_000]) {
  test(`a loop that sends one object to the nodes in turn, every ${pauseMs} ms, loses none`, async (t) => {
    const { a, b, clock, counts, send } = await openTwoNodes(t);
    for (const queueId of QUEUE_IDS) {
      for (const { client } of [a, b]) {
        await send(client, queueId);
        await clock.advanceSettling(pauseMs);
      }
    }
    deepEqual(counts(), [2, 2, 2, 2]);
  });
}

test('asynchronous sends of one object are all stored', async (t) => {
  const { a, b, counts, send } = await openTwoNodes(t);
  const sends = Array.from({ length: 200 }, (_, at) => send((at % 8 < 4 ? a : b).client, at % 4));
  equal(new Set((await Promise.all(sends)).map(placeIn)).size, 200);
  equal(
    counts().reduce<number>((sum, count) => sum + count, 0),
    200,
  );
});

test('a receipt that another node gave away while it was on its way is not given again', async (t) => {
  let release = (): void => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  let callCount = 0;
  const { a, b, bodiesOf, counts, send } = await openTwoNodes(t, {
    around: (gateway) =>
      withOverrides(gateway, {
        send: (send) => {
          const onResult: typeof send.onResult = (result) =>
            void released.then(() => send.onResult(result));
          gateway.send?.(callCount++ === 0 ? { ...send, onResult } : send);
        },
      }),
  });
  const slow = send(a.client);
  await until(() => counts()[0] === 1);
  const fast = await send(b.client);
  release();
  notEqual(placeIn(await slow), placeIn(fast));
  deepEqual(await bodiesOf(0), ['pay', 'pay']);
});

test('one-way sends of one object are all stored, although their sender leaves at once', async (t) => {
  const { a, b, counts, fieldsOf } = await openTwoNodes(t);
  for (const { client } of [a, b]) {
    for (const queueId of QUEUE_IDS)
      client.tell(REQUEST_CODE.sendMessageV2, fieldsOf(queueId, {}), 'pay');
    await client.hangUp();
  }
  await until(() => counts().every((count) => count === 2));
});

test('a producer that has shut down in order has heard its answers', async (t) => {
  const { a, counts, send } = await openTwoNodes(t);
  await send(a.client);
  await a.client.ask(REQUEST_CODE.unregisterClient, { clientID: 'c', producerGroup: 'producers' });
  await a.client.hangUp();
  await send(await a.connect());
  deepEqual(counts(), [2, 0, 0, 0]);
});

test('a listener that sends its message again with a delay gets it five times, also if nodes forget', async (t) => {
  const { a, b, clock, counts, send } = await openTwoNodes(t);
  await send(a.client);
  for (let arrivals = 1; arrivals < 5; arrivals++) {
    const { body } = await classicPull(b.client);
    let at = 0;
    for (let i = 1; i < arrivals; i++) at += Buffer.from(body).readUInt32BE(at);
    const received = Object.fromEntries(decodeMessageRecord(body, at).properties);
    const client = await a.connect();
    await send(client, 0, { ...received, DELAY: '1' });
    await client.hangUp();
    await clock.advanceSettling(1_000);
    deepEqual(counts(), [arrivals + 1, 0, 0, 0]);
  }
});

for (const [kind, properties] of Object.entries({
  plain: {},
  delayed: { DELAY: '1' },
  half: HALF,
})) {
  test(`the retry of a ${kind} send at another node and queue gets the first receipt, once`, async (t) => {
    const { a, b, broker, replica, send, sendSlowly } = await openTwoNodes(t);
    await sendSlowly(a.client, () => a.client.hangUp().then(turn), properties);
    replica.loseLeadership(null);
    replica.lead();
    const retry = await send(b.client, 2, properties);
    deepEqual([numberIn(retry, 'queueId'), broker.counters.classicRetries], [0, 1]);
    notEqual(placeIn(await send(b.client, 2, properties)), placeIn(retry));
  });
}

test('that a receipt was heard outlives the node that gave it', async (t) => {
  const { a, b, counts, send } = await openTwoNodes(t);
  await send(a.client);
  await send(a.client);
  a.die();
  await send(b.client);
  deepEqual(counts(), [3, 0, 0, 0]);
});

test('the gateway repeats a send after a change of leader, and so a second send of the object', async (t) => {
  const { a, counts, replica, send } = await openTwoNodes(t);
  for (const count of [1, 2, 3]) {
    replica.commitMode = 'held';
    const sending = send(a.client);
    await until(() => replica.openCount > 0);
    replica.loseLeadership(null, 'survive');
    replica.commitMode = 'auto';
    replica.lead();
    await sending;
    deepEqual(counts(), [count, 0, 0, 0]);
  }
});

test('a batch is retried as a whole, and is new when it was answered or has other members', async (t) => {
  const { a, b, bodiesOf, clock, fieldsOf, replica, sendBatch } = await openTwoNodes(t);
  replica.commitMode = 'held';
  const body = Buffer.concat(['x', 'y', 'x'].map((id) => batchedOf(id, id)));
  const failing = a.client.request(REQUEST_CODE.sendBatchMessage, fieldsOf(0, {}), body);
  await until(() => replica.openCount > 0);
  await clock.advanceSettling(3_000);
  replica.commitMode = 'auto';
  replica.commitOpen();
  equal((await failing)?.code, RESPONSE_CODE.serviceNotAvailable);
  await sendBatch(b.client, ['y', 'z']);
  await sendBatch(b.client, ['x', 'y', 'x']);
  equal((await bodiesOf(0)).join(''), 'xyx' + 'yz');
  await sendBatch(b.client, ['x', 'y', 'x']);
  equal((await bodiesOf(0)).join(''), 'xyx' + 'yz' + 'xyx');
  await sendBatch(b.client, ['y', 'z'], ['Y', 'z']);
  deepEqual((await bodiesOf(0)).slice(-2), ['Y', 'z']);
});

test('a half message that was rolled back unheard, sent again and committed, is delivered', async (t) => {
  const { a, b, counts, decide, send } = await openTwoNodes(t);
  const unheard = await send(a.client, 0, HALF);
  a.die();
  await decide(b.client, unheard, 'rollback');
  await decide(b.client, await send(b.client, 0, HALF), 'commit');
  deepEqual(counts(), [1, 0, 0, 0]);
});

test('a check of the first half message, which is near, cannot roll back the second', async (t) => {
  const { a, b, clock, counts, decide, send } = await openTwoNodes(t);
  const unheard = await send(a.client, 0, HALF);
  a.die();
  await clock.advanceSettling(5_000);
  const second = await send(b.client, 0, HALF);
  await decide(b.client, unheard, 'rollback');
  await decide(b.client, second, 'commit');
  deepEqual(counts(), [1, 0, 0, 0]);
});

test('delayed and half messages land in the queue that their producer chose, in order', async (t) => {
  const { a, bodiesOf, clock, counts, decide, fieldsOf, send } = await openTwoNodes(t);
  for (const [at, queueId] of [3, 0, 3, 2, 3, 0].entries()) {
    const fields = fieldsOf(queueId, { UNIQ_KEY: `d${at}`, DELAY: '1' });
    const answer = await a.client.ask(REQUEST_CODE.sendMessageV2, fields, `d${at}`);
    equal(numberIn(answer, 'queueId'), queueId);
  }
  await clock.advanceSettling(1_000);
  deepEqual(await Promise.all(QUEUE_IDS.map(bodiesOf)), [
    ['d1', 'd5'],
    [],
    ['d3'],
    ['d0', 'd2', 'd4'],
  ]);
  for (const UNIQ_KEY of ['h1', 'h2', 'h3']) {
    await decide(a.client, await send(a.client, 1, { ...HALF, UNIQ_KEY }), 'commit');
  }
  deepEqual(counts(), [2, 3, 1, 3]);
});
