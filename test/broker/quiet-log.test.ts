/** Nothing that changes nothing is proposed: an idle group writes nothing, however many clients ask. */
import { deepEqual, equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { LeadershipLost } from '../../src/broker/common/leadership-lost.ts';
import { type Fixture, GROUP, ids, openBroker, outgoing, TOPIC } from './broker-fixture.ts';

const MINUTE_MS = 60_000;
const tags = (...names: string[]) => ({ filter: { tags: names } });

/** @returns how many entries `act` made */
async function entriesOf({ watcher }: Fixture, act: () => Promise<unknown>): Promise<number> {
  const before = watcher.dataCount;
  await act();
  return watcher.dataCount - before;
}

// `Aa` and `BB` have the same hash in Java, and so in the consume queue.
test('polls for a tag with the hash of one that came back write nothing and end in time', async () => {
  const fixture = await openBroker();
  const { send, receive, clock, watcher } = fixture;
  await send({ messageId: 'a', tag: 'Aa' });
  await receive({ ...tags('Aa'), invisibleMs: 1_000 });
  // The change of the filter has an entry of its own.
  await receive(tags('BB'));
  await clock.advanceSettling(2_000);
  const count = await entriesOf(fixture, async () => {
    const polling = receive({ ...tags('BB'), waitMs: 20_000 });
    await clock.advanceSettling(20_000);
    deepEqual(await polling, []);
  });
  equal(count, 0);
  deepEqual(ids(await receive(tags('Aa'))), ['a']);
  deepEqual(await watcher.idleEntries(), []);
});

test('a message that is not for a poll does not keep from it what lies behind', async () => {
  const { send, receive, clock, serve } = await openBroker();
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  await send({ messageId: 'a', tag: 'Aa' }, { messageId: 'b', tag: 'BB' });
  await receive({ ...tags('Aa', 'BB'), invisibleMs: 1_000 });
  await clock.advanceSettling(2_000);
  deepEqual(ids(await receive({ ...tags('BB'), batchSize: 1, waitMs: 5_000 })), ['b']);
});

test('an idle group with waiting consumers writes nothing for an hour', async () => {
  const fixture = await openBroker();
  const { send, receive, ack, clock, serve } = fixture;
  await send({ messageId: 'a' });
  await ack(...(await receive()).map(({ handle }) => handle));
  const count = await entriesOf(fixture, async () => {
    for (let minute = 0; minute < 60; minute++) {
      const polls = ['c1', 'c2'].map((clientId) =>
        receive({ clientId, waitMs: 20_000, autoRenew: true, attemptId: `${minute}` }),
      );
      await serve({ kind: 'clientSeen', clientId: 'c1' }, 'noted');
      await clock.advanceSettling(MINUTE_MS);
      deepEqual((await Promise.all(polls)).flat(), []);
      await serve({ kind: 'clientGone', clientId: 'c2' }, 'noted');
    }
  });
  equal(count, 0);
});

test('what is gone or was replaced is answered without an entry, and by a confirmed leader only', async () => {
  const fixture = await openBroker();
  const { send, receive, ack, serve, replica, clock } = fixture;
  await send({ messageId: 'a' }, { messageId: 'b' });
  const [a, b] = await receive({ invisibleMs: 1_000 });
  await ack(a!.handle);
  await clock.advanceSettling(1_000);
  equal((await receive()).length, 1);
  const name = { group: GROUP, topic: TOPIC };
  const change = { kind: 'changeInvisible', ...name, invisibleMs: 5_000 } as const;
  const forward = { kind: 'deadLetter', ...name, messageId: 'a', handle: a!.handle } as const;
  const count = await entriesOf(fixture, async () => {
    deepEqual(await ack(a!.handle, b!.handle), ['ok', 'staleHandle']);
    for (const { handle } of [a!, b!]) {
      await rejects(serve({ ...change, handle }, 'invisibleChanged'), { code: 'invalidHandle' });
    }
    await serve(forward, 'deadLettered');
  });
  equal(count, 0);
  replica.isDeposed = true;
  await rejects(ack(a!.handle), LeadershipLost);
  await rejects(serve({ ...change, handle: a!.handle }, 'invisibleChanged'), LeadershipLost);
  await rejects(serve(forward, 'deadLettered'), LeadershipLost);
});

test('topics and groups that are as they are asked to be write nothing', async () => {
  const fixture = await openBroker();
  const { serve, replica } = fixture;
  const topic = { kind: 'topicPut', topic: TOPIC, queueCount: 3 } as const;
  const group = { kind: 'groupPut', group: GROUP, maxAttempts: 5 } as const;
  equal((await serve(topic, 'topicPut')).created, true);
  equal((await serve(group, 'groupPut')).created, true);
  const count = await entriesOf(fixture, async () => {
    equal((await serve(topic, 'topicPut')).created, false);
    equal((await serve(group, 'groupPut')).created, false);
  });
  equal(count, 0);
  equal(await entriesOf(fixture, () => serve({ ...topic, queueCount: 4 }, 'topicPut')), 1);
  equal(await entriesOf(fixture, () => serve({ ...group, maxAttempts: 6 }, 'groupPut')), 1);
  replica.isDeposed = true;
  await rejects(serve({ ...topic, queueCount: 4 }, 'topicPut'), LeadershipLost);
});

test('a message that is sent again writes nothing', async () => {
  const fixture = await openBroker();
  const request = { kind: 'send', messages: [outgoing()] } as const;
  await fixture.serve(request, 'sent');
  equal(await entriesOf(fixture, () => fixture.serve(request, 'sent')), 0);
});
