/**
 * Parses a configuration file, which is one YAML map. Each key keeps its line number for error messages, and syntax
 * errors are reported like other problems.
 */
import type * as Yaml from 'yaml';
import { type Problem, problem } from './problem.ts';
import { loadYaml, parseYaml } from './yaml-file.ts';

export interface FileEntry {
  readonly key: string;
  readonly line: number;
  /** The value as parsed from YAML. */
  readonly value: unknown;
  /** A number as it was written, such as `007`; null for other values. */
  readonly digits: string | null;
}

export interface ConfigFile {
  readonly path: string;
  readonly entries: readonly FileEntry[];
  readonly problems: readonly Problem[];
  /** Likely causes, to be reported if the file is refused. */
  readonly suspects: readonly Problem[];
}

export function parseConfigFile(path: string, text: string): ConfigFile {
  const { isMap, isScalar } = loadYaml();
  // Core schema and unique keys: `no` stays a word, and the second of two equal keys is an error.
  const { document, errors, lineAt, suspects } = parseYaml(text, 'core');
  const at = (line: number, what: string): Problem => problem(`${path}:${line}`, what);
  const problems = errors.map(({ line, what }) => at(line, `not valid YAML: ${what}`));
  const entries: FileEntry[] = [];
  const file = {
    path,
    entries,
    problems,
    suspects: suspects.map(({ line, what }) => at(line, what)),
  };
  const { contents } = document;
  if (problems.length > 0 || contents === null) return file;
  if (!isMap(contents)) {
    const what = 'it must be a map of settings, one `key: value` per line';
    return { ...file, problems: [at(lineAt(contents.range[0]), what)] };
  }
  for (const { key, value } of contents.items) {
    const line = lineAt(isScalar(key) ? key.range[0] : 0);
    const name = isScalar(key) ? String(key.value) : '';
    const digits = isScalar(value) && typeof value.value === 'number' ? value.source : null;
    if (name === '') problems.push(at(line, 'a key must be a word'));
    else entries.push({ key: name, line, value: plainOf(value, document), digits });
  }
  return file;
}

function plainOf(value: unknown, document: Yaml.Document): unknown {
  if (typeof value !== 'object' || value === null) return value;
  return 'toJS' in value && typeof value.toJS === 'function' ? value.toJS(document) : null;
}
