/** What the log has of a bundle (ADR-42): a summary in the bundle's topic, and each part as a message that names the bundle. */
import { hash } from 'node:crypto';
import { MESSAGE_PROPERTY } from '../message/message-properties.ts';
import { messageIdOf, type StoredMessage } from '../message/message-record.ts';
import { isTraceProperty } from '../message/trace-properties.ts';
import type { MessageContents } from '../requests/contents.ts';
import { namespaceOfBundleTopic } from '../reserved-topics.ts';
import { type Part, parseBundle } from './bundle-body.ts';
import { BUNDLE_PROPERTY, type BundleReference, bundleOf, partIdOf } from './bundle-reference.ts';

const COPY_MARKS = [
  MESSAGE_PROPERTY.deadLetterOriginTopic,
  MESSAGE_PROPERTY.originMessageId,
  MESSAGE_PROPERTY.retryTopic,
];
const SUMMARY_START = '{"sha256":"';
const DIGEST_LENGTH = 64;

/** @returns null also for a retry or a dead letter of a part */
export function bundleOfStored(message: StoredMessage): BundleReference | null {
  const { properties } = message;
  const reference = properties.get(BUNDLE_PROPERTY);
  if (reference === undefined || COPY_MARKS.some((name) => properties.has(name))) return null;
  return bundleOf(messageIdOf(message) ?? '', reference);
}

/** The parts are in the namespace of the bundle's topic. @param bundle with an expanded body @throws BrokerError */
export function partsOf({ body, topic }: Pick<MessageContents, 'body' | 'topic'>): readonly Part[] {
  const [parts, prefix] = [parseBundle(body), namespaceOfBundleTopic(topic)];
  return prefix === '' ? parts : parts.map((part) => ({ ...part, topic: prefix + part.topic }));
}

/** @throws BrokerError */
export function partMessagesOf(bundle: MessageContents): readonly MessageContents[] {
  const { bornHost, bornTimestampMs, isTraced, messageId, traceContext } = bundle;
  // A tracing agent sees only the bundle.
  const traced = Object.fromEntries(
    Object.entries(bundle.userProperties).filter(([name]) => isTraceProperty(name)),
  );
  return partsOf(bundle).map((part, at, { length }) => ({
    topic: part.topic,
    messageId: partIdOf(messageId, at + 1),
    body: part.body,
    bodyEncoding: 'identity',
    tag: part.tag,
    keys: part.keys,
    userProperties: Object.assign({}, traced, part.userProperties, {
      [BUNDLE_PROPERTY]: `${bundle.topic} ${messageId} ${at + 1}/${length}`,
    }),
    bornTimestampMs,
    bornHost,
    traceContext,
    messageGroup: part.messageGroup,
    deliverAtMs: part.deliverAtMs,
    isTraced,
  }));
}

/** The body of a stored bundle: a digest of the body that was sent, and the topic of each part. */
export function summaryOf(body: Uint8Array, parts: readonly Pick<Part, 'topic'>[]): Uint8Array {
  const topics = parts.map(({ topic }) => topic);
  return Buffer.from(JSON.stringify({ sha256: hash('sha256', body), topics }));
}

/** Equal for the body of an undecided bundle and its summary. No valid part begins like a summary. */
export function digestOfBundle(body: Uint8Array): Uint8Array {
  const isSummary = Buffer.from(SUMMARY_START).equals(body.subarray(0, SUMMARY_START.length));
  if (!isSummary) return Buffer.from(hash('sha256', body));
  return body.subarray(SUMMARY_START.length, SUMMARY_START.length + DIGEST_LENGTH);
}
