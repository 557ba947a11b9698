/** Requests that create, change, describe and delete topics. */

import { LEVEL_OF } from '../level-of.ts';
import { onCluster, onTopic } from '../security/access.ts';
import { mapTopicSettings } from '../topic-settings.ts';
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
import { optional, optionSince } from './call-fields.ts';
import { answer, answerWith, defineRequest, type RequestOf } from './define-request.ts';
import { confirmedPlan } from './discards.ts';
import { fixedRow, mergeTopicRows, messageCountIn, withOwners } from './fixed-queues.ts';
import { followerOption } from './follower-reads.ts';
import { deleted, isForThisGroup, mergeDeleted } from './item-changes.ts';
import { itemIds } from './item-ids.ts';
import { topicItem } from './request-traits.ts';
import { createdInAny, type Mark, mergeByName } from './route-by.ts';

/** A setting that is turned off does not raise the level in the request's number. */
const declaredSettings = mapTopicSettings('name', {
  duration: ({ fieldNumber, since }) => field(fieldNumber, optionSince(since, u64)),
  switch: ({ fieldNumber, since }) => field(fieldNumber, optionSince(since, flag)),
});

export const topic = {
  topic: field(1, text),
  queueCount: field(2, u32),
  permission: field(3, u32),
  /** The message types that the topic accepts, by the protocol's numbers (message-types.ts). */
  messageTypes: field(4, u32List),
  createdAtMs: field(5, u64),
  queues: field(
    6,
    list({
      queueId: field(1, u32),
      minOffset: field(2, queueOffset),
      nextOffset: field(3, queueOffset),
      /** Priority of all messages in this queue; absent if they have none. */
      priority: field(4, optional(u32)),
      fixed: field(5, fixedRow),
      /** Present if the offsets can have gaps: after a site failover, or between carried messages. */
      messageCount: field(6, optional(u64)),
    }),
  ),
  /** The topic's messages are kept at least this long; 0 if it has no minimum of its own. */
  minRetentionMs: field(7, u64, { since: 2 }),
  /** Messages that wait for their time; left out: none. */
  delayedCount: field(20, optional(u64)),
  nextDeliveryAtMs: field(21, optional(u64)),
  /** The topic's size in the log, estimated from a sample. This field and the next are set only when one topic is described. */
  sizeBytes: field(22, optional(u64)),
  /** Messages stored in the last minute, as counted by the leader. */
  storedPerMinute: field(23, optional(u64)),
  /** A lite topic expires after this long without a message, unless `keepsUnconsumed`. */
  liteExpiryMs: field(24, optional(u64)),
  /** Older messages are purged, consumed or not, unless `keepsUnconsumed`; absent if the topic has no such limit. */
  maxRetentionMs: field(25, optional(u64)),
  /** These three are counted like `storedPerMinute`. Deliveries are summed over all consumer groups. */
  storedBytesPerMinute: field(26, optional(u64)),
  deliveredPerMinute: field(27, optional(u64)),
  deliveredBytesPerMinute: field(28, optional(u64)),
  /** No retention removes what a consumer group or an unread dead letter needs. */
  keepsUnconsumed: field(70, optional(flag)),
  /** No operator has chosen, so the default applies: the retention of the log removes nothing that a consumer group is owed. */
  keepsOwed: field(199, optional(flag)),
  /** This broker group stores the topic's ordered messages. Absent if not. */
  hasOrder: field(115, optional(flag)),
  /** Only 0.6.0 sets it: without it, the types bind classic producers there. */
  isClassicExempt: field(40, optional(flag)),
  /** `queueCount` is that of the whole cluster, and a broker group lists only the queues of which it has a span. */
  isFixed: field(41, optional(flag)),
  /** The fixed queues that the answering broker group owns, if any. */
  ownedQueueIds: field(50, optional(u32List)),
  /** The answering broker group takes no new messages of the topic, and passes them on. */
  isClosed: field(51, optional(flag)),
  /** The answering broker group is closed, and has never stored a message of the topic. */
  isUnused: field(52, optional(flag)),
  /** The messages of the queues that a list leaves out. */
  unlistedCount: field(53, optional(u64)),
  // A setting that is off is absent.
  ...declaredSettings,
};

export function messageCountOf({ queues, unlistedCount = 0 }: TopicDescription): number {
  return queues.reduce((sum, queue) => sum + messageCountIn(queue), unlistedCount);
}

const described = answerWith('topic', 17, 'topic', topic);

export const topicPut = defineRequest('topicPut', 15, {
  needs: ({ topic }) => [onTopic(topic, 'create'), onTopic(topic, 'update')],
  fields: {
    topic: field(1, text),
    queueCount: field(2, u32),
    /** A client's first send creates the topic, in the asked broker group only. */
    isAutomatic: field(3, optional(flag)),
  },
  answer: answer('topicPut', 15, { created: field(1, flag) }),
  routeBy: 'everyGroup',
  merge: createdInAny,
  catalogueItems: topicItem,
});

/** Sets the minimum retention of the topic's messages; 0 for no minimum of its own. */
export const topicSet = defineRequest('topicSet', 25, {
  needs: ({ topic }) => [onTopic(topic, 'update')],
  fields: { topic: field(1, text), minRetentionMs: field(2, u64) },
  answer: described,
  routeBy: 'everyGroup',
  merge: (a, b) => ({ ...a, topic: mergeTopics(a.topic, b.topic) }),
  locate: locateTopic,
  catalogueItems: topicItem,
});

export const topicDelete = defineRequest('topicDelete', 16, {
  needs: ({ topic }) => [onTopic(topic, 'delete')],
  fields: {
    topic: field(1, text),
    actor: actorOfRequest(2),
    isForThisGroup,
    ids: itemIds(41),
    confirmed: confirmedPlan(42),
  },
  answer: answer('topicDeleted', 16, deleted),
  routeBy: 'everyGroup',
  merge: mergeDeleted,
  catalogueItems: topicItem,
});

/** The answer has no `unconfirmedMark`: allow a follower only to find where to begin reading the queues. */
export const topicDescribe = defineRequest('topicDescribe', 17, {
  needs: ({ topic }) => [onTopic(topic, 'get', 'pub', 'sub')],
  answeredBy: 'replica',
  fields: { topic: field(1, text), ...followerOption },
  answer: described,
  fixedView: 'describe',
  routeBy: 'everyGroup',
  merge: (a, b) => ({ ...a, topic: mergeTopics(a.topic, b.topic) }),
  locate: locateTopic,
});

export const topicList = defineRequest('topicList', 18, {
  needs: [onCluster('list')],
  fields: {
    /** 10,000 topics in 20 broker groups have 800,000 queues. */
    withoutQueues: field(1, optional(flag)),
    /** A page: the topics whose names sort after `after`, until they have `queueCountMax` queues. */
    page: field(2, optional(message({ after: field(1, text), queueCountMax: field(2, u32) }))),
  },
  answer: answer('topicList', 18, {
    topics: field(1, list(topic)),
    /** The list is complete only up to this name. Absent: to the end. */
    until: field(2, optional(text)),
  }),
  routeBy: 'everyGroup',
  merge: (a, b) => ({
    ...a,
    topics: mergeByName([...a.topics, ...b.topics], ({ topic }) => topic, mergeTopics),
    ...(b.until !== undefined && b.until <= (a.until ?? b.until) && { until: b.until }),
  }),
  locate: (part, mark) => ({
    ...part,
    topics: part.topics.map((each) => ({ ...each, queues: withOwners(mark(each.queues)) })),
  }),
  isLong: true,
});

/** Creates or changes a topic atomically. An omitted field or an empty list leaves that setting unchanged. */
export const topicChange = defineRequest('topicChange', 42, {
  needs: ({ topic, mayCreate }) => [
    onTopic(topic, 'update'),
    ...(mayCreate ? [onTopic(topic, 'create')] : []),
  ],
  since: 2,
  fields: {
    topic: field(1, text),
    /** A topic that does not exist is created. */
    mayCreate: field(2, flag),
    queueCount: field(3, optional(u32)),
    minRetentionMs: field(4, optional(u64)),
    /** The types, by the protocol's numbers. A 0 among them allows every type. */
    messageTypes: field(5, u32List),
    /** 0: none. */
    liteExpiryMs: field(6, optional(u64)),
    /** RocketMQ's bits: 4 read, 2 write. */
    permission: field(7, optional(u32)),
    /** 0: none. */
    maxRetentionMs: field(8, optional(u64)),
    /** Validates the change to an existing topic, and answers with the topic as it would be. */
    isDryRun: field(9, optional(flag)),
    /** For a leader of 0.6.0, whose types would otherwise bind classic producers. */
    isClassicExempt: field(15, optional(flag), { since: 3 }),
    /** A new topic has `queueCount` queues in the whole cluster. An existing one must be fixed already. */
    isFixed: field(17, optional(flag), { since: 3 }),
    keepsUnconsumed: field(25, optionSince(LEVEL_OF.keepUnconsumed, flag)),
    ...declaredSettings,
    isForThisGroup,
    /** What the maximum retention may discard at once. */
    confirmed: confirmedPlan(42),
  },
  answer: answer('topicChanged', 42, {
    created: field(1, flag),
    topic: field(2, message(topic)),
  }),
  routeBy: 'everyGroup',
  merge: (a, b) => ({ ...createdInAny(a, b), topic: mergeTopics(a.topic, b.topic) }),
  locate: locateTopic,
  catalogueItems: topicItem,
});

const SUMMED = [
  'sizeBytes',
  'storedPerMinute',
  'storedBytesPerMinute',
  'deliveredPerMinute',
  'deliveredBytesPerMinute',
] as const;

function mergeTopics(a: TopicDescription, b: TopicDescription): TopicDescription {
  const nextMs = Math.min(a.nextDeliveryAtMs ?? Infinity, b.nextDeliveryAtMs ?? Infinity);
  const unlistedCount = (a.unlistedCount ?? 0) + (b.unlistedCount ?? 0);
  // A broker group that passes the topic's messages on adds no queues.
  const openCountOf = ({ isClosed, queueCount }: TopicDescription) => (isClosed ? 0 : queueCount);
  return {
    ...a,
    ...(a.isClosed && { isClosed: b.isClosed === true }),
    queueCount: a.isFixed === true ? a.queueCount : openCountOf(a) + openCountOf(b),
    queues: mergeTopicRows([...a.queues, ...b.queues]),
    delayedCount: (a.delayedCount ?? 0) + (b.delayedCount ?? 0),
    ...(nextMs !== Infinity && { nextDeliveryAtMs: nextMs }),
    ...(unlistedCount > 0 && { unlistedCount }),
    ...(b.hasOrder === true && { hasOrder: true }),
    ...Object.fromEntries(
      SUMMED.flatMap((name) => (a[name] === undefined ? [] : [[name, a[name] + (b[name] ?? 0)]])),
    ),
  };
}

function locateTopic<A extends { readonly topic: TopicDescription }>(part: A, mark: Mark): A {
  return { ...part, topic: { ...part.topic, queues: withOwners(mark(part.topic.queues)) } };
}

export type TopicChangeRequest = RequestOf<typeof topicChange>;
export type TopicDescription = ValueOf<typeof topic>;
export type TopicPutRequest = RequestOf<typeof topicPut>;
export type TopicListRequest = RequestOf<typeof topicList>;
