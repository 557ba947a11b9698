/** Loads the configuration of a server process from flags, environment and file. */

import { EXIT_CODE } from '../../base/errors.ts';
import { problemLines } from '../../base/excerpt.ts';
import { SMALL_FILE_SIZE_BYTES_MAX, TextFileError } from '../../base/text-file.ts';
import { parseCommandLine } from '../../config/command-line.ts';
import { type ConfigFile, parseConfigFile } from '../../config/config-file.ts';
import { type Problem, problem, problemText } from '../../config/problem.ts';
import { type Settled, settle } from '../../config/resolve-settings.ts';
import { type ServerSettings, type SettingTable, variableOf } from '../../config/setting.ts';
import { readText } from '../../io/node/read-text.ts';

export type ServerStart<Table extends SettingTable> =
  { readonly kind: 'help'; readonly text: string } | Settled<Table>;

export function settleServer<Table extends SettingTable>(
  server: ServerSettings<Table>,
  argv: readonly string[],
  variables: Readonly<Record<string, string | undefined>>,
): ServerStart<Table> {
  const line = parseCommandLine(server, argv, variables);
  if (line.kind !== 'flags') return line;
  const { configPath: path, flags } = line;
  if (path === null) return settle(server, { flags, variables, file: null });
  const file = readConfigFile(path);
  if ('where' in file) return { kind: 'refused', problems: [file] };
  return settle(server, { flags, variables, file });
}

/** Exits after printing the help or the problems of the configuration. */
export function settledOrEnd<Table extends SettingTable>(
  server: ServerSettings<Table>,
  check: (settled: Extract<Settled<Table>, { kind: 'settled' }>) => readonly Problem[],
): Extract<Settled<Table>, { kind: 'settled' }> {
  const start = settleServer(server, process.argv.slice(2), process.env);
  if (start.kind === 'help') {
    process.stdout.write(start.text);
    process.exit(0);
  }
  const problems = start.kind === 'refused' ? start.problems : check(start);
  if (start.kind === 'refused' || problems.length > 0) {
    const lines = problemLines(problems.map(problemText)).map((line) => `  ${line}\n`);
    const count = problems.length === 1 ? '1 problem' : `${problems.length} problems`;
    const help = `mq-raft config explain KEY shows details; ${variableOf(server, 'config')} may name a file`;
    process.stderr.write(`${server.program} cannot start, ${count}:\n${lines.join('')}${help}\n`);
    process.exit(EXIT_CODE.badConfiguration);
  }
  return start;
}

function readConfigFile(path: string): ConfigFile | Problem {
  try {
    return parseConfigFile(path, readText(path, SMALL_FILE_SIZE_BYTES_MAX));
  } catch (error) {
    if (error instanceof TextFileError) return problem(path, `it ${error.message}`);
    if (!(error instanceof Error && 'code' in error)) throw error;
    return problem(path, `it cannot be read: ${String(error.code)}`);
  }
}
