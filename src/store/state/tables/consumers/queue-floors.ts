/**
 * The removal of a queue's oldest messages, while it reaches the consumer groups a few at a time (ADR-30). For a group that
 * it has reached, the queue begins at the group's floor, although the messages are still there.
 *
 * Invariants: floor <= end. Floors never fall, so a removal that is never finished leaves a valid state.
 */

import { QueueOffset } from '../../../../base/units.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { textKey } from '../../kv/key-codec.ts';
import type { Overlay } from '../../kv/overlay.ts';
import type { RowWriter } from '../../kv/row-codec.ts';
import { defineTable, type RowOf, textColumn, u32Column, u64Column } from '../define-table.ts';
import { RowTable } from '../row-table.ts';
import type { ProgressKey } from './progress-key.ts';

/** Groups whose rows precede those of `nextGroup` have the floor `end`, and the others `floor`. */
export const queueFloors = defineTable({
  prefix: ',',
  name: 'queue floors',
  since: LEVEL_OF.stepwiseRemoval,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, queueId: u32Column },
  valueColumns: { floor: u64Column, end: u64Column, nextGroup: textColumn },
});

export type QueueFloor = RowOf<typeof queueFloors.keyColumns & typeof queueFloors.valueColumns>;

export class QueueFloors {
  readonly #rows: RowTable<typeof queueFloors.keyColumns, typeof queueFloors.valueColumns>;
  /** All rows, by topic number and queue id. They are in memory because every delivery reads them. */
  readonly #topics = new Map<number, Map<number, QueueFloor>>();

  constructor(overlay: Overlay, rows: RowWriter) {
    this.#rows = new RowTable(queueFloors, overlay, rows);
    for (const row of this.#rows.rows()) this.#remember(row);
  }

  get(topicNumber: number, queueId: number): QueueFloor | null {
    return this.#topics.get(topicNumber)?.get(queueId) ?? null;
  }

  /** Where the queue begins for the group. */
  minOf({ topicNumber, queueId, group }: ProgressKey, queueMin: QueueOffset): QueueOffset {
    const row = this.#topics.size === 0 ? null : this.get(topicNumber, queueId);
    if (row === null) return queueMin;
    const isReached = textKey(group) < textKey(row.nextGroup);
    return QueueOffset(Math.max(queueMin, isReached ? row.end : row.floor));
  }

  /** No group has an unfinished message before this offset; 0 if that is not known. */
  finishedBefore(topicNumber: number, queueId: number): number {
    return this.get(topicNumber, queueId)?.floor ?? 0;
  }

  put(row: QueueFloor): void {
    this.#rows.put(row);
    this.#remember(row);
  }

  /** Called when the queue itself begins at `queueMin`. */
  follow(topicNumber: number, queueId: number, queueMin: QueueOffset): void {
    const [queues, row] = [this.#topics.get(topicNumber), this.get(topicNumber, queueId)];
    if (queues === undefined || row === null || queueMin < row.end) return;
    this.#rows.delete(row);
    queues.delete(queueId);
    if (queues.size === 0) this.#topics.delete(topicNumber);
  }

  /** Called when the topic is deleted. Its rows are purged like all others. */
  drop(topicNumber: number): void {
    this.#topics.delete(topicNumber);
  }

  #remember(row: QueueFloor): void {
    const queues = this.#topics.get(row.topicNumber) ?? new Map<number, QueueFloor>();
    this.#topics.set(row.topicNumber, queues.set(row.queueId, row));
  }
}
