/** What one poll is about to get, and its encoding in the `deliver` command. */

import { assert } from '../../../../base/assert.ts';
import type { StoredMessage } from '../../../../protocol/message/message-record.ts';
import { nextAttemptOf } from '../../../../store/state/tables/consumers/deliveries.ts';
import type {
  Delivery,
  QueueDeliveries,
} from '../../../../store/state/tables/consumers/formats.ts';
import type { DeliveryPlan, PickedMessage } from './delivery-plan.ts';
import type { Poll } from './poll.ts';

type Writable<T> = { -readonly [Key in keyof T]: T[Key] };

export interface PlannedPoll {
  readonly poll: Poll;
  readonly plan: DeliveryPlan;
  messages: readonly PlannedMessage[];
  /** The deliveries in the form of the command. */
  queues: readonly QueueDeliveries[];
}

export interface PlannedMessage {
  readonly pick: PickedMessage;
  readonly record: Uint8Array;
  /** null: nothing needed it decoded. A plan has all its messages decoded or none. */
  readonly message: StoredMessage | null;
  readonly deliveryId: string;
}

/** Only the queues in which something changes. */
export function queuesOf(
  { plan, messages }: PlannedPoll,
  hasRanges: boolean,
): readonly QueueDeliveries[] {
  const deliveriesByQueue: Writable<Delivery>[][] = [];
  const lastByQueue: PickedMessage[] = [];
  for (const { pick, deliveryId } of messages) {
    const { queueId } = pick;
    deliveriesByQueue[queueId] ??= [];
    const range = deliveriesByQueue[queueId].at(-1);
    // The first deliveries of one queue share their id.
    if (hasRanges && range !== undefined && follows(pick, lastByQueue[queueId]!))
      // set with the range
      range.followingCount = pick.queueOffset - range.queueOffset;
    else deliveriesByQueue[queueId].push(deliveryOf(pick, deliveryId));
    lastByQueue[queueId] = pick;
  }
  return [...plan.nextOffsets]
    .map(([queueId, nextOffset]) => ({
      queueId,
      nextOffset,
      deliveries: deliveriesByQueue[queueId] ?? [],
      passedCount: plan.passedCounts.get(queueId) ?? 0,
      waiting: plan.waiting.get(queueId) ?? [],
      ...plan.passedOn.get(queueId),
    }))
    .filter(({ deliveries, passedCount, unwanted, waiting }) => {
      return (
        deliveries.length > 0 || passedCount > 0 || waiting.length > 0 || unwanted !== undefined
      );
    });
}

/** @param accepted the verdicts of apply, in the order of the command */
export function acceptedOf(
  { messages, queues }: PlannedPoll,
  accepted: readonly boolean[],
): readonly PlannedMessage[] {
  assert(messages.length === accepted.length, 'each delivery has its verdict');
  if (!accepted.includes(false)) return messages;
  const inOrder = queues.flatMap(({ queueId }) =>
    messages.filter(({ pick }) => pick.queueId === queueId),
  );
  return messages.filter((each) => accepted[inOrder.indexOf(each)]);
}

function follows(next: PickedMessage, last: PickedMessage): boolean {
  const areFirst = next.again === null && last.again === null;
  return areFirst && next.attempt === last.attempt && next.queueOffset === last.queueOffset + 1;
}

function deliveryOf({ again, attempt, queueOffset }: PickedMessage, deliveryId: string): Delivery {
  const delivery = { queueOffset, attempt, deliveryId };
  if (again === null) return delivery;
  return {
    ...delivery,
    ...(attempt !== nextAttemptOf(again.expired) && { isSameAttempt: true }),
    ...(again.crashCount > 0 && { isSuspect: true }),
    ...(again.doubts.length > 0 && { doubts: again.doubts }),
  };
}
