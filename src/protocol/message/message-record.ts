/**
 * A message in the log: byte for byte RocketMQ's CommitLog record, so that a pull answer is a slice of
 * the file. docs/format/records.md has the table; RocketMQ's name of each field is in the comment.
 *
 * Invariants:
 * - `encode` writes physical offset 0; the replica patches it when it places the entry, before the
 *   payload's checksum is computed.
 * - BODYCRC covers the body alone. Properties and topic are covered by the entry's checksum.
 */

import { assert, fail } from '../../base/assert.ts';
import { ByteBuilder, copyShort } from '../../base/byte-builder.ts';
import { readU64, tryReadU64, viewOf, writeU64 } from '../../base/bytes.ts';
import { crc32 } from '../../base/crc32.ts';
import { CorruptionError } from '../../base/errors.ts';
import { RepeatedText } from '../../base/repeated-text.ts';
import { MIB } from '../../base/sizes.ts';
import { PhysicalOffset, QueueOffset } from '../../base/units.ts';
import {
  formatHostAddress,
  type HostAddress,
  IPV4_SIZE_BYTES,
  IPV6_SIZE_BYTES,
  knownHostAddress,
} from './host-address.ts';
import {
  MESSAGE_PROPERTY,
  parseProperties,
  splitKeys,
  writeProperties,
} from './message-properties.ts';

/** One byte of topic length. */
export const MESSAGE_MAGIC_V1 = 0xdaa320a7;
/** Two bytes of topic length: for topics longer than 127 bytes. */
export const MESSAGE_MAGIC_V2 = 0xdaa320ab;

// Up to the born host every place is fixed; after it the places depend on the two hosts.
export const TOTAL_SIZE_AT = 0; // u32 TOTALSIZE
export const MAGIC_AT = TOTAL_SIZE_AT + 4; // u32 MAGICCODE
export const BODY_CRC_AT = MAGIC_AT + 4; // u32 BODYCRC
export const QUEUE_ID_AT = BODY_CRC_AT + 4; // u32 QUEUEID
export const FLAG_AT = QUEUE_ID_AT + 4; // i32 FLAG, of the user
export const QUEUE_OFFSET_AT = FLAG_AT + 4; // u64 QUEUEOFFSET
export const PHYSICAL_OFFSET_AT = QUEUE_OFFSET_AT + 8; // u64 PHYSICALOFFSET
export const SYS_FLAG_AT = PHYSICAL_OFFSET_AT + 8; // i32 SYSFLAG
export const BORN_TIMESTAMP_AT = SYS_FLAG_AT + 4; // u64 BORNTIMESTAMP
export const BORN_HOST_AT = BORN_TIMESTAMP_AT + 8; // ip and u32 port BORNHOST
const STORE_TIMESTAMP_SIZE_BYTES = 8; // u64 STORETIMESTAMP
const PORT_SIZE_BYTES = 4; // after it: STOREHOST, like BORNHOST
const RECONSUME_TIMES_SIZE_BYTES = 4; // i32 RECONSUMETIMES
const PREPARED_OFFSET_SIZE_BYTES = 8; // u64 PREPAREDTRANSACTIONOFFSET: see `withHoldId`
const BODY_LENGTH_SIZE_BYTES = 4; // u32 BODYLENGTH, then BODY
const TOPIC_LENGTH_SIZE_BYTES = { v1: 1, v2: 2 } as const; // TOPICLENGTH, then TOPIC
const PROPERTIES_LENGTH_SIZE_BYTES = 2; // u16 PROPERTIESLENGTH, then PROPERTIES
const TOPIC_V1_SIZE_BYTES_MAX = 127;

/** Record without body, topic and properties, both hosts IPv4, v1. */
export const MESSAGE_OVERHEAD_BYTES =
  BORN_HOST_AT +
  2 * (IPV4_SIZE_BYTES + PORT_SIZE_BYTES) +
  STORE_TIMESTAMP_SIZE_BYTES +
  RECONSUME_TIMES_SIZE_BYTES +
  PREPARED_OFFSET_SIZE_BYTES +
  BODY_LENGTH_SIZE_BYTES +
  TOPIC_LENGTH_SIZE_BYTES.v1 +
  PROPERTIES_LENGTH_SIZE_BYTES;
assert(MESSAGE_OVERHEAD_BYTES === 91, 'an empty record has 91 bytes, as in RocketMQ');

/** The format's own bounds (Java's signed short) and ours; the broker refuses earlier. */
export const MESSAGE_RECORD_LIMITS = {
  topicSizeBytesMax: 32_767,
  propertiesSizeBytesMax: 32_767,
  bodySizeBytesMax: 128 * MIB,
} as const;

/** Bits of SYSFLAG that this store gives a meaning to. */
export const SYS_FLAG = {
  /** The body is compressed: as gzip by RocketMQ 5 clients, otherwise as zlib unless one of the next two bits is set. */
  bodyCompressed: 1 << 0,
  bodyIsLz4: 1 << 8,
  bodyIsZstd: 1 << 9,
  /** The message is in no queue. RocketMQ sets this bit for a prepared transaction; mq-raft sets it for every held message. */
  held: 1 << 2,
  bornHostIpv6: 1 << 4,
  storeHostIpv6: 1 << 5,
  /** The message may be for one consumer group only (addressee.ts). RocketMQ does not use this bit. */
  addressed: 1 << 20,
  /** The message occupies its once key (once-key.ts). RocketMQ does not use this bit. */
  keyed: 1 << 21,
} as const;

export interface StoredMessage {
  readonly topic: string;
  readonly queueId: number;
  readonly queueOffset: QueueOffset;
  /** 0 before the replica has placed the record. */
  readonly physicalOffset: PhysicalOffset;
  /** Set by the user; RocketMQ gives it no meaning. */
  readonly flag: number;
  /** Bits of {@link SYS_FLAG}; the two host bits are set from the hosts. */
  readonly sysFlag: number;
  readonly bornTimestampMs: number;
  /** `ip:port`, IPv6 as `[ip]:port`. */
  readonly bornHost: string;
  readonly storeTimestampMs: number;
  readonly storeHost: string;
  readonly reconsumeTimes: number;
  /** After decoding, the body is a view into the record. */
  readonly body: Uint8Array;
  readonly properties: ReadonlyMap<string, string>;
}

export function messageIdOf(message: StoredMessage): string | null {
  return message.properties.get(MESSAGE_PROPERTY.uniqueKey) ?? null;
}

export function tagOf(message: StoredMessage): string | null {
  return message.properties.get(MESSAGE_PROPERTY.tags) ?? null;
}

export function keysOf(message: StoredMessage): readonly string[] {
  return splitKeys(message.properties.get(MESSAGE_PROPERTY.keys) ?? '');
}

export function isHeld({ sysFlag }: StoredMessage): boolean {
  return (sysFlag & SYS_FLAG.held) !== 0;
}

export function isBodyCompressed(message: Pick<StoredMessage, 'sysFlag'>): boolean {
  return (message.sysFlag & SYS_FLAG.bodyCompressed) !== 0;
}

/** @throws InvariantError when the message breaks a limit: the broker checks before. */
export function encodeMessageRecord(message: StoredMessage): Uint8Array {
  const form = recordFormOf(message);
  const bytes = new Uint8Array(form.sizeBytes);
  writeMessageRecord(bytes, viewOf(bytes), 0, message, form);
  return bytes;
}

/** What has to be known of a message before its record is written. */
export interface RecordForm {
  readonly sizeBytes: number;
  readonly topicSizeBytes: number;
  /** The topic, then the properties. Valid until the next form is made. */
  readonly texts: DataView;
  readonly propertiesSizeBytes: number;
  readonly bornHost: HostAddress;
  readonly storeHost: HostAddress;
}

const texts = new ByteBuilder();

/** @throws InvariantError when the message breaks a limit */
export function recordFormOf(message: StoredMessage): RecordForm {
  const topicSizeBytes = texts.clear().text(message.topic).length;
  writeProperties(texts, message.properties);
  const propertiesSizeBytes = texts.length - topicSizeBytes;
  const bornHost = hostOf(message.bornHost);
  const storeHost = hostOf(message.storeHost);
  assertWithinLimits(topicSizeBytes, propertiesSizeBytes, message.body.length);
  const sizeBytes =
    MESSAGE_OVERHEAD_BYTES +
    (bornHost.ip.length - IPV4_SIZE_BYTES) +
    (storeHost.ip.length - IPV4_SIZE_BYTES) +
    (TOPIC_LENGTH_SIZE_BYTES[versionOf(topicSizeBytes)] - TOPIC_LENGTH_SIZE_BYTES.v1) +
    message.body.length +
    topicSizeBytes +
    propertiesSizeBytes;
  return { sizeBytes, topicSizeBytes, texts: texts.view, propertiesSizeBytes, bornHost, storeHost };
}

function versionOf(topicSizeBytes: number): 'v1' | 'v2' {
  return topicSizeBytes > TOPIC_V1_SIZE_BYTES_MAX ? 'v2' : 'v1';
}

/** Writes every byte of the record, so the target need not be zeroed. */
export function writeMessageRecord(
  bytes: Uint8Array,
  view: DataView,
  recordAt: number,
  message: StoredMessage,
  form: RecordForm,
): void {
  const { sizeBytes, topicSizeBytes, propertiesSizeBytes, bornHost, storeHost } = form;
  const version = versionOf(topicSizeBytes);
  view.setUint32(recordAt + TOTAL_SIZE_AT, sizeBytes);
  view.setUint32(recordAt + MAGIC_AT, version === 'v1' ? MESSAGE_MAGIC_V1 : MESSAGE_MAGIC_V2);
  view.setUint32(recordAt + BODY_CRC_AT, bodyCrcOf(message.body));
  view.setUint32(recordAt + QUEUE_ID_AT, message.queueId);
  view.setInt32(recordAt + FLAG_AT, message.flag);
  writeU64(view, recordAt + QUEUE_OFFSET_AT, message.queueOffset);
  writeU64(view, recordAt + PHYSICAL_OFFSET_AT, 0);
  view.setInt32(recordAt + SYS_FLAG_AT, withHostBits(message.sysFlag, bornHost, storeHost));
  writeU64(view, recordAt + BORN_TIMESTAMP_AT, message.bornTimestampMs);

  let at = writeHost(view, recordAt + BORN_HOST_AT, bornHost);
  writeU64(view, at, message.storeTimestampMs);
  at = writeHost(view, at + STORE_TIMESTAMP_SIZE_BYTES, storeHost);
  view.setInt32(at, message.reconsumeTimes);
  at += RECONSUME_TIMES_SIZE_BYTES;
  writeU64(view, at, 0); // PREPAREDTRANSACTIONOFFSET
  at += PREPARED_OFFSET_SIZE_BYTES;
  view.setUint32(at, message.body.length);
  at += BODY_LENGTH_SIZE_BYTES;
  bytes.set(message.body, at);
  at += message.body.length;
  if (version === 'v1') view.setUint8(at, topicSizeBytes);
  else view.setUint16(at, topicSizeBytes);
  at += TOPIC_LENGTH_SIZE_BYTES[version];
  copyShort(form.texts, 0, view, at, topicSizeBytes);
  at += topicSizeBytes;
  view.setUint16(at, propertiesSizeBytes);
  at += PROPERTIES_LENGTH_SIZE_BYTES;
  copyShort(form.texts, topicSizeBytes, view, at, propertiesSizeBytes);
  assert(at + propertiesSizeBytes === recordAt + sizeBytes, 'a record fills its size');
}

/** The one field that is known only when the entry is placed. */
export function patchPhysicalOffset(
  bytes: Uint8Array,
  recordAt: number,
  physicalOffset: PhysicalOffset,
): void {
  writeU64(viewOf(bytes), recordAt + PHYSICAL_OFFSET_AT, physicalOffset);
}

/** The record of a message that has its place already. */
export function encodePlacedRecord(message: StoredMessage): Uint8Array {
  const bytes = encodeMessageRecord(message);
  patchPhysicalOffset(bytes, 0, message.physicalOffset);
  return bytes;
}

/** Sets the store time of a record that is appended again. */
export function writeStoreTimestamp(record: Uint8Array, storeTimestampMs: number): void {
  const view = viewOf(record);
  writeU64(view, messageLayoutAt(view, 0).storeTimestampAt, storeTimestampMs);
}

/** Gives the copy of a held record at `at` its place in a queue; all else stays as it is. */
export function placeHeldRecord(
  view: DataView,
  at: number,
  place: Pick<StoredMessage, 'queueId' | 'queueOffset' | 'storeTimestampMs'>,
): void {
  view.setUint32(at + QUEUE_ID_AT, place.queueId);
  writeU64(view, at + QUEUE_OFFSET_AT, place.queueOffset);
  view.setInt32(at + SYS_FLAG_AT, view.getInt32(at + SYS_FLAG_AT) & ~SYS_FLAG.held);
  writeU64(view, messageLayoutAt(view, at).storeTimestampAt, place.storeTimestampMs);
}

/** A copy of a record that names the held record from which it was released; 0: none. Decoding leaves the field out. */
export function withHoldId(record: Uint8Array, holdId: number): Uint8Array {
  const copy = new Uint8Array(record);
  const view = viewOf(copy);
  writeU64(view, messageLayoutAt(view, 0).reconsumeTimesAt + RECONSUME_TIMES_SIZE_BYTES, holdId);
  return copy;
}

export function holdIdIn(view: DataView, { reconsumeTimesAt }: MessageLayout): number {
  return readU64(view, reconsumeTimesAt + RECONSUME_TIMES_SIZE_BYTES);
}

/** Where the parts of a record lie; all absolute in the bytes. */
export interface MessageLayout {
  readonly at: number;
  readonly sizeBytes: number;
  readonly storeTimestampAt: number;
  readonly storeHostAt: number;
  readonly reconsumeTimesAt: number;
  readonly bodyAt: number;
  readonly bodySizeBytes: number;
  readonly topicAt: number;
  readonly topicSizeBytes: number;
  readonly propertiesAt: number;
  readonly propertiesSizeBytes: number;
}

const topicText = new RepeatedText();
const bornHostText = new RepeatedText(hostIn);
const storeHostText = new RepeatedText(hostIn);
const decodedLayout = emptyLayout();
const decodedText = new ByteBuilder();

/**
 * Verifies magic, lengths and body checksum.
 * @throws CorruptionError when the bytes at `at` are not a message record.
 */
export function decodeMessageRecord(bytes: Uint8Array, at = 0): StoredMessage {
  const view = viewOf(bytes);
  const layout = messageLayoutAt(view, at, decodedLayout);
  const body = verifyBody(bytes, view, layout);
  const properties = parseProperties(utf8(view, layout.propertiesAt, layout.propertiesSizeBytes));
  if (properties === null) throw new CorruptionError('Message record: properties without a name');
  return {
    topic: topicText.read(view, layout.topicAt, layout.topicAt + layout.topicSizeBytes),
    queueId: view.getUint32(at + QUEUE_ID_AT),
    queueOffset: QueueOffset(u64(view, at + QUEUE_OFFSET_AT)),
    physicalOffset: PhysicalOffset(u64(view, at + PHYSICAL_OFFSET_AT)),
    flag: view.getInt32(at + FLAG_AT),
    sysFlag: view.getInt32(at + SYS_FLAG_AT),
    bornTimestampMs: u64(view, at + BORN_TIMESTAMP_AT),
    bornHost: bornHostIn(view, layout),
    storeTimestampMs: u64(view, layout.storeTimestampAt),
    storeHost: storeHostIn(view, layout),
    reconsumeTimes: view.getInt32(layout.reconsumeTimesAt),
    body,
    properties,
  };
}

export function bornHostIn(view: DataView, layout: MessageLayout): string {
  return bornHostText.read(view, layout.at + BORN_HOST_AT, layout.storeTimestampAt);
}

export function storeHostIn(view: DataView, layout: MessageLayout): string {
  return storeHostText.read(view, layout.storeHostAt, layout.reconsumeTimesAt);
}

/** @throws CorruptionError unless the bytes are message records, one after the other */
export function decodeMessageRecords(bytes: Uint8Array): readonly StoredMessage[] {
  const view = viewOf(bytes);
  const messages: StoredMessage[] = [];
  for (let at = 0; at < bytes.length; at += view.getUint32(at + TOTAL_SIZE_AT)) {
    messages.push(decodeMessageRecord(bytes, at));
  }
  return messages;
}

/** @throws CorruptionError unless magic and lengths describe a record inside the bytes. */
export function messageLayoutAt(view: DataView, at: number, layout = emptyLayout()): MessageLayout {
  const roomBytes = view.byteLength - at;
  refuseUnless(roomBytes >= MESSAGE_OVERHEAD_BYTES, 'shorter than a record');
  const sizeBytes = view.getUint32(at + TOTAL_SIZE_AT);
  refuseUnless(sizeBytes >= MESSAGE_OVERHEAD_BYTES && sizeBytes <= roomBytes, 'impossible size');
  const magic = view.getUint32(at + MAGIC_AT);
  refuseUnless(magic === MESSAGE_MAGIC_V1 || magic === MESSAGE_MAGIC_V2, 'unknown magic');
  const end = at + sizeBytes;

  const sysFlag = view.getInt32(at + SYS_FLAG_AT);
  const storeTimestampAt = at + BORN_HOST_AT + hostSizeBytes(sysFlag & SYS_FLAG.bornHostIpv6);
  const storeHostAt = storeTimestampAt + STORE_TIMESTAMP_SIZE_BYTES;
  const reconsumeTimesAt = storeHostAt + hostSizeBytes(sysFlag & SYS_FLAG.storeHostIpv6);
  const preparedOffsetAt = reconsumeTimesAt + RECONSUME_TIMES_SIZE_BYTES;
  const bodyLengthAt = preparedOffsetAt + PREPARED_OFFSET_SIZE_BYTES;
  const bodyAt = bodyLengthAt + BODY_LENGTH_SIZE_BYTES;
  refuseUnless(bodyAt <= end, 'header beyond the record');
  const bodySizeBytes = view.getUint32(bodyLengthAt);

  const topicLengthAt = bodyAt + bodySizeBytes;
  const lengthSizeBytes =
    magic === MESSAGE_MAGIC_V1 ? TOPIC_LENGTH_SIZE_BYTES.v1 : TOPIC_LENGTH_SIZE_BYTES.v2;
  const topicAt = topicLengthAt + lengthSizeBytes;
  refuseUnless(topicAt <= end, 'body beyond the record');
  const topicSizeBytes =
    magic === MESSAGE_MAGIC_V1 ? view.getUint8(topicLengthAt) : view.getUint16(topicLengthAt);

  const propertiesAt = topicAt + topicSizeBytes + PROPERTIES_LENGTH_SIZE_BYTES;
  refuseUnless(propertiesAt <= end, 'topic beyond the record');
  const propertiesSizeBytes = view.getUint16(propertiesAt - PROPERTIES_LENGTH_SIZE_BYTES);
  refuseUnless(propertiesAt + propertiesSizeBytes === end, 'parts do not add up to the size');
  layout.at = at;
  layout.sizeBytes = sizeBytes;
  layout.storeTimestampAt = storeTimestampAt;
  layout.storeHostAt = storeHostAt;
  layout.reconsumeTimesAt = reconsumeTimesAt;
  layout.bodyAt = bodyAt;
  layout.bodySizeBytes = bodySizeBytes;
  layout.topicAt = topicAt;
  layout.topicSizeBytes = topicSizeBytes;
  layout.propertiesAt = propertiesAt;
  layout.propertiesSizeBytes = propertiesSizeBytes;
  return layout;
}

/** A hot caller passes the same one to each call of {@link messageLayoutAt}. */
export function emptyLayout(): Record<keyof MessageLayout, number> {
  return {
    at: 0,
    sizeBytes: 0,
    storeTimestampAt: 0,
    storeHostAt: 0,
    reconsumeTimesAt: 0,
    bodyAt: 0,
    bodySizeBytes: 0,
    topicAt: 0,
    topicSizeBytes: 0,
    propertiesAt: 0,
    propertiesSizeBytes: 0,
  };
}

/** @returns the body. @throws CorruptionError when it is not the one that was stored. */
export function verifyBody(bytes: Uint8Array, view: DataView, layout: MessageLayout): Uint8Array {
  const body = bytes.subarray(layout.bodyAt, layout.bodyAt + layout.bodySizeBytes);
  verifiedCrcOf(body, view, layout);
  return body;
}

/** @returns all 32 bits of the body's checksum. @throws CorruptionError like `verifyBody` */
export function verifiedCrcOf(body: Uint8Array, view: DataView, layout: MessageLayout): number {
  const crc = crc32(body);
  refuseUnless(view.getUint32(layout.at + BODY_CRC_AT) === (crc & BODY_CRC_MASK), 'body checksum');
  return crc;
}

/** 31 bits: Java keeps the checksum in a signed int and RocketMQ drops the sign. */
const BODY_CRC_MASK = 0x7fff_ffff;

export function bodyCrcOf(body: Uint8Array): number {
  return crc32(body) & BODY_CRC_MASK;
}

function assertWithinLimits(topicBytes: number, propertiesBytes: number, bodyBytes: number): void {
  const limits = MESSAGE_RECORD_LIMITS;
  assert(topicBytes > 0, 'a topic has a name');
  assert(topicBytes <= limits.topicSizeBytesMax, 'a topic fits its length');
  assert(propertiesBytes <= limits.propertiesSizeBytesMax, 'properties fit their length');
  assert(bodyBytes <= limits.bodySizeBytesMax, 'a body fits in a record');
}

export function hostOf(text: string): HostAddress {
  const host = knownHostAddress(text);
  if (host === null) fail('a host is ip:port', { text });
  return host;
}

function withHostBits(sysFlag: number, bornHost: HostAddress, storeHost: HostAddress): number {
  let flag = sysFlag & ~(SYS_FLAG.bornHostIpv6 | SYS_FLAG.storeHostIpv6);
  if (bornHost.ip.length === IPV6_SIZE_BYTES) flag |= SYS_FLAG.bornHostIpv6;
  if (storeHost.ip.length === IPV6_SIZE_BYTES) flag |= SYS_FLAG.storeHostIpv6;
  return flag;
}

function hostSizeBytes(ipv6Bit: number): number {
  return (ipv6Bit === 0 ? IPV4_SIZE_BYTES : IPV6_SIZE_BYTES) + PORT_SIZE_BYTES;
}

/** @returns one past the host. */
export function writeHost(view: DataView, at: number, { ip, port }: HostAddress): number {
  for (let i = 0; i < ip.length; i++) view.setUint8(at + i, ip[i]!); // below the length
  view.setUint32(at + ip.length, port);
  return at + ip.length + PORT_SIZE_BYTES;
}

function hostIn({ bytes, view, length }: ByteBuilder): string {
  const portAt = length - PORT_SIZE_BYTES;
  return formatHostAddress({ ip: bytes.subarray(0, portAt), port: view.getUint32(portAt) });
}

function u64(view: DataView, at: number): number {
  const value = tryReadU64(view, at);
  refuseUnless(value !== null, 'a number beyond 2^53');
  return value;
}

/** The copy costs less than a Buffer over the same bytes. */
function utf8(view: DataView, from: number, sizeBytes: number): string {
  return decodedText.clear().copy(view, from, sizeBytes).bytes.toString(undefined, 0, sizeBytes);
}

function refuseUnless(condition: boolean, what: string): asserts condition {
  if (!condition) throw new CorruptionError(`Message record: ${what}`);
}
