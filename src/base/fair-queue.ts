/** Work that waits. Users are served round-robin, so the backlog of one does not delay another. */

interface Backlog<Key, Value> {
  readonly values: Map<Key, Value>;
  /** It sees later entries too. A new iterator would first walk past all deleted ones. */
  readonly next: Iterator<[Key, Value]>;
}

export class FairQueue<Key, Value> {
  readonly #byUser = new Map<string, Backlog<Key, Value>>();

  get isEmpty(): boolean {
    return this.#byUser.size === 0;
  }

  get(user: string, key: Key): Value | undefined {
    return this.#byUser.get(user)?.values.get(key);
  }

  /** A key that already waits keeps its place. */
  set(user: string, key: Key, value: Value): void {
    const known = this.#byUser.get(user)?.values;
    const values = (known ?? new Map<Key, Value>()).set(key, value);
    if (known === undefined) this.#byUser.set(user, { values, next: values.entries() });
  }

  /** Removes the oldest entry of the next user. */
  shift(): readonly [Key, Value] | null {
    for (const [user, backlog] of this.#byUser) {
      const entry: [Key, Value] = backlog.next.next().value;
      backlog.values.delete(entry[0]);
      this.#byUser.delete(user);
      if (backlog.values.size > 0) this.#byUser.set(user, backlog);
      return entry;
    }
    return null;
  }

  clear(): void {
    this.#byUser.clear();
  }
}
