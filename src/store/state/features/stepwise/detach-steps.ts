/**
 * Before a topic with many consumer groups is deleted, or a group with many topics, these commands detach a few pairs at
 * a time (ADR-30). The deletion itself deals with whatever is left or has come back.
 */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { listOf, optional } from '../../../../protocol/requests/call-fields.ts';
import { field, flag, text, u64 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { broadcastOffsets, readers } from '../../tables/consumers/reader-tables.ts';
import { actorField } from '../account/reason.ts';
import { closeGroupAccount, occasionOf } from '../account/unconsumed-removals.ts';
import { keepFormerQueues } from '../consumers/former-queues.ts';
import { memberFilters } from '../consumers/member-filters.ts';
import { pulledQueues } from '../consumers/pulled-queues.ts';
import { restorePoints } from '../consumers/restore-points.ts';
import { staleFiles } from '../consumers/stale-files.ts';
import { defineCommand } from '../define-command.ts';
import { forgetOffsets, hasOnlyBroadcast } from '../groups/commands.ts';
import { abandonTopic } from '../keeping/needs.ts';
import { liteReaders } from '../lite/lite-readers.ts';
import { spanReleases } from '../placement/span-releases.ts';

const topicLeaveFormat = commandFormat(
  'topicLeave',
  147,
  { topic: field(1, text), groups: field(2, listOf(text)) },
  { since: LEVEL_OF.stepwiseRemoval },
);

export const topicLeave = defineCommand(topicLeaveFormat, {
  summary:
    'ends the subscriptions and pulled queues of some groups in a topic that is to be deleted',
  apply: (tables, command): { readonly kind: 'topicLeave' } => {
    const topic = tables.topics.get(command.topic);
    if (topic === null) return { kind: 'topicLeave' };
    keepFormerQueues(tables, topic, command.groups);
    for (const group of command.groups) {
      tables.of(pulledQueues).clear({ topicNumber: topic.number, group });
      tables.subscribers.delete(group, command.topic);
    }
    return { kind: 'topicLeave' };
  },
  digest: (words) => words.u32(147),
});

const groupLeaveFormat = commandFormat(
  'groupLeave',
  148,
  {
    group: field(1, text),
    topics: field(2, listOf(text)),
    withOffsets: field(3, flag),
    atMs: field(4, u64),
    actor: actorField(5),
    /** No deletion follows: an operator has ended these subscriptions. */
    isUnsubscribed: field(6, optional(flag), { since: LEVEL_OF.unsubscribe }),
  },
  { since: LEVEL_OF.stepwiseRemoval },
);

export const groupLeave = defineCommand(groupLeaveFormat, {
  summary: 'does in some topics what the deletion of a consumer group does in all',
  apply: (tables, command, place): { readonly kind: 'groupLeave' } => {
    const { group, withOffsets } = command;
    const cause = command.isUnsubscribed === true ? 'unsubscribed' : 'groupDeleted';
    const occasion = occasionOf(tables, command, cause, place);
    for (const topic of command.topics) {
      if (cause === 'unsubscribed') tables.of(liteReaders).delete({ topic, group });
      const topicNumber = tables.topics.get(topic)?.number;
      if (topicNumber === undefined) continue;
      const key = { topicNumber, group };
      const hasOffset = tables.consumerOffsets.hasOffsetIn(group, topicNumber);
      const isKept = hasOffset && !withOffsets && !hasOnlyBroadcast(tables, group, topicNumber);
      if (!isKept) closeGroupAccount(tables, key, occasion);
      if (tables.groups.get(group) !== null) abandonTopic(tables, topic, place.offset);
      tables.subscribers.delete(group, topic);
      tables.of(restorePoints).clear(key);
      tables.of(staleFiles).clear({ group, topic });
      tables.of(readers).clear({ group, topic });
      tables.of(spanReleases).clear(key);
      if (hasOffset && !isKept) forgetOffsets(tables, key);
      tables.of(memberFilters).clear(key);
      tables.of(broadcastOffsets).clear(key);
    }
    return { kind: 'groupLeave' };
  },
  digest: (words) => words.u32(148),
});
