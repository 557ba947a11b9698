/**
 * The rows of the hash index (hash-index.ts). A run covers an aligned range of message list numbers and has one row per
 * bucket. An entry of a row is the hash of an id or key and the number of its message, relative to the run.
 */
import { viewOf } from '../../../../base/bytes.ts';
import { readU32Key, TABLE, u32Key } from '../../kv/key-codec.ts';
import type { KvKey, KvRow } from '../../kv/kv-store.ts';
import { defineTable, type TableForm, u64Column } from '../define-table.ts';

/** Messages below this number have rows in the tables of ids and keys, which 0.1.0 reads. */
export const hashedFrom = {
  ...defineTable({
    prefix: 'm',
    name: 'first hashed message',
    since: 2,
    topicAt: null,
    keyColumns: {},
    valueColumns: { number: u64Column },
  }),
  isCompared: false,
};

export const hashRuns: TableForm = {
  prefix: TABLE.hashRun,
  name: 'hash runs',
  since: 2,
  snapshot: 'derived',
  isCompared: false,
  topicAt: null,
  key: 'level u8, run u32, bucket u32',
  value: 'entries: hash u32, message u32; see [hash index](#hash-index)',
};

/** Sizes are powers of two. Tests use small ones; those of production are part of the format. */
export interface RunShape {
  /** Messages of a run at level 0, and its buckets. */
  readonly blockBits: number;
  readonly bucketBits: number;
  /** Runs that merge into one of the next level, which has as many times more buckets. */
  readonly fanOutBits: number;
  readonly topLevel: number;
  /** A hash with more messages in a block gets a list, so that a frequent key does not swell its bucket. */
  readonly entriesPerHashMax: number;
  /** Larger buckets stay unmerged: this bounds the work of one apply, even for crafted keys. */
  readonly mergeSizeBytesMax: number;
}

/** Runs of 65,536, 2 million and 67 million messages, in rows of about 512 messages. */
export const RUN_SHAPE: RunShape = {
  blockBits: 16,
  bucketBits: 7,
  fanOutBits: 5,
  topLevel: 2,
  entriesPerHashMax: 16,
  mergeSizeBytesMax: 2 ** 22,
};

export const ENTRY_SIZE_BYTES = 8;
export const MESSAGE_AT = 4;
/** This bit is set in the message field of an entry that stands for a list. The other bits are the start of the list's block. */
export const LIST_FLAG = 2 ** 31;
/** The level in the keys of lists. Their run is a block, and their bucket is the whole hash. */
export const LIST_LEVEL = 0xff;

export function runSizeOf({ blockBits, fanOutBits }: RunShape, level: number): number {
  return 2 ** (blockBits + (level === LIST_LEVEL ? 0 : level * fanOutBits));
}

export function bucketOf(shape: RunShape, level: number, hash: number): number {
  if (level === LIST_LEVEL) return hash;
  return hash >>> (32 - shape.bucketBits - level * shape.fanOutBits);
}

export function runRowKey(level: number, run: number, bucket: number): KvKey {
  return hashRuns.prefix + String.fromCharCode(level) + u32Key(run) + u32Key(bucket);
}

const RUN_ROW_KEY_LENGTH = runRowKey(0, 0, 0).length;

/** Part of the format: 32-bit words of the term, little-endian, then its last bytes, each mixed as in MurmurHash3. */
export function termHash(
  topicNumber: number,
  terms: DataView,
  from: number,
  sizeBytes: number,
): number {
  const end = from + sizeBytes;
  let hash = mixed(0, topicNumber);
  let at = from;
  for (; at + 4 <= end; at += 4) hash = mixed(hash, terms.getInt32(at, true));
  for (; at < end; at++) hash = mixed(hash, terms.getUint8(at));
  return avalanche(hash) >>> 0;
}

function mixed(hash: number, word: number): number {
  const product = Math.imul(word, 0xcc9e2d51);
  const sum = hash ^ Math.imul((product << 15) | (product >>> 17), 0x1b873593);
  return (Math.imul((sum << 13) | (sum >>> 19), 5) + 0xe6546b64) | 0;
}

function avalanche(word: number): number {
  const first = Math.imul(word ^ (word >>> 16), 0x85ebca6b);
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35);
  return second ^ (second >>> 16);
}

/**
 * A checksum of the entries of messages from `first` on. Sums of it are equal on all replicas, although their rows differ
 * in dead entries and in what those made too large to merge.
 */
export function liveEntriesSum({ key, value }: KvRow, first: number, shape = RUN_SHAPE): number {
  if (key.length !== RUN_ROW_KEY_LENGTH) return 1;
  const level = key.charCodeAt(1);
  const start = readU32Key(key, 2) * runSizeOf(shape, level);
  const bucket = readU32Key(key, 6);
  const view = viewOf(value);
  let sum = 0;
  for (let at = 0; at + ENTRY_SIZE_BYTES <= value.length; at += ENTRY_SIZE_BYTES) {
    const hash = view.getUint32(at);
    const message = view.getUint32(at + MESSAGE_AT);
    // No lookup finds an entry in the wrong bucket.
    if (message >= LIST_FLAG || start + message < first || bucketOf(shape, level, hash) !== bucket)
      continue;
    sum = (sum + avalanche(mixed(hash, start + message))) | 0;
  }
  return sum;
}
