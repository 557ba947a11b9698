/** Parses a YAML file that a person wrote, and names what is wrong with it by line. */
import { createRequire } from 'node:module';
import type * as Yaml from 'yaml';
import { oddCharacterIn } from '../base/odd-characters.ts';

/** Text copied from a web page can have a suspect character in every line. */
const SUSPECTS_MAX = 3;

export interface LineProblem {
  readonly line: number;
  readonly what: string;
}

export interface YamlFile {
  readonly document: Yaml.Document.Parsed;
  /** The contents as plain values; null if there are errors. */
  readonly value: unknown;
  readonly errors: readonly LineProblem[];
  /** Markdown fences, and odd characters outside comments. They can be right, so report them only if the file is refused. */
  readonly suspects: readonly LineProblem[];
  lineAt(offset: number): number;
  /** The line of a key or an item. If it is absent or behind an alias, that of the nearest one around it. */
  lineOf(path: readonly PropertyKey[]): number;
}

/** @param schema with `failsafe` all values are text, so that a topic named 007 keeps its name */
export function parseYaml(source: string, schema: 'core' | 'failsafe'): YamlFile {
  const { LineCounter, parseDocument } = loadYaml();
  // YAML 1.2 (5.4) counts a lone CR as a line break; the library does not.
  const text = source.replace(/\r\n?/g, '\n');
  const lineCounter = new LineCounter();
  const merge = schema === 'failsafe';
  const document = parseDocument(text, { lineCounter, prettyErrors: false, schema, merge });
  const lineAt = (offset: number): number => lineCounter.linePos(offset).line;
  // The library drops a tag such as `!env` and keeps the text behind it.
  const tags = document.warnings.filter(
    ({ code, message }) => code === 'TAG_RESOLVE_FAILED' && !message.includes('tag:yaml.org'),
  );
  const errors = [...document.errors, ...tags].map(({ pos, message }) => ({
    line: lineAt(pos[0]),
    what: message.split('\n')[0] ?? message,
  }));
  if (merge && errors.length === 0) {
    const what = '<< must be followed by a mapping, an alias of one, or a list of those';
    errors.push(...badMergeOffsetsIn(document).map((at) => ({ line: lineAt(at), what })));
  }
  const lineOf = (path: readonly PropertyKey[]) => lineAt(offsetOf(document.contents, path) ?? 0);
  const file = { document, value: null, errors, suspects: suspectsIn(text), lineAt, lineOf };
  if (errors.length > 0) return file;
  try {
    return { ...file, value: document.toJS() };
  } catch (error) {
    // An alias is unknown, or expands to too much.
    if (!(error instanceof ReferenceError)) throw error;
    const line = lineAt(Math.max(0, text.indexOf(`*${error.message.split(': ').at(-1)}`)));
    return { ...file, errors: [{ line, what: error.message }] };
  }
}

function offsetOf(node: unknown, [key, ...rest]: readonly PropertyKey[]): number | undefined {
  const { isMap, isNode, isScalar, isSeq } = loadYaml();
  if (key === undefined) return undefined;
  const item = isSeq(node) ? node.items[Number(key)] : undefined;
  const pairs = isMap(node) ? node.items : [];
  const pair = pairs.find((each) => isScalar(each.key) && each.key.value === key);
  const start = item ?? pair?.key;
  return offsetOf(item ?? pair?.value, rest) ?? (isNode(start) ? start.range?.[0] : undefined);
}

/** For these, the library throws an error without a position. */
function badMergeOffsetsIn(document: Yaml.Document.Parsed): readonly number[] {
  const { isAlias, isMap, isScalar, isSeq, visit } = loadYaml();
  const resolved = (node: unknown) => (isAlias(node) ? node.resolve(document) : node);
  const offsets: number[] = [];
  visit(document, {
    Pair: (_, { key, value }) => {
      if (!isScalar(key)) return;
      // A key with the tag `!!merge` is parsed into a symbol.
      if (typeof key.value !== 'symbol' && (key.type !== 'PLAIN' || key.source !== '<<')) return;
      const source = resolved(value);
      const sources = isSeq(source) ? source.items.map(resolved) : [source];
      if (!sources.every((each) => isMap(each))) offsets.push(key.range?.[0] ?? 0);
    },
  });
  return offsets;
}

let library: typeof Yaml | undefined;

/** A server without a configuration file does not pay for the parser. */
export function loadYaml(): typeof Yaml {
  library ??= createRequire(import.meta.url)('yaml') as typeof Yaml;
  return library;
}

export function lineProblemText({ line, what }: LineProblem): string {
  return `line ${line}: ${what}`;
}

function suspectsIn(text: string): readonly LineProblem[] {
  const suspects = text.split('\n').flatMap((content, i) => {
    if (content.startsWith('```'))
      return [{ line: i + 1, what: 'it is a Markdown fence; remove it' }];
    const odd = oddCharacterIn(content.replace(/(^|[ \t])#.*/, ''));
    return odd === null ? [] : [{ line: i + 1, what: `it has ${odd}; retype that part` }];
  });
  return suspects.slice(0, SUSPECTS_MAX);
}
