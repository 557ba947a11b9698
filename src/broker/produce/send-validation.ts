/**
 * What a send may contain, checked before anything else happens. The order and the classes of error
 * are those of RocketMQ's proxy; each sentence names the value, the limit and the way out.
 */

import { knownHostAddress } from '../../protocol/host-address.ts';
import { BrokerError, type OutgoingMessage, type Send } from '../broker-api.ts';
import { isDelayed } from '../holds/delivery-time.ts';
import { MESSAGE_LIMITS as LIMITS } from '../limits.ts';
import { RESERVED_PROPERTIES } from '../message-contents.ts';
import {
  checkLiteTopic,
  checkTopicName,
  isLiteHome,
  isOfLiteTopics,
  quoted,
} from '../metadata/names.ts';
import { TRANSACTIONS } from '../transactions/transaction-limits.ts';

// biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what it looks for
const CONTROL_CHARACTER = /[\u0000-\u001f\u007f-\u009f]/;

/** What a decoder puts where bytes were no text. */
const REPLACEMENT_CHARACTER = '\ufffd';

const UTF8_BYTES_PER_UNIT_MAX = 3;

/** Most sends repeat the topic of the one before. */
let lastValidTopic: string | null = null;

/**
 * @returns the topic of all messages
 * @throws BrokerError
 */
export function checkSend(request: Send): string {
  const first = request.messages[0];
  if (first === undefined) {
    throw new BrokerError('messageCorrupted', 'The send holds no message. Send at least one.');
  }
  if (request.messages.length > LIMITS.messagesPerSendMax) {
    throw new BrokerError(
      'messageCorrupted',
      `The send holds ${request.messages.length} messages, the most is ${LIMITS.messagesPerSendMax}. Send them in parts.`,
    );
  }
  if (request.messages.length > 1) checkOneQueue(request, first);
  if (first.liteTopic === undefined) checkPlainTopic(first.topic);
  else checkTopic(first.topic);
  let sizeBytes = 0;
  for (const message of request.messages) {
    checkMessage(message);
    sizeBytes += message.body.length;
  }
  if (sizeBytes > LIMITS.sendSizeBytesMax) {
    throw new BrokerError(
      'bodyTooLarge',
      `The bodies of one send have ${sizeBytes} bytes, the most is ${LIMITS.sendSizeBytesMax}. Send them in parts.`,
    );
  }
  return first.topic;
}

/** The topic of a message without a lite topic. @throws BrokerError */
export function checkPlainTopic(topic: string): void {
  if (isLiteHome(topic)) throw isOfLiteTopics(topic);
  checkTopic(topic);
}

function checkTopic(topic: string): void {
  if (topic !== lastValidTopic) checkTopicName(topic);
  lastValidTopic = topic;
}

function checkOneQueue(request: Send, first: OutgoingMessage): void {
  const other = request.messages.find(({ topic }) => topic !== first.topic);
  if (other !== undefined) {
    throw new BrokerError(
      'messageCorrupted',
      `One send has messages for "${quoted(first.topic)}" and "${quoted(other.topic)}". Send each topic on its own.`,
    );
  }
  if (request.messages.some(({ messageGroup }) => messageGroup !== first.messageGroup)) {
    throw new BrokerError(
      'messageCorrupted',
      'One send has messages of several message groups, which may lie in different queues. Send each group on its own.',
    );
  }
  if (request.messages.some(({ priority = 0 }) => priority !== (first.priority ?? 0))) {
    throw new BrokerError(
      'messageCorrupted',
      'One send has messages of several priorities, which lie in different queues. Send each priority on its own.',
    );
  }
  if (request.messages.some(({ liteTopic }) => liteTopic !== first.liteTopic)) {
    throw new BrokerError(
      'messageCorrupted',
      'One send has messages of several lite topics, or some without one. Send each lite topic on its own.',
    );
  }
}

export function checkMessage(message: OutgoingMessage): void {
  checkBody(message.body);
  checkProperties(message.userProperties);
  checkTag(message.tag);
  checkMessageGroup(message.messageGroup);
  if (message.messageGroup !== undefined && isDelayed(message)) {
    throw new BrokerError(
      'typeNotAccepted',
      'A message has either a message group or a time of delivery. Leave one of them out.',
    );
  }
  checkPriority(message);
  checkLiteMessage(message);
  for (const key of message.keys) checkKey(key);
  checkSizes(message);
  checkMessageId(message.messageId);
  checkOrigin(message);
  checkTransaction(message);
  checkClientTexts(message);
  checkSeparatedSize(message);
}

function checkClientTexts({ producerGroup, replyTo }: OutgoingMessage): void {
  if (producerGroup === undefined && replyTo === undefined) return;
  for (const text of [
    producerGroup,
    replyTo?.clientId,
    replyTo?.correlationId,
    replyTo?.clusterName,
  ]) {
    if (text === undefined) continue;
    if (Buffer.byteLength(text) <= LIMITS.clientTextSizeBytesMax && !CONTROL_CHARACTER.test(text))
      continue;
    throw new BrokerError(
      'badRequest',
      `The producer group or reply address "${quoted(text)}" has control characters or more than ${LIMITS.clientTextSizeBytesMax} bytes.`,
    );
  }
}

function checkBody(body: Uint8Array): void {
  if (body.length > LIMITS.bodySizeBytesMax) {
    throw new BrokerError(
      'bodyTooLarge',
      `The body has ${body.length} bytes, the most is ${LIMITS.bodySizeBytesMax}. Store large contents elsewhere and send a reference.`,
    );
  }
  if (body.length === 0) {
    throw new BrokerError('bodyEmpty', 'The body is empty. A message has at least one byte.');
  }
}

function checkProperties(properties: Readonly<Record<string, string>>): void {
  const keys = Object.keys(properties);
  if (keys.length > LIMITS.propertyCountMax) {
    throw new BrokerError(
      'propertiesTooLarge',
      `The message has ${keys.length} user properties, the most is ${LIMITS.propertyCountMax}. Move some into the body.`,
    );
  }
  for (const key of keys) {
    const value = properties[key] ?? '';
    if (key.trim() === '') {
      throw new BrokerError('illegalPropertyKey', 'A user property has a blank key. Name it.');
    }
    if (RESERVED_PROPERTIES.has(key)) {
      throw new BrokerError(
        'illegalPropertyKey',
        `The user property key "${key}" is reserved for the system. Choose another key.`,
      );
    }
    if (CONTROL_CHARACTER.test(key) || CONTROL_CHARACTER.test(value)) {
      throw new BrokerError(
        'illegalPropertyKey',
        `The user property "${quoted(key)}" holds control characters. Encode its value, for example as base64.`,
      );
    }
  }
}

function checkTag(tag: string | null): void {
  if (tag === null) return;
  if (tag.trim() === '') {
    throw new BrokerError('illegalTag', 'The tag is blank. Leave it out, or give it a name.');
  }
  if (tag.includes('|') || CONTROL_CHARACTER.test(tag)) {
    throw new BrokerError(
      'illegalTag',
      `The tag "${quoted(tag)}" holds "|" or control characters, which filters cannot express. Rename it.`,
    );
  }
}

function checkMessageGroup(messageGroup: string | undefined): void {
  if (messageGroup === undefined) return;
  const sizeBytes = Buffer.byteLength(messageGroup);
  const isTooLong = sizeBytes > LIMITS.messageGroupSizeBytesMax;
  if (messageGroup.trim() !== '' && !isTooLong && !CONTROL_CHARACTER.test(messageGroup)) return;
  throw new BrokerError(
    'badRequest',
    `The message group "${quoted(messageGroup)}" has ${sizeBytes} bytes; 1 to ${LIMITS.messageGroupSizeBytesMax} without control characters are possible. Shorten it, or use a hash of it.`,
  );
}

function checkKey(key: string): void {
  if (key.trim() === '') {
    throw new BrokerError(
      'illegalKey',
      'A message key is blank. Leave it out, or give it a value.',
    );
  }
  if (CONTROL_CHARACTER.test(key)) {
    throw new BrokerError(
      'illegalKey',
      `The message key "${quoted(key)}" holds control characters. Remove them.`,
    );
  }
}

function textsSizeOf(
  { tag, keys, userProperties }: OutgoingMessage,
  sizeOf: (text: string) => number,
): number {
  let sizeBytes = sizeOf(tag ?? '');
  for (const key of keys) sizeBytes += sizeOf(key);
  for (const name of Object.keys(userProperties))
    sizeBytes += sizeOf(name) + sizeOf(userProperties[name] ?? '');
  return sizeBytes;
}

function sizeBytesMaxOf(text: string): number {
  return UTF8_BYTES_PER_UNIT_MAX * text.length;
}

function checkSizes(message: OutgoingMessage): void {
  if (textsSizeOf(message, sizeBytesMaxOf) <= LIMITS.propertiesSizeBytesMax) return;
  const sizeBytes = textsSizeOf(message, Buffer.byteLength);
  if (sizeBytes > LIMITS.propertiesSizeBytesMax) {
    throw new BrokerError(
      'propertiesTooLarge',
      `User properties, tag and keys have ${sizeBytes} bytes together, the most is ${LIMITS.propertiesSizeBytesMax}. Move some into the body.`,
    );
  }
}

function checkSeparatedSize(message: OutgoingMessage): void {
  const { keys, producerGroup, replyTo, traceContext } = message;
  if (keys.length < 2 || (producerGroup === undefined && replyTo === undefined)) return;
  const others = [traceContext, producerGroup, ...Object.values(replyTo ?? {})].join('');
  const sizeBytes = textsSizeOf(message, Buffer.byteLength) + Buffer.byteLength(others);
  const keyCountMax = LIMITS.separatedSizeBytesMax - sizeBytes;
  if (keys.length <= keyCountMax) return;
  throw new BrokerError(
    'propertiesTooLarge',
    `The message has ${keys.length} keys; its record has room to separate ${keyCountMax}. Use fewer.`,
  );
}

function checkMessageId(messageId: string): void {
  if (messageId.trim() === '') {
    throw new BrokerError(
      'illegalMessageId',
      'The message id is blank. Give each message a unique id: it is what makes a retry safe.',
    );
  }
  if (messageId.includes(REPLACEMENT_CHARACTER)) {
    throw new BrokerError(
      'illegalMessageId',
      `The message id "${quoted(messageId)}" is not valid UTF-8: ids that differ could look the same. Use letters and digits.`,
    );
  }
  if (messageId.length > LIMITS.messageIdLengthMax || CONTROL_CHARACTER.test(messageId)) {
    throw new BrokerError(
      'illegalMessageId',
      `The message id "${quoted(messageId)}" has ${messageId.length} characters or holds control characters; the most is ${LIMITS.messageIdLengthMax}. Shorten it.`,
    );
  }
}

/** It is delivered when its producer decides, so it cannot wait for something else too. */
function checkPriority(message: OutgoingMessage): void {
  if (message.priority === undefined) return;
  if (isDelayed(message) || message.messageGroup !== undefined || message.isTransactional) {
    throw new BrokerError(
      'typeNotAccepted',
      'A message with a priority has no message group, no delivery time and no transaction. Leave them out, or the priority.',
    );
  }
}

function checkLiteMessage(message: OutgoingMessage): void {
  const { isTransactional = false, liteTopic, messageGroup, priority = 0 } = message;
  if (liteTopic === undefined) return;
  checkLiteTopic(liteTopic);
  if (isDelayed(message) || messageGroup !== undefined || isTransactional || priority > 0) {
    throw new BrokerError(
      'typeNotAccepted',
      'A message with a lite topic has no message group, no delivery time, no priority and no transaction. Leave them out, or the lite topic.',
    );
  }
}

function checkTransaction(message: OutgoingMessage): void {
  if (message.isTransactional !== true) return;
  if (isDelayed(message) || message.messageGroup !== undefined) {
    throw new BrokerError(
      'typeNotAccepted',
      'A message in a transaction has no delivery time and no message group. Leave them out.',
    );
  }
  const { firstCheckAfterMs = 0 } = message;
  if (firstCheckAfterMs > TRANSACTIONS.firstCheckMsMax) {
    throw new BrokerError(
      'badRequest',
      `The producer is to be asked about its transaction after ${firstCheckAfterMs} ms, the most is ${TRANSACTIONS.firstCheckMsMax}. Ask for less.`,
    );
  }
}

/** What the client's library fills in, not the user. */
function checkOrigin(message: OutgoingMessage): void {
  if (knownHostAddress(message.bornHost) === null) {
    throw new BrokerError(
      'badRequest',
      `The born host "${quoted(message.bornHost)}" is not an address with a port, such as 10.0.0.1:5000.`,
    );
  }
  if (!Number.isSafeInteger(message.bornTimestampMs) || message.bornTimestampMs < 0) {
    throw new BrokerError(
      'badRequest',
      `The born timestamp ${message.bornTimestampMs} is not a number of milliseconds since 1970.`,
    );
  }
  const { traceContext } = message;
  if (traceContext === null) return;
  const sizeBytes = Buffer.byteLength(traceContext);
  if (sizeBytes > LIMITS.traceContextSizeBytesMax || CONTROL_CHARACTER.test(traceContext)) {
    throw new BrokerError(
      'badRequest',
      `The trace context has ${sizeBytes} bytes or holds control characters; the most is ${LIMITS.traceContextSizeBytesMax} bytes.`,
    );
  }
}
