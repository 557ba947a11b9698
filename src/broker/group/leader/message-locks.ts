/**
 * Serialises decisions about one message of one consumer group. The log orders decisions anyway, and apply refuses
 * outdated ones; but a dead letter carries a copy that apply cannot take back, so it must not race an acknowledgement
 * or a redelivery.
 *
 * There is no deadlock: the holder of a message lock may wait for the consumer group's turn lock (pull/pull-turns.ts),
 * and the holder of a turn lock waits for no other lock.
 */

import { assert } from '../../../base/assert.ts';
import type { PhysicalOffset } from '../../../base/units.ts';

export type ReleaseLock = () => void;

/** The lock name of a delivery. */
export function messageKey(
  group: string,
  topic: string,
  queueId: number,
  queueOffset: number,
): string {
  // Names have no blanks.
  return `${group} ${topic} ${queueId} ${queueOffset}`;
}

export class MessageLocks {
  readonly #waitingByKey = new Map<string, (() => void)[]>();

  tryLock(key: string): ReleaseLock | null {
    if (this.#waitingByKey.has(key)) return null;
    this.#waitingByKey.set(key, []);
    return this.#releaseOf(key);
  }

  isLocked(key: string): boolean {
    return this.#waitingByKey.has(key);
  }

  async lock(key: string): Promise<ReleaseLock> {
    const waiting = this.#waitingByKey.get(key);
    if (waiting === undefined) this.#waitingByKey.set(key, []);
    else await new Promise<void>((resolve) => waiting.push(resolve));
    return this.#releaseOf(key);
  }

  async withLock<T>(key: string, act: () => Promise<T>): Promise<T> {
    const release = await this.lock(key);
    try {
      return await act();
    } finally {
      release();
    }
  }

  /** Takes the locks in the order of their names, so that two callers do not wait for each other. */
  withLocks<T>(keys: readonly string[], act: () => Promise<T>): Promise<T> {
    const [first, ...others] = [...new Set(keys)].sort();
    return first === undefined ? act() : this.withLock(first, () => this.withLocks(others, act));
  }

  #releaseOf(key: string): ReleaseLock {
    let held = true;
    return () => {
      assert(held, 'a lock is released once');
      held = false;
      const next = this.#waitingByKey.get(key)?.shift();
      if (next === undefined) this.#waitingByKey.delete(key);
      else next();
    };
  }
}

/** The lock that is held from the query to a fixed queue's earlier owners until the release of a span is recorded. */
export function spanReleaseKey(group: string, topic: string): string {
  return `release of spans ${group} ${topic}`;
}

/** The lock name of a held message. */
export function holdKey({
  topic,
  holdId,
}: {
  readonly topic: string;
  readonly holdId: PhysicalOffset;
}): string {
  // Cannot clash with `messageKey`, which has two more blanks.
  return `${topic} ${holdId}`;
}

/** The lock that is held while a reset is on its way into the log. */
export function resetKey(group: string, topic: string): string {
  return `reset of ${group} in ${topic}`;
}
