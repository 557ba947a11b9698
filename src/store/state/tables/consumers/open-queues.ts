/**
 * The queues in which a consumer group has deliveries in flight or waiting messages, by topic. Only there does the loss of
 * old messages change a row, so retention visits no other progress. Made from rows, and kept in memory.
 */
import { prefixEnd, readU32Key } from '../../kv/key-codec.ts';
import type { Overlay } from '../../kv/overlay.ts';
import { QUEUE_ID_SIZE_BYTES } from './progress-key.ts';
import { waitingMessages } from './waiting-messages.ts';

const ORDER_KEY_SIZE_BYTES = 4;

export class OpenQueues {
  /** Suffixes of progress keys, by topic number. */
  readonly #topics = new Map<number, Set<string>>();
  /** Deliveries in flight, by topic number. The leader plans by these counts, and `apply` never reads them. */
  readonly #deliveryCounts = new Map<number, number>();

  /** Finds the queues with waiting messages. The owner adds the queues with deliveries, whose rows it reads anyway. */
  constructor(overlay: Overlay) {
    const { prefix } = waitingMessages;
    for (const { key } of overlay.range(prefix, prefixEnd(prefix))) {
      this.add(key.slice(prefix.length, -ORDER_KEY_SIZE_BYTES));
    }
  }

  add(suffix: string): void {
    const topicNumber = readU32Key(suffix, 0);
    const suffixes = this.#topics.get(topicNumber);
    if (suffixes === undefined) this.#topics.set(topicNumber, new Set([suffix]));
    else suffixes.add(suffix);
  }

  delete(suffix: string): void {
    const topicNumber = readU32Key(suffix, 0);
    const suffixes = this.#topics.get(topicNumber);
    if (suffixes?.delete(suffix) !== true || suffixes.size > 0) return;
    this.#topics.delete(topicNumber);
    this.#deliveryCounts.delete(topicNumber);
  }

  countDeliveries(suffix: string, change: number): void {
    const topicNumber = readU32Key(suffix, 0);
    this.#deliveryCounts.set(topicNumber, this.deliveryCountOf(topicNumber) + change);
  }

  deliveryCountOf(topicNumber: number): number {
    return this.#deliveryCounts.get(topicNumber) ?? 0;
  }

  has(suffix: string): boolean {
    return this.#topics.get(readU32Key(suffix, 0))?.has(suffix) === true;
  }

  /** Returns the suffixes in row order, because the digest covers the order of changes. */
  among(topicNumber: number, queueIds: Pick<ReadonlySet<number>, 'has'>): readonly string[] {
    return [...(this.#topics.get(topicNumber) ?? [])]
      .filter((suffix) => queueIds.has(readU32Key(suffix, suffix.length - QUEUE_ID_SIZE_BYTES)))
      .sort();
  }
}
