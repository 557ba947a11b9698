/** Logs as runs of entries with one term, and what Log Matching (Raft 5.3) says about two of them. */
import { LogIndex, type Term } from '../../../base/units.ts';

export interface EntryRun {
  readonly term: Term;
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
}

/** The two logs are the same up to this index: each has an entry of the same leader at or after it. 0 if nothing proves that. */
export function agreedIndexOf(a: readonly EntryRun[], b: readonly EntryRun[]): LogIndex {
  const ends = new Map(b.map(({ term, lastIndex }) => [term, lastIndex]));
  const agreed = a.map(({ term, lastIndex }) => Math.min(lastIndex, ends.get(term) ?? 0));
  return LogIndex(agreed.reduce((most, index) => Math.max(most, index), 0));
}

/** The first index at which the two logs have entries of different terms; null if there is none. */
export function conflictOf(a: readonly EntryRun[], b: readonly EntryRun[]): LogIndex | null {
  for (const run of a) {
    const other = within(b, run.firstIndex, run.lastIndex).find(({ term }) => term !== run.term);
    if (other !== undefined) return other.firstIndex;
  }
  return null;
}

/** The parts of the runs from `from` to `to`, both inclusive. */
export function within<Run extends EntryRun>(
  runs: readonly Run[],
  from: number,
  to: number,
): readonly Run[] {
  return runs
    .filter(({ firstIndex, lastIndex }) => Math.max(firstIndex, from) <= Math.min(lastIndex, to))
    .map((run) => ({
      ...run,
      firstIndex: LogIndex(Math.max(run.firstIndex, from)),
      lastIndex: LogIndex(Math.min(run.lastIndex, to)),
    }));
}
