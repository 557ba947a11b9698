/** The cluster as it was at one moment: which broker groups it had, and where each log is cut. */
import type { Archive } from '../archive.ts';
import { groupOfStream, isAfter, type Piece } from '../format/records.ts';
import { ArchiveRefusal } from '../format/seal.ts';
import { TIME_SLACK_MS } from '../limits.ts';
import { lastPieceOf } from './chain.ts';
import { cutAtTime, type TimedCut } from './cut.ts';

export interface Extent {
  /** The last manifest of each stream. */
  readonly ends: ReadonlyMap<string, Piece>;
  /** The last manifest of each broker group. */
  readonly groups: ReadonlyMap<string, Piece>;
  readonly retired: ReadonlySet<string>;
  /** Every broker group that has not retired reaches this time. */
  readonly untilMs: number;
  /** Damaged manifests that follow those in `ends`. */
  readonly damaged: readonly string[];
}

/** @throws ArchiveRefusal if the archive is empty */
export async function extentOf(archive: Archive): Promise<Extent> {
  const [ends, groups, damaged] = [
    new Map<string, Piece>(),
    new Map<string, Piece>(),
    [] as string[],
  ];
  for (const stream of await archive.streams()) {
    const last = await lastPieceOf(archive, stream);
    damaged.push(...last.damaged);
    if (last.piece === null) continue;
    const { groupId, untilMs } = last.piece;
    ends.set(stream, last.piece);
    if (untilMs >= (groups.get(groupId)?.untilMs ?? 0)) groups.set(groupId, last.piece);
  }
  if (groups.size === 0)
    throw new ArchiveRefusal('it holds no entries yet', 'start mq-raft archive run');
  const rows = [...groups.values()].flatMap(({ brokerGroups }) => brokerGroups);
  const retired = new Set(
    rows.flatMap(({ name, retiredIndex }) => (retiredIndex === null ? [] : name)),
  );
  const untilMs = Math.min(
    ...[...groups].flatMap(([name, piece]) => (retired.has(name) ? [] : piece.untilMs)),
  );
  return { ends, groups, retired, untilMs, damaged };
}

/** The broker groups that the archive knows of, but holds nothing from. */
export function unarchivedGroups({ groups, retired }: Extent): readonly string[] {
  const names = [...groups.values()].flatMap(({ brokerGroups }) =>
    brokerGroups.map(({ name }) => name),
  );
  return [...new Set(names)].filter((name) => !groups.has(name) && !retired.has(name));
}

export function isoOf(atMs: number): string {
  return new Date(atMs).toISOString();
}

/**
 * The cut of each broker group, before the cuts are made to agree (links.ts).
 * @param only null: all broker groups that the cluster had
 * @throws ArchiveRefusal if the archive lacks one of them at that time
 */
export async function cutsAt(
  archive: Archive,
  extent: Extent,
  atMs: number,
  only: string | null,
): Promise<ReadonlyMap<string, TimedCut>> {
  const cuts = new Map<string, TimedCut>();
  for (const stream of extent.ends.keys()) {
    const group = groupOfStream(stream);
    const cut = (only ?? group) === group ? await cutAtTime(archive, stream, atMs) : null;
    const other = cuts.get(group);
    if (cut?.piece.lastSnapshot && (other === undefined || isAfter(cut.position, other.position)))
      cuts.set(group, cut);
  }
  const needed = new Set(only === null ? [] : [only]);
  const retired = new Set<string>();
  for (const { piece, position } of only === null ? cuts.values() : []) {
    for (const { name, retiredIndex, sinceIndex } of piece.brokerGroups) {
      if (sinceIndex <= position.index) needed.add(name);
      if (retiredIndex !== null && retiredIndex <= position.index) retired.add(name);
    }
  }
  for (const [name, { untilMs }] of only === null ? extent.groups : [])
    if (untilMs < atMs) needed.add(name);
  for (const name of retired) cuts.delete(name);
  for (const name of needed) {
    if (cuts.has(name) || retired.has(name)) continue;
    const last = extent.groups.get(name);
    // The group's retirement waited for the archive, and was recorded a moment after the last piece.
    const isEnded =
      last !== undefined &&
      extent.retired.has(name) &&
      last.untilMs <= atMs &&
      atMs - last.untilMs < TIME_SLACK_MS;
    if (!isEnded) throw lacks(name, last, atMs);
    cuts.set(name, { piece: last, position: last.to, indexMax: last.to.index });
  }
  if (cuts.size === 0) throw lacks('the cluster', undefined, atMs);
  return cuts;
}

export function lacks(name: string, last: Piece | undefined, atMs: number): ArchiveRefusal {
  if (last !== undefined && last.untilMs < atMs)
    return new ArchiveRefusal(
      `it has ${name} only until ${isoOf(last.untilMs)}`,
      'choose that time or an earlier one, or wait for the archiver',
    );
  return new ArchiveRefusal(
    `it cannot restore ${name} as of ${isoOf(atMs)}`,
    'mq-raft archive verify lists the times that can be restored',
  );
}
