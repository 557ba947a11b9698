/** The queues of a topic that an operator creates without a count: by a command, a file or the page. */
import { MESSAGE_TYPES } from './message/message-types.ts';

export const QUEUE_COUNT_MAX = 1024;

/** RocketMQ's default queue count for a topic that is created by hand. */
export const DEFAULT_QUEUE_COUNT = 8;
/** Every client holds the whole route, and a consumer polls or rebalances all of its queues. */
export const CLUSTER_QUEUE_COUNT = 32;

/** Priorities and lite topics need a spread topic. */
const FIXABLE_TYPES: readonly number[] = [
  MESSAGE_TYPES.normal,
  MESSAGE_TYPES.fifo,
  MESSAGE_TYPES.delay,
  MESSAGE_TYPES.transaction,
];

export interface Queues {
  /** The count in each broker group, or in the cluster if the topic is fixed. */
  readonly queues: number;
  readonly fixed?: true;
}

export interface TopicWish {
  readonly type?: readonly number[];
  readonly fixed?: boolean | undefined;
  /** The period in ms; 0 for none. */
  readonly once?: number | undefined;
}

export function newTopicQueues(wish: TopicWish, groupCount: number): Queues {
  const queues = Math.min(DEFAULT_QUEUE_COUNT, Math.ceil(CLUSTER_QUEUE_COUNT / groupCount));
  if (wantsFixedOrder(wish, groupCount)) return { queues: queues * groupCount, fixed: true };
  if (wish.fixed) return { queues: DEFAULT_QUEUE_COUNT, fixed: true };
  return { queues: wish.once ? DEFAULT_QUEUE_COUNT : queues };
}

/** A spread topic stores all ordered messages in one broker group. So does a topic with a period, whatever its queues. */
export function wantsFixedOrder({ type = [], once }: TopicWish, groupCount: number): boolean {
  const isOrdered =
    type.includes(MESSAGE_TYPES.fifo) && type.every((each) => FIXABLE_TYPES.includes(each));
  return isOrdered && groupCount > 1 && !once;
}
