/** A member that pulls takes over what members that receive have left. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { GROUP, openBroker, TOPIC } from './broker-fixture.ts';
import { PullingMember } from './pulling-member.ts';

test('ordered messages that waited are consumed once the member has saved its offset', async () => {
  const fixture = await openBroker();
  const { clock, receive, send, serve } = fixture;
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  for (const messageGroup of ['alice', 'alice', 'bob']) await send({ messageGroup });
  equal((await receive({ invisibleMs: 1_000, batchSize: 1 })).length, 1);
  equal((await receive({ invisibleMs: 1_000 })).length, 1);
  await clock.advanceSettling(2_000);
  const member = new PullingMember(fixture);
  equal((await member.take(TOPIC)).length, 3);
  const { group } = await serve({ kind: 'groupDescribe', group: GROUP }, 'group');
  equal(group.queues[0]?.lag, 0);
  deepEqual(await member.take(TOPIC), []);
});
