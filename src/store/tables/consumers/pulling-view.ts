/** Read access to the state of pulling consumers, by topic name. Valid until the next entry is applied. */

import { QueueOffset } from '../../../base/units.ts';
import type { QueueOfGroup } from '../../derived/derived-state.ts';
import { PROGRESS_CACHE_MAX, PULLED_CACHE_MAX } from '../../derived/limits.ts';
import { LruCache } from '../../derived/lru-cache.ts';
import type { Tables } from '../tables.ts';
import { suffixOf } from './progress-key.ts';
import { pulledQueues } from './pulled-queues.ts';
import { queueLocks } from './queue-locks.ts';
import { queueResets } from './queue-resets.ts';

export interface QueueLock {
  readonly clientId: string;
  readonly untilMs: number;
}

interface QueueState {
  readonly isPulled: boolean;
  readonly reset: QueueOffset | null;
}

export class PullingView {
  readonly #tables: Pick<Tables, 'of' | 'topics'>;
  // Every pull and poll asks for these rows, which rarely change.
  readonly #queueStates = new LruCache<string, QueueState>(PROGRESS_CACHE_MAX);
  readonly #pulledByGroup = new LruCache<string, ReadonlySet<number>>(PULLED_CACHE_MAX);
  #cachedVersion = 0;

  constructor(tables: Pick<Tables, 'of' | 'topics'>) {
    this.#tables = tables;
  }

  /** Queues of the topic that members of the group pull. */
  queues(group: string, topic: string): ReadonlySet<number> {
    const topicNumber = this.#numberOf(topic);
    if (topicNumber === null) return new Set();
    return this.#cached(this.#pulledByGroup, `${topicNumber} ${group}`, () => {
      const rows = this.#tables.of(pulledQueues).rows({ topicNumber, group });
      return new Set([...rows].map(({ queueId }) => queueId));
    });
  }

  isPulled(queue: QueueOfGroup): boolean {
    return this.#stateOf(queue).isPulled;
  }

  /** Queues that a member has for itself, by id; the time of some is over. */
  locks(group: string, topic: string): ReadonlyMap<number, QueueLock> {
    const topicNumber = this.#numberOf(topic);
    if (topicNumber === null) return new Map();
    const rows = this.#tables.of(queueLocks).rows({ topicNumber, group });
    return new Map(
      [...rows].map(({ queueId, clientId, untilMs }) => [queueId, { clientId, untilMs }]),
    );
  }

  /** Where members have to go on; null: where they are. */
  reset(queue: QueueOfGroup): QueueOffset | null {
    return this.#stateOf(queue).reset;
  }

  #stateOf({ group, topic, queueId }: QueueOfGroup): QueueState {
    const topicNumber = this.#numberOf(topic);
    if (topicNumber === null) return { isPulled: false, reset: null };
    const key = { topicNumber, group, queueId };
    return this.#cached(this.#queueStates, suffixOf(key), () => {
      const reset = this.#tables.of(queueResets).get(key);
      return {
        isPulled: this.#tables.of(pulledQueues).get(key) !== null,
        reset: reset === null ? null : QueueOffset(reset.queueOffset),
      };
    });
  }

  #cached<T>(cache: LruCache<string, T>, key: string, read: () => T): T {
    const version = this.#tables.of(pulledQueues).version + this.#tables.of(queueResets).version;
    if (version !== this.#cachedVersion) {
      this.#cachedVersion = version;
      this.#queueStates.clear();
      this.#pulledByGroup.clear();
    }
    const known = cache.get(key);
    if (known !== undefined) return known;
    const value = read();
    cache.set(key, value);
    return value;
  }

  #numberOf(topic: string): number | null {
    return this.#tables.topics.get(topic)?.number ?? null;
  }
}
