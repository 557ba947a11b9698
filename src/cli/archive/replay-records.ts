/** The copies that a replay stores. */

import type { OutgoingMessage } from '../../protocol/broker-api.ts';
import { addressedTo, addresseeOf } from '../../protocol/message/addressee.ts';
import { MESSAGE_PROPERTY } from '../../protocol/message/message-properties.ts';
import { messageIdOf, type StoredMessage } from '../../protocol/message/message-record.ts';
import { onceKeyOf } from '../../protocol/message/once-key.ts';
import { contentsOf, storedMessageOf } from '../../protocol/message-contents.ts';
import { liteHomeOf } from '../../protocol/reserved-topics.ts';
import { sha256Of } from '../../store/archive/format/seal.ts';
import type { ArchivedMessage } from '../../store/archive/read/messages.ts';
import { roleOf } from '../../store/offline/reconcile/record-roles.ts';

/** The same length as the sender of a producer's message. */
const SENDER_LENGTH = 11;

export interface Replay {
  readonly topic: string;
  readonly into: string;
  readonly runId: string;
  /** Only this consumer group gets the messages. */
  readonly group?: string | undefined;
}

/**
 * In its own topic a message gets the same id and sender from every run, and so does a copy of its copy. That is how the
 * brokers know that they have it. A retry or dead letter stays one there, and keeps the id by which its original is found.
 */
export function recordOf(archived: ArchivedMessage, replay: Replay): StoredMessage {
  const { message } = archived;
  const copy = copyOf(archived, replay.into === replay.topic ? { ...replay, runId: '' } : replay);
  const group = replay.group ?? addresseeOf(message);
  return group === null ? copy : addressedTo(group, copy);
}

function copyOf(archived: ArchivedMessage, replay: Replay): StoredMessage {
  const { message } = archived;
  const { into, runId, topic } = replay;
  if (into === message.topic && roleOf(message) === 'sentBack') {
    const sender = senderOf(tokenOf(archived, runId));
    const properties = new Map(message.properties).set(MESSAGE_PROPERTY.sender, sender);
    // It has offsets of a log that may be another one by now.
    properties.delete(MESSAGE_PROPERTY.descent);
    return { ...message, properties };
  }
  const isCopy =
    message.properties.get(MESSAGE_PROPERTY.sender) === senderOf(messageIdOf(message) ?? '');
  const sent = into === topic && isCopy ? plainOf(message) : outgoingOf(archived, replay);
  const storedIn = sent.liteTopic === undefined ? into : liteHomeOf(into);
  const sender = senderOf(sent.messageId);
  const isKeyed = onceKeyOf(message) !== null;
  return storedMessageOf({ ...sent, topic: storedIn, isKeyed }, sender, message, message.storeHost);
}

/** The message gets a new id, because two archived messages can share one. */
export function outgoingOf(archived: ArchivedMessage, { into, runId }: Replay): OutgoingMessage {
  const contents = plainOf(archived.message);
  return {
    ...contents,
    topic: into,
    messageId: `01${tokenOf(archived, runId).slice(0, 32).toUpperCase()}`,
    userProperties: { ...contents.userProperties, REPLAY_OF: contents.messageId },
  };
}

/** Without its delay or transaction, which is over. */
function plainOf(message: StoredMessage): OutgoingMessage {
  const { deliverAtMs, isTransactional, producerGroup, classicProperties, ...contents } =
    contentsOf(message);
  return contents;
}

function tokenOf({ message, stream, term }: ArchivedMessage, runId: string): string {
  return sha256Of(`${runId} ${stream} ${term} ${message.physicalOffset}`);
}

function senderOf(name: string): string {
  return Buffer.from(sha256Of(name), 'hex').toString('base64url').slice(0, SENDER_LENGTH);
}
