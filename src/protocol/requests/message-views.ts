/** Messages as operators look at them. Nothing is consumed by looking. */
import { onTopic } from '../security/access.ts';
import {
  field,
  flag,
  list,
  message,
  queueOffset,
  text,
  u32,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { optional, orNull, word } from './call-fields.ts';
import { delivered } from './consume.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import { followerOption, unconfirmedMark } from './follower-reads.ts';

/** `passed`: acknowledged, skipped, left out by the filter of the group, or a dead letter. */
const MESSAGE_STATES = ['waiting', 'inFlight', 'passed'] as const;

export const inGroup = {
  group: field(1, text),
  state: field(2, word(MESSAGE_STATES)),
  /** For a message in flight: how often it was delivered, to whom last, and when it is redelivered. */
  attempt: field(3, u32),
  clientId: field(4, text),
  visibleAtMs: field(5, u64),
};

const foundMessage = {
  message: field(1, message(delivered)),
  /** Delivery time of a delayed message; 0 for a half message; null when it is in a queue. */
  heldUntilMs: field(2, orNull(u64)),
  groups: field(3, list(inGroup)),
};

/** Finds messages by id or key, newest first. */
export const messageFind = defineRequest('messageFind', 90, {
  needs: ({ topic }) => (topic === '' ? 'operator' : [onTopic(topic, 'sub')]),
  since: 2,
  answeredBy: 'replica',
  fields: {
    /** Empty: all topics, those of dead letters too. */
    topic: field(1, text),
    /** An empty id, with a topic and a time range, finds every message in that range. */
    id: field(2, text),
    countMax: field(3, u32),
    /** Absent: by id or key. */
    by: field(4, optional(word(['id', 'key']))),
    /** Range of the store time, inclusive. */
    fromMs: field(5, optional(u64)),
    toMs: field(6, optional(u64)),
    /** Includes purged, recalled and rolled back messages, without their contents: they can still be traced. */
    withRemoved: field(7, optional(flag)),
    ...followerOption,
  },
  answer: answer('messagesFound', 90, {
    messages: field(1, list(foundMessage)),
    ...unconfirmedMark,
  }),
  routeBy: 'everyGroup',
  merge: (a, b) => ({ ...a, ...b, messages: [...a.messages, ...b.messages].sort(newestFirst) }),
  locate: (part, mark) => ({ ...part, messages: mark(part.messages) }),
  isLong: true,
});

/** Reads one queue from an offset on. */
export const messageBrowse = defineRequest('messageBrowse', 91, {
  needs: ({ topic }) => [onTopic(topic, 'sub')],
  since: 2,
  answeredBy: 'replica',
  fixedView: 'browse',
  fields: {
    topic: field(1, text),
    queueId: field(2, u32),
    queueOffset: field(3, queueOffset),
    countMax: field(4, u32),
    /** The page begins this many messages before the offset, within its span. A caller cannot subtract after a failover. */
    backCount: field(5, optional(u64)),
    ...followerOption,
  },
  answer: answer('messagesBrowsed', 91, {
    messages: field(1, list(delivered)),
    /** The offset of the next page. */
    next: field(2, queueOffset),
    ...unconfirmedMark,
  }),
  routeBy: 'namedGroup',
});

function newestFirst(a: FoundMessage, b: FoundMessage): number {
  return b.message.storeTimestampMs - a.message.storeTimestampMs;
}

export type MessageFindRequest = RequestOf<typeof messageFind>;
export type MessageBrowseRequest = RequestOf<typeof messageBrowse>;
export type FoundMessage = ValueOf<typeof foundMessage>;
export type MessageInGroup = ValueOf<typeof inGroup>;
