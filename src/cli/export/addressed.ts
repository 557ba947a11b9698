/**
 * Copies for one consumer group stay here, because every group would get them at RocketMQ. Their group may start there
 * only when it has finished them here.
 */
import {
  type GroupSurvey,
  partsByTopic,
  type QueuePart,
  type StoredQueues,
} from '../../client/stored-queues.ts';
import { addresseeOf } from '../../protocol/message/addressee.ts';
import type { StoredMessage } from '../../protocol/message/message-record.ts';
import { groupOfRetryTopic } from '../../protocol/reserved-topics.ts';
import { keyOf } from './origin.ts';
import { progressOf } from './progress.ts';
import { offsetOn, positionOf } from './shared-queue.ts';

/** @returns null if the message can be exported. A retry topic has only one reader at RocketMQ too. */
export function keptFor(message: StoredMessage): string | null {
  return groupOfRetryTopic(message.topic) === null ? addresseeOf(message) : null;
}

/** How far a queue was read, and the offset of the last copy for each group. */
interface Scan {
  next: number;
  readonly lastOffsets: Map<string, number>;
}

export class AddressedCopies {
  readonly #here: StoredQueues;
  #scans: ReadonlyMap<string, Scan> = new Map();

  constructor(here: StoredQueues) {
    this.#here = here;
  }

  /**
   * Covers the copies that the export has passed.
   * @returns for each consumer group, the topics in which it has not finished them @throws BrokerError
   */
  async unfinished(
    surveys: readonly GroupSurvey[],
  ): Promise<ReadonlyMap<string, ReadonlySet<string>>> {
    const [topics, scans] = [new Map<string, Set<string>>(), new Map<string, Scan>()];
    for (const [topic, parts] of partsByTopic(surveys)) {
      // A deleted group is owed nothing.
      const isReader = (group: string) => parts.some((part) => positionOf(part, group) !== null);
      for (const part of parts) {
        const scan = await this.#scan(part);
        if (scan === null) continue;
        scans.set(keyOf(part), scan);
        for (const [group, last] of scan.lastOffsets) {
          const first = Math.max(part.queue.min, offsetOn('first', part, group));
          if (first <= last && isReader(group))
            topics.set(group, (topics.get(group) ?? new Set<string>()).add(topic));
        }
      }
    }
    this.#scans = scans;
    return topics;
  }

  async #scan(part: QueuePart): Promise<Scan | null> {
    const range = progressOf(part)?.addressed;
    if (range === undefined) return null;
    const scan = this.#scans.get(keyOf(part)) ?? { next: range.from, lastOffsets: new Map() };
    const end = Math.min(range.to, part.queue.next);
    while (scan.next < end) {
      const page = await this.#here.read(part, scan.next, end);
      for (const message of page.messages) {
        const group = keptFor(message);
        if (group !== null) scan.lastOffsets.set(group, message.queueOffset);
      }
      scan.next = page.next;
    }
    return scan;
  }
}
