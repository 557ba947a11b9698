/**
 * The sparse index of one segment, from its start to some entry. Its pages of marks stay in memory until the segment
 * is indexed to its end and the file is written; after that only the head does.
 */
import { assert } from '../../../base/assert.ts';
import type { LogIndex, PhysicalOffset, Term } from '../../../base/units.ts';
import { type Disk, DiskError } from '../../../io/disk.ts';
import type { EntryId } from '../../../raft/entry.ts';
import type { Tip } from '../commit-log.ts';
import { INDEX_HEAD_READ_SIZE_BYTES, INDEX_HEAD_SIZE_BYTES_MAX } from '../limits.ts';
import {
  type ConfigPayload,
  decodeHead,
  decodePage,
  encodeIndex,
  headSizeBytesIn,
  type IndexHead,
} from './index-file.ts';
import { isSameMark, type Mark, Marks } from './marks.ts';

/** The entries from the end of the index to a new mark. */
export interface IndexedRange extends Omit<IndexHead, 'before' | 'fences'> {}

export interface IndexFile {
  readonly disk: Pick<Disk, 'read' | 'writeFile'>;
  readonly path: string;
  readonly segmentSizeBytes: number;
}

export class SegmentIndex implements IndexHead {
  readonly before: Tip;
  readonly termStarts: EntryId[];
  readonly configs: ConfigPayload[];
  readonly fences: Marks;
  readonly #file: IndexFile;
  #last: Mark;
  #fillerSizeBytes: number;
  /** The pages of marks; null if they are only in the file. */
  #pages: Marks[] | null = [];
  #pageBounds: readonly number[] = [];
  #savedEnd: PhysicalOffset;

  private constructor(file: IndexFile, head: IndexHead) {
    this.#file = file;
    this.before = head.before;
    this.termStarts = [...head.termStarts];
    this.configs = [...head.configs];
    this.fences = head.fences;
    this.#last = head.last;
    this.#fillerSizeBytes = head.fillerSizeBytes;
    this.#savedEnd = head.last.end;
  }

  static empty(file: IndexFile, before: Tip): SegmentIndex {
    const nothing = { fillerSizeBytes: 0, termStarts: [], configs: [], fences: new Marks() };
    return new SegmentIndex(file, { ...nothing, before, last: before });
  }

  /** @returns null if the file is damaged or unreadable */
  static async read(file: IndexFile): Promise<SegmentIndex | null> {
    let bytes = await readOrNothing(file, 0, INDEX_HEAD_READ_SIZE_BYTES);
    const sizeBytes = Math.min(headSizeBytesIn(bytes), INDEX_HEAD_SIZE_BYTES_MAX);
    if (sizeBytes > bytes.length) bytes = await readOrNothing(file, 0, sizeBytes);
    const head = decodeHead(bytes);
    if (head === null) return null;
    const index = new SegmentIndex(file, head);
    index.#pageBounds = head.pageBounds;
    index.#pages = null;
    if (index.isComplete) return index;
    // An incomplete index will grow and be written again, so its pages are loaded.
    const pages: Marks[] = [];
    while (pages.length < head.fences.count) {
      const page = await index.readPage(pages.length);
      if (page === null) return null;
      pages.push(page);
    }
    index.#pages = pages;
    return index;
  }

  get path(): string {
    return this.#file.path;
  }

  get startOffset(): PhysicalOffset {
    return this.before.end;
  }

  get last(): Tip {
    return this.tipOf(this.#last);
  }

  get fillerSizeBytes(): number {
    return this.#fillerSizeBytes;
  }

  get isComplete(): boolean {
    return this.#last.end - this.before.end === this.#file.segmentSizeBytes;
  }

  /** Bytes of the segment that are indexed in memory only. */
  get unsavedSizeBytes(): number {
    return this.#last.end - this.#savedEnd;
  }

  termAt(index: LogIndex): Term {
    return this.termStarts.findLast((start) => start.index <= index)?.term ?? this.before.term;
  }

  tipOf({ index, end, headerCrc }: Mark): Tip {
    return { index, end, term: this.termAt(index), headerCrc };
  }

  /** @param pageSpanSizeBytes a page that covers this much of the segment is full */
  add(span: IndexedRange, pageSpanSizeBytes: number): void {
    const pages = this.#pages;
    assert(pages !== null, 'a growing index has its pages');
    assert(!this.isComplete, 'only an incomplete index grows');
    let page = pages.at(-1);
    if (page === undefined || this.#last.end - page.at(0).end >= pageSpanSizeBytes) {
      page = new Marks(this.#last);
      pages.push(page);
      this.fences.push(this.#last);
    }
    page.push(span.last);
    this.#last = span.last;
    this.#fillerSizeBytes = span.fillerSizeBytes;
    this.termStarts.push(...span.termStarts);
    this.configs.push(...span.configs);
  }

  /** Replaces the file atomically. */
  async save(): Promise<void> {
    assert(this.#pages !== null, 'the pages of an unsaved index are in memory');
    const [{ end }, { isComplete }] = [this.#last, this];
    const { bytes, pageBounds } = encodeIndex(this, this.#pages);
    await this.#file.disk.writeFile(this.path, bytes);
    this.#savedEnd = end;
    this.#pageBounds = pageBounds;
    if (isComplete) this.#pages = null;
  }

  pageInMemory(number: number): Marks | null {
    return this.#pages?.[number] ?? null;
  }

  /** The first and last mark of a page, taken from the head. They can replace the page at the cost of one long read. */
  endsOfPage(number: number): Marks {
    const { fences } = this;
    const last = number + 1 < fences.count ? fences.at(number + 1) : this.#last;
    return new Marks(fences.at(number), last);
  }

  /** @returns null if the page is damaged or unreadable */
  async readPage(number: number): Promise<Marks | null> {
    const [from = 0, to = 0] = this.#pageBounds.slice(number, number + 2);
    const page = decodePage(await readOrNothing(this.#file, from, to - from), this.before);
    if (page === null) return null;
    const ends = this.endsOfPage(number);
    const fits =
      isSameMark(page.at(0), ends.at(0)) && isSameMark(page.at(page.count - 1), ends.at(1));
    return fits ? page : null;
  }
}

/** An index can be rebuilt, so a lost sector or a lost file is the same as a wrong checksum. */
async function readOrNothing(
  { disk, path }: IndexFile,
  position: number,
  sizeBytes: number,
): Promise<Uint8Array> {
  try {
    return await disk.read(path, position, sizeBytes);
  } catch (error) {
    const isLost = error instanceof DiskError && (error.code === 'EIO' || error.code === 'ENOENT');
    if (isLost) return new Uint8Array(0);
    throw error;
  }
}
