/**
 * Writes a stored record as the `Message` that gRPC clients receive, without objects in between (ADR-41). The field numbers are
 * those of definition.proto. What was not sent stays absent: clients take an empty message group for FIFO and any delivery
 * timestamp for DELAY.
 */
import { hash } from 'node:crypto';
import { indexOfByte } from '../../../base/byte-scan.ts';
import { readU64 } from '../../../base/bytes.ts';
import { SECOND_MS } from '../../../base/durations.ts';
import { textIn } from '../../../base/recent-texts.ts';
import { DIGEST_TYPE, ENCODING, MESSAGE_TYPE } from '../../../protocol/grpc-v2/enums.ts';
import { NANOS_PER_MS } from '../../../protocol/grpc-v2/time.ts';
import type { Resource, WireMessage } from '../../../protocol/grpc-v2/types.ts';
import {
  FIFO_TYPE,
  MESSAGE_GROUP_PROPERTY,
  NAME_END_BYTE,
  MESSAGE_PROPERTY as PROPERTY,
  splitKeys,
  VALUE_END_BYTE,
} from '../../../protocol/message/message-properties.ts';
import {
  BORN_TIMESTAMP_AT,
  bornHostIn,
  emptyLayout,
  messageLayoutAt,
  QUEUE_ID_AT,
  SYS_FLAG,
  SYS_FLAG_AT,
  storeHostIn,
  verifiedCrcOf,
} from '../../../protocol/message/message-record.ts';
import { RESERVED_PROPERTIES, recordOfDelivered } from '../../../protocol/message-contents.ts';
import { writeText } from '../../../protocol/requests/call-fields.ts';
import type { DeliveredMessage, StoredDelivery } from '../../../protocol/requests/consume.ts';
import { messageCodec } from '../../../protocol/schema.ts';
import { ByteWriter, SIZED, VARINT } from '../../../protocol/wire/protobuf-bytes.ts';
import type { Caller } from './caller.ts';
import type { ClientSoftware } from './dialing.ts';
import { isOwnAgent } from './own-client.ts';
import { clientName, namespaceOf } from './resource-names.ts';

export interface Consumer {
  readonly caller: Pick<Caller, 'namespace' | 'software'>;
  /** The topic that the consumer asked for, and will name in its acknowledgement, even if the message came from another. */
  readonly subscribed: Resource | null;
}

/** The properties that become fields, by their place in `ranges`. */
const NAMES = [
  ...[PROPERTY.tags, PROPERTY.keys, PROPERTY.uniqueKey, PROPERTY.messageType],
  ...[PROPERTY.deliverAtMs, MESSAGE_GROUP_PROPERTY, PROPERTY.traceContext, PROPERTY.transactional],
  ...[PROPERTY.deadLetterOriginTopic, PROPERTY.deadLetterOriginMessageId],
  ...[PROPERTY.liteTopic, PROPERTY.priority],
] as const;
type Name = (typeof NAMES)[number];
const PLACES = new Map<string, number>(NAMES.map((name, at) => [name, 2 * at]));
const BLANK = 0x20;
const HEX_DIGITS = Buffer.from('0123456789ABCDEF');
/** The bytes that the size of a nested message takes, if that is from 128 bytes to 16 KiB. */
const USUAL_ROOM = 2;

const WIRE_MESSAGE = messageCodec<WireMessage>('apache.rocketmq.v2.Message');
const out = new ByteWriter('call');
const layout = emptyLayout();
/** Where the value of each of `NAMES` begins and ends; 0 if the record lacks it. */
const ranges = new Uint32Array(2 * NAMES.length);

/** The elements of an answer to a receive or a pull, with gRPC's prefixes. Valid until the next message is written. */
export function framedMessages(
  deliveries: readonly (DeliveredMessage | StoredDelivery)[],
  { caller, subscribed }: Consumer,
): Uint8Array {
  const encoder = new Encoder(subscribed, caller.namespace, caller.software);
  out.begin();
  for (const delivery of deliveries) {
    const frame = out.beginFrame();
    const start = begin(2, USUAL_ROOM);
    encoder.write(delivery);
    out.endMessage(start, USUAL_ROOM);
    out.endFrame(frame);
  }
  return out.borrow();
}

export function toWireMessage(
  message: DeliveredMessage,
  subscribed: Resource | null,
  headerNamespace: string,
  software?: ClientSoftware,
): WireMessage {
  out.begin();
  new Encoder(subscribed, headerNamespace, software).write(message);
  return WIRE_MESSAGE.decode(out.take());
}

class Encoder {
  readonly #subscribed: Resource | null;
  readonly #namespace: string;
  readonly #readsCrc: boolean;
  /** The records of an answer lie in few buffers, and a view of each record would cost more than its encoding. */
  readonly #views = new Map<ArrayBufferLike, { bytes: Buffer; view: DataView }>();
  #bytes!: Buffer;
  #view!: DataView;

  constructor(subscribed: Resource | null, headerNamespace: string, software?: ClientSoftware) {
    this.#subscribed = subscribed;
    this.#namespace = namespaceOf(subscribed, headerNamespace);
    const isJava = software?.language === 'JAVA' && software.grpcLibrary.startsWith('grpc-java');
    this.#readsCrc = isJava || isOwnAgent(software?.grpcLibrary);
  }

  /** @throws CorruptionError unless it has an intact record */
  write(delivery: DeliveredMessage | StoredDelivery): void {
    const record = 'record' in delivery ? delivery.record : recordOfDelivered(delivery);
    const { buffer } = record;
    const views = this.#views.get(buffer) ?? this.#open(buffer);
    this.#bytes = views.bytes;
    this.#view = views.view;
    messageLayoutAt(views.view, record.byteOffset, layout);
    const body = new Uint8Array(buffer, layout.bodyAt, layout.bodySizeBytes);
    if (this.#subscribed !== null) {
      const start = begin(1);
      text(1, this.#subscribed.resourceNamespace);
      text(2, this.#subscribed.name);
      out.endMessage(start);
    }
    this.#writeUserProperties();
    const start = begin(3, USUAL_ROOM);
    this.#writeIdentity(body);
    this.#writeDelivery(delivery);
    out.endMessage(start, USUAL_ROOM);
    out.varint(4 * 8 + SIZED);
    out.bytes(body);
  }

  #open(buffer: ArrayBufferLike) {
    const views = { bytes: Buffer.from(buffer), view: new DataView(buffer) };
    this.#views.set(buffer, views);
    return views;
  }

  /** Also fills `ranges`. */
  #writeUserProperties(): void {
    const end = layout.propertiesAt + layout.propertiesSizeBytes;
    ranges.fill(0);
    for (let at = layout.propertiesAt; at < end;) {
      const nameEnd = indexOfByte(this.#view, NAME_END_BYTE, at, end);
      if (nameEnd === end) break;
      const to = indexOfByte(this.#view, VALUE_END_BYTE, nameEnd, end);
      const name = textIn(this.#bytes, at, nameEnd);
      const place = PLACES.get(name);
      if (place !== undefined) {
        ranges[place] = nameEnd + 1;
        ranges[place + 1] = to;
      }
      if (!RESERVED_PROPERTIES.has(name)) {
        const start = begin(2);
        text(1, name);
        out.varint(2 * 8 + SIZED);
        out.textAt(this.#bytes, nameEnd + 1, to);
        out.endMessage(start);
      }
      at = to + 1;
    }
  }

  /** The system properties up to the store host. */
  #writeIdentity(body: Uint8Array): void {
    const view = this.#view;
    this.#copy(1, PROPERTY.tags);
    const [from, to] = [fromOf(PROPERTY.keys), toOf(PROPERTY.keys)];
    if (indexOfByte(view, BLANK, from, to) < to)
      for (const key of splitKeys(this.#value(PROPERTY.keys))) text(2, key);
    else if (from < to) this.#copy(2, PROPERTY.keys);
    this.#copy(3, PROPERTY.uniqueKey);
    this.#writeDigest(body);
    const isCompressed = (view.getInt32(layout.at + SYS_FLAG_AT) & SYS_FLAG.bodyCompressed) !== 0;
    number(5, isCompressed ? ENCODING.gzip : ENCODING.identity);
    number(6, this.#messageType());
    time(7, readU64(view, layout.at + BORN_TIMESTAMP_AT));
    text(8, bornHostIn(view, layout));
    time(9, readU64(view, layout.storeTimestampAt));
    text(10, storeHostIn(view, layout));
  }

  #writeDelivery({ attempt, handle, queueOffset }: DeliveredMessage | StoredDelivery): void {
    if (has(PROPERTY.deliverAtMs)) time(11, Number(this.#value(PROPERTY.deliverAtMs)));
    // A pulled message has none.
    if (handle !== '') text(12, handle);
    number(13, this.#view.getUint32(layout.at + QUEUE_ID_AT));
    number(14, queueOffset);
    number(16, attempt);
    if (this.#isFifo) text(17, this.#value(MESSAGE_GROUP_PROPERTY));
    this.#copy(18, PROPERTY.traceContext);
    if (has(PROPERTY.deadLetterOriginTopic)) {
      const start = begin(20);
      text(1, clientName(this.#value(PROPERTY.deadLetterOriginTopic), this.#namespace));
      text(2, this.#value(PROPERTY.deadLetterOriginMessageId));
      out.endMessage(start);
    }
    this.#copy(21, PROPERTY.liteTopic);
    if (has(PROPERTY.priority)) number(22, Number(this.#value(PROPERTY.priority)) | 0);
  }

  /**
   * The digest is mandatory. All clients agree on MD5 in upper case. CRC-32 is far cheaper, but they spell it in decimal, or in
   * hexadecimal with or without leading zeros. Every release of the Java client has had the same spelling, and ours needs none.
   */
  #writeDigest(body: Uint8Array): void {
    const crc = verifiedCrcOf(body, this.#view, layout);
    const start = begin(4);
    number(1, this.#readsCrc ? DIGEST_TYPE.crc32 : DIGEST_TYPE.md5);
    if (this.#readsCrc) {
      const digits = begin(2);
      for (let shift = (31 - Math.clz32(crc | 1)) & ~3; shift >= 0; shift -= 4)
        out.varint(HEX_DIGITS[(crc >>> shift) & 0xf]!); // 16 of them
      out.endMessage(digits);
    } else text(2, hash('md5', body).toUpperCase());
    out.endMessage(start);
  }

  #messageType(): number {
    if (this.#value(PROPERTY.transactional) === 'true') return MESSAGE_TYPE.transaction;
    if (has(PROPERTY.deliverAtMs)) return MESSAGE_TYPE.delay;
    if (this.#isFifo) return MESSAGE_TYPE.fifo;
    if (has(PROPERTY.liteTopic)) return MESSAGE_TYPE.lite;
    return has(PROPERTY.priority) ? MESSAGE_TYPE.priority : MESSAGE_TYPE.normal;
  }

  get #isFifo(): boolean {
    return this.#value(PROPERTY.messageType) === FIFO_TYPE;
  }

  /** Empty if the record lacks the property. */
  #value(name: Name): string {
    return has(name) ? textIn(this.#bytes, fromOf(name), toOf(name)) : '';
  }

  /** Writes nothing if the record lacks the property. */
  #copy(field: number, name: Name): void {
    if (!has(name)) return;
    out.varint(field * 8 + SIZED);
    out.textAt(this.#bytes, fromOf(name), toOf(name));
  }
}

function fromOf(name: Name): number {
  return ranges[PLACES.get(name)!]!; // each name has its places
}

function toOf(name: Name): number {
  return ranges[PLACES.get(name)! + 1]!;
}

function has(name: Name): boolean {
  return fromOf(name) > 0;
}

function begin(field: number, room = 1): number {
  out.varint(field * 8 + SIZED);
  return out.beginMessage(room);
}

function text(field: number, value: string): void {
  writeText(out, field * 8 + SIZED, value);
}

function number(field: number, value: number): void {
  out.varint(field * 8 + VARINT);
  out.varint(value);
}

function time(field: number, ms: number): void {
  const start = begin(field);
  const seconds = Math.floor(ms / SECOND_MS);
  number(1, seconds);
  number(2, Math.floor(ms - seconds * SECOND_MS) * NANOS_PER_MS);
  out.endMessage(start);
}
