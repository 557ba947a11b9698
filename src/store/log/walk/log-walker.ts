/**
 * The one walker of the log. It reads segments in bounded windows, checks segment headers, entries and the
 * chain, and reports what it finds. It changes nothing and decides nothing: the start-up scan stops at the
 * first damage, inspection searches on behind it, a backup is refused, and the scrubber compares with memory.
 *
 *     const walker = new LogWalker(names, before);
 *     for (const source of segments) {
 *       const header = await walker.enter(source);
 *       while (!walker.isAtSegmentEnd) {
 *         const finding = await walker.look();
 *         // then pass(), search() or moveTo()
 *       }
 *     }
 *
 * A walk may start at any segment, given the entry before it.
 */
import { assert } from '../../../base/assert.ts';
import { LogIndex, type PhysicalOffset } from '../../../base/units.ts';
import { SEGMENT_HEADER_SIZE_BYTES } from '../../../raft/entry.ts';
import {
  decodeSegmentHeader,
  type LogNames,
  type SegmentHeader,
  type SegmentHeaderResult,
} from '../segments/segment.ts';
import { type SearchResult, searchEntry } from './entry-search.ts';
import {
  examineEntry,
  type Finding,
  type FoundEntry,
  hex32,
  type Predecessor,
} from './examine-entry.ts';
import { SegmentReader } from './segment-reader.ts';
import type { SegmentSource } from './segment-source.ts';

export interface FoundSegmentHeader {
  readonly bytes: Uint8Array;
  readonly decoded: SegmentHeaderResult;
  /** Set if the header is valid, but belongs to another log, another offset or another predecessor. */
  readonly contradiction: { readonly expected: string; readonly found: string } | null;
}

export class LogWalker {
  readonly #names: LogNames;
  #before: Predecessor;
  #reader: SegmentReader | null = null;
  #position = 0;

  /** @param before the entry that precedes the first one of the walk */
  constructor(names: LogNames, before: Predecessor) {
    this.#names = names;
    this.#before = before;
  }

  /** What the next entry must follow. */
  get before(): Predecessor {
    return this.#before;
  }

  /** Position of the next entry in the current segment. */
  get position(): number {
    return this.#position;
  }

  get isAtSegmentEnd(): boolean {
    return this.#position >= this.#current.sizeBytes;
  }

  /** Moves to the first entry of a segment, without reading anything. */
  open(source: SegmentSource): void {
    this.#reader = new SegmentReader(source);
    this.#position = SEGMENT_HEADER_SIZE_BYTES;
  }

  /** Opens a segment and checks its header. @returns null if the header cannot be read */
  async enter(source: SegmentSource): Promise<FoundSegmentHeader | null> {
    this.open(source);
    if (!(await this.#current.load(0, SEGMENT_HEADER_SIZE_BYTES))) return null;
    const bytes = this.#current.bytes(0, SEGMENT_HEADER_SIZE_BYTES);
    const decoded = decodeSegmentHeader(bytes);
    const contradiction =
      decoded.kind === 'header' ? this.#contradictionOf(decoded.header, source.startOffset) : null;
    return { bytes, decoded, contradiction };
  }

  /** Checks the next entry, without moving on. */
  look(): Promise<Finding> {
    return examineEntry(this.#current, this.#position, this.#before);
  }

  /** Moves past the entry that `look` found. It becomes the predecessor, even if it is damaged. */
  pass({ header: { desc, headerCrc } }: FoundEntry): void {
    this.#before = { index: desc.index, term: desc.term, headerCrc };
    this.#position += desc.sizeBytes;
  }

  /** Continues at an entry whose position and predecessor are known from elsewhere. */
  moveTo(position: number, before: Predecessor): void {
    this.#position = position;
    this.#before = before;
  }

  /** Call this after lost entries: the next entry needs a higher index, but its chain cannot be checked. */
  breakChain(): void {
    this.#before = { ...this.#before, headerCrc: null };
  }

  /** Moves to the next valid header at or after `from`; to the end of the segment if there is none. */
  async search(from: number, onAdvance: (position: number) => void): Promise<SearchResult> {
    const reader = this.#current;
    const result = await searchEntry({ reader, from, after: this.#before, onAdvance });
    this.#position = result.at ?? reader.sizeBytes;
    return result;
  }

  get #current(): SegmentReader {
    assert(this.#reader !== null, 'a segment is open');
    return this.#reader;
  }

  #contradictionOf(
    header: SegmentHeader,
    startOffset: PhysicalOffset,
  ): FoundSegmentHeader['contradiction'] {
    const before = this.#before;
    const { clusterId, groupId, segmentSizeBytes } = this.#names;
    const own = [
      ['cluster', header.clusterId, clusterId],
      ['group', header.groupId, groupId],
      ['segment size', header.segmentSizeBytes, segmentSizeBytes],
      ['start offset', header.startOffset, startOffset],
    ] as const;
    const chain = [
      ['first entry', header.startIndex, before.index + 1],
      ['term before', header.prevTerm, before.term],
      ['CRC before', hex32(header.prevHeaderCrc), hex32(before.headerCrc ?? 0)],
    ] as const;
    const facts = before.headerCrc === null ? own : [...own, ...chain];
    const wrong = facts.filter(([, found, expected]) => found !== expected);
    if (wrong.length === 0) return null;
    return {
      expected: wrong.map(([name, , expected]) => `${name} ${expected}`).join(', '),
      found: wrong.map(([name, found]) => `${name} ${found}`).join(', '),
    };
  }
}

/** The entry before a segment, as its header names it. */
export function predecessorOf(header: SegmentHeader): Predecessor {
  return {
    index: LogIndex(header.startIndex - 1),
    term: header.prevTerm,
    headerCrc: header.prevHeaderCrc,
  };
}
