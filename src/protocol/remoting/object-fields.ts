/** The fields of a frame's header, as requests and answers have them. */

/** Names and texts; a request that names a field twice means the last one. */
export interface ExtFields extends Iterable<readonly [string, string]> {
  readonly size: number;
  get(name: string): string | undefined;
  keys(): Iterable<string>;
  forEach(visit: (value: string | number | boolean, name: string) => void): void;
}

/** Fields in the order in which clients sign them. */
export interface SortedFields {
  readonly names: readonly string[];
  readonly values: readonly string[];
}

export function sortedFieldsOf(fields: ExtFields): SortedFields {
  // Names are sorted by UTF-16 units, as in Java.
  const names = [...fields.keys()].sort();
  return { names, values: names.map((name) => fields.get(name) ?? '') };
}

/** The properties of an object, without a map of their own: each request and each answer has some. */
export class ObjectFields implements ExtFields {
  readonly #values: Readonly<Record<string, string | number | boolean>>;

  constructor(values: Readonly<Record<string, string | number | boolean>>) {
    this.#values = values;
  }

  get size(): number {
    return this.keys().length;
  }

  get(name: string): string | undefined {
    const value = this.#values[name];
    if (typeof value === 'string') return value;
    // No inherited property has one of these types.
    return typeof value === 'number' || typeof value === 'boolean' ? String(value) : undefined;
  }

  keys(): readonly string[] {
    return Object.keys(this.#values);
  }

  forEach(visit: (value: string | number | boolean, name: string) => void): void {
    const values = this.#values;
    for (const name in values) visit(values[name] ?? '', name);
  }

  *[Symbol.iterator](): Generator<readonly [string, string]> {
    for (const name of this.keys()) yield [name, this.get(name) ?? ''];
  }
}
