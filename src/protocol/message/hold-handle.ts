/**
 * The handle by which a producer names a held message. Opaque ASCII that encodes a version, the hold id, the message id
 * and a checksum that also covers the topic. The checksum detects damage; it does not authenticate.
 */

import { tryReadU64, viewOf, writeU64 } from '../../base/bytes.ts';
import { crc32 } from '../../base/crc32.ts';

export interface ShownHold {
  readonly topic: string;
  /** The physical offset in the receipt of the send. */
  readonly shownOffset: number;
  readonly messageId: string;
}

const VERSION = 1;
const VERSION_AT = 0; // u8
const HOLD_ID_AT = 1; // u64
const MESSAGE_ID_AT = 9; // UTF-8
const CRC_SIZE_BYTES = 4; // u32 over everything before it, and the topic
const ENCODED_LENGTH_MAX = 1024;

export function formatHoldHandle({ topic, shownOffset, messageId }: ShownHold): string {
  const id = Buffer.from(messageId);
  const bytes = Buffer.alloc(MESSAGE_ID_AT + id.length + CRC_SIZE_BYTES);
  bytes.writeUInt8(VERSION, VERSION_AT);
  writeU64(viewOf(bytes), HOLD_ID_AT, shownOffset);
  const crcAt = MESSAGE_ID_AT + id.copy(bytes, MESSAGE_ID_AT);
  bytes.writeUInt32BE(checksumOf(bytes.subarray(0, crcAt), topic), crcAt);
  return bytes.toString('base64url');
}

/** @returns null unless `formatHoldHandle` has made it for the topic */
export function parseHoldHandle(topic: string, text: string): ShownHold | null {
  if (text.length > ENCODED_LENGTH_MAX) return null;
  const bytes = Buffer.from(text, 'base64url');
  // The base64 decoder ignores invalid characters.
  if (bytes.toString('base64url') !== text) return null;
  const crcAt = bytes.length - CRC_SIZE_BYTES;
  if (crcAt < MESSAGE_ID_AT) return null;
  if (bytes.readUInt32BE(crcAt) !== checksumOf(bytes.subarray(0, crcAt), topic)) return null;
  const shownOffset = tryReadU64(viewOf(bytes), HOLD_ID_AT);
  if (bytes.readUInt8(VERSION_AT) !== VERSION || shownOffset === null) return null;
  return { topic, shownOffset, messageId: bytes.toString('utf8', MESSAGE_ID_AT, crcAt) };
}

function checksumOf(bytes: Uint8Array, topic: string): number {
  return crc32(bytes, crc32(Buffer.from(topic)));
}

/** How long the outcome of a hold is kept; far longer than a client takes to repeat a recall. */
export const OUTCOME_KNOWN_MS = 10 * 60 * 1_000;
