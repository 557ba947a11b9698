/** What consumers receive, acknowledge and want later, and where a group goes on. */

import { optional } from '../../../../protocol/requests/call-fields.ts';
import {
  field,
  flag,
  list,
  queueOffset,
  text,
  textOrNull,
  u32,
  u64,
} from '../../../../protocol/wire/record-fields.ts';
import {
  type CommandOf,
  commandFormat,
  type DigestWords,
  defineCommand,
} from '../define-command.ts';
import type { Tables } from '../tables.ts';
import { pulledQueues } from './pulled-queues.ts';

/** `gone`: acknowledged before, or never delivered. `stale`: another delivery replaced this one. */
export type HandleOutcome = 'ok' | 'gone' | 'stale';

const OUTCOME_CODE: Readonly<Record<HandleOutcome, number>> = { ok: 1, gone: 2, stale: 3 };

export const TRACE_TIME_LEVEL = 2;

/** When the leader proposed the command. Only message traces read it. */
export function traceTimeField(number: number) {
  return field(number, optional(u64), { since: TRACE_TIME_LEVEL });
}

const deliveries = list({
  queueOffset: field(1, queueOffset),
  /** 1 for the first delivery. */
  attempt: field(2, u32),
  /** Names this delivery in the receipt handle; unique in the group's history. */
  deliveryId: field(3, text),
});

const waiting = list({
  orderKey: field(1, u32),
  firstOffset: field(2, queueOffset),
  messageCount: field(3, u64),
});

const queues = list({
  queueId: field(1, u32),
  /**
   * First offset that was not looked at, after this command: everything below that is not in flight and does not
   * wait counts as consumed, messages that the filter left out among it.
   */
  nextOffset: field(2, queueOffset),
  deliveries: field(3, deliveries),
  /**
   * How far the next offset moves. If it has moved meanwhile, the decision is outdated and nothing of it happens.
   * 0: not said, by a leader of the first level.
   */
  passedCount: field(4, u64, { since: 2 }),
  /** What waits of a message group from here on, where that changes; no messages: nothing does. */
  waiting: field(5, waiting, { since: 2 }),
});

/** Since when the log says by which node a delivery went to its client. */
export const RELAY_LEVEL = 2;
/** Of a queue in which no message has a message group. */
export const WITHOUT_ORDER = { passedCount: 0, waiting: [] } as const;

const deliverFormat = commandFormat('deliver', 4, {
  group: field(1, text),
  topic: field(2, text),
  clientId: field(3, text),
  autoRenew: field(4, flag),
  attemptId: field(5, text),
  atMs: field(6, u64),
  invisibleUntilMs: field(7, u64),
  queues: field(8, queues),
  /** Boot id of the node that hands the messages to the client. Empty: its fate does not matter. */
  relay: field(9, text, { since: RELAY_LEVEL }),
});
export type DeliverCommand = CommandOf<typeof deliverFormat>;
export type QueueDeliveries = DeliverCommand['queues'][number];
export type Delivery = QueueDeliveries['deliveries'][number];

export interface DeliveredResult {
  readonly kind: 'delivered';
  /** For each delivery of the command, queue by queue, whether it took effect. */
  readonly accepted: readonly boolean[];
}

export const deliver = defineCommand(deliverFormat, {
  summary: 'hands messages to a consumer and hides them from the rest of its group',
  apply: (tables, command): DeliveredResult => {
    const accepted = command.queues.flatMap((queue) => {
      const topic = topicWithQueue(tables, command.topic, queue.queueId);
      if (topic === null) return queue.deliveries.map(() => false);
      const key = { group: command.group, topicNumber: topic.number, queueId: queue.queueId };
      // It was decided before the queue went to members that pull.
      if (tables.of(pulledQueues).get(key) !== null) return queue.deliveries.map(() => false);
      const range = tables.queues.range(topic.number, queue.queueId);
      return tables.consumerOffsets.deliver(key, command, queue, range);
    });
    return { kind: 'delivered', accepted };
  },
  digest: (words, { accepted }) => {
    words.u32(8);
    for (const isAccepted of accepted) words.u32(isAccepted ? 1 : 0);
  },
});

const handles = list({
  queueId: field(1, u32),
  queueOffset: field(2, queueOffset),
  deliveryId: field(3, text),
});

const acknowledgeFormat = commandFormat('acknowledge', 5, {
  group: field(1, text),
  topic: field(2, text),
  deliveries: field(3, handles),
  atMs: traceTimeField(4),
});
export type AcknowledgeCommand = CommandOf<typeof acknowledgeFormat>;
export type AcknowledgedDelivery = AcknowledgeCommand['deliveries'][number];

export interface AcknowledgedResult {
  readonly kind: 'acknowledged';
  readonly outcomes: readonly HandleOutcome[];
}

export const acknowledge = defineCommand(acknowledgeFormat, {
  summary: 'ends deliveries: their messages are consumed',
  apply: (tables, command): AcknowledgedResult => {
    const topic = tables.topics.get(command.topic);
    const outcomes = command.deliveries.map((delivery): HandleOutcome => {
      if (topic === null) return 'gone';
      const key = { group: command.group, topicNumber: topic.number, queueId: delivery.queueId };
      return tables.consumerOffsets.acknowledge(key, delivery);
    });
    return { kind: 'acknowledged', outcomes };
  },
  digest: (words, { outcomes }) => {
    words.u32(9);
    for (const outcome of outcomes) words.u32(OUTCOME_CODE[outcome]);
  },
});

const changeInvisibleFormat = commandFormat('changeInvisible', 6, {
  group: field(1, text),
  topic: field(2, text),
  queueId: field(3, u32),
  queueOffset: field(4, queueOffset),
  deliveryId: field(5, text),
  invisibleUntilMs: field(6, u64),
  /** Replaces the handle and ends automatic renewal. null keeps both: a renewal by the broker. */
  newDeliveryId: field(7, textOrNull),
  /** The consumer has put the message off, and not failed: its next delivery has the same number. */
  isSuspended: field(8, flag, { since: 2 }),
  atMs: traceTimeField(9),
});
export type ChangeInvisibleCommand = CommandOf<typeof changeInvisibleFormat>;

export interface InvisibleChangedResult {
  readonly kind: 'invisibleChanged';
  readonly outcome: HandleOutcome;
}

export const changeInvisible = defineCommand(changeInvisibleFormat, {
  summary: 'moves the deadline of a delivery',
  apply: (tables, command): InvisibleChangedResult => {
    const { group, queueId } = command;
    const topic = tables.topics.get(command.topic);
    if (topic === null) return { kind: 'invisibleChanged', outcome: 'gone' };
    const key = { group, topicNumber: topic.number, queueId };
    return {
      kind: 'invisibleChanged',
      outcome: tables.consumerOffsets.changeInvisible(key, command),
    };
  },
  digest: (words: DigestWords, { outcome }) => {
    words.u32(10);
    words.u32(OUTCOME_CODE[outcome]);
  },
});

const offsetSaveFormat = commandFormat('offsetSave', 7, {
  group: field(1, text),
  topic: field(2, text),
  queueId: field(3, u32),
  queueOffset: field(4, queueOffset),
  atMs: traceTimeField(5),
});

export interface OffsetSavedResult {
  readonly kind: 'offsetSaved';
}

export const offsetSave = defineCommand(offsetSaveFormat, {
  summary: 'sets the offset at which a group resumes; its deliveries at or above it are forgotten',
  apply: (tables, command): OffsetSavedResult => {
    const { group, queueId } = command;
    const topic = topicWithQueue(tables, command.topic, queueId);
    if (topic !== null) {
      const range = tables.queues.range(topic.number, queueId);
      const key = { group, topicNumber: topic.number, queueId };
      tables.consumerOffsets.reset(key, command.queueOffset, range);
    }
    return { kind: 'offsetSaved' };
  },
  digest: (words) => words.u32(11),
});

function topicWithQueue(tables: Tables, name: string, queueId: number) {
  const topic = tables.topics.get(name);
  return topic !== null && queueId < topic.config.queueCount ? topic : null;
}
