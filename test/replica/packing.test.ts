/** When the leader packs proposals into an entry. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import {
  GATHER_MS_MAX,
  GATHER_SIZE_BYTES_MAX,
  SERIAL_ENTRY_COUNT,
} from '../../src/replica/limits.ts';
import { messageProposal, ReplicaGroup } from './replica-group.ts';

test('a leader waits a turn for other proposals, unless they have long come one at a time', async () => {
  const group = await ReplicaGroup.started();
  await group.createTopic();
  const { replica } = await group.leader();
  let offset = 0;
  /** @returns the entries that are packed before the clock moves, and in the end */
  const propose = async (count: number): Promise<number[]> => {
    const before = replica.metrics().entriesProposed;
    const packed = () => replica.metrics().entriesProposed - before;
    const outcomes = Array.from({ length: count }, () =>
      replica.propose(messageProposal(offset++)),
    );
    await Promise.resolve();
    const atOnce = packed();
    for (const outcome of outcomes) equal((await group.outcomeOf(outcome)).kind, 'applied');
    return [atOnce, packed()];
  };
  deepEqual(await propose(3), [0, 1]);
  for (let i = 0; i < SERIAL_ENTRY_COUNT; i++) deepEqual(await propose(1), [0, 1]);
  deepEqual(await propose(1), [1, 1]);
  deepEqual(await propose(3), [1, 1]);
  deepEqual(await propose(1), [0, 1]);
  await group.stopAll();
});

test('proposals gather until the open entry is applied, and share the next with what its outcome causes', async () => {
  const group = await ReplicaGroup.started();
  await group.createTopic();
  const { replica } = await group.leader();
  const before = replica.metrics().entriesProposed;
  const caused = replica
    .propose(messageProposal(0))
    .then(() => replica.propose(messageProposal(2)));
  group.clock.advance(0);
  const meanwhile = replica.propose(messageProposal(1));
  await group.settle();
  equal(replica.metrics().entriesProposed - before, 2);
  deepEqual([(await meanwhile).kind, (await caused).kind], ['applied', 'applied']);
  await group.stopAll();
});

test('a slow commit holds proposals back only up to a time and a size', async () => {
  const group = await ReplicaGroup.started({ segmentSizeBytes: 4 * GATHER_SIZE_BYTES_MAX });
  await group.createTopic();
  const { nodeId, replica } = await group.leader();
  for (const other of group.nodeIds) if (other !== nodeId) group.network.cut(nodeId, other);
  const outcomes: Promise<unknown>[] = [];
  const openAfter = async (bodySizeBytes: number): Promise<number> => {
    outcomes.push(replica.propose(messageProposal(outcomes.length, { bodySizeBytes })));
    await group.settle();
    return replica.metrics().entriesOpen;
  };
  deepEqual([await openAfter(1), await openAfter(1), await openAfter(1)], [1, 1, 1]);
  group.clock.advance(GATHER_MS_MAX);
  equal(await openAfter(1), 2);
  equal(await openAfter(GATHER_SIZE_BYTES_MAX), 3);
  await group.stopAll();
  await Promise.all(outcomes);
});
