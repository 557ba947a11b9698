/**
 * Chooses the expired deliveries that a round looks at, so that a round costs the same however many are due.
 *
 * Usually these are the oldest, as many as the polls ask for. But the oldest may be of no use: they are for another filter,
 * wait for their message group, or cannot be judged yet. While a poll is left with room, the window is wide: it also has a
 * part that goes round all the others.
 */

import type { QueueOffset } from '../../../../base/units.ts';
import type { InFlight, TopicConfig } from '../../../../store/state/derived-state.ts';
import type { DuePlace } from '../../../../store/state/tables/consumers/deliveries.ts';
import type { InFlightMessages } from '../../../../store/state/tables/consumers/queue-order.ts';
import { CONSUME_LIMITS, STEPS } from '../../../common/limits/consume.ts';

export interface WindowPlace {
  readonly queueId: number;
  readonly from: DuePlace | null;
}

export interface DueWindow {
  readonly isWide: boolean;
  /** Where the wide part begins. */
  readonly place: WindowPlace;
}

export const FIRST_WINDOW: DueWindow = { isWide: false, place: { queueId: 0, from: null } };

export interface WindowOptions {
  readonly topic: TopicConfig;
  readonly nowMs: number;
  readonly window: DueWindow;
  /** The messages that the polls ask for. */
  readonly wantedCount: number;
  /** Rotates among the queues. */
  readonly startQueue: number;
}

export interface DueQueue {
  readonly queueId: number;
  readonly progress: InFlightMessages;
}

export interface SeenDue {
  /** By queue id. `isCut`: more are due. */
  readonly queues: ReadonlyMap<number, { deliveries: readonly InFlight[]; isCut: boolean }>;
  /** More are due than a narrow window has. */
  readonly hasBacklog: boolean;
  /** Where the next wide part would begin; null: this one has reached the end. */
  readonly nextPlace: WindowPlace | null;
}

/** @param queues those with an expired delivery, ascending */
export function dueInWindow(queues: readonly DueQueue[], options: WindowOptions): SeenDue {
  const { nowMs, topic, window } = options;
  const seen = new Map<number, { deliveries: readonly InFlight[]; isCut: boolean }>();
  const headCount = Math.max(options.wantedCount, CONSUME_LIMITS.usualBatchSize);
  const start = options.startQueue % Math.max(1, queues.length);
  let leftCount = headCount;
  for (const { queueId, progress } of [...queues.slice(start), ...queues.slice(0, start)]) {
    const hasPriority = topic.priorityQueues.some((each) => each.queueId === queueId);
    const head = progress.deliveries.duePage(nowMs, null, hasPriority ? headCount : leftCount);
    if (!hasPriority) leftCount -= head.deliveries.length;
    seen.set(queueId, { deliveries: head.deliveries, isCut: head.next !== null });
  }
  const hasBacklog = [...seen.values()].some(({ isCut }) => isCut);
  let nextPlace: WindowPlace | null = null;
  leftCount = STEPS.dueLookedAtMax;
  for (const { queueId, progress } of queues) {
    const own = seen.get(queueId)!; // set above
    if (!own.isCut) continue;
    if (window.isWide && nextPlace === null && queueId >= window.place.queueId) {
      const from = queueId === window.place.queueId ? window.place.from : null;
      const { deliveries, next } = progress.deliveries.duePage(nowMs, from, leftCount);
      leftCount -= deliveries.length;
      if (next !== null) nextPlace = { queueId, from: next };
      own.isCut = from !== null || next !== null;
      own.deliveries = own.isCut ? [...own.deliveries, ...deliveries] : deliveries;
    }
    if (own.isCut) own.deliveries = firstsFor(own.deliveries, progress, nowMs);
  }
  return { queues: seen, hasBacklog, nextPlace };
}

/**
 * The due deliveries that come first in their queue or message group. Ordering goes by offset and the window by
 * deadline, so the window could miss them.
 */
function firstsFor(
  part: readonly InFlight[],
  { deliveries, order }: InFlightMessages,
  nowMs: number,
): readonly InFlight[] {
  const offsets = new Set<QueueOffset>([deliveries.first!]); // some are due
  for (const { queueOffset } of part) offsets.add(order.firstBeside(queueOffset));
  const firsts = [...offsets].map((queueOffset) => deliveries.at(queueOffset)!); // all are in flight
  return firsts.filter(({ invisibleUntilMs }) => invisibleUntilMs <= nowMs);
}
