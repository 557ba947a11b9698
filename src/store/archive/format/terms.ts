/**
 * The index of an object: for the CRC-32 of each term, the blocks that have it. It is cut into shards by that hash, so a
 * search reads one shard for each term. A hit may be false; a miss never is.
 */
import { viewOf } from '../../../base/bytes.ts';

const ROW_SIZE_BYTES = 5;
const SHARD_ROW_COUNT = 256;
const SHARD_COUNT_MAX = 32;
/** Commands about this many neighbouring offsets of a queue share a term. */
const OFFSETS_PER_TERM = 128;
/** A command that spans more terms than this counts as one about the whole topic. */
const TERMS_PER_RANGE_MAX = 64;

/** Message ids and keys are used as terms unchanged. The terms below begin with a character that those rarely have. */
export const TERM = {
  /** The block has a message of the topic. */
  topic: (topic: string) => `\u0001t ${topic}`,
  /** The block has a command that may concern any message of the topic. */
  wholeTopic: (topic: string) => `\u0001w ${topic}`,
  /** The block has copies of the topic's messages, which retention has carried forward. */
  carried: (topic: string) => `\u0001c ${topic}`,
  hold: (holdId: number) => `\u0001h ${holdId}`,
  place: (topic: string, queueId: number, queueOffset: number) =>
    `\u0001q ${topic} ${queueId} ${Math.floor(queueOffset / OFFSETS_PER_TERM)}`,
  logStart: '\u0001s',
} as const;

/** The terms for the offsets between `a` and `b`, in either order. */
export function termsOfRange(
  topic: string,
  queueId: number,
  a: number,
  b: number,
): readonly string[] {
  const [from, to] = [Math.min(a, b), Math.max(a, b)];
  if (to - from > OFFSETS_PER_TERM * TERMS_PER_RANGE_MAX) return [TERM.wholeTopic(topic)];
  const terms: string[] = [];
  for (let at = from - (from % OFFSETS_PER_TERM); at < to && from < to; at += OFFSETS_PER_TERM)
    terms.push(TERM.place(topic, queueId, at));
  return terms;
}

/** @param hashes the hashes of each block */
export function shardsOf(hashes: readonly (readonly number[])[]): readonly Uint8Array[] {
  const rowCount = hashes.reduce((sum, { length }) => sum + length, 0);
  const shardCount = Math.min(SHARD_COUNT_MAX, Math.ceil(rowCount / SHARD_ROW_COUNT));
  const rows = Array.from({ length: shardCount }, (): number[] => []);
  for (const [block, ofBlock] of hashes.entries())
    for (const hash of ofBlock) rows[hash % shardCount]?.push(hash, block);
  return rows.map((numbers) => {
    const shard = Buffer.alloc((numbers.length / 2) * ROW_SIZE_BYTES);
    for (let [at, to] = [0, 0]; at < numbers.length; at += 2)
      to = shard.writeUInt8(numbers[at + 1] ?? 0, shard.writeUInt32BE(numbers[at] ?? 0, to));
    return shard;
  });
}

export function blocksIn(shard: Uint8Array, hashes: ReadonlySet<number>): readonly number[] {
  const [view, blocks] = [viewOf(shard), new Set<number>()];
  for (let at = 0; at + ROW_SIZE_BYTES <= shard.length; at += ROW_SIZE_BYTES)
    if (hashes.has(view.getUint32(at))) blocks.add(view.getUint8(at + 4));
  return [...blocks];
}
