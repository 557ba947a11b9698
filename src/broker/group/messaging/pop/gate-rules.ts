/** Which messages wait for the earlier spans of a fixed queue, once order-gate.ts has said what is closed. */
import { NO_ORDER } from '../../../../protocol/message/message-group.ts';
import type { QueueUnit } from '../../../../store/state/derived-state.ts';

/** Before `end`, only the message groups with these order keys have to wait. */
export interface Opening {
  readonly end: number;
  readonly keys: ReadonlySet<number>;
}

/** Whether an ordered message has to wait for an earlier span. */
export function waitsForSpan(
  orderedEnd: number,
  opening: Opening | undefined,
  queueOffset: number,
  orderKey: number,
): boolean {
  if (queueOffset < orderedEnd) return false;
  return opening === undefined || queueOffset >= opening.end || opening.keys.has(orderKey);
}

export interface Closed {
  /** For each queue, the local offset from which ordered messages have to wait. */
  readonly ends: ReadonlyMap<number, number>;
  /** By queue. They do not apply to a consumer in queue order. */
  readonly openings?: ReadonlyMap<number, Opening> | undefined;
  /** When to look again; null: the polls will be woken. */
  readonly retryInMs: number | null;
}

interface Picked {
  readonly queueId: number;
  readonly queueOffset: number;
  readonly unit: QueueUnit;
  /** null: the message was not delivered before. */
  readonly again: object | null;
}

/** Whether the plan first delivers an ordered message that has to wait for an earlier span. */
export function passesGate(
  { picks }: { readonly picks: readonly Picked[] },
  { ends, openings }: Closed,
  isInQueueOrder: boolean,
): boolean {
  return picks.some(({ again, queueId, queueOffset, unit }) => {
    const opening = isInQueueOrder ? undefined : openings?.get(queueId);
    const waits = waitsForSpan(ends.get(queueId) ?? Infinity, opening, queueOffset, unit.orderKey);
    return again === null && waits && isOrdered(unit, isInQueueOrder);
  });
}

export function isOrdered({ orderKey }: QueueUnit, isInQueueOrder: boolean): boolean {
  return isInQueueOrder || orderKey !== NO_ORDER;
}
