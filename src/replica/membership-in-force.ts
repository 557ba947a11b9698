/**
 * The membership a node starts with: the newest in its log, else the one of its base, else the one its group
 * was founded with.
 */
import { assert } from '../base/assert.ts';
import type { SnapshotDesc } from '../raft/entry.ts';
import { logOrigin } from '../raft/entry.ts';
import { bootstrapMembership, type LoggedMembership } from '../raft/membership.ts';
import { problemOf } from '../raft/membership-change.ts';
import type { RecoveredLog } from '../store/log/commit-log.ts';
import type { GroupMember } from './replica.ts';

/** The log's base, or the founding membership for a log that starts with entry 1. */
export function foundationOf(
  { base }: Pick<RecoveredLog, 'base'>,
  members: readonly GroupMember[],
): SnapshotDesc {
  if (base.desc !== null) return base.desc;
  const membership = bootstrapMembership(members);
  const problem = problemOf(membership);
  assert(problem === null, 'a group is founded by members that make sense', () => ({ problem }));
  return logOrigin(membership);
}

export function recoveredMembership(
  recovered: Pick<RecoveredLog, 'base' | 'memberships'>,
  members: readonly GroupMember[],
): LoggedMembership {
  return recovered.memberships.at(-1) ?? foundationOf(recovered, members).membership;
}
