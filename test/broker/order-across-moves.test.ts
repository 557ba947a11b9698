import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import { BrokerError, type ResetTarget } from '../../src/broker/common/broker-api.ts';
import { ORDER_GATE } from '../../src/broker/common/limits/cluster.ts';
import { PULL_LIMITS } from '../../src/broker/common/limits/pull.ts';
import { spanReleaseOf } from '../../src/store/state/features/placement/span-releases.ts';
import { settled } from '../memory/manual-clock.ts';
import { GROUP, ids, TOPIC } from './broker-fixture.ts';
import type { BrokerGroup } from './groups-fixture.ts';
import { handles, openMovedQueue } from './moved-queue-scene.ts';

const ALL = ['a1@0', 'a2@1', 'b1@2', 'b2@3', 'a3@4', 'a4@5'];

/** From broker-a to broker-b and back, with two messages in each span. */
async function thereAndBack(t: TestContext) {
  const scene = await openMovedQueue(t);
  await scene.store('a1', 'a2');
  await scene.moveTo(scene.b);
  await scene.store('b1', 'b2');
  await scene.moveTo(scene.a);
  await scene.store('a3', 'a4');
  return scene;
}

async function reset(owner: BrokerGroup, to: ResetTarget, dryRun = false) {
  const request = { kind: 'resetOffset', group: GROUP, topic: TOPIC, queueId: null } as const;
  return (await owner.serve({ ...request, to, dryRun }, 'offsetReset')).queues;
}

test('a new consumer group gets a queue that moved there and back in order, with cluster offsets', async (t) => {
  const { drain } = await thereAndBack(t);
  assert.deepEqual(await drain(), ALL);
});

test('a waiting poll gets the next span when the last message before it is acknowledged', async (t) => {
  const { a, b, clock, moveTo, store } = await openMovedQueue(t);
  await store('a1');
  const held = await a.receive();
  await moveTo(b);
  await store('b1');
  let got: readonly string[] | null = null;
  const waiting = b.receive({ waitMs: 20_000 }).then((messages) => (got = ids(messages)));
  await clock.advanceSettling(10_000);
  assert.equal(got, null);
  await a.ack(...handles(held));
  await clock.advanceSettling(ORDER_GATE.pauseMsMax);
  assert.deepEqual(got, ['b1']);
  await waiting;
});

test('an empty span in a chain does not hide an unfinished one before it', async (t) => {
  const { b, c, drain, moveTo, polled, store } = await openMovedQueue(t);
  await store('a1');
  await moveTo(b);
  await moveTo(c);
  await store('c1');
  assert.deepEqual(await polled(c), []);
  assert.deepEqual(await drain(), ['a1@0', 'c1@1']);
});

test('only ordered messages and orderly polls wait for an earlier owner that is down', async (t) => {
  const { a, b, moveTo, polled, store } = await openMovedQueue(t);
  await store('a1');
  await moveTo(b);
  await b.send({ messageId: 'plain' });
  await store('b1');
  a.isSilent = true;
  assert.deepEqual(await polled(b, { isInQueueOrder: true }), []);
  assert.deepEqual(await polled(b), ['plain']);
  assert.deepEqual(await polled(b), []);
});

test('a released span needs no earlier owner, nor does the next one', async (t) => {
  const { a, b, c, drain, moveTo, store } = await openMovedQueue(t);
  await store('a1');
  await moveTo(b);
  assert.deepEqual(await drain(), ['a1@0']);
  await store('b1');
  await moveTo(c);
  await store('c1');
  a.isSilent = true;
  assert.deepEqual(await drain(), ['b1@1', 'c1@2']);
});

test('a retired broker group in the chain is not asked', async (t) => {
  const { b, c, drain, moveTo, store } = await openMovedQueue(t);
  await store('a1');
  await moveTo(b);
  await moveTo(c);
  await store('c1');
  b.isSilent = true;
  const retired = { brokerGroup: 'broker-b', number: 2, isLeaving: true, heir: 'broker-c' };
  await c.commit({ kind: 'brokerGroupPut', ...retired });
  assert.deepEqual(await drain(), ['a1@0', 'c1@1']);
});

test('a group whose catalogue lacks part of the chain waits', async (t) => {
  const { a, b, c, drain, groups, polled, store } = await openMovedQueue(t);
  await store('a1');
  for (const to of [b, a, c]) {
    const move = groups.planMove(0, to);
    await move.seal();
    await move.adopt();
    await move.publish([a, b]);
    if (to === b) await b.send({ messageId: 'b1', messageGroup: 'k' });
  }
  await c.send({ messageId: 'c1', messageGroup: 'k' });
  await a.ack(...handles(await a.receive()));
  assert.deepEqual(await polled(c), []);
  await groups.place(TOPIC, {});
  assert.deepEqual(await drain(), ['b1@1', 'c1@2']);
});

test('messages that were purged or filtered out count as finished', async (t) => {
  const { a, b, c, moveTo, polled, store } = await openMovedQueue(t);
  await store('a1');
  await moveTo(b);
  await store('b1');
  await moveTo(c);
  await c.send({ messageId: 'c1', messageGroup: 'k', tag: 'x' });
  const { plans } = await a.serve({ kind: 'topicPurgePlan', topic: TOPIC }, 'topicPurgePlanned');
  const { beforeOffset } = plans[0]!;
  await a.serve(
    { kind: 'topicPurge', topic: TOPIC, beforeOffset, withDelayed: false },
    'topicPurged',
  );
  const tagged = { filter: { tags: ['x'] } };
  assert.deepEqual(await polled(c, tagged), []);
  assert.deepEqual(await polled(b, tagged), []);
  assert.deepEqual(await polled(c, tagged), ['c1']);
});

test('a consumer group that was deleted starts again, in order', async (t) => {
  const { drain, groups } = await thereAndBack(t);
  await drain();
  for (const group of groups.all) {
    await group.commit({ kind: 'groupDelete', group: GROUP, withOffsets: true });
  }
  assert.deepEqual(await drain(), ALL);
});

test('a deletion that drops the offsets of an earlier owner only makes the later one wait again', async (t) => {
  const { a, b, drain, moveTo, store } = await openMovedQueue(t);
  await store('a1');
  await moveTo(b);
  await store('b1');
  await drain();
  await a.commit({ kind: 'groupDelete', group: GROUP, withOffsets: true });
  await b.commit({ kind: 'groupDelete', group: GROUP, withOffsets: false });
  await store('b2');
  assert.deepEqual(await drain(), ['a1@0', 'b2@2']);
});

test('an offset that is saved in an earlier span makes the later owner wait again', async (t) => {
  const { a, b, clock, drain, moveTo, polled, store } = await openMovedQueue(t);
  await store('a1', 'a2');
  await moveTo(b);
  await store('b1');
  await drain();
  const queue = { group: GROUP, topic: TOPIC, queueId: 0 };
  await a.call({ kind: 'offsetPut', ...queue, queueOffset: QueueOffset(1) });
  await store('b2');
  assert.deepEqual(await polled(b), []);
  // The save has given the queue to members that pull.
  await clock.advanceSettling(PULL_LIMITS.silenceMsMax);
  assert.deepEqual((await drain()).slice(0, 1), ['a2@1']);
});

test('an offset that is saved while the later owner asks about the earlier span is not overtaken', async (t) => {
  const { groups, a, b, moveTo, store } = await openMovedQueue(t);
  await store('a1');
  await moveTo(b);
  await store('b1');
  await a.ack(...handles(await a.receive()));
  const queue = { group: GROUP, topic: TOPIC, queueId: 0 };
  let saving: Promise<unknown> | undefined;
  let isAnswered = false;
  groups.intercept = async ({ request }, pass) => {
    const answer = await pass();
    if (request.kind !== 'spanStates' || saving !== undefined) return answer;
    saving = a.call({ kind: 'offsetPut', ...queue, queueOffset: QueueOffset(0) });
    while (!groups.calls.some((call) => call.request.kind === 'offsetPut')) await settled();
    await settled();
    isAnswered = true;
    return answer;
  };
  await b.receive();
  while (!isAnswered) await settled();
  await saving;
  await settled();
  assert.equal(spanReleaseOf(b.replica.state.tables, GROUP, TOPIC, 0).releasedEpoch, 0);
});

test('a span is not released on the word of one before it that has yet to hear of a saved offset', async (t) => {
  const { groups, a, b, c, drain, moveTo, polled, store } = await openMovedQueue(t);
  await store('a1');
  await moveTo(b);
  await store('b1');
  await moveTo(c);
  await drain();
  groups.intercept = async ({ request, to }, pass) => {
    if (request.kind === 'offsetPut' && to === b.groupId) await polled(c);
    return pass();
  };
  const queue = { group: GROUP, topic: TOPIC, queueId: 0 };
  await a.call({ kind: 'offsetPut', ...queue, queueOffset: QueueOffset(0) });
  await store('c1');
  assert.deepEqual(await polled(c), []);
});

test('a reset to any offset continues there, in order', async (t) => {
  const { a, b, drain } = await thereAndBack(t);
  await drain();
  for (const offset of [0, 1, 2, 3, 4, 5, 6]) {
    assert.deepEqual(await reset(a, { kind: 'offset', offset }), [
      { queueId: 0, from: 6, to: offset },
    ]);
    assert.deepEqual(await drain(), ALL.slice(offset));
  }
  assert.deepEqual(await reset(b, { kind: 'earliest' }), []);
  assert.deepEqual(await reset(a, { kind: 'earliest' }, true), [{ queueId: 0, from: 6, to: 0 }]);
  assert.deepEqual(await drain(), []);
});

test('a reset forward skips what is in flight in earlier spans', async (t) => {
  const { a, drain, store } = await thereAndBack(t);
  assert.deepEqual(ids(await a.receive()), ['a1']);
  await reset(a, { kind: 'offset', offset: 3 });
  assert.deepEqual(await drain(), ALL.slice(3));
  await reset(a, { kind: 'earliest' });
  await a.receive();
  await reset(a, { kind: 'latest' });
  await store('a5');
  assert.deepEqual(await drain(), ['a5@6']);
});

test('a reset to a time finds the span', async (t) => {
  const { a, b, clock, drain, moveTo, store } = await openMovedQueue(t);
  await store('a1');
  await moveTo(b);
  await store('b1');
  await clock.advanceSettling(1_000);
  const atMs = clock.wallMs();
  await store('b2');
  await moveTo(a);
  await store('a2');
  await drain();
  await clock.advanceSettling(10_000);
  await reset(a, { kind: 'time', atMs });
  assert.deepEqual(await drain(), ['b2@2', 'a2@3']);
});

test('a reset that reached only the owner still delivers everything again in order', async (t) => {
  const { a, drain, groups, polled } = await thereAndBack(t);
  await drain();
  groups.intercept = async ({ request }, pass) => {
    if (request.kind === 'spanReset') throw new BrokerError('timeout', 'Lost.');
    return pass();
  };
  await assert.rejects(reset(a, { kind: 'earliest' }), /needs broker group broker-b/);
  assert.deepEqual(await drain(), ALL.slice(0, 2));
  groups.intercept = (_, pass) => pass();
  assert.deepEqual(await polled(a), []);
  assert.deepEqual(await drain(), ALL.slice(2));
});

test('an old reset does not rewind a span that began after it', async (t) => {
  const { a, c, drain, moveTo, store } = await thereAndBack(t);
  await drain();
  await reset(a, { kind: 'offset', offset: 5 });
  await moveTo(c);
  await store('c1');
  await moveTo(a);
  await store('a5');
  assert.deepEqual(await drain(), ['a4@5', 'c1@6', 'a5@7']);
});
