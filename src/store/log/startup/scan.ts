/**
 * The start-up scan: walks the log up to the first entry that is not good, and records what lies beyond it.
 * It writes nothing but index files (scan-index.ts); recovery.ts decides what the findings mean.
 *
 * An entry is good if it passes every check of the walker, including its place and its chain CRC, so that
 * neither a stale nor a misdirected write can pass for it (H5).
 */
import { assert, unreachable } from '../../../base/assert.ts';
import { CorruptionError } from '../../../base/errors.ts';
import { advance, type LogIndex, type PhysicalOffset } from '../../../base/units.ts';
import { membershipsIn } from '../../../protocol/log/membership-codec.ts';
import type { EntryDesc } from '../../../raft/entry.ts';
import type { LoggedMembership } from '../../../raft/membership.ts';
import { SCAN_WINDOW_SIZE_BYTES } from '../limits.ts';
import { EntryTable } from '../segments/entry-table.ts';
import { type SegmentHeader, segmentHeaderAfter } from '../segments/segment.ts';
import type { Finding, FoundEntry, Misfit } from '../walk/examine-entry.ts';
import { LogWalker } from '../walk/log-walker.ts';
import type { SegmentSource } from '../walk/segment-source.ts';
import type { ScanIndex } from './scan-index.ts';
import { type ScanOptions, sourceOf } from './scan-options.ts';
import { type Remains, scanRemains } from './scan-remains.ts';

/** Where the good entries end. */
export interface ScanStop {
  readonly path: string;
  readonly position: number;
  readonly physicalOffset: PhysicalOffset;
  readonly expected: string;
  readonly found: string;
}

export interface ScanFindings {
  /** The recent entries. To recovery, its base is where the log begins: nothing before it can be torn. */
  readonly table: EntryTable;
  readonly entries: readonly EntryDesc[];
  /** The memberships in all config entries, recent or old. */
  readonly memberships: readonly LoggedMembership[];
  /** Highest leader commit in the scanned headers; at least the table's base. */
  readonly provenCommitIndex: LogIndex;
  /** null: only zeros follow the last entry, as after every orderly end. */
  readonly stop: ScanStop | null;
  /** The bytes after the stop that are not zero; null if there are none. */
  readonly remains: Remains | null;
  /** The correct headers of the segments in which one or both copies are damaged. */
  readonly damagedHeaders: readonly SegmentHeader[];
}

/**
 * @param index without it, the whole log is read and every entry counts as recent
 * @throws CorruptionError if a config entry with valid checksums holds an invalid membership
 */
export async function scanLog(options: ScanOptions, index?: ScanIndex): Promise<ScanFindings> {
  const scan = new Scan(options, index);
  const stop = await scan.run();
  if (index?.dropUnconfirmed() === true) return scanLog(options, index);
  const { table, entries, memberships, provenCommitIndex, damagedHeaders } = scan;
  const findings = { table, entries, memberships, provenCommitIndex, damagedHeaders };
  const endsCleanly = stop.found === ZEROS && table.end === options.cleanEnd;
  if (endsCleanly) return { ...findings, stop: null, remains: null };
  const { end } = options;
  const hasAllNoted = end !== undefined && table.lastIndex >= end.notedIndex;
  const zerosSizeBytesMax = hasAllNoted ? end.zerosSizeBytes : Number.POSITIVE_INFINITY;
  const remains = await scanRemains(options, stop.physicalOffset, zerosSizeBytesMax);
  if (stop.found === ZEROS && remains === null) return { ...findings, stop: null, remains };
  return { ...findings, stop, remains };
}

const ZEROS = 'zeros';

class Scan {
  readonly table: EntryTable;
  readonly memberships: LoggedMembership[] = [];
  readonly damagedHeaders: SegmentHeader[] = [];
  provenCommitIndex: LogIndex;
  readonly #options: ScanOptions;
  readonly #index: ScanIndex | undefined;
  readonly #walker: LogWalker;
  /** The table's entries, preceded by some that have become old. */
  #entries: EntryDesc[] = [];
  #skippedSizeBytes = 0;
  #reportAt = 0;

  constructor(options: ScanOptions, index: ScanIndex | undefined) {
    this.#options = options;
    this.#index = index;
    this.#walker = new LogWalker(options.identity, options.base);
    this.table = index?.locator.table ?? new EntryTable(options.base);
    this.provenCommitIndex = options.base.index;
  }

  get entries(): EntryDesc[] {
    return this.#entries.filter(({ index }) => this.table.has(index));
  }

  async run(): Promise<ScanStop> {
    const { paths, segments } = this.#options;
    this.#report();
    for (const start of segments) {
      const source = sourceOf(this.#options, start);
      const badStart = this.#skipIndexed(source) ? null : await this.#enter(source);
      const stop = badStart ?? (await this.#readEntries(source));
      if (stop !== null) return stop;
    }
    const end = this.table.end;
    return {
      path: paths.segment(end),
      position: 0,
      physicalOffset: end,
      expected: '',
      found: ZEROS,
    };
  }

  /** @returns whether the walker stands at the end of the segment's stored index */
  #skipIndexed(source: SegmentSource): boolean {
    const memberships = this.#index?.adopt(source.startOffset) ?? null;
    if (memberships === null) return false;
    const { base: last } = this.table;
    this.memberships.push(...memberships);
    this.provenCommitIndex = last.index;
    this.#skippedSizeBytes += last.end - source.startOffset;
    this.#walker.open(source);
    this.#walker.moveTo(last.end - source.startOffset, last);
    return true;
  }

  async #enter(source: SegmentSource): Promise<ScanStop | null> {
    const { path, startOffset } = source;
    const { identity } = this.#options;
    const wanted = segmentHeaderAfter(
      this.table.tipAt(this.table.lastIndex),
      identity,
      startOffset,
    );
    const header = await this.#walker.enter(source);
    assert(header !== null, 'the source returns every byte');
    const { decoded, contradiction } = header;
    if (decoded.kind === 'header' && contradiction === null) {
      if (decoded.damagedCopies > 0) this.damagedHeaders.push(wanted);
      return null;
    }
    // A segment header follows from the log, so it can be rebuilt if the first entry continues the chain.
    if (this.#problemOf(await this.#walker.look()) === null) {
      this.damagedHeaders.push(wanted);
      return null;
    }
    const expected = `a segment header for ${identity.clusterId}/${identity.groupId} starting with entry ${wanted.startIndex}`;
    const stop = { path, position: 0, physicalOffset: startOffset, expected };
    if (decoded.kind === 'zero') return { ...stop, found: ZEROS };
    if (decoded.kind === 'damaged') return { ...stop, found: 'a damaged header' };
    return { ...stop, found: `another header: ${JSON.stringify(decoded.header)}` };
  }

  /** @returns null at the end of a full segment. */
  async #readEntries({ path, startOffset }: SegmentSource): Promise<ScanStop | null> {
    const walker = this.#walker;
    while (!walker.isAtSegmentEnd) {
      const finding = await walker.look();
      const found = this.#problemOf(finding);
      if (found !== null) {
        const { position } = walker;
        const expected = `entry ${this.table.lastIndex + 1}`;
        return { path, position, physicalOffset: advance(startOffset, position), expected, found };
      }
      assert(finding.kind === 'entry', 'only an entry has no problem');
      this.#accept(finding, path);
      walker.pass(finding);
      if (this.#index?.age(this.provenCommitIndex) === true) {
        await this.#index.locator.index.save();
        this.#entries = this.entries;
      }
      if (this.table.end >= this.#reportAt) this.#report();
    }
    return null;
  }

  #report(): void {
    const { base, cleanEnd, identity, segments, onProgress } = this.#options;
    const { end } = this.table;
    const lastEnd = cleanEnd ?? base.end + segments.length * identity.segmentSizeBytes;
    const doneBytes = end - base.end - this.#skippedSizeBytes;
    const leftBytes = lastEnd - end - (this.#index?.coveredSizeBytesFrom(end) ?? 0);
    onProgress?.(doneBytes, doneBytes + Math.max(0, leftBytes));
    this.#reportAt = end + SCAN_WINDOW_SIZE_BYTES;
  }

  /** @returns null for a good entry; otherwise what was found instead */
  #problemOf(finding: Finding): string | null {
    assert(finding.kind !== 'unreadable', 'the source returns every byte');
    switch (finding.kind) {
      case 'noEntry':
        return finding.isZero ? ZEROS : `bytes that are not an entry (${finding.problem})`;
      case 'misplaced':
        return finding.isAtItsOffset && finding.misfit !== null
          ? misfitText(finding.misfit)
          : finding.found;
      case 'entry': {
        if (finding.misfit !== null) return misfitText(finding.misfit);
        if (finding.damage === null) return null;
        const { kind } = finding.damage;
        const isInPayload = kind === 'badPayloadCrc' || kind === 'badPadding';
        if (isInPayload && this.#options.forgives?.(kind) === true) return null;
        return `the entry with a damaged body (${isInPayload ? kind : 'badPadding'})`;
      }
      default:
        return unreachable(finding);
    }
  }

  #accept({ header, bytes }: FoundEntry, path: string): void {
    const { desc } = header;
    if (desc.type === 'config') {
      const decoded = membershipsIn([{ desc, bytes }]);
      // The entry's checksums are valid, so it was written like this. Cutting it off as torn would mean guessing who votes.
      if (decoded.kind === 'problem') {
        const place = `${path} at byte ${this.#walker.position}`;
        throw new CorruptionError(`Cannot read the log, ${place}: ${decoded.problem}`);
      }
      this.memberships.push(...decoded.memberships);
    }
    (this.#index?.locator ?? this.table).append(desc, header.headerCrc, bytes);
    this.#entries.push(desc);
    if (header.leaderCommit > this.provenCommitIndex) this.provenCommitIndex = header.leaderCommit;
  }
}

function misfitText({ kind, found }: Misfit): string {
  return kind === 'chain' ? 'an entry that does not follow the one before it' : found;
}
