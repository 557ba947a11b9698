/** Broker groups tell each other which consumer groups consume a topic. */
import { deepEqual, equal, notEqual } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import { BrokerError } from '../../src/broker/common/broker-api.ts';
import { PULL_LIMITS } from '../../src/broker/common/limits/pull.ts';
import { itemIdOf } from '../../src/broker/group/core/metadata/item-ids.ts';
import { decodeMessageRecords } from '../../src/protocol/message/message-record.ts';
import { spanReleaseOf } from '../../src/store/state/features/placement/span-releases.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import type { BrokerGroup } from './groups-fixture.ts';
import { isAnyKept } from './is-kept.ts';
import { aCluster, moveTo } from './move-scene.ts';
import { aRestorableCluster, backUp } from './restore-scene.ts';

async function open(t: TestContext) {
  const scene = await aCluster(t);
  return {
    ...scene,
    /** null: the broker group does not know that the consumer group reads the topic. */
    lagAt: async (at: BrokerGroup) => {
      if (at.replica.state.group(GROUP) === null) return null;
      const { group } = await at.serve({ kind: 'groupDescribe', group: GROUP }, 'group');
      return group.queues.length === 0 ? null : group.queues.reduce((sum, { lag }) => sum + lag, 0);
    },
    /** The broker group's copy of the catalogue stays behind until the returned function is called. */
    holdCopyOf: ({ groupId }: BrokerGroup) => {
      const { groups } = scene;
      const { intercept } = groups;
      groups.intercept = async ({ from, request }, pass) => {
        const answer = await pass();
        if (from === groupId && request.kind === 'catalogueRead')
          throw new BrokerError('timeout', '');
        return answer;
      };
      return () => {
        groups.intercept = intercept;
      };
    },
  };
}

test('a broker group that was never polled counts lag, also if it was silent at first', async (t) => {
  const { a, b, c, consume, create, lagAt, run, send } = await open(t);
  await create(1, false);
  for (const at of [b, c]) await send(at);
  c.isSilent = true;
  await consume(a);
  await run(1_000);
  deepEqual([await lagAt(b), await lagAt(c)], [1, null]);
  c.isSilent = false;
  await run(1_000);
  equal(await lagAt(c), 1);
});

test('a broker group in which the topic is opened later learns of stopped consumers', async (t) => {
  const { a, consume, create, groups, lagAt, run, send } = await open(t);
  await create(1, false);
  await consume(a);
  const d = await groups.add(t, 'broker-d', { joinsCatalogue: true });
  await run(6_000);
  equal(await lagAt(d), null);
  await create(1, false);
  await send(d);
  equal(await lagAt(d), 1);
});

test('a topic that clients have created counts a stopped consumer in every broker group', async (t) => {
  const { a, b, c, consume, groups, lagAt, run } = await open(t);
  const store = (at: BrokerGroup) => at.send({});
  for (const at of [a, b]) await store(at);
  await consume(a);
  await run(1_000);
  deepEqual([await lagAt(b), await lagAt(c)], [1, null]);
  // A broker group without the topic is not told again and again.
  groups.calls.length = 0;
  await run(60_000);
  const told = groups.calls.filter(
    ({ request }) => request.kind === 'subscriptionsTell' && request.askedBy === undefined,
  );
  equal(told.length, 0);
  // It asks when it gets the topic, until it has an answer.
  a.isSilent = true;
  b.isSilent = true;
  await store(c);
  await run(1_000);
  a.isSilent = false;
  await run(1_000);
  equal(await lagAt(c), 1);
  // Retention keeps the message for this consumer group, although another one has finished it.
  await c.commit({ kind: 'groupPut', group: 'other', maxAttempts: 3, fifo: false, atMs: 0 });
  const queues = [0, 1, 2, 3].map((queueId) => ({ group: 'other', topic: TOPIC, queueId }));
  for (const queue of queues) {
    const { next } = c.replica.state.queueRange(TOPIC, queue.queueId);
    await c.commit({ kind: 'offsetSave', ...queue, queueOffset: next });
  }
  equal(isAnyKept(c.replica.state, TOPIC), true);
});

test('a new leader tells what the former one could not, and nothing is written twice', async (t) => {
  const { a, b, c, consume, create, lagAt, run, send } = await open(t);
  await create(1, false);
  await send(c);
  c.isSilent = true;
  await consume(b);
  await run(1_000);
  const appliedIndex = a.replica.state.appliedIndex;
  b.replica.loseLeadership(null, 'vanish');
  c.isSilent = false;
  b.replica.lead();
  await run(1_000);
  deepEqual([await lagAt(c), a.replica.state.appliedIndex], [1, appliedIndex]);
});

test('a member that pulls is sent to the start of a new topic whose queue has another owner', async (t) => {
  const { a, ask, carryOut, create, groups, owners, run, send } = await open(t);
  const pull = async (offset: number) => {
    const queue = { group: GROUP, topic: TOPIC, queueId: 0, queueOffset: QueueOffset(offset) };
    const request = {
      kind: 'pull',
      ...queue,
      filter: { tags: [] },
      countMax: 8,
      waitMs: 0,
    } as const;
    const { nextOffset, outcome } = await ask(request, a);
    return `${outcome} ${nextOffset}`;
  };
  await create(1);
  const before = owners();
  await send(a, { messageId: 'old' });
  equal(await pull(0), 'found 1');
  await run(500);
  await ask({ kind: 'topicDelete', topic: TOPIC });
  await create(1);
  const other = groups.all.find(({ groupId }) => !groupId.endsWith(before))!;
  equal(await carryOut(moveTo(other.groupId)), null);
  notEqual(owners(), before);
  for (const messageId of ['new-1', 'new-2']) await send(a, { messageId });
  deepEqual([await pull(1), await pull(0)], ['moved 0', 'found 2']);
});

for (const [before, after] of [
  [0, 5],
  [2, 3],
  [3, 2],
  [3, 0],
  [5, 0],
] as const) {
  test(`an offset in a deleted topic that was never pulled is void, with ${before} messages before a move and ${after} after it`, async (t) => {
    const { a, ask, carryOut, consume, create, run, send } = await open(t);
    const queue = { group: GROUP, topic: TOPIC, queueId: 0 };
    const sendMany = async (count: number) => {
      for (let sent = 0; sent < count; sent++) await send(a);
    };
    await create(1);
    await ask({ kind: 'subscribe', group: GROUP, topics: [TOPIC] }, a);
    await sendMany(3);
    equal(await consume(a), 3);
    let at = (await ask({ kind: 'offsetGet', ...queue }, a)).queueOffset!;
    equal(at, 3);
    await ask({ kind: 'topicDelete', topic: TOPIC });
    await run();
    await create(1);
    await sendMany(before);
    equal(await carryOut(moveTo('broker-b')), null);
    await sendMany(after);
    const pulledOffsets: number[] = [];
    for (let pulls = 0; pulls < 5; pulls++) {
      const limits = { filter: { tags: [] }, countMax: 8, waitMs: 0 };
      const pull = { kind: 'pull', ...queue, ...limits, member: 'm', queueOffset: at } as const;
      const { nextOffset, records } = await ask(pull, a);
      pulledOffsets.push(...decodeMessageRecords(records).map(({ queueOffset }) => queueOffset));
      at = nextOffset;
    }
    deepEqual(pulledOffsets, [...Array(before + after).keys()]);
  });
}

test('a copy that misses the deletion of a consumer group still withdraws its releases', async (t) => {
  const { a, ask, b, carryOut, consume, create, holdCopyOf, run, send } = await open(t);
  const createGroup = () => ask({ kind: 'groupChange', group: GROUP, mayCreate: true }, a);
  const releasedEpoch = () => spanReleaseOf(b.replica.state.tables, GROUP, TOPIC, 0).releasedEpoch;
  await create(1);
  await createGroup();
  for (const to of ['broker-c', 'broker-b']) await carryOut(moveTo(to));
  await send(b, { messageGroup: 'k' });
  await consume(b);
  await run(1_000);
  notEqual(releasedEpoch(), 0);
  const release = holdCopyOf(b);
  await run();
  await ask({ kind: 'groupDelete', group: GROUP, withOffsets: true, withTopics: false }, a);
  await createGroup();
  release();
  await run();
  equal(releasedEpoch(), 0);
});

test('a broadcasting group that was told as a clustering one loses its lag, and a clustering one keeps it', async (t) => {
  const { b, c, consume, create, lagAt, run, send } = await open(t);
  await create(1, false);
  for (const at of [b, c]) await send(at);
  const tell = (at: BrokerGroup, isBroadcasting: boolean) => {
    const topicId = itemIdOf(at.replica.state, 'topic', TOPIC);
    const told = { topic: TOPIC, topicId, group: GROUP, groupId: 0, isOnlyIfUsed: false };
    return at.call({ kind: 'subscriptionsTell', subscriptions: [{ ...told, isBroadcasting }] });
  };
  await tell(c, false);
  equal(await lagAt(c), 1);
  await tell(c, true);
  equal(await lagAt(c), null);

  await consume(b);
  await send(b);
  await run(1_000);
  await tell(b, true);
  equal(await lagAt(b), 1);
});

test('a broadcasting group that turns to clustering gets a lag where it has not polled', async (t) => {
  const { a, c, consume, create, lagAt, run, send } = await open(t);
  await create(1, false);
  const queue = { group: GROUP, topic: TOPIC, queueId: 0, queueOffset: QueueOffset(0) };
  const pull = { kind: 'pull', ...queue, filter: { tags: [] }, countMax: 1, waitMs: 0 } as const;
  await send(c);
  for (const time of ['first', 'second']) {
    for (const at of [c, a]) await at.call({ ...pull, broadcaster: 'member', isFirst: true });
    await run(1_000);
    equal(await lagAt(c), null, time);
    await consume(a);
    await run(1_000);
    equal(await lagAt(c), 1, time);
    await run(PULL_LIMITS.silenceMsMax);
  }
});

test('a reader from before the deletion of its group does not keep a broadcasting group clustering', async (t) => {
  const { a, ask, b, c, consume, create, lagAt, run, send } = await open(t);
  await create(1, false);
  await ask({ kind: 'groupChange', group: GROUP, mayCreate: true }, a);
  await run(1_000);
  const lagAfterCorrection = async (at: BrokerGroup, afterCreationMs: number) => {
    const { state } = at.replica;
    const sinceMs = state.group(GROUP)!.createdAtMs + afterCreationMs;
    const readers = [{ clientId: '', sinceMs, traits: 0, fixedQueues: '' }];
    const topicId = itemIdOf(state, 'topic', TOPIC);
    const told = { topic: TOPIC, topicId, group: GROUP, groupId: 0, isOnlyIfUsed: false };
    for (const kind of [{ isBroadcasting: false, readers }, { isBroadcasting: true }])
      await at.call({ kind: 'subscriptionsTell', subscriptions: [{ ...told, ...kind }] });
    await send(at);
    return lagAt(at);
  };
  equal(await lagAfterCorrection(c, -60_000), null);
  equal(await lagAfterCorrection(a, 1), 1, 'a reader of the present group counts');
  await send(b);
  await consume(b);
  equal(await lagAfterCorrection(b, -60_000), 1, 'a reader with offsets here counts');
});

test('a restored broker group learns again of stopped consumers', async (t) => {
  const { a, c, consume, create, rejoin, restore, run } = await aRestorableCluster(t);
  await create(1, false);
  const backup = backUp(c);
  await consume(a);
  await run();
  const restored = await restore(c, backup);
  await rejoin(restored);
  await run();
  equal(restored.replica.state.pulling.isBroadcasting(GROUP, TOPIC), false);
});

for (const form of ['fixed', 'spread']) {
  test(`the move of a ${form} topic does not bring back a consumer group whose deletion its source has missed`, async (t) => {
    const { a, ask, b, carryOut, consume, create, holdCopyOf, progress, run, send } = await open(t);
    await create(1, form === 'fixed');
    await ask({ kind: 'groupChange', group: GROUP, mayCreate: true }, a);
    if (form === 'fixed') await carryOut(moveTo('broker-b'));
    await send(b);
    await consume(b);
    await run();
    const release = holdCopyOf(b);
    await run(30_000);
    await ask({ kind: 'groupDelete', group: GROUP, withOffsets: true, withTopics: false }, a);
    notEqual(b.replica.state.group(GROUP), null);
    await carryOut(moveTo('broker-a'));
    equal(a.replica.state.group(GROUP), null);
    release();
    await run(10_000);
    equal(a.replica.state.group(GROUP), null);
    equal((await progress(moveTo('broker-a'))).isDone, true);
  });
}

for (const first of ['broker-a', 'broker-b']) {
  test(`a move from ${first} through broker-c to broker-b during the deletion of an automatic consumer group makes its successor skip nothing`, async (t) => {
    const { a, ask, b, c, carryOut, create, run, send } = await open(t);
    const queue = { group: GROUP, topic: TOPIC, queueId: 0 };
    const pullAll = async (member: string) => {
      let at = (await ask({ kind: 'offsetGet', ...queue })).queueOffset ?? QueueOffset(0);
      const pulledOffsets: number[] = [];
      for (let pulls = 0; pulls < 8; pulls++) {
        const limits = { filter: { tags: [] }, countMax: 8, waitMs: 0 };
        const pull = { kind: 'pull', ...queue, ...limits, member, queueOffset: at } as const;
        const { nextOffset, records } = await ask(pull);
        pulledOffsets.push(...decodeMessageRecords(records).map(({ queueOffset }) => queueOffset));
        at = nextOffset;
      }
      await ask({ kind: 'offsetPut', ...queue, member, queueOffset: at });
      return pulledOffsets;
    };
    const deletion = {
      kind: 'groupDelete',
      group: GROUP,
      withOffsets: true,
      withTopics: false,
    } as const;
    await create(1);
    if (first !== a.groupId) await carryOut(moveTo(first));
    await send(a);
    await carryOut(moveTo('broker-c'));
    await send(a);
    deepEqual(await pullAll('former'), [0, 1]);
    await run(PULL_LIMITS.silenceMsMax);
    for (const at of [a, b]) await ask(deletion, at);
    equal(await carryOut(moveTo('broker-b')), null);
    await ask(deletion, c);
    await send(a);
    deepEqual(await pullAll('next'), [0, 1, 2]);
  });
}
