/** Converts between sends and drafts (protocol/message-draft.ts). */
import { unclearedBytes, viewOf } from '../../base/bytes.ts';
import { CorruptionError } from '../../base/errors.ts';
import { Loan } from '../../base/loan.ts';
import { QueueOffset } from '../../base/units.ts';
import {
  joinKeys,
  MESSAGE_GROUP_PROPERTY,
  MESSAGE_PROPERTY,
  parseProperties,
} from '../../protocol/message/message-properties.ts';
import {
  decodeMessageRecord,
  emptyLayout,
  type MessageLayout,
  messageLayoutAt,
  recordFormOf,
  type StoredMessage,
  TOTAL_SIZE_AT,
  writeMessageRecord,
} from '../../protocol/message/message-record.ts';
import { contentsOf, REGION_PROPERTY, storedMessageOf } from '../../protocol/message-contents.ts';
import {
  ANY_QUEUE,
  hasValidHead,
  NO_HOST,
  storedMessageOfDraft,
} from '../../protocol/message-draft.ts';
import { isOrdered } from '../../protocol/requests/produce.ts';
import type { QueueKeys } from '../../protocol/topic-layout.ts';
import {
  BrokerError,
  type DraftedSend,
  type EncodedSend,
  type OutgoingMessage,
  type Send,
  type SendDraftsRequest,
} from './broker-api.ts';
import { JOINT_CALLS } from './limits/produce.ts';
import { senderOf } from './message-identity.ts';
import { type PlainProperties, propertiesIn } from './plain-properties.ts';
import { checkSend } from './send-validation.ts';

const checkedLayout = emptyLayout();
const NO_PLACE = { queueId: ANY_QUEUE, queueOffset: QueueOffset(0), storeTimestampMs: 0 };

export interface SentMessage {
  readonly message: OutgoingMessage;
  /** null if the request does not name its sender. */
  readonly sender: string | null;
}

/**
 * A record cannot hold every invalid message faithfully: a reserved name would become a system property.
 * @returns null for an invalid send. It travels as `send`, so that the leader ranks its refusal among the others.
 */
export function draftsOf(send: Send): SendDraftsRequest | null {
  const { messages, clientId, queueId, quotaUser: user } = send;
  try {
    checkSend(send);
    for (const message of messages) checkNumbers(message);
  } catch (error) {
    if (error instanceof BrokerError) return null;
    throw error;
  }
  const { topic, isTraced: isClassic = false } = messages[0]!; // checked
  const sender = clientId === undefined ? null : senderOf(clientId);
  const firstChecks = messages.some(({ isTransactional }) => isTransactional)
    ? messages.map(({ firstCheckAfterMs }) => ({ afterMs: firstCheckAfterMs }))
    : [];
  const count = messages.length;
  return {
    kind: 'sendDrafts',
    topics: [topic],
    drafts: count === 1 ? draftOf(messages[0]!, sender) : runOf(messages, sender),
    quotaUsers: user === undefined ? [] : [{ from: 0, user }],
    sends: [{ count, clientId, queueId, isClassic, isOrdered: isOrdered(send), firstChecks }],
  };
}

/** The size of a run is known only when all its drafts are written. */
function runOf(messages: readonly OutgoingMessage[], sender: string | null): Uint8Array {
  const run = new Loan(messages.reduce((sum, { body }) => sum + body.length, 0));
  for (const message of messages) {
    const stored = storedMessageOf(message, sender, NO_PLACE, NO_HOST);
    const form = recordFormOf(stored);
    const at = run.extend(form.sizeBytes);
    writeMessageRecord(run.bytes, run.view, at, stored, form);
  }
  const { buffer, bytes, at } = roomForDraft(run.length);
  bytes.set(run.used, at);
  run.end();
  return new Uint8Array(buffer, at, run.length);
}

/** @param drafts the records of one send. @returns the properties of the first; null unless all are plain and fit in the short form */
export function plainIdIn(drafts: Uint8Array): PlainProperties | null {
  if (drafts.length > JOINT_CALLS.sizeBytesMax) return null;
  const view = viewOf(drafts);
  let first: PlainProperties | null = null;
  for (let at = 0; at < drafts.length; at += checkedLayout.sizeBytes) {
    const layout = messageLayoutAt(view, at, checkedLayout);
    if (layout.bodySizeBytes > JOINT_CALLS.sendSizeBytesMax || !hasValidHead(view, layout))
      return null;
    const properties = propertiesIn(view, layout.propertiesAt, at + layout.sizeBytes);
    if (properties?.special !== null) return null;
    first ??= { ...properties };
  }
  return first;
}

/** Successive small drafts lie side by side in a block, so a call that carries several of them needs no copy. */
let block = blockOf(0);

function blockOf(sizeBytes: number) {
  const bytes = unclearedBytes(sizeBytes);
  return { buffer: bytes.buffer, bytes, view: viewOf(bytes), at: 0, end: 0 };
}

/** @returns a block in which the caller has to write from `at` to `end`; both are valid until the next call */
export function roomForDraft(sizeBytes: number): Readonly<typeof block> {
  const isLarge = 2 * sizeBytes > JOINT_CALLS.sizeBytesMax;
  if (!isLarge && block.end + sizeBytes > block.bytes.length)
    block = blockOf(JOINT_CALLS.sizeBytesMax);
  const room = isLarge ? blockOf(sizeBytes) : block;
  room.at = room.end;
  room.end += sizeBytes;
  return room;
}

/** @param message a valid one */
export function draftOf(
  message: OutgoingMessage,
  sender: string | null,
  liteOrderKey: number | null = null,
): Uint8Array {
  const stored = storedMessageOf(message, sender, NO_PLACE, NO_HOST, liteOrderKey);
  const form = recordFormOf(stored);
  const { buffer, bytes, view, at } = roomForDraft(form.sizeBytes);
  writeMessageRecord(bytes, view, at, stored, form);
  return new Uint8Array(buffer, at, form.sizeBytes);
}

/** Copies them only if they are not adjacent. @param parts not empty */
export function joinedDrafts(parts: readonly Uint8Array[]): Uint8Array {
  const first = parts[0]!; // not empty
  if (parts.length === 1) return first;
  const { buffer, byteOffset } = first;
  let end = byteOffset;
  for (const part of parts) {
    if (part.byteOffset !== end || part.buffer !== buffer) return Buffer.concat(parts);
    end += part.length;
  }
  return new Uint8Array(buffer, byteOffset, end - byteOffset);
}

/** @throws BrokerError when the bytes are not records */
export function layoutsOf(drafts: DataView): readonly MessageLayout[] {
  const layouts: MessageLayout[] = [];
  for (let at = 0; at < drafts.byteLength;) {
    const layout = unlessCorrupt(messageLayoutAt, drafts, at);
    layouts.push(layout);
    at += layout.sizeBytes;
  }
  return layouts;
}

/** @throws BrokerError when the bytes are not records */
export function draftCountOf(drafts: DataView): number {
  let count = 0;
  for (let at = 0; at < drafts.byteLength; count++)
    at += unlessCorrupt(checkedLayoutAt, drafts, at).sizeBytes;
  return count;
}

function checkedLayoutAt(drafts: DataView, at: number): MessageLayout {
  return messageLayoutAt(drafts, at, checkedLayout);
}

/** Where so many records end. */
export function draftsEnd(drafts: DataView, from: number, count: number): number {
  let at = from;
  for (let left = count; left > 0; left--) at += drafts.getUint32(at + TOTAL_SIZE_AT);
  return at;
}

/**
 * Whether the drafts from another process may share a call. They must be the records of one send, and begin with the one
 * topic that access control has authorized.
 * @throws BrokerError when the bytes are not records
 */
export function isOneSend({ topics, drafts, sends }: SendDraftsRequest): boolean {
  const view = viewOf(drafts);
  if (drafts.length === 0 || draftCountOf(view) !== sends[0]?.count) return false;
  const first = checkedLayoutAt(view, 0);
  const name = drafts.subarray(first.topicAt, first.topicAt + first.topicSizeBytes);
  return String.fromCharCode(...name) === topics[0];
}

/** @param drafts the drafts of one send; they are records, but need not be valid */
export function queueKeysOf(drafts: Uint8Array, { queueId, isOrdered }: DraftedSend): QueueKeys {
  if (queueId !== undefined) return { queueId, messageGroup: undefined, messageId: '' };
  const first = messageLayoutAt(viewOf(drafts), 0);
  const bytes = Buffer.from(drafts.buffer, drafts.byteOffset, first.sizeBytes);
  const properties = parseProperties(bytes.toString('utf8', first.propertiesAt));
  const messageGroup = isOrdered ? properties?.get(MESSAGE_GROUP_PROPERTY) : undefined;
  return { queueId, messageGroup, messageId: properties?.get(MESSAGE_PROPERTY.uniqueKey) ?? '' };
}

/** The message that a `send` request would carry for a draft that the leader can copy. */
export function decodeDraft(view: DataView, at: number, firstCheckAfterMs?: number): SentMessage {
  const stored = storedMessageOfDraft(view, checkedLayoutAt(view, at));
  const sender = stored.properties.get(MESSAGE_PROPERTY.sender) ?? null;
  return { message: messageOf(stored, firstCheckAfterMs), sender };
}

/** Decodes a send for its trace. @throws BrokerError messageCorrupted */
export function decodeEncodedSend({ drafts, drafted, plainId, quotaUser }: EncodedSend): Send {
  const view = viewOf(drafts);
  if (plainId?.isClassic !== true) return { ...decodeSend(drafts, drafted), quotaUser };
  const messages = layoutsOf(view).map(({ at }) => decodeDraft(view, at).message);
  return { messages, clientId: drafted.clientId, queueId: drafted.queueId, quotaUser };
}

/** The inverse of {@link draftsOf}. The result still needs `checkSend`. @throws BrokerError messageCorrupted */
export function decodeSend(
  drafts: Uint8Array,
  { clientId, queueId, firstChecks }: DraftedSend,
): Send {
  const messages = layoutsOf(viewOf(drafts)).map(({ at }, number) =>
    messageOf(unlessCorrupt(decodeMessageRecord, drafts, at), firstChecks[number]?.afterMs),
  );
  for (const message of messages) checkNumbers(message);
  return { messages, clientId, queueId };
}

/** Unlike `contentsOf` alone, this keeps all that `storedMessageOf` needs to write the same record again. */
function messageOf(stored: StoredMessage, firstCheckAfterMs: number | undefined): OutgoingMessage {
  const { properties } = stored;
  const numberOf = (name: string) =>
    properties.has(name) ? Number(properties.get(name)) : undefined;
  const contents = contentsOf(stored);
  const keys = properties.get(MESSAGE_PROPERTY.keys);
  // The message group and the reply address use names that a producer may set too. Its own properties precede the id.
  const names = [...properties.keys()];
  const later = names.slice(names.indexOf(MESSAGE_PROPERTY.uniqueKey));
  const own = (all: Readonly<Record<string, string>> = {}) =>
    Object.fromEntries(Object.entries(all).filter(([name]) => !later.includes(name)));
  const message = Object.assign(contents, {
    userProperties:
      contents.messageGroup === undefined ? contents.userProperties : own(contents.userProperties),
    keys: keys === undefined || joinKeys(contents.keys) === keys ? contents.keys : [keys],
    isTraced: properties.has(REGION_PROPERTY),
    delayMs: numberOf(MESSAGE_PROPERTY.delayMs),
    delayLevel: numberOf(MESSAGE_PROPERTY.delayLevel),
    firstCheckAfterMs,
  });
  const clusterName = properties.get(MESSAGE_PROPERTY.cluster);
  if (clusterName === undefined) return message;
  const replyTo = {
    clientId: properties.get(MESSAGE_PROPERTY.replyToClient) ?? '',
    correlationId: properties.get(MESSAGE_PROPERTY.correlationId) ?? '',
    ttlMs: numberOf(MESSAGE_PROPERTY.replyTtlMs) ?? 0,
    clusterName,
  };
  return { ...message, classicProperties: own(contents.classicProperties), replyTo };
}

/** A record holds these numbers as text. They must be ones that `send` can carry. */
function checkNumbers(message: OutgoingMessage): void {
  const {
    priority = 0,
    delayLevel = 0,
    delayMs = 0,
    deliverAtMs = 0,
    firstCheckAfterMs = 0,
  } = message;
  const times = [delayMs, deliverAtMs, firstCheckAfterMs, message.replyTo?.ttlMs ?? 0];
  const areTimes = times.every((ms) => Number.isSafeInteger(ms) && ms >= 0);
  if (areTimes && priority >>> 0 === priority && delayLevel >>> 0 === delayLevel) return;
  throw new BrokerError('messageCorrupted', 'The draft has a number that is out of range.');
}

function unlessCorrupt<Bytes, T>(
  read: (bytes: Bytes, at: number) => T,
  bytes: Bytes,
  at: number,
): T {
  try {
    return read(bytes, at);
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    throw new BrokerError('messageCorrupted', error.message, { cause: error });
  }
}
