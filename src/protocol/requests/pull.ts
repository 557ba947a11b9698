/** Requests of classic consumers, which divide the queues of a topic among themselves. */

import { LEVEL_OF } from '../level-of.ts';
import { consumes, onGroup, onTopic } from '../security/access.ts';
import { shownOffset } from '../wire/offset-fields.ts';
import {
  field,
  flag,
  list,
  message,
  physicalOffset,
  text,
  u32,
  u32List,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { body, listOf, optional, orNull, word } from './call-fields.ts';
import { messageFilter } from './consume.ts';
import { contents } from './contents.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import { heldFilter } from './filters.ts';
import { groupNumber } from './find.ts';
import { followerOption, nextPullAt, unconfirmedMark } from './follower-reads.ts';

const queue = { group: field(1, text), topic: field(2, text), queueId: field(4, u32) };

/**
 * `passed`: the filter excluded all messages. `moved`: the offset is not in the queue, and the answer has the
 * nearest one that is.
 */
const PULL_OUTCOMES = ['found', 'passed', 'nothingNew', 'moved'] as const;

/**
 * Why a span of a fixed queue did not serve a pull. `nextSpan`: it has ended. `noSpan`: the broker group does not have
 * it. `reset`: a reset or the fence may send the member to another span. `wait`: the group was restored, or has another topic of that name.
 */
const DETOURS = ['nextSpan', 'noSpan', 'reset', 'wait'] as const;

/** The broker name in a classic client's route, or empty, for its node's leader (broker/common/former-names.ts). */
const named = { brokerName: field(16, optional(text)) };

export const pull = defineRequest('pull', 60, {
  stream: 'polls',
  answeredBy: 'replica',
  needs: consumes,
  since: 2,
  fields: {
    ...queue,
    ...named,
    filter: field(3, messageFilter),
    queueOffset: field(5, shownOffset),
    countMax: field(6, u32),
    /** How long to wait for the first message. */
    waitMs: field(7, u32),
    /** Client id of a member that broadcasts: it reads every queue, and saves no offset. */
    broadcaster: field(8, optional(text)),
    /** With `broadcaster`: the `topicNumber` of the answer that gave it its offset. */
    topicNumber: field(9, optional(u32)),
    /** For a fixed queue: the span to read. Set by the node that routes the pull, as is `isSettled`. */
    epoch: field(10, optional(u32), { since: 3 }),
    /** The chain of spans has been checked, and leads the member to this offset. */
    isSettled: field(11, optional(flag), { since: 3 }),
    /** The consumer's zone, if its client tells one. */
    zone: field(12, optional(text)),
    /** With `broadcaster`: the member begins the queue with this pull, and skips nothing that it is owed. */
    isFirst: field(17, optional(flag)),
    /** Client id of a member that does not broadcast, if it is known. */
    member: field(18, optional(text)),
    /** The address of a classic client, which may pull before a heartbeat has reported its id. */
    connection: field(19, optional(text)),
    /** The node that routes the pull can check the member's epochs in all spans. */
    checksChain: field(20, optional(flag)),
    /** With `epoch`: the fixed topic by whose spans the pull was routed. */
    topicId: field(21, optional(text)),
    /** With `broadcaster`: the `topicNumber` of the `offsetGet` that checked this offset. */
    checkedTopicNumber: field(22, optional(u32)),
    /** The member begins the queue on its connection, at an offset that it has sought. */
    isSeeking: field(23, optional(flag)),
    /** The offset is from the member's earlier requests, and is no checkpoint. */
    isResuming: field(24, optional(flag)),
    /** The filter may be outdated for all but this many messages from the offset on. */
    knownCount: field(25, optional(u32)),
    /** With `broadcaster`: whether it was `moved` on its connection, and so has read its file. */
    hasShownFile: field(26, optional(flag)),
    /** With `topicNumber`: the `epoch` of the same answer. */
    answeredEpoch: field(27, optional(u32)),
    ...followerOption,
    /** The user whose quotas apply. Set by the node that authenticated the caller. */
    quotaUser: field(15, optional(text)),
  },
  answer: answer('pulled', 60, {
    outcome: field(1, word(PULL_OUTCOMES)),
    /** The offset for the next pull. */
    nextOffset: field(2, shownOffset),
    queueMin: field(3, shownOffset),
    /** One past the last message. */
    queueEnd: field(4, shownOffset),
    /** Message records as they are in the log, one after the other. */
    records: field(5, body),
    /** Set for a `broadcaster`. A topic that is deleted and created again has another number. */
    topicNumber: field(7, optional(u32)),
    nextPullAt: field(8, nextPullAt),
    /** Set with `nothingNew`, for the node that routes the pull. */
    detour: field(9, optional(word(DETOURS))),
    nextBrokerGroup: field(10, optional(text)),
    /** For a fixed queue: the number of the broker group that the records are from. */
    groupNumber: field(11, optional(u32)),
    /** For a `broadcaster` in a fixed queue: the span that answered. */
    epoch: field(12, optional(u32)),
    ...unconfirmedMark,
  }),
  routeBy: 'askedGroup',
  byQueue: ({ topic }, isFixed) => isFixed(topic),
  traceAs: ({ group }) => ({ operation: 'deliver', group }),
});

/** Subscribes the consumer group to these topics, so that it has a lag before its first delivery. */
export const subscribe = defineRequest('subscribe', 83, {
  needs: ({ group, topics }) => [
    onGroup(group, 'sub'),
    ...topics.map((topic) => onTopic(topic, 'sub')),
  ],
  since: 3,
  fields: {
    group: field(1, text),
    topics: field(2, listOf(text)),
    /** Fixed queues that are about to move here, and that the group's members pull. */
    pulledQueueIds: field(3, optional(u32List)),
    /** Fixed queues that are about to move here, with a reset that no member has taken up. */
    resetQueueIds: field(4, optional(u32List)),
    /** Set by a move: the consumer group's number in the catalogue, as the topic's source knows it. */
    groupId: field(5, optional(u64)),
  },
  answer: answer('subscribed', 83, {}),
  routeBy: 'askedGroup',
});

/** The consumer offset of a queue. If there is none yet, the member chooses where to start. */
export const offsetGet = defineRequest('offsetGet', 61, {
  needs: consumes,
  since: 2,
  fields: {
    ...queue,
    ...named,
    /** Client id of a member that broadcasts. Such a member has no `queueOffset`. */
    broadcaster: field(5, optional(text)),
    /** `owedFromMs` has to be that of the whole cluster. The request is refused while a broker group is silent. */
    asksAllGroups: field(6, optional(flag)),
    /** A gRPC member's name, as in a pull. */
    member: field(18, optional(text)),
    /** A broadcasting member begins at this offset, which it may have from its file. */
    fileOffset: field(19, optional(shownOffset)),
    /** With `fileOffset`: it is from the file, and the member is being sent back from it. */
    isFileStale: field(20, optional(flag)),
  },
  answer: answer('offsetOfGroup', 61, {
    queueOffset: field(1, orNull(shownOffset)),
    /** A reader without an offset must not start after a message that was stored at this time or later. */
    owedFromMs: field(2, optional(u64)),
    /** Another broker group may know an earlier time, and that would change the start. */
    mayBeOwedMore: field(3, optional(flag)),
    /** Set for a `broadcaster`, as in the answer to a pull. */
    topicNumber: field(4, optional(u32)),
  }),
  routeBy: 'askedGroup',
  byQueue: ({ topic }, isFixed) => isFixed(topic),
});

/** Saves the consumer offset: the group has consumed everything before it. */
export const offsetPut = defineRequest('offsetPut', 62, {
  stream: 'writes',
  needs: consumes,
  since: 2,
  fields: {
    ...queue,
    ...named,
    queueOffset: field(5, shownOffset),
    /** The member's client id, as in a pull. Absent for a tool. */
    member: field(18, optional(text)),
    connection: field(19, optional(text)),
    /** The caller is a member, although its id may be unknown. */
    isFromMember: field(20, optional(flag)),
  },
  answer: answer('offsetKept', 62, {
    /** For a fixed queue: nothing was saved, because of a pending reset or the fence. */
    isOverruled: field(1, optional(flag)),
    /** Where the queue went from this broker group. */
    nextBrokerGroup: field(2, optional(text)),
    /** Nothing was saved, because the member has not entered the epoch of the queue. */
    isFenced: field(3, optional(flag)),
    /** With `isOverruled`: the offset would have passed unconsumed messages. */
    isAhead: field(4, optional(flag)),
  }),
  routeBy: 'askedGroup',
  byQueue: ({ topic }, isFixed) => isFixed(topic),
});

/** The first message of the queue that was stored at this time or later. */
export const offsetAtTime = defineRequest('offsetAtTime', 63, {
  needs: ({ topic }) => [onTopic(topic, 'get', 'sub')],
  since: 2,
  answeredBy: 'replica',
  fields: { topic: field(1, text), queueId: field(2, u32), atMs: field(3, u64), ...followerOption },
  answer: answer('offsetOfTime', 63, { queueOffset: field(1, shownOffset), ...unconfirmedMark }),
  routeBy: 'namedGroup',
  byQueue: ({ topic }, isFixed) => isFixed(topic),
});

/** Gives one member exclusive, ordered access to queues until the lock expires or is released. */
export const queueLock = defineRequest('queueLock', 66, {
  needs: consumes,
  since: 2,
  fields: {
    group: field(1, text),
    topic: field(2, text),
    queueIds: field(3, u32List),
    clientId: field(4, text),
    /** false unlocks. */
    isLocked: field(5, flag),
    /** The request comes from this broker group's successor, during the hand-over of a fixed topic's locks. */
    isForHeir: field(6, optional(flag), { since: 3 }),
    ...named,
  },
  /** The queues that were locked or unlocked. */
  answer: answer('queuesLocked', 66, { queueIds: field(1, u32List) }),
  routeBy: 'askedGroup',
  byQueue: ({ topic }, isFixed) => isFixed(topic),
});

const groupMembers = { group: field(1, text), clientIds: field(2, listOf(text)) };

const reportedMembers = {
  ...groupMembers,
  filters: field(3, optional(list({ ...heldFilter, topic: field(2, text) }))),
};

const listedMembers = {
  ...groupMembers,
  /** Members that are not in `clientIds`, because members with another filter have taken over their queues. */
  idleIds: field(4, optional(listOf(text))),
  /** The members have different filters, so the list may change at any moment. */
  isMixed: field(5, optional(flag)),
};

/**
 * Reports the members that are connected to a node. The answer lists the members of the same consumer groups at all
 * nodes. It lists none until every node has reported, because a partial list would assign queues twice.
 */
export const membersReport = defineRequest('membersReport', 64, {
  needs: 'operator',
  since: 2,
  fields: {
    bootId: field(1, text),
    groups: field(2, list(reportedMembers)),
    /** Consumer groups that a member has left on purpose since the last report. A closed connection proves no such thing. */
    leftGroups: field(3, optional(listOf(text))),
  },
  answer: answer('members', 64, { groups: field(1, list(listedMembers)) }),
  routeBy: 'askedGroup',
});

/** For consumers that let the broker assign queues: whether they consume the topic by POP or by pulling. */
export const popMode = defineRequest('popMode', 77, {
  needs: (request) =>
    request.wanted === null ? consumes(request) : [onGroup(request.group, 'update')],
  since: 2,
  fields: {
    group: field(1, text),
    topic: field(2, text),
    /** The new mode; null only reads it. */
    wanted: field(3, orNull(flag)),
  },
  answer: answer('popMode', 77, { isPop: field(1, flag) }),
  routeBy: 'askedGroup',
  reaches: ({ wanted, group, topic }) =>
    wanted === null ? null : { kind: 'subscription', group, topic },
});

/**
 * Broker groups ask each other which queues a consumer group pulled in a deleted topic of this name, and since when
 * it has been reading.
 */
export const formerQueues = defineRequest('formerQueues', 1073, {
  needs: 'operator',
  since: 3,
  /** `topicId` is that of the present topic; empty if it has none. */
  fields: {
    group: field(1, text),
    topic: field(2, text),
    topicId: field(3, text),
    /** The reader whose `sinceMs` is wanted: a broadcasting member, or empty for a clustering group. */
    clientId: field(4, optional(text)),
    /** A member begins in the span with this epoch of a fixed queue, and so passes the earlier ones. */
    beginsAt: field(5, optional(message({ queueId: field(1, u32), epoch: field(2, u32) }))),
    /** A member's position, as shown. `isOlder` then says whether a deleted topic of this name may have had it. */
    position: field(6, optional(u64), { since: LEVEL_OF.formerEnds }),
  },
  answer: answer('formerQueues', 1073, {
    queueIds: field(1, u32List),
    sinceMs: field(2, optional(u64)),
    /** For `beginsAt`: the member must go back to an earlier span, because that has reused offsets. */
    isRewound: field(3, optional(flag)),
    /** The consumer group began in a deleted topic of this name, so a member may have a position in any queue. */
    isOlder: field(4, optional(flag)),
    /** No consumer is still to come with a position that a restore of this broker group has lost. */
    isWhole: field(5, optional(flag)),
  }),
  routeBy: 'namedGroup',
});

/** A member could not consume a message. The message is redelivered later, or becomes a dead letter. */
export const sendBack = defineRequest('sendBack', 65, {
  needs: ({ group, copy }) =>
    copy === null ? [onGroup(group, 'sub')] : consumes({ group, topic: copy.topic }),
  since: 2,
  fields: {
    group: field(1, text),
    /** Offset of the message in the log; 0 if the request has a copy. */
    physicalOffset: field(2, physicalOffset),
    /** A copy of the message, from a member whose earlier request got no answer; null: the message is in the log. */
    copy: field(3, orNull(message(contents))),
    /** How often consuming the copied message has failed before. */
    reconsumeTimes: field(4, u32),
    /** 0: the level follows from the number of attempts. */
    delayLevel: field(5, u32),
    /** The retries before the message becomes a dead letter. Absent: the consumer group's setting. */
    retriesMax: field(6, optional(u32)),
    isGivenUp: field(7, flag),
    groupNumber: field(8, groupNumber, { since: 3 }),
    /** The id of the message that the member means, if it tells one. */
    messageId: field(9, optional(text)),
    /** Another broker group has found that this one must store the copy. */
    isAtSource: field(10, optional(flag), { since: LEVEL_OF.copySources }),
  },
  answer: answer('sentBack', 65, { isDead: field(1, flag) }),
  routeBy: 'askedGroup',
  byQueue: ({ groupNumber }) => groupNumber !== undefined,
  reaches: ({ copy, physicalOffset, groupNumber }) =>
    copy === null ? { kind: 'message', physicalOffset, groupNumber } : null,
});

export type SendBackRequest = RequestOf<typeof sendBack>;
export type FormerQueuesRequest = RequestOf<typeof formerQueues>;
export type PopModeRequest = RequestOf<typeof popMode>;
export type QueueLockRequest = RequestOf<typeof queueLock>;
export type PullRequest = RequestOf<typeof pull>;
export type PullOutcome = (typeof PULL_OUTCOMES)[number];
export type GroupMembers = RequestOf<typeof membersReport>['groups'][number];
export type ListedMembers = ValueOf<typeof listedMembers>;
export type OffsetPutRequest = RequestOf<typeof offsetPut>;
export type OffsetGetRequest = RequestOf<typeof offsetGet>;
