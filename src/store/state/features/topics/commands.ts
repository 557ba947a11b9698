/** Commands that create, change and delete topics. */

import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { optional } from '../../../../protocol/requests/call-fields.ts';
import { field, flag, text, u32 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import {
  topicPutFormat,
  topicRetentionPutFormat,
  topicTypesPutFormat,
} from '../../tables/topics/formats.ts';
import { accountTimeField, actorField } from '../account/reason.ts';
import { closeTopicAccounts, occasionOf } from '../account/unconsumed-removals.ts';
import { keepFormerEnd } from '../consumers/former-ends.ts';
import { keepFormerQueues } from '../consumers/former-queues.ts';
import { defineCommand } from '../define-command.ts';
import { liteReaders, subscribeLiteReaders } from '../lite/lite-readers.ts';

/**
 * Queues that a topic has for priorities: one for each that was ever sent, added with its first message. So a priority is
 * any number, and messages without one stay in the original queues.
 */
const priorityBeginFormat = commandFormat(
  'priorityBegin',
  41,
  { topic: field(1, text), priority: field(2, u32) },
  { since: 2 },
);

export interface PriorityBegunResult {
  readonly kind: 'priorityBegun';
  /** null: there is no such topic. */
  readonly queueId: number | null;
}

export const priorityBegin = defineCommand(priorityBeginFormat, {
  summary: 'the topic gets a queue for messages with this priority, unless it has one',
  apply: (tables, { topic, priority }): PriorityBegunResult => {
    return { kind: 'priorityBegun', queueId: tables.topics.queueOfPriority(topic, priority) };
  },
  digest: (words, { queueId }) => {
    words.u32(41);
    words.u32(queueId === null ? 0 : queueId + 1);
  },
});

export interface TopicPutResult {
  readonly kind: 'topicPut';
  readonly created: boolean;
}

export const topicPut = defineCommand(topicPutFormat, {
  summary: 'creates a topic or replaces its settings; the queue count never decreases',
  apply: (tables, command, { offset }): TopicPutResult => {
    const topicNumber = tables.topics.nextNumber;
    const { created } = tables.topics.put(command, offset);
    if (created) {
      tables.calendar.pass(command.atMs);
      tables.topicAccounts.open(topicNumber);
      subscribeLiteReaders(tables, command.topic);
    }
    return { kind: 'topicPut', created };
  },
  digest: (words, { created }) => words.u32(created ? 3 : 2),
});

const topicDeleteFormat = commandFormat('topicDelete', 2, {
  topic: field(1, text),
  /** Stops pulling members from using their old offsets in a later topic of the same name. */
  keepsFormerQueues: field(2, optional(flag), { since: LEVEL_OF.formerQueues }),
  atMs: accountTimeField(3),
  actor: actorField(4),
});

export interface TopicDeletedResult {
  readonly kind: 'topicDeleted';
  readonly existed: boolean;
}

/**
 * From here on nobody finds the topic's queues, progress or ids. Its messages stay in the log, and can still
 * be read there by physical offset; their rows are purged in the background.
 */
export const topicDelete = defineCommand(topicDeleteFormat, {
  summary: 'deletes a topic; a new one with the same name starts empty',
  apply: (tables, command, place): TopicDeletedResult => {
    const topic = tables.topics.get(command.topic);
    if (topic === null) return { kind: 'topicDeleted', existed: false };
    if (command.keepsFormerQueues === true) keepFormerQueues(tables, topic);
    keepFormerEnd(tables, topic);
    closeTopicAccounts(tables, topic, occasionOf(tables, command, 'topicDeleted', place));
    tables.subscribers.deleteTopic(command.topic);
    tables.of(liteReaders).clear({ topic: command.topic });
    tables.topics.delete(topic, place.offset);
    tables.queues.drop(topic.number);
    tables.holds.drop(topic.number);
    tables.floors.drop(topic.number);
    tables.purge.add(topic.number);
    return { kind: 'topicDeleted', existed: true };
  },
  digest: (words, { existed }) => words.u32(existed ? 5 : 4),
});

export interface TopicRetentionPutResult {
  readonly kind: 'topicRetentionPut';
  readonly existed: boolean;
}

export const topicRetentionPut = defineCommand(topicRetentionPutFormat, {
  summary: 'sets the minimum retention of a topic, which overrides the limits of the broker group',
  apply: (tables, command): TopicRetentionPutResult => {
    return { kind: 'topicRetentionPut', existed: tables.topics.putRetention(command) };
  },
  digest: (words, { existed }) => words.u32(existed ? 15 : 14),
});

export interface TopicTypesPutResult {
  readonly kind: 'topicTypesPut';
  readonly existed: boolean;
}

export const topicTypesPut = defineCommand(topicTypesPutFormat, {
  summary: 'restricts a topic to these message types; an empty list allows all',
  apply: (tables, command): TopicTypesPutResult => {
    return { kind: 'topicTypesPut', existed: tables.topics.putTypes(command) };
  },
  digest: (words, { existed }) => words.u32(existed ? 31 : 30),
});
