/**
 * A hash of keys for tables in memory. It differs from process to process, so it must never be stored or sent, and no order
 * may depend on it. The simulators cannot notice that: all their nodes share one process.
 */
import { randomFillSync } from 'node:crypto';

/** One factor for every two bytes of the longest key. */
const FACTOR_COUNT = 1024;
/** Clients choose message ids, so they must not be able to predict collisions. */
const FACTORS = randomFillSync(new Int32Array(FACTOR_COUNT));

/** Multilinear hashing over 16-bit halves. @returns 30 bits, so that V8 never boxes it */
export function keyHash(key: DataView, sizeBytes: number): number {
  let sum = sizeBytes;
  let at = 0;
  for (; at + 4 <= sizeBytes; at += 4) {
    const word = key.getInt32(at, true);
    sum = (sum + termOf(word & 0xffff, at) + termOf(word >>> 16, at + 2)) | 0;
  }
  if (at + 2 <= sizeBytes) sum = (sum + termOf(key.getUint16(at, true), at)) | 0;
  if (sizeBytes % 2 === 1) sum = (sum + termOf(key.getUint8(sizeBytes - 1), sizeBytes - 1)) | 0;
  const mixed = Math.imul(sum ^ (sum >>> 16), 0x85ebca6b);
  return (mixed ^ (mixed >>> 13)) >>> 2;
}

function termOf(half: number, at: number): number {
  return Math.imul(half, FACTORS[(at >>> 1) % FACTOR_COUNT]!); // by modulo
}
