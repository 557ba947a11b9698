/**
 * What a message of the log does to the tables. One that cannot be placed is a bug, because the leader checked
 * it against the same state in the same order: that stops the replica.
 */
import { fail } from '../../../../base/assert.ts';
import type { PhysicalOffset, QueueOffset } from '../../../../base/units.ts';
import {
  type MessageIndexFields,
  textAt,
} from '../../../../protocol/message/message-index-fields.ts';
import { hashRuns } from '../../tables/messages/hash-runs.ts';
import { IndexTerms } from '../../tables/messages/index-terms.ts';
import type { Tables } from '../../tables/tables.ts';
import type { DigestWords } from '../define-command.ts';
import { noteKey, noteUncheckedKey } from './once-times.ts';

export interface MessageStoredResult {
  readonly kind: 'messageStored';
  readonly topic: string;
  readonly sizeBytes: number;
  readonly queueId: number;
  readonly queueOffset: QueueOffset;
  readonly physicalOffset: PhysicalOffset;
  readonly storeTimestampMs: number;
}

/** The message is in the log but in no queue; the command before it says why (holds/commands.ts). */
export interface MessageHeldResult {
  readonly kind: 'messageHeld';
  readonly topic: string;
  readonly messageId: string;
  readonly physicalOffset: PhysicalOffset;
  readonly storeTimestampMs: number;
}

export type MessageResult = MessageStoredResult | MessageHeldResult;

const terms = new IndexTerms();

/** @param placedAt where the record lies in the log */
export function applyMessage(
  tables: Tables,
  bytes: Buffer,
  view: DataView,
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

  tables.calendar.pass(storeTimestampMs);
  tables.topicAccounts.rollOver(topic.number);
  if (!message.isHeld) tables.queues.dense.append(topic.number, queueId, queueOffset, message);
  if (tables.admin.featureLevel >= hashRuns.since) tables.hashes.begin();
  tables.messageList.append(topic.number, message, terms.read(bytes, view, message));
  tables.window.follow();
  tables.recentIds.follow(topic.number, terms);
  tables.hashes.follow(topic.number, terms);
  tables.keys.add(topic.number, terms, message, tables.window, tables.logStart.offset);
  if (terms.onceAt >= 0) {
    tables.onceKeys.follow(topic.number, terms);
    noteKey(tables, topic.number, storeTimestampMs);
  } else if (message.uncheckedMs > 0) noteUncheckedKey(tables, topic.number, message.uncheckedMs);
  const name = topic.config.topic;
  if (message.isHeld) {
    const messageId = textAt(bytes, message.id);
    return { kind: 'messageHeld', topic: name, messageId, physicalOffset, storeTimestampMs };
  }
  return {
    kind: 'messageStored',
    topic: name,
    physicalOffset,
    storeTimestampMs,
    sizeBytes: message.sizeBytes,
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
