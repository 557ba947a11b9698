/**
 * The rules of RocketMQ's proxy for gRPC producers, beyond send-validation.ts. RocketMQ's brokers have none, so classic
 * producers and the command line are exempt, and consumers of both protocols can receive messages that break these rules.
 */

import { BrokerError, type OutgoingMessage } from './broker-api.ts';
import { GRPC_MESSAGE_LIMITS as LIMITS } from './limits/messages.ts';
import { hasControlCharacter, quoted } from './names.ts';

const UTF8_BYTES_PER_UNIT_MAX = 3;

/** @throws BrokerError */
export function checkGrpcRules(message: OutgoingMessage): void {
  checkProperties(message.userProperties);
  checkTag(message.tag);
  for (const key of message.keys) checkKey(key);
  checkSizes(message);
  checkTraceContext(message.traceContext);
}

function checkProperties(properties: Readonly<Record<string, string>>): void {
  const keys = Object.keys(properties);
  if (keys.length > LIMITS.propertyCountMax) {
    throw new BrokerError(
      'propertiesTooLarge',
      `The message has ${keys.length} user properties; the limit is ${LIMITS.propertyCountMax}. Move some into the body.`,
    );
  }
  for (const key of keys) {
    const value = properties[key] ?? '';
    if (key.trim() === '') {
      throw new BrokerError('illegalPropertyKey', 'A user property has a blank key. Name it.');
    }
    if (hasControlCharacter(key) || hasControlCharacter(value)) {
      throw new BrokerError(
        'illegalPropertyKey',
        `The user property "${quoted(key)}" contains control characters. Encode its value, for example as base64.`,
      );
    }
  }
}

function checkTag(tag: string | null): void {
  if (tag === null) return;
  if (tag.trim() === '') {
    throw new BrokerError('illegalTag', 'The tag is blank. Omit it, or give it a value.');
  }
  if (tag.includes('|') || hasControlCharacter(tag)) {
    throw new BrokerError(
      'illegalTag',
      `The tag "${quoted(tag)}" holds "|" or control characters, which filters cannot express. Rename it.`,
    );
  }
}

function checkKey(key: string): void {
  if (key.trim() === '') {
    throw new BrokerError(
      'illegalKey',
      'A message key is blank. Leave it out, or give it a value.',
    );
  }
  if (hasControlCharacter(key)) {
    throw new BrokerError(
      'illegalKey',
      `The message key "${quoted(key)}" contains control characters. Remove them.`,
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
      `User properties, tag and keys have ${sizeBytes} bytes together; the limit is ${LIMITS.propertiesSizeBytesMax}. Move some into the body.`,
    );
  }
}

function checkTraceContext(traceContext: string | null): void {
  if (traceContext === null) return;
  const sizeBytes = Buffer.byteLength(traceContext);
  if (sizeBytes > LIMITS.traceContextSizeBytesMax || hasControlCharacter(traceContext)) {
    throw new BrokerError(
      'badRequest',
      `The trace context has ${sizeBytes} bytes or contains control characters; the limit is ${LIMITS.traceContextSizeBytesMax} bytes.`,
    );
  }
}
