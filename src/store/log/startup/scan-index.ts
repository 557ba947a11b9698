/**
 * The sparse index during the start-up scan: stored indexes let the scan skip their entries, and scanned entries are
 * indexed as it goes. So a directory without index files is indexed once, and an interrupted start keeps its work.
 *
 * A stored index counts only if it continues the log before it, and if an entry on the disk continues it. Header CRCs
 * chain, so that one entry proves that all indexes before it describe this log.
 */
import { LogIndex, type PhysicalOffset } from '../../../base/units.ts';
import { decodeMembership } from '../../../protocol/log/membership-codec.ts';
import type { LoggedMembership } from '../../../raft/membership.ts';
import type { Tip } from '../commit-log.ts';
import { EntryLocator } from '../index/entry-locator.ts';
import { isSameMark } from '../index/marks.ts';
import { SegmentIndex } from '../index/segment-index.ts';
import type { SparseIndexParts } from '../index/sparse-index.ts';
import type { LogPaths } from '../segments/log-paths.ts';
import type { StoreDirectory } from './store-directory.ts';

export interface ScanIndexOptions {
  readonly parts: SparseIndexParts;
  readonly paths: LogPaths;
  readonly base: Tip;
  /** Entries up to here are known to be on the device, and not only in the page cache. */
  readonly durableIndex: LogIndex;
  /** A repair may have written anywhere after the first scanned entry, so all of that is read (repair-mark.ts). */
  readonly isDoubted: boolean;
  /** See store-rules.ts. */
  readonly rules: { readonly trustsIndexAlone: () => boolean };
}

export class ScanIndex {
  readonly #options: ScanIndexOptions;
  /** The stored indexes, by start offset. */
  readonly #stored: Map<PhysicalOffset, SegmentIndex>;
  #locator: EntryLocator;

  private constructor(options: ScanIndexOptions, stored: Map<PhysicalOffset, SegmentIndex>) {
    this.#options = options;
    this.#stored = stored;
    this.#locator = new EntryLocator(options.parts, options.paths, options.base);
  }

  /** Reads the heads of the index files. The index of a missing or short segment is ignored. */
  static async read(
    options: ScanIndexOptions,
    { segments, shortages, indexFiles }: StoreDirectory,
  ): Promise<ScanIndex> {
    const { disk, segmentSizeBytes } = options.parts;
    const stored = new Map<PhysicalOffset, SegmentIndex>();
    for (const start of segments) {
      const path = options.paths.index(start);
      if (!indexFiles.has(path) || shortages.has(start)) continue;
      const segment = await SegmentIndex.read({ disk, path, segmentSizeBytes });
      if (segment?.startOffset === start) stored.set(start, segment);
    }
    return new ScanIndex(options, stored);
  }

  get locator(): EntryLocator {
    return this.#locator;
  }

  /** The bytes from this offset on that stored indexes cover. */
  coveredSizeBytesFrom(offset: PhysicalOffset): number {
    const later = [...this.#stored.values()].filter(({ startOffset }) => startOffset >= offset);
    return later.reduce((sum, { before, last }) => sum + last.end - before.end, 0);
  }

  /**
   * Takes over the stored index of the segment that comes next.
   * @returns the memberships in its config entries; null if the segment must be scanned from its start
   */
  adopt(start: PhysicalOffset): readonly LoggedMembership[] | null {
    const { table } = this.#locator;
    const segment = this.#stored.get(start);
    if (segment === undefined || !isSameMark(segment.before, table.tipAt(table.lastIndex))) {
      return null;
    }
    if (this.#options.isDoubted && table.has(table.lastIndex)) return null;
    const memberships: LoggedMembership[] = [];
    for (const { index, payload } of segment.configs) {
      const decoded = decodeMembership(payload);
      if (decoded.kind === 'problem') return null;
      memberships.push({ index, membership: decoded.membership });
    }
    this.#locator.adopt(segment);
    return memberships;
  }

  /** @returns whether the index should be saved now */
  age(provenCommitIndex: LogIndex): boolean {
    return this.#locator.age(LogIndex(Math.min(provenCommitIndex, this.#options.durableIndex)));
  }

  /**
   * Called when the scan has stopped. If no entry continued the last adopted index, that index is dropped.
   * @returns whether the scan must begin again
   */
  dropUnconfirmed(): boolean {
    const { parts, paths, base, rules } = this.#options;
    const { table, index } = this.#locator;
    const last = index.segments.at(-1);
    if (last === undefined || table.has(table.lastIndex) || rules.trustsIndexAlone()) return false;
    this.#stored.delete(last.startOffset);
    this.#locator = new EntryLocator(parts, paths, base);
    return true;
  }
}
