import { assert } from '../../../../base/assert.ts';

/**
 * Keeps a lite topic from being forgotten while it is about to be used. A pending message carries the number of its
 * lite topic, so that number must not change meanwhile.
 *
 * Invariant: no use begins in a home while its lite topics are being forgotten. `#counts` has only positive counts.
 */
export class LiteUses {
  /** The number of pending uses, by home and name. */
  readonly #counts = new Map<string, number>();
  /** For each home, a promise that settles when the attempt to forget its lite topics has ended. */
  readonly #forgetting = new Map<string, Promise<unknown>>();

  isUsed(home: string, liteTopic: string): boolean {
    return this.#counts.has(keyOf(home, liteTopic));
  }

  async use<T>(home: string, names: readonly string[], act: () => Promise<T>): Promise<T> {
    while (this.#forgetting.has(home)) await this.#forgetting.get(home);
    const keys = names.map((name) => keyOf(home, name));
    for (const key of keys) this.#counts.set(key, (this.#counts.get(key) ?? 0) + 1);
    try {
      return await act();
    } finally {
      for (const key of keys) {
        const left = (this.#counts.get(key) ?? 0) - 1;
        if (left > 0) this.#counts.set(key, left);
        else this.#counts.delete(key);
      }
    }
  }

  /** @param act starts synchronously, so lite topics that were just found unused are still unused */
  async forget(home: string, act: () => Promise<void>): Promise<void> {
    assert(!this.#forgetting.has(home), 'one sweep at a time forgets lite topics');
    const forgetting = act();
    this.#forgetting.set(
      home,
      // The caller handles a failure; waiters only need it to end.
      Promise.allSettled([forgetting]),
    );
    try {
      await forgetting;
    } finally {
      this.#forgetting.delete(home);
    }
  }
}

function keyOf(home: string, liteTopic: string): string {
  // Names have no blanks.
  return `${home} ${liteTopic}`;
}
