/**
 * What a message of the log does to the tables. One that cannot be placed is a bug, because the leader checked
 * it against the same state in the same order: that stops the replica.
 */
import { fail } from '../../../base/assert.ts';
import type { PhysicalOffset, QueueOffset } from '../../../base/units.ts';
import { NO_ORDER } from '../../../protocol/message-group.ts';
import type { MessageIndexFields } from '../../../protocol/message-index-fields.ts';
import { indexedKey, textOf } from '../../derived/key-codec.ts';
import type { DigestWords } from '../define-command.ts';
import type { Tables } from '../tables.ts';
import type { JournalUnit } from './message-catalog.ts';
import { orderIndexKey } from './message-order.ts';

export interface MessageStoredResult {
  readonly kind: 'messageStored';
  readonly topic: string;
  readonly messageId: string;
  readonly queueId: number;
  readonly queueOffset: QueueOffset;
  readonly physicalOffset: PhysicalOffset;
  readonly storeTimestampMs: number;
}

/** In the log and in no queue: the command before it says why (holds/commands.ts). */
export interface MessageHeldResult {
  readonly kind: 'messageHeld';
  readonly topic: string;
  readonly messageId: string;
  readonly physicalOffset: PhysicalOffset;
  readonly storeTimestampMs: number;
}

export type MessageResult = MessageStoredResult | MessageHeldResult;

/** @param placedAt where the record lies in the log */
export function applyMessage(
  tables: Tables,
  message: MessageIndexFields,
  placedAt: PhysicalOffset,
): MessageResult {
  const { queueId, queueOffset, physicalOffset, storeTimestampMs } = message;
  const topic = tables.topics.get(message.topic);
  if (topic === null) fail('a message has a topic', { topic: message.topic, placedAt });
  if (queueId >= topic.config.queueCount) {
    fail('a message has a queue', { topic: message.topic, queueId, placedAt });
  }
  if (physicalOffset !== placedAt) {
    fail('a message says where it lies', { physicalOffset, placedAt });
  }

  if (!message.isHeld) tables.queues.append(topic.number, queueId, queueOffset, message);
  const unit = journalUnitOf(topic.number, message);
  tables.journal.append(unit);
  tables.window.follow();
  if (unit.id !== null) {
    tables.keys.addId(topic.number, unit.id, message, {
      windowStart: tables.window.startOffset,
      logStart: tables.logStart.offset,
    });
  }
  tables.keys.addKeys(topic.number, unit);
  const name = topic.config.topic;
  const messageId = message.messageIdBinary === null ? '' : textOf(message.messageIdBinary);
  if (message.isHeld)
    return { kind: 'messageHeld', topic: name, messageId, physicalOffset, storeTimestampMs };
  return {
    kind: 'messageStored',
    topic: name,
    messageId,
    physicalOffset,
    storeTimestampMs,
    queueId,
    queueOffset,
  };
}

export function digestMessage(words: DigestWords, result: MessageResult): void {
  if (result.kind === 'messageHeld') {
    words.u32(26);
    return;
  }
  words.u32(1);
  words.u32(result.queueId);
  words.u64(result.queueOffset);
}

export function journalUnitOf(topicNumber: number, message: MessageIndexFields): JournalUnit {
  const { messageIdBinary, keysBinary, orderKey } = message;
  const keys = keysBinary.map(indexedKey);
  if (orderKey !== NO_ORDER) keys.push(orderIndexKey(message));
  return {
    physicalOffset: message.physicalOffset,
    storeTimestampMs: message.storeTimestampMs,
    topicNumber,
    queueId: message.queueId,
    queueOffset: message.queueOffset,
    id: messageIdBinary === null ? null : indexedKey(messageIdBinary),
    keys,
  };
}
