/**
 * Converts between a message as clients see it and its record in the log. Everything that RocketMQ has no field for is a
 * property, under a reserved name that users cannot set.
 */
import { PhysicalOffset, type QueueOffset } from '../base/units.ts';
import type { DeliveredMessage, MessageContents, OutgoingMessage } from './broker-api.ts';
import { compressionOf } from './compression/compressed-body.ts';
import { type DeathInGroup, formatDeath } from './dead-letter-origin.ts';
import {
  FIFO_TYPE,
  joinKeys,
  LITE_TYPE,
  MESSAGE_GROUP_PROPERTY,
  MESSAGE_PROPERTY,
} from './message/message-properties.ts';
import {
  encodeMessageRecord,
  isBodyCompressed,
  keysOf,
  messageIdOf,
  type StoredMessage,
  SYS_FLAG,
  tagOf,
} from './message/message-record.ts';

/** Reserved names that classic producers may set and classic consumers see. They mean nothing to the broker. */
export const CLASSIC_PROPERTIES: ReadonlySet<string> = new Set([
  'BUYER_ID',
  'INSTANCE_ID',
  MESSAGE_PROPERTY.replyToClient,
  MESSAGE_PROPERTY.correlationId,
  MESSAGE_PROPERTY.replyTtlMs,
]);

/** Property names that mean something to RocketMQ; a user may neither set nor see them. */
export const RESERVED_PROPERTIES: ReadonlySet<string> = new Set([
  ...Object.values(MESSAGE_PROPERTY),
  'WAIT',
  'DELAY',
  'REAL_TOPIC',
  'REAL_QID',
  'TRAN_MSG',
  ...CLASSIC_PROPERTIES,
  'MQ2_FLAG',
  'MIN_OFFSET',
  'MAX_OFFSET',
  'RECONSUME_TIME',
  'MAX_RECONSUME_TIMES',
  'CONSUME_START_TIME',
  'POP_CK',
  'POP_CK_OFFSET',
  '1ST_POP_TIME',
  'TRAN_PREPARED_QUEUE_OFFSET',
  'ARRIVE_TIME',
  'PUSH_REPLY_TIME',
  'MSG_REGION',
  'TRACE_ON',
  'INNER_MULTI_QUEUE_OFFSET',
  'TIMER_DELAY_SEC',
  'TIMER_DELIVER_MS',
  'TIMER_ENQUEUE_MS',
  'TIMER_DEQUEUE_MS',
  'TIMER_ROLL_TIMES',
  'TIMER_OUT_MS',
  'TIMER_DEL_UNIQKEY',
  'TIMER_DELAY_LEVEL',
  '__BORNHOST',
  '__CRC32#',
]);

/** RocketMQ sets it per broker; consumers do not trace messages that lack it. */
export const REGION_PROPERTY = 'MSG_REGION';
export const REGION = 'DefaultRegion';

/** The replica writes the real one when it places the entry. */
const UNPLACED = PhysicalOffset(0);

/**
 * The record of a new message at its queue position.
 * @param sender null: unknown
 * @param liteOrderKey the order key of its lite topic, if it has one
 */
export function storedMessageOf(
  message: OutgoingMessage & { readonly isKeyed?: boolean },
  sender: string | null,
  place: QueuePlace,
  storeHost: string,
  liteOrderKey: number | null = null,
): StoredMessage {
  const properties = propertiesOf(message, sender);
  if (liteOrderKey !== null) {
    properties.set(MESSAGE_PROPERTY.liteOrderKey, String(liteOrderKey));
  }
  return {
    topic: message.topic,
    queueId: place.queueId,
    queueOffset: place.queueOffset,
    physicalOffset: UNPLACED,
    flag: message.userFlag ?? 0,
    sysFlag:
      (message.bodyEncoding === 'gzip' ? compressionFlagsOf(message.body) : 0) |
      (message.isKeyed === true ? SYS_FLAG.keyed : 0),
    bornTimestampMs: message.bornTimestampMs,
    bornHost: message.bornHost,
    storeTimestampMs: place.storeTimestampMs,
    storeHost,
    reconsumeTimes: 0,
    body: message.body,
    properties,
  };
}

export function propertiesOf(message: OutgoingMessage, sender: string | null): Map<string, string> {
  const properties = new Map<string, string>();
  const { userProperties } = message;
  for (const key of Object.keys(userProperties)) properties.set(key, userProperties[key] ?? '');
  if (message.classicProperties !== undefined) {
    for (const [key, value] of Object.entries(message.classicProperties))
      properties.set(key, value);
  }
  properties.set(MESSAGE_PROPERTY.uniqueKey, message.messageId);
  if (message.tag !== null) properties.set(MESSAGE_PROPERTY.tags, message.tag);
  if (message.keys.length > 0) properties.set(MESSAGE_PROPERTY.keys, joinKeys(message.keys));
  if (message.traceContext !== null) {
    properties.set(MESSAGE_PROPERTY.traceContext, message.traceContext);
  }
  if (sender !== null) properties.set(MESSAGE_PROPERTY.sender, sender);
  if (message.messageGroup !== undefined) {
    properties.set(MESSAGE_GROUP_PROPERTY, message.messageGroup);
    properties.set(MESSAGE_PROPERTY.messageType, FIFO_TYPE);
  }
  if (message.liteTopic !== undefined) {
    properties.set(MESSAGE_PROPERTY.liteTopic, message.liteTopic);
    properties.set(MESSAGE_PROPERTY.messageType, LITE_TYPE);
  }
  const { delayLevel = 0, delayMs, deliverAtMs, priority } = message;
  if (priority !== undefined) properties.set(MESSAGE_PROPERTY.priority, String(priority));
  if (deliverAtMs !== undefined) {
    properties.set(MESSAGE_PROPERTY.deliverAtMs, String(deliverAtMs));
  }
  if (delayMs !== undefined) properties.set(MESSAGE_PROPERTY.delayMs, String(delayMs));
  if (delayLevel > 0) properties.set(MESSAGE_PROPERTY.delayLevel, String(delayLevel));
  if (message.isTransactional === true) properties.set(MESSAGE_PROPERTY.transactional, 'true');
  if (message.isTraced === true) properties.set(REGION_PROPERTY, REGION);
  const { replyTo } = message;
  if (replyTo !== undefined) {
    properties.set(MESSAGE_PROPERTY.replyToClient, replyTo.clientId);
    properties.set(MESSAGE_PROPERTY.correlationId, replyTo.correlationId);
    properties.set(MESSAGE_PROPERTY.replyTtlMs, String(replyTo.ttlMs));
    properties.set(MESSAGE_PROPERTY.cluster, replyTo.clusterName);
  }
  if (message.producerGroup !== undefined) {
    properties.set(MESSAGE_PROPERTY.producerGroup, message.producerGroup);
  }
  return properties;
}

/**
 * The dead-letter copy of a message. It records the original topic and the latest cause. It is unordered: its message group or
 * lite topic becomes an ordinary property.
 */
export function deadLetterOf(
  message: StoredMessage,
  death: Omit<DeathInGroup, 'messageType'>,
  deadLetterTopic: string,
  place: QueuePlace,
  storeHost: string,
): StoredMessage {
  const properties = new Map(message.properties);
  if (isOrderedType(properties.get(MESSAGE_PROPERTY.messageType))) {
    properties.delete(MESSAGE_PROPERTY.messageType);
  }
  if (!properties.has(MESSAGE_PROPERTY.deadLetterOriginTopic)) {
    properties.set(MESSAGE_PROPERTY.deadLetterOriginTopic, message.topic);
    properties.set(MESSAGE_PROPERTY.deadLetterOriginMessageId, messageIdOf(message) ?? '');
  }
  const messageType = message.properties.get(MESSAGE_PROPERTY.messageType) ?? null;
  properties.set(MESSAGE_PROPERTY.death, formatDeath({ ...death, messageType }));
  return {
    ...message,
    ...place,
    topic: deadLetterTopic,
    physicalOffset: UNPLACED,
    storeHost,
    properties,
  };
}

/** The fields that decide whether a message is held, and for how long. */
export type Timing = Pick<
  OutgoingMessage,
  'delayLevel' | 'delayMs' | 'deliverAtMs' | 'firstCheckAfterMs' | 'isTransactional'
>;

/** Whether the message names a delay or a delivery time, even one in the past. */
export function isDelayed({ delayLevel = 0, delayMs, deliverAtMs }: Timing): boolean {
  return deliverAtMs !== undefined || delayMs !== undefined || delayLevel > 0;
}

/** Whether messages of this type are consumed one after the other. */
export function isOrderedType(messageType: string | undefined): boolean {
  return messageType === FIFO_TYPE || messageType === LITE_TYPE;
}

/** The message as its producer sent it; a compressed body stays compressed (readable-bodies.ts). */
export function contentsOf(message: StoredMessage): MessageContents {
  const { properties } = message;
  const userProperties: [string, string][] = [];
  const classicProperties: [string, string][] = [];
  for (const property of properties) {
    if (!RESERVED_PROPERTIES.has(property[0])) userProperties.push(property);
    else if (CLASSIC_PROPERTIES.has(property[0])) classicProperties.push(property);
  }
  // No spreads: this runs for every consumed message, and V8 builds such a literal on a slow path.
  const contents: Writable<MessageContents> = {
    topic: message.topic,
    messageId: messageIdOf(message) ?? '',
    body: message.body,
    bodyEncoding: isBodyCompressed(message) ? 'gzip' : 'identity',
    tag: tagOf(message),
    keys: keysOf(message),
    userProperties: userProperties.length === 0 ? {} : Object.fromEntries(userProperties),
    bornTimestampMs: message.bornTimestampMs,
    bornHost: message.bornHost,
    traceContext: properties.get(MESSAGE_PROPERTY.traceContext) ?? null,
  };
  if (properties.get(MESSAGE_PROPERTY.messageType) === FIFO_TYPE)
    contents.messageGroup = properties.get(MESSAGE_GROUP_PROPERTY) ?? '';
  const deliverAtMs = properties.get(MESSAGE_PROPERTY.deliverAtMs);
  if (deliverAtMs !== undefined) contents.deliverAtMs = Number(deliverAtMs);
  if (properties.get(MESSAGE_PROPERTY.transactional) === 'true') contents.isTransactional = true;
  const producerGroup = properties.get(MESSAGE_PROPERTY.producerGroup);
  if (producerGroup !== undefined) contents.producerGroup = producerGroup;
  const priority = properties.get(MESSAGE_PROPERTY.priority);
  if (priority !== undefined) contents.priority = Number(priority);
  const liteTopic = properties.get(MESSAGE_PROPERTY.liteTopic);
  if (liteTopic !== undefined) contents.liteTopic = liteTopic;
  if (classicProperties.length > 0)
    contents.classicProperties = Object.fromEntries(classicProperties);
  if (message.flag !== 0) contents.userFlag = message.flag >>> 0;
  return contents;
}

type Writable<T> = { -readonly [Key in keyof T]: T[Key] };

export interface DeliveryOfMessage {
  readonly attempt: number;
  readonly handle: string;
  readonly invisibleMs: number;
}

export function deliveredMessageOf(
  message: StoredMessage,
  delivery: DeliveryOfMessage,
): DeliveredMessage {
  const { properties } = message;
  const originTopic = properties.get(MESSAGE_PROPERTY.deadLetterOriginTopic);
  // This runs for every consumed message. A spread or `Object.assign` takes V8 several times as long.
  const delivered = contentsOf(message) as Writable<DeliveredMessage>;
  delivered.storeTimestampMs = message.storeTimestampMs;
  delivered.storeHost = message.storeHost;
  delivered.queueId = message.queueId;
  delivered.queueOffset = message.queueOffset;
  delivered.attempt = delivery.attempt;
  delivered.handle = delivery.handle;
  delivered.invisibleMs = delivery.invisibleMs;
  delivered.deadLetterOf =
    originTopic === undefined
      ? null
      : {
          topic: originTopic,
          messageId: properties.get(MESSAGE_PROPERTY.deadLetterOriginMessageId) ?? '',
        };
  return delivered;
}

/** The reverse of `deliveredMessageOf`, as far as consumers can tell. */
export function recordOfDelivered(message: DeliveredMessage): Uint8Array {
  const stored = storedMessageOf(message, null, message, message.storeHost);
  const properties = new Map(stored.properties);
  if (message.deadLetterOf !== null) {
    properties.set(MESSAGE_PROPERTY.deadLetterOriginTopic, message.deadLetterOf.topic);
    properties.set(MESSAGE_PROPERTY.deadLetterOriginMessageId, message.deadLetterOf.messageId);
  }
  return encodeMessageRecord({ ...stored, properties });
}

/** What the leader adds when it appends. */
export interface QueuePlace {
  readonly queueId: number;
  readonly queueOffset: QueueOffset;
  readonly storeTimestampMs: number;
}

/**
 * The length of tag, keys, properties and trace context with their separators, in UTF-16 units. It can far exceed the
 * body.
 */
export function textsLengthOf(message: OutgoingMessage): number {
  const { classicProperties, keys, tag, traceContext, userProperties } = message;
  let length = (tag?.length ?? 0) + (traceContext?.length ?? 0) + lengthOf(userProperties);
  for (const key of keys) length += key.length + 1;
  return classicProperties === undefined ? length : length + lengthOf(classicProperties);
}

function lengthOf(properties: Readonly<Record<string, string>>): number {
  let length = 0;
  for (const name in properties) length += name.length + (properties[name]?.length ?? 0) + 2;
  return length;
}

/**
 * The flags by which a record marks the compression of its body.
 * RocketMQ 4 consumers choose the decompressor by these flags.
 */
export function compressionFlagsOf(body: Uint8Array): number {
  const { bodyCompressed, bodyIsLz4, bodyIsZstd } = SYS_FLAG;
  const compression = compressionOf(body);
  if (compression === 'lz4') return bodyCompressed | bodyIsLz4;
  return compression === 'zstd' ? bodyCompressed | bodyIsZstd : bodyCompressed;
}
