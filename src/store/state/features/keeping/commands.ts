/** Commands of topics that keep what is unconsumed. */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { field, flag, queueOffset, text, u32 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import type { Tables } from '../../tables/tables.ts';
import { defineCommand } from '../define-command.ts';
import { deadOriginals, keepingTopics, NEW_TOPICS } from './tables.ts';

const topicKeepPutFormat = commandFormat(
  'topicKeepPut',
  247,
  { topic: field(1, text), keepsUnconsumed: field(2, flag) },
  { since: LEVEL_OF.keepUnconsumed },
);

export const topicKeepPut = defineCommand(topicKeepPutFormat, {
  summary: 'sets whether retention waits for the consumers and dead letters of a topic',
  apply: (tables, { topic, keepsUnconsumed }): { readonly kind: 'topicKeepPut' } => {
    const topicNumber = tables.topics.get(topic)?.number;
    if (topicNumber !== undefined) {
      put(tables, { topicNumber }, keepsUnconsumed);
      tables.changes.push({ kind: 'topic', name: topic });
    }
    return { kind: 'topicKeepPut' };
  },
  digest: (words) => words.u32(247),
});

const keepDefaultPutFormat = commandFormat(
  'keepDefaultPut',
  248,
  { keepsUnconsumed: field(1, flag) },
  { since: LEVEL_OF.keepUnconsumed },
);

export const keepDefaultPut = defineCommand(keepDefaultPutFormat, {
  summary: 'sets whether leaders create topics that keep what is unconsumed',
  apply: (tables, { keepsUnconsumed }): { readonly kind: 'keepDefaultPut' } => {
    put(tables, NEW_TOPICS, keepsUnconsumed);
    return { kind: 'keepDefaultPut' };
  },
  digest: (words) => words.u32(248),
});

function put(tables: Tables, key: { readonly topicNumber: number }, keeps: boolean): void {
  const table = tables.of(keepingTopics);
  if (keeps) table.put({ ...key, abandonedBefore: table.get(key)?.abandonedBefore ?? 0 });
  else table.delete(key);
}

/** LOG. Each new row removes up to this many rows of messages that are gone, so removal keeps up. */
const REMOVED_PER_LETTER_MAX = 16;

const originalNoteFormat = commandFormat(
  'originalNote',
  249,
  {
    topic: field(1, text),
    queueId: field(2, u32),
    queueOffset: field(3, queueOffset),
    deadLetterTopic: field(4, text),
  },
  { since: LEVEL_OF.keepUnconsumed },
);

export const originalNote = defineCommand(originalNoteFormat, {
  summary: 'the message is the original of the dead letter before it in the same entry',
  apply: (tables, command): { readonly kind: 'originalNote' } => {
    const { queueId } = command;
    const topicNumber = tables.topics.get(command.topic)?.number;
    const letterTopicNumber = tables.topics.get(command.deadLetterTopic)?.number;
    if (topicNumber === undefined || letterTopicNumber === undefined)
      return { kind: 'originalNote' };
    const table = tables.of(deadOriginals);
    const { min } = tables.queues.range(topicNumber, queueId);
    const gone = [];
    for (const row of table.rows({ topicNumber, queueId })) {
      if (row.queueOffset >= min || gone.length === REMOVED_PER_LETTER_MAX) break;
      gone.push(row);
    }
    for (const row of gone) table.delete(row);
    // The queue is empty if the letter was passed to another broker group.
    const letterOffset = tables.queues.range(letterTopicNumber, 0).next - 1;
    const original = { topicNumber, queueId, queueOffset: command.queueOffset };
    if (letterOffset >= 0) table.put({ ...original, letterTopicNumber, letterOffset });
    return { kind: 'originalNote' };
  },
  digest: (words) => words.u32(249),
});
