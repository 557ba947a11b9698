/**
 * Repairs an open log, one block at a time. The contract is log-repairs.ts.
 *
 * Invariants:
 * - Only bytes that the known chain proves are written, at their own place. So a crash at any step leaves the old
 *   damage or less, and the log never gets shorter.
 * - A write is handed to the log writer only while the log holds its entries. A later cut is queued behind it.
 * - No file is removed while a write to it is under way.
 *
 * Not here: when to repair, and from whom (replica/repair/live-repair.ts).
 */
import { CorruptionError } from '../../../base/errors.ts';
import { advance, LogIndex, PhysicalOffset } from '../../../base/units.ts';
import { BATCH_WRITES_MAX, type Disk, isOutOfSpace, type LogWriter } from '../../../io/disk.ts';
import { EntriesGone, type StoredEntry } from '../commit-log.ts';
import { RESTORE_BLOCK_SIZE_BYTES as BLOCK, QUARANTINE_SIZE_BYTES_MAX } from '../limits.ts';
import type { LogRange } from '../log-on-disk.ts';
import {
  DamagedEntries,
  type DamagedReadListener,
  type EntrySupplier,
  type LogRepairs,
  type Restoration,
  type Unrestored,
} from '../log-repairs.ts';
import {
  rangeOf,
  type Stretch,
  type StretchParts,
  stretchOf,
  stretchOver,
} from '../scrub/stretch.ts';
import { KEEP_FREE_SIZE_BYTES } from '../segments/disk-space.ts';
import { segmentStartOf } from '../segments/log-paths.ts';
import type { StoreRules } from '../store-rules.ts';
import { isZero } from '../walk/byte-search.ts';
import { fromDevice } from './repair-mark.ts';
import { copyOf, entriesIn, type Piece, rewriteOf, type StretchCopy } from './stretch-copy.ts';
import { type Proof, StretchProver } from './stretch-proof.ts';

export interface RepairInPlaceParts extends StretchParts {
  readonly disk: Disk;
  readonly writer: LogWriter;
  readonly rules: StoreRules;
  /** Entries up to this index have been removed. */
  readonly baseIndex: () => LogIndex;
  readonly commitIndex: () => LogIndex;
  /** Runs work while no file of the log is removed. @returns null if the log has closed or failed */
  readonly holdingFiles: <T>(work: () => Promise<T>) => Promise<T | null>;
  /** Drops what was read ahead. */
  readonly onRestored: () => void;
}

/** The entries or the bytes that a failed read asked for. */
export type ReadPlace =
  | { readonly from: LogIndex; readonly to: LogIndex; readonly sizeBytesMax: number }
  | { readonly physicalOffset: PhysicalOffset; readonly sizeBytes: number };

const NOTHING_TO_DO: Restoration = { restored: null, left: null };

export class RepairInPlace implements LogRepairs {
  readonly #parts: RepairInPlaceParts;
  #listener: DamagedReadListener = async () => {};
  #quarantineRoomBytes = QUARANTINE_SIZE_BYTES_MAX;

  constructor(parts: RepairInPlaceParts) {
    this.#parts = parts;
  }

  onDamagedRead(listener: DamagedReadListener): void {
    this.#listener = listener;
  }

  /**
   * Repeats a failed read once, after the listener has had its place repaired.
   * @param read must not go past `lastIndex`: only the first part of a long range is repaired
   * @param waits if false, the damage is only reported
   */
  async readAgain<T>(
    error: unknown,
    place: ReadPlace,
    read: (lastIndex: LogIndex) => T | Promise<T>,
    waits = true,
  ): Promise<T> {
    if (!(error instanceof CorruptionError)) throw error;
    const { chain, baseIndex } = this.#parts;
    const stretch = await ('from' in place
      ? stretchOf(this.#parts, place.from, place.to, Math.min(place.sizeBytesMax, BLOCK))
      : stretchOver(this.#parts, place.physicalOffset, place.sizeBytes));
    if (stretch === null) throw error;
    const { before, last } = stretch;
    // The listener never rejects, and its owner ends the wait.
    const repaired = this.#listener(rangeOf(stretch), error.message);
    if (!waits) throw new DamagedEntries(error, before.end);
    await repaired;
    if (last.index <= baseIndex()) {
      throw new EntriesGone(`Entry ${last.index}`, advance(baseIndex(), 1));
    }
    if (!chain.holds(last)) throw error;
    try {
      return await read(LogIndex('to' in place ? Math.min(place.to, last.index) : last.index));
    } catch (again) {
      throw again instanceof CorruptionError ? new DamagedEntries(again, before.end) : again;
    }
  }

  blocksOf({ from, to }: LogRange): readonly PhysicalOffset[] {
    const segment = segmentStartOf(from, this.#parts.identity.segmentSizeBytes);
    const blocks: PhysicalOffset[] = [];
    for (let block = from - ((from - segment) % BLOCK); block < to; block += BLOCK) {
      blocks.push(PhysicalOffset(block));
    }
    return blocks;
  }

  async salvage(index: LogIndex): Promise<readonly StoredEntry[]> {
    const own = await stretchOf(this.#parts, index, index, BLOCK);
    if (own === null) return [];
    const from = PhysicalOffset(Math.max(own.segment, own.before.end - BLOCK));
    const stretch = (await stretchOver(this.#parts, from, own.last.end + BLOCK - from)) ?? own;
    return entriesIn(stretch, await copyOf(this.#parts.disk, stretch));
  }

  async restore(block: PhysicalOffset, suppliers: readonly EntrySupplier[]): Promise<Restoration> {
    const { disk, chain, rules, holdingFiles } = this.#parts;
    const stretch = await stretchOver(this.#parts, block, BLOCK);
    if (stretch === null) return NOTHING_TO_DO;
    const fileSizeBytes = await disk.sizeOf(stretch.path);
    const copies = [await copyOf(fromDevice(disk), stretch), await copyOf(disk, stretch)] as const;
    if (!chain.holds(stretch.last)) return NOTHING_TO_DO;
    // The log writer may still have the removed file open, and what it writes there is lost.
    if (fileSizeBytes === null && (suppliers.length === 0 || !this.#isFinal(stretch))) {
      const left = unrestored(stretch, 0, 'no file', [
        'the file may be in use, so it cannot be replaced now',
      ]);
      return { restored: null, left: { ...left, needsRestart: true } };
    }
    const local = copies.flatMap((copy) => entriesIn(stretch, copy));
    const proof = await new StretchProver(stretch, suppliers, rules).prove(local);
    const { pieces, blockedPages } = rewriteOf(stretch, copies, proof.right);
    // A lost page at the edge of the stretch belongs to the next block, whose stretch covers it.
    const blocked = blockedPages.find((page) => isInBlock(stretch.segment + page, block));
    const left = leftOf(stretch, proof, blocked);
    const [first] = pieces;
    if (first === undefined)
      return chain.holds(stretch.last) ? { restored: null, left } : NOTHING_TO_DO;
    const written = await holdingFiles(() => this.#rewrite(stretch, pieces, copies[0]));
    if (written === null || !chain.holds(stretch.last)) return NOTHING_TO_DO;
    if (written !== 'restored') {
      return { restored: null, left: unrestored(stretch, first.position, OTHER_BYTES, [written]) };
    }
    const restored = {
      path: stretch.path,
      position: first.position,
      sizeBytes: pieces.reduce((sum, { bytes }) => sum + bytes.length, 0),
      entryCount: proof.suppliedBy.length,
      from: [...new Set(proof.suppliedBy)],
      suspects: this.#suspects(stretch, pieces, fileSizeBytes ?? 0),
    };
    return { restored, left };
  }

  /** Whether the segment is full and committed, so that nothing is ever written to it again. */
  #isFinal({ segment }: Stretch): boolean {
    const { chain, identity, commitIndex } = this.#parts;
    const extent = chain.segments().find(({ startOffset }) => startOffset === segment);
    return extent?.sizeBytes === identity.segmentSizeBytes && extent.lastIndex <= commitIndex();
  }

  /** The blocks that a short file lacks, and the neighbouring blocks that the damage reaches. */
  #suspects(
    { segment, position, sizeBytes, names }: Stretch,
    pieces: readonly Piece[],
    fileSizeBytes: number,
  ): readonly PhysicalOffset[] {
    const blocksOf = (from: number, to: number) =>
      from < 0 || from >= names.segmentSizeBytes
        ? []
        : this.blocksOf({ from: advance(segment, from), to: advance(segment, to) });
    const end = position + sizeBytes;
    const reaches = (at: number) => pieces.some((one) => one.position <= at && at < endOf(one));
    return [
      ...blocksOf(fileSizeBytes, names.segmentSizeBytes),
      ...(reaches(position) ? blocksOf(position - 1, position) : []),
      ...(reaches(end - 1) ? blocksOf(end, end + 1) : []),
    ];
  }

  /** @returns `restored`, or the obstacle; null if the entries were cut or removed */
  async #rewrite(
    stretch: Stretch,
    pieces: readonly Piece[],
    old: StretchCopy,
  ): Promise<string | null> {
    const { disk, chain, onRestored } = this.#parts;
    if (!chain.holds(stretch.last)) return null;
    try {
      if (!(await this.#prepare(stretch, pieces, old))) return DISK_FULL;
    } catch (error) {
      if (!isOutOfSpace(error)) throw error;
      return DISK_FULL;
    }
    for (let at = 0; at < pieces.length; at += BATCH_WRITES_MAX) {
      if (!chain.holds(stretch.last)) return null;
      await this.#write(stretch.path, pieces.slice(at, at + BATCH_WRITES_MAX));
    }
    onRestored();
    const unwritten = rewriteOf(stretch, [await copyOf(fromDevice(disk), stretch)], pieces);
    if (unwritten.pieces.length + unwritten.blockedPages.length === 0) return 'restored';
    return 'the device loses data written at that position: replace the disk';
  }

  /** Copies the damaged bytes to quarantine, and creates a missing file. @returns false if there is no room */
  async #prepare(stretch: Stretch, pieces: readonly Piece[], old: StretchCopy): Promise<boolean> {
    const { disk, paths } = this.#parts;
    const { path, segment, position } = stretch;
    const from = pieces[0]?.position ?? position;
    const to = pieces.reduce((end, piece) => Math.max(end, endOf(piece)), from);
    const fileSizeBytes = await disk.sizeOf(path);
    const { freeBytes } = await disk.room(paths().directory);
    const hasRoom = freeBytes >= to - from + KEEP_FREE_SIZE_BYTES;
    const bytes = old.bytes.subarray(from - position, to - position);
    // A write that fails ends the process, so a file grows only if there is room. Zeros may be a hole in the file.
    if (!hasRoom) return to <= (fileSizeBytes ?? 0) && !isZero(bytes);
    if (fileSizeBytes === null) await disk.writeFile(path, new Uint8Array(0));
    if (isZero(bytes) || bytes.length > this.#quarantineRoomBytes) return true;
    const copy = `${paths().quarantine}/repair-at-${segment + from}`;
    if ((await disk.sizeOf(copy)) !== null) return true;
    this.#quarantineRoomBytes -= bytes.length;
    await disk.writeFile(copy, bytes);
    return true;
  }

  /** Bypasses the log's lane, which may be waiting for `holdingFiles` to end. */
  #write(path: string, pieces: readonly Piece[]): Promise<void> {
    const { writer } = this.#parts;
    const file = writer.open(path);
    const writes = pieces.map((piece) => ({ ...piece, file }));
    return new Promise((onDone) => {
      writer.submit({ writes, sync: 'alone', note: null, onDone });
      writer.closeFile(file);
    });
  }
}

const DISK_FULL = 'the disk is full';
const OTHER_BYTES = 'bytes that differ from those written';

function endOf({ position, bytes }: Piece): number {
  return position + bytes.length;
}

function isInBlock(offset: number, block: PhysicalOffset): boolean {
  return offset >= block && offset < block + BLOCK;
}

function leftOf(stretch: Stretch, { gap }: Proof, blockedPage?: number): Unrestored | null {
  if (gap !== null) return unrestored(stretch, gap.position, OTHER_BYTES, gap.why, gap.index);
  if (blockedPage === undefined) return null;
  const why = ['the log still ends in this page'];
  return unrestored(stretch, blockedPage, 'nothing: the disk cannot read it (EIO)', why);
}

/** @param index the default is the entry after the last known tip before the position */
function unrestored(
  stretch: Stretch,
  position: number,
  found: string,
  why: readonly string[],
  index?: LogIndex,
): Unrestored {
  const { path, segment, before, tips } = stretch;
  const earlier = tips.findLast(({ end }) => end <= segment + position) ?? before;
  const place = {
    path,
    position,
    index: index ?? advance(earlier.index, 1),
    range: rangeOf(stretch),
  };
  return { damage: { extent: 'everywhere', ...place, found }, why, needsRestart: false };
}
