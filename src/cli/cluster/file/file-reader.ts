/** Reads the plain values of a YAML file, and collects its mistakes with their lines. */
import { nearestWord } from '../../../config/nearest-word.ts';
import { type LineProblem, loadYaml, type YamlFile } from '../../../config/yaml-file.ts';
import { printable } from '../../output/text.ts';

const SHOWN_LENGTH_MAX = 80;

/** A place in the file. A part that is absent or empty has no value. */
export class Part {
  readonly name: string;
  readonly line: number;
  readonly #value: unknown;
  readonly #node: unknown;
  readonly #file: YamlFile;
  readonly #problems: LineProblem[];

  constructor(
    file: YamlFile,
    problems: LineProblem[],
    { name, line, value, node }: { name: string; line: number; value: unknown; node: unknown },
  ) {
    [this.name, this.line, this.#file, this.#problems] = [name, line, file, problems];
    [this.#value, this.#node] = [value === '' ? undefined : (value ?? undefined), node];
  }

  get isGiven(): boolean {
    return this.#value !== undefined;
  }

  get isText(): boolean {
    return typeof this.#value === 'string';
  }

  fail(what: string): undefined {
    this.#problems.push({ line: this.line, what: printable(what) });
    return undefined;
  }

  /** @param wanted completes "must be" @param parse returns undefined for a text that it refuses */
  as<T>(wanted: string, parse: (text: string) => T | undefined): T | undefined {
    const value = this.#value;
    if (value === undefined) return this.fail(`${this.name} is missing; it must be ${wanted}`);
    if (typeof value !== 'string') return this.fail(`${this.name} must be ${wanted}`);
    const shown = value.slice(0, SHOWN_LENGTH_MAX);
    return parse(value.trim()) ?? this.fail(`${this.name} must be ${wanted}, not '${shown}'`);
  }

  /** A text counts as a list with commas. */
  items(): readonly Part[] {
    const [value, name] = [this.#value ?? [], `an entry of ${this.name}`];
    const values = typeof value === 'string' ? value.split(/[,;]/) : value;
    if (!Array.isArray(values)) return this.fail(`${this.name} must be a list`) ?? [];
    const nodes = loadYaml().isSeq(this.#node) ? this.#node.items : [];
    return values.map((each, at) => this.#child(name, each, nodes[at], nodes[at]));
  }

  /** @param example a sample entry, for the error message */
  entries(example: string): readonly Part[] {
    const value = this.#value ?? {};
    if (typeof value !== 'object' || Array.isArray(value))
      return this.fail(`${this.name} must have entries such as ${example}`) ?? [];
    const { isMap, isScalar } = loadYaml();
    const pairs = isMap(this.#node) ? this.#node.items : [];
    const byKey = new Map(pairs.map((pair) => [isScalar(pair.key) && pair.key.value, pair]));
    return Object.entries(value)
      .map(([key, each]) => this.#child(key, each, byKey.get(key)?.key, byKey.get(key)?.value))
      .sort((a, b) => a.line - b.line);
  }

  /** Reports every key that is not among `keys`. */
  fields<const Key extends string>(keys: readonly [Key, ...Key[]]): Record<Key, Part> {
    const entries = this.entries(`${keys[0]}: ...`);
    for (const each of entries) each.requireAmong(keys, `a key of ${this.name}`);
    const partOf = (key: Key) =>
      entries.find(({ name }) => name === key) ?? this.#child(key, undefined, null, null);
    // The object has an entry for each key.
    return Object.fromEntries(keys.map((key) => [key, partOf(key)])) as Record<Key, Part>;
  }

  requireAmong<Key extends string>(keys: readonly Key[], what: string): Key | undefined {
    const key = keys.find((each) => each === this.name);
    if (key !== undefined) return key;
    const near = nearestWord(this.name.slice(0, SHOWN_LENGTH_MAX), keys);
    const hint = near === null ? `there are ${keys.join(', ')}` : `did you mean ${near}?`;
    return this.fail(`${this.name.slice(0, SHOWN_LENGTH_MAX)} is not ${what}; ${hint}`);
  }

  /** @param at the node that gives the child its line; without one, as behind an alias, the child has this part's line */
  #child(name: string, value: unknown, at: unknown, node: unknown): Part {
    const offset = loadYaml().isNode(at) ? at.range?.[0] : undefined;
    const line = offset === undefined ? this.line : this.#file.lineAt(offset);
    return new Part(this.#file, this.#problems, { name, line, value, node });
  }
}
