/** A pull member that has missed a reset cannot skip messages, even after a long pause or an election. */

import { deepEqual, equal } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import type { ResetTarget } from '../../src/broker/common/broker-api.ts';
import { SERVED_LEVEL_MIN } from '../../src/protocol/level-of.ts';
import { settled } from '../memory/manual-clock.ts';
import { GROUP, outgoing, TOPIC } from './broker-fixture.ts';
import { type BrokerGroup, openGroups } from './groups-fixture.ts';
import { pullOld } from './old-records.ts';

const QUEUE = { group: GROUP, topic: TOPIC, queueId: 0 } as const;
const EARLIEST = { kind: 'earliest' } as const;

type Caller = { readonly member?: string; readonly connection?: string };

async function openQueue(
  t: TestContext,
  form: 'spread' | 'fixed' = 'spread',
  settings: Parameters<typeof openGroups>[1] = {},
) {
  const scene = await openGroups(t, settings);
  const { a, groups } = scene;
  await (form === 'fixed' ? groups.createFixed([a]) : groups.createSpread(2));
  await a.call({ kind: 'subscribe', group: GROUP, topics: [TOPIC] });
  const memberOf = (caller: Caller, queueId = 0) => ({
    pull: async (offset: number) => {
      const place = { ...QUEUE, queueId, ...caller, queueOffset: QueueOffset(offset) };
      const limits = { filter: { tags: [] }, countMax: 32, waitMs: 0 };
      const { outcome, nextOffset } = await a.call({ kind: 'pull', ...place, ...limits });
      return `${outcome} ${nextOffset}`;
    },
    save: (offset: number, more: { isFromMember?: boolean } = {}) => {
      const place = { ...QUEUE, queueId, ...caller, queueOffset: QueueOffset(offset) };
      return a.call({ kind: 'offsetPut', ...place, ...more });
    },
  });
  const store = async (at: BrokerGroup, count: number, queueId = 0) => {
    const messages = Array.from({ length: count }, () => outgoing());
    await at.serve({ kind: 'send', messages, queueId }, 'sent');
  };
  await store(a, 3);
  return {
    ...scene,
    memberOf,
    store,
    old: memberOf({ member: 'old' }),
    fresh: memberOf({ member: 'fresh' }),
    get: async () => (await a.call({ kind: 'offsetGet', ...QUEUE })).queueOffset,
    reset: (to: ResetTarget) => a.call({ kind: 'resetOffset', ...QUEUE, to, dryRun: false }),
  };
}

type Scene = Awaited<ReturnType<typeof openQueue>>;

/** `old` is at offset 2 from before a reset, and `fresh` has taken the reset up. */
async function withStaleMember(scene: Scene): Promise<Scene> {
  await scene.old.pull(0);
  await scene.old.save(2);
  await scene.reset(EARLIEST);
  equal(await scene.fresh.pull(0), 'found 3');
  return scene;
}

async function elect({ replica }: BrokerGroup): Promise<void> {
  replica.loseLeadership(null);
  replica.lead();
  await settled();
}

const INTERVALS = {
  '61 s': ({ clock }: Scene) => clock.advanceSettling(61_000),
  'an election': ({ a }: Scene) => elect(a),
};

for (const form of ['spread', 'fixed'] as const) {
  for (const [name, pass] of Object.entries(INTERVALS)) {
    test(`a stale member of a ${form} queue is still sent back after ${name}`, async (t) => {
      const scene = await withStaleMember(await openQueue(t, form));
      const { fresh, get, old } = scene;
      await pass(scene);
      equal((await old.save(2)).isFenced, true);
      deepEqual([await get(), await old.pull(2)], [0, 'moved 0']);
      equal(await fresh.pull(3), 'nothingNew 3');
      await fresh.save(2);
      deepEqual([await get(), await old.pull(2)], [2, 'found 3']);
      await old.save(3);
      equal(await get(), 3);
    });
  }
}

test('an entry counts only until the next reset', async (t) => {
  const { fresh, get, old, reset } = await withStaleMember(await openQueue(t));
  await reset(EARLIEST);
  await old.pull(0);
  await fresh.save(3);
  deepEqual([await get(), await fresh.pull(3)], [0, 'moved 0']);
});

test('a stale save does not undo a reset forward', async (t) => {
  const { fresh, get, old, reset } = await openQueue(t);
  await old.pull(0);
  await reset({ kind: 'latest' });
  await fresh.pull(3);
  await old.save(1);
  equal(await get(), 3);
});

test('a reset of one queue does not send back the members of another', async (t) => {
  const { a, memberOf, reset, store } = await openQueue(t);
  const other = memberOf({ member: 'other' }, 1);
  await store(a, 2, 1);
  await other.pull(0);
  await other.save(1);
  await reset(EARLIEST);
  equal(await other.pull(2), 'nothingNew 2');
});

test('a reset between the offset query of a member and its first pull sends it back', async (t) => {
  const { get, old, reset } = await openQueue(t);
  await reset({ kind: 'offset', offset: QueueOffset(2) });
  equal(await get(), 2);
  await reset(EARLIEST);
  equal(await old.pull(2), 'moved 0');
});

for (const order of ['save reset', 'reset save'] as const) {
  test(`a reset to the end holds if a save backward is uncommitted beside it: ${order}`, async (t) => {
    const { a, get, old, reset } = await openQueue(t);
    await old.pull(0);
    await old.save(3);
    a.replica.commitMode = 'held';
    const calls: Promise<unknown>[] = [];
    for (const step of order.split(' ')) {
      calls.push(step === 'save' ? old.save(1) : reset({ kind: 'latest' }));
      await settled();
    }
    a.replica.commitMode = 'auto';
    a.replica.commitOpen();
    await Promise.all(calls);
    equal(await get(), 3);
  });
}

for (const form of ['spread', 'fixed'] as const) {
  test(`a reset that leaves a ${form} queue where it is keeps its waiting ordered messages`, async (t) => {
    const { a, groups } = await openGroups(t);
    await (form === 'fixed' ? groups.createFixed([a]) : groups.createSpread(1));
    for (const [messageId, messageGroup] of [
      ['A0', 'a'],
      ['A1', 'a'],
      ['B2', 'b'],
      ['C3', 'c'],
    ] as const)
      await a.send({ messageId, messageGroup });
    const take = async () => {
      const [message] = await a.receive({ batchSize: 1 });
      return message!;
    };
    const [first, second] = [await take(), await take()];
    deepEqual([first.messageId, second.messageId], ['A0', 'B2']);
    const to = { kind: 'offset', offset: QueueOffset(3) } as const;
    await a.call({ kind: 'resetOffset', ...QUEUE, to, dryRun: false });
    await a.ack(first.handle);
    equal((await take()).messageId, 'A1');
  });
}

test('a queue that is about to move here does not undo a reset on its way into the log', async (t) => {
  const { a, get, old, reset } = await openQueue(t, 'fixed');
  await old.pull(0);
  await old.save(2);
  await a.replica.overlap(
    () => reset(EARLIEST),
    () => a.call({ kind: 'subscribe', group: GROUP, topics: [TOPIC], resetQueueIds: [0] }),
  );
  deepEqual([await get(), await old.pull(2)], [0, 'moved 0']);
});

test('a first pull that waits for its turn during a reset skips nothing', async (t) => {
  const { a, groups, memberOf, old, store } = await openQueue(t);
  await groups.createSpread(4);
  for (const queueId of [1, 2, 3]) await store(a, 3, queueId);
  await old.pull(0);
  const resetTo = (to: ResetTarget) =>
    a.call({ kind: 'resetOffset', ...QUEUE, queueId: null, to, dryRun: false });
  await resetTo({ kind: 'latest' });
  a.replica.commitMode = 'held';
  // First pulls take turns, so the last begins after the reset has been applied.
  const pulls = [1, 2, 3].map((queueId) => memberOf({ member: 'old' }, queueId).pull(3));
  const ended = Promise.allSettled(pulls);
  await settled();
  const reset = resetTo(EARLIEST);
  await settled();
  for (; a.replica.openCount > 0; await settled()) a.replica.commitOpen(1);
  a.replica.commitMode = 'auto';
  await Promise.all([ended, reset]);
  for (const queueId of [1, 2, 3])
    equal(await memberOf({ member: 'old' }, queueId).pull(3), 'moved 0', `queue ${queueId}`);
});

test('a member is known by its connection until its heartbeat, and by its id from then on', async (t) => {
  const { get, memberOf } = await withStaleMember(await openQueue(t));
  const unnamed = memberOf({ connection: 'first' });
  await unnamed.save(2, { isFromMember: true });
  deepEqual([await get(), await unnamed.pull(2), await unnamed.pull(0)], [0, 'moved 0', 'found 3']);
  equal(await memberOf({ connection: 'first', member: 'm' }).pull(3), 'nothingNew 3');
  await memberOf({ connection: 'second', member: 'm' }).save(3);
  equal(await get(), 3);
});

test('a tool sets the offset without a pull', async (t) => {
  const { get, memberOf } = await withStaleMember(await openQueue(t));
  await memberOf({ connection: 'tool' }).save(2);
  equal(await get(), 2);
});

test('classic programs that keep their offsets elsewhere start where they like, until one of them saves', async (t) => {
  const { get, memberOf, old, reset } = await openQueue(t);
  await old.pull(0);
  await reset(EARLIEST);
  deepEqual([await old.pull(3), await old.pull(0)], ['moved 0', 'found 3']);
  const restarted = memberOf({ member: 'restarted', connection: 'second' });
  equal(await restarted.pull(2), 'found 3');
  await restarted.save(3);
  deepEqual([await get(), await restarted.pull(3)], [0, 'moved 0']);
});

test('the member that entered first makes room, and has to enter again', async (t) => {
  const { fresh, memberOf } = await withStaleMember(await openQueue(t));
  for (let at = 0; at < 16; at++) await memberOf({ member: `m${at}` }).pull(0);
  deepEqual(
    [await memberOf({ member: 'm0' }).pull(3), await fresh.pull(3)],
    ['nothingNew 3', 'moved 0'],
  );
});

test('a stale member is sent back in a new topic of the same name', async (t) => {
  const { a, fresh, get, old, store } = await openQueue(t);
  await old.pull(0);
  await old.save(2);
  await a.serve({ kind: 'topicDelete', topic: TOPIC }, 'topicDeleted');
  await a.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  await store(a, 4);
  equal(await fresh.pull(0), 'found 4');
  await elect(a);
  await old.save(2);
  deepEqual([await get(), await old.pull(2), await fresh.pull(4)], [0, 'moved 0', 'nothingNew 4']);
});

test('a stale member at the start of a later span is sent back into the earlier one', async (t) => {
  const { b, fresh, groups, old, reset, store } = await openQueue(t, 'fixed');
  await old.pull(0);
  await groups.move(0, b);
  await store(b, 1);
  await old.save(3);
  await reset(EARLIEST);
  deepEqual([await fresh.pull(0), await fresh.pull(3)], ['found 3', 'found 4']);
  await elect(b);
  deepEqual([await old.pull(3), await old.pull(4)], ['moved 0', 'moved 0']);
  deepEqual([await old.pull(0), await old.pull(3)], ['found 3', 'found 4']);
});

test('a stale member in a span that began after the reset is sent back once it saves', async (t) => {
  const { b, get, groups, old, store } = await withStaleMember(await openQueue(t, 'fixed'));
  await groups.move(0, b);
  await store(b, 1);
  equal(await old.pull(3), 'found 4');
  await old.save(4);
  deepEqual([await get(), await old.pull(4), await old.pull(0)], [0, 'moved 0', 'found 3']);
});

test('a member that is sent back into a trimmed span reads the rest of it', async (t) => {
  const { b, c, fresh, get, groups, old, reset, store } = await openQueue(t, 'fixed');
  await old.pull(0);
  await groups.move(0, b);
  await store(b, 1);
  const { plans } = await b.call({ kind: 'topicPurgePlan', topic: TOPIC });
  for (const { beforeOffset } of plans)
    await b.call({ kind: 'topicPurge', topic: TOPIC, beforeOffset, withDelayed: false });
  await store(b, 1);
  await reset(EARLIEST);
  for (const offset of [0, 4]) await fresh.pull(offset);
  await fresh.save(4);
  await groups.move(0, c);
  await old.save(5);
  deepEqual([await get(), await old.pull(5), await old.pull(4)], [4, 'moved 4', 'found 5']);
});

test('a new member starts in a later span while the owner of a finished one is silent', async (t) => {
  const { b, c, fresh, groups, memberOf, reset, store } = await openQueue(t, 'fixed');
  await groups.move(0, b);
  await store(b, 1);
  await groups.move(0, c);
  await store(c, 2);
  await reset(EARLIEST);
  for (const offset of [0, 3, 4]) await fresh.pull(offset);
  await fresh.save(5);
  b.isSilent = true;
  equal(await memberOf({ member: 'next' }).pull(5), 'found 6');
});

for (const [name, pass] of Object.entries(INTERVALS)) {
  test(`a reset that was pending at feature level 4 still holds after ${name}`, async (t) => {
    const scene = await openQueue(t, 'spread', { featureLevel: 4 });
    const { a, clock, fresh, get, old } = scene;
    await pullOld({ clock, replica: a.replica }, 2);
    const start = { queueId: 0, queueOffset: QueueOffset(0) };
    await a.replica.commit(
      { kind: 'offsetSave', ...QUEUE, ...start },
      { kind: 'queueReset', group: GROUP, topic: TOPIC, queues: [start], isDone: false },
    );
    await a.replica.raiseLevel(SERVED_LEVEL_MIN, clock.wallMs());
    // A migration has a new leader, which has stored none of these messages.
    await elect(a);
    equal(await fresh.pull(0), 'found 3');
    await pass(scene);
    await old.save(2);
    deepEqual(
      [await get(), await old.pull(2), await fresh.pull(3)],
      [0, 'moved 0', 'nothingNew 3'],
    );
  });
}
