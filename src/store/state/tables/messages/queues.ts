/**
 * The queues as all readers see them: the consume queues, and before the first message of each, the older ones that
 * retention has carried forward. Between those the offsets have gaps, where messages have expired.
 *
 * Invariant: a queue that is not empty has a message at its first offset. So only `count` says how many it has.
 */
import { firstWhere } from '../../../../base/first-where.ts';
import { QueueOffset } from '../../../../base/units.ts';
import { NO_ORDER } from '../../../../protocol/message/message-group.ts';
import type { QueueUnit } from '../values.ts';
import type { CarriedMessages } from './carried-messages.ts';
import type { ConsumeQueues, QueueRange } from './consume-queues.ts';

export class Queues {
  /** The messages that lie where they were first written. */
  readonly dense: ConsumeQueues;
  readonly carried: CarriedMessages;

  constructor(dense: ConsumeQueues, carried: CarriedMessages) {
    this.dense = dense;
    this.carried = carried;
  }

  range(topicNumber: number, queueId: number): QueueRange {
    const range = this.dense.range(topicNumber, queueId);
    const first = this.carried.of(topicNumber, queueId)?.units[0]?.queueOffset ?? range.min;
    return first < range.min ? { min: first, next: range.next } : range;
  }

  /** null outside the range, and in a gap. */
  unit(topicNumber: number, queueId: number, at: QueueOffset): QueueUnit | null {
    const unit = this.dense.unit(topicNumber, queueId, at);
    return unit ?? this.carried.of(topicNumber, queueId)?.at(at) ?? null;
  }

  /** Reads only the order key; 0 if the message has none or does not exist. */
  orderKey(topicNumber: number, queueId: number, at: QueueOffset): number {
    const carried = this.carried.of(topicNumber, queueId)?.at(at)?.orderKey ?? NO_ORDER;
    return carried !== NO_ORDER ? carried : this.dense.orderKey(topicNumber, queueId, at);
  }

  /** The offset of the first message at or after `at`. At least `at`, and else the queue's end if there is none. */
  messageFrom(topicNumber: number, queueId: number, at: number): QueueOffset {
    const { min } = this.dense.range(topicNumber, queueId);
    if (at >= min) return QueueOffset(at);
    const carried = this.carried.of(topicNumber, queueId);
    return QueueOffset(Math.min(min, carried?.units[carried.countBefore(at)]?.queueOffset ?? min));
  }

  /** The offset of the last message before `end`; null if there is none. */
  messageBefore(topicNumber: number, queueId: number, end: number): QueueOffset | null {
    const { min, next } = this.dense.range(topicNumber, queueId);
    if (Math.min(end, next) > min) return QueueOffset(Math.min(end, next) - 1);
    const carried = this.carried.of(topicNumber, queueId);
    return carried?.units[carried.countBefore(end) - 1]?.queueOffset ?? null;
  }

  /** The offsets in [from, to) that are no gap. Those before the queue's first offset count. */
  count(topicNumber: number, queueId: number, from: number, to: number): number {
    return Math.max(0, to - from) - this.gapCount(topicNumber, queueId, from, to);
  }

  gapCount(topicNumber: number, queueId: number, from: number, to: number): number {
    const carried = this.carried.of(topicNumber, queueId);
    if (carried === null) return 0;
    const first = Math.max(from, this.range(topicNumber, queueId).min);
    const end = Math.min(to, this.dense.range(topicNumber, queueId).min);
    return end <= first ? 0 : end - first - (carried.countBefore(end) - carried.countBefore(first));
  }

  /** The first message that passes, or the queue's end. All later messages must pass too. */
  firstWhere(
    topicNumber: number,
    queueId: number,
    passes: (unit: QueueUnit) => boolean,
  ): QueueOffset {
    const { min, next } = this.range(topicNumber, queueId);
    const found = firstWhere(min, next, (at) => {
      const unit = this.unit(topicNumber, queueId, this.messageFrom(topicNumber, queueId, at));
      return unit === null || passes(unit);
    });
    return this.messageFrom(topicNumber, queueId, found);
  }

  /** The first message that was first written at or after the physical offset, or the queue's end. */
  firstFrom(topicNumber: number, queueId: number, physicalOffset: number): QueueOffset {
    return this.firstWhere(topicNumber, queueId, (unit) => unit.physicalOffset >= physicalOffset);
  }

  /** Called when the topic is deleted. */
  drop(topicNumber: number): void {
    this.dense.drop(topicNumber);
    this.carried.drop(topicNumber);
  }
}
