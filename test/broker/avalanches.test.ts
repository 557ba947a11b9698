/** Events that release work in proportion to a backlog or to the consumers. The work is counted at two sizes. */
import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import type { OutgoingMessage, ReceiveRequest } from '../../src/broker/common/broker-api.ts';
import { AUTO_RENEW, STEPS } from '../../src/broker/common/limits/consume.ts';
import { TRANSACTIONS } from '../../src/broker/group/core/messages/transaction-limits.ts';
import { Poll } from '../../src/broker/group/messaging/pop/poll.ts';
import { RoundPlanner } from '../../src/broker/group/messaging/pop/round-planner.ts';
import { Suspects } from '../../src/broker/group/messaging/pop/suspects.ts';
import { InFlightTable } from '../../src/store/state/tables/consumers/in-flight-table.ts';
import { MessageOrder } from '../../src/store/state/tables/messages/message-order.ts';
import { Queues } from '../../src/store/state/tables/messages/queues.ts';
import { settled } from '../memory/manual-clock.ts';
import { type Fixture, GROUP, ids, openBroker, receiveRequest, TOPIC } from './broker-fixture.ts';

const INVISIBLE_MS = 1_000;
const WAIT_MS = 20_000;
const SEND_COUNT = 512;
const SIZES = [SEND_COUNT, 10 * SEND_COUNT];

async function opened({ maxAttempts = 16, queueCount = 4 } = {}): Promise<Fixture> {
  const fixture = await openBroker();
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount }, 'topicPut');
  await fixture.serve({ kind: 'groupPut', group: GROUP, maxAttempts }, 'groupPut');
  return fixture;
}

async function sendMany({ send }: Fixture, count: number, message: Partial<OutgoingMessage> = {}) {
  for (let at = 0; at < count; at += SEND_COUNT)
    await send(...Array.from({ length: Math.min(count, SEND_COUNT) }, () => message));
}

/** The client takes all there is, and outlives the invisible time. */
async function letExpire({ clock, receive, serve }: Fixture): Promise<void> {
  while ((await receive({ batchSize: 32, invisibleMs: INVISIBLE_MS })).length > 0);
  await clock.advanceSettling(INVISIBLE_MS);
  await serve({ kind: 'clientSeen', clientId: 'c1' }, 'noted');
}

/** @returns a function that gives the calls since it was last called */
function counter<T>(t: TestContext, prototype: T, name: keyof T): () => number {
  const original = prototype[name] as (...args: unknown[]) => unknown;
  let count = 0;
  prototype[name] = function (this: T, ...args: unknown[]) {
    count++;
    return original.apply(this, args);
  } as T[keyof T];
  t.after(() => Object.assign(prototype as object, { [name]: original }));
  return () => {
    const taken = count;
    count = 0;
    return taken;
  };
}

for (const [name, isPolled] of [
  ['the sweep', false],
  ['a poll and the sweep', true],
] as const) {
  test(`last attempts that time out together are moved in steps by ${name}`, async (t) => {
    const judged = counter(t, Suspects.prototype, 'judge');
    for (const count of SIZES) {
      const fixture = await opened({ maxAttempts: 1 });
      const { broker, clock, receive, replica, send } = fixture;
      await sendMany(fixture, count);
      await letExpire(fixture);
      await send({ topic: 'other' });
      replica.commitMode = 'held';
      judged();
      const polling = isPolled ? receive({ waitMs: WAIT_MS }) : [];
      await clock.advanceSettling(AUTO_RENEW.scanPeriodMs - INVISIBLE_MS);
      const judgedWhileHeld = judged();
      ok(judgedWhileHeld < 20 * STEPS.dueLookedAtMax, `${judgedWhileHeld} looks`);
      for (let step = 0; broker.counters.deadLettered < count; step++) {
        ok(step < count / 32 && replica.openCount <= 2 * STEPS.movesMax, `${replica.openCount}`);
        replica.commitOpen();
        await clock.advanceSettling(0);
      }
      if (!isPolled) ok(judgedWhileHeld + judged() <= count);
      await clock.advanceSettling(WAIT_MS);
      deepEqual(await polling, []);
    }
  });
}

test('large dead letters are moved a few at a time', async () => {
  const fixture = await opened({ maxAttempts: 1 });
  const { broker, clock, replica, send } = fixture;
  for (let at = 0; at < 12; at++) await send({ body: new Uint8Array(STEPS.movesSizeBytesMax / 4) });
  await letExpire(fixture);
  let [readCount, release] = [0, () => {}];
  const held = new Promise<void>((resolve) => {
    release = resolve;
  });
  replica.beforeRead = () => {
    readCount++;
    return held;
  };
  await clock.advanceSettling(AUTO_RENEW.scanPeriodMs);
  equal(readCount, 4);
  release();
  await clock.advanceSettling(0);
  equal(broker.counters.deadLettered, 12);
});

for (const [name, request] of [
  ['in batches', { batchSize: 32 }],
  ['in the order of its queue', { isInQueueOrder: true }],
] as const) {
  test(`a redelivery ${name} looks at as many others, however many are due`, async (t) => {
    const judged = counter(t, Suspects.prototype, 'judge');
    const looks: number[] = [];
    for (const count of [4 * SEND_COUNT, 40 * SEND_COUNT]) {
      const fixture = await opened({ queueCount: 1 });
      await sendMany(fixture, count);
      await letExpire(fixture);
      judged();
      const offsets: number[] = [];
      for (let at = 0; at < 10; at++) {
        const messages = await fixture.receive(request);
        offsets.push(...messages.map(({ queueOffset }) => queueOffset));
        await fixture.ack(...messages.map(({ handle }) => handle));
      }
      looks.push(judged());
      deepEqual(offsets, [...Array(10 * ('batchSize' in request ? 32 : 1)).keys()]);
    }
    ok(looks[1]! < 1.1 * looks[0]!, looks.join());
  });
}

test('polls that come together all get expired deliveries before any new message', async () => {
  const fixture = await opened();
  await sendMany(fixture, 8 * SEND_COUNT);
  await letExpire(fixture);
  await sendMany(fixture, SEND_COUNT);
  const polls = Array.from({ length: 100 }, () => fixture.receive({ batchSize: 32 }));
  const messages = (await Promise.all(polls)).flat();
  equal(new Set(ids(messages)).size, 100 * 32);
  ok(messages.every(({ attempt }) => attempt === 2));
});

async function behindUnwanted(count: number): Promise<Fixture> {
  const fixture = await opened();
  await sendMany(fixture, count, { tag: 'other' });
  await fixture.send({ tag: 'mine', messageId: 'mine' });
  await letExpire(fixture);
  return fixture;
}

const MINE: Partial<ReceiveRequest> = { filter: { tags: ['mine'] } };

test('a waiting poll finds its redelivery behind any number for another filter, and then the dispatcher rests', async (t) => {
  const judged = counter(t, Suspects.prototype, 'judge');
  for (const count of SIZES) {
    const { clock, receive } = await behindUnwanted(count);
    const polling = receive({ ...MINE, waitMs: WAIT_MS });
    await clock.advanceSettling(100);
    deepEqual(ids(await polling), ['mine']);
    const waiting = receive({ ...MINE, waitMs: 2_000 });
    await clock.advanceSettling(100);
    judged();
    await clock.advanceSettling(2_000);
    deepEqual([await waiting, judged()], [[], 0]);
  }
});

test('polls without a waiting time each look at a part, and one of them finds it', async (t) => {
  const judged = counter(t, Suspects.prototype, 'judge');
  const count = 5 * STEPS.dueLookedAtMax;
  const { receive } = await behindUnwanted(count);
  const found: string[] = [];
  for (let at = 0; at < 7; at++) {
    judged();
    found.push(...ids(await receive(MINE)));
    ok(judged() < 2.5 * STEPS.dueLookedAtMax);
  }
  deepEqual(found, ['mine']);
});

for (const [name, message] of [
  ['a message', {}],
  ['an ordered message behind a held one', { messageGroup: 'held' }],
] as const) {
  test(`${name} costs the same plans, however many polls wait`, async (t) => {
    const plans = counter(t, RoundPlanner.prototype, 'plan');
    const visits = counter(t, Poll.prototype, 'onNothingFound');
    const counts: number[][] = [];
    for (const count of [50, 500]) {
      const { receive, send } = await opened();
      await send(message, message);
      await receive();
      for (let at = 0; at < count; at++) void receive({ waitMs: WAIT_MS, clientId: `c${at}` });
      await settled();
      plans();
      visits();
      await send(message);
      await settled();
      counts.push([plans(), visits()]);
    }
    deepEqual(counts[1], counts[0]);
  });
}

const LITE_SYNC = {
  kind: 'liteSync',
  topic: TOPIC,
  group: GROUP,
  action: 'add',
  from: null,
} as const;

for (const [name, filter, wanted, unwanted] of [
  ['a tag', { tags: ['rare'] }, { tag: 'rare' }, { tag: 'usual' }],
  ['SQL', { sql: 'size > 1' }, { userProperties: { size: '2' } }, {}],
  ['lite topics', null, { liteTopic: 'of-c30' }, { liteTopic: 'of-nobody' }],
] as const) {
  test(`a message costs the same plans, however many polls wait for ${name}`, async (t) => {
    const plans = counter(t, RoundPlanner.prototype, 'plan');
    const visits = counter(t, Poll.prototype, 'onNothingFound');
    const counts: number[][] = [];
    for (const count of [50, 500]) {
      const { receive, send, serve } = await opened({ queueCount: 1 });
      const clientIds = Array.from({ length: count }, (_, at) => `c${at}`);
      for (const clientId of filter === null ? clientIds : [])
        await serve({ ...LITE_SYNC, clientId, liteTopics: [`of-${clientId}`] }, 'liteSynced');
      const got: string[] = [];
      const poll = async (clientId: string): Promise<void> => {
        const asked = filter === null ? { isLite: true } : { filter };
        got.push(...ids(await receive({ ...asked, waitMs: WAIT_MS, clientId })));
        return poll(clientId);
      };
      for (const clientId of clientIds) void poll(clientId);
      await settled();
      plans();
      visits();
      for (const message of [unwanted, { ...wanted, messageId: 'wanted' }]) {
        await send(message);
        await settled();
      }
      deepEqual(got, ['wanted']);
      counts.push([plans(), visits()]);
    }
    deepEqual(counts[1], counts[0]);
  });
}

test('an idle lite poll gets a message of a lite topic that it has subscribed to meanwhile', async () => {
  const { receive, send, serve } = await opened();
  const polls = [];
  for (const clientId of ['c1', 'c2', 'c3']) {
    await serve({ ...LITE_SYNC, clientId, liteTopics: [clientId] }, 'liteSynced');
    polls.push(receive({ isLite: true, waitMs: WAIT_MS, clientId }));
  }
  await settled();
  await serve({ ...LITE_SYNC, clientId: 'c2', liteTopics: ['late'] }, 'liteSynced');
  await send({ messageId: 'a', liteTopic: 'late' });
  deepEqual(ids(await polls[1]!), ['a']);
});

test('ten message groups are consumed without a search of the index, whatever the backlog', async (t) => {
  const searches = counter(t, MessageOrder.prototype, 'offsets');
  const looks = counter(t, Queues.prototype, 'orderKey');
  const counts: number[][] = [];
  for (const count of [300, 3_000]) {
    const { receive, send, serve } = await opened({ queueCount: 1 });
    for (let at = 0; at < count; at++) await send({ messageGroup: `account-${at % 10}` });
    for (let round = 0; round < 20; round++) {
      if (round === 1) counts.push([searches(), looks()]);
      const handles = (await receive({ batchSize: 32 })).map(({ handle }) => handle);
      equal(handles.length, 10);
      await serve({ kind: 'ack', group: GROUP, topic: TOPIC, handles }, 'acked');
    }
    counts[counts.length - 1] = [searches(), looks()];
  }
  deepEqual(counts, [counts[0], [0, counts[0]?.[1]]]);
});

test('a round serves a bounded number of polls, and the next rounds the others', async () => {
  const fixture = await opened();
  const { broker, receive, replica } = fixture;
  const count = 3 * STEPS.pollsMax;
  const polls = Array.from({ length: count }, () => receive({ waitMs: WAIT_MS, batchSize: 1 }));
  await settled();
  replica.commitMode = 'held';
  const sending = sendMany(fixture, SEND_COUNT);
  for (const receivedCount of [0, STEPS.pollsMax, 2 * STEPS.pollsMax]) {
    await settled();
    replica.commitOpen();
    await settled();
    equal(broker.counters.received, receivedCount);
  }
  replica.commitMode = 'auto';
  await sending;
  await sendMany(fixture, STEPS.pollsMax);
  equal((await Promise.all(polls)).flat().length, count);
});

test('a message wakes a bounded number of consumer groups in one turn', async () => {
  const { broker, clock, receive, send } = await opened();
  const count = 2 * STEPS.wakesMax + 1;
  for (let at = 0; at < count; at++) void receive({ group: `g${at}`, waitMs: WAIT_MS });
  await settled();
  await send({});
  for (const receivedCount of [STEPS.wakesMax, 2 * STEPS.wakesMax, count]) {
    await settled();
    equal(broker.counters.received, receivedCount);
    clock.advance(0);
  }
});

test('a poll whose filter is still scanning ends empty before its deadline, and the next one goes on', async () => {
  const fixture = await opened({ queueCount: 1 });
  const { broker, clock, receive, replica, send } = fixture;
  await receive(MINE);
  await sendMany(fixture, 40 * SEND_COUNT, { tag: 'other' });
  await send({ tag: 'mine', messageId: 'mine' });
  replica.commitMode = 'held';
  const call = { remainingMs: 3_000, signal: new AbortController().signal, isRetry: false };
  let answer: unknown = null;
  void broker.serve(receiveRequest(MINE), call).then((received) => {
    answer = received;
  });
  for (let ms = 0; ms < 2_000; ms += 1_000) {
    await clock.advanceSettling(1_000);
    replica.commitOpen();
  }
  await settled();
  deepEqual(answer, { kind: 'received', messages: [] });
  replica.commitMode = 'auto';
  deepEqual(ids(await receive(MINE)), ['mine']);
});

test('the open transactions of many topics are read in steps, also when no producer is there', async (t) => {
  const { clock, replica, send } = await opened();
  const topicCount = 3 * (TRANSACTIONS.readPerStepMax / 64);
  for (let at = 0; at < 64 * topicCount; at++)
    await send({ topic: `t${at % topicCount}`, isTransactional: true, firstCheckAfterMs: 1_000 });
  const due = t.mock.method(replica.state.holds, 'due');
  const topicsSeen = () => new Set(due.mock.calls.map((call) => call.arguments[0])).size;
  clock.advance(TRANSACTIONS.scanPeriodMs);
  for (const step of [1, 2, 3]) {
    await settled();
    equal(topicsSeen(), (step * topicCount) / 3);
    clock.advance(0);
  }
});

test('the deliveries of a consumer that has gone are released in steps', async () => {
  const fixture = await opened();
  const { clock, receive, replica, serve } = fixture;
  const count = 3 * STEPS.dueLookedAtMax;
  await sendMany(fixture, count);
  while ((await receive({ batchSize: 32, autoRenew: true })).length > 0);
  const entryCount = replica.applied.length;
  await serve({ kind: 'clientGone', clientId: 'c1' }, 'noted');
  await clock.advanceSettling(AUTO_RENEW.releaseDelayMs);
  equal(replica.applied.length - entryCount, count / AUTO_RENEW.renewalsPerProposalMax);
  const attempts: number[] = [];
  for (let at = 0; at < count / 32; at++)
    for (const { attempt } of await receive({ batchSize: 32, clientId: 'c2' }))
      attempts.push(attempt);
  deepEqual(attempts, Array(count).fill(1));
});

test('the first step of a release is the same for any number, and later steps spare a new process with that client id', async (t) => {
  const notes = counter(t, Suspects.prototype, 'noteGone');
  for (const count of SIZES) {
    const fixture = await opened();
    const { clock, receive, send, serve } = fixture;
    await sendMany(fixture, count);
    while ((await receive({ batchSize: 32, autoRenew: true })).length > 0);
    await serve({ kind: 'clientGone', clientId: 'c1' }, 'noted');
    equal(notes(), STEPS.releasedMax);
    await send({ messageId: 'of the next process' });
    equal((await receive({ autoRenew: true })).length, 1);
    await clock.advanceSettling(AUTO_RENEW.releaseDelayMs);
    const again: string[] = [];
    for (let at = 0; at <= count / 512; at++)
      again.push(...ids(await receive({ batchSize: 512, clientId: 'c2' })));
    deepEqual([again.length, again.includes('of the next process')], [count, false]);
    notes();
  }
});

test('a reset ends the deliveries of a run together', async (t) => {
  const ends = counter(t, InFlightTable.prototype, 'end');
  const adds = counter(t, InFlightTable.prototype, 'add');
  for (const count of SIZES) {
    const fixture = await opened({ queueCount: 1 });
    await sendMany(fixture, count);
    while ((await fixture.receive({ batchSize: 32 })).length > 0);
    const reset = {
      group: GROUP,
      topic: TOPIC,
      queueId: 0,
      to: { kind: 'earliest' },
      dryRun: false,
    } as const;
    await fixture.serve({ kind: 'resetOffset', ...reset }, 'offsetReset');
    equal(fixture.replica.state.inFlightOf(GROUP, TOPIC, 0).deliveries.length, 0);
    equal(ends(), adds());
  }
});

async function withLetters(count: number): Promise<Fixture> {
  const fixture = await opened({ maxAttempts: 1, queueCount: 1 });
  await sendMany(fixture, count);
  await letExpire(fixture);
  await fixture.clock.advanceSettling(AUTO_RENEW.scanPeriodMs);
  return fixture;
}

for (const copyTo of [null, 'copies']) {
  const name = copyTo === null ? 'redeliveries' : 'copies';
  const offsets = Array.from({ length: 32 }, (_, at) => QueueOffset(at));
  const order = { kind: 'deadLetterReplay', group: GROUP, copyTo, isRepeated: false } as const;

  test(`the ${name} of a replay share an entry and keep their order, also after a refusal`, async () => {
    const { receive, replica, serve } = await withLetters(offsets.length);
    await serve({ kind: 'topicPut', topic: 'copies', queueCount: 1 }, 'topicPut');
    const replay = async (runId: string) =>
      (
        await serve(
          { ...order, offsets: [...offsets, QueueOffset(0)], runId },
          'deadLettersReplayed',
        )
      ).outcomes;
    replica.refusal = 'busy';
    await rejects(replay('refused'), { code: 'busy' });
    replica.refusal = null;
    const entryCount = replica.applied.length;
    const outcomes = await Promise.all([replay('first'), replay('second')]);
    deepEqual(outcomes, [Array(33).fill('replayed'), Array(33).fill('before')]);
    equal(replica.applied.length - entryCount, 1);
    const messages = await receive({ topic: copyTo ?? TOPIC, batchSize: 32 });
    const numbers = messages.map(({ messageId }) => Number(messageId.slice(1)));
    deepEqual(
      numbers,
      offsets.map((at) => numbers[0]! + at),
    );
    deepEqual(await receive({ topic: copyTo ?? TOPIC }), []);
  });
}
