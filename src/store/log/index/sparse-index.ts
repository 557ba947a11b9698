/**
 * The indexes of the segments that hold old entries, and their files (ADR-21). Old entries are committed and durable,
 * so an index only grows, until its segment is removed.
 *
 * Files are written in the background, one at a time. Without room on the disk an index stays in memory, and the next
 * save tries again: a missing file only makes a start read more.
 */
import { LruCache } from '../../../base/lru-cache.ts';
import type { LogIndex, PhysicalOffset, Term } from '../../../base/units.ts';
import { type Disk, isOutOfSpace } from '../../../io/disk.ts';
import type { Tip } from '../commit-log.ts';
import { INDEX_PAGES_CACHED_MAX, type IndexSizes } from '../limits.ts';
import type { LogPaths } from '../segments/log-paths.ts';
import { type EntryPlace, lastBefore, type Marks } from './marks.ts';
import { type IndexedRange, SegmentIndex } from './segment-index.ts';

export interface SparseIndexParts {
  readonly disk: Pick<Disk, 'read' | 'writeFile' | 'remove'>;
  readonly segmentSizeBytes: number;
  readonly sizes: IndexSizes;
  /** Called once for each damaged file that a read finds. */
  readonly onDamage: (path: string) => void;
}

export class SparseIndex {
  readonly #parts: SparseIndexParts;
  #paths: LogPaths;
  #base: Tip;
  /** The segment indexes, contiguous from the base. All but the last are complete. */
  #segments: SegmentIndex[] = [];
  readonly #unsaved = new Set<SegmentIndex>();
  /** Start offsets of the segments that the next start must scan. */
  readonly #distrusted = new Set<PhysicalOffset>();
  /** Cached pages, by the offset at which each begins. */
  readonly #pages = new LruCache<number, Promise<Marks>>(INDEX_PAGES_CACHED_MAX);
  /** Bytes indexed since the last save began. */
  #addedSizeBytes = 0;
  #work: Promise<unknown> = Promise.resolve();

  constructor(parts: SparseIndexParts, paths: LogPaths, base: Tip) {
    this.#parts = parts;
    this.#paths = paths;
    this.#base = base;
  }

  /** The entry before the first one of the log. */
  get base(): Tip {
    return this.#base;
  }

  get segments(): readonly SegmentIndex[] {
    return this.#segments;
  }

  /** Continues with an index that was read from its file. */
  adopt(segment: SegmentIndex): void {
    this.#segments.push(segment);
  }

  /**
   * @param before the last entry that is indexed so far, or the base
   * @returns whether it is time to `save`
   */
  add(before: Tip, span: IndexedRange): boolean {
    const { disk, segmentSizeBytes, sizes } = this.#parts;
    let segment = this.#segments.at(-1);
    if (segment === undefined || segment.isComplete) {
      const path = this.#paths.index(before.end);
      segment = SegmentIndex.empty({ disk, path, segmentSizeBytes }, before);
      this.#segments.push(segment);
    }
    segment.add(span, sizes.pageSpanSizeBytes);
    this.#unsaved.add(segment);
    this.#addedSizeBytes += span.last.end - before.end;
    return segment.isComplete || this.#addedSizeBytes >= sizes.saveStepSizeBytes;
  }

  /** Requires an old entry. */
  segmentAt(place: EntryPlace): SegmentIndex {
    const segments = this.#segments;
    return segments[lastBefore(place, segments.length, (at) => segments[at]!.before)]!; // in range
  }

  /** Requires an old entry. */
  termAt(index: LogIndex): Term {
    return this.segmentAt({ index }).termAt(index);
  }

  /** The page of marks around an old entry of the segment. */
  async pageAt(segment: SegmentIndex, place: EntryPlace): Promise<Marks> {
    const number = segment.fences.lastBefore(place);
    const key = segment.fences.at(number).end;
    const known = segment.pageInMemory(number) ?? this.#pages.get(key);
    if (known !== undefined) return known;
    const loading = this.#load(segment, number);
    this.#pages.set(key, loading);
    // The caller gets the error. The next read tries again.
    loading.catch(() => this.#pages.delete(key));
    return loading;
  }

  /** Writes the indexes that have grown. @throws DiskError, unless the disk is merely full */
  save(): Promise<void> {
    this.#addedSizeBytes = 0;
    if (this.#unsaved.size === 0) return this.idle();
    return this.#enqueue(async () => {
      for (const segment of [...this.#unsaved]) {
        // The segment may have been compacted while an earlier file was written.
        if (!this.#unsaved.has(segment) || this.#distrusted.has(segment.startOffset)) continue;
        try {
          await segment.save();
        } catch (error) {
          if (isOutOfSpace(error)) return;
          throw error;
        }
        if (segment.unsavedSizeBytes === 0) this.#unsaved.delete(segment);
      }
    });
  }

  distrust(startOffset: PhysicalOffset): void {
    this.#distrusted.add(startOffset);
  }

  /** Removes the files of distrusted segments. Reads of these segments are slow afterwards. */
  removeDistrusted(): Promise<void> {
    return this.#remove([...this.#distrusted].map((start) => this.#paths.index(start)));
  }

  /** Forgets the segments up to the new base at once. Resolves when their files are gone. */
  compactTo(base: Tip): Promise<void> {
    const gone = this.#segments.filter(({ startOffset }) => startOffset < base.end);
    this.#segments = this.#segments.slice(gone.length);
    this.#base = base;
    for (const segment of gone) {
      this.#unsaved.delete(segment);
      this.#distrusted.delete(segment.startOffset);
    }
    return this.#remove(gone.map(({ path }) => path));
  }

  /** Starts the index of another log. The old files are removed with their directory, once `idle` resolves. */
  resetTo(base: Tip, paths: LogPaths): void {
    this.#base = base;
    this.#paths = paths;
    this.#segments = [];
    this.#unsaved.clear();
    this.#distrusted.clear();
    this.#pages.clear();
  }

  /** Resolves when no file is being written or removed. */
  async idle(): Promise<void> {
    await this.#work;
  }

  async #load(segment: SegmentIndex, number: number): Promise<Marks> {
    const page = await segment.readPage(number);
    if (page !== null) return page;
    if (this.#segments.includes(segment) && !this.#distrusted.has(segment.startOffset)) {
      this.distrust(segment.startOffset);
      this.#parts.onDamage(segment.path);
    }
    return segment.endsOfPage(number);
  }

  async #remove(paths: readonly string[]): Promise<void> {
    if (paths.length === 0) return;
    await this.#enqueue(async () => {
      for (const path of paths) await this.#parts.disk.remove(path);
    });
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    const done = this.#work.then(work);
    // The caller gets the error.
    this.#work = done.catch(() => {});
    return done;
  }
}
