/**
 * Recognises, on bytes, properties that send-validation.ts would accept and that `propertiesOf` would write the same way:
 * printable ASCII, well within every limit, of a normal message. It refuses nothing; the leader decodes other messages.
 *
 * Danger: a retry may use the other encoding. It is recognised only if both encodings store the same properties.
 */
import { unreachable } from '../../base/assert.ts';
import type { ByteBuilder } from '../../base/byte-builder.ts';
import { indexOfByte, KnownText, printableEnd, tokenEnd } from '../../base/byte-scan.ts';
import { KIB } from '../../base/sizes.ts';
import type { ByteSpan } from '../../protocol/message/message-index-fields.ts';
import {
  joinKeys,
  LMQ_PROPERTY,
  MESSAGE_PROPERTY,
  NAME_END_BYTE,
  splitKeys,
  VALUE_END_BYTE,
} from '../../protocol/message/message-properties.ts';
import { MESSAGE_LIMITS } from './limits.ts';
import { REGION, REGION_PROPERTY, RESERVED_PROPERTIES } from './message-contents.ts';
import { ENTRY_MARK_LENGTH_MAX, SENDER_LENGTH } from './message-identity.ts';

/** The mark of an entry group does not count: a plain draft stays plain when it is passed on. */
export const PLAIN_PROPERTIES_SIZE_BYTES_MAX = 4 * KIB;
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
const OTHER = 0;
type Kind = (typeof HAS)[keyof typeof HAS] | typeof OTHER;
/** Sender and region, each with two separators. */
const ADDED_SIZE_BYTES =
  NAME.sender.length + SENDER_LENGTH + NAME.region.length + REGION.length + 4;

/** @returns the id of the message; null if the properties are not plain */
export function plainIdIn(view: DataView, from: number, to: number): ByteSpan | null {
  if (to - from > PLAIN_PROPERTIES_SIZE_BYTES_MAX + ENTRY_MARK_LENGTH_MAX) return null;
  return idIn(view, from, to, 0);
}

/** The same for a client's own properties: they stay plain when the broker adds sender and region. */
export function plainIdOfClient({ view, length }: ByteBuilder): ByteSpan | null {
  if (length + ADDED_SIZE_BYTES > PLAIN_PROPERTIES_SIZE_BYTES_MAX) return null;
  return idIn(view, 0, length, HAS.sender | HAS.region);
}

/** @param addedKinds bits of the properties that will be added */
function idIn(view: DataView, from: number, to: number, addedKinds: number): ByteSpan | null {
  let id: ByteSpan | null = null;
  let seen = addedKinds;
  let sizeBytes = to - from;
  let userNames: Set<string> | null = null;
  for (let at = from; at < to; ) {
    const nameEnd = printableEnd(view, at, to);
    const firstEnd = tokenEnd(view, nameEnd + 1, to);
    const end = printableEnd(view, firstEnd, to);
    const isWhole =
      end < to && view.getUint8(nameEnd) === NAME_END_BYTE && view.getUint8(end) === VALUE_END_BYTE;
    if (!isWhole) return null;
    const kind = kindOf(view, at, nameEnd);
    const isToken = firstEnd === end && end > nameEnd + 1;
    if ((seen & kind) !== 0 || !isPlainValue(kind, view, nameEnd + 1, end, isToken)) return null;
    seen |= kind;
    if (kind === OTHER) {
      const name = asciiAt(view, at, nameEnd);
      userNames ??= new Set();
      if (name === '' || name.startsWith(' ') || name === LMQ_PROPERTY) return null;
      if (RESERVED_PROPERTIES.has(name) || userNames.has(name)) return null;
      userNames.add(name);
    }
    if (kind === HAS.id) id = { from: nameEnd + 1, to: end };
    if (kind === HAS.sender) sizeBytes -= end - (nameEnd + 1) - SENDER_LENGTH;
    at = end + 1;
  }
  return sizeBytes > PLAIN_PROPERTIES_SIZE_BYTES_MAX ? null : id;
}

function kindOf(view: DataView, from: number, to: number): Kind {
  if (NAME.id.isAt(view, from, to)) return HAS.id;
  if (NAME.keys.isAt(view, from, to)) return HAS.keys;
  if (NAME.tag.isAt(view, from, to)) return HAS.tag;
  if (NAME.sender.isAt(view, from, to)) return HAS.sender;
  return NAME.region.isAt(view, from, to) ? HAS.region : OTHER;
}

/** @param isToken the value is not empty and has no character that needs a second look */
function isPlainValue(
  kind: Kind,
  view: DataView,
  from: number,
  to: number,
  isToken: boolean,
): boolean {
  switch (kind) {
    case HAS.id:
      if (to - from > MESSAGE_LIMITS.messageIdLengthMax) return false;
      // Answers repeat the id without escaping it.
      return (
        isToken ||
        (isWordWithout(view, from, to, QUOTE) && isWordWithout(view, from, to, BACKSLASH))
      );
    case HAS.keys:
      return isToken || areCanonicalKeys(view, from, to);
    case HAS.tag:
      return isToken || isWordWithout(view, from, to, BAR);
    case HAS.sender:
      return to - from >= SENDER_LENGTH && to - from <= SENDER_LENGTH + ENTRY_MARK_LENGTH_MAX;
    case HAS.region:
      return OWN_REGION.isAt(view, from, to);
    case OTHER:
      return true;
    default:
      return unreachable(kind);
  }
}

function areCanonicalKeys(view: DataView, from: number, to: number): boolean {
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
