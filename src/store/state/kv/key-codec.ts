/**
 * Canonical keys (kv-store.ts: one character per byte). Numbers are big-endian, so that the order of
 * keys is the order of numbers; texts carry their length, so that no key is a prefix of another's text.
 */
import { createHash } from 'node:crypto';
import { assert } from '../../../base/assert.ts';
import { binaryOf } from '../../../base/binary-string.ts';
import { INDEX_KEY_SIZE_BYTES_MAX } from '../limits.ts';
import type { KvKey } from './kv-store.ts';

const TWO_TO_32 = 2 ** 32;
const TEXT_SIZE_BYTES_MAX = 0xffff;

/** First byte of every key. docs/format/derived-state.md describes the rows. */
export const TABLE = {
  /** What operators have decided, and the audit trail: admin-table.ts. */
  admin: 'A',
  /** This replica's digests at the last checkpoints, and the leader's. */
  checkpoint: 'C',
  /** Topics deleted while the log still has messages of theirs. */
  deletedTopic: 'D',
  /** Messages that repeat an id which was in the de-duplication window when they came. */
  repeat: 'E',
  group: 'G',
  inFlight: 'I',
  messageListChunk: 'J',
  key: 'K',
  meta: 'M',
  messageListMeta: 'N',
  progress: 'P',
  queueChunk: 'Q',
  queueRange: 'R',
  /** Which topics a group has received from. */
  subscription: 'S',
  topic: 'T',
  uniqueKey: 'U',
  windowMeta: 'W',
  hashRun: 'b',
  /** Topics deleted whose rows are still being removed. */
  purge: 'X',
  /** How far dead rows of messages are removed. */
  trim: 'Y',
} as const;

/** The keys of a numbered table begin with this byte and three digits. */
const NUMBERED = '§';
const NUMBER_DIGITS = 3;

/** The key prefix of a new table. docs/format/derived-state.md lists the numbers in use. */
export function numberedTable(number: number): string {
  return NUMBERED + String(number).padStart(NUMBER_DIGITS, '0');
}

/** The prefix of the table that has this key. */
export function tableOf(key: string): string {
  const letter = key.charAt(0);
  return letter === NUMBERED ? key.slice(0, 1 + NUMBER_DIGITS) : letter;
}

export { binaryOf, textOf, writeBinary } from '../../../base/binary-string.ts';

export function u32Key(value: number): string {
  return String.fromCharCode(
    value >>> 24,
    (value >>> 16) & 0xff,
    (value >>> 8) & 0xff,
    value & 0xff,
  );
}

export function u64Key(value: number): string {
  const high = Math.floor(value / TWO_TO_32);
  // biome-ignore format: two words
  return String.fromCharCode(
    high >>> 24, (high >>> 16) & 0xff, (high >>> 8) & 0xff, high & 0xff,
    value >>> 24, (value >>> 16) & 0xff, (value >>> 8) & 0xff, value & 0xff,
  );
}

export function textKey(text: string): string {
  const binary = binaryOf(text);
  assert(binary.length <= TEXT_SIZE_BYTES_MAX, 'a text in a key fits its length');
  return String.fromCharCode(binary.length >>> 8, binary.length & 0xff) + binary;
}

/** A key or message id of any length, exactly or, if it is long, by its SHA-256. Binary in and out. */
export function indexedKey(binary: string): string {
  if (binary.length <= INDEX_KEY_SIZE_BYTES_MAX) {
    return String.fromCharCode(0, binary.length) + binary;
  }
  const digest = createHash('sha256').update(binary, 'latin1').digest();
  return String.fromCharCode(1, digest.length) + digest.toString('latin1');
}

export function readU32Key(key: KvKey, at: number): number {
  return (
    key.charCodeAt(at) * 2 ** 24 +
    ((key.charCodeAt(at + 1) << 16) | (key.charCodeAt(at + 2) << 8) | key.charCodeAt(at + 3))
  );
}

export function readU64Key(key: KvKey, at: number): number {
  return readU32Key(key, at) * TWO_TO_32 + readU32Key(key, at + 4);
}

export function readInvertedU64Key(key: KvKey, at: number): number {
  return Number.MAX_SAFE_INTEGER - readU64Key(key, at);
}

/** Every key lies between these two. */
export const FIRST_KEY: KvKey = '\x01';
export const END_KEY: KvKey = '\xff';

/** One past every key that starts with the prefix. */
export function prefixEnd(prefix: KvKey): KvKey {
  for (let at = prefix.length - 1; at >= 0; at--) {
    const code = prefix.charCodeAt(at);
    if (code < 0xff) return prefix.slice(0, at) + String.fromCharCode(code + 1);
  }
  assert(false, 'a prefix starts with a table letter');
}
