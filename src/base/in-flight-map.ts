/**
 * A map for requests in progress, whose values become garbage as soon as they are deleted.
 *
 * A long-lived `Map` does not achieve that. V8 replaces its table every few deletions and leaves the old one, with its
 * entries, in the old generation. Everything that they reach, message bodies included, then survives until the next full
 * collection. Here such a table reaches only an emptied box. Keys must be primitives for the same reason.
 */
export class InFlightMap<Key extends number | string, Value> {
  readonly #boxes = new Map<Key, { value: Value | undefined }>();

  get size(): number {
    return this.#boxes.size;
  }

  get(key: Key): Value | undefined {
    return this.#boxes.get(key)?.value;
  }

  set(key: Key, value: Value): void {
    const box = this.#boxes.get(key);
    if (box === undefined) this.#boxes.set(key, { value });
    else box.value = value;
  }

  delete(key: Key): void {
    const box = this.#boxes.get(key);
    if (box === undefined) return;
    box.value = undefined;
    this.#boxes.delete(key);
  }

  keys(): IterableIterator<Key> {
    return this.#boxes.keys();
  }

  /** A copy, so the caller may delete while it iterates. */
  values(): Value[] {
    return Array.from(this.#boxes.values(), ({ value }) => value!); // only deleted boxes are empty
  }
}
