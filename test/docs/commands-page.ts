/** Writes docs/commands.md from the help of the real argument parsers. */
import type { Command, Option } from 'commander';
import { buildProgram } from '../../src/cli/main.ts';
import { MemoryTerminal } from '../cli/memory-environment.ts';

const HELP_COLUMNS = 100;

/** The commands that have all these options link to one description. */
const SHARED = {
  heading: 'Options of a planned change',
  flags: [
    '--dry-run',
    '--yes',
    '--if-config',
    '--if-plan',
    '--wait',
    '--no-wait',
    '--allow',
    '--steal',
  ],
} as const;

/** Many commands have one of these options. Their usage line names it, and the introduction describes it. */
const COMMON_OPTIONS = [
  {
    flags: '--broker-group, --group <id>',
    description: 'broker group, where the cluster has several',
    usage: '[--broker-group <id>]',
  },
  {
    flags: '--dry-run',
    description: 'check and show the change without making it',
    usage: '[--dry-run]',
  },
  { flags: '--yes', description: 'do not ask', usage: '[--yes]' },
] as const;

const INTRODUCTION = `# Commands

<!-- Generated from the parsers in src/cli: UPDATE=1 node --test dist/test/docs/commands-page.test.js -->

The help of every \`mq-raft\` command. [JSON output](cli-json.md) has the fields of \`-o json\`, and [configuration](configuration.md) the flags of the servers.
Where a usage line names one of these options, it means:

${COMMON_OPTIONS.map(({ flags, description }) => `- \`${flags}\`: ${description}`).join('\n')}`;

export async function commandsPage(): Promise<string> {
  const terminal = new MemoryTerminal(() => {
    throw new Error('Help sends no request');
  });
  const program = await buildProgram(terminal.environment(), () => Promise.resolve());
  const nouns = childrenOf(program).toSorted((a, b) => (a.name() < b.name() ? -1 : 1));
  const rows = nouns.map((noun) => {
    const verbs = childrenOf(noun).map((verb) => linkTo([noun.name(), verb.name()]));
    return `| ${linkTo([noun.name()])} | ${noun.description()} | ${verbs.join(', ')} |`;
  });
  const commands = nouns.flatMap((noun) => [noun, ...childrenOf(noun)]);
  const shared = commands.map(sharedOptionsOf).find((options) => options.length > 0) ?? [];
  const sharedRows = shared.map((option) => {
    return `| \`${option.flags}\` | ${program.createHelp().optionDescription(option)} |`;
  });
  const parts = [
    INTRODUCTION,
    ['| Command | Purpose | Subcommands |', '|---|---|---|', ...rows].join('\n'),
    '## Global options and exit codes',
    helpOf(program),
    `## ${SHARED.heading}`,
    ['| Option | Meaning |', '|---|---|', ...sharedRows].join('\n'),
    ...nouns.flatMap((noun) => sectionsOf(noun, [noun.name()], shared)),
  ];
  return `${parts.join('\n\n')}\n`;
}

function sectionsOf(
  command: Command,
  path: readonly string[],
  shared: readonly Option[],
): readonly string[] {
  const children = childrenOf(command);
  const own = sharedOptionsOf(command);
  const isShared = textOf(own) === textOf(shared);
  for (const option of isShared ? own : []) option.hideHelp();
  moveCommonOptionsToUsage(command);
  const anchor = SHARED.heading.toLowerCase().replaceAll(' ', '-');
  const help = helpOf(command);
  // The first table says as much.
  const isBare =
    children.length > 0 && help.endsWith(`[command]\n\n${command.description()}\n\`\`\``);
  return [
    `${'#'.repeat(path.length + 1)} ${path.join(' ')}`,
    ...(isBare ? [] : [help]),
    ...(isShared ? [`Also the [${SHARED.heading.toLowerCase()}](#${anchor}).`] : []),
    ...children.flatMap((child) => sectionsOf(child, [...path, child.name()], shared)),
  ];
}

function moveCommonOptionsToUsage(command: Command): void {
  for (const common of COMMON_OPTIONS.toReversed()) {
    const option = command.options.find(
      ({ flags, description, hidden }) =>
        !hidden && flags === common.flags && description === common.description,
    );
    if (option === undefined) continue;
    option.hideHelp();
    command.usage(`${common.usage} ${command.usage()}`);
  }
}

/** Empty unless the command has them all. */
function sharedOptionsOf({ options }: Command): readonly Option[] {
  const found = SHARED.flags.flatMap((flag) => options.filter(({ long }) => long === flag));
  return found.length === SHARED.flags.length ? found : [];
}

function textOf(options: readonly Option[]): string {
  return JSON.stringify(options.map((each) => [each.flags, each.description, each.defaultValue]));
}

/** Leaves out hidden commands, which include the short forms, and the built-in `help`. */
function childrenOf(command: Command): readonly Command[] {
  const visible = command.createHelp().visibleCommands(command);
  return visible.filter((child) => child.name() !== 'help');
}

function linkTo(path: readonly string[]): string {
  return `[${path.at(-1)}](#${path.join('-')})`;
}

/** The block is marked as text, so that no test runs its examples as the commands of a page. */
function helpOf(command: Command): string {
  let help = '';
  // The first table lists the commands.
  const withoutList = { visibleCommands: () => [] };
  command.configureHelp({ showGlobalOptions: false, helpWidth: HELP_COLUMNS, ...withoutList });
  command.configureOutput({
    writeOut: (text) => {
      help += text;
    },
  });
  if (command.parent !== null) command.helpOption(false);
  command.outputHelp();
  return `\`\`\`text\n${help.trim()}\n\`\`\``;
}
