/** Long work slows down while another broker of the machine has the slot, and still ends. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { KIB, MIB } from '../../src/base/sizes.ts';
import { NodeId } from '../../src/base/units.ts';
import { type LongWork, YIELD_MS } from '../../src/replica/yielding.ts';
import { MemoryKvStore } from '../memory/memory-kv-store.ts';
import { messageProposal, ReplicaGroup } from './replica-group.ts';

const MESSAGE_COUNT = 40;

/** It never has the slot. */
async function waitingGroup() {
  const asked = new Set<LongWork>();
  const mustYield = (work: LongWork) => !!asked.add(work);
  const group = await ReplicaGroup.started({
    segmentSizeBytes: MIB,
    recentSizeBytes: KIB,
    mustYield,
  });
  await group.createTopic();
  await group.pinned();
  const leader = await group.leader();
  const follower = group.nodeIds.find((nodeId) => nodeId !== leader.nodeId)!;
  const send = async () => {
    const { replica } = leader;
    for (let at = 0; at < MESSAGE_COUNT; at++)
      await group.outcomeOf(
        replica.propose(messageProposal(replica.state.queueRange('t', 0).next)),
      );
  };
  return { asked, group, leader, follower, send };
}

test('a follower that builds its indexes pauses between reads', async () => {
  const { asked, group, leader, follower, send } = await waitingGroup();
  await send();
  await group.allApplied();
  deepEqual([...asked], []);
  await group.stop(follower);
  group.kvs.set(follower, new MemoryKvStore());
  const store = group.stores.get(follower)!;
  let release = (): void => {};
  const until = new Promise<void>((resolve) => {
    release = resolve;
  });
  store.heldRead = { from: leader.replica.status().firstIndex, until };
  store.oldCount = MESSAGE_COUNT / 2;
  const { replica } = await group.outcomeOf(group.start(follower));
  await group.until('it knows the leader', () => replica.status().leader !== null);
  release();
  await group.pass(YIELD_MS / 2);
  deepEqual([[...asked], replica.status().appliedIndex], [['build'], 0]);
  await group.allApplied();
  equal(replica.state.digest(), leader.replica.state.digest());
  await group.stopAll();
});

test('the copy to a new member gives way, and that to a voter does not', async () => {
  const { asked, group, leader, follower, send } = await waitingGroup();
  await group.stop(follower);
  await send();
  await group.start(follower);
  await group.allApplied();
  ok(!asked.has('copy'));
  const nodeId = NodeId('n4');
  const member = { ...leader.replica.status().membership.membership.members[0]!, nodeId };
  await group.change({
    kind: 'addLearner',
    member: { ...member, storeUuid: 'store-n4', raftAddress: 'n4:10912' },
  });
  await group.startJoiner(nodeId);
  await group.allApplied();
  ok(asked.has('copy'));
  await group.stopAll();
});
