/**
 * Decodes UTF-8, and recognises the short texts that requests repeat, such as names and hosts. That saves a native call and a
 * string, and a map finds the known string without hashing it again.
 */

/** Message ids and handles, which never repeat, are longer. */
const SHORT_SIZE_BYTES = 30;
const SLOT_BITS = 9;
const HASH_BITS = 32;
/** 2^32 divided by the golden ratio. */
const HASH_FACTOR = 0x9e37_79b1;
const ASCII_END = 0x80;

const recent = new Array<string>(2 ** SLOT_BITS).fill('');

/** The range must lie within the bytes. */
export function textIn(bytes: Buffer, from: number, to: number): string {
  // Without the name of an encoding, Node.js skips looking it up.
  if (to - from > SHORT_SIZE_BYTES) return bytes.toString(undefined, from, to);
  let hash = 0;
  for (let at = from; at < to; at++) hash = Math.imul(hash ^ bytes[at]!, HASH_FACTOR);
  const slot = hash >>> (HASH_BITS - SLOT_BITS);
  if (!isAsciiAt(recent[slot]!, bytes, from, to))
    recent[slot] = bytes.toString(undefined, from, to);
  return recent[slot]!;
}

function isAsciiAt(text: string, bytes: Buffer, from: number, to: number): boolean {
  if (text.length !== to - from) return false;
  for (let at = from; at < to; at++)
    if (text.charCodeAt(at - from) !== bytes[at] || bytes[at]! >= ASCII_END) return false;
  return true;
}
