/**
 * What retention removed before a consumer group began. That is the head of a queue, and the gaps between messages that
 * were carried forward for another group (docs/adr/0035-retention-carries-what-is-owed.md).
 */
import type { Evidence } from '../history/evidence.ts';
import type { Place } from '../history/operation.ts';
import { keptFrom, type Sightings } from './sightings.ts';

interface Reader {
  /** When its first poll with a delivery ended. */
  beganMs: number;
  readonly given: Set<number>;
  /** By offset: when the first acknowledgement began, and when the first accepted one ended. */
  readonly askedAtMs: Map<number, number>;
  readonly acceptedAtMs: Map<number, number>;
}

export class Removals {
  /** By queue: the highest offset whose receipt lies before the log start. */
  readonly #lastRemoved = new Map<string, number>();
  /** By queue and consumer group. */
  readonly #readers = new Map<string, Map<string, Reader>>();

  constructor(evidence: Evidence, { acks, receives, sends }: Sightings) {
    const keptFromOffset = keptFrom(evidence);
    for (const { action } of sends) {
      for (const { queueId, queueOffset, physicalOffset } of action.receipts) {
        if (physicalOffset >= keptFromOffset) continue;
        const queue = `${action.topic} ${queueId}`;
        this.#lastRemoved.set(queue, Math.max(queueOffset, this.#lastRemoved.get(queue) ?? -1));
      }
    }
    for (const { action, endMs } of receives) {
      for (const { queueId, queueOffset } of action.deliveries) {
        const reader = this.#readerOf(action.group, `${action.topic} ${queueId}`);
        reader.beganMs = Math.min(reader.beganMs, endMs);
        reader.given.add(queueOffset);
      }
    }
    for (const { action, endMs, outcome, startMs } of acks) {
      for (const [at, { queueId, queueOffset }] of action.places.entries()) {
        const reader = this.#readerOf(action.group, `${action.topic} ${queueId}`);
        keepEarliest(reader.askedAtMs, queueOffset, startMs);
        if (outcome === 'ok' && action.accepted[at] === true)
          keepEarliest(reader.acceptedAtMs, queueOffset, endMs);
      }
    }
  }

  /**
   * The message must lie before the log start, and the group was never given it. If the group was given an earlier
   * message, that one must have been carried: another group had finished the removed message and was still owed the
   * earlier one, before this group began.
   */
  isRemovedFor(group: string, topic: string, { queueId, queueOffset }: Place): boolean {
    const queue = `${topic} ${queueId}`;
    if (queueOffset > (this.#lastRemoved.get(queue) ?? -1)) return false;
    const { beganMs, given } = this.#readerOf(group, queue);
    const earlier = Math.max(...[...given].filter((offset) => offset <= queueOffset));
    if (earlier === Number.NEGATIVE_INFINITY) return true;
    if (earlier === queueOffset) return false;
    return [...(this.#readers.get(queue)?.values() ?? [])].some(({ acceptedAtMs, askedAtMs }) => {
      const finishedMs = askedAtMs.get(queueOffset) ?? Number.POSITIVE_INFINITY;
      return finishedMs < Math.min(beganMs, acceptedAtMs.get(earlier) ?? beganMs);
    });
  }

  #readerOf(group: string, queue: string): Reader {
    const readers = this.#readers.get(queue) ?? new Map<string, Reader>();
    const reader = readers.get(group) ?? {
      beganMs: Number.POSITIVE_INFINITY,
      given: new Set(),
      askedAtMs: new Map(),
      acceptedAtMs: new Map(),
    };
    this.#readers.set(queue, readers.set(group, reader));
    return reader;
  }
}

function keepEarliest(times: Map<number, number>, offset: number, atMs: number): void {
  times.set(offset, Math.min(atMs, times.get(offset) ?? atMs));
}
