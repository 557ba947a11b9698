/**
 * The handle by which a producer names a held message. Opaque ASCII that encodes a version, the hold id, the message id
 * and a checksum that also covers the topic. The checksum detects damage; it does not authenticate.
 */

import { tryReadU64, viewOf, writeU64 } from '../../../base/bytes.ts';
import { crc32 } from '../../../base/crc32.ts';
import { PhysicalOffset } from '../../../base/units.ts';
import type { DerivedState } from '../../../store/state/derived-state.ts';

export interface HoldName {
  readonly topic: string;
  readonly holdId: PhysicalOffset;
  readonly messageId: string;
}

const VERSION = 1;
const VERSION_AT = 0; // u8
const HOLD_ID_AT = 1; // u64
const MESSAGE_ID_AT = 9; // UTF-8
const CRC_SIZE_BYTES = 4; // u32 over everything before it, and the topic
const ENCODED_LENGTH_MAX = 1024;

export function encodeHoldHandle(
  state: DerivedState,
  { topic, holdId, messageId }: HoldName,
): string {
  const id = Buffer.from(messageId);
  const bytes = Buffer.alloc(MESSAGE_ID_AT + id.length + CRC_SIZE_BYTES);
  bytes.writeUInt8(VERSION, VERSION_AT);
  writeU64(viewOf(bytes), HOLD_ID_AT, state.forks.log.shown(holdId));
  const crcAt = MESSAGE_ID_AT + id.copy(bytes, MESSAGE_ID_AT);
  bytes.writeUInt32BE(checksumOf(bytes.subarray(0, crcAt), topic), crcAt);
  return bytes.toString('base64url');
}

/** @returns null unless `encodeHoldHandle` has made it for the topic, and no fail-over has lost the hold */
export function decodeHoldHandle(
  state: DerivedState,
  topic: string,
  text: string,
): HoldName | null {
  if (text.length > ENCODED_LENGTH_MAX) return null;
  const bytes = Buffer.from(text, 'base64url');
  // The base64 decoder ignores invalid characters.
  if (bytes.toString('base64url') !== text) return null;
  const crcAt = bytes.length - CRC_SIZE_BYTES;
  if (crcAt < MESSAGE_ID_AT) return null;
  if (bytes.readUInt32BE(crcAt) !== checksumOf(bytes.subarray(0, crcAt), topic)) return null;
  const shown = tryReadU64(viewOf(bytes), HOLD_ID_AT);
  const holdId = shown === null ? null : state.forks.log.survivor(shown);
  if (bytes.readUInt8(VERSION_AT) !== VERSION || holdId === null) return null;
  const messageId = bytes.toString('utf8', MESSAGE_ID_AT, crcAt);
  return { topic, holdId: PhysicalOffset(holdId), messageId };
}

function checksumOf(bytes: Uint8Array, topic: string): number {
  return crc32(bytes, crc32(Buffer.from(topic)));
}
