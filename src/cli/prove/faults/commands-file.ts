/** The operator's file of commands that break and restore a machine. They run without a shell. */
import * as z from 'zod';
import { problemLines } from '../../../base/excerpt.ts';
import { SMALL_FILE_SIZE_BYTES_MAX } from '../../../base/text-file.ts';
import { lineProblemText } from '../../../config/yaml-file.ts';
import {
  fieldsOf,
  listOf,
  optional,
  type Report,
  readYaml,
  scalar,
} from '../../../config/yaml-schema.ts';
import { CliError, usageError } from '../../invocation/cli-error.ts';
import type { UserFiles } from '../../invocation/environment.ts';
import { CLI_EXIT } from '../../invocation/exit-codes.ts';
import { printable } from '../../output/text.ts';
import { BREAKS, type Break, type Victim } from './fault.ts';

const PLACE = /\{(node|host|group|fault)\}/g;
/** Names come from the cluster, and ssh hands its arguments to a shell. None may be an option or mean anything there. */
const SAFE_NAME = /^[A-Za-z0-9_][\w.:@-]*$/;

type Words = readonly string[];

export interface CommandsFile {
  /** The machines of another server. */
  readonly machines: readonly string[];
  readonly breaks: ReadonlyMap<Break, Words>;
  readonly restore: Words;
}

const word = scalar('a word; quote it if it has braces', String);

/** A text is split at white space. A list allows words with spaces. */
const command = z
  .preprocess((value, context) => {
    if ((value ?? '') === '') context.addIssue('is missing; it must be a command');
    if (typeof value !== 'string') return value;
    const words = value.trim().split(/\s+/);
    if (words.some((each) => /^["']|^[|&;<>]+$/.test(each)))
      context.addIssue('is not run by a shell; write it as a list, or call a script');
    return words;
  }, listOf(word))
  .transform((words) => words.flatMap((each) => each ?? []))
  .refine(
    (words) => words.some((each) => /\{(node|host)\}/.test(each)),
    'has neither {host} nor {node}, so it is the same for every machine',
  )
  .refine(
    (words) => !words.some((each) => /\s/.test(each) && each.search(PLACE) >= 0),
    'has a name inside a shell line; pass it as an argument of its own',
  );

const schema = fieldsOf({
  kill: optional(command),
  pause: optional(command),
  'cut-off': optional(command),
  'power-cut': optional(command),
  restore: command,
  machines: listOf(scalar('a name', (text) => SAFE_NAME.exec(text)?.[0])),
});

/** @throws CliError (usage), UserFileError */
export function readCommandsFile(files: Pick<UserFiles, 'read'>, path: string): CommandsFile {
  const text = files.read(path, SMALL_FILE_SIZE_BYTES_MAX);
  if (text === null) throw usageError(`--commands: there is no file ${path}`);
  const parsed = readYaml(text, schema, fileOf);
  if ('file' in parsed) return parsed.file;
  throw new CliError({
    exit: CLI_EXIT.usage,
    what: `${path} is not a file of commands`,
    why: problemLines(parsed.problems.map(lineProblemText)).join('\n'),
    todo: 'see docs/operations/prove.md',
  });
}

function fileOf(written: z.output<typeof schema>, { fail }: Report): CommandsFile {
  const given = BREAKS.filter((action) => written[action] !== undefined);
  if (given.length === 0) fail([], `the file has none of ${BREAKS.join(', ')}`);
  return {
    machines: written.machines?.flatMap((name) => name ?? []) ?? [],
    breaks: new Map(given.map((action) => [action, written[action] ?? []])),
    restore: written.restore ?? [],
  };
}

/** One command for each victim; equal ones run once. @throws CliError */
export function commandsFor(words: Words, fault: Break, victims: readonly Victim[]): Words[] {
  const commands = victims.map((victim) => {
    const values = { ...victim, fault };
    return words.map((word) =>
      word.replaceAll(PLACE, (_, place: keyof typeof values) => {
        if (SAFE_NAME.test(values[place])) return values[place];
        const what = `prove: the ${place} '${printable(values[place])}' is not safe in a command`;
        throw new CliError({ exit: CLI_EXIT.refused, what, why: null, todo: null });
      }),
    );
  });
  return [...new Map(commands.map((each) => [JSON.stringify(each), each])).values()];
}
