/**
 * Properties of a message as RocketMQ writes them: `name 0x01 value 0x02`, repeated, in UTF-8. The
 * separators cannot occur in names or values; the broker refuses such messages.
 */

import { assert } from '../../base/assert.ts';
import { ByteBuilder } from '../../base/byte-builder.ts';

const NAME_END = '\x01';
const VALUE_END = '\x02';
export const NAME_END_BYTE = 1;
export const VALUE_END_BYTE = 2;

/** Names of the properties that the store or the broker gives a meaning to. */
export const MESSAGE_PROPERTY = {
  /** Unique id given by the producer's client: key of the de-duplication window. */
  uniqueKey: 'UNIQ_KEY',
  tags: 'TAGS',
  /** Several keys, joined by a blank. */
  keys: 'KEYS',
  bornTimestampMs: 'BORN_TIMESTAMP',
  traceContext: 'TRACE_CONTEXT',
  messageType: 'MSG_TYPE',
  /** Consumers get the highest priority first. */
  priority: '_SYS_MSG_PRIORITY_',
  /** A delay level of RocketMQ. */
  delayLevel: 'DELAY',
  /** The delay, relative to the send. */
  delayMs: 'TIMER_DELAY_MS',
  /** The delivery time in ms since 1970. */
  deliverAtMs: 'TIMER_DELIVER_MS',
  /** `true` if the message was sent in a transaction. */
  transactional: 'TRAN_MSG',
  /** The producer group that answers transaction checks. */
  producerGroup: 'PGROUP',
  /**
   * The lite topic, and its number. These reuse names that RocketMQ reserves, so older versions also hide them from
   * consumers.
   */
  liteTopic: 'REAL_TOPIC',
  liteOrderKey: 'REAL_QID',
  /** In a part: the once key of its bundle. */
  bundleKey: '__BUNDLE_KEY',
  /** Request-reply properties: the client that waits, its correlation id, its timeout in ms, and its cluster. */
  replyToClient: 'REPLY_TO_CLIENT',
  correlationId: 'CORRELATION_ID',
  replyTtlMs: 'TTL',
  cluster: 'CLUSTER',
  /** Topic and id of the original message, set on a copy in a retry topic. */
  retryTopic: 'RETRY_TOPIC',
  originMessageId: 'ORIGIN_MESSAGE_ID',
  /** Which record was copied (broker/group/messaging/pull/retry-copy.ts). Reuses a name that RocketMQ reserves. */
  descent: 'TRANSFER_FLAG',
  deadLetterOriginTopic: 'DLQ_ORIGIN_TOPIC',
  deadLetterOriginMessageId: 'DLQ_ORIGIN_MESSAGE_ID',
  /**
   * Why the message became a dead letter. Reuses a name that RocketMQ reserves, so older versions also hide it from
   * consumers.
   */
  death: 'EXTEND_UNIQ_INFO',
  /**
   * A hash of the producer's client id, because two producers can give the same id to different messages. Reuses a name
   * that RocketMQ reserves, so older versions also hide it from consumers.
   */
  sender: 'DUP_INFO',
  /** The only consumer group that gets the message (addressee.ts). Reuses a name that RocketMQ reserves. */
  addressee: 'CORRECTION_FLAG',
} as const;

/** The message group, as in RocketMQ. It orders a message only with {@link FIFO_TYPE}, since users can set it too. */
export const MESSAGE_GROUP_PROPERTY = '__SHARDINGKEY';
/** Value of the message type of a message that is consumed in the order of its message group. */
export const FIFO_TYPE = 'FIFO';
/** The message type of a message in a lite topic. */
export const LITE_TYPE = 'LITE';
/** The id that the producer got for its transaction. Consumers see this property. */
export const TRANSACTION_ID_PROPERTY = '__transactionId__';
/** The number of the check, from 1. It is a user property of the check and of the message committed after it, as in RocketMQ. */
export const CHECK_TIMES_PROPERTY = 'TRANSACTION_CHECK_TIMES';
/** Names the light message queues of RocketMQ that are to get the message too. */
export const LMQ_PROPERTY = 'INNER_MULTI_DISPATCH';

const KEY_SEPARATOR = ' ';
const VERBATIM_KEYS_LENGTH_MAX = 16_384;

/** True when the text may be the name or the value of a property. */
export function isPropertyText(text: string): boolean {
  return !text.includes(NAME_END) && !text.includes(VALUE_END);
}

export function formatProperties(properties: ReadonlyMap<string, string>): string {
  const bytes = new ByteBuilder();
  writeProperties(bytes, properties);
  return bytes.take().toString();
}

export function writeProperties(
  target: ByteBuilder,
  properties: ReadonlyMap<string, string>,
): void {
  properties.forEach((value, name) => {
    writeProperty(target, name, value);
  });
}

export function writeProperty(target: ByteBuilder, name: string, value: string): void {
  assert(name !== '', 'a property has a name');
  writePart(target, name, NAME_END_BYTE);
  // Version 0.1.0 stored repeated keys up to the size of a record, and a copy needs room for more properties.
  writePart(target, name === MESSAGE_PROPERTY.keys ? compactKeys(value) : value, VALUE_END_BYTE);
}

function writePart(target: ByteBuilder, text: string, endByte: number): void {
  if (!target.plainText(text)) {
    assert(isPropertyText(text), 'a property holds no separator');
    target.text(text);
  }
  target.u8(endByte);
}

/** RocketMQ's own reader accepts a last value without its end mark, so this one does. */
export function parseProperties(text: string): ReadonlyMap<string, string> | null {
  const properties = new Map<string, string>();
  let at = 0;
  while (at < text.length) {
    const nameEnd = text.indexOf(NAME_END, at);
    if (nameEnd <= at) return null;
    const mark = text.indexOf(VALUE_END, nameEnd + 1);
    const valueEnd = mark < 0 ? text.length : mark;
    properties.set(text.slice(at, nameEnd), text.slice(nameEnd + 1, valueEnd));
    at = valueEnd + 1;
  }
  return properties;
}

export function joinKeys(keys: readonly string[]): string {
  return compactKeys(keys.join(KEY_SEPARATOR));
}

/** Drops the repetitions from a very long list of keys. Readers drop them anyway. */
function compactKeys(keys: string): string {
  return keys.length <= VERBATIM_KEYS_LENGTH_MAX ? keys : splitKeys(keys).join(KEY_SEPARATOR);
}

/** Each key once: a repeated word is one way to find the message, not two. */
export function splitKeys(keys: string): readonly string[] {
  if (!keys.includes(KEY_SEPARATOR)) return keys === '' ? [] : [keys];
  return [...new Set(keys.split(KEY_SEPARATOR).filter((key) => key !== ''))];
}
