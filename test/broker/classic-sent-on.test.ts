/** A message that a consumer has received and sends on is a plain one. Only a delay level applies again, as in RocketMQ. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { decodeMessageRecords } from '../../src/protocol/message/message-record.ts';
import { REQUEST_CODE } from '../../src/protocol/remoting/codes.ts';
import { classicPull } from './both-ports.ts';
import { TOPIC } from './broker-fixture.ts';
import type { ClassicClient } from './classic-client.ts';
import { openTwoNodes } from './classic-producers.ts';

const pop = (client: ClassicClient) =>
  client.ask(REQUEST_CODE.popMessage, {
    consumerGroup: 'popping',
    topic: TOPIC,
    queueId: -1,
    maxMsgNums: 32,
    pollTime: 0,
    invisibleTime: 30_000,
    bornTime: 0,
    initMode: 0,
    exp: '*',
    expType: 'TAG',
    order: false,
  });

const WAITS = {
  'a transaction': () => ({ TRAN_MSG: 'true', PGROUP: 'producers' }),
  'a delay in seconds': () => ({ TIMER_DELAY_SEC: '1' }),
  'a delay in ms': () => ({ TIMER_DELAY_MS: '1000' }),
  'a time': (nowMs: number) => ({ TIMER_DELIVER_MS: String(nowMs + 1_000) }),
};

for (const [way, receive] of Object.entries({ pulled: classicPull, popped: pop })) {
  for (const [wait, marksAt] of Object.entries(WAITS)) {
    test(`a ${way} message that had ${wait} arrives at once when it is sent on`, async (t) => {
      const { a, clock, counts, decide, send } = await openTwoNodes(t);
      const marks = marksAt(clock.wallMs());
      const sent = await send(a.client, 0, { ...marks, colour: 'red' });
      deepEqual(counts(), [0, 0, 0, 0]);
      if ('TRAN_MSG' in marks) await decide(a.client, sent, 'commit');
      await clock.advanceSettling(1_000);
      const [received] = decodeMessageRecords((await receive(a.client)).body);
      equal(received?.properties.get('colour'), 'red');
      equal(received.properties.get('TRAN_MSG'), 'TRAN_MSG' in marks ? 'true' : undefined);
      await send(a.client, 1, Object.fromEntries(received.properties));
      deepEqual(counts(), [1, 1, 0, 0]);
    });
  }

  test(`a ${way} message has its delay level, and can be sent on in a transaction`, async (t) => {
    const { a, clock, counts, decide, send } = await openTwoNodes(t);
    await send(a.client, 0, { DELAY: '1' });
    await clock.advanceSettling(1_000);
    const [received] = decodeMessageRecords((await receive(a.client)).body);
    const { DELAY, ...others } = Object.fromEntries(received?.properties ?? []);
    equal(DELAY, '1');
    const half = await send(a.client, 1, { ...others, ...WAITS['a transaction']() });
    deepEqual(counts(), [1, 0, 0, 0]);
    await decide(a.client, half, 'commit');
    deepEqual(counts(), [1, 1, 0, 0]);
  });
}

test('a committed message keeps its mark', async (t) => {
  const { a, decide, send } = await openTwoNodes(t);
  await decide(a.client, await send(a.client, 0, WAITS['a transaction']()), 'commit');
  const [committed] = decodeMessageRecords((await classicPull(a.client)).body);
  equal(committed?.properties.get('TRAN_MSG'), 'true');
});
