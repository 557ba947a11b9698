/**
 * Finds out which entries of its group's log one directory holds, and which part after all its damage a start could
 * use. Changes nothing.
 */
import { CorruptionError } from '../../../base/errors.ts';
import { advance, LogIndex, PhysicalOffset, type Term } from '../../../base/units.ts';
import { decodeMembership } from '../../../protocol/log/membership-codec.ts';
import type { LoggedMembership } from '../../../raft/membership.ts';
import type { Tip } from '../../log/commit-log.ts';
import { noteOnBase } from '../../log/segments/sync-watermark.ts';
import { decideRecovery } from '../../log/startup/recovery.ts';
import { scanLog } from '../../log/startup/scan.ts';
import { UnreadablePlaces } from '../../log/walk/segment-source.ts';
import type { Damage } from '../inspect/damage.ts';
import { dumpLog } from '../inspect/dump-log.ts';
import { type StoreView, segmentHeaderIn, viewStore } from '../inspect/store-view.ts';
import type { WalkedEntry } from '../inspect/walk-options.ts';
import { EntryMarks } from './entry-marks.ts';
import type { SurveyOptions, Survivor } from './survivor.ts';

export interface DirectoryLog {
  readonly survivor: Survivor;
  readonly view: StoreView;
  readonly marks: EntryMarks;
  /** The memberships in the base and in the readable entries, ascending. */
  readonly memberships: readonly LoggedMembership[];
  /** Where each term begins among the readable entries. */
  readonly terms: readonly { readonly from: LogIndex; readonly term: Term }[];
  /** Entries up to here were durable in this directory, whether they can be read or not. */
  readonly durableIndex: LogIndex;
  /** null if no segment after all damage holds entries that a start would accept. */
  readonly kept: KeptLog | null;
}

/** A log that begins where a segment begins, and needs no repair. */
export interface KeptLog {
  /** The base stands for all entries before the kept log. */
  readonly base: Tip;
  /** The last entry of the kept log; the base if it has none. */
  readonly tip: Tip;
}

/** @param acceptedTo the last entry that may be given up */
export async function readDirectoryLog(
  options: SurveyOptions,
  survivor: Survivor,
  acceptedTo: LogIndex,
): Promise<DirectoryLog> {
  const { disk, directory } = options;
  const view = await viewStore(disk, directory);
  const marks = new EntryMarks(view.begin.index);
  const memberships: LoggedMembership[] = [...membershipOfBase(view)];
  const terms: { from: LogIndex; term: Term }[] = [];
  const damaged = new Set<LogIndex>();
  await dumpLog({
    ...options,
    from: LogIndex(1),
    isLive: false,
    onEntry: (entry) => {
      const { desc, headerCrc } = entry.header;
      const isGood = entry.body.kind === 'good' && !damaged.delete(desc.index);
      marks.set(desc.index, headerCrc, isGood);
      if (!isGood) return 'goOn';
      if (terms.at(-1)?.term !== desc.term) terms.push({ from: desc.index, term: desc.term });
      memberships.push(...membershipIn(entry));
      return 'goOn';
    },
    onDamage: (damage) => {
      if (isOfEntry(damage) && damage.index !== null) damaged.add(damage.index);
    },
  });
  const durableIndex = durableIndexOf(view);
  const kept = await keptBehind(disk, view, lastLackOf(marks, acceptedTo, durableIndex));
  return { survivor, view, marks, memberships, terms, durableIndex, kept };
}

/** Reliable only for an entry that the directory holds. */
export function termAt({ terms }: Pick<DirectoryLog, 'terms'>, index: LogIndex): Term | null {
  return terms.findLast(({ from }) => from <= index)?.term ?? null;
}

/** Damaged segment headers do not count: they are rebuilt from the entries. */
export function isOfEntry({ kind }: Damage): boolean {
  return kind !== 'segmentHeader' && kind !== 'segmentHeaderCopy';
}

function* membershipOfBase({ base }: StoreView): Generator<LoggedMembership> {
  const desc = base.found.kind === 'base' ? base.found.record.base.desc : null;
  if (desc !== null) yield desc.membership;
}

function* membershipIn({ header: { desc }, body }: WalkedEntry): Generator<LoggedMembership> {
  if (desc.type !== 'config' || body.kind !== 'good') return;
  const decoded = decodeMembership(body.payload);
  if (decoded.kind === 'membership') yield { index: desc.index, membership: decoded.membership };
}

export function durableIndexOf({ note, superblock, begin }: StoreView): LogIndex {
  const { commitHint = 0, cleanEnd = null } = superblock.newest ?? {};
  return LogIndex(Math.max(begin.index, note?.index ?? 0, commitHint, cleanEnd?.index ?? 0));
}

/** The last entry that is to be given up, or was durable and is missing. Later damage may be a torn tail. */
function lastLackOf(marks: EntryMarks, acceptedTo: LogIndex, durableIndex: LogIndex): LogIndex {
  for (let at: number = durableIndex; at > acceptedTo && at > marks.base; at--) {
    if (!marks.isGood(LogIndex(at))) return LogIndex(at);
  }
  return acceptedTo;
}

async function keptBehind(
  disk: SurveyOptions['disk'],
  view: StoreView,
  behind: LogIndex,
): Promise<KeptLog | null> {
  for (const [place, segment] of view.segments.entries()) {
    const header = await segmentHeaderIn(disk, segment);
    const isOurs =
      header !== null &&
      header.startOffset === segment.startOffset &&
      header.clusterId === view.names?.clusterId &&
      header.groupId === view.names.groupId;
    if (!isOurs || header.startIndex <= behind) continue;
    const base: Tip = {
      index: LogIndex(header.startIndex - 1),
      end: segment.startOffset,
      term: header.prevTerm,
      headerCrc: header.prevHeaderCrc,
    };
    return keptOn(disk, view, base, place);
  }
  return null;
}

/** What a start would accept of the log after this base. */
async function keptOn(
  disk: SurveyOptions['disk'],
  view: StoreView,
  base: Tip,
  place: number,
): Promise<KeptLog | null> {
  const { superblock, paths, ring } = view;
  const owner = superblock.newest;
  if (owner === null) return null;
  const { segmentSizeBytes } = owner.identity;
  const files = view.segments.slice(place);
  const isComplete = files.every(
    ({ startOffset, sizeBytes }, i) =>
      startOffset === base.end + i * segmentSizeBytes && sizeBytes === segmentSizeBytes,
  );
  if (!isComplete) return null;
  const found = view.base.found;
  const firstNote = found.kind === 'base' ? found.record.firstNote : 0;
  const note = noteOnBase(ring.newest, { firstNote, base });
  const segments = files.map(({ startOffset }) => startOffset);
  try {
    const findings = await scanLog({
      disk,
      paths,
      identity: owner.identity,
      base,
      segments,
      unreadable: new UnreadablePlaces(),
      cleanEnd: null,
    });
    const verdict = decideRecovery(findings, { superblock: owner, note, mayAskPeers: false });
    if (verdict.kind !== 'intact' && verdict.kind !== 'cut') return null;
    const { lastIndex, end } = findings.table;
    const term = findings.table.termOf(lastIndex);
    const headerCrc = findings.table.headerCrcOf(lastIndex);
    return { base, tip: { index: lastIndex, end, term, headerCrc } };
  } catch (error) {
    // A config entry holds an invalid membership, so a start would fail.
    if (!(error instanceof CorruptionError)) throw error;
    return null;
  }
}

/** The end of the last segment file. A log that starts here overlaps no old bytes. */
export function endOfFiles({ segments, begin, names }: StoreView): PhysicalOffset {
  const last = segments.at(-1);
  if (last === undefined || names === null) return begin.end;
  return PhysicalOffset(advance(last.startOffset, names.segmentSizeBytes));
}
