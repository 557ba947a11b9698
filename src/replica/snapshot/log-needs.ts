/**
 * Tells the leader which entries the group may give up now (H17). Pure. Entries are kept until they are applied here
 * and have reached every member that was heard within a grace period. Members are ignored only when the disk is
 * nearly full: they will get a snapshot, which is slow, but a full disk stops everything.
 *
 * Whether derived state can be rebuilt is not checked here: each replica deletes files only behind its own durable
 * snapshot (log-compactor.ts).
 */
import { advance, LogIndex, type NodeId } from '../../base/units.ts';

export interface MemberNeed {
  readonly nodeId: NodeId;
  /** The highest index known to be durable at the member. */
  readonly matchIndex: LogIndex;
  /** Time since its last message, or since this node began to lead. */
  readonly silentMs: number;
}

export interface LogNeeds {
  /** No member that counts needs entries before this one. */
  readonly removableBefore: LogIndex;
  /** Members that need earlier entries but are ignored. */
  readonly overridden: readonly NodeId[];
}

export interface NeedsOptions {
  readonly appliedIndex: LogIndex;
  readonly members: readonly MemberNeed[];
  readonly graceMs: number;
  readonly isDiskNearlyFull: boolean;
}

export function logNeeds({
  appliedIndex,
  members,
  graceMs,
  isDiskNearlyFull,
}: NeedsOptions): LogNeeds {
  const own = advance(appliedIndex, 1);
  const living = members.filter(({ silentMs }) => silentMs <= graceMs);
  const needs = Math.min(own, ...living.map(({ matchIndex }) => matchIndex + 1));
  if (!isDiskNearlyFull) return { removableBefore: LogIndex(needs), overridden: [] };
  const behind = living.filter(({ matchIndex }) => matchIndex < appliedIndex);
  return { removableBefore: own, overridden: behind.map(({ nodeId }) => nodeId) };
}
