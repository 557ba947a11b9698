/**
 * Where a topic's queues are (ADR-23).
 *
 * A spread topic has queues 0 to n-1 in each broker group. A fixed topic has n queues in the whole cluster. A fixed
 * queue is a chain of spans, each stored by one broker group; a move ends one span and begins the next.
 */
import { LEVEL_OF } from '../level-of.ts';
import { field, flag, list, text, u32, u64, type ValueOf } from '../wire/record-fields.ts';
import { listOf, optional } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';

/** A span ends where the queue's next span begins. The last one is open, and its broker group owns the queue. */
const span = {
  queueId: field(1, u32),
  /** Counts the moves of the queue, from 0. */
  epoch: field(2, u32),
  brokerGroup: field(3, text),
  /** The cluster offset of its first message: the offset that clients see, dense over all spans of the queue. */
  first: field(4, u64),
};

export const placement = {
  topic: field(1, text),
  /** Distinguishes the topic from an earlier one with the same name. Topic numbers cannot: each broker group has its own. */
  topicId: field(2, text),
  /** 0: the topic is spread. */
  fixedCount: field(3, u32),
  /**
   * The broker name under which classic clients see a fixed topic's queues. It never changes. A spread topic has one just
   * before it becomes fixed, and takes no message with a priority or a lite topic meanwhile.
   */
  home: field(4, text),
  /** Sorted by queue, then by epoch. */
  spans: field(5, list(span)),
  /** Broker groups that take no new messages of a spread topic, and pass them on. Sorted. */
  closed: field(6, listOf(text)),
  /** Message groups use this many of the first fixed queues, as they did before the topic became fixed. 0: all. */
  orderedCount: field(7, u32),
  /**
   * Broker groups that stored messages of the spread topic until this time, when they were closed or the topic became
   * fixed. For one de-duplication window the others ask them about retries.
   */
  stopped: field(8, list({ brokerGroup: field(1, text), atMs: field(2, u64) })),
};

/** A queue between two owners. */
export const handOver = {
  queueId: field(1, u32),
  /** The epoch of the span that begins. */
  epoch: field(2, u32),
  /** The cluster offset at which that span begins. */
  first: field(3, u64),
};

/** Ends the open spans that have these epochs. A repetition gets the same answer. */
export const queueSeal = defineRequest('queueSeal', 1010, {
  needs: 'operator',
  since: LEVEL_OF.placement,
  fields: {
    topic: field(1, text),
    topicId: field(2, text),
    queues: field(3, list({ queueId: field(1, u32), epoch: field(2, u32) })),
    to: field(4, text),
  },
  answer: answer('queuesSealed', 1010, {
    handOvers: field(1, list(handOver)),
    /** The history of the log that has the seal. */
    history: field(2, text),
  }),
  routeBy: 'namedGroup',
});

/** Begins spans with the answer to `queueSeal`. A repetition changes nothing. */
export const queueAdopt = defineRequest('queueAdopt', 1011, {
  needs: 'operator',
  since: LEVEL_OF.placement,
  fields: {
    topic: field(1, text),
    topicId: field(2, text),
    handOvers: field(3, list(handOver)),
    from: field(4, text),
    /** The hand-over is refused once a restore has replaced this history of `from`. */
    history: field(5, optional(text)),
    /** An earlier owner may have lost offsets that consumers still have. A cluster id need not show that. */
    isAfterRestore: field(20, optional(flag)),
  },
  answer: answer('queuesAdopted', 1011, {}),
  routeBy: 'namedGroup',
});

export type Span = ValueOf<typeof span>;
export type TopicPlacement = ValueOf<typeof placement>;
export type HandOver = ValueOf<typeof handOver>;
export type QueueSealRequest = RequestOf<typeof queueSeal>;
export type QueueAdoptRequest = RequestOf<typeof queueAdopt>;
