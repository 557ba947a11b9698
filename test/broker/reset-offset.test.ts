/** Where a group goes on, and how long a topic keeps its messages, by command. */
import { deepEqual, equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import type { QueueReset, ResetTarget } from '../../src/broker/common/broker-api.ts';
import { messageIdOf } from '../../src/protocol/message/message-record.ts';
import { type Fixture, GROUP, ids, openBroker, outgoing, TOPIC } from './broker-fixture.ts';
import { PullingMember, RETRY_MS } from './pulling-member.ts';

/** Three messages in one queue, a second apart; the first two were received, the first is acknowledged. */
async function consumed(): Promise<Fixture> {
  const fixture = await openBroker();
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  for (let i = 0; i < 3; i++) {
    await fixture.send({ messageId: `m${i}` });
    fixture.clock.advance(1_000);
  }
  const [first] = await fixture.receive({ batchSize: 2 });
  await fixture.ack(first!.handle);
  return fixture;
}

async function reset(
  { serve }: Fixture,
  to: ResetTarget,
  more: { queueId?: number; dryRun?: boolean; group?: string; topic?: string } = {},
): Promise<readonly QueueReset[]> {
  const request = { kind: 'resetOffset', group: GROUP, topic: TOPIC, to } as const;
  const response = await serve(
    { ...request, queueId: null, dryRun: false, ...more },
    'offsetReset',
  );
  return response.queues;
}

const one = (from: number, to: number): readonly QueueReset[] => [
  { queueId: 0, from: QueueOffset(from), to: QueueOffset(to) },
];

test('a group that goes back gets everything from there on again, as if for the first time', async () => {
  const fixture = await consumed();
  deepEqual(await reset(fixture, { kind: 'earliest' }, { dryRun: true }), one(2, 0));
  deepEqual(
    (await fixture.receive()).map(({ messageId }) => messageId),
    ['m2'],
    'nothing was changed',
  );
  deepEqual(await reset(fixture, { kind: 'earliest' }), one(3, 0));
  const again = await fixture.receive();
  deepEqual(
    again.map(({ messageId, attempt }) => [messageId, attempt]),
    [
      ['m0', 1],
      ['m1', 1],
      ['m2', 1],
    ],
  );
});

test('a redelivery that was planned before a reset does not undo it', async () => {
  for (let lateCount = 0; lateCount < 24; lateCount++) {
    const fixture = await consumed();
    fixture.clock.advance(3_600_000);
    const receiving = fixture.receive({ batchSize: 1 });
    for (let count = 0; count < lateCount; count++) await null;
    await reset(fixture, { kind: 'earliest' });
    const got = [...(await receiving), ...(await fixture.receive())];
    equal(
      got.some(({ messageId }) => messageId === 'm0'),
      true,
      `the reset was ${lateCount} microtasks late`,
    );
  }
});

test('of two resets at once, the second begins where the first has ended', async () => {
  const fixture = await consumed();
  await reset(fixture, { kind: 'latest' });
  const both = await Promise.all([
    reset(fixture, { kind: 'earliest' }),
    reset(fixture, { kind: 'latest' }),
  ]);
  deepEqual(both, [one(3, 0), one(0, 3)]);
  deepEqual(await fixture.receive(), []);
});

test('a reset that waits for another one is dropped if its caller has gone', async () => {
  const fixture = await consumed();
  const caller = new AbortController();
  const first = reset(fixture, { kind: 'earliest' });
  const how = { to: { kind: 'latest' }, queueId: null, dryRun: false } as const;
  const request = { kind: 'resetOffset', group: GROUP, topic: TOPIC, ...how } as const;
  const second = fixture.serve(request, 'offsetReset', { signal: caller.signal });
  caller.abort();
  await Promise.all([first, rejects(second, { code: 'timeout' })]);
  deepEqual(ids(await fixture.receive()), ['m0', 'm1', 'm2']);
});

test('each place is found: the end, an offset within the queue, the first message of a time', async () => {
  const fixture = await consumed();
  const { storeTimestampMs } = fixture.replica.state.queueUnit(TOPIC, 0, QueueOffset(1))!;
  const places: readonly (readonly [ResetTarget, number])[] = [
    [{ kind: 'latest' }, 3],
    [{ kind: 'offset', offset: 1 }, 1],
    [{ kind: 'offset', offset: 99 }, 3],
    [{ kind: 'time', atMs: storeTimestampMs }, 1],
    [{ kind: 'time', atMs: storeTimestampMs + 1 }, 2],
    [{ kind: 'time', atMs: 0 }, 0],
    [{ kind: 'time', atMs: storeTimestampMs * 2 }, 3],
  ];
  for (const [place, offset] of places) {
    deepEqual(await reset(fixture, place, { dryRun: true }), one(2, offset), JSON.stringify(place));
  }
  deepEqual(await reset(fixture, { kind: 'latest' }), one(2, 3));
  fixture.clock.advance(60_000);
  deepEqual(await fixture.receive(), [], 'what was in flight is skipped too');
});

test('a group that has caught up loses what is in flight by a reset to now, and by no other', async () => {
  const fixture = await consumed();
  const { clock, receive } = fixture;
  await receive();
  clock.advance(60_000);
  await reset(fixture, { kind: 'time', atMs: clock.wallMs() - 30_000 });
  await reset(fixture, { kind: 'offset', offset: 2 });
  const [held, ...others] = await receive();
  deepEqual(ids([held!, ...others]), ['m1', 'm2']);
  await reset(fixture, { kind: 'time', atMs: clock.wallMs() - 1_000 });
  deepEqual(await fixture.ack(held!.handle), ['ok']);
  clock.advance(60_000);
  deepEqual(await receive(), []);
});

const OTHER = 'refunds';

/** A member that pulls has failed two messages of each topic: the retries of the first are queued, the others held. */
async function failed() {
  const fixture = await openBroker();
  const member = new PullingMember(fixture);
  for (const topic of [TOPIC, OTHER]) {
    await fixture.serve({ kind: 'topicPut', topic, queueCount: 1 }, 'topicPut');
  }
  await fixture.serve({ kind: 'topicPut', topic: member.retryTopic, queueCount: 1 }, 'topicPut');
  await member.take(member.retryTopic);
  for (const round of [0, 1]) {
    await fixture.clock.advanceSettling(RETRY_MS);
    for (const topic of [OTHER, TOPIC]) {
      await fixture.send({ topic, messageId: `${topic}${round}` });
      await member.fail(await member.takeOne(topic));
    }
  }
  const retried = async () => {
    await fixture.clock.advanceSettling(RETRY_MS);
    return (await member.take(member.retryTopic)).map(messageIdOf).sort();
  };
  return { ...fixture, member, retried };
}

test('a reset to now skips the retries of its topic, and of no other', async () => {
  const fixture = await failed();
  const { member } = fixture;
  await fixture.send({ messageId: 'copied' });
  const copied = await member.takeOne(TOPIC);
  for (const messageId of ['copied', 'of another broker group']) {
    await member.fail(copied, { copy: outgoing({ messageId }) });
  }
  await reset(fixture, { kind: 'latest' });
  await fixture.send({ messageId: 'new' });
  await member.fail(await member.takeOne(TOPIC));
  deepEqual(await fixture.retried(), ['new', 'refunds0', 'refunds1']);
});

test('a dry run and a reset that goes back skip no retry', async () => {
  const fixture = await failed();
  await reset(fixture, { kind: 'latest' }, { dryRun: true });
  await reset(fixture, { kind: 'offset', offset: 1 });
  deepEqual(await fixture.retried(), ['payments0', 'payments1', 'refunds0', 'refunds1']);
});

test('a reset forward skips only the retries of messages before its offset', async () => {
  const fixture = await failed();
  await reset(fixture, { kind: 'earliest' });
  await reset(fixture, { kind: 'offset', offset: 1 });
  deepEqual(await fixture.retried(), ['payments1', 'refunds0', 'refunds1']);
});

test('skipped retries are no lag, and one that a member had in its hands is not retried', async () => {
  const fixture = await failed();
  const { member, replica, serve } = fixture;
  const queue = { group: GROUP, topic: member.retryTopic, queueId: 0 };
  const [copy] = await member.take(member.retryTopic);
  await serve({ kind: 'offsetPut', ...queue, queueOffset: QueueOffset(0) }, 'offsetKept');
  for (const topic of [TOPIC, OTHER]) await reset(fixture, { kind: 'latest' }, { topic });
  equal(replica.state.progress(GROUP, member.retryTopic, 0).consumerOffset, 2);
  await member.fail(copy!, { retriesMax: 5 });
  deepEqual(await fixture.retried(), []);
});

test('skipped retries are not handed over to members that receive', async () => {
  const fixture = await failed();
  await reset(fixture, { kind: 'latest' });
  await fixture.clock.advanceSettling(4 * 60_000);
  const received: string[] = [];
  for (const topic of [TOPIC, OTHER, TOPIC, OTHER, TOPIC]) {
    received.push(...ids(await fixture.receive({ topic })));
    await fixture.clock.advanceSettling(100);
  }
  deepEqual(received, ['refunds0', 'refunds1']);
});

test('a hand-over that is under way does not undo a reset of the retry topic', async () => {
  const fixture = await failed();
  const { clock, member, receive, replica } = fixture;
  await member.save(member.retryTopic, 1);
  await clock.advanceSettling(4 * 60_000);
  let moved: readonly QueueReset[] = [];
  replica.beforeRead = async () => {
    replica.beforeRead = null;
    moved = await reset(fixture, { kind: 'earliest' }, { topic: member.retryTopic });
  };
  const received: string[] = [];
  for (const topic of [TOPIC, OTHER, TOPIC, OTHER, TOPIC, OTHER]) {
    received.push(...ids(await receive({ topic })));
    await clock.advanceSettling(100);
  }
  deepEqual(moved, one(1, 0));
  deepEqual(received.sort(), ['payments0', 'payments1', 'refunds0', 'refunds1']);
});

test('the skipping of queued retries does not undo a reset of the retry topic', async () => {
  const fixture = await failed();
  const { clock, member, replica } = fixture;
  await clock.advanceSettling(RETRY_MS);
  await member.save(member.retryTopic, 1);
  await replica.overlap(
    () => reset(fixture, { kind: 'earliest' }, { topic: member.retryTopic }),
    () => reset(fixture, { kind: 'latest' }),
  );
  equal(replica.state.progress(GROUP, member.retryTopic, 0).consumerOffset, 0);
});

test('a poll that waits hears of it at once', async () => {
  const fixture = await consumed();
  await fixture.receive();
  const waiting = fixture.receive({ waitMs: 20_000, batchSize: 1 });
  await reset(fixture, { kind: 'offset', offset: 2 });
  deepEqual(
    (await waiting).map(({ messageId }) => messageId),
    ['m2'],
  );
});

test('what does not exist is named, and an offset belongs to one queue', async () => {
  const fixture = await consumed();
  await rejects(reset(fixture, { kind: 'latest' }, { group: 'nobody' }), { code: 'groupNotFound' });
  await rejects(reset(fixture, { kind: 'latest' }, { queueId: 1 }), /has no queue 1/);
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 2 }, 'topicPut');
  await rejects(reset(fixture, { kind: 'offset', offset: 1 }), /Name the queue/);
  equal((await reset(fixture, { kind: 'earliest' })).length, 2);
});

test('the minimum retention of a topic is set, told, and not set twice', async () => {
  const { serve, watcher } = await consumed();
  const request = { kind: 'topicSet', topic: TOPIC, minRetentionMs: 86_400_000 } as const;
  equal((await serve(request, 'topic')).topic.minRetentionMs, 86_400_000);
  equal((await serve(request, 'topic')).topic.minRetentionMs, 86_400_000);
  deepEqual(await watcher.idleEntries(), []);
  await rejects(serve({ ...request, topic: 'none' }, 'topic'), { code: 'topicNotFound' });
});
