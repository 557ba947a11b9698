/**
 * The header of a command in the log: magic, size, checksum of the body, and the feature level that it takes
 * to read it (docs/format/records.md). An older program sees the level before it reads the body.
 */
import { crc32 } from '../../base/crc32.ts';
import { CorruptionError } from '../../base/errors.ts';
import { NewerRecord } from '../wire/newer-record.ts';

/** `MQC1`. */
export const COMMAND_MAGIC = 0x4d514331;

const MAGIC_AT = 0; // u32
const TOTAL_SIZE_AT = MAGIC_AT + 4; // u32, header included
const BODY_CRC_AT = TOTAL_SIZE_AT + 4; // u32
const LEVEL_AT = BODY_CRC_AT + 4; // u32
export const COMMAND_HEADER_SIZE_BYTES = LEVEL_AT + 4;

/** @param record the body, preceded by room for the header */
export function sealCommand(record: Buffer, level: number): void {
  record.writeUInt32BE(COMMAND_MAGIC, MAGIC_AT);
  record.writeUInt32BE(record.length, TOTAL_SIZE_AT);
  record.writeUInt32BE(crcOf(record, 0, record.length, level), BODY_CRC_AT);
  record.writeUInt32BE(level, LEVEL_AT);
}

/** @throws CorruptionError if the size in the header is impossible */
export function commandSizeBytesAt(view: DataView, at: number): number {
  const roomBytes = view.byteLength - at;
  refuseUnless(roomBytes >= COMMAND_HEADER_SIZE_BYTES, 'shorter than its header');
  const sizeBytes = view.getUint32(at + TOTAL_SIZE_AT);
  refuseUnless(sizeBytes >= COMMAND_HEADER_SIZE_BYTES && sizeBytes <= roomBytes, 'impossible size');
  return sizeBytes;
}

/** Requires that a command is there. */
export function commandLevelAt(view: DataView, at: number): number {
  return view.getUint32(at + LEVEL_AT);
}

/**
 * @returns the end of the body, which follows the header
 * @throws CorruptionError when header and body do not match
 * @throws NewerRecord when the command needs a level above `levelMax`
 */
export function checkedCommandEnd(record: Buffer, view: DataView, at: number, levelMax: number) {
  const end = at + commandSizeBytesAt(view, at);
  refuseUnless(view.getUint32(at + MAGIC_AT) === COMMAND_MAGIC, 'unknown magic');
  const level = commandLevelAt(view, at);
  refuseUnless(view.getUint32(at + BODY_CRC_AT) === crcOf(record, at, end, level), 'body checksum');
  if (level > levelMax) throw new NewerRecord(level, 'a command in the log');
  return end;
}

/** Covers the level too. At the first level it equals the plain CRC of the body. */
function crcOf(bytes: Uint8Array, at: number, end: number, level: number): number {
  const from = bytes.byteOffset + at + COMMAND_HEADER_SIZE_BYTES;
  // This avoids a Buffer, which costs more to create than the checksum of a small record.
  const body = new Uint8Array(bytes.buffer, from, end - at - COMMAND_HEADER_SIZE_BYTES);
  return crc32(body, (level - 1) >>> 0);
}

/** Whether a record with such a header, of whatever magic, is whole. */
export function hasCommandHeader(view: DataView, at: number): boolean {
  const roomBytes = view.byteLength - at;
  if (roomBytes < COMMAND_HEADER_SIZE_BYTES) return false;
  const sizeBytes = view.getUint32(at + TOTAL_SIZE_AT);
  if (sizeBytes < COMMAND_HEADER_SIZE_BYTES || sizeBytes > roomBytes) return false;
  const bytes = new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
  const crc = crcOf(bytes, at, at + sizeBytes, commandLevelAt(view, at));
  return view.getUint32(at + BODY_CRC_AT) === crc;
}

function refuseUnless(condition: boolean, what: string): asserts condition {
  if (!condition) throw new CorruptionError(`Command record: ${what}`);
}
