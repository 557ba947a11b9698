/** With `classic-repeats: drop`, as in an upgraded cluster, a classic send is a retry if its sender can have missed the first answer. */
import { deepEqual, equal, notEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { CLASSIC_REPEATS } from '../../src/broker/common/limits/produce.ts';
import { decodeMessageRecord } from '../../src/protocol/message/message-record.ts';
import { REQUEST_CODE, RESPONSE_CODE } from '../../src/protocol/remoting/codes.ts';
import type { Frame } from '../../src/protocol/remoting/frame.ts';
import { withOverrides } from '../stack/planted/with-overrides.ts';
import { classicPull } from './both-ports.ts';
import { numberIn } from './classic-client.ts';
import { openTwoNodes, QUEUE_IDS } from './classic-producers.ts';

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
  for (const error of ['the connection breaks', 'the node dies'] as const) {
    test(`${error}: the retry of a ${kind} send at another node and queue gets the first receipt, once`, async (t) => {
      const { a, b, clock, replica, send } = await openTwoNodes(t);
      const first = await send(a.client, 1, properties);
      if (error === 'the node dies') a.die();
      else await a.client.hangUp();
      replica.loseLeadership(null);
      replica.lead();
      await clock.advanceSettling(2_000);
      deepEqual((await send(b.client, 2, properties)).fields, first.fields);
      notEqual(placeIn(await send(b.client, 2, properties)), placeIn(first));
    });
  }
}

test('that a receipt was heard outlives the node that gave it', async (t) => {
  const { a, b, counts, send } = await openTwoNodes(t);
  await send(a.client);
  await send(a.client);
  a.die();
  await send(b.client);
  deepEqual(counts(), [3, 0, 0, 0]);
});

test('after the time in which senders retry, it is a new message', async (t) => {
  const { a, b, clock, counts, send } = await openTwoNodes(t);
  for (const UNIQ_KEY of ['x', 'y']) await send(a.client, 0, { UNIQ_KEY });
  a.die();
  await clock.advanceSettling(CLASSIC_REPEATS.retryMs);
  await send(b.client, 1, { UNIQ_KEY: 'x' });
  await clock.advanceSettling(1);
  await send(b.client, 1, { UNIQ_KEY: 'y' });
  deepEqual(counts(), [2, 1, 0, 0]);
});

test('an answer on an open connection without a sign of life can have been missed', async (t) => {
  const { a, b, clock, counts, send } = await openTwoNodes(t);
  await send(a.client);
  a.client.isDeaf = true;
  await clock.advanceSettling(3_000);
  let isAnswered = false;
  const retry = send(b.client, 1).finally(() => {
    isAnswered = true;
  });
  await until(
    () => isAnswered,
    () => turn().then(() => clock.advanceSettling(100)),
  );
  await retry;
  deepEqual(counts(), [1, 0, 0, 0]);
});

test('attempts that have waited in a stalled node are stored once, in either order', async (t) => {
  const { a, b, clock, counts, fieldsOf, send } = await openTwoNodes(t);
  const stalled = (UNIQ_KEY: string) => {
    const fields = { ...fieldsOf(0, { UNIQ_KEY }), g: clock.wallMs() - 3_000 };
    return a.client.ask(REQUEST_CODE.sendMessageV2, fields, 'pay');
  };
  const late = await stalled('x');
  equal(placeIn(await send(a.client, 1, { UNIQ_KEY: 'x' })), placeIn(late));
  await send(b.client, 1, { UNIQ_KEY: 'y' });
  equal((await stalled('y')).code, RESPONSE_CODE.serviceNotAvailable);
  deepEqual(counts(), [1, 1, 0, 0]);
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
  const { a, b, bodiesOf, sendBatch } = await openTwoNodes(t);
  const first = await sendBatch(a.client, ['x', 'y', 'x']);
  a.die();
  await sendBatch(b.client, ['y', 'z']);
  equal(placeIn(await sendBatch(b.client, ['x', 'y', 'x'])), placeIn(first));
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
