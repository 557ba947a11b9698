/** What the group that survived a failover says about its log, as far as an old directory is compared with it. */
import { LogIndex, type Term } from '../../../base/units.ts';
import type { TermHistory, TermRun } from '../../../protocol/requests/reconcile.ts';
import { incarnationOf } from '../../../raft/incarnation.ts';

/** The directory cannot be compared with the survivors. The message is a clause that begins with the directory. */
export class NotReconcilable extends Error {
  override readonly name = 'NotReconcilable';
}

export class SurvivingHistory {
  readonly clusterId: string;
  readonly groupId: string;
  readonly runs: readonly TermRun[];
  /** The group was declared lost, so none of its entries is kept. */
  readonly isLost: boolean;
  /** 0: the group has never failed over. It is above all others for a lost group, and for stranded members. */
  readonly incarnation: number;

  /** Set for the logs of stranded members: all of those whose messages are not stored again yet. */
  readonly unsettled: readonly string[] | undefined;

  constructor(
    { clusterId, groupId, isLost = false, runs }: Omit<TermHistory, 'kind'>,
    unsettled?: readonly string[],
  ) {
    this.unsettled = unsettled;
    this.clusterId = clusterId;
    this.groupId = groupId;
    this.runs = runs;
    const last = runs.at(-1);
    this.isLost = isLost;
    this.incarnation =
      isLost || unsettled ? Infinity : last === undefined ? 0 : incarnationOf(last.term);
  }

  /**
   * An entry of this term is not lost if its index is at most this. Where runs are missing, the entries were committed
   * and expired: an old directory has either the same ones there, or ones that were never acknowledged.
   */
  keptUpTo(term: Term): LogIndex {
    const at = this.runs.findIndex((run) => run.term > term);
    const [next, before] = [this.runs[at], at < 0 ? this.runs.at(-1) : this.runs[at - 1]];
    const isAfterGap = next !== undefined && next.firstIndex > (before?.lastIndex ?? 0) + 1;
    if (isAfterGap && incarnationOf(next.term) === incarnationOf(term)) {
      return LogIndex(next.firstIndex - 1);
    }
    return before?.term === term ? before.lastIndex : LogIndex(0);
  }

  /** The last entry that was kept of this incarnation or an earlier one; null if that was not recorded. */
  forkAfter(incarnation: number): LogIndex | null {
    // What precedes the directories of a lost group or a stranded member had expired.
    if (this.isLost || this.unsettled) return LogIndex(Number.MAX_SAFE_INTEGER);
    const at = this.runs.findIndex(({ term }) => incarnationOf(term) > incarnation);
    const last = this.runs[at - 1]?.lastIndex;
    return last !== undefined && this.runs[at]?.firstIndex === last + 1 ? last : null;
  }

  runsOf(incarnation: number): readonly TermRun[] {
    return this.runs.filter(({ term }) => incarnationOf(term) === incarnation);
  }
}
