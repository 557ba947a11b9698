/**
 * The decision of a start that reads the whole log: the same checks in the same order as open-commit-log.ts, on the
 * entries that the walk accepted. A test compares the two.
 */
import { assert } from '../../../base/assert.ts';
import { CorruptionError, type FatalReason } from '../../../base/errors.ts';
import { advance, LogIndex, type PhysicalOffset, type Term } from '../../../base/units.ts';
import { DiskError } from '../../../io/disk.ts';
import type { EntryHeader } from '../../../protocol/log/entry-codec.ts';
import type { Tip } from '../../log/commit-log.ts';
import { decodeHead } from '../../log/index/index-file.ts';
import { type LogPaths, segmentStartOf } from '../../log/segments/log-paths.ts';
import type { Superblock } from '../../log/segments/superblock.ts';
import type { DurableNote } from '../../log/segments/sync-watermark.ts';
import { decideRecovery, type RecoveryFindings, rewriteStart } from '../../log/startup/recovery.ts';
import { tipOf } from '../../log/startup/region.ts';
import type { ScanStop } from '../../log/startup/scan.ts';
import { type ByteRange, type Remains, scanRemains } from '../../log/startup/scan-remains.ts';
import { readOrEmpty } from '../../log/startup/store-directory.ts';
import type { ReadDisk } from './read-disk.ts';
import type { StoreView } from './store-view.ts';

export type StartupVerdict =
  | {
      readonly kind: 'opens';
      readonly lastIndex: LogIndex;
      readonly end: PhysicalOffset;
      /** Torn bytes that are copied to quarantine/ and made zero first; none in the normal case. */
      readonly cut: readonly ByteRange[];
      /** Bytes from here on are first rewritten and synced, because they may be only in the page cache; null if none are. */
      readonly rewriteFrom: PhysicalOffset | null;
      /** The number of segment headers of which one copy would be rewritten. */
      readonly damagedHeaders: number;
    }
  | {
      readonly kind: 'refuses';
      readonly reason: FatalReason;
      readonly problem: string;
      /** The first damage is among old entries, so a start that has their index file does not read it (ADR-21). */
      readonly isIndexed: boolean;
    };

/** The part of the log that start-up accepts. Fed by the walk in order of the log. */
export class AcceptedLog {
  lastIndex: LogIndex;
  end: PhysicalOffset;
  provenCommitIndex: LogIndex;
  lastTerm: Term;
  damagedHeaders = 0;
  /** Where the accepted part ends; null until the walk gets there. */
  stop: ScanStop | null = null;
  isStopAtZeros = false;
  /** A failure that ends start-up before the recovery decision; null if there is none. */
  refusal: StartupVerdict | null = null;
  readonly #note: DurableNote | null;
  readonly #base: Tip;
  /** The base, the last entry, the noted one, and the one before that. */
  readonly #tips: Map<LogIndex, Tip>;

  constructor(note: DurableNote | null, base: Tip) {
    this.#note = note;
    this.#base = base;
    this.#tips = new Map([[base.index, base]]);
    this.lastIndex = base.index;
    this.end = base.end;
    this.provenCommitIndex = base.index;
    this.lastTerm = base.term;
  }

  get isOpen(): boolean {
    return this.stop === null && this.refusal === null;
  }

  accept({ desc, leaderCommit, headerCrc }: EntryHeader): void {
    if (!this.isOpen) return;
    this.lastIndex = desc.index;
    this.lastTerm = desc.term;
    this.end = advance(desc.physicalOffset, desc.sizeBytes);
    if (leaderCommit > this.provenCommitIndex) this.provenCommitIndex = leaderCommit;
    this.#remember(tipOf(desc, headerCrc));
  }

  acceptDamagedHeader(): void {
    if (this.isOpen) this.damagedHeaders += 1;
  }

  stopAt(stop: ScanStop, what: 'zeros' | 'other'): void {
    if (!this.isOpen) return;
    this.stop = stop;
    this.isStopAtZeros = what === 'zeros';
  }

  refuse(reason: FatalReason, problem: string): void {
    if (this.isOpen) this.refusal = refuses(reason, problem);
  }

  /** The few entries of the table that a decision asks for. */
  get table(): RecoveryFindings['table'] {
    const { lastIndex, end } = this;
    return {
      lastIndex,
      end,
      base: this.#base,
      termOf: (index) => this.#tip(index).term,
      tipAt: (index) => this.#tip(index),
    };
  }

  #remember(tip: Tip): void {
    const noted = this.#note?.index ?? 0;
    const before = LogIndex(tip.index - 1);
    if (before !== this.#base.index && before !== noted && before !== noted - 1)
      this.#tips.delete(before);
    this.#tips.set(tip.index, tip);
  }

  #tip(index: LogIndex): Tip {
    const tip = this.#tips.get(index);
    assert(tip !== undefined, 'only the last and the noted entry are asked for', () => ({ index }));
    return tip;
  }
}

export async function startupVerdict(
  disk: ReadDisk,
  view: StoreView,
  accepted: AcceptedLog,
): Promise<StartupVerdict> {
  const superblock = view.superblock.newest;
  if (superblock === null) return withoutSuperblock(view);
  const { found } = view.base;
  if (found.kind === 'refuse') return refuses('logDamaged', found.problem);
  const refusal = segmentFilesRefusal(view, superblock) ?? accepted.refusal;
  if (refusal !== null) return refusal;
  try {
    const evidence = { superblock, note: view.note };
    const remains = await remainsBehind(disk, view, superblock, accepted);
    const endsInZeros = accepted.isStopAtZeros && remains === null;
    const { table, provenCommitIndex, lastIndex, end, damagedHeaders } = accepted;
    const stop = endsInZeros ? null : accepted.stop;
    const verdict = decideRecovery({ table, provenCommitIndex, stop, remains }, evidence);
    const isOpen = verdict.kind === 'intact' || verdict.kind === 'cut';
    if (!isOpen) {
      const isIndexed = await isIndexedAt(
        disk,
        view.paths,
        superblock,
        stop?.physicalOffset ?? end,
      );
      return { ...refuses('logDamaged', verdict.problem), isIndexed };
    }
    const cut = verdict.kind === 'cut' ? verdict.ranges : [];
    const rewriteFrom = rewriteStart({ base: table.base.end, end }, evidence);
    return { kind: 'opens', lastIndex, end, cut, rewriteFrom, damagedHeaders };
  } catch (error) {
    if (error instanceof DiskError) return refuses('diskFailed', error.message);
    if (error instanceof CorruptionError) return refuses('logDamaged', error.message);
    throw error;
  }
}

async function isIndexedAt(
  disk: ReadDisk,
  paths: LogPaths,
  { identity }: Superblock,
  offset: PhysicalOffset,
): Promise<boolean> {
  const path = paths.index(segmentStartOf(offset, identity.segmentSizeBytes));
  const head = decodeHead(await readOrEmpty(disk, path));
  return head !== null && offset < head.last.end;
}

async function remainsBehind(
  disk: ReadDisk,
  { paths, segments, begin: base }: StoreView,
  { identity, cleanEnd }: Superblock,
  { stop, isStopAtZeros, end }: AcceptedLog,
): Promise<Remains | null> {
  const isKnownEnd = isStopAtZeros && end === cleanEnd?.physicalOffset;
  if (stop === null || isKnownEnd) return null;
  const starts = segments.map(({ startOffset }) => startOffset);
  const options = { disk, paths, identity, base, segments: starts, cleanEnd: null };
  return scanRemains(options, stop.physicalOffset);
}

function withoutSuperblock({ paths, superblock }: StoreView): StartupVerdict {
  const state = superblock.sizeBytes ? 'damaged in both slots' : 'missing';
  return refuses(
    'identityRefused',
    `${paths.superblock} is ${state}, so this replica no longer knows what it has voted for`,
  );
}

function segmentFilesRefusal(
  { paths, segments, begin }: StoreView,
  { identity: { segmentSizeBytes } }: Superblock,
): StartupVerdict | null {
  for (const [place, { path, startOffset, sizeBytes }] of segments.entries()) {
    const expected = advance(begin.end, place * segmentSizeBytes);
    if (startOffset !== expected) {
      const missing = paths.segment(expected);
      return refuses('logDamaged', `${missing} is missing, although ${path} exists`);
    }
    if (sizeBytes === segmentSizeBytes) continue;
    const sizes = `has ${sizeBytes} bytes, expected ${segmentSizeBytes}`;
    return refuses('logDamaged', `${path} ${sizes}`);
  }
  return null;
}

function refuses(reason: FatalReason, problem: string): StartupVerdict & { kind: 'refuses' } {
  return { kind: 'refuses', reason, problem, isIndexed: false };
}
