/**
 * The checksums of LZ4 and Zstandard frames, with seed 0: https://github.com/Cyan4973/xxHash/blob/dev/doc/xxhash_spec.md.
 * The constants and rotations are the specification's.
 */
import { viewOf } from '../../base/bytes.ts';

const [P1, P2, P3, P4, P5] = [0x9e3779b1, 0x85ebca77, 0xc2b2ae3d, 0x27d4eb2f, 0x165667b1];

function mixed(sum: number, bits: number, factor: number): number {
  return Math.imul((sum << bits) | (sum >>> (32 - bits)), factor);
}

export function xxh32(bytes: Uint8Array): number {
  const view = viewOf(bytes);
  const { length } = bytes;
  let [at, hash] = [length - (length % 16), length < 16 ? P5 : 0];
  const lanes = length < 16 ? [] : [P1 + P2, P2, 0, -P1];
  for (const [lane, first] of lanes.entries()) {
    let sum = first;
    for (let word = 4 * lane; word < at; word += 16)
      sum = mixed(sum + Math.imul(view.getUint32(word, true), P2), 13, P1);
    hash += mixed(sum, [1, 7, 12, 18][lane]!, 1); // four lanes
  }
  hash += length;
  for (; at + 4 <= length; at += 4)
    hash = mixed(hash + Math.imul(view.getUint32(at, true), P3), 17, P4);
  for (; at < length; at++) hash = mixed(hash + Math.imul(view.getUint8(at), P5), 11, P1);
  hash = Math.imul(hash ^ (hash >>> 15), P2);
  hash = Math.imul(hash ^ (hash >>> 13), P3);
  return (hash ^ (hash >>> 16)) >>> 0;
}

const Q1 = 0x9e3779b185ebca87n;
const Q2 = 0xc2b2ae3d27d4eb4fn;
const Q3 = 0x165667b19e3779f9n;
const Q4 = 0x85ebca77c2b2ae63n;
const Q5 = 0x27d4eb2f165667c5n;

function mixed64(sum: bigint, bits: bigint, factor: bigint): bigint {
  const word = BigInt.asUintN(64, sum);
  return BigInt.asUintN(64, ((word << bits) | (word >> (64n - bits))) * factor);
}

/** The low half of XXH64, which is all that a Zstandard frame holds. */
export function xxh64Low(bytes: Uint8Array): number {
  const view = viewOf(bytes);
  const { length } = bytes;
  let [at, hash] = [length - (length % 32), length < 32 ? Q5 : 0n];
  const round = (sum: bigint, word: bigint) => mixed64(sum + word * Q2, 31n, Q1);
  const lanes = (length < 32 ? [] : [Q1 + Q2, Q2, 0n, -Q1]).map((first, lane) => {
    let sum = first;
    for (let word = 8 * lane; word < at; word += 32)
      sum = round(sum, view.getBigUint64(word, true));
    hash += mixed64(sum, [1n, 7n, 12n, 18n][lane]!, 1n); // four lanes
    return sum;
  });
  for (const sum of lanes) hash = (hash ^ round(0n, sum)) * Q1 + Q4;
  hash += BigInt(length);
  for (; at + 8 <= length; at += 8)
    hash = mixed64(hash ^ round(0n, view.getBigUint64(at, true)), 27n, Q1) + Q4;
  for (; at + 4 <= length; at += 4)
    hash = mixed64(hash ^ (BigInt(view.getUint32(at, true)) * Q1), 23n, Q2) + Q3;
  for (; at < length; at++) hash = mixed64(hash ^ (BigInt(view.getUint8(at)) * Q5), 11n, Q1);
  hash = BigInt.asUintN(64, hash);
  hash = BigInt.asUintN(64, (hash ^ (hash >> 33n)) * Q2);
  hash = BigInt.asUintN(64, (hash ^ (hash >> 29n)) * Q3);
  return Number(BigInt.asUintN(32, hash ^ (hash >> 32n)));
}
