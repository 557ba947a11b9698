/**
 * Resolves a configuration from flags, variables, the file and defaults, in that order of precedence. Overridden values
 * are validated too, so that a mistake in the file does not surface only when a flag is removed.
 */

import { oddCharacterIn, strayCharacterIn } from '../base/odd-characters.ts';
import { ambiguityOf, parseInUnit, parseSwitch, unitMsOf } from '../base/quantities.ts';
import { splitList } from '../base/split-list.ts';
import type { ConfigFile, FileEntry } from './config-file.ts';
import { nearestWord } from './nearest-word.ts';
import { type Problem, problem } from './problem.ts';
import {
  CONFIG_FILE_KEY,
  flagOf,
  type ServerSettings,
  type Setting,
  type SettingTable,
  type ValuesOf,
  variableOf,
} from './setting.ts';

export type Origin =
  | { readonly kind: 'flag' }
  | { readonly kind: 'variable'; readonly name: string }
  | { readonly kind: 'file'; readonly path: string; readonly line: number }
  | { readonly kind: 'default' };

export interface Sources {
  /** Flag values by key; `true` for a switch without a value. */
  readonly flags: Readonly<Record<string, string | true>>;
  readonly variables: Readonly<Record<string, string | undefined>>;
  readonly file: ConfigFile | null;
}

export type Settled<Table extends SettingTable> =
  | {
      readonly kind: 'settled';
      readonly values: ValuesOf<Table>;
      readonly origins: ReadonlyMap<keyof Table & string, Origin>;
      /** Warnings about values that are valid but probably unintended. */
      readonly notes: readonly string[];
    }
  | { readonly kind: 'refused'; readonly problems: readonly Problem[] };

interface Found {
  readonly origin: Origin;
  readonly where: string;
  readonly value: unknown;
}

export function settle<Table extends SettingTable>(
  server: ServerSettings<Table>,
  sources: Sources,
): Settled<Table> {
  const problems: Problem[] = [...(sources.file?.problems ?? []), ...unknownKeys(server, sources)];
  const values: Record<string, unknown> = {};
  const notes = [...unknownVariables(server, sources.variables)];
  const origins = new Map<keyof Table & string, Origin>();
  for (const [key, line] of Object.entries(server.table)) {
    const found = foundFor(server, key, line, sources);
    const assessed = found.map((each) => assess(key, line, each));
    problems.push(...assessed.flatMap(({ problems: own }) => own));
    const counting = found[0];
    if (counting !== undefined) {
      values[key] = assessed[0]?.value;
      origins.set(key, counting.origin);
      notes.push(...pathNotes(key, line, counting));
      const note = line.noteOn?.(values[key]) ?? null;
      if (note !== null) notes.push(`${counting.where}: ${note}`);
      if (line.isObsolete)
        notes.push(`${counting.where}: ${key} is no longer needed, and has no effect`);
    } else if (line.standard === undefined) {
      // An unreadable file may contain the setting, so do not report it as missing.
      if (!isUnread(sources.file)) problems.push(missing(server, key, line));
    } else {
      values[key] = line.standard;
      origins.set(key, { kind: 'default' });
    }
  }
  if (problems.length > 0)
    return { kind: 'refused', problems: [...(sources.file?.suspects ?? []), ...problems] };
  // Every key has been validated by its own schema above.
  return {
    kind: 'settled',
    values: values as ValuesOf<Table>,
    origins,
    notes,
  };
}

const isUnread = (file: ConfigFile | null): boolean =>
  file !== null && file.entries.length === 0 && file.problems.length > 0;

/** The values given for a key, in order of precedence. */
function foundFor(server: ServerSettings, key: string, line: Setting, sources: Sources): Found[] {
  const found: Found[] = [];
  const home = sources.variables['HOME'];
  const flag = sources.flags[key];
  if (flag !== undefined) {
    const value = flag === true ? true : valueOfText(flag, line, home);
    found.push({ origin: { kind: 'flag' }, where: flagOf(key), value });
  }
  const name = variableOf(server, key);
  const variable = sources.variables[name];
  // An empty variable is how a start script says "not set".
  if (variable !== undefined && variable !== '') {
    const value = valueOfText(variable, line, home);
    found.push({ origin: { kind: 'variable', name }, where: name, value });
  }
  const { file } = sources;
  const entry = file?.entries.find((each) => each.key === key);
  if (file !== null && entry !== undefined) {
    const origin = { kind: 'file' as const, path: file.path, line: entry.line };
    const value = valueOfYaml(entry, line, home);
    found.push({ origin, where: `${file.path}:${entry.line}`, value });
  }
  return found;
}

function assess(
  key: string,
  line: Setting,
  { where, value }: Found,
): { readonly value: unknown; readonly problems: readonly Problem[] } {
  const { schema, isSecret } = line;
  const parsed = schema.safeParse(value);
  if (parsed.success) return { value: parsed.data, problems: [] };
  const problems = parsed.error.issues.map(({ path, message }) => {
    const part = path.length === 0 ? key : `${key}, ${path.map(partText).join(' ')}`;
    const seen = isSecret === true ? 'what was given' : shown(value);
    return problem(where, `${part}: ${message}, not ${seen}`, causeOf(line, value));
  });
  return { value: undefined, problems };
}

/** Why a value that looks right is refused. */
function causeOf({ form, value: unit }: Setting, value: unknown): string | null {
  const odd = oddCharacterIn(shown(value) ?? '');
  if (odd !== null) return `it has ${odd}`;
  if (form !== 'number' || typeof value !== 'string') return null;
  return ambiguityOf(value, unitMsOf(unit) === null ? 'amount' : 'duration');
}

/** Only a note: a node may already have its data under such a name. */
function pathNotes(key: string, line: Setting, { where, value }: Found): readonly string[] {
  if (!isPath(line.value) || typeof value !== 'string') return [];
  const variable = /\$[{(]?[A-Za-z_]\w*[})]?/.exec(value)?.[0];
  const odd =
    variable === undefined ? strayCharacterIn(value) : `${variable}, which is not expanded`;
  return odd === null ? [] : [`${where}: the path of ${key} has ${odd}`];
}

function partText(part: PropertyKey): string {
  return typeof part === 'number' ? `number ${part + 1}` : String(part);
}

function shown(value: unknown): string {
  return typeof value === 'number' && Number.isNaN(value) ? 'a word' : JSON.stringify(value);
}

/** Parses the text of a flag or variable. Malformed text is passed on for the schema to reject. */
export function valueOfText(text: string, { form, value: unit }: Setting, home?: string): unknown {
  switch (form) {
    case 'text':
      // A shell expands `~` in most places, and leaves it in `--dir=~/data` and in a file.
      return isPath(unit) && home !== undefined ? text.replace(/^~(?=\/|$)/, home) : text;
    case 'number':
      return parseInUnit(text, unit) ?? text;
    case 'switch':
      return parseSwitch(text) ?? text;
    case 'list':
      return splitList(text);
    case 'members':
      return splitList(text).map(memberOf);
  }
}

const isPath = (value: string): boolean => value === 'path' || value === 'file';

function memberOf(text: string): object {
  const cut = text.indexOf('=');
  if (cut < 0) return { nodeId: '', raftAddress: text };
  return { nodeId: text.slice(0, cut), raftAddress: text.slice(cut + 1) };
}

/** Templates quote every value, so a text is read like that of a flag. */
function valueOfYaml({ value, digits }: FileEntry, line: Setting, home?: string): unknown {
  // `cluster-id: 007` is a name, unless the setting takes that number.
  if (digits !== null && line.form === 'text' && !line.schema.safeParse(value).success)
    return digits;
  if (digits !== null && ambiguityOf(digits, 'amount') !== null) return digits;
  if (digits !== null && line.form === 'switch') return valueOfText(digits, line);
  if (typeof value === 'string') return valueOfText(value, line, home);
  if (line.form !== 'members' || typeof value !== 'object' || value === null) return value;
  if (!Array.isArray(value)) return membersIn(value);
  // Each item of the list is `n1=host:port`, `n1: host:port`, or a map with both fields by name.
  return value.flatMap((each: unknown) => {
    if (typeof each === 'string') return [memberOf(each)];
    const isShort = typeof each === 'object' && each !== null && !('nodeId' in each);
    return isShort ? membersIn(each) : [each];
  });
}

function membersIn(map: object): readonly object[] {
  return Object.entries(map).map(([nodeId, raftAddress]) => ({ nodeId, raftAddress }));
}

function missing(server: ServerSettings, key: string, line: Setting): Problem {
  const hint = `${flagOf(key)} ${line.example}, ${variableOf(server, key)}, or \`${key}:\` in the file`;
  return problem(key, `it must be given: ${line.help}`, hint);
}

function unknownKeys({ table }: ServerSettings, { file }: Sources): Problem[] {
  const known = Object.keys(table);
  const unknown = file?.entries.filter(({ key }) => !known.includes(key)) ?? [];
  return unknown.map(({ key, line }) => {
    const near = nearestWord(key, known);
    const hint = near === null ? null : `did you mean ${near}?`;
    return problem(`${file?.path}:${line}`, `${key} is not a setting`, hint);
  });
}

/** Only a warning: Kubernetes sets variables like MQ_RAFT_BROKER_SERVICE_HOST for a service with our name. */
function unknownVariables(
  server: ServerSettings,
  variables: Sources['variables'],
): readonly string[] {
  const { variablePrefix, table } = server;
  const keys = [...Object.keys(table), CONFIG_FILE_KEY];
  const known = keys.map((key) => variableOf(server, key));
  return Object.keys(variables)
    .filter((name) => name.startsWith(variablePrefix) && !known.includes(name))
    .filter((name) => !/_SERVICE_(HOST|PORT)|_PORT(_\d+_|$)/.test(name))
    .sort()
    .map((name) => {
      const near = nearestWord(name, known);
      return `${name} is not a setting and has no effect${near === null ? '' : `: did you mean ${near}?`}`;
    });
}
