/**
 * Validates a send: a record must be able to hold each message, also as a retry or a dead letter. The error codes are
 * those of RocketMQ's proxy; each message names the value, the limit and the remedy.
 */

import { knownHostAddress } from '../../protocol/message/host-address.ts';
import { isPropertyText, joinKeys, splitKeys } from '../../protocol/message/message-properties.ts';
import {
  BrokerError,
  type BrokerErrorCode,
  type OutgoingMessage,
  type Send,
} from './broker-api.ts';
import { checkGrpcRules } from './grpc-rules.ts';
import { GRPC_MESSAGE_LIMITS, MESSAGE_LIMITS as LIMITS } from './limits.ts';
import {
  CLASSIC_PROPERTIES,
  isDelayed,
  propertiesOf,
  RESERVED_PROPERTIES,
  textsLengthOf,
} from './message-contents.ts';
import {
  checkLiteTopic,
  checkTopicName,
  hasControlCharacter,
  isLiteHome,
  isOfLiteTopics,
  quoted,
} from './names.ts';
import { propertiesProblemOf } from './request-bounds.ts';

/** Decoders put it in place of invalid UTF-8. */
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
  const { isGrpc = false } = request;
  const { messagesPerSendMax } = isGrpc ? GRPC_MESSAGE_LIMITS : LIMITS;
  if (request.messages.length > messagesPerSendMax) {
    throw new BrokerError(
      'messageCorrupted',
      `The send holds ${request.messages.length} messages, the most is ${messagesPerSendMax}. Send them in parts.`,
    );
  }
  if (request.messages.length > 1) checkOneQueue(request, first);
  if (first.liteTopic === undefined) checkPlainTopic(first.topic);
  else checkTopic(first.topic);
  let sizeBytes = 0;
  for (const message of request.messages) {
    if (isGrpc) checkGrpcRules(message);
    checkContents(message);
    checkSeparatedSize(message);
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

/** Checks the topic of a message without a lite topic. @throws BrokerError */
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

/** Applies the configured limit. @throws BrokerError bodyTooLarge */
export function checkBodySizes({ messages }: Send, sizeBytesMax: number): void {
  for (const { body } of messages) {
    if (body.length <= sizeBytesMax) continue;
    throw new BrokerError(
      'bodyTooLarge',
      `The body has ${body.length} bytes, the most is ${sizeBytesMax} (setting body-size-bytes-max). Store large contents elsewhere and send a reference.`,
    );
  }
}

/**
 * Checks a received message that a consumer sends back. It may be larger than a send, because the broker added properties.
 * @throws BrokerError
 */
export function checkMessage(message: OutgoingMessage): void {
  checkContents(message);
  const problem = propertiesProblemOf(propertiesOf(message, null));
  if (problem !== null) throw new BrokerError('propertiesTooLarge', `The message has ${problem}.`);
}

function checkContents(message: OutgoingMessage): void {
  checkBody(message.body);
  checkClientTexts(message);
  checkProperties(message);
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
  checkMessageId(message.messageId);
  checkOrigin(message);
  checkTransaction(message);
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
    if (Buffer.byteLength(text) <= LIMITS.clientTextSizeBytesMax && !hasControlCharacter(text))
      continue;
    throw new BrokerError(
      'badRequest',
      `The producer group or reply address "${quoted(text)}" has control characters or more than ${LIMITS.clientTextSizeBytesMax} bytes.`,
    );
  }
}

function checkBody(body: Uint8Array): void {
  if (body.length > LIMITS.sendSizeBytesMax) {
    throw new BrokerError(
      'bodyTooLarge',
      `The body has ${body.length} bytes, the most is ${LIMITS.sendSizeBytesMax}. Store large contents elsewhere and send a reference.`,
    );
  }
  if (body.length === 0) {
    throw new BrokerError('bodyEmpty', 'The body is empty. A message has at least one byte.');
  }
}

function checkProperties({ classicProperties, userProperties }: OutgoingMessage): void {
  for (const key of Object.keys(userProperties))
    checkProperty(key, userProperties[key] ?? '', !RESERVED_PROPERTIES.has(key));
  if (classicProperties === undefined) return;
  for (const [key, value] of Object.entries(classicProperties))
    checkProperty(key, value, CLASSIC_PROPERTIES.has(key));
}

function checkProperty(key: string, value: string, isFree: boolean): void {
  if (key === '') {
    throw new BrokerError('illegalPropertyKey', 'A user property has an empty key. Name it.');
  }
  if (!isFree) {
    throw new BrokerError(
      'illegalPropertyKey',
      `The user property key "${quoted(key)}" is reserved for the system. Choose another key.`,
    );
  }
  if (!isPropertyText(key) || !isPropertyText(value))
    throw holdsSeparator('illegalPropertyKey', `user property "${quoted(key)}"`);
}

function checkTag(tag: string | null): void {
  if (tag === null) return;
  if (tag === '') {
    throw new BrokerError('illegalTag', 'The tag is empty. Leave it out, or give it a name.');
  }
  if (!isPropertyText(tag)) throw holdsSeparator('illegalTag', `tag "${quoted(tag)}"`);
}

function checkKey(key: string): void {
  if (splitKeys(key).length === 0) {
    throw new BrokerError(
      'illegalKey',
      'A message key is blank. Leave it out, or give it a value.',
    );
  }
  if (!isPropertyText(key)) throw holdsSeparator('illegalKey', `message key "${quoted(key)}"`);
}

function holdsSeparator(code: BrokerErrorCode, what: string): BrokerError {
  return new BrokerError(
    code,
    `The ${what} holds U+0001 or U+0002, which separate properties. Encode it, for example as base64.`,
  );
}

function checkSeparatedSize(message: OutgoingMessage): void {
  const { classicProperties, keys, producerGroup, replyTo, tag, traceContext } = message;
  const sizeBytesMax = LIMITS.separatedSizeBytesMax;
  // Client texts are bounded, and fit in the other half.
  if (UTF8_BYTES_PER_UNIT_MAX * textsLengthOf(message) <= sizeBytesMax / 2) return;
  const properties = Object.entries({ ...message.userProperties, ...classicProperties });
  const texts = [tag, joinKeys(keys), traceContext, producerGroup, ...Object.values(replyTo ?? {})];
  const sizeBytes = Buffer.byteLength(
    [...texts, ...properties.map(([name, value]) => `${name} ${value} `)].join(''),
  );
  if (sizeBytes <= sizeBytesMax) return;
  throw new BrokerError(
    'propertiesTooLarge',
    `Properties, tag and keys have ${sizeBytes} bytes with their separators, the most is ${sizeBytesMax}. Move some into the body.`,
  );
}

function checkMessageGroup(messageGroup: string | undefined): void {
  if (messageGroup === undefined) return;
  const sizeBytes = Buffer.byteLength(messageGroup);
  const isTooLong = sizeBytes > LIMITS.messageGroupSizeBytesMax;
  if (messageGroup.trim() !== '' && !isTooLong && !hasControlCharacter(messageGroup)) return;
  throw new BrokerError(
    'badRequest',
    `The message group "${quoted(messageGroup)}" has ${sizeBytes} bytes; 1 to ${LIMITS.messageGroupSizeBytesMax} without control characters are possible. Shorten it, or use a hash of it.`,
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
  if (messageId.length > LIMITS.messageIdLengthMax || hasControlCharacter(messageId)) {
    throw new BrokerError(
      'illegalMessageId',
      `The message id "${quoted(messageId)}" has ${messageId.length} characters or holds control characters; the most is ${LIMITS.messageIdLengthMax}. Shorten it.`,
    );
  }
}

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
  if (firstCheckAfterMs > LIMITS.firstCheckMsMax) {
    throw new BrokerError(
      'badRequest',
      `The producer is to be asked about its transaction after ${firstCheckAfterMs} ms, the most is ${LIMITS.firstCheckMsMax}. Ask for less.`,
    );
  }
}

/** Checks the fields that the client library fills in. */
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
  if (!isPropertyText(message.traceContext ?? ''))
    throw holdsSeparator('badRequest', 'trace context');
}
