/** A consumer puts a message off: that is no failure, and is not counted as one. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { type Fixture, GROUP, ids, openBroker, TOPIC } from './broker-fixture.ts';

const DELAY_MS = 1_000;

async function putOff({ clock, serve }: Fixture, handle: string, isSuspended?: boolean) {
  const names = { group: GROUP, topic: TOPIC, handle, invisibleMs: DELAY_MS } as const;
  const request = { kind: 'changeInvisible', ...names } as const;
  await serve(isSuspended ? { ...request, isSuspended } : request, 'invisibleChanged');
  await clock.advanceSettling(DELAY_MS);
}

test('a message that is suspended comes again with the number that it had, as often as it is', async () => {
  const fixture = await openBroker();
  const { receive, replica, send, serve } = fixture;
  await serve({ kind: 'groupPut', group: GROUP, maxAttempts: 2 }, 'groupPut');
  await send({ messageId: 'a' });
  for (let round = 0; round < 5; round++) {
    const [message] = await receive({ autoRenew: true });
    deepEqual([message?.messageId, message?.attempt], ['a', 1]);
    await putOff(fixture, message!.handle, true);
    // A new leader knows it too.
    replica.loseLeadership(null);
    replica.lead();
  }
  // A failure counts, and so does the one after it: the group has two attempts.
  const [first] = await receive({ autoRenew: true });
  equal(first?.attempt, 1);
  await putOff(fixture, first!.handle);
  const [second] = await receive({ autoRenew: true });
  equal(second?.attempt, 2);
  await putOff(fixture, second!.handle, true);
  const [again] = await receive({ autoRenew: true });
  equal(again?.attempt, 2);
  await putOff(fixture, again!.handle);
  deepEqual(ids(await receive()), []);
  const [letter] = await receive({ topic: `%DLQ%${GROUP}` });
  equal(letter?.messageId, 'a');
});
