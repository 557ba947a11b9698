/**
 * Validates a send: a record must be able to hold each message, also as a retry or a dead letter. The error codes are
 * those of RocketMQ's proxy; each message names the value, the limit and the remedy.
 */

import { brokerError } from '../../protocol/failures/errors.ts';
import { knownHostAddress } from '../../protocol/message/host-address.ts';
import { isPropertyText, joinKeys, splitKeys } from '../../protocol/message/message-properties.ts';
import {
  CLASSIC_PROPERTIES,
  isDelayed,
  propertiesOf,
  RESERVED_PROPERTIES,
  textsLengthOf,
} from '../../protocol/message-contents.ts';
import type { OutgoingMessage, Send } from './broker-api.ts';
import { checkGrpcRules } from './grpc-rules.ts';
import { GRPC_MESSAGE_LIMITS, MESSAGE_LIMITS as LIMITS } from './limits/messages.ts';
import {
  checkLiteTopic,
  checkTopicName,
  hasControlCharacter,
  isLiteHome,
  isOfLiteTopics,
  quoted,
} from './names.ts';
import { propertiesProblemOf } from './request-bounds.ts';

/** Decoders put this character in place of invalid UTF-8. */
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
    throw brokerError('sendEmpty');
  }
  const { isGrpc = false } = request;
  const { messagesPerSendMax } = isGrpc ? GRPC_MESSAGE_LIMITS : LIMITS;
  if (request.messages.length > messagesPerSendMax) {
    throw brokerError('tooManyMessages', {
      count: request.messages.length,
      countMax: messagesPerSendMax,
    });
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
    throw brokerError('sendTooLarge', { sizeBytes, sizeBytesMax: LIMITS.sendSizeBytesMax });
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
    throw brokerError('mixedTopics', {
      topic: quoted(first.topic),
      otherTopic: quoted(other.topic),
    });
  }
  if (request.messages.some(({ messageGroup }) => messageGroup !== first.messageGroup)) {
    throw brokerError('mixedMessageGroups');
  }
  if (request.messages.some(({ priority = 0 }) => priority !== (first.priority ?? 0))) {
    throw brokerError('mixedPriorities');
  }
  if (request.messages.some(({ liteTopic }) => liteTopic !== first.liteTopic)) {
    throw brokerError('mixedLiteTopics');
  }
}

/** Applies the configured limit. @throws BrokerError bodyTooLarge */
export function checkBodySize(sizeBytes: number, sizeBytesMax: number): void {
  if (sizeBytes > sizeBytesMax) throw brokerError('bodyAboveSetting', { sizeBytes, sizeBytesMax });
}

/**
 * Checks a received message that a consumer sends back. It may be larger than a send, because the broker added properties.
 * @throws BrokerError
 */
export function checkMessage(message: OutgoingMessage): void {
  checkContents(message);
  const problem = propertiesProblemOf(propertiesOf(message, null));
  if (problem !== null) throw brokerError('propertiesUnfit', { problem });
}

function checkContents(message: OutgoingMessage): void {
  checkBody(message.body);
  checkClientTexts(message);
  checkProperties(message);
  checkTag(message.tag);
  checkMessageGroup(message.messageGroup);
  if (message.messageGroup !== undefined && isDelayed(message)) {
    throw brokerError('orderedAndDelayed');
  }
  checkPriority(message);
  checkLiteMessage(message);
  for (const key of message.keys) checkKey(key);
  checkMessageId(message.messageId);
  checkOrigin(message);
  checkTransaction(message);
}

export function isClientText(text: string): boolean {
  return Buffer.byteLength(text) <= LIMITS.clientTextSizeBytesMax && !hasControlCharacter(text);
}

function checkClientTexts({ producerGroup, replyTo }: OutgoingMessage): void {
  if (producerGroup === undefined && replyTo === undefined) return;
  for (const text of [
    producerGroup,
    replyTo?.clientId,
    replyTo?.correlationId,
    replyTo?.clusterName,
  ]) {
    if (text === undefined || isClientText(text)) continue;
    throw brokerError('clientText', {
      text: quoted(text),
      sizeBytesMax: LIMITS.clientTextSizeBytesMax,
    });
  }
}

function checkBody(body: Uint8Array): void {
  if (body.length > LIMITS.sendSizeBytesMax) {
    throw brokerError('bodyAboveLimit', {
      sizeBytes: body.length,
      sizeBytesMax: LIMITS.sendSizeBytesMax,
    });
  }
  if (body.length === 0) {
    throw brokerError('bodyEmpty');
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
    throw brokerError('propertyKeyEmpty');
  }
  if (!isFree) {
    throw brokerError('propertyKeyReserved', { key: quoted(key) });
  }
  if (!isPropertyText(key) || !isPropertyText(value))
    throw brokerError('propertySeparator', { key: quoted(key) });
}

function checkTag(tag: string | null): void {
  if (tag === null) return;
  if (tag === '') {
    throw brokerError('tagEmpty');
  }
  if (!isPropertyText(tag)) throw brokerError('tagSeparator', { tag: quoted(tag) });
}

function checkKey(key: string): void {
  if (splitKeys(key).length === 0) {
    throw brokerError('keyBlank');
  }
  if (!isPropertyText(key)) throw brokerError('keySeparator', { key: quoted(key) });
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
  throw brokerError('propertiesSize', { sizeBytes, sizeBytesMax });
}

export function isMessageGroup(name: string): boolean {
  const isTooLong = Buffer.byteLength(name) > LIMITS.messageGroupSizeBytesMax;
  return name.trim() !== '' && !isTooLong && !hasControlCharacter(name);
}

function checkMessageGroup(messageGroup: string | undefined): void {
  if (messageGroup === undefined || isMessageGroup(messageGroup)) return;
  throw brokerError('messageGroupName', {
    messageGroup: quoted(messageGroup),
    sizeBytes: Buffer.byteLength(messageGroup),
    sizeBytesMax: LIMITS.messageGroupSizeBytesMax,
  });
}

function checkMessageId(messageId: string): void {
  if (messageId.trim() === '') {
    throw brokerError('messageIdBlank');
  }
  if (messageId.includes(REPLACEMENT_CHARACTER)) {
    throw brokerError('messageIdEncoding', { messageId: quoted(messageId) });
  }
  if (messageId.length > LIMITS.messageIdLengthMax || hasControlCharacter(messageId)) {
    throw brokerError('messageIdLength', {
      messageId: quoted(messageId),
      length: messageId.length,
      lengthMax: LIMITS.messageIdLengthMax,
    });
  }
}

function checkPriority(message: OutgoingMessage): void {
  if (message.priority === undefined) return;
  if (isDelayed(message) || message.messageGroup !== undefined || message.isTransactional) {
    throw brokerError('priorityCombined');
  }
}

function checkLiteMessage(message: OutgoingMessage): void {
  const { isTransactional = false, liteTopic, messageGroup, priority = 0 } = message;
  if (liteTopic === undefined) return;
  checkLiteTopic(liteTopic);
  if (isDelayed(message) || messageGroup !== undefined || isTransactional || priority > 0) {
    throw brokerError('liteTopicCombined');
  }
}

function checkTransaction(message: OutgoingMessage): void {
  if (message.isTransactional !== true) return;
  if (isDelayed(message) || message.messageGroup !== undefined) {
    throw brokerError('transactionCombined');
  }
  const { firstCheckAfterMs = 0 } = message;
  if (firstCheckAfterMs > LIMITS.firstCheckMsMax) {
    throw brokerError('firstCheckTooLate', {
      afterMs: firstCheckAfterMs,
      afterMsMax: LIMITS.firstCheckMsMax,
    });
  }
}

/** Checks the fields that the client library fills in. */
function checkOrigin(message: OutgoingMessage): void {
  if (knownHostAddress(message.bornHost) === null) {
    throw brokerError('bornHost', { bornHost: quoted(message.bornHost) });
  }
  if (!Number.isSafeInteger(message.bornTimestampMs) || message.bornTimestampMs < 0) {
    throw brokerError('bornTimestamp', { bornTimestampMs: message.bornTimestampMs });
  }
  if (!isPropertyText(message.traceContext ?? '')) throw brokerError('traceContextSeparator');
}
