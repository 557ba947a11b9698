/** Listing delayed messages. The list has their recall handles, so a recall by key is a list and a `recall` of each. */
import { LEVEL_OF } from '../level-of.ts';
import { onTopic } from '../security/access.ts';
import { field, flag, list, text, u32, u64, type ValueOf } from '../wire/record-fields.ts';
import { listOf, orNull } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';

export const DELAYED_LIST = { countMax: 1_000 } as const;

/** It has no body and no properties, because producers may ask too. */
const delayedMessage = {
  messageId: field(1, text),
  keys: field(2, listOf(text)),
  onceKey: field(3, orNull(text)),
  dueMs: field(4, u64),
  recallHandle: field(5, text),
};

/** The asked leader asks every other broker group, because a delayed message stays where it was sent until it is due. */
export const delayedList = defineRequest('delayedList', 2058, {
  needs: ({ topic, key }) => [key === '' ? onTopic(topic, 'sub') : onTopic(topic, 'pub', 'sub')],
  since: LEVEL_OF.timers,
  fields: {
    topic: field(1, text),
    /** A key, a once key or a message id; empty: all. */
    key: field(2, text),
    /** Only messages that are due at this time or later. */
    fromMs: field(3, u64),
    countMax: field(4, u32),
    /** Another broker group asks, and wants only the part of this one. */
    isPassed: field(5, flag),
  },
  answer: answer('delayedList', 2058, {
    /** The earliest first. */
    messages: field(1, list(delayedMessage)),
    hasMore: field(2, flag),
    /** The broker groups whose messages are missing. */
    silent: field(3, list({ group: field(1, text), why: field(2, text) })),
  }),
  routeBy: 'askedGroup',
  isLong: true,
});

export type DelayedListRequest = RequestOf<typeof delayedList>;
export type DelayedMessage = ValueOf<typeof delayedMessage>;
