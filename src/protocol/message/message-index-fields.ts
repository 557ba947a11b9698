/**
 * The fields of a message record that derived state indexes, read without building the message: this
 * runs for every message that is applied or replayed. The body's checksum is not verified here; the
 * entry's checksum, which covers it, was verified when the entry was received or read.
 */
import { isBinaryAt } from '../../base/binary-string.ts';
import { indexOfByte, KnownText } from '../../base/byte-scan.ts';
import { readU64, tryReadU64 } from '../../base/bytes.ts';
import { PhysicalOffset, QueueOffset } from '../../base/units.ts';
import { ADDRESSED_TAGS_CODE } from './addressee.ts';
import { javaHashCodeAt } from './java-hash.ts';
import { NO_ORDER, orderKeyOfHash } from './message-group.ts';
import {
  FIFO_TYPE,
  LITE_TYPE,
  MESSAGE_GROUP_PROPERTY,
  MESSAGE_PROPERTY,
  NAME_END_BYTE,
  VALUE_END_BYTE,
} from './message-properties.ts';
import {
  BORN_TIMESTAMP_AT,
  emptyLayout,
  holdIdIn,
  messageLayoutAt,
  PHYSICAL_OFFSET_AT,
  QUEUE_ID_AT,
  QUEUE_OFFSET_AT,
  SYS_FLAG,
  SYS_FLAG_AT,
} from './message-record.ts';
import { ONCE_PROPERTY } from './once-key.ts';
import { topicNameAt } from './topic-name.ts';

export interface ByteRange {
  readonly from: number;
  readonly to: number;
}

export interface MessageIndexFields {
  readonly sizeBytes: number;
  readonly topic: string;
  /** A held message is in no queue. */
  readonly isHeld: boolean;
  readonly queueId: number;
  readonly queueOffset: QueueOffset;
  readonly physicalOffset: PhysicalOffset;
  readonly storeTimestampMs: number;
  readonly tagsCode: number;
  /** Where the value of the property lies in the bytes; null without it. */
  readonly id: ByteRange | null;
  readonly keys: ByteRange | null;
  /** The once key that the message occupies. */
  readonly onceKey: ByteRange | null;
  /** When the message was sent, if it has `ONCE_KEY` as an ordinary property; otherwise 0. */
  readonly uncheckedMs: number;
  /** The key of the message's message group, or the number of its lite topic; 0 if it has neither. */
  readonly orderKey: number;
  /** The hold from which the message was released; 0 if the record does not say. */
  readonly holdId: number;
}

const NAME = {
  id: new KnownText(MESSAGE_PROPERTY.uniqueKey),
  keys: new KnownText(MESSAGE_PROPERTY.keys),
  tag: new KnownText(MESSAGE_PROPERTY.tags),
  messageGroup: new KnownText(MESSAGE_GROUP_PROPERTY),
  type: new KnownText(MESSAGE_PROPERTY.messageType),
  liteOrderKey: new KnownText(MESSAGE_PROPERTY.liteOrderKey),
  onceKey: new KnownText(ONCE_PROPERTY.stored),
  uncheckedKey: new KnownText(ONCE_PROPERTY.key),
} as const;

class ValueRange implements ByteRange {
  from = 0;
  to = 0;

  set(from: number, to: number): this {
    this.from = from;
    this.to = to;
    return this;
  }
}

/** Reads one message after another into the same fields, so that a message needs no object. */
export class MessageIndexReader implements MessageIndexFields {
  sizeBytes = 0;
  topic = '';
  isHeld = false;
  queueId = 0;
  queueOffset = QueueOffset(0);
  physicalOffset = PhysicalOffset(0);
  storeTimestampMs = 0;
  tagsCode = 0;
  id: ByteRange | null = null;
  keys: ByteRange | null = null;
  onceKey: ByteRange | null = null;
  uncheckedMs = 0;
  orderKey = NO_ORDER;
  holdId = 0;
  readonly #layout = emptyLayout();
  readonly #id = new ValueRange();
  readonly #keys = new ValueRange();
  readonly #onceKey = new ValueRange();
  readonly #type = new ValueRange();
  readonly #messageGroup = new ValueRange();
  readonly #liteOrderKey = new ValueRange();

  /** @throws CorruptionError when there is no message record at `at`. */
  read(bytes: Buffer, view: DataView, at: number): this {
    const layout = messageLayoutAt(view, at, this.#layout);
    this.sizeBytes = layout.sizeBytes;
    this.topic = topicNameAt(bytes, layout.topicAt, layout.topicAt + layout.topicSizeBytes);
    const sysFlag = view.getInt32(at + SYS_FLAG_AT);
    this.isHeld = (sysFlag & SYS_FLAG.held) !== 0;
    this.queueId = view.getUint32(at + QUEUE_ID_AT);
    this.queueOffset = QueueOffset(readU64(view, at + QUEUE_OFFSET_AT));
    this.physicalOffset = PhysicalOffset(readU64(view, at + PHYSICAL_OFFSET_AT));
    this.storeTimestampMs = readU64(view, layout.storeTimestampAt);
    this.#readProperties(bytes, view, layout.propertiesAt, at + layout.sizeBytes);
    if ((sysFlag & SYS_FLAG.addressed) !== 0) this.tagsCode = ADDRESSED_TAGS_CODE;
    if ((sysFlag & SYS_FLAG.keyed) === 0) this.onceKey = null;
    this.orderKey = this.#orderKeyIn(bytes);
    this.holdId = holdIdIn(view, layout);
    return this;
  }

  /** The separators are below 0x80, so UTF-8 cannot contain them by accident. */
  #readProperties(bytes: Buffer, view: DataView, start: number, end: number): void {
    this.id = null;
    this.keys = null;
    this.onceKey = null;
    this.uncheckedMs = 0;
    this.tagsCode = 0;
    this.#type.set(0, 0);
    this.#messageGroup.set(0, 0);
    this.#liteOrderKey.set(0, 0);
    for (let at = start; at < end;) {
      const nameEnd = indexOfByte(view, NAME_END_BYTE, at, end);
      if (nameEnd === end) break;
      const from = nameEnd + 1;
      const to = indexOfByte(view, VALUE_END_BYTE, nameEnd, end);
      if (NAME.id.isAt(view, at, nameEnd)) this.id = this.#id.set(from, to);
      else if (NAME.keys.isAt(view, at, nameEnd)) this.keys = this.#keys.set(from, to);
      else if (NAME.tag.isAt(view, at, nameEnd)) this.tagsCode = javaHashCodeAt(bytes, from, to);
      else if (NAME.messageGroup.isAt(view, at, nameEnd)) this.#messageGroup.set(from, to);
      else if (NAME.type.isAt(view, at, nameEnd)) this.#type.set(from, to);
      else if (NAME.liteOrderKey.isAt(view, at, nameEnd)) this.#liteOrderKey.set(from, to);
      else if (NAME.onceKey.isAt(view, at, nameEnd)) this.onceKey = this.#onceKey.set(from, to);
      else if (NAME.uncheckedKey.isAt(view, at, nameEnd)) this.uncheckedMs = this.#sentMsIn(view);
      at = to + 1;
    }
  }

  /** The born time, unless the producer's clock is ahead or it gave none. */
  #sentMsIn(view: DataView): number {
    const bornMs = tryReadU64(view, this.#layout.at + BORN_TIMESTAMP_AT);
    return Math.min(bornMs || this.storeTimestampMs, this.storeTimestampMs);
  }

  #orderKeyIn(bytes: Buffer): number {
    const { from, to } = this.#type;
    if (isBinaryAt(bytes, from, to, FIFO_TYPE))
      return orderKeyOfHash(javaHashCodeAt(bytes, this.#messageGroup.from, this.#messageGroup.to));
    return isBinaryAt(bytes, from, to, LITE_TYPE)
      ? Number(textAt(bytes, this.#liteOrderKey))
      : NO_ORDER;
  }
}

const reader = new MessageIndexReader();

/** Fields that the caller may keep. @throws CorruptionError when there is no message record at `at`. */
export function messageIndexFieldsAt(
  bytes: Buffer,
  view: DataView,
  at: number,
): MessageIndexFields {
  const { id, keys, onceKey } = reader.read(bytes, view, at);
  return {
    ...reader,
    id: id && { ...id },
    keys: keys && { ...keys },
    onceKey: onceKey && { ...onceKey },
  };
}

/** Empty without a span. */
export function textAt(bytes: Buffer, span: ByteRange | null): string {
  return span === null ? '' : bytes.toString('utf8', span.from, span.to);
}
