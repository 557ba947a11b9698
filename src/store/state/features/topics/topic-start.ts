/** A topic can lose its oldest messages before the log does: by a purge, or by a maximum retention of its own. */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { optional } from '../../../../protocol/requests/call-fields.ts';
import { field, physicalOffset, text, u32, u64 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { traceTimeField } from '../../tables/consumers/formats.ts';
import { defineTable, u32Column, u64Column } from '../../tables/define-table.ts';
import { actorField, causeField } from '../account/reason.ts';
import { occasionOf, removeOldest } from '../account/unconsumed-removals.ts';
import { defineCommand } from '../define-command.ts';
import { Needs } from '../keeping/needs.ts';

const topicPurgeFormat = commandFormat(
  'topicPurge',
  130,
  {
    topic: field(1, text),
    beforeOffset: field(2, physicalOffset),
    atMs: traceTimeField(3),
    /** Queues with a lower id keep their messages. */
    fromQueueId: field(4, optional(u32), { since: LEVEL_OF.partialPurge }),
    /** This queue and those with a higher id keep their messages. */
    toQueueId: field(5, optional(u32), { since: LEVEL_OF.partialPurge }),
    /** An absent cause means `purge`. With any other cause, the command does nothing if the topic keeps one of the messages. */
    cause: causeField(6),
    actor: actorField(7),
  },
  { since: LEVEL_OF.purge },
);

export interface TopicPurgedResult {
  readonly kind: 'topicPurged';
  readonly messageCount: number;
  /** Unacknowledged deliveries of those messages. */
  readonly deliveryCount: number;
}

/** Does for one topic what `advanceLogStart` does for all. The records stay in the log and in the key index. */
export const topicPurge = defineCommand(topicPurgeFormat, {
  summary: 'removes the messages before a physical offset from the queues of a topic',
  apply: (tables, command, place): TopicPurgedResult => {
    const topic = tables.topics.get(command.topic);
    if (topic === null) return { kind: 'topicPurged', messageCount: 0, deliveryCount: 0 };
    const {
      beforeOffset,
      fromQueueId: from = 0,
      toQueueId: to = topic.config.queueCount,
    } = command;
    const { cause = 'purge' } = command;
    const needs = new Needs(tables, cause);
    if (cause !== 'purge' && needs.isKeptBefore(topic, beforeOffset, { from, to }))
      return { kind: 'topicPurged', messageCount: 0, deliveryCount: 0 };
    const occasion = occasionOf(tables, command, cause, place);
    const removed = removeOldest(tables, topic, { beforeOffset, ids: { from, to } }, occasion);
    return { kind: 'topicPurged', ...removed };
  },
  digest: (words, { messageCount, deliveryCount }) => {
    words.u32(130);
    words.u64(messageCount);
    words.u64(deliveryCount);
  },
});

export const maxRetentions = defineTable({
  prefix: 'y',
  name: 'maximum retentions',
  since: 2,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column },
  valueColumns: { maxRetentionMs: u64Column },
});

const topicMaxRetentionPutFormat = commandFormat(
  'topicMaxRetentionPut',
  131,
  { topic: field(1, text), maxRetentionMs: field(2, u64) },
  { since: 2 },
);

export const topicMaxRetentionPut = defineCommand(topicMaxRetentionPutFormat, {
  summary: 'sets the age at which the leader purges messages of the topic; 0 for none',
  apply: (tables, { topic, maxRetentionMs }): { readonly kind: 'topicMaxRetentionPut' } => {
    const topicNumber = tables.topics.get(topic)?.number;
    if (topicNumber !== undefined) {
      if (maxRetentionMs === 0) tables.of(maxRetentions).delete({ topicNumber });
      else tables.of(maxRetentions).put({ topicNumber, maxRetentionMs });
    }
    return { kind: 'topicMaxRetentionPut' };
  },
  digest: (words) => words.u32(131),
});
