/**
 * Serialises decisions about one message of one consumer group. The log orders decisions anyway, and apply refuses
 * outdated ones; but a dead letter carries a copy that apply cannot take back, so it must not race an acknowledgement
 * or a redelivery.
 *
 * There is no deadlock: the holder of a message lock may wait for the consumer group's ownership lock (pull/queue-ownership.ts),
 * and the holder of an ownership lock only for a lane of position-lanes.ts, which waits only for the log.
 */

import { assert } from '../../../../base/assert.ts';
import { OffsetMap } from '../../../../base/offset-map.ts';
import type { PhysicalOffset } from '../../../../base/units.ts';

export type ReleaseLock = () => void;

/** The messages of a queue share a name, so that locking many of them builds and hashes one string. */
export interface MessageKey {
  readonly name: string;
  readonly queueOffset: number;
}

type LockKey = MessageKey | string;
type Waiters = (() => void)[];

/** The lock of a delivery. */
export function messageKey(
  group: string,
  topic: string,
  queueId: number,
  queueOffset: number,
): MessageKey {
  // Names have no blanks.
  return { name: `${group} ${topic} ${queueId}`, queueOffset };
}

const NO_OFFSET = -1;
/** Shared by all locks that nobody has waited for. */
const NO_WAITERS: Waiters = [];

function partsOf(key: LockKey): MessageKey {
  return typeof key === 'string' ? { name: key, queueOffset: NO_OFFSET } : key;
}

/** Invariant: a lock is held exactly if `#held` has an entry for it. No inner map is empty. */
export class MessageLocks {
  /** The locks that are held, by name and offset. */
  readonly #held = new Map<string, OffsetMap<Waiters>>();

  /** `tryTake`, `take` and `give` allocate no object per lock, for callers that lock many messages at once. */
  tryTake(name: string, queueOffset: number): boolean {
    let byOffset = this.#held.get(name);
    if (byOffset === undefined) {
      byOffset = new OffsetMap();
      this.#held.set(name, byOffset);
    } else if (byOffset.get(queueOffset) !== undefined) return false;
    byOffset.set(queueOffset, NO_WAITERS);
    return true;
  }

  /** @returns null if the lock was free */
  take(name: string, queueOffset: number): Promise<void> | null {
    if (this.tryTake(name, queueOffset)) return null;
    const byOffset = this.#held.get(name)!; // the lock is held
    if (byOffset.get(queueOffset) === NO_WAITERS) byOffset.set(queueOffset, []);
    return new Promise<void>((resolve) => byOffset.get(queueOffset)!.push(resolve));
  }

  give(name: string, queueOffset: number): void {
    const byOffset = this.#held.get(name);
    const waiters = byOffset?.get(queueOffset);
    assert(byOffset !== undefined && waiters !== undefined, 'a lock is held until it is given');
    if (waiters.length > 0) waiters.shift()?.();
    else if (byOffset.size > 1) byOffset.delete(queueOffset);
    else this.#held.delete(name);
  }

  tryLock(key: LockKey): ReleaseLock | null {
    const { name, queueOffset } = partsOf(key);
    return this.tryTake(name, queueOffset) ? this.#releaseOf(name, queueOffset) : null;
  }

  isLocked(key: LockKey): boolean {
    const { name, queueOffset } = partsOf(key);
    return this.#held.get(name)?.get(queueOffset) !== undefined;
  }

  async lock(key: LockKey): Promise<ReleaseLock> {
    const { name, queueOffset } = partsOf(key);
    const taking = this.take(name, queueOffset);
    if (taking !== null) await taking;
    return this.#releaseOf(name, queueOffset);
  }

  async withLock<T>(key: LockKey, act: () => Promise<T>): Promise<T> {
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

  #releaseOf(name: string, queueOffset: number): ReleaseLock {
    let held = true;
    return () => {
      assert(held, 'a lock is released once');
      held = false;
      this.give(name, queueOffset);
    };
  }
}

/** The lock that is held from the query to a fixed queue's earlier owners until the release of a span is recorded. */
export function spanReleaseKey(group: string, topic: string): string {
  return `release of spans ${group} ${topic}`;
}

/** The lock that is held while this broker group applies its part of a reset. */
export function spanResetKey(group: string, topic: string): string {
  return `reset of spans ${group} ${topic}`;
}

/** The lock name of a held message. */
export function holdKey({
  topic,
  holdId,
}: {
  readonly topic: string;
  readonly holdId: PhysicalOffset;
}): string {
  return `${topic} ${holdId}`;
}

/** The lock that keeps a topic from getting lite topics while it is deleted. They would outlive it. */
export function liteHomeKey(topic: string): string {
  return `lite topics of ${topic}`;
}
