/** An index from a key to several values, each in the order of its arrival. */
export class SetMap<Value extends object> {
  /** Most keys have one value, and a set takes 200 bytes. */
  readonly #values = new Map<string, Value | Set<Value>>();

  keys(): Iterable<string> {
    return this.#values.keys();
  }

  get(key: string): Iterable<Value> {
    const known = this.#values.get(key);
    if (known === undefined) return [];
    return known instanceof Set ? known : [known];
  }

  add(key: string, value: Value): void {
    const known = this.#values.get(key);
    if (known instanceof Set) known.add(value);
    else if (known === undefined) this.#values.set(key, value);
    else if (known !== value) this.#values.set(key, new Set([known, value]));
  }

  delete(key: string, value: Value): void {
    const known = this.#values.get(key);
    if (known === value || (known instanceof Set && known.delete(value) && known.size === 0))
      this.#values.delete(key);
  }

  /** Finds the first value that fits and moves it to the end, so that the values rotate. */
  nextRoundRobin(key: string, fits: (value: Value) => boolean): Value | null {
    for (const value of this.get(key)) {
      if (!fits(value)) continue;
      this.delete(key, value);
      this.add(key, value);
      return value;
    }
    return null;
  }
}
