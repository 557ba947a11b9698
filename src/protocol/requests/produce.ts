/** What producers ask. */

import { MIB } from '../../base/sizes.ts';
import { BROKER_ERROR_CODES, BrokerError } from '../broker-error.ts';
import { LEVEL_OF } from '../level-of.ts';
import { type Needs, onTopic } from '../security/access.ts';
import {
  field,
  flag,
  list,
  message,
  physicalOffset,
  queueOffset,
  text,
  u32,
  u32List,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { body, elsewhere, failureReason, listOf, optional, word } from './call-fields.ts';
import { contents } from './contents.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import type { TopicRouting } from './route-by.ts';

export const receipt = {
  messageId: field(1, text),
  queueId: field(2, u32),
  queueOffset: field(3, queueOffset),
  physicalOffset: field(4, physicalOffset),
  /** The producer had sent the message before: this is the outcome of its first send. */
  duplicate: field(5, flag),
  /** Identifies a held message, for recalling it or ending its transaction. */
  recallHandle: field(6, optional(text)),
  /** For a duplicate: the born time of the first send. Absent: same time, connection and node. */
  firstBornTimestampMs: field(7, optional(u64)),
  /** The broker group that stores the message, if it is not the asked one. `recallHandle` then already names it. */
  brokerGroup: field(9, optional(text)),
  /** The number of `brokerGroup`, for classic clients. */
  groupNumber: field(10, optional(u32)),
  /**
   * For the duplicate of a classic send: the `GROUP/NODE` that took the first send. Either part may be missing; the
   * group defaults to the one that stores the message.
   */
  entryGroup: field(11, optional(text)),
  /** For the duplicate of a classic send: the connection of the first send, whenever `firstBornTimestampMs` is set. */
  firstBornHost: field(12, optional(text)),
  /** The duplicate of a classic send counts as a retry only if a node proves that the first send got no OK. */
  needsProof: field(13, optional(flag)),
  /** The duplicate was recognised by its once key, so it needs no proof. `messageId` is that of the first message. */
  isOfKey: field(14, optional(flag)),
};

/** The receipts of a send, or why it was refused. */
const outcome = {
  receipts: field(1, list(receipt)),
  failure: field(2, optional(word(BROKER_ERROR_CODES, 'internal'))),
  message: field(3, text),
  elsewhere: field(5, elsewhere),
  reason: field(6, failureReason),
};

export const sendFields = {
  messages: field(1, list(contents)),
  /** Identifies the sender for de-duplication. Absent from the command line. */
  clientId: field(2, optional(text)),
  /** The queue that the producer chose. Absent: any. */
  queueId: field(10, optional(u32), { since: 2 }),
  /** The user whose quotas apply. Set by the node that authenticated the caller. */
  quotaUser: field(15, optional(text)),
  /** The send came over gRPC, which has narrower rules. */
  isGrpc: field(16, optional(flag)),
};

function publishes(messages: readonly { readonly topic: string }[]): Needs {
  return [...new Set(messages.map(({ topic }) => topic))].map((topic) => onTopic(topic, 'pub'));
}

/** What the records of one send cannot hold. */
const draftedSend = {
  /** This many drafts, following those of the earlier sends, are stored together or not at all. */
  count: field(1, u32),
  clientId: field(2, optional(text)),
  /** The queue that the producer chose. Absent: any. */
  queueId: field(3, optional(u32)),
  /** The send came over the classic protocol, which a topic may exempt from its types. */
  isClassic: field(4, flag),
  /** The send has a message group or a lite topic, so only the topic's order home takes it. */
  isOrdered: field(5, flag),
  /** A transactional send has one item for each draft; any other has none. */
  firstChecks: field(7, list({ afterMs: field(1, optional(u64)) })),
  /** The asking node assumes that the topic is fixed and has this id; empty: any id. */
  fixedId: field(8, optional(text)),
};

export function isOrdered({ messages }: Send): boolean {
  return messages.some((each) => each.messageGroup !== undefined || each.liteTopic !== undefined);
}

export function refusedOutcome({ code, message, reason, elsewhere }: BrokerError): SendOutcome {
  return {
    receipts: [],
    failure: code,
    message,
    ...(reason && { reason }),
    ...(elsewhere && { elsewhere }),
  };
}

/** @returns null if the send has its receipts */
export function refusalIn({
  failure,
  message,
  reason,
  elsewhere,
}: SendOutcome): BrokerError | null {
  return failure === undefined ? null : new BrokerError(failure, message, { reason, elsewhere });
}

function routeOfSend(topic: string, isOrdered: boolean): TopicRouting {
  return { to: isOrdered ? 'orderHome' : 'holder', topic };
}

export function withNamedHandles<A extends { readonly receipts: readonly SendReceipt[] }>(
  sent: A,
  name: (handle: string) => string,
): A {
  const receipts = sent.receipts.map((each) =>
    each.recallHandle === undefined || each.brokerGroup !== undefined
      ? each
      : { ...each, recallHandle: name(each.recallHandle) },
  );
  return { ...sent, receipts };
}

/** All messages have the same topic; they are stored together or not at all. */
export const send = defineRequest('send', 10, {
  stream: 'writes',
  needs: ({ messages }) => publishes(messages),
  fields: sendFields,
  answer: answer('sent', 10, { receipts: field(1, list(receipt)) }),
  routeBy: (request) => routeOfSend(request.messages[0]?.topic ?? '', isOrdered(request)),
  nameHandles: withNamedHandles,
  traceAs: ({ messages }) => ({ operation: 'store', messages }),
});

/**
 * Sends as records without a place (message-draft.ts). Each is decided as if it came alone.
 *
 * Each of `sends` has an outcome, and `receipts` is empty. A lone one is routed as `send` is, and its refusal is the
 * failure of the call.
 *
 * Without `sends`, each draft is a plain message. Each message of a new send gets a receipt.
 * A send with a duplicate, or a refused one, is declined there and has an outcome. A send has neither if this broker group
 * lacks its topic. The caller then sends it again with `sends`, which may create the topic.
 */
export const sendDrafts = defineRequest('sendDrafts', 27, {
  stream: 'writes',
  needs: ({ topics }) => topics.map((topic) => onTopic(topic, 'pub')),
  since: 2,
  fields: {
    topics: field(1, listOf(text)),
    drafts: field(2, body),
    /** Each user applies from the send numbered `from` until the next item. Set by the node that authenticated the callers. */
    quotaUsers: field(3, list({ from: field(1, u32), user: field(2, optional(text)) }), {
      since: 3,
    }),
    sends: field(4, list(draftedSend), { since: 3 }),
    /** Without `sends`: how many drafts each send has. Absent: one. */
    counts: field(5, optional(u32List), { since: LEVEL_OF.shortBatches }),
  },
  answer: answer('draftsSent', 27, {
    receipts: field(1, body),
    /** Ascending by the number of the send. */
    outcomes: field(2, list({ ...outcome, number: field(4, u32) }), { since: 3 }),
  }),
  routeBy: (request) => {
    const [send] = request.sends;
    if (send === undefined || request.sends.length > 1) return { to: 'askedGroup' };
    return routeOfSend(request.topics[0] ?? '', send.isOrdered);
  },
  nameHandles: (sent, name) => ({
    ...sent,
    outcomes: sent.outcomes.map((each) => withNamedHandles(each, name)),
  }),
});

export const SEND_CHECK = {
  messagesMax: 64,
  /** The size of a request's messages, unless it has only one. */
  sizeBytesMax: MIB,
  /** How long the asked broker group waits for the one that has the topic's keys. */
  passMs: 10_000,
} as const;

/** Says what a send of each message would be answered, and stores nothing. The messages are not compared with each other. */
export const sendCheck = defineRequest('sendCheck', 2067, {
  needs: ({ topic }) => [onTopic(topic, 'pub')],
  since: LEVEL_OF.sendCheck,
  fields: {
    topic: field(1, text),
    messages: field(2, list(contents)),
    /** Another broker group has passed the request on. */
    isPassed: field(3, flag),
  },
  answer: answer('sendChecked', 2067, {
    /** One for each message before the refused one. On a topic with a period, equal contents have equal digests; elsewhere they are empty. */
    digests: field(1, listOf(text)),
    refusal: field(2, optional(message(outcome))),
  }),
  routeBy: ({ topic }) => routeOfSend(topic, false),
});

/** Nodes ask each other whether a classic producer has received this receipt (broker/front/classic/repeated-sends.ts). */
export const receiptHeard = defineRequest('receiptHeard', 28, {
  needs: 'operator',
  since: 3,
  answeredBy: 'askedNode',
  fields: {
    physicalOffset: field(1, physicalOffset),
    // Fields 2, 3, 5 and 6 are reserved.
    /** A node of another broker group claims the receipt from this entry group. The receipt then counts as heard. */
    claimedFrom: field(4, optional(text)),
    /** The receipt counts as heard unless a node took this send and wrote no OK for it. */
    firstSend: field(7, optional(text), { since: 4 }),
    /** The leader asks before it decides. Nothing is recorded, and `isHeard` is set only if a node knows it. */
    isDryRun: field(8, optional(flag), { since: 4 }),
  },
  answer: answer('receiptFate', 28, {
    isHeard: field(1, flag),
    /** After a dry run: whether a node has the proof. Absent if that is unknown, because a node has not answered. */
    isUnanswered: field(2, optional(flag)),
  }),
  routeBy: 'askedGroup',
});

/** Recalls a delayed message. */
export const recall = defineRequest('recall', 30, {
  needs: ({ topic }) => [onTopic(topic, 'pub')],
  since: 2,
  fields: { topic: field(1, text), handle: field(2, text), isDryRun: field(3, optional(flag)) },
  answer: answer('recalled', 30, { messageId: field(1, text) }),
  routeBy: 'issuer',
  handleField: 'handle',
});

export type SendReceipt = ValueOf<typeof receipt>;
export type SendRequest = RequestOf<typeof send>;
export type SendCheckRequest = RequestOf<typeof sendCheck>;
export type SendDraftsRequest = RequestOf<typeof sendDrafts>;
export type DraftedSend = ValueOf<typeof draftedSend>;
/** A send that is not a request of its own. */
export type Send = ValueOf<typeof sendFields>;
export type SendOutcome = ValueOf<typeof outcome>;
