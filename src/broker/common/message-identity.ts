/**
 * Decides whether two messages are the same. The id alone is not enough: RocketMQ's libraries build it from the MAC address,
 * half the process id, the second and a counter, so containers, worker threads and cloned machines give different messages the
 * same id.
 *
 * A repeat has the same sender, id and contents. If the sender is unknown, born host, port and time stand in for it: a
 * gateway's retry keeps them, a client's does not.
 */
import { hash } from 'node:crypto';
import { crc32 } from '../../base/crc32.ts';
import { LruCache } from '../../base/lru-cache.ts';
import { formatHostAddress, parseHostAddress } from '../../protocol/message/host-address.ts';
import { MESSAGE_PROPERTY } from '../../protocol/message/message-properties.ts';
import {
  isBodyCompressed,
  messageIdOf,
  type StoredMessage,
} from '../../protocol/message/message-record.ts';
import { ONCE_PROPERTY } from '../../protocol/message/once-key.ts';
import { isTraceProperty } from '../../protocol/message/trace-properties.ts';
import { propertiesOf } from '../../protocol/message-contents.ts';
import type { OutgoingMessage } from './broker-api.ts';
import { RECENT_SENDS } from './limits/produce.ts';

/** 66 bits, so that clients do not collide by accident. */
export const SENDER_LENGTH = 11;
/**
 * In a record the sender may be followed by its entry mark: `@GROUP` if it entered at another broker group
 * (cluster/forwarded-sends.ts), and `/NODE`.
 */
export const ENTRY_MARK_LENGTH_MAX = 2 * (1 + 64);
/** The entry mark in a client id. A leader that does not know the mark sees another sender, which is safe. */
const VIA = /\n([\w@-]{0,64})(\/[\w-]{1,64})?$/;
/** 36 bits tell the processes of a cluster apart. */
const NODE_MARK_LENGTH = 6;
/** A fingerprint covers this many bytes, enough to tell most bodies apart. */
const PRINTED_BODY_SIZE_BYTES = 1024;
const FNV_PRIME = 0x0100_0193;

/** These and the properties of tracing agents do not count as contents; a client may renew them with each attempt. */
const NO_CONTENTS: ReadonlySet<string> = new Set([
  MESSAGE_PROPERTY.traceContext,
  MESSAGE_PROPERTY.sender,
  MESSAGE_PROPERTY.liteOrderKey,
]);

export interface MessageIdentity {
  readonly topic: string;
  readonly messageId: string;
  /** null: not known. */
  readonly sender: string | null;
  /** Born host and time. */
  readonly origin: string;
  readonly isCompressed: boolean;
  readonly userFlag: number;
  readonly body: Uint8Array;
  readonly properties: ReadonlyMap<string, string>;
}

const senders = new LruCache<string, string>(RECENT_SENDS.sendersMax);

/** The sender is short, because every record carries it. */
export function senderOf(clientId: string): string {
  const known = senders.get(clientId);
  if (known !== undefined) return known;
  const via = VIA.exec(clientId);
  const [, group = '', node = ''] = via ?? [];
  const sender = hashOf(clientId.slice(0, via?.index)) + (group && entryMarkOf(group)) + node;
  senders.set(clientId, sender);
  return sender;
}

/** @returns {@link SENDER_LENGTH} characters */
export function hashOf(text: string): string {
  return hash('sha256', text, 'base64url').slice(0, SENDER_LENGTH);
}

export function clientIdVia(clientId: string, entryGroup: string): string {
  const via = VIA.exec(clientId);
  return `${clientId.slice(0, via?.index)}\n${entryGroup}${via?.[2] ?? ''}`;
}

/** What a classic port adds to client ids. Its connections can have the address and port of those at another node. */
export function nodeMarkOf(bootId: string): string {
  return `\n/${hashOf(bootId).slice(0, NODE_MARK_LENGTH)}`;
}

/** @returns `/NODE` of a sender or an entry mark; empty if it has none */
export function entryNodeIn(marked: string): string {
  const at = marked.indexOf('/');
  return at < 0 ? '' : marked.slice(at);
}

export function entryMarkOf(entryGroup: string): string {
  return `@${entryGroup}`;
}

/** The `GROUP/NODE` that took the message from its producer. Either part may be missing; the default group is the storing one. */
export function entryGroupOf({ properties }: StoredMessage): string {
  return properties.get(MESSAGE_PROPERTY.sender)?.slice(SENDER_LENGTH).replace('@', '') ?? '';
}

/** A producer is the same sender, whichever broker group it sends through. */
export function withoutEntryMark(sender: string | null | undefined): string | null {
  return sender?.slice(0, SENDER_LENGTH) ?? null;
}

export function identityOf(message: OutgoingMessage, sender: string | null): MessageIdentity {
  return {
    topic: message.topic,
    messageId: message.messageId,
    sender: withoutEntryMark(sender),
    origin: originOf(message),
    isCompressed: message.bodyEncoding === 'gzip',
    userFlag: message.userFlag ?? 0,
    body: message.body,
    properties: propertiesOf(message, sender),
  };
}

/** null: a copy that the broker made, which no producer sends again. */
export function identityOfStored(message: StoredMessage): MessageIdentity | null {
  const { properties } = message;
  const messageId = messageIdOf(message);
  if (messageId === null || properties.has(MESSAGE_PROPERTY.deadLetterOriginTopic)) return null;
  return {
    topic: message.topic,
    messageId,
    sender: withoutEntryMark(properties.get(MESSAGE_PROPERTY.sender)),
    origin: originOf(message),
    isCompressed: isBodyCompressed(message),
    userFlag: message.flag >>> 0,
    body: message.body,
    properties,
  };
}

export function isSameMessage(a: MessageIdentity, b: MessageIdentity): boolean {
  const isSameSender =
    a.sender !== null && b.sender !== null ? a.sender === b.sender : a.origin === b.origin;
  return (
    isSameSender &&
    a.messageId === b.messageId &&
    a.topic === b.topic &&
    a.isCompressed === b.isCompressed &&
    a.userFlag === b.userFlag &&
    Buffer.compare(a.body, b.body) === 0 &&
    hasSameContents(withStoredKey(a.properties), withStoredKey(b.properties))
  );
}

/**
 * A topic with an idempotency window renames the key property, and the window may be turned on or off between a send
 * and its retry.
 */
function withStoredKey(properties: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  const key = properties.get(ONCE_PROPERTY.key);
  if (key === undefined) return properties;
  const renamed = new Map(properties).set(ONCE_PROPERTY.stored, key);
  renamed.delete(ONCE_PROPERTY.key);
  renamed.delete(ONCE_PROPERTY.since);
  return renamed;
}

/** A fingerprint: equal for the same message, rarely for different ones. @param who sender or origin */
export function printOf(
  { topic, messageId, body }: Pick<OutgoingMessage, 'topic' | 'messageId' | 'body'>,
  who: string,
): number {
  const printed =
    body.length > PRINTED_BODY_SIZE_BYTES ? body.subarray(0, PRINTED_BODY_SIZE_BYTES) : body;
  return withText(withText(withText(crc32(printed, body.length), who), topic), messageId) >>> 0;
}

/** FNV-1a with a fold, because the index of places uses the low bits. */
function withText(print: number, text: string): number {
  let mixed = print | 0;
  for (let i = 0; i < text.length; i++) mixed = Math.imul(mixed ^ text.charCodeAt(i), FNV_PRIME);
  return mixed ^ (mixed >>> 15);
}

/** The origin is normalised as in a record, however the client writes its address. */
export function originOf(message: {
  readonly bornHost: string;
  readonly bornTimestampMs: number;
}): string {
  const host = parseHostAddress(message.bornHost);
  return `${host === null ? '' : formatHostAddress(host)} ${message.bornTimestampMs}`;
}

function hasSameContents(a: ReadonlyMap<string, string>, b: ReadonlyMap<string, string>): boolean {
  const contentsOf = (properties: ReadonlyMap<string, string>) =>
    [...properties].filter(([name]) => !NO_CONTENTS.has(name) && !isTraceProperty(name));
  const contents = contentsOf(a);
  return (
    contents.length === contentsOf(b).length &&
    contents.every(([name, value]) => b.get(name) === value)
  );
}
