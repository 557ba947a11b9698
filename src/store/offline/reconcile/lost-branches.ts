/**
 * Joins the evidence of several old directories. The best log is the main branch; the others fill in what it cannot read
 * and add proofs of commitment. What only a worse log has is a branch of its own, unless it lost against a committed entry.
 */
import { LogIndex, NodeId } from '../../../base/units.ts';
import { incarnationOf } from '../../../raft/incarnation.ts';
import type { EntryRange } from '../disaster-recovery/entry-marks.ts';
import { agreedIndexOf, conflictOf, type EntryRun, within } from './entry-runs.ts';
import type { OldLog } from './old-log.ts';
import type { SurvivingHistory } from './surviving-history.ts';

/** Entries that one directory can read. */
export interface Piece extends EntryRun {
  readonly directory: string;
}

export interface LostBranch {
  /** The last entry that the survivors have too. */
  readonly sharedIndex: LogIndex;
  /** Earlier entries belong to a better branch as well, and are listed there. */
  readonly firstOwnIndex: LogIndex;
  readonly provenCommitIndex: LogIndex;
  /** The pieces, ascending from the fork on. */
  readonly pieces: readonly Piece[];
  /** The branch's own entries that no directory can read. */
  readonly unreadable: readonly EntryRange[];
  /** The logs that hold the branch's history, each up to an index. */
  readonly sources: readonly { readonly log: OldLog; readonly agreedIndex: LogIndex }[];
}

/** @returns the branches, best first */
export function lostBranchesOf(
  logs: readonly OldLog[],
  history: SurvivingHistory,
): readonly LostBranch[] {
  // In the running incarnation, entries that the survivors lack were never committed.
  const sorted = bestFirst(logs).filter((log) => incarnationOfLog(log) < history.incarnation);
  return sorted.flatMap((log, at) => {
    const sources = [log, ...sorted.filter((each) => each !== log)]
      .map((each) => ({ log: each, agreedIndex: agreedIndexOf(knownOf(log), knownOf(each)) }))
      .filter((source) => source.log === log || source.agreedIndex > 0);
    const most = (indexOf: (each: OldLog) => number): number =>
      Math.max(...sources.map((each) => Math.min(each.agreedIndex, indexOf(each.log))));
    const sharedIndex = sources.some((each) => each.log.shared !== null)
      ? most(({ shared }) => shared?.index ?? 0)
      : Math.min(history.forkAfter(incarnationOfLog(log)) ?? 0, log.before.lastIndex);
    const better = sorted.slice(0, at);
    const listedIndex = most((each) => (better.includes(each) ? Infinity : 0));
    const firstOwnIndex = LogIndex(Math.max(sharedIndex, listedIndex) + 1);
    // If a better log continues this one, it has the entries that are unreadable at this one's end.
    const isContinued = listedIndex === log.last.lastIndex;
    const durableIndex = isContinued ? 0 : log.durableIndex;
    const lastIndex = Math.min(
      Math.max(log.last.lastIndex, durableIndex),
      voidFrom(log, sorted, history) - 1,
    );
    if (lastIndex < firstOwnIndex) return [];
    const pieces = piecesOf(sources, sharedIndex + 1, lastIndex);
    return {
      sharedIndex: LogIndex(sharedIndex),
      firstOwnIndex,
      provenCommitIndex: LogIndex(most(({ provenCommitIndex }) => provenCommitIndex)),
      pieces,
      unreadable: gapsOf(pieces, firstOwnIndex, lastIndex),
      sources,
    };
  });
}

/**
 * The voters whose directories may hold committed entries that these logs lack.
 * @returns none if every majority includes a given log; null if the voters are not known
 */
export function missingVotersOf(
  logs: readonly OldLog[],
  history: SurvivingHistory,
): readonly NodeId[] | null {
  const given = new Set(logs.map(({ nodeId }) => nodeId));
  if (history.unsettled) return history.unsettled.map(NodeId).filter((each) => !given.has(each));
  const lost = bestFirst(logs).filter((log) => incarnationOfLog(log) < history.incarnation);
  if (lost.length === 0) return null;
  const missing = new Set<NodeId>();
  for (const incarnation of new Set(lost.map(incarnationOfLog))) {
    const membership = lost.find((log) => incarnationOfLog(log) === incarnation)?.membership;
    if (!membership) return null;
    for (const voters of [membership.voters, membership.outgoing]) {
      const absent = voters.filter((nodeId) => !given.has(nodeId));
      if (2 * absent.length > voters.length) for (const nodeId of absent) missing.add(nodeId);
    }
  }
  return [...missing];
}

function bestFirst(logs: readonly OldLog[]): readonly OldLog[] {
  return logs.toSorted((a, b) => b.last.term - a.last.term || b.last.lastIndex - a.last.lastIndex);
}

function incarnationOfLog({ last }: OldLog): number {
  return incarnationOf(last.term);
}

function knownOf({ before, runs }: OldLog): readonly EntryRun[] {
  return [before, ...runs];
}

/**
 * The index from which the log's entries are the tail of a deposed leader, never confirmed as stored. Only a commit in
 * the same incarnation proves that: a failover replaces committed entries too.
 */
function voidFrom(log: OldLog, logs: readonly OldLog[], history: SurvivingHistory): number {
  const incarnation = incarnationOfLog(log);
  const isAlike = (other: OldLog) =>
    incarnationOfLog(other) === incarnation &&
    other.membership?.incarnation?.id === log.membership?.incarnation?.id;
  const proofs = logs
    .filter(isAlike)
    .map((other) => ({ runs: knownOf(other), provenIndex: other.provenCommitIndex as number }));
  if (log.shared !== null && incarnationOf(log.shared.term) === incarnation) {
    const runs = history.runsOf(incarnation);
    proofs.push({ runs, provenIndex: Math.max(0, ...runs.map((run) => run.committedIndex)) });
  }
  const conflicts = proofs.map(({ runs, provenIndex }) => {
    const index = conflictOf(log.runs, runs);
    return index !== null && index <= provenIndex ? index : Infinity;
  });
  return Math.min(Infinity, ...conflicts);
}

function piecesOf(sources: LostBranch['sources'], from: number, to: number): readonly Piece[] {
  const pieces: Piece[] = [];
  for (const { log, agreedIndex } of sources) {
    const own = log.runs.map((run) => ({ ...run, directory: log.directory }));
    for (const gap of gapsOf(pieces, from, Math.min(to, agreedIndex))) {
      pieces.push(...within(own, gap.from, gap.to));
    }
    pieces.sort((a, b) => a.firstIndex - b.firstIndex);
  }
  return pieces;
}

function gapsOf(runs: readonly EntryRun[], from: number, to: number): readonly EntryRange[] {
  const gaps: EntryRange[] = [];
  let next = from;
  const end = { firstIndex: to + 1, lastIndex: to };
  for (const { firstIndex, lastIndex } of [...within(runs, from, to), end]) {
    if (firstIndex > next) gaps.push({ from: LogIndex(next), to: LogIndex(firstIndex - 1) });
    next = lastIndex + 1;
  }
  return gaps;
}
