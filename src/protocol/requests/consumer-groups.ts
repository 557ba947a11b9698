/** Requests that create, change, describe and delete consumer groups. */

import { LEVEL_OF } from '../level-of.ts';
import { onCluster, onGroup } from '../security/access.ts';
import {
  field,
  flag,
  list,
  message,
  queueOffset,
  text,
  u32,
  u32List,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { actorOfRequest } from './account.ts';
import { optional, optionSince, orNull, word } from './call-fields.ts';
import { DEATH_REASONS } from './dead-letters.ts';
import { answer, answerWith, defineRequest, type RequestOf } from './define-request.ts';
import { confirmedPlan } from './discards.ts';
import { fixedRow, mergeGroupRows, withOwners } from './fixed-queues.ts';
import { deleted, isForThisGroup, mergeDeleted } from './item-changes.ts';
import { itemIds } from './item-ids.ts';
import { createdInAny, type Mark, mergeByName } from './route-by.ts';

const deadLetterCounts = {
  messageCount: field(1, u64),
  replayedCount: field(2, u64),
  lastAtMs: field(3, u64),
};

/** A dead letter that holds later messages. */
const hold = {
  /** Where the original is. */
  topic: field(1, text),
  queueId: field(2, u32),
  queueOffset: field(3, queueOffset),
  /** Or the lite topic. null: the message has neither, and consumers in queue order wait for it. */
  messageGroup: field(4, orNull(text)),
  letterOffset: field(5, queueOffset),
  sinceMs: field(6, u64),
  attempts: field(7, u32),
  reason: field(8, word(DEATH_REASONS, 'expired')),
};

export const group = {
  group: field(1, text),
  maxAttempts: field(2, u32),
  fifo: field(3, flag),
  createdAtMs: field(4, u64),
  queues: field(
    5,
    list({
      topic: field(1, text),
      queueId: field(2, u32),
      consumerOffset: field(3, queueOffset),
      nextOffset: field(4, queueOffset),
      inFlightCount: field(5, u32),
      lag: field(6, u64),
      fixed: field(7, fixedRow),
      /** Those in flight that were delivered again after a consumer's crash. Absent if none. */
      suspectCount: field(8, optional(u32)),
    }),
  ),
  /** See ../group-policy.ts. null: RocketMQ's schedule. */
  retry: field(
    6,
    orNull(
      message({
        firstMs: field(1, u64),
        lastMs: field(2, u64),
        delaysMs: field(3, optional(u32List)),
      }),
    ),
  ),
  deadLetterTopic: field(7, orNull(text)),
  deadLetters: field(8, orNull(message(deadLetterCounts))),
  /** Each lite topic has at most one subscriber in the group. */
  isExclusive: field(9, optional(flag)),
  /** The group's consumers get no messages from at least one of the broker groups that answered. */
  isPaused: field(10, optional(flag)),
  /** The consumers still get messages from another broker group. */
  isPartlyPaused: field(11, optional(flag)),
  /** The group's lite consumers share all lite topics, without subscribing to any. */
  isWildcard: field(15, optional(flag)),
  /** With `queues`: the group has a filter, so their lags are upper bounds. */
  isFiltered: field(21, optional(flag)),
  /** A dead letter holds its message group. */
  holdsOrder: field(22, optional(flag)),
  /** With `queues`, if there are holds: their number, and the oldest of each broker group. */
  holdCount: field(23, optional(u32)),
  holds: field(24, optional(list(hold))),
};

export const groupPut = defineRequest('groupPut', 19, {
  needs: ({ group }) => [onGroup(group, 'create'), onGroup(group, 'update')],
  fields: { group: field(1, text), maxAttempts: field(2, u32) },
  answer: answer('groupPut', 19, { created: field(1, flag) }),
  routeBy: 'everyGroup',
  merge: createdInAny,
  catalogueItems: ({ group }) => [['group', group]],
});

export const groupDescribe = defineRequest('groupDescribe', 20, {
  needs: ({ group }) => [onGroup(group, 'get', 'sub')],
  fields: { group: field(1, text) },
  answer: answerWith('group', 20, 'group', group),
  routeBy: 'everyGroup',
  merge: (a, b) => ({ ...a, group: mergeGroups(a.group, b.group) }),
  locate: locateGroup,
  isLong: true,
});

/** Creates or changes a consumer group, as `topicChange` does a topic. */
export const groupChange = defineRequest('groupChange', 43, {
  needs: ({ group, mayCreate }) => [
    onGroup(group, 'update'),
    ...(mayCreate ? [onGroup(group, 'create')] : []),
  ],
  since: 2,
  fields: {
    group: field(1, text),
    mayCreate: field(2, flag),
    maxAttempts: field(3, optional(u32)),
    /** Set both delays or neither; 0 and 0 select RocketMQ's schedule. */
    firstDelayMs: field(4, optional(u64)),
    lastDelayMs: field(5, optional(u64)),
    /** Empty: the default, `%DLQ%` and the group's name. */
    deadLetterTopic: field(6, optional(text)),
    isExclusive: field(7, optional(flag)),
    /** Validates the change and answers with the group as it would be. */
    dryRun: field(8, optional(flag)),
    isPaused: field(9, optionSince(LEVEL_OF.groupPause, flag)),
    /** Only beside the two delays, which without it remove the group's list. */
    delaysMs: field(10, optional(u32List), { since: LEVEL_OF.groupOptions }),
    isWildcard: field(11, optionSince(LEVEL_OF.groupOptions, flag)),
    holdsOrder: field(12, optionSince(LEVEL_OF.letterHolds, flag)),
    isForThisGroup,
  },
  answer: answer('groupChanged', 43, {
    created: field(1, flag),
    group: field(2, message(group)),
  }),
  routeBy: 'everyGroup',
  merge: (a, b) => ({ ...createdInAny(a, b), group: mergeGroups(a.group, b.group) }),
  locate: locateGroup,
  catalogueItems: ({ group }) => [['group', group]],
  reaches: ({ group, deadLetterTopic = '' }) => ({
    kind: 'deadLetterTopic',
    group,
    topic: deadLetterTopic,
  }),
  isLong: true,
});

/** Lists the consumer groups, without their queues. */
export const groupList = defineRequest('groupList', 44, {
  needs: [onCluster('list')],
  since: 2,
  fields: {},
  answer: answer('groupList', 44, { groups: field(1, list(group)) }),
  routeBy: 'everyGroup',
  merge: (a, b) => ({
    ...a,
    groups: mergeByName([...a.groups, ...b.groups], ({ group }) => group, mergeGroups),
  }),
  isLong: true,
});

/** Refused while the consumer group has consumers. */
export const groupDelete = defineRequest('groupDelete', 45, {
  needs: ({ group }) => [onGroup(group, 'delete')],
  since: 2,
  fields: {
    group: field(1, text),
    /** Also deletes the group's offsets. Otherwise a later group of the same name resumes from them. */
    withOffsets: field(2, flag),
    /** Also deletes the group's retry topic, and its dead-letter topic unless another group uses that. */
    withTopics: field(3, flag),
    actor: actorOfRequest(4),
    isForThisGroup,
    ids: itemIds(41),
    confirmed: confirmedPlan(42),
  },
  answer: answer('groupDeleted', 45, deleted),
  routeBy: 'everyGroup',
  merge: mergeDeleted,
  catalogueItems: ({ group }) => [['group', group]],
});

/** Keeps the settings of the first, and adds up the dead letters. */
function mergeGroups(a: GroupDescription, b: GroupDescription): GroupDescription {
  const letters = [a.deadLetters, b.deadLetters].flatMap((counts) => counts ?? []);
  const sum = (of: (counts: ValueOf<typeof deadLetterCounts>) => number): number =>
    letters.reduce((total, counts) => total + of(counts), 0);
  const deadLetters = {
    messageCount: sum(({ messageCount }) => messageCount),
    replayedCount: sum(({ replayedCount }) => replayedCount),
    lastAtMs: Math.max(0, ...letters.map(({ lastAtMs }) => lastAtMs)),
  };
  const holdCount = (a.holdCount ?? 0) + (b.holdCount ?? 0);
  return {
    ...a,
    queues: mergeGroupRows([...a.queues, ...b.queues]),
    deadLetters: letters.length === 0 ? null : deadLetters,
    ...(holdCount > 0 && { holdCount, holds: [...(a.holds ?? []), ...(b.holds ?? [])] }),
    ...(b.isFiltered && { isFiltered: true }),
    ...(b.isPaused && { isPaused: true }),
    ...((b.isPartlyPaused || a.isPaused !== b.isPaused) && { isPartlyPaused: true }),
  };
}

function locateGroup<A extends { readonly group: GroupDescription }>(part: A, mark: Mark): A {
  const { holds, queues } = part.group;
  const located = { queues: withOwners(mark(queues)), ...(holds && { holds: mark(holds) }) };
  return { ...part, group: { ...part.group, ...located } };
}

export type GroupChangeRequest = RequestOf<typeof groupChange>;
export type GroupDeleteRequest = RequestOf<typeof groupDelete>;
export type GroupDescription = ValueOf<typeof group>;
