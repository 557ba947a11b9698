/** What a restored or recovered broker group asks of the others, to take its place among them (ADR-8). */
import { LEVEL_OF } from '../level-of.ts';
import {
  field,
  flag,
  list,
  message,
  physicalOffset,
  text,
  u32,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { listOf, optional } from './call-fields.ts';
import { answer, defineRequest } from './define-request.ts';

/** Bounds the answer to `spanList`. */
export const SPAN_LIST_TOPICS_MAX = 32;
/** Maximum ended holds that one `outboundRepeat` scans. */
export const OUTBOUND_REPEAT_HOLDS_MAX = 64;

/** Makes this cluster id the broker group's valid one. Its earlier ids are never valid again. */
export const historyPut = defineRequest('historyPut', 1050, {
  needs: 'operator',
  since: LEVEL_OF.placement,
  fields: { brokerGroup: field(1, text), clusterId: field(2, text) },
  answer: answer('historyPut', 1050, {
    /** The history of the asked broker group; empty while it awaits a rejoin itself. */
    history: field(1, text),
  }),
  routeBy: 'namedGroup',
});

/** A span of the asked broker group, in cluster offsets. */
export const heldSpan = {
  queueId: field(1, u32),
  epoch: field(2, u32),
  first: field(3, u64),
  /** The offset after its last message so far. */
  end: field(4, u64),
  /** The owner of the next span. Empty: the span is open. */
  to: field(5, text),
};

const topicSpans = {
  topic: field(1, text),
  topicId: field(2, text),
  spans: field(3, list(heldSpan)),
  /** How far the asked broker group has taken the held messages that other broker groups pass on. */
  inbound: field(
    4,
    optional(list({ queueId: field(1, u32), stream: field(2, text), lastHoldId: field(3, u64) })),
  ),
  /** The asked broker group may have passed held messages on, and serves `outboundRepeat`. */
  mayRepeat: field(5, optional(flag)),
  /** If asked for: the consumer groups that may have read the topic before it became fixed. */
  earlyGroups: field(6, optional(listOf(text))),
};

export const spanList = defineRequest('spanList', 1051, {
  needs: 'operator',
  since: LEVEL_OF.placement,
  fields: { topics: field(1, listOf(text)), withEarlyGroups: field(2, optional(flag)) },
  answer: answer('spanList', 1051, {
    /** The topics that are fixed here. */
    topics: field(1, list(topicSpans)),
    /** The asked broker group awaits a rejoin, so its spans may be out of date too. */
    awaitsRejoin: field(2, flag),
  }),
  routeBy: 'namedGroup',
});

const holdCursor = { dueMs: field(1, u64), holdId: field(2, physicalOffset) };

/** A restored broker group asks for the held messages that were passed to it after its backup. */
export const outboundRepeat = defineRequest('outboundRepeat', 1052, {
  needs: 'operator',
  since: LEVEL_OF.passedStreams,
  fields: {
    topic: field(1, text),
    topicId: field(2, text),
    receiver: field(3, text),
    inbound: topicSpans.inbound,
    after: field(5, optional(message(holdCursor))),
  },
  answer: answer('outboundRepeated', 1052, {
    count: field(1, u32),
    /** The next request's `after`. Absent: no hold is left. */
    next: field(2, optional(message(holdCursor))),
  }),
  routeBy: 'namedGroup',
});

export type HoldCursor = ValueOf<typeof holdCursor>;
export type HeldSpan = ValueOf<typeof heldSpan>;
export type TopicSpans = ValueOf<typeof topicSpans>;
