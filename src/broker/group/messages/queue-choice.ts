/** Which queue of a topic gets a message, where neither a message group nor its producer says it. */
import type { TopicConfig } from '../../../store/state/derived-state.ts';

type Queues = Pick<TopicConfig, 'queueCount' | 'priorityQueues'>;

/** By turns: all but those of priorities. @param turn any number */
export function plainQueueOf({ queueCount, priorityQueues }: Queues, turn: number): number {
  let queueId = turn % (queueCount - priorityQueues.length);
  // Ascending.
  for (const taken of priorityQueues) if (taken.queueId <= queueId) queueId++;
  return queueId;
}

/** As its producer chose, among queues that it may not know well. */
export function chosenQueueOf(queues: Queues, chosen: number): number {
  const queueId = chosen % queues.queueCount;
  const isTaken = queues.priorityQueues.some((taken) => taken.queueId === queueId);
  return isTaken ? plainQueueOf(queues, chosen) : queueId;
}

/** null: the topic has none for it yet. */
export function queueOfPriority({ priorityQueues }: Queues, priority: number): number | null {
  return priorityQueues.find((queue) => queue.priority === priority)?.queueId ?? null;
}
