/** What consumers ask, and what is asked about them. */

import { CorruptionError } from '../../base/errors.ts';
import { brokerError } from '../failures/errors.ts';
import { LEVEL_OF } from '../level-of.ts';
import { isNumberedHandle } from '../message/named-handle.ts';
import { consumes, onGroup } from '../security/access.ts';
import { SIZED, VARINT } from '../wire/protobuf-bytes.ts';
import {
  type FieldType,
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
import { actorOfRequest } from './account.ts';
import { body, listOf, optional, orNull, word, writeText } from './call-fields.ts';
import { contents } from './contents.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import { idsIn, itemIds } from './item-ids.ts';
import { resetCounts } from './resets.ts';

export type MessageFilter = TagFilter | SqlFilter;

export interface TagFilter {
  /** Empty: every message. */
  readonly tags: readonly string[];
}

/** The grammar is in sql-filter/parse.ts. */
export interface SqlFilter {
  readonly sql: string;
}

export function isFiltered(filter: MessageFilter): boolean {
  return 'sql' in filter || filter.tags.length > 0;
}

const TAG_OF_TAGS = 3 * 8 + SIZED;
const TAG_OF_SQL = 11 * 8 + SIZED;
const tags = listOf(text);

/** Two fields. SQL needs level 2, because a broker that ignored it would deliver every message. */
export const messageFilter: FieldType<MessageFilter> = {
  name: `tags ${tags.name}, or in 11 sql text (since 2)`,
  wireType: SIZED,
  absent: { tags: [] },
  tags: [TAG_OF_TAGS, TAG_OF_SQL],
  levelMax: 2,
  levelOf: (filter) => ('sql' in filter ? 2 : 1),
  write: (writer, _tag, filter) => {
    if ('sql' in filter) writeText(writer, TAG_OF_SQL, filter.sql);
    else tags.write(writer, TAG_OF_TAGS, filter.tags);
  },
  read: (reader, before, tag) => {
    if (tag === TAG_OF_SQL) return { sql: reader.text() };
    const known = before !== undefined && 'tags' in before ? before.tags : undefined;
    return { tags: tags.read(reader, known, tag) };
  },
};

export const delivered = {
  ...contents,
  storeTimestampMs: field(11, u64),
  storeHost: field(12, text),
  queueId: field(13, u32),
  queueOffset: field(14, queueOffset),
  attempt: field(15, u32),
  handle: field(16, text),
  invisibleMs: field(17, u64),
  /** The origin of a message in a dead-letter topic. */
  deadLetterOf: field(18, orNull(message({ topic: field(1, text), messageId: field(2, text) }))),
};

/** A delivery whose message is not decoded. Its body is neither compressed nor large. */
const storedDelivery = {
  /** As it lies in the log. The reader verifies the checksum of its body. */
  record: field(1, body),
  /** As clients see it. */
  queueOffset: field(2, queueOffset),
  attempt: field(3, u32),
  handle: field(4, text),
  invisibleMs: field(5, u64),
};

/** Where the log of a broker group has ended, and the term of its last entry. */
const logEnd = { brokerGroup: field(1, text), term: field(2, u64), endOffset: field(3, u64) };

export const receive = defineRequest('receive', 11, {
  stream: 'polls',
  needs: consumes,
  fields: {
    group: field(1, text),
    topic: field(2, text),
    filter: field(3, messageFilter),
    batchSize: field(4, u32),
    invisibleMs: field(5, u64),
    /** Hold 60 s, and accept `renew`; `invisibleMs` is ignored. */
    autoRenew: field(6, flag),
    /** Long poll: how long to wait for the first message. */
    waitMs: field(7, u32),
    clientId: field(8, text),
    attemptId: field(9, text),
    // Field 10 is reserved.
    /** Whether the consumer wants lite topics. Absent: the leader checks whether it subscribes to any. */
    isLite: field(12, optional(flag)),
    /** At most one message of each queue, and none while another of that queue is in flight. */
    isInQueueOrder: field(13, optional(flag), { since: 2 }),
    /** The consumer expands zlib, LZ4 and Zstandard itself. Absent: it expands gzip. */
    isClassic: field(14, optional(flag)),
    /** The user whose quotas apply. Set by the node that authenticated the caller. */
    quotaUser: field(15, optional(text)),
    /** The caller is an official gRPC client that has not told the node its type. It gets nothing unless the leader knows it. */
    mayBeLite: field(16, optional(flag)),
    /** The consumer polls each broker group itself. */
    isForOneGroup: field(17, optional(flag)),
    /** The answer may have `stored` instead of `messages`. */
    readsRecords: field(18, optional(flag)),
    /** The filter may be outdated for all messages after these. Absent: for those after the poll's arrival at the leader. */
    knownEnds: field(31, optional(list(logEnd))),
  },
  answer: answer('received', 11, {
    messages: field(1, list(delivered)),
    /** The poll ended at a message that only the client's next one may skip. */
    isStopped: field(2, optional(flag)),
    /** Only in the answer to a poll with `knownEnds`. */
    logEnds: field(3, optional(list(logEnd))),
    stored: field(4, optional(list(storedDelivery))),
  }),
  routeBy: ({ topic, isLite }) => ({
    to: isLite === true ? 'orderHome' : 'holdersRoundRobin',
    topic,
  }),
  nameHandles: (received, name) => ({
    ...received,
    messages: received.messages.map((each) => ({ ...each, handle: name(each.handle) })),
    stored: received.stored?.map((each) => ({ ...each, handle: name(each.handle) })),
  }),
  byQueue: ({ topic, isClassic }, isFixed) => isClassic === true && isFixed(topic),
  traceAs: ({ group, clientId }) => ({ operation: 'deliver', group, clientId }),
});

/** The deliveries of an answer, in whichever form it has them. */
export function deliveriesIn(received: {
  readonly messages: readonly DeliveredMessage[];
  readonly stored?: readonly StoredDelivery[] | undefined;
}): readonly (DeliveredMessage | StoredDelivery)[] {
  return received.stored ?? received.messages;
}

/** `staleHandle`: the delivery was replaced or undone; the caller no longer holds the message. */
const ACK_OUTCOMES = ['ok', 'staleHandle', 'invalidHandle'] as const;

/** The outcomes are in the order of the handles. */
const acked = answer('acked', 12, { outcomes: field(1, listOf(word(ACK_OUTCOMES))) });

export const ack = defineRequest('ack', 12, {
  stream: 'writes',
  needs: consumes,
  fields: { group: field(1, text), topic: field(2, text), handles: field(3, listOf(text)) },
  answer: acked,
  routeBy: 'issuers',
  byQueue: ({ handles }) => handles.some(isNumberedHandle),
  traceAs: ({ handles }) => ({ operation: 'ack', handles }),
});

/** A node has handed these deliveries to push consumers that are still connected. Any outcome but `ok` is final. */
export const renew = defineRequest('renew', 2040, {
  needs: 'operator',
  since: 5,
  fields: { group: field(1, text), topic: field(2, text), handles: field(3, listOf(text)) },
  answer: acked,
  routeBy: 'issuers',
});

export const changeInvisible = defineRequest('changeInvisible', 13, {
  stream: 'writes',
  needs: consumes,
  fields: {
    group: field(1, text),
    topic: field(2, text),
    handle: field(3, text),
    invisibleMs: field(4, u64),
    /** The consumer defers the message, which does not count as an attempt. */
    isSuspended: field(5, optional(flag)),
    /** The client cannot be told its group's list of retry delays, so the leader applies it to a push delivery. */
    lacksDelayList: field(6, optional(flag)),
    /** The handler has failed with this error. The consumer group's attempts and delays apply, as to a push delivery. */
    failure: field(7, optional(text)),
  },
  answer: answer('invisibleChanged', 13, { handle: field(1, text) }),
  routeBy: 'issuer',
  handleField: 'handle',
  nameHandles: (changed, name) => ({ ...changed, handle: name(changed.handle) }),
  byQueue: ({ handle }) => isNumberedHandle(handle),
  traceAs: ({ handle }) => ({ operation: 'defer', handles: [handle] }),
});

export const deadLetter = defineRequest('deadLetter', 14, {
  needs: consumes,
  fields: {
    group: field(1, text),
    topic: field(2, text),
    handle: field(3, text),
    messageId: field(4, text),
    /** The consumer never got the message, because it could not have read it. */
    isTooLarge: field(5, optional(flag)),
    /** Why the handler gives up. */
    failure: field(6, optional(text)),
  },
  answer: answer('deadLettered', 14, {}),
  routeBy: 'issuer',
  handleField: 'handle',
  traceAs: ({ handle }) => ({ operation: 'dead-letter', handles: [handle] }),
});

const noted = answer('noted', 21, {});

/** The client is alive at some node (heartbeat or open telemetry stream). */
export const clientSeen = defineRequest('clientSeen', 21, {
  needs: 'operator',
  fields: {
    clientId: field(1, text),
    /** The client's user, to whose share of the leader's table it counts. */
    userName: field(2, optional(text)),
  },
  answer: noted,
  routeBy: 'askedGroup',
});

/** The client is gone: the messages that it holds under auto-renew become visible soon. */
export const clientGone = defineRequest('clientGone', 22, {
  needs: 'operator',
  fields: {
    clientId: field(1, text),
    /** The user that says so. It cannot end another user's client. */
    userName: field(2, optional(text)),
  },
  answer: noted,
  routeBy: 'askedGroup',
});

/** A connection through which a simple or POP consumer has polled is closed. */
export const connectionLost = defineRequest('connectionLost', 2041, {
  needs: 'operator',
  since: 5,
  fields: {
    clientId: field(1, text),
    /** One that the client got. It only selects the broker group; empty: the one that is asked. */
    handle: field(2, text),
    /** A classic client is gone with its connection, since the next process may have the same id. */
    isGone: field(3, flag),
    /** As in `clientGone`. */
    userName: field(4, optional(text)),
  },
  answer: noted,
  routeBy: 'issuer',
  handleField: 'handle',
  byQueue: ({ handle }) => isNumberedHandle(handle),
});

/** `time`: the first message that was stored then or later. */
export type ResetTarget =
  | { readonly kind: 'earliest' }
  | { readonly kind: 'latest' }
  | { readonly kind: 'offset'; readonly offset: number }
  | { readonly kind: 'time'; readonly atMs: number };

const TARGET = 4 * 8 + SIZED;
const TARGET_VALUE = 5 * 8 + VARINT;

/** Two fields: the kind, and its value if it has one. */
const resetTarget: FieldType<ResetTarget> = {
  name: 'earliest/latest/offset/time, in 5 its value u64',
  wireType: SIZED,
  absent: undefined,
  tags: [TARGET, TARGET_VALUE],
  write: (writer, _tag, target) => {
    writeText(writer, TARGET, target.kind);
    writer.varint(TARGET_VALUE);
    writer.varint(target.kind === 'offset' ? target.offset : 'atMs' in target ? target.atMs : 0);
  },
  read: (reader, before, tag) => {
    if (tag === TARGET) return targetOf(reader.text(), 0);
    return targetOf(before?.kind, reader.varint());
  },
};

function targetOf(kind: string | undefined, value: number): ResetTarget {
  switch (kind) {
    case 'earliest':
    case 'latest':
      return { kind };
    case 'offset':
      return { kind, offset: value };
    case 'time':
      return { kind, atMs: value };
    default:
      throw new CorruptionError('Unknown kind of reset target');
  }
}

const queuePlan = {
  ...resetCounts,
  /** The reset ends whatever is unfinished before its offset, and never moves the consumer group back. */
  isSkipping: field(20, flag),
  /** Set in a skip to the end: the time of the plan. */
  atMs: field(21, optional(u64)),
};

/** The first offset that the group has not been given yet, before and after the reset. */
const queueReset = {
  queueId: field(1, u32),
  from: field(2, queueOffset),
  to: field(3, queueOffset),
  /** Only if the request has `isPlan` or `confirmed`. */
  plan: field(4, optional(message(queuePlan))),
};

const leftOut = { queues: field(1, list({ queueId: field(1, u32), owner: field(2, text) })) };

export const resetOffset = defineRequest('resetOffset', 24, {
  needs: ({ group }) => [onGroup(group, 'update')],
  fixedView: 'reset',
  isLong: true,
  fields: {
    group: field(1, text),
    topic: field(2, text),
    /** null: all queues. */
    queueId: field(3, orNull(u32)),
    to: field(4, resetTarget),
    /** Answers with the result, but changes nothing. */
    dryRun: field(6, flag),
    actor: actorOfRequest(7),
    /** The answer counts the messages, and can be confirmed. */
    isPlan: field(8, optional(flag), { since: LEVEL_OF.plans }),
    /** The plan for this request. It fixes the queues and their offsets, and bounds what may be skipped. */
    confirmed: field(9, optional(message({ queues: field(1, list(queueReset)) })), {
      since: LEVEL_OF.plans,
    }),
    ids: itemIds(41),
  },
  answer: answer('offsetReset', 23, {
    queues: field(1, list(queueReset)),
    /** The queues that other broker groups own. Absent: the topic is not fixed. */
    leftOut: field(2, optional(message(leftOut))),
    /** The broker name of a fixed topic's queues. Only a node that has asked all owners gives it. */
    home: field(3, optional(text)),
    /** Only in the answer to a dry run. */
    ids: itemIds(41),
  }),
  routeBy: 'everyGroup',
  merge: (a, b) => {
    const queues = [...(a.leftOut?.queues ?? []), ...(b.leftOut?.queues ?? [])];
    const isFixed = (a.leftOut ?? b.leftOut) !== undefined;
    const all = { queues: [...a.queues, ...b.queues], ...idsIn([a, b]) };
    return { ...a, ...all, ...(isFixed && { leftOut: { queues } }) };
  },
  // A queue that moves while the groups are asked may be reset by both of its owners, or by neither.
  checkMerged: ({ topic }, { queues, leftOut }, brokerGroups) => {
    if (leftOut === undefined) return;
    const done = new Set(queues.map(({ queueId }) => queueId));
    const isMissed = leftOut.queues.some(
      ({ queueId, owner }) => !done.has(queueId) && brokerGroups.includes(owner),
    );
    if (isMissed || done.size < queues.length) throw brokerError('queuesMoving', { topic });
  },
  locate: (part, mark) => ({ ...part, queues: mark(part.queues) }),
  reaches: ({ group, topic }) => ({ kind: 'subscription', group, topic }),
});

export type DeliveredMessage = ValueOf<typeof delivered>;
export type StoredDelivery = ValueOf<typeof storedDelivery>;
export type LogEnd = ValueOf<typeof logEnd>;
export type ReceiveRequest = RequestOf<typeof receive>;
export type AckRequest = RequestOf<typeof ack>;
export type ConnectionLostRequest = RequestOf<typeof connectionLost>;
export type RenewRequest = RequestOf<typeof renew>;
export type AckOutcome = (typeof ACK_OUTCOMES)[number];
export type ChangeInvisibleRequest = RequestOf<typeof changeInvisible>;
export type DeadLetterRequest = RequestOf<typeof deadLetter>;
export type ResetOffsetRequest = RequestOf<typeof resetOffset>;
export type QueueReset = ValueOf<typeof queueReset>;
