/**
 * Examines what lies after the last good entry of a log: normally zeros, after a crash an unfinished write, or good
 * entries cut off by damage. The ranges that are not zero, the valid headers and the runs of good entries are the
 * evidence for recovery.ts and for repair.
 */
import { advance, LogIndex, type PhysicalOffset } from '../../../base/units.ts';
import { type EntryHeader, storedSizeBytes } from '../../../protocol/log/entry-codec.ts';
import { membershipsIn } from '../../../protocol/log/membership-codec.ts';
import type { LoggedMembership } from '../../../raft/membership.ts';
import { SCAN_WINDOW_SIZE_BYTES } from '../limits.ts';
import { segmentStartOf } from '../segments/log-paths.ts';
import { endOfNonZero, indexOfNonZero, placesOfMagic } from '../walk/byte-search.ts';
import { examineEntry } from '../walk/examine-entry.ts';
import { SegmentReader } from '../walk/segment-reader.ts';
import { type Region, RegionList } from './region.ts';
import { type ScanOptions, sourceOf } from './scan-options.ts';

export interface Remains {
  /** Bytes that are not zero, one range per segment, in order. */
  readonly ranges: readonly ByteRange[];
  /** Furthest header that is good in itself and in its place; null when there is none. */
  readonly lastHeader: { readonly index: LogIndex; readonly physicalOffset: PhysicalOffset } | null;
  /** Highest leader commit that those headers state; 0 when there is none. */
  readonly provenCommitIndex: LogIndex;
  /** Runs of good entries, in order. Their relation to the log before them is not checked. */
  readonly regions: readonly Region[];
  /** The membership in the last good config entry among them. */
  readonly membership: LoggedMembership | null;
}

export interface ByteRange {
  readonly from: PhysicalOffset;
  /** The exclusive end. */
  readonly to: PhysicalOffset;
}

/** @returns null if there are only zeros from `from` on, to the end of the last segment or to the bound */
export async function scanRemains(
  options: ScanOptions,
  from: PhysicalOffset,
  zerosSizeBytesMax = Number.POSITIVE_INFINITY,
): Promise<Remains | null> {
  const { segmentSizeBytes } = options.identity;
  const search = new Search(segmentSizeBytes, zerosSizeBytesMax);
  for (const start of options.segments) {
    if (start < segmentStartOf(from, segmentSizeBytes)) continue;
    await search.examine(new SegmentReader(sourceOf(options, start)), Math.max(0, from - start));
  }
  const { ranges, lastHeader, provenCommitIndex, regions, membership } = search;
  if (ranges.length === 0) return null;
  return { ranges, lastHeader, provenCommitIndex, regions, membership };
}

class Search {
  readonly ranges: ByteRange[] = [];
  lastHeader: Remains['lastHeader'] = null;
  provenCommitIndex = LogIndex(0);
  membership: LoggedMembership | null = null;
  readonly #list: RegionList;
  readonly #zerosSizeBytesMax: number;
  /** Zeros since the last window that had anything else. */
  #zerosSizeBytes = 0;

  constructor(segmentSizeBytes: number, zerosSizeBytesMax: number) {
    this.#zerosSizeBytesMax = zerosSizeBytesMax;
    this.#list = new RegionList(segmentSizeBytes);
  }

  get regions(): readonly Region[] {
    return this.#list.regions;
  }

  /** Must be called in the order of the log: a run may continue in the next segment. */
  async examine(reader: SegmentReader, from: number): Promise<void> {
    const start = reader.startOffset;
    let firstAt: number | null = null;
    let endAt = 0;
    let position = from;
    while (position < reader.sizeBytes && this.#zerosSizeBytes < this.#zerosSizeBytesMax) {
      const sizeBytes = Math.min(SCAN_WINDOW_SIZE_BYTES, reader.sizeBytes - position);
      await reader.load(position, sizeBytes);
      const bytes = reader.bytes(position, sizeBytes);
      const first = indexOfNonZero(bytes);
      this.#zerosSizeBytes = first === null ? this.#zerosSizeBytes + sizeBytes : 0;
      if (first !== null) {
        firstAt ??= position + first;
        endAt = Math.max(endAt, position + endOfNonZero(bytes));
      }
      const windowAt = position;
      position += sizeBytes;
      // Skip what looks like a header inside a good entry: a message may contain anything.
      let passedAt = windowAt;
      for (const place of first === null ? [] : placesOfMagic(bytes)) {
        const at = windowAt + place;
        if (at < passedAt) continue;
        const entry = await this.#entryAt(reader, at);
        if (entry === null) continue;
        passedAt = at + entry.desc.sizeBytes;
        endAt = Math.max(endAt, at + storedSizeBytes(entry.desc));
      }
      position = Math.max(position, passedAt);
    }
    if (firstAt === null) return;
    this.ranges.push({ from: advance(start, firstAt), to: advance(start, endAt) });
  }

  /** @returns null when no entry that is good and in its place starts here */
  async #entryAt(reader: SegmentReader, position: number): Promise<EntryHeader | null> {
    const found = await examineEntry(reader, position, null);
    if (found.kind === 'noEntry' || found.kind === 'unreadable') return null;
    if (found.kind === 'misplaced' && !found.isAtItsOffset) return null;
    const { header } = found;
    const { desc } = header;
    this.lastHeader = { index: desc.index, physicalOffset: desc.physicalOffset };
    if (header.leaderCommit > this.provenCommitIndex) this.provenCommitIndex = header.leaderCommit;
    if (found.kind === 'misplaced' || found.damage !== null) return null;
    this.#list.add(header, found.bytes);
    if (desc.type === 'config') this.#rememberMembership(header, found.bytes);
    return header;
  }

  /** Only used to find peers. An invalid membership is reported later, when the log is read in order. */
  #rememberMembership({ desc }: EntryHeader, bytes: Uint8Array): void {
    const decoded = membershipsIn([{ desc, bytes }]);
    if (decoded.kind === 'problem') return;
    this.membership = decoded.memberships.at(-1) ?? this.membership;
  }
}
