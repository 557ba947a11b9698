/**
 * Reads a store's directory in any state: the superblock's slots, the notes of the ring, and the list of segments.
 * store-damage.ts says what is wrong with them.
 */
import { InvariantError } from '../../../base/assert.ts';
import { CodecError } from '../../../protocol/schema.ts';
import { SEGMENT_HEADER_SIZE_BYTES } from '../../../raft/entry.ts';
import type { Tip } from '../../log/commit-log.ts';
import { SEGMENT_SIZE_BYTES_MAX, SEGMENT_SIZE_BYTES_MIN } from '../../log/limits.ts';
import { ORIGIN_TIP, tipOfBase } from '../../log/segments/log-base.ts';
import { INDEX_SUFFIX, LogPaths } from '../../log/segments/log-paths.ts';
import {
  decodeSegmentHeader,
  type LogNames,
  parseSegmentFileName,
  type SegmentHeader,
} from '../../log/segments/segment.ts';
import {
  decodeSuperblock,
  SLOT_COUNT,
  SLOT_SIZE_BYTES,
  SUPERBLOCK_SIZE_BYTES,
  type Superblock,
} from '../../log/segments/superblock.ts';
import {
  DURABLE_NOTE_COUNT,
  DURABLE_NOTE_LAYOUT,
  DURABLE_NOTE_SIZE_BYTES,
  DURABLE_RING_SIZE_BYTES,
  type DurableNote,
  newestNote,
  noteOnBase,
} from '../../log/segments/sync-watermark.ts';
import { isZero } from '../../log/walk/byte-search.ts';
import type { SegmentFile } from '../../log/walk/segment-source.ts';
import { type BaseView, beginOf, generationIn, viewBase } from './base-view.ts';
import { type DerivedView, viewDerived } from './derived-view.ts';
import { fileHead, type ReadDisk } from './read-disk.ts';

/** Size of a note up to and including its checksum. */
const DURABLE_NOTE_END = DURABLE_NOTE_LAYOUT.reduce(
  (end, { at, sizeBytes }) => Math.max(end, at + sizeBytes),
  0,
);

export interface SuperblockView {
  /** null: no such file. */
  readonly sizeBytes: number | null;
  /** A damaged slot is null. */
  readonly slots: readonly (Superblock | null)[];
  /** The newest valid slot; null if there is none. */
  readonly newest: Superblock | null;
}

export type RingSlot =
  | { readonly kind: 'unused' }
  /** `restIsZero`: the bytes after the note, which no checksum covers, are zeros. */
  | { readonly kind: 'note'; readonly note: DurableNote; readonly restIsZero: boolean }
  | { readonly kind: 'damaged' };

export interface RingView {
  readonly sizeBytes: number | null;
  readonly slots: readonly RingSlot[];
  readonly newest: DurableNote | null;
}

export interface StoreView {
  /** Paths of the inspected generation. */
  readonly paths: LogPaths;
  readonly superblock: SuperblockView;
  readonly base: BaseView;
  /** The base; the origin if the base is unknown. */
  readonly begin: Tip;
  readonly ring: RingView;
  /** The newest note, if it applies to this log. */
  readonly note: DurableNote | null;
  /** The segments in order, from the base on. */
  readonly segments: readonly SegmentFile[];
  /** null if neither the superblock nor any segment header can be read. */
  readonly names: LogNames | null;
  /** Files in data/ that are not segments. */
  readonly strays: readonly string[];
  /** Files that the base excludes; the next start removes them. */
  readonly leftovers: readonly string[];
  /** Bytes that recovery has cut off, as files. */
  readonly quarantine: readonly string[];
  readonly derived: DerivedView;
}

export async function viewStore(disk: ReadDisk, directory: string): Promise<StoreView> {
  const top = new LogPaths(directory);
  const superblock = await viewSuperblock(disk, top);
  const base = await viewBase(disk, top, superblock.newest?.identity.storeUuid ?? null);
  const paths = top.at(generationIn(base));
  const begin = beginOf(base) ?? ORIGIN_TIP;
  const names = await disk.list(paths.data);
  const segments: SegmentFile[] = [];
  const leftovers: string[] = [];
  for (const startOffset of names.map(parseSegmentFileName)) {
    if (startOffset === null) continue;
    const path = paths.segment(startOffset);
    if (startOffset < begin.end) leftovers.push(path);
    else segments.push({ path, startOffset, sizeBytes: (await disk.sizeOf(path)) ?? 0 });
  }
  if (base.found.kind === 'base') leftovers.push(...otherGenerations(base, paths));
  const ring = await viewRing(disk, paths);
  return {
    paths,
    superblock,
    base,
    begin,
    ring,
    note: noteIn(ring, base),
    segments,
    names: superblock.newest?.identity ?? (await namesIn(disk, segments)),
    strays: names.filter(
      (name) => parseSegmentFileName(name) === null && !name.endsWith(INDEX_SUFFIX),
    ),
    leftovers,
    quarantine: await disk.list(paths.quarantine),
    derived: await viewDerived(disk, directory),
  };
}

function otherGenerations({ generations }: BaseView, paths: LogPaths): readonly string[] {
  const others = generations.filter((generation) => generation !== paths.generation);
  return others.map((generation) => paths.at(generation).data);
}

/** The note that start-up would use. */
export function noteIn({ newest }: RingView, { found }: BaseView): DurableNote | null {
  if (found.kind === 'refuse') return newest;
  return noteOnBase(newest, { ...found.record, base: tipOfBase(found.record.base) });
}

export async function viewSuperblock(disk: ReadDisk, paths: LogPaths): Promise<SuperblockView> {
  const { sizeBytes, bytes } = await fileHead(disk, paths.superblock, SUPERBLOCK_SIZE_BYTES);
  const slots = Array.from({ length: SLOT_COUNT }, (_, slot) =>
    slotIn(bytes.subarray(slot * SLOT_SIZE_BYTES, (slot + 1) * SLOT_SIZE_BYTES)),
  );
  const newest = slots.reduce((best, slot) => {
    if (slot === null) return best;
    return best === null || slot.sequence > best.sequence ? slot : best;
  }, null);
  return { sizeBytes, slots, newest };
}

function slotIn(bytes: Uint8Array): Superblock | null {
  try {
    return decodeSuperblock(bytes);
  } catch (error) {
    // A valid checksum over fields that no version writes.
    const isForged =
      error instanceof SyntaxError ||
      error instanceof InvariantError ||
      error instanceof CodecError;
    if (!isForged) throw error;
    return null;
  }
}

export async function viewRing(disk: ReadDisk, paths: LogPaths): Promise<RingView> {
  const { sizeBytes, bytes } = await fileHead(disk, paths.durableRing, DURABLE_RING_SIZE_BYTES);
  const file = new Uint8Array(DURABLE_RING_SIZE_BYTES);
  file.set(bytes);
  const slots = Array.from({ length: DURABLE_NOTE_COUNT }, (_, slot) => ringSlotIn(file, slot));
  return { sizeBytes, slots, newest: newestNote(file) };
}

function ringSlotIn(file: Uint8Array, slot: number): RingSlot {
  const at = slot * DURABLE_NOTE_SIZE_BYTES;
  const bytes = file.subarray(at, at + DURABLE_NOTE_SIZE_BYTES);
  if (isZero(bytes)) return { kind: 'unused' };
  // The note is decoded as a ring that holds only this note.
  const alone = new Uint8Array(DURABLE_RING_SIZE_BYTES);
  alone.set(bytes, at);
  const note = newestNote(alone);
  if (note === null) return { kind: 'damaged' };
  return { kind: 'note', note, restIsZero: isZero(bytes.subarray(DURABLE_NOTE_END)) };
}

async function namesIn(disk: ReadDisk, segments: readonly SegmentFile[]): Promise<LogNames | null> {
  for (const segment of segments) {
    const header = await segmentHeaderIn(disk, segment);
    if (header !== null && hasPossibleSize(header)) return header;
  }
  return null;
}

/** null if the header is unused, damaged or unreadable. */
export async function segmentHeaderIn(
  disk: ReadDisk,
  { path }: SegmentFile,
): Promise<SegmentHeader | null> {
  const { bytes } = await fileHead(disk, path, SEGMENT_HEADER_SIZE_BYTES);
  if (bytes.length < SEGMENT_HEADER_SIZE_BYTES) return null;
  const result = decodeSegmentHeader(bytes);
  return result.kind === 'header' ? result.header : null;
}

function hasPossibleSize({ segmentSizeBytes }: SegmentHeader): boolean {
  return segmentSizeBytes >= SEGMENT_SIZE_BYTES_MIN && segmentSizeBytes <= SEGMENT_SIZE_BYTES_MAX;
}
