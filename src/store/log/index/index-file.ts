/**
 * The index of one segment as bytes: docs/format/segment-index.md.
 *
 *     | head | page | page | ...
 *
 * A start reads the head only. The file is derived from its segment, so anything wrong with it means "no index".
 */
import { ByteBuilder } from '../../../base/byte-builder.ts';
import { concatBytes, tryReadU64, viewOf } from '../../../base/bytes.ts';
import { crc32, crc32OfRange } from '../../../base/crc32.ts';
import { advance, LogIndex, PhysicalOffset, Term } from '../../../base/units.ts';
import type { EntryId } from '../../../raft/entry.ts';
import type { Tip } from '../commit-log.ts';
import { type Mark, Marks } from './marks.ts';

/** `MQLX` */
const INDEX_MAGIC = 0x4d514c58;
const INDEX_FORMAT_VERSION = 1;

const CRC_AT = 4;
const VERSION_AT = 8;
const HEAD_SIZE_AT = 12;
const BODY_AT = 16;
const CRC_SIZE_BYTES = 4;
const MARK_SIZE_BYTES = 12;

/** The payload of a config entry. */
export interface ConfigPayload {
  readonly index: LogIndex;
  readonly payload: Uint8Array;
}

export interface IndexHead {
  /** The entry before the segment. */
  readonly before: Tip;
  /** The last indexed entry. */
  readonly last: Mark;
  /** The size of the last indexed entry if it is a filler; otherwise 0. */
  readonly fillerSizeBytes: number;
  readonly termStarts: readonly EntryId[];
  readonly configs: readonly ConfigPayload[];
  /** The first mark of each page. A page ends with the first mark of the next one, or with `last`. */
  readonly fences: Marks;
}

export interface StoredHead extends IndexHead {
  /** Where each page starts in the file, and where the last one ends. */
  readonly pageBounds: readonly number[];
}

export function encodeIndex(
  head: IndexHead,
  pages: readonly Marks[],
): { readonly bytes: Uint8Array; readonly pageBounds: readonly number[] } {
  const { before, last, termStarts, configs, fences } = head;
  const out = new ByteBuilder();
  out.u32(INDEX_MAGIC).u32(0).u32(INDEX_FORMAT_VERSION).u32(0);
  out.u64(before.index).u64(before.term).u64(before.end).u32(before.headerCrc);
  writeMark(out, last, before).u32(head.fillerSizeBytes).u32(termStarts.length);
  for (const { index, term } of termStarts) out.u64(index).u64(term);
  out.u32(configs.length);
  for (const { index, payload } of configs) out.u64(index).u32(payload.length).append(payload);
  out.u32(pages.length);
  for (const [number, page] of pages.entries()) {
    writeMark(out, fences.at(number), before).u32(page.count);
  }
  out.view.setUint32(HEAD_SIZE_AT, out.length);
  out.view.setUint32(CRC_AT, crc32OfRange(out.bytes, VERSION_AT, out.length));
  const parts: Uint8Array[] = [out.take()];
  for (const page of pages) {
    for (let at = 0; at < page.count; at++) writeMark(out, page.at(at), before);
    parts.push(out.u32(crc32OfRange(out.bytes, 0, out.length)).take());
  }
  let sizeBytes = 0;
  const pageBounds = parts.map((part) => {
    sizeBytes += part.length;
    return sizeBytes;
  });
  return { bytes: concatBytes(parts), pageBounds };
}

/** @param start the first bytes of a file. @returns 0 if they are not the start of an index of this version */
export function headSizeBytesIn(start: Uint8Array): number {
  if (start.length < BODY_AT) return 0;
  const view = viewOf(start);
  const isIndex =
    view.getUint32(0) === INDEX_MAGIC && view.getUint32(VERSION_AT) === INDEX_FORMAT_VERSION;
  return isIndex ? view.getUint32(HEAD_SIZE_AT) : 0;
}

/** @returns null unless the bytes begin with an intact head */
export function decodeHead(bytes: Uint8Array): StoredHead | null {
  const sizeBytes = headSizeBytesIn(bytes);
  if (sizeBytes < BODY_AT || sizeBytes > bytes.length) return null;
  if (viewOf(bytes).getUint32(CRC_AT) !== crc32OfRange(bytes, VERSION_AT, sizeBytes)) return null;
  const from = new Cursor(bytes.subarray(BODY_AT, sizeBytes));
  const [index, term, end] = [LogIndex(from.u64()), Term(from.u64()), PhysicalOffset(from.u64())];
  const before = { index, term, end, headerCrc: from.u32() };
  const last = from.mark(before);
  const fillerSizeBytes = from.u32();
  const termStarts = from.list(() => ({ index: LogIndex(from.u64()), term: Term(from.u64()) }));
  const configs = from.list(() => ({ index: LogIndex(from.u64()), payload: from.sized() }));
  const fences = new Marks();
  let pageAt = sizeBytes;
  const pageEnds = from.list(() => {
    fences.push(from.mark(before));
    pageAt += from.u32() * MARK_SIZE_BYTES + CRC_SIZE_BYTES;
    return pageAt;
  });
  if (!from.hasReadAll || fences.count === 0) return null;
  const pageBounds = [sizeBytes, ...pageEnds];
  return { before, last, fillerSizeBytes, termStarts, configs, fences, pageBounds };
}

/** @returns null unless the bytes are exactly one intact page */
export function decodePage(bytes: Uint8Array, before: Mark): Marks | null {
  const marks = bytes.subarray(0, -CRC_SIZE_BYTES);
  if (marks.length === 0 || marks.length % MARK_SIZE_BYTES !== 0) return null;
  if (viewOf(bytes).getUint32(marks.length) !== crc32(marks)) return null;
  const from = new Cursor(marks);
  const page = new Marks();
  while (!from.hasReadAll) page.push(from.mark(before));
  return page;
}

/** Writes the mark relative to the entry before the segment, so that 32 bits are enough. */
function writeMark(out: ByteBuilder, mark: Mark, before: Mark): ByteBuilder {
  return out
    .u32(mark.index - before.index)
    .u32(mark.end - before.end)
    .u32(mark.headerCrc);
}

/** Reads zeros past the end, so that the caller needs to check only once. */
class Cursor {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#view = viewOf(bytes);
  }

  get hasReadAll(): boolean {
    return this.#at === this.#bytes.length;
  }

  u32(): number {
    return this.#skip(4) ? this.#view.getUint32(this.#at - 4) : 0;
  }

  u64(): number {
    return this.#skip(8) ? (tryReadU64(this.#view, this.#at - 8) ?? 0) : 0;
  }

  /** A copy of as many bytes as a u32 announces. */
  sized(): Uint8Array {
    const sizeBytes = this.u32();
    this.#skip(sizeBytes);
    return Uint8Array.from(this.#bytes.subarray(this.#at - sizeBytes, this.#at));
  }

  mark(before: Mark): Mark {
    const [index, end] = [advance(before.index, this.u32()), advance(before.end, this.u32())];
    return { index, end, headerCrc: this.u32() };
  }

  list<T>(item: () => T): T[] {
    const count = this.u32();
    const items: T[] = [];
    while (items.length < count && this.#at <= this.#bytes.length) items.push(item());
    return items;
  }

  #skip(sizeBytes: number): boolean {
    this.#at += sizeBytes;
    return this.#at <= this.#bytes.length;
  }
}
