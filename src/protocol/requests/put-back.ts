/** Storing old messages again: for `mq-raft archive replay`, and for a dead letter that another broker group has to copy. */

import { MIB } from '../../base/sizes.ts';
import { LEVEL_OF } from '../level-of.ts';
import { onTopic } from '../security/access.ts';
import { field, flag, list, text, u32, u32List, u64 } from '../wire/record-fields.ts';
import type { LossesMendRequest } from './account.ts';
import { body, listOf, optional } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';

export const PUT_BACK_LIMITS = {
  messagesMax: 256,
  /** The total size of the records of one request, unless it has only one. */
  sizeBytesMax: MIB,
  /** The timeout for passing messages on to another broker group. */
  passMs: 10_000,
  /** The timeout for asking another broker group about copies. Without an answer, the messages are stored. */
  questionMs: 1_000,
} as const;

/**
 * Stores messages in their order, whatever the topic's types, quotas and size limit are. The request may be repeated:
 * each message has a sender of its own, and is left out if the topic has a message with its id and sender.
 */
export const putBack = defineRequest('putBack', 2050, {
  needs: 'operator',
  since: LEVEL_OF.putBack,
  fields: {
    topic: field(1, text),
    /** Message records. The queue of each is the one that it had. */
    records: field(2, listOf(body)),
    /** The messages were in a topic of this name before, so it takes them even if it is read-only. */
    isOwnTopic: field(3, flag),
    /** An earlier request may have stored some of them, in any broker group. */
    mayBeStored: field(4, flag),
    /** The broker groups that have passed the messages on. */
    passedBy: field(5, listOf(text)),
    /** Stores nothing, and only answers which messages are there. */
    isDryRun: field(6, flag),
    /** A copy that has left its queue does not count. */
    replacesPurged: field(7, optional(flag)),
  },
  answer: answer('putBack', 2050, {
    /** The positions in `records` of those that were there before, as far as broker groups were asked. */
    known: field(1, u32List),
    /** The positions of those that were left out because an equal message has their once key, or a different one. */
    repeats: field(2, optional(listOf(u32))),
    conflicts: field(3, optional(listOf(u32))),
  }),
  routeBy: ({ topic }) => ({ to: 'holder', topic }),
});

/** Which archived messages of a topic its queues still have. */
export const messagesKept = defineRequest('messagesKept', 2051, {
  needs: ({ topic }) => [onTopic(topic, 'get', 'pub', 'sub')],
  since: LEVEL_OF.putBack,
  fields: {
    topic: field(1, text),
    /** The broker group that stored the messages. The request is passed on to it. */
    origin: field(2, text),
    /** As in the records of the messages. */
    places: field(
      3,
      list({
        isLite: field(1, flag),
        queueId: field(2, u32),
        queueOffset: field(3, u64),
        physicalOffset: field(4, u64),
        storeTimestampMs: field(5, u64),
      }),
    ),
  },
  /** `kept` has positions in `places`. */
  answer: answer('messagesKept', 2051, { kept: field(1, u32List) }),
  routeBy: ({ topic }) => ({ to: 'holder', topic }),
});

export type MessagesKeptRequest = RequestOf<typeof messagesKept>;
export type PutBackRequest = RequestOf<typeof putBack>;
export type ReplayRequest = PutBackRequest | MessagesKeptRequest | LossesMendRequest;
