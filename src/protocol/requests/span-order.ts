/** What the broker groups of a topic ask each other to keep a consumer group's order and lag across moves (ADR-23). */

import { LEVEL_OF } from '../level-of.ts';
import {
  field,
  flag,
  list,
  message,
  text,
  u32,
  u32List,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { actorOfRequest } from './account.ts';
import { listOf, optional } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import { itemIds } from './item-ids.ts';
import { resetCounts } from './resets.ts';

const ofGroup = { topic: field(1, text), topicId: field(2, text), group: field(3, text) };

/** Further fields for pull consumers and their tools. A store time is 0 if the span has no such message. */
const pulling = {
  first: field(1, u64),
  /** The broker group of the next span; empty if this span is open. */
  to: field(2, text),
  /** The target of a pending reset, or else the first message that is not consumed. */
  consumerOffset: field(3, u64),
  hasOffset: field(4, flag),
  isPulled: field(5, flag),
  isReset: field(6, flag),
  isBroadcasting: field(7, flag),
  /** A POP consumer would get a message of this broker group now. */
  hasMessage: field(8, flag),
  firstStoredMs: field(9, u64),
  lastStoredMs: field(10, u64),
  /** The store times of the messages before and at `consumerOffset`. */
  consumedStoredMs: field(11, u64),
  waitingStoredMs: field(12, u64),
  /** A failover or a restore may have lost the offset. */
  mayLackOffset: field(13, optional(flag)),
  /** The member that the request names has not entered the epoch of this broker group. */
  isMemberOutside: field(14, optional(flag)),
  /** Members pulled this broker group's queue before the span came, as in a topic that was spread then. */
  isInherited: field(15, optional(flag)),
};

/** Offsets are cluster offsets, and are within the span or at its end. */
const spanState = {
  queueId: field(1, u32),
  epoch: field(2, u32),
  min: field(3, u64),
  end: field(4, u64),
  /** The first message that the consumer group has not been given. */
  nextOffset: field(5, u64),
  /** The span is sealed, and the consumer group has nothing left in it. */
  isFinished: field(6, flag),
  /** The first message that was stored at `atMs` or later. */
  atTime: field(7, u64),
  /** These four are the same for all spans of a queue in one broker group (span-releases.ts). */
  releasedEpoch: field(8, u32),
  resetId: field(9, u64),
  resetEpoch: field(10, u32),
  resetTo: field(12, u64),
  /** The consumer group has passed the whole span, and only messages with these order keys are unfinished. */
  openKeys: field(13, optional(u32List)),
  pulling: field(20, optional(message(pulling))),
};

export const spanStates = defineRequest('spanStates', 1020, {
  needs: 'operator',
  since: LEVEL_OF.placement,
  fields: {
    ...ofGroup,
    queueIds: field(4, u32List),
    atMs: field(5, optional(u64)),
    withPulling: field(20, optional(flag)),
    /** The member, as in a pull. */
    member: field(21, optional(text)),
    connection: field(22, optional(text)),
  },
  answer: answer('spanStates', 1020, {
    spans: field(1, list(spanState)),
    /** For a `spanReset`; set only for `withPulling`. */
    ids: itemIds(41),
  }),
  routeBy: 'namedGroup',
});

const queueReset = {
  queueId: field(1, u32),
  /** A queue that has had this reset or a later one is left alone. */
  resetId: field(2, u64),
  resetEpoch: field(3, u32),
  resetTo: field(4, u64),
  /** Also skips the earlier messages that are in flight or wait for a retry. */
  isSkipping: field(5, flag),
  /** Members pull some span of the queue. Until one takes up the reset, no span may accept their saves. */
  isPulled: field(6, optional(flag)),
};

/** One broker group's part of an offset reset in fixed queues. */
export const spanReset = defineRequest('spanReset', 1021, {
  needs: 'operator',
  since: LEVEL_OF.placement,
  fields: {
    ...ofGroup,
    queues: field(4, list(queueReset)),
    actor: actorOfRequest(5),
    /** Answers with the counts of each queue, and changes nothing. */
    dryRun: field(6, optional(flag), { since: LEVEL_OF.plans }),
    /** The reset is refused if it would skip more than this in the queues, apart from retries. */
    skippedCountMax: field(7, optional(u64), { since: LEVEL_OF.plans }),
    ids: itemIds(41),
  },
  answer: answer('spansReset', 1021, {
    queues: field(1, optional(list({ ...resetCounts, queueId: field(20, u32) }))),
  }),
  routeBy: 'namedGroup',
});

/** The part of a row of the table of readers that is valid in every broker group. */
const reader = {
  clientId: field(1, text),
  sinceMs: field(2, u64),
  traits: field(3, u32),
  fixedQueues: field(4, text),
};

/** The ids are those of the catalogue's items. */
const subscription = {
  topic: field(1, text),
  /** 0: a client has created the topic. Versions before 0.6.0 miss such a subscription. */
  topicId: field(2, u64),
  group: field(3, text),
  /** 0: a client has created the consumer group. */
  groupId: field(4, u64),
  /** The asked broker group is closed for the topic, and needs the subscription only if it has stored messages of it. */
  isOnlyIfUsed: field(5, flag),
  isBroadcasting: field(6, flag),
  readers: field(7, optional(list(reader))),
  /** A clustering member is running in the caller's broker group. */
  isClusteringNow: field(8, optional(flag)),
};

/** Consumer groups that consume a topic in the caller's broker group. */
export const subscriptionsTell = defineRequest('subscriptionsTell', 1070, {
  needs: 'operator',
  since: LEVEL_OF.placement,
  fields: {
    subscriptions: field(1, list(subscription)),
    /** Clients have created these in the caller's broker group, which asks to be told of their consumers. */
    wantedTopics: field(2, optional(listOf(text))),
    /** The caller's broker group, if it wants `hasToldAll`. */
    askedBy: field(3, optional(text), { since: LEVEL_OF.allTold }),
  },
  /** `missed` has the positions of the subscriptions that must be sent again. */
  answer: answer('subscriptionsTold', 1070, {
    missed: field(1, u32List),
    hasToldAll: field(2, optional(flag)),
  }),
  routeBy: 'namedGroup',
});

export type ToldSubscription = ValueOf<typeof subscription>;
export type SubscriptionsTellRequest = RequestOf<typeof subscriptionsTell>;
export type SpanState = ValueOf<typeof spanState>;
export type SpanStatesRequest = RequestOf<typeof spanStates>;
export type SpanResetRequest = RequestOf<typeof spanReset>;
export type ToldReader = ValueOf<typeof reader>;
