/** A consumer with a large backlog is killed. Only a message that kills it may slow it down. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { QueueOffset, Term } from '../../src/base/units.ts';
import type { DeliveredMessage } from '../../src/broker/common/broker-api.ts';
import { AUTO_RENEW, SUSPECTS } from '../../src/broker/common/limits/consume.ts';
import { type Fixture, GROUP, ids, openBroker } from './broker-fixture.ts';

const BACKLOG = Array.from({ length: 1_000 }, (_, at) => `good ${at}`);
const ATTEMPTS = 3;
/** The official Java push consumer's, which also fetches 1,024 messages ahead. */
const THREAD_COUNT = 20;
const WORK_MS = 500;

async function open(messageIds: readonly string[]): Promise<Fixture> {
  const fixture = await openBroker();
  await fixture.serve({ kind: 'groupPut', group: GROUP, maxAttempts: ATTEMPTS }, 'groupPut');
  for (let at = 0; at < messageIds.length; at += 100)
    await fixture.send(...messageIds.slice(at, at + 100).map((messageId) => ({ messageId })));
  return fixture;
}

async function fetchAll({ receive }: Fixture, clientId: string): Promise<DeliveredMessage[]> {
  const fetched: DeliveredMessage[] = [];
  for (let count = -1; count < fetched.length;) {
    count = fetched.length;
    fetched.push(...(await receive({ autoRenew: true, batchSize: 32, clientId })));
  }
  return fetched;
}

async function kill({ clock, serve }: Fixture, clientId: string): Promise<void> {
  await serve({ kind: 'clientGone', clientId }, 'noted');
  await clock.advanceSettling(AUTO_RENEW.releaseDelayMs);
}

async function afterKills(killCount: number, messageIds = BACKLOG): Promise<Fixture> {
  const fixture = await open(messageIds);
  for (let life = 0; life < killCount; life++) {
    await fetchAll(fixture, `killed ${life}`);
    await kill(fixture, `killed ${life}`);
  }
  return fixture;
}

/** @returns what the threads finish in the next `WORK_MS` */
async function work(fixture: Fixture, cache: DeliveredMessage[]): Promise<readonly string[]> {
  cache.push(...(await fetchAll(fixture, 'c1')));
  await fixture.clock.advanceSettling(WORK_MS);
  const done = cache.splice(0, THREAD_COUNT);
  await fixture.ack(...done.map(({ handle }) => handle));
  return ids(done);
}

async function suspectCountOf({ serve }: Fixture): Promise<number> {
  const { group } = await serve({ kind: 'groupDescribe', group: GROUP }, 'group');
  return group.queues.reduce((sum, { suspectCount = 0 }) => sum + suspectCount, 0);
}

for (const killCount of [2, 3, 10]) {
  test(`after ${killCount} kills a consumer keeps its pace, and a new message does not wait for the suspects`, async () => {
    const fixture = await afterKills(killCount);
    equal(await suspectCountOf(fixture), BACKLOG.length);
    const [cache, done]: [DeliveredMessage[], string[]] = [[], []];
    for (let round = 1; done.length <= BACKLOG.length; round++) {
      if (round === 3) await fixture.send({ messageId: 'new' });
      if (round === 8) ok(done.includes('new'));
      done.push(...(await work(fixture, cache)));
      ok(done.length >= 0.8 * round * THREAD_COUNT, `${done.length} in ${round} rounds`);
    }
    equal(await suspectCountOf(fixture), 0);
  });
}

test('suspects and a backlog of new messages take turns, also in answers of one message', async () => {
  const { receive, send } = await afterKills(2, BACKLOG.slice(0, 5));
  await send(...[0, 1, 2, 3, 4].map((at) => ({ messageId: `new ${at}` })));
  const kinds: string[] = [];
  while (kinds.length < 4) kinds.push(ids(await receive({ batchSize: 1 }))[0]!.split(' ')[0]!);
  deepEqual(kinds, ['good', 'new', 'good', 'new']);
});

test('each member has its own share, and an acknowledgement refills it at once', async () => {
  const fixture = await afterKills(2, BACKLOG.slice(0, 200));
  const held = await fetchAll(fixture, 'c1');
  equal(held.length, SUSPECTS.heldAfterTwoMax);
  equal((await fetchAll(fixture, 'c2')).length, SUSPECTS.heldAfterTwoMax);
  const waiting = fixture.receive({ autoRenew: true, waitMs: 20_000 });
  await fixture.clock.advanceSettling(1);
  await fixture.ack(held[0]!.handle);
  equal((await waiting).length, 1);
});

test('another leader goes on with the search where it was', async () => {
  const fixture = await afterKills(2, BACKLOG.slice(0, 40));
  const { clock, replica } = fixture;
  await fetchAll(fixture, 'third');
  replica.loseLeadership(null);
  const survives = { entries: replica.applied, term: Term(replica.term() + 1) };
  const next = await openBroker({ clock, survives });
  await kill(next, 'third');
  equal((await fetchAll(next, 'c1')).length, SUSPECTS.heldAfterThreeMax);
});

for (const at of [0, 999]) {
  test(`a lethal message at ${at} of 1,000 is the only dead letter, after four crashes more than its attempts`, async () => {
    const messageIds = BACKLOG.with(at, 'lethal');
    const fixture = await open(messageIds);
    const done: DeliveredMessage[] = [];
    let crashCount = 0;
    for (let idleCount = 0; idleCount < 3;) {
      const fetched = await fetchAll(fixture, `life ${crashCount}`);
      if (ids(fetched).includes('lethal')) await kill(fixture, `life ${crashCount++}`);
      else if (fetched.length === 0) await fixture.clock.advanceSettling(1_000 * ++idleCount);
      else {
        await fixture.ack(...fetched.map(({ handle }) => handle));
        done.push(...fetched);
      }
      ok(crashCount <= ATTEMPTS + 4);
    }
    const page = { group: GROUP, from: QueueOffset(0), countMax: 100 };
    const { letters } = await fixture.serve({ kind: 'deadLetterList', ...page }, 'deadLetters');
    deepEqual(ids(letters), ['lethal']);
    deepEqual(ids(done), messageIds.toSpliced(at, 1).sort());
    deepEqual(new Set(done.map(({ attempt }) => attempt)), new Set([1]));
  });
}
