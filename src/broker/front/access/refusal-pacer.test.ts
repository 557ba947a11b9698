import { equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../test/memory/manual-clock.ts';
import { BrokerError } from '../../common/broker-api.ts';
import { ACCESS_LIMITS as LIMITS } from './limits.ts';
import { RefusalPacer } from './refusal-pacer.ts';

const WRONG = new BrokerError('unauthenticated', 'wrong secret');

function setUp() {
  const [pacer, clock] = [new RefusalPacer(), new ManualClock()];
  const fail = (port: number, request: unknown = null, error = WRONG) =>
    pacer.delayFor(error, { peer: `10.0.0.1:${port}`, request }, clock);
  return { clock, fail, pacer };
}

for (const connectionCount of [1, 20, 200]) {
  test(`200 retry loops on ${connectionCount} connections get 40 answers a second`, async () => {
    const { clock, fail, pacer } = setUp();
    let [count, isRunning] = [0, true];
    const loops = Array.from({ length: 200 }, async (_, i) => {
      for (; isRunning; count++) await fail(i % connectionCount);
    });
    await clock.advanceSettling(20_000);
    count = 0;
    await clock.advanceSettling(5_000);
    equal(count, 5_000 / LIMITS.refusalSpacingMs);
    equal(fail(9_999), null, 'a typo from the same address is answered at once');
    equal(fail(0, null, new BrokerError('busy', 'try again')), null);
    isRunning = false;
    pacer.close();
    await Promise.all(loops);
    equal(clock.timerCount, 0);
  });
}

test('a misconfigured client that retries slowly is always answered at once', async () => {
  const { clock, fail } = setUp();
  for (let i = 0; i < 100; i++) {
    equal(fail(1), null);
    await clock.advance(100);
  }
});

test('a flood of new connections is delayed, and only while it lasts', async () => {
  const { clock, fail } = setUp();
  for (let port = 0; port < LIMITS.promptRefusalsPerSecond; port++) equal(fail(port), null);
  ok(fail(9_998) !== null);
  await clock.advance(1_500);
  equal(clock.timerCount, 0);
  equal(fail(9_999), null);
});

test('delayed requests are bounded in memory and time', async () => {
  const { clock, fail } = setUp();
  const large = { messages: [{ body: new Uint8Array(LIMITS.delayedRefusalsBytesMax / 16) }] };
  for (let i = 0; i < 100; i++) void fail(1, large);
  equal(clock.timerCount, 15);
  await clock.advance(LIMITS.refusalDelayMsMax);
  for (let i = 0; i < 1_500; i++) void fail(1);
  ok(clock.timerCount > 1_400);
  await clock.advance(LIMITS.refusalDelayMsMax);
  equal(clock.timerCount, 0);
});
