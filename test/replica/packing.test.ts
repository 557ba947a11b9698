/** When the leader packs proposals into an entry. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { SERIAL_ENTRY_COUNT } from '../../src/replica/limits.ts';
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
