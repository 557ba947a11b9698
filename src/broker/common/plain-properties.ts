/**
 * Recognises, on bytes, properties that send-validation.ts would accept and that `propertiesOf` would write the same way:
 * UTF-8 without control characters, and well within every limit. It refuses nothing; the leader decodes other messages.
 *
 * Danger: a retry may use the other encoding. It is recognised only if both encodings store the same properties.
 */
import { isUtf8 } from 'node:buffer';
import { unreachable } from '../../base/assert.ts';
import type { ByteBuilder } from '../../base/byte-builder.ts';
import { indexOfByte, KnownText, printableEnd, tokenEnd } from '../../base/byte-scan.ts';
import { KIB } from '../../base/sizes.ts';
import type { ByteRange } from '../../protocol/message/message-index-fields.ts';
import {
  FIFO_TYPE,
  joinKeys,
  LMQ_PROPERTY,
  MESSAGE_GROUP_PROPERTY,
  MESSAGE_PROPERTY,
  NAME_END_BYTE,
  splitKeys,
  VALUE_END_BYTE,
} from '../../protocol/message/message-properties.ts';
import { ONCE_PROPERTY } from '../../protocol/message/once-key.ts';
import { REGION, REGION_PROPERTY, RESERVED_PROPERTIES } from '../../protocol/message-contents.ts';
import type { PlainProperties } from '../../protocol/message-draft.ts';
import { MESSAGE_LIMITS } from './limits/messages.ts';
import { ENTRY_MARK_LENGTH_MAX, SENDER_LENGTH } from './message-identity.ts';
import { isMessageGroup } from './send-validation.ts';

/** The mark of an entry group does not count: a plain draft stays plain when it is passed on. */
export const PLAIN_PROPERTIES_SIZE_BYTES_MAX = 4 * KIB;
const BLANK = 0x20;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const BAR = 0x7c;
const DELETE = 0x7f;

/** Bits for the well-known properties that a plain message may have, each at most once. */
const HAS = {
  id: 1,
  keys: 2,
  tag: 4,
  sender: 8,
  region: 16,
  type: 32,
  group: 64,
  onceKey: 128,
  onceSince: 256,
  /** Any of {@link SPECIAL_NAMES}. */
  special: 512,
} as const;
const ASCII_KINDS = HAS.id | HAS.sender;
const NAME = {
  id: new KnownText(MESSAGE_PROPERTY.uniqueKey),
  keys: new KnownText(MESSAGE_PROPERTY.keys),
  tag: new KnownText(MESSAGE_PROPERTY.tags),
  sender: new KnownText(MESSAGE_PROPERTY.sender),
  region: new KnownText(REGION_PROPERTY),
  type: new KnownText(MESSAGE_PROPERTY.messageType),
  group: new KnownText(MESSAGE_GROUP_PROPERTY),
  onceKey: new KnownText(ONCE_PROPERTY.key),
  onceSince: new KnownText(ONCE_PROPERTY.since),
} as const;
const OWN_REGION = new KnownText(REGION);
const FIFO = new KnownText(FIFO_TYPE);
const OTHER = 0;
type Kind = (typeof HAS)[Exclude<keyof typeof HAS, 'special'>] | typeof OTHER;
/** A message with one of these is not plain, but the leader copies it. */
const SPECIAL_NAMES: ReadonlySet<string> = new Set([
  MESSAGE_PROPERTY.delayLevel,
  MESSAGE_PROPERTY.delayMs,
  MESSAGE_PROPERTY.deliverAtMs,
  MESSAGE_PROPERTY.transactional,
  MESSAGE_PROPERTY.producerGroup,
  MESSAGE_PROPERTY.traceContext,
]);
/** Sender and region, each with two separators. */
const ADDED_SIZE_BYTES =
  NAME.sender.length + SENDER_LENGTH + NAME.region.length + REGION.length + 4;

export type { PlainProperties };

export interface ScannedProperties extends PlainProperties {
  /** The sender is empty if there is none. */
  readonly senderFrom: number;
  readonly senderTo: number;
  /** Their values are unchecked. null: the properties are plain. */
  readonly special: ReadonlyMap<string, string> | null;
}

/** Both functions return this one object, which is valid until the next call of either. */
const scanned: { -readonly [Name in keyof ScannedProperties]: ScannedProperties[Name] } = {
  from: 0,
  to: 0,
  messageGroup: undefined,
  isClassic: false,
  senderFrom: 0,
  senderTo: 0,
  special: null,
};

/** null: the properties need decoding. */
export function propertiesIn(view: DataView, from: number, to: number): ScannedProperties | null {
  if (to - from > PLAIN_PROPERTIES_SIZE_BYTES_MAX + ENTRY_MARK_LENGTH_MAX) return null;
  return scan(view, from, to, 0);
}

/**
 * Scans a classic client's own properties, which must stay plain when the broker adds sender and region. The client may
 * set no type.
 */
export function plainPropertiesOfClient(
  { view, length }: ByteBuilder,
  from = 0,
): PlainProperties | null {
  if (length - from + ADDED_SIZE_BYTES > PLAIN_PROPERTIES_SIZE_BYTES_MAX) return null;
  return scan(view, from, length, HAS.sender | HAS.region | HAS.type | HAS.special);
}

/** @param barredKinds bits of the properties that must not be there */
function scan(
  view: DataView,
  from: number,
  to: number,
  barredKinds: number,
): ScannedProperties | null {
  let idFrom = 0;
  let idTo = 0;
  let senderFrom = 0;
  let senderTo = 0;
  let special: Map<string, string> | null = null;
  let group: ByteRange | null = null;
  let seen = 0;
  let userNames: Set<string> | null = null;
  for (let at = from; at < to;) {
    const nameEnd = printableEnd(view, at, to);
    const firstEnd = tokenEnd(view, nameEnd + 1, to);
    const asciiEnd = printableEnd(view, firstEnd, to);
    const end = textEnd(view, asciiEnd, to);
    const isWhole =
      end < to && view.getUint8(nameEnd) === NAME_END_BYTE && view.getUint8(end) === VALUE_END_BYTE;
    if (!isWhole) return null;
    const kind = kindOf(view, at, nameEnd);
    if (((seen | barredKinds) & kind) !== 0) return null;
    if (end > asciiEnd && ((kind & ASCII_KINDS) !== 0 || !isUtf8(bytesAt(view, asciiEnd, end))))
      return null;
    if (!isPlainValue(kind, view, nameEnd + 1, end, firstEnd === end && end > nameEnd + 1))
      return null;
    seen |= kind;
    if (kind === OTHER) {
      const name = bytesAt(view, at, nameEnd).toString('latin1');
      userNames ??= new Set();
      if (name === '' || name.startsWith(' ') || name === LMQ_PROPERTY) return null;
      if (userNames.has(name)) return null;
      userNames.add(name);
      if (RESERVED_PROPERTIES.has(name)) {
        if ((barredKinds & HAS.special) !== 0 || !SPECIAL_NAMES.has(name)) return null;
        special ??= new Map();
        special.set(name, bytesAt(view, nameEnd + 1, end).toString());
      }
    }
    if (kind === HAS.id) idFrom = nameEnd + 1;
    if (kind === HAS.id) idTo = end;
    if (kind === HAS.sender) senderFrom = nameEnd + 1;
    if (kind === HAS.sender) senderTo = end;
    if (kind === HAS.group) group = { from: nameEnd + 1, to: end };
    at = end + 1;
  }
  const markLength = Math.max(0, senderTo - senderFrom - SENDER_LENGTH);
  if (idTo === 0 || to - from - markLength > PLAIN_PROPERTIES_SIZE_BYTES_MAX) return null;
  // The region property is not allowed if the classic port is about to add it.
  const isClassic = ((seen | barredKinds) & HAS.region) !== 0;
  let messageGroup: string | undefined;
  // Without the type, the name of the message group is an ordinary property.
  if ((seen & HAS.type) !== 0) {
    messageGroup = group === null ? '' : bytesAt(view, group.from, group.to).toString();
    if (!isMessageGroup(messageGroup)) return null;
  }
  scanned.from = idFrom;
  scanned.to = idTo;
  scanned.messageGroup = messageGroup;
  scanned.isClassic = isClassic;
  scanned.senderFrom = senderFrom;
  scanned.senderTo = senderTo;
  scanned.special = special;
  return scanned;
}

/** @returns the place of the first ASCII control character, or `to` */
function textEnd(view: DataView, from: number, to: number): number {
  let at = from;
  while (at < to && view.getUint8(at) > DELETE) at = printableEnd(view, at + 1, to);
  return at;
}

function kindOf(view: DataView, from: number, to: number): Kind {
  if (NAME.id.isAt(view, from, to)) return HAS.id;
  if (NAME.keys.isAt(view, from, to)) return HAS.keys;
  if (NAME.tag.isAt(view, from, to)) return HAS.tag;
  if (NAME.sender.isAt(view, from, to)) return HAS.sender;
  if (NAME.region.isAt(view, from, to)) return HAS.region;
  if (NAME.type.isAt(view, from, to)) return HAS.type;
  if (NAME.onceKey.isAt(view, from, to)) return HAS.onceKey;
  if (NAME.onceSince.isAt(view, from, to)) return HAS.onceSince;
  return NAME.group.isAt(view, from, to) ? HAS.group : OTHER;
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
    case HAS.type:
      return FIFO.isAt(view, from, to);
    case HAS.group:
    case HAS.onceKey:
    case HAS.onceSince:
    case OTHER:
      return true;
    default:
      return unreachable(kind);
  }
}

function areCanonicalKeys(view: DataView, from: number, to: number): boolean {
  if (to > from && indexOfByte(view, BLANK, from, to) === to) return true;
  const text = bytesAt(view, from, to).toString();
  return text !== '' && joinKeys(splitKeys(text)) === text;
}

/** Whether the text begins with a visible character and lacks the byte. */
function isWordWithout(view: DataView, from: number, to: number, byte: number): boolean {
  return to > from && view.getUint8(from) !== BLANK && indexOfByte(view, byte, from, to) === to;
}

function bytesAt({ buffer, byteOffset }: DataView, from: number, to: number): Buffer {
  return Buffer.from(buffer, byteOffset + from, to - from);
}
