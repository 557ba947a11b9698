/**
 * Decides which entries of a range no given directory can read, and whether another member still might. Pure.
 *
 * An entry counts as held only with a valid header in its place and a good body.
 */
import { LogIndex, type NodeId } from '../../../base/units.ts';
import type { DirectoryLog } from './directory-log.ts';
import type { EntryRange } from './entry-marks.ts';
import type { Survivor } from './survivor.ts';

/** What one directory has of the range. */
export interface Holding {
  readonly survivor: Survivor;
  /** Ascending, disjoint ranges; empty if the directory has every entry. */
  readonly missing: readonly EntryRange[];
}

export type LossVerdict =
  /** Together these members have every entry. */
  | { readonly kind: 'held'; readonly by: readonly NodeId[] }
  /** These members were neither given nor declared lost. */
  | { readonly kind: 'unasked'; readonly members: readonly NodeId[] }
  | {
      readonly kind: 'lost';
      readonly ranges: readonly EntryRange[];
      /** The highest commit index that any of the directories proves. */
      readonly provenIndex: LogIndex;
    };

export function holdingOf({ survivor, marks }: DirectoryLog, range: EntryRange): Holding {
  return { survivor, missing: marks.missing(range) };
}

/** @param declaredLost members that the operator knows will never come back */
export function assessLoss(
  holdings: readonly Holding[],
  declaredLost: readonly NodeId[],
): LossVerdict {
  const ranges = lackedByAll(holdings.map(({ missing }) => missing));
  const given = holdings.map(({ survivor }) => survivor.nodeId);
  if (ranges.length === 0) return { kind: 'held', by: given };
  const members = unaskedOf(holdings, [...given, ...declaredLost]);
  if (members.length > 0) return { kind: 'unasked', members };
  const proven = holdings.map(({ survivor }) => survivor.provenCommitIndex);
  return { kind: 'lost', ranges, provenIndex: LogIndex(Math.max(0, ...proven)) };
}

/** Members are those of the newest known membership, and all remembered peers that were not removed. */
function unaskedOf(holdings: readonly Holding[], known: readonly NodeId[]): readonly NodeId[] {
  const others = holdings.flatMap(({ survivor: { membership, peersMet } }) =>
    // A lost entry may have added a member that only the remembered peers reveal.
    [...peersMet, ...(membership?.members ?? []).map(({ nodeId }) => nodeId)].filter(
      (nodeId) => membership?.removed.includes(nodeId) !== true,
    ),
  );
  return [...new Set(others)].filter((nodeId) => !known.includes(nodeId)).sort();
}

function lackedByAll(all: readonly (readonly EntryRange[])[]): readonly EntryRange[] {
  const [first = [], ...others] = all;
  return others.reduce(intersection, first);
}

function intersection(
  some: readonly EntryRange[],
  others: readonly EntryRange[],
): readonly EntryRange[] {
  return some.flatMap((a) =>
    others.flatMap((b) => {
      const from = LogIndex(Math.max(a.from, b.from));
      const to = LogIndex(Math.min(a.to, b.to));
      return from <= to ? [{ from, to }] : [];
    }),
  );
}
