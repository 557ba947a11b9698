/** Writes docs/commands.md, an index of `--help`, from the real argument parsers. */
import type { Command } from 'commander';
import { buildProgram } from '../../src/cli/main.ts';
import { MemoryTerminal } from '../cli/memory-environment.ts';

const HELP_COLUMNS = 100;

const INTRODUCTION = `# Commands

<!-- Generated from the parsers in src/cli: UPDATE=1 node --test dist/test/docs/commands-page.test.js -->

This is an index. Each command explains its options and gives examples with \`--help\`, as in \`mq-raft topic create --help\`.
[JSON output](cli-json.md) has the fields of \`-o json\`, and [configuration](configuration.md) the flags of the servers.`;

export async function commandsPage(): Promise<string> {
  const terminal = new MemoryTerminal(() => {
    throw new Error('Help sends no request');
  });
  const program = await buildProgram(terminal.environment(), () => Promise.resolve());
  const nouns = childrenOf(program).toSorted((a, b) => (a.name() < b.name() ? -1 : 1));
  const parts = [
    INTRODUCTION,
    nouns.flatMap((noun) => linesOf(noun, '')).join('\n'),
    '## Global options and exit codes',
    helpOf(program),
  ];
  return `${parts.join('\n\n')}\n`;
}

function linesOf(command: Command, indent: string): readonly string[] {
  return [
    `${indent}- \`${command.name()}\`: ${command.description()}`,
    ...childrenOf(command).flatMap((child) => linesOf(child, `${indent}  `)),
  ];
}

/** Leaves out hidden commands, which include the short forms, and the built-in `help`. */
function childrenOf(command: Command): readonly Command[] {
  const visible = command.createHelp().visibleCommands(command);
  return visible.filter((child) => child.name() !== 'help');
}

/** Without the commands and the examples. The block is marked as text, so that no test runs it. */
function helpOf(program: Command): string {
  let help = '';
  program.configureHelp({ helpWidth: HELP_COLUMNS, visibleCommands: () => [] });
  program.configureOutput({
    writeOut: (text) => {
      help += text;
    },
  });
  program.outputHelp();
  const fromOptions = help.slice(help.indexOf('Options:'));
  return `\`\`\`text\n${fromOptions.replace(/^Examples:\n(?: .*\n)+\n/m, '').trim()}\n\`\`\``;
}
