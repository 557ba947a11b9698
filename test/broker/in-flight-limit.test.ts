/** A consumer group that finishes nothing cannot fill the memory of the replicas with deliveries. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { settled } from '../memory/manual-clock.ts';
import { GROUP, ids, openBroker, TOPIC } from './broker-fixture.ts';

const COUNT_MAX = 8;
const INVISIBLE_MS = 5_000;
const WAIT = { batchSize: 4, waitMs: 20_000 };

/** The consumer group holds as many messages as it may, and four more are stored. */
async function full({ maxAttempts = 16 } = {}) {
  const fixture = await openBroker({ inFlightCountMax: COUNT_MAX });
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 2 }, 'topicPut');
  await fixture.serve({ kind: 'groupPut', group: GROUP, maxAttempts }, 'groupPut');
  for (let count = 0; count < COUNT_MAX + 4; count++) await fixture.send({});
  const held = await fixture.receive({ batchSize: COUNT_MAX, invisibleMs: INVISIBLE_MS });
  equal(held.length, COUNT_MAX);
  return { ...fixture, held };
}

test('new messages wait at the limit, for that consumer group alone, until one is acknowledged', async () => {
  const { ack, broker, held, receive, send } = await full();
  deepEqual(await receive(), []);
  const waiting = receive(WAIT);
  await settled();
  await send({});
  deepEqual(broker.fullGroups(), [{ group: GROUP, topic: TOPIC }]);
  equal((await receive({ group: 'other', batchSize: COUNT_MAX })).length, COUNT_MAX);
  deepEqual(await ack(held[0]!.handle), ['ok']);
  equal((await waiting).length, 4);
  deepEqual(broker.fullGroups(), []);
});

test('retries go on at the limit', async () => {
  const { clock, held, receive, serve } = await full();
  await clock.advanceSettling(INVISIBLE_MS);
  await serve({ kind: 'clientSeen', clientId: 'c1' }, 'noted');
  deepEqual([...ids(await receive({ batchSize: 32 }))].sort(), [...ids(held)].sort());
});

test('dead letters make room for a waiting poll', async () => {
  const { clock, receive, serve } = await full({ maxAttempts: 1 });
  const waiting = receive(WAIT);
  await clock.advanceSettling(INVISIBLE_MS);
  await serve({ kind: 'clientSeen', clientId: 'c1' }, 'noted');
  await clock.advanceSettling(WAIT.waitMs);
  equal((await waiting).length, 4);
});

test('a reset makes room for a waiting poll', async () => {
  const { clock, receive, serve } = await full();
  const waiting = receive(WAIT);
  await settled();
  const reset = { group: GROUP, topic: TOPIC, queueId: 0, to: { kind: 'earliest' } } as const;
  await serve({ kind: 'resetOffset', ...reset, dryRun: false }, 'offsetReset');
  await clock.advanceSettling(0);
  equal((await waiting).length, 4);
});
