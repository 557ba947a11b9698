/** Chooses the queue for a message that has no message group. */
import { isFixed, type TopicLayout } from '../../../../protocol/topic-layout.ts';
import type { TopicConfig } from '../../../../store/state/derived-state.ts';

type Queues = Pick<TopicConfig, 'queueCount' | 'priorityQueues'>;

/**
 * Round-robin over the queues that are not reserved for a priority.
 * @param rotation any counter
 */
export function plainQueueOf({ queueCount, priorityQueues }: Queues, rotation: number): number {
  let queueId = rotation % (queueCount - priorityQueues.length);
  // `priorityQueues` is in ascending order of queue id.
  for (const taken of priorityQueues) if (taken.queueId <= queueId) queueId++;
  return queueId;
}

/** Like {@link plainQueueOf}, but among fixed queues it prefers those that this broker group owns. */
export function nearQueueOf(queues: Queues, layout: TopicLayout | null, rotation: number): number {
  if (!isFixed(layout)) return plainQueueOf(queues, rotation);
  const owned = layout.queues.flatMap(({ open }, queueId) => (open === null ? [] : [queueId]));
  return owned[rotation % owned.length] ?? rotation % layout.queues.length;
}

/** The queue that the producer chose, corrected if it is out of range or reserved for a priority. */
export function chosenQueueOf(queues: Queues, chosen: number): number {
  const queueId = chosen % queues.queueCount;
  const isTaken = queues.priorityQueues.some((taken) => taken.queueId === queueId);
  return isTaken ? plainQueueOf(queues, chosen) : queueId;
}

/** @returns null if the topic has no queue for the priority yet */
export function queueOfPriority({ priorityQueues }: Queues, priority: number): number | null {
  return priorityQueues.find((queue) => queue.priority === priority)?.queueId ?? null;
}
