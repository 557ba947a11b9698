/**
 * Recognises, on bytes, properties that send-validation.ts would accept and that `propertiesOf` would write the same way:
 * printable ASCII, well within every limit, of a normal message. It refuses nothing; other messages take the general path.
 *
 * Danger: a retry may take the other path. It is recognised only if both paths store the same properties.
 */
import { indexOfByte, KnownText, printableEnd } from '../../base/byte-scan.ts';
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

/** Bits for the reserved properties that a plain message may have, each once. */
const HAS = { id: 1, keys: 2, tag: 4, sender: 8, region: 16 } as const;
const NAME = {
  id: new KnownText(MESSAGE_PROPERTY.uniqueKey),
  keys: new KnownText(MESSAGE_PROPERTY.keys),
  tag: new KnownText(MESSAGE_PROPERTY.tags),
  sender: new KnownText(MESSAGE_PROPERTY.sender),
  region: new KnownText(REGION_PROPERTY),
} as const;
const OWN_REGION = new KnownText(REGION);
const NOT_PLAIN = -1;
const OTHER = 0;

/** @returns the id of the message; null if the properties are not plain */
export function plainIdIn(view: DataView, from: number, to: number): ByteSpan | null {
  if (to - from > SIZE_BYTES_MAX) return null;
  let id: ByteSpan | null = null;
  let seen = 0;
  let userNames: Set<string> | null = null;
  for (let at = from, count = 0; at < to; count++) {
    const nameEnd = printableEnd(view, at, to);
    const end = printableEnd(view, nameEnd + 1, to);
    const isWhole =
      end < to && view.getUint8(nameEnd) === NAME_END_BYTE && view.getUint8(end) === VALUE_END_BYTE;
    if (!isWhole || count === MESSAGE_LIMITS.propertyCountMax) return null;
    const kind = kindOf(view, at, nameEnd, end);
    if (kind === NOT_PLAIN || (seen & kind) !== 0) return null;
    seen |= kind;
    if (kind === OTHER) {
      const name = asciiAt(view, at, nameEnd);
      userNames ??= new Set();
      if (RESERVED_PROPERTIES.has(name) || userNames.has(name)) return null;
      userNames.add(name);
    }
    if (kind === HAS.id) id = { from: nameEnd + 1, to: end };
    at = end + 1;
  }
  return id;
}

function kindOf(view: DataView, at: number, nameEnd: number, end: number): number {
  const from = nameEnd + 1;
  if (NAME.id.isAt(view, at, nameEnd)) {
    const isShort = end - from <= MESSAGE_LIMITS.messageIdLengthMax;
    // Answers repeat the id without escaping it.
    const needsNoEscape =
      isWordWithout(view, from, end, QUOTE) && isWordWithout(view, from, end, BACKSLASH);
    return isShort && needsNoEscape ? HAS.id : NOT_PLAIN;
  }
  if (NAME.keys.isAt(view, at, nameEnd)) {
    return areCanonicalKeys(view, from, end) ? HAS.keys : NOT_PLAIN;
  }
  if (NAME.tag.isAt(view, at, nameEnd)) {
    return isWordWithout(view, from, end, BAR) ? HAS.tag : NOT_PLAIN;
  }
  if (NAME.sender.isAt(view, at, nameEnd)) {
    return end - from === SENDER_LENGTH ? HAS.sender : NOT_PLAIN;
  }
  if (NAME.region.isAt(view, at, nameEnd)) {
    return OWN_REGION.isAt(view, from, end) ? HAS.region : NOT_PLAIN;
  }
  return nameEnd === at || view.getUint8(at) === BLANK ? NOT_PLAIN : OTHER;
}

function areCanonicalKeys(view: DataView, from: number, to: number): boolean {
  if (isWordWithout(view, from, to, BLANK)) return true;
  const text = asciiAt(view, from, to);
  return text !== '' && joinKeys(splitKeys(text)) === text;
}

/** Whether the text begins with a visible character and lacks the byte. */
function isWordWithout(view: DataView, from: number, to: number, byte: number): boolean {
  return to > from && view.getUint8(from) !== BLANK && indexOfByte(view, byte, from, to) === to;
}

function asciiAt({ buffer, byteOffset }: DataView, from: number, to: number): string {
  return Buffer.from(buffer, byteOffset + from, to - from).toString('latin1');
}
