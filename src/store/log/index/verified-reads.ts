/**
 * Reads any range of a segment and verifies every byte of it. A record has a checksum of its body only; its keys,
 * properties and position are covered by the checksum of its entry.
 *
 * Small spans are read whole. A large one is read whole once, to verify it and to compute a checksum for each
 * block. After that a reader pays for the blocks that it touches, not for up to 1 MiB of other topics' messages.
 */
import { crc32 } from '../../../base/crc32.ts';
import { CorruptionError } from '../../../base/errors.ts';
import { PhysicalOffset } from '../../../base/units.ts';
import type { EntryDesc } from '../../../raft/entry.ts';
import { VERIFIED_BLOCK_SIZE_BYTES as BLOCK_SIZE_BYTES, VERIFIED_ENTRIES_MAX } from '../limits.ts';
import type { ReadBytes } from '../segments/read-ahead.ts';
import type { EntryLocator, EntryRange } from './entry-locator.ts';

/** @throws CorruptionError unless the bytes have the headers of that span, and the payloads of its wanted entries */
type VerifyRange = (
  bytes: Uint8Array,
  span: EntryRange,
  isWanted: (entry: EntryDesc) => boolean,
) => void;

export class VerifiedReads {
  readonly #locator: EntryLocator;
  readonly #read: ReadBytes;
  readonly #verify: VerifyRange;
  /** Block checksums by the span's offset and last header checksum, oldest first. */
  readonly #blockCrcs = new Map<string, Promise<readonly number[]>>();
  /** Large spans are loaded one at a time, so that many scattered reads need the memory of one. */
  #loading: Promise<unknown> = Promise.resolve();

  constructor(locator: EntryLocator, read: ReadBytes, verify: VerifyRange) {
    this.#locator = locator;
    this.#read = read;
    this.#verify = verify;
  }

  /** @throws CorruptionError when an entry that the range touches is damaged, or gone */
  async read(offset: PhysicalOffset, sizeBytes: number): Promise<Uint8Array> {
    const wantedEnd = offset + sizeBytes;
    const spans = await this.#locator.spans({ offset }, (next) => next.offset < wantedEnd);
    const [first, last] = [spans[0], spans.at(-1)];
    if (first === undefined || last === undefined || last.last.end < wantedEnd) {
      throw new CorruptionError(`No entry holds physical offset ${offset}`);
    }
    const start = PhysicalOffset(offset - ((offset - first.offset) % BLOCK_SIZE_BYTES));
    const blockCount = Math.ceil((wantedEnd - last.offset) / BLOCK_SIZE_BYTES);
    // A range may end inside a filler, of which only the header is stored. The result is shorter then.
    const end = last.offset + Math.min(blockCount * BLOCK_SIZE_BYTES, last.sizeBytes);
    const bytes = await this.#read(start, end - start);
    const isTouched = (entry: EntryDesc): boolean =>
      entry.physicalOffset < wantedEnd && entry.physicalOffset + entry.sizeBytes > offset;
    for (const span of spans) {
      const from = Math.max(start, span.offset);
      const part = bytes.subarray(from - start, span.offset + span.sizeBytes - start);
      if (part.length === span.sizeBytes) this.#verify(part, span, isTouched);
      else await this.#verifyBlocks(part, span, (from - span.offset) / BLOCK_SIZE_BYTES);
    }
    return bytes.subarray(offset - start, wantedEnd - start);
  }

  async #verifyBlocks(part: Uint8Array, span: EntryRange, firstBlock: number): Promise<void> {
    const wanted = await this.#blockCrcsOf(span);
    if (blockCrcsIn(part).every((crc, i) => crc === wanted[firstBlock + i])) return;
    throw new CorruptionError(
      `Cannot read entry ${span.before.index + 1} (physical offset ${span.offset}): a block has a wrong checksum`,
    );
  }

  #blockCrcsOf(span: EntryRange): Promise<readonly number[]> {
    const key = `${span.offset} ${span.last.headerCrc}`;
    const known = this.#blockCrcs.get(key);
    if (known !== undefined) return known;
    const loaded = this.#loading.then(async () => {
      const bytes = await this.#read(span.offset, span.sizeBytes);
      this.#verify(bytes, span, () => true);
      return blockCrcsIn(bytes);
    });
    // The caller gets the error. The next read tries again.
    this.#loading = loaded.catch(() => this.#blockCrcs.delete(key));
    const [oldest] = this.#blockCrcs.size >= VERIFIED_ENTRIES_MAX ? this.#blockCrcs.keys() : [];
    if (oldest !== undefined) this.#blockCrcs.delete(oldest);
    this.#blockCrcs.set(key, loaded);
    return loaded;
  }
}

function blockCrcsIn(bytes: Uint8Array): readonly number[] {
  const crcs: number[] = [];
  for (let at = 0; at < bytes.length; at += BLOCK_SIZE_BYTES) {
    crcs.push(crc32(bytes.subarray(at, at + BLOCK_SIZE_BYTES)));
  }
  return crcs;
}
