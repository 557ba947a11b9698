/**
 * Checks a YAML file against a zod schema and against the rules between its values, and reports all mistakes together.
 * For that, a wrong value reads as absent, and a wrong list or map as empty. The message of an issue follows its key.
 */

import * as z from 'zod';
import { excerpt } from '../base/excerpt.ts';
import { printable } from '../base/printable.ts';
import { splitList } from '../base/split-list.ts';
import { nearestWord } from './nearest-word.ts';
import { type LineProblem, parseYaml } from './yaml-file.ts';

const QUOTED_LENGTH_MAX = 80;

export type Path = readonly PropertyKey[];
export type Parsed<File> = { readonly file: File } | { readonly problems: readonly LineProblem[] };

export interface Report {
  lineOf(path: Path): number;
  fail(path: Path, what: string): undefined;
  /** Replaces the schema's message for a value that it has refused. */
  explain(path: Path, what: string): void;
}

/** @param fileOf also runs on a file with mistakes, and its result is then dropped */
export function readYaml<Value, File>(
  text: string,
  schema: z.ZodType<Value>,
  fileOf: (value: Value, report: Report) => File,
): Parsed<File> {
  const { errors, lineOf, suspects, value } = parseYaml(text, 'failsafe');
  const refused = (problems: readonly LineProblem[]) => ({
    problems: [...problems, ...suspects].sort((a, b) => a.line - b.line),
  });
  if (errors.length > 0) return refused(errors);
  const broken: LineProblem[] = [];
  const fail: Report['fail'] = (path, what) => void broken.push({ line: lineOf(path), what });
  const explained = new Map<string, string>();
  const explain: Report['explain'] = (path, what) => void explained.set(JSON.stringify(path), what);
  const files: File[] = [];
  const { error } = schema
    .superRefine((read) => void files.push(fileOf(read, { lineOf, fail, explain })), {
      when: () => true,
    })
    .safeParse(value);
  const wrong = (error?.issues ?? []).flatMap(({ path, message, ...issue }) => {
    const what = explained.get(JSON.stringify(path)) ?? `${nameOf(path)} ${message}`;
    if (issue.code !== 'unrecognized_keys') return { line: lineOf(path), what };
    return message
      .split('\n')
      .map((each, at) => ({ line: lineOf([...path, issue.keys[at] ?? '']), what: each }));
  });
  const [file] = files;
  if (file !== undefined && wrong.length + broken.length === 0) return { file };
  return refused([...wrong, ...broken]);
}

function nameOf(path: Path): string {
  const last = path.at(-1) ?? 'the file';
  return typeof last === 'number' ? `an entry of ${nameOf(path.slice(0, -1))}` : quoted(last);
}

const quoted = (text: unknown): string => printable(excerpt(String(text), QUOTED_LENGTH_MAX));
const isEmpty = (value: unknown): boolean => (value ?? '') === '';
const isMap = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Unlike zod's `optional`, it takes a key without a value for absent. */
export function optional<Schema extends z.ZodType>(schema: Schema) {
  return z.preprocess((value) => (isEmpty(value) ? undefined : value), schema.optional());
}

export function mustBe(wanted: string, value: unknown): string {
  if (isEmpty(value)) return `is missing; it must be ${wanted}`;
  return `must be ${wanted}${typeof value === 'string' ? `, not '${quoted(value)}'` : ''}`;
}

/** @param wanted completes "must be" @param parse returns undefined for a text that it refuses */
export function scalar<T>(wanted: string, parse: (text: string) => T | undefined) {
  return z.unknown().transform((value, context) => {
    const parsed = typeof value === 'string' && value !== '' ? parse(value.trim()) : undefined;
    if (parsed === undefined) context.addIssue(mustBe(wanted, value));
    return parsed;
  });
}

/** A text counts as a list with commas. */
export function listOf<Item extends z.ZodType>(item: Item) {
  return z.preprocess((value, context) => {
    if (isEmpty(value)) return [];
    if (typeof value === 'string') return splitList(value);
    if (!Array.isArray(value)) context.addIssue('must be a list');
    return Array.isArray(value) ? value : [];
  }, z.array(item));
}

function membersOf(value: unknown, example: string, context: z.RefinementCtx): object {
  if (isMap(value)) return value;
  if (!isEmpty(value)) context.addIssue(`must have entries such as ${example}`);
  return {};
}

/** A map whose keys the author chooses. @param example a sample entry */
export function entriesOf<Value extends z.ZodType>(example: string, value: Value) {
  return z.preprocess(
    (given, context) => new Map(Object.entries(membersOf(given, example, context))),
    z.map(z.string(), value),
  );
}

/** A map with known keys. In the result each may be absent, as it is if the value is no map. */
export function fieldsOf<Shape extends z.ZodRawShape>(
  shape: Shape,
  { example, kind }: { readonly example?: string; readonly kind?: string } = {},
) {
  const known = Object.keys(shape);
  const unknownKey = (key: string, path: Path = []): string => {
    const near = nearestWord(key, known);
    const hint = near === null ? `there are ${known.join(', ')}` : `did you mean ${near}?`;
    return `${quoted(key)} is not ${kind ?? `a key of ${nameOf(path)}`}; ${hint}`;
  };
  const fields = z.strictObject(shape, {
    error: (issue) =>
      issue.code === 'unrecognized_keys'
        ? issue.keys.map((key) => unknownKey(key, issue.path)).join('\n')
        : undefined,
  });
  return z.preprocess(
    (value, context) => membersOf(value, example ?? `${known[0]}: ...`, context),
    fields as z.ZodType<Partial<z.output<typeof fields>>>,
  );
}
