/** The messages that leave a queue with carried messages, when what lies before a physical offset is removed. */
import { type PhysicalOffset, QueueOffset } from '../../../../base/units.ts';
import { type CarriedUnit, countBefore } from '../../tables/messages/carried-messages.ts';
import type { Queues } from '../../tables/messages/queues.ts';

/** Valid until the queue changes. */
export class QueueCut {
  readonly queueId: number;
  /** All messages that leave lie in [min, end). */
  readonly min: QueueOffset;
  readonly end: QueueOffset;
  readonly #queues: Queues;
  readonly #topicNumber: number;
  readonly #beforeOffset: PhysicalOffset;
  readonly #stays: (unit: CarriedUnit) => boolean;
  /** The carried messages before the end that stay. */
  readonly #staying: readonly CarriedUnit[];

  /** @param by where a carried message counts as lying: at its copy, or where it was first written */
  constructor(
    queues: Queues,
    topicNumber: number,
    queueId: number,
    beforeOffset: PhysicalOffset,
    by: 'copyOffset' | 'physicalOffset',
  ) {
    this.queueId = queueId;
    this.min = queues.range(topicNumber, queueId).min;
    this.end = queues.firstFrom(topicNumber, queueId, beforeOffset);
    this.#queues = queues;
    this.#topicNumber = topicNumber;
    this.#beforeOffset = beforeOffset;
    this.#stays = (unit) => unit[by] >= beforeOffset;
    this.#staying = (queues.carried.of(topicNumber, queueId)?.units ?? []).filter(
      (unit) => unit.queueOffset < this.end && this.#stays(unit),
    );
  }

  /** How many of the messages at or after the offset leave. */
  countFrom(from: number): number {
    const first = Math.max(from, this.min);
    const stayingCount = this.#staying.length - countBefore(this.#staying, first);
    return this.#queues.count(this.#topicNumber, this.queueId, first, this.end) - stayingCount;
  }

  get staying(): readonly QueueOffset[] {
    return this.#staying.map(({ queueOffset }) => queueOffset);
  }

  takes(at: number): boolean {
    return this.countFrom(at) > this.countFrom(QueueOffset(at + 1));
  }

  /** Changes only the queue. */
  remove(): void {
    this.#queues.carried.retain(this.#topicNumber, this.queueId, this.#stays);
    this.#queues.dense.advanceQueue(this.#topicNumber, this.queueId, this.#beforeOffset);
  }
}
