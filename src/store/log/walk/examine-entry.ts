/** Every check of one stored entry: header, place, order, chain, payload, padding and a filler's zeros. */
import type { LogIndex, Term } from '../../../base/units.ts';
import {
  chainCrcOf,
  decodeEntryHeader,
  type EntryHeader,
  type EntryHeaderProblem,
  payloadProblem,
  storedSizeBytes,
} from '../../../protocol/log/entry-codec.ts';
import { ENTRY_HEADER_SIZE_BYTES, type EntryDesc } from '../../../raft/entry.ts';
import { SCAN_WINDOW_SIZE_BYTES } from '../limits.ts';
import { indexOfNonZero, isZero } from './byte-search.ts';
import type { SegmentReader } from './segment-reader.ts';

/** The entry before a position, as far as it is known. */
export interface Predecessor {
  /** The entry's index; only a lower bound if `headerCrc` is null. */
  readonly index: LogIndex;
  readonly term: Term;
  /** null if that entry is lost or damaged. */
  readonly headerCrc: number | null;
}

/** The result of examining a position where an entry should start. */
export type Finding =
  | FoundEntry
  | { readonly kind: 'unreadable' }
  | { readonly kind: 'noEntry'; readonly problem: EntryHeaderProblem; readonly isZero: boolean }
  /** A valid header that names another offset, or whose size does not fit the segment. */
  | {
      readonly kind: 'misplaced';
      readonly header: EntryHeader;
      readonly isAtItsOffset: boolean;
      readonly found: string;
      readonly misfit: Misfit | null;
    };

/** A valid header in its place. The entry is good if `misfit` and `damage` are both null. */
export interface FoundEntry {
  readonly kind: 'entry';
  readonly header: EntryHeader;
  /** Header, payload and padding; only the header for a filler, or if the payload is unreadable. */
  readonly bytes: Uint8Array;
  readonly misfit: Misfit | null;
  readonly damage: BodyDamage | null;
}

/** How a header fails to follow its predecessor. */
export interface Misfit {
  readonly kind: 'order' | 'chain';
  readonly expected: string;
  readonly found: string;
}

export interface BodyDamage {
  readonly kind:
    | 'badPayloadCrc'
    | 'badPadding'
    | 'badFiller'
    | 'unreadablePayload'
    | 'unreadableFiller';
  /** Byte position in the segment. */
  readonly position: number;
  readonly sizeBytes: number;
}

/** @param before null skips the checks of order and chain */
export async function examineEntry(
  reader: SegmentReader,
  position: number,
  before: Predecessor | null,
): Promise<Finding> {
  const room = reader.sizeBytes - position;
  const headSizeBytes = Math.min(ENTRY_HEADER_SIZE_BYTES, room);
  // Asking `has` first saves a promise per entry, and a log may hold a hundred million.
  if (!reader.has(position, headSizeBytes) && !(await reader.load(position, headSizeBytes))) {
    return { kind: 'unreadable' };
  }
  const head = reader.bytes(position, headSizeBytes);
  const decoded = decodeEntryHeader(head);
  if (decoded.kind !== 'header')
    return { kind: 'noEntry', problem: decoded.kind, isZero: isZero(head) };
  const { header } = decoded;
  const { desc } = header;
  const misfit = before === null ? null : misfitOf(header, head, before);
  const isAtItsOffset = desc.physicalOffset === reader.startOffset + position;
  const found = isAtItsOffset
    ? sizeProblem(desc, room)
    : `an entry that belongs at ${desc.physicalOffset}`;
  if (found !== null) return { kind: 'misplaced', header, isAtItsOffset, found, misfit };

  const stored = storedSizeBytes(desc);
  if (!reader.has(position, stored) && !(await reader.load(position, stored))) {
    const damage: BodyDamage = {
      kind: 'unreadablePayload',
      position: position + head.length,
      sizeBytes: stored - head.length,
    };
    return { kind: 'entry', header, bytes: head, misfit, damage };
  }
  const bytes = reader.bytes(position, stored);
  let damage = payloadDamage(bytes, desc, position);
  if (damage === null && desc.type === 'filler')
    damage = await fillerDamage(reader, position + stored);
  return { kind: 'entry', header, bytes, misfit, damage };
}

export function payloadOf({ header, bytes }: FoundEntry): Uint8Array {
  return bytes.subarray(
    ENTRY_HEADER_SIZE_BYTES,
    ENTRY_HEADER_SIZE_BYTES + header.desc.payloadSizeBytes,
  );
}

export function hex32(value: number): string {
  return value.toString(16).padStart(8, '0');
}

function sizeProblem(desc: EntryDesc, room: number): string | null {
  if (desc.sizeBytes > room) return 'an entry that extends past its segment';
  if (desc.type === 'filler' && desc.sizeBytes !== room) return 'a filler of the wrong size';
  return null;
}

function misfitOf(
  { desc, chainCrc }: EntryHeader,
  headerBytes: Uint8Array,
  before: Predecessor,
): Misfit | null {
  if (
    desc.index <= before.index ||
    (before.headerCrc !== null && desc.index !== before.index + 1)
  ) {
    return { kind: 'order', expected: `entry ${before.index + 1}`, found: `entry ${desc.index}` };
  }
  if (desc.term < before.term) {
    const expected = `term ${before.term} or a later one`;
    return { kind: 'order', expected, found: `an entry of the earlier term ${desc.term}` };
  }
  if (before.headerCrc === null) return null;
  const wanted = chainCrcOf(headerBytes, before.headerCrc);
  if (chainCrc === wanted) return null;
  const expected = `chain CRC ${hex32(wanted)}, as follows from entry ${before.index}`;
  return { kind: 'chain', expected, found: `chain CRC ${hex32(chainCrc)}` };
}

function payloadDamage(bytes: Uint8Array, desc: EntryDesc, position: number): BodyDamage | null {
  const kind = payloadProblem(bytes, desc);
  if (kind === null) return null;
  if (kind === 'badPayloadCrc') {
    return { kind, position: position + ENTRY_HEADER_SIZE_BYTES, sizeBytes: desc.payloadSizeBytes };
  }
  const paddingAt = ENTRY_HEADER_SIZE_BYTES + desc.payloadSizeBytes;
  const inPadding = bytes.subarray(paddingAt).findIndex((byte) => byte !== 0);
  return { kind, position: position + paddingAt + inPadding, sizeBytes: 1 };
}

/** A filler's zeros reach to the end of the segment. */
async function fillerDamage(reader: SegmentReader, from: number): Promise<BodyDamage | null> {
  for (let position = from; position < reader.sizeBytes; position += SCAN_WINDOW_SIZE_BYTES) {
    const sizeBytes = Math.min(SCAN_WINDOW_SIZE_BYTES, reader.sizeBytes - position);
    if (!(await reader.load(position, sizeBytes)))
      return { kind: 'unreadableFiller', position, sizeBytes };
    const at = indexOfNonZero(reader.bytes(position, sizeBytes));
    if (at !== null) return { kind: 'badFiller', position: position + at, sizeBytes: 1 };
  }
  return null;
}
