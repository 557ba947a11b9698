/** The operator's file of commands that break and restore a machine. They run without a shell. */
import { lineProblemText, parseYaml } from '../../../config/yaml-file.ts';
import { Part } from '../../cluster/file/file-reader.ts';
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

/** @throws CliError (usage) */
export function readCommandsFile(files: UserFiles, path: string): CommandsFile {
  const text = files.read(path);
  if (text === null) throw usageError(`--commands: there is no file ${path}`);
  const yaml = parseYaml(text, 'failsafe');
  const problems = [...yaml.errors];
  const top = { name: 'the file', line: 1, value: yaml.value, node: yaml.document.contents };
  const file = problems.length > 0 ? null : fileOf(new Part(yaml, problems, top));
  if (file !== null && problems.length === 0) return file;
  throw new CliError({
    exit: CLI_EXIT.usage,
    what: `${path} is not a file of commands`,
    why: [...problems, ...yaml.suspects].map(lineProblemText).join('\n'),
    todo: 'see docs/operations/prove.md',
  });
}

function fileOf(top: Part): CommandsFile {
  const parts = top.fields([...BREAKS, 'restore', 'machines']);
  const given = BREAKS.filter((action) => parts[action].isGiven);
  if (given.length === 0) top.fail(`the file has none of ${BREAKS.join(', ')}`);
  const nameOf = (text: string) => (SAFE_NAME.test(text) ? text : undefined);
  return {
    machines: parts.machines.items().flatMap((item) => item.as('a name', nameOf) ?? []),
    breaks: new Map(given.map((action) => [action, wordsOf(parts[action])])),
    restore: wordsOf(parts.restore),
  };
}

/** A text is split at white space. A list allows words with spaces. */
function wordsOf(part: Part): Words {
  const words =
    part.isText || !part.isGiven
      ? (part.as('a command', (text) => text.split(/\s+/)) ?? [])
      : part.items().flatMap((item) => item.as('a word; quote it if it has braces', String) ?? []);
  const named = words.filter((word) => /\{(node|host)\}/.test(word));
  if (part.isGiven && named.length === 0)
    part.fail(`${part.name} has neither {host} nor {node}, so it is the same for every machine`);
  if (words.some((word) => /\s/.test(word) && word.search(PLACE) >= 0))
    part.fail(`${part.name} has a name inside a shell line; pass it as an argument of its own`);
  if (part.isText && words.some((word) => /^["']|^[|&;<>]+$/.test(word)))
    part.fail(`${part.name} is not run by a shell; write it as a list, or call a script`);
  return words;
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
