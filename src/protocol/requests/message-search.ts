/** Searches a topic's messages in log order, one bounded step at a time. Nothing is consumed. */
import { onTopic } from '../security/access.ts';
import { field, flag, list, message, text, u32, u64, type ValueOf } from '../wire/record-fields.ts';
import { listOf, optional } from './call-fields.ts';
import { delivered } from './consume.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import { inGroup } from './message-views.ts';

/** A position beyond the end of any log. */
export const END_POSITION = Number.MAX_SAFE_INTEGER;

const match = {
  message: field(1, message(delivered)),
  position: field(2, u64),
  /** Messages that the step read before this one. */
  readCount: field(3, u32),
  groups: field(4, list(inGroup)),
};

/** A position is a shown physical offset. Newer messages are at or after it, and older ones before it. */
export const messageSearch = defineRequest('messageSearch', 2091, {
  needs: ({ topic }) => [onTopic(topic, 'sub')],
  since: 5,
  fields: {
    topic: field(1, text),
    position: field(2, u64),
    /** Towards newer messages. */
    isForward: field(3, flag),
    countMax: field(4, u32),
    /** Range of the store time, inclusive. */
    fromMs: field(5, optional(u64)),
    toMs: field(6, optional(u64)),
    tags: field(7, listOf(text)),
    key: field(8, optional(text)),
    sql: field(9, optional(text)),
    /** Occurs in the body, a key, the tag or the value of a user property. */
    text: field(10, optional(text)),
    /** Adds the state of each match in the consumer groups. */
    withGroups: field(11, optional(flag)),
  },
  answer: answer('messagesSearched', 2091, {
    matches: field(1, list(match)),
    /** The positions at which the step began and ended. */
    start: field(2, u64),
    next: field(3, u64),
    /** Nothing is left to search in this direction. */
    isAtEnd: field(4, flag),
    readCount: field(5, u32),
    /** Store time of the last message read; 0 if there was none. */
    reachedMs: field(6, u64),
  }),
  routeBy: 'namedGroup',
});

export type MessageSearchRequest = RequestOf<typeof messageSearch>;
export type SearchMatch = ValueOf<typeof match>;
