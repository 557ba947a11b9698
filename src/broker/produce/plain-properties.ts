/**
 * Recognises, on bytes, properties that send-validation.ts would accept and that `propertiesOf` would write the same way:
 * printable ASCII, well within every limit, of a normal message. It refuses nothing; other messages take the general path.
 *
 * Danger: a retry may take the other path. It is recognised only if both paths store the same properties.
 */
import { isBinaryAt } from '../../base/binary-string.ts';
import { KIB } from '../../base/sizes.ts';
import type { ByteSpan } from '../../protocol/message-index-fields.ts';
import {
  joinKeys,
  MESSAGE_PROPERTY,
  NAME_END_BYTE,
  splitKeys,
  VALUE_END_BYTE,
} from '../../protocol/message-properties.ts';
import { MESSAGE_LIMITS } from '../limits.ts';
import { REGION, REGION_PROPERTY, RESERVED_PROPERTIES } from '../message-contents.ts';
import { SENDER_LENGTH } from './message-identity.ts';

const SIZE_BYTES_MAX = Math.min(4 * KIB, MESSAGE_LIMITS.propertiesSizeBytesMax);
const BLANK = 0x20;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const BAR = 0x7c;
const TILDE = 0x7e;

/** Bits for the reserved properties that a plain message may have, each once. */
const HAS = { id: 1, keys: 2, tag: 4, sender: 8, region: 16 } as const;
const NOT_PLAIN = -1;
const OTHER = 0;

/** @returns the id of the message; null if the properties are not plain */
export function plainIdIn(bytes: Buffer, from: number, to: number): ByteSpan | null {
  if (to - from > SIZE_BYTES_MAX) return null;
  let id: ByteSpan | null = null;
  let seen = 0;
  let userNames: Set<string> | null = null;
  for (let at = from, count = 0; at < to; count++) {
    const nameEnd = printableEnd(bytes, at, to);
    const end = printableEnd(bytes, nameEnd + 1, to);
    const isWhole = end < to && bytes[nameEnd] === NAME_END_BYTE && bytes[end] === VALUE_END_BYTE;
    if (!isWhole || count === MESSAGE_LIMITS.propertyCountMax) return null;
    const kind = kindOf(bytes, at, nameEnd, end);
    if (kind === NOT_PLAIN || (seen & kind) !== 0) return null;
    seen |= kind;
    if (kind === OTHER) {
      const name = bytes.toString('latin1', at, nameEnd);
      userNames ??= new Set();
      if (RESERVED_PROPERTIES.has(name) || userNames.has(name)) return null;
      userNames.add(name);
    }
    if (kind === HAS.id) id = { from: nameEnd + 1, to: end };
    at = end + 1;
  }
  return id;
}

function kindOf(bytes: Buffer, at: number, nameEnd: number, end: number): number {
  const from = nameEnd + 1;
  if (isBinaryAt(bytes, at, nameEnd, MESSAGE_PROPERTY.uniqueKey)) {
    const isShort = end - from <= MESSAGE_LIMITS.messageIdLengthMax;
    // Answers repeat the id without escaping it.
    return isShort && isWordWithout(bytes, from, end, QUOTE, BACKSLASH) ? HAS.id : NOT_PLAIN;
  }
  if (isBinaryAt(bytes, at, nameEnd, MESSAGE_PROPERTY.keys)) {
    return areCanonicalKeys(bytes, from, end) ? HAS.keys : NOT_PLAIN;
  }
  if (isBinaryAt(bytes, at, nameEnd, MESSAGE_PROPERTY.tags)) {
    return isWordWithout(bytes, from, end, BAR, BAR) ? HAS.tag : NOT_PLAIN;
  }
  if (isBinaryAt(bytes, at, nameEnd, MESSAGE_PROPERTY.sender)) {
    return end - from === SENDER_LENGTH ? HAS.sender : NOT_PLAIN;
  }
  if (isBinaryAt(bytes, at, nameEnd, REGION_PROPERTY)) {
    return isBinaryAt(bytes, from, end, REGION) ? HAS.region : NOT_PLAIN;
  }
  return nameEnd === at || bytes[at] === BLANK ? NOT_PLAIN : OTHER;
}

function areCanonicalKeys(bytes: Buffer, from: number, to: number): boolean {
  if (isWordWithout(bytes, from, to, BLANK, BLANK)) return true;
  const text = bytes.toString('latin1', from, to);
  return text !== '' && joinKeys(splitKeys(text)) === text;
}

/** Whether the text begins with a visible character and has neither of the two bytes. */
function isWordWithout(bytes: Buffer, from: number, to: number, a: number, b: number): boolean {
  for (let at = from; at < to; at++) if (bytes[at] === a || bytes[at] === b) return false;
  return to > from && bytes[from] !== BLANK;
}

function printableEnd(bytes: Buffer, from: number, to: number): number {
  let at = from;
  while (at < to && bytes[at]! >= BLANK && bytes[at]! <= TILDE) at++; // below the end
  return at;
}
