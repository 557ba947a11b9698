/** A leader's disk is rolled back, and the member that has the lost entries returns. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { KIB } from '../../src/base/sizes.ts';
import type { NodeId } from '../../src/base/units.ts';
import { STRANDED_POLL_MS } from '../../src/broker/group/admin/limits.ts';
import { strandedOf } from '../../src/broker/group/admin/view/stranded.ts';
import { LEVEL_OF } from '../../src/protocol/level-of.ts';
import { MemoryKvStore } from '../memory/memory-kv-store.ts';
import { expire, nextOffset, storedOf } from '../replica/group-views.ts';
import { messageProposal, type ReplicaGroup } from '../replica/replica-group.ts';
import { AdminGroup, addressOf, n } from './admin-group.ts';

async function send(group: ReplicaGroup, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    const leader = await group.leader();
    const proposal = messageProposal(nextOffset(leader), { bodySizeBytes: KIB });
    storedOf(await group.outcomeOf(leader.replica.propose(proposal)));
  }
}

/** Three messages are sent while one follower is down. Then the other one stops, and the leader restarts. */
async function withoutHolder(isRolledBack: boolean) {
  const snapshotLimits = { pauseMsMin: 0 };
  const admins = await AdminGroup.started({ segmentSizeBytes: 16 * KIB, snapshotLimits });
  const { group } = admins;
  const { nodeId: leader, replica } = await group.leader();
  await group.until(
    'the level has risen',
    () => replica.state.featureLevel >= LEVEL_OF.strandedMembers,
  );
  await group.allApplied();
  const [behind, holder] = group.nodeIds.filter((each) => each !== leader) as [NodeId, NodeId];
  const image = group.stores.get(leader)!.copy();
  await admins.kill(behind);
  await send(group, 3);
  await group.allApplied();
  for (const nodeId of [holder, leader]) await admins.kill(nodeId);
  if (isRolledBack) {
    group.stores.set(leader, image);
    group.kvs.set(leader, new MemoryKvStore());
  }
  for (const nodeId of [leader, behind]) await admins.start(nodeId);
  await group.leader();
  const stranded = () => (group.serving ? strandedOf(group.serving.replica) : []);
  return { admins, group, holder, stranded };
}

for (const isRolledBack of [true, false]) {
  const outcome = isRolledBack
    ? 'keeps what a rollback has lost'
    : 'takes a snapshot if nothing was lost';
  test(`a member that returns after retention has passed its log ${outcome}`, async () => {
    const { admins, group, holder, stranded } = await withoutHolder(isRolledBack);
    await group.pass(2 * STRANDED_POLL_MS);
    await send(group, 40);
    const first = await expire(group);
    await group.until('both logs begin later', () =>
      [...group.running.values()].every(({ replica }) => replica.status().firstIndex === first),
    );
    const { entries } = group.stores.get(holder)!.copy();
    await admins.start(holder);
    await group.until(
      'it is decided',
      () => stranded().length > 0 || nextOffset(group.node(holder)) >= 40,
    );
    await group.pass(2 * STRANDED_POLL_MS);
    equal(stranded().length, isRolledBack ? 1 : 0);
    if (isRolledBack) deepEqual(group.stores.get(holder)!.entries, entries);
    else equal(nextOffset(group.node(holder)), 43);
    await admins.stopAll();
  });
}

test('a stranded member is replaced only with --allow lostEntries, and is then forgotten', async () => {
  const { admins, group, holder, stranded } = await withoutHolder(true);
  await admins.start(holder);
  await group.until('it is recorded', () => stranded().length > 0);
  await group.pass(2 * STRANDED_POLL_MS);
  await admins.kill(holder);
  const replace = {
    kind: 'replace',
    oldNodeId: holder,
    newNodeId: n(4),
    raftAddress: addressOf(n(4)),
  } as const;
  deepEqual(await admins.refused(replace), ['soleCopy']);
  const allowed = { allow: ['lostEntries'] } as const;
  const { ticket } = await admins.change(replace, allowed);
  ok(ticket);
  await admins.join(ticket);
  await admins.wait(replace, allowed);
  ok(!group.serving!.replica.status().membership.membership.voters.includes(holder));
  deepEqual(stranded(), []);
  await admins.stopAll();
});
