/**
 * Lite topics that are about to be used, and those that are being forgotten: never the same ones. A message that is on
 * its way says the number of its lite topic, so the topic must not get another one meanwhile.
 */
export class LiteUses {
  /** By home and name. */
  readonly #counts = new Map<string, number>();
  /** By home: settles when its topics are forgotten, or not. */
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

  /** @param act begins in this turn: what was unused a moment ago still is. */
  async forget(home: string, act: () => Promise<void>): Promise<void> {
    const forgetting = act();
    this.#forgetting.set(
      home,
      // Its failure is the caller's; those who wait only want it to be over.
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
