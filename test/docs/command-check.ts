/** Checks a documented shell line against the real argument parsers, without running it. */
import { existsSync, readFileSync } from 'node:fs';
import { CommanderError } from 'commander';
import { CliError } from '../../src/cli/invocation/cli-error.ts';
import { buildProgram } from '../../src/cli/main.ts';
import { BROKER_SETTINGS } from '../../src/config/broker-settings.ts';
import { parseCommandLine } from '../../src/config/command-line.ts';
import { NAMESRV_SETTINGS } from '../../src/config/namesrv-settings.ts';
import { problemText } from '../../src/config/problem.ts';
import { MemoryTerminal } from '../cli/memory-environment.ts';

const { scripts } = JSON.parse(readFileSync('package.json', 'utf8')) as {
  readonly scripts: Readonly<Record<string, string>>;
};

/** A comment, a redirection, an operator or a word. */
const TOKEN = /#.*|\d?[<>]+\s*\S+|[|&;]+|(?:"[^"]*"|'[^']*'|[^\s|&;<>])+/g;

/** The words of each command in a list or pipeline, without leading variable assignments. */
export function simpleCommandsOf(line: string): readonly (readonly string[])[] {
  let words: string[] = [];
  const commands = [words];
  for (const [token] of line.replaceAll('\\\n', ' ').matchAll(TOKEN)) {
    if (/^(#|\d?[<>])/.test(token) || (words.length === 0 && /^\w+=/.test(token))) continue;
    if (/^[|&;]/.test(token)) {
      words = [];
      commands.push(words);
    } else words.push(token.replaceAll(/"([^"]*)"|'([^']*)'/g, '$1$2'));
  }
  return commands.filter(({ length }) => length > 0);
}

const LOCAL_PROGRAMS: readonly string[] = [
  'mq-raft',
  'cat',
  'echo',
  'openssl',
  'grep',
  'head',
  'printf',
  'seq',
  'tail',
];
/** An address, a path outside the working directory, or another program or cluster. */
const OUTSIDE = /[\w\]]:\d{3,5}\b|:\/\/|[\s=<>"'][/~]|\.\.\/|\$\(|`|--command\b|mq-raft dev\b/;

/** Whether the line touches only the test's own cluster and directory. */
export function isSelfContained(line: string): boolean {
  if (line === 'kill -9 $LEADER_PID') return true;
  if (OUTSIDE.test(line.replace(/\s# .*/, ''))) return false;
  return simpleCommandsOf(line).every(([program = '']) => LOCAL_PROGRAMS.includes(program));
}

/** Programs from other projects are not checked. */
export async function commandProblems(line: string): Promise<readonly string[]> {
  return (await Promise.all(simpleCommandsOf(line).map(problemsOf))).flat();
}

async function problemsOf([program, ...args]: readonly string[]): Promise<readonly string[]> {
  const [first = '', second = ''] = args.filter((arg) => !arg.startsWith('-'));
  switch (program) {
    case 'mq-raft':
      return cliProblems(args);
    case 'mq-raft-broker':
    case 'mq-raft-namesrv': {
      const server = program === 'mq-raft-broker' ? BROKER_SETTINGS : NAMESRV_SETTINGS;
      const parsed = parseCommandLine(server, args, {});
      return parsed.kind === 'refused' ? parsed.problems.map(problemText) : [];
    }
    case 'kubectl':
      return first === 'exec' ? problemsOf(args.slice(args.indexOf('--') + 1)) : [];
    case 'npm':
      return first === 'run' && !(second in scripts) ? [`unknown script ${second}`] : [];
    case 'node': {
      const source = first.replace(/^dist\/(.*)\.js$/, '$1.ts');
      return source === first || existsSync(source) ? [] : [`unknown program ${first}`];
    }
    default:
      return [];
  }
}

async function cliProblems(args: readonly string[]): Promise<readonly string[]> {
  const terminal = new MemoryTerminal(() => {
    throw new Error('Parsing sends no request');
  });
  try {
    const program = await buildProgram(terminal.environment(), () => Promise.resolve());
    await program.parseAsync(args, {
      from: 'user',
    });
    return [];
  } catch (error) {
    if (error instanceof CliError) return [error.message];
    if (!(error instanceof CommanderError)) throw error;
    return error.exitCode === 0 ? [] : [error.message];
  }
}
