/** Members of one group that ask for different tags, and messages that nobody asks for any more. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import type { SubscriptionEvent } from '../../src/broker/group/core/consume/subscriptions.ts';
import { type Fixture, GROUP, ids, openBroker, TOPIC } from './broker-fixture.ts';

const MINUTE_MS = 60_000;
const asks = (clientId: string, ...tags: string[]) => ({ clientId, filter: { tags } });
const dlq = { group: 'undertaker', topic: `%DLQ%${GROUP}` };

async function opened(): Promise<Fixture & { readonly events: readonly SubscriptionEvent[] }> {
  const events: SubscriptionEvent[] = [];
  const fixture = await openBroker({ onSubscriptionEvent: (event) => events.push(event) });
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 2 }, 'topicPut');
  return { ...fixture, events };
}

async function lagOf({ serve }: Fixture): Promise<number> {
  const { group } = await serve({ kind: 'groupDescribe', group: GROUP }, 'group');
  return group.queues.reduce((sum, { lag }) => sum + lag, 0);
}

/** Polls once a minute. */
async function pollFor({ receive, clock }: Fixture, minutes: number, who: object): Promise<void> {
  for (let minute = 0; minute < minutes; minute++) {
    await receive(who);
    await clock.advanceSettling(MINUTE_MS);
  }
}

test('two members that ask for different tags are told of, by name and once an hour', async () => {
  const { receive, clock, broker, events } = await opened();
  for (let round = 0; round < 3 * 59; round++) {
    await receive(asks('c1', 'a', 'b'));
    await receive(asks('c2', 'b'));
    await clock.advanceSettling(MINUTE_MS / 3);
  }
  const [told, ...others] = events;
  const subscribers = [
    { clientId: 'c1', tags: ['a', 'b'] },
    { clientId: 'c2', tags: ['b'] },
  ];
  deepEqual(told, { kind: 'mixed', group: GROUP, topic: TOPIC, subscribers });
  deepEqual(others, []);
  equal(broker.mixedSubscriptions().length, 1);
  equal(broker.counters.mixedPolls, 351);
  await pollFor({ receive, clock } as Fixture, 1, asks('c2', 'b'));
  deepEqual(broker.mixedSubscriptions(), []);
});

test('members that agree, in other words too, are not told of, nor is one that was restarted', async () => {
  const { receive, clock, broker, events } = await opened();
  for (let minute = 0; minute < 5; minute++) {
    await receive(asks('c1', 'a', 'b'));
    await receive(asks('c2', 'b', 'a', 'b'));
    await clock.advanceSettling(MINUTE_MS);
  }
  for (let minute = 0; minute < 5; minute++) {
    await receive(asks('c3', 'c'));
    await clock.advanceSettling(MINUTE_MS);
  }
  deepEqual([events, broker.mixedSubscriptions(), broker.counters.mixedPolls], [[], [], 0]);
});

test('an unacknowledged message whose tag the group has given up becomes a dead letter', async () => {
  const fixture = await opened();
  const { send, receive, broker, events } = fixture;
  // The new tag has the hash of the old one.
  await send({ messageId: 'a', tag: 'Aa' });
  await receive(asks('c1', 'Aa'));
  await pollFor(fixture, 60, asks('c1', 'BB'));
  equal(await lagOf(fixture), 1);
  await pollFor(fixture, 3, asks('c1', 'BB'));
  equal(await lagOf(fixture), 0);
  deepEqual(ids(await receive(dlq)), ['a']);
  deepEqual(events, [{ kind: 'unwanted', group: GROUP, topic: TOPIC, tag: 'Aa' }]);
  deepEqual([broker.counters.unwanted, broker.counters.deadLettered], [1, 1]);
});

test('a member that comes back within an hour finds its messages', async () => {
  const fixture = await opened();
  const { send, receive } = fixture;
  await send({ messageId: 'a', tag: 'x' });
  await receive(asks('c1', 'x'));
  await pollFor(fixture, 59, asks('c2', 'y'));
  deepEqual(ids(await receive(asks('c1', 'x'))), ['a']);
});

test('a pause of the whole group costs nothing, however long, and whoever comes back first', async () => {
  const fixture = await opened();
  const { send, receive, clock } = fixture;
  await send({ messageId: 'a', tag: 'x' });
  for (let minute = 0; minute < 90; minute++) {
    await receive(asks('c1', 'x'));
    await receive(asks('c2', 'y'));
    await clock.advanceSettling(MINUTE_MS / 60);
  }
  await clock.advanceSettling(50 * 60 * MINUTE_MS);
  await pollFor(fixture, 30, asks('c2', 'y'));
  deepEqual(ids(await receive(asks('c1', 'x'))), ['a']);
});

test('a new leader gives every tag its hour again', async () => {
  const fixture = await opened();
  const { send, receive, replica } = fixture;
  await send({ messageId: 'a', tag: 'x' });
  await receive(asks('c1', 'x'));
  await pollFor(fixture, 55, asks('c2', 'y'));
  replica.loseLeadership(null);
  replica.lead();
  await pollFor(fixture, 55, asks('c2', 'y'));
  deepEqual(ids(await receive(asks('c1', 'x'))), ['a']);
});
