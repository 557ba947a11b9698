/** Decodes the name of a topic. One that was seen before needs no new string, and a map finds it without hashing it again. */
import { isBinaryAt } from '../../base/binary-string.ts';
import { javaHashCodeAt } from './java-hash.ts';

/** Longer than every valid name. */
const KEPT_SIZE_BYTES = 255;
/** By the low bits of their hash. */
const names: string[] = new Array<string>(8_192).fill('');

/** The range must lie within the bytes. */
export function topicNameAt(bytes: Buffer, from: number, to: number): string {
  const slot = javaHashCodeAt(bytes, from, to) & (names.length - 1);
  const known = names[slot]!; // by the mask
  if (isBinaryAt(bytes, from, to, known)) return known;
  const name = bytes.toString('utf8', from, to);
  // The comparison takes bytes for characters, so a text with a longer character is not kept.
  if (name.length === to - from && name.length <= KEPT_SIZE_BYTES) names[slot] = name;
  return name;
}
