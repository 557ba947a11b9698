/**
 * Copies for one consumer group stay here, because every group would get them at RocketMQ. Their group may start there
 * only when it has finished them here.
 */
import { mapBounded } from '../../base/map-bounded.ts';
import {
  evenEndOf,
  type GroupSurvey,
  importsInto,
  partsByTopic,
  type QueuePart,
  type StoredQueues,
} from '../../client/stored-queues.ts';
import { addresseeOf } from '../../protocol/message/addressee.ts';
import type { StoredMessage } from '../../protocol/message/message-record.ts';
import { groupOfRetryTopic } from '../../protocol/reserved-topics.ts';
import { QUEUES_AT_ONCE_MAX } from './export-context.ts';
import { keyOf } from './origin.ts';
import { progressOf } from './progress.ts';
import { offsetOn } from './shared-queue.ts';

/** @returns null if the message can be exported. A retry topic has only one reader at RocketMQ too. */
export function keptFor(message: StoredMessage): string | null {
  return groupOfRetryTopic(message.topic) === null ? addresseeOf(message) : null;
}

/** How far a queue was read, and the offset of the last copy for each group. */
interface Scan {
  next: number;
  readonly lastOffsets: Map<string, number>;
}

interface Findings {
  /** For each consumer group, the topics in which it has not finished its copies. */
  readonly unfinished: ReadonlyMap<string, ReadonlySet<string>>;
  /** The consumer groups of the topics that are not yet read to their end. */
  readonly undecided: ReadonlySet<string>;
}

export class AddressedCopies {
  readonly #here: StoredQueues;
  #scans: ReadonlyMap<string, Scan> = new Map();

  constructor(here: StoredQueues) {
    this.#here = here;
  }

  /**
   * Also reads ahead of the export. The next call goes on where this one has stopped.
   * @param isTimeOver from then on each queue only finishes its page @throws BrokerError
   */
  async find(
    surveys: readonly GroupSurvey[],
    isExported: (topic: string) => boolean,
    isTimeOver = () => false,
  ): Promise<Findings> {
    const queues = [...partsByTopic(surveys)].flatMap(([topic, parts]) => {
      // A deleted group is owed nothing.
      const readers = new Set(parts.flatMap(({ queue }) => queue.groups.map(({ group }) => group)));
      return (readers.size === 0 ? [] : parts).map((part) => {
        const scan: Scan = this.#scans.get(keyOf(part)) ?? { next: 0, lastOffsets: new Map() };
        const end = Math.min(
          part.queue.next,
          isExported(topic) ? Number.POSITIVE_INFINITY : (part.queue.exported?.next ?? 0),
        );
        return { topic, readers, part, scan, end };
      });
    });
    this.#scans = new Map(queues.map(({ part, scan }) => [keyOf(part), scan]));
    await mapBounded(queues, QUEUES_AT_ONCE_MAX, ({ part, scan, end }) =>
      this.#read(part, scan, end, isTimeOver),
    );
    const [unfinished, undecided] = [new Map<string, Set<string>>(), new Set<string>()];
    for (const { topic, readers, part, scan, end } of queues) {
      if (scan.next < end) for (const group of readers) undecided.add(group);
      for (const [group, last] of scan.lastOffsets) {
        const first = Math.max(part.queue.min, offsetOn('first', part, group));
        if (first <= last && readers.has(group))
          unfinished.set(group, (unfinished.get(group) ?? new Set<string>()).add(topic));
      }
    }
    return { unfinished, undecided };
  }

  async #read(part: QueuePart, scan: Scan, end: number, isTimeOver: () => boolean): Promise<void> {
    scan.next = nextCandidate(part, scan.next);
    while (scan.next < end) {
      const page = await this.#here.read(part, scan.next, end);
      for (const message of page.messages) {
        const group = keptFor(message);
        if (group !== null) scan.lastOffsets.set(group, message.queueOffset);
      }
      scan.next = nextCandidate(part, page.next);
      // `nothing is left` relies on all that the export has passed.
      if (isTimeOver() && scan.next >= (part.queue.exported?.next ?? 0)) return;
    }
  }
}

/** Skips imported messages, and those in which the export has found no copy. */
function nextCandidate(part: QueuePart, from: number): number {
  const { addressed, next = 0 } = progressOf(part) ?? {};
  const clearEnd = addressed !== undefined && from < addressed.to ? addressed.from : next;
  const at = Math.max(from, part.queue.min, clearEnd);
  const imported = importsInto(part).find((row) => row.first <= at && at < evenEndOf(row));
  return imported === undefined ? at : evenEndOf(imported);
}
