/**
 * `mq-raft completion <shell>`. Scripts are generated from the command tree; a hidden command lists the names of
 * topics, nodes and contexts for them.
 */
import { Argument, type Command } from 'commander';
import { clusterStatus } from '../../client/cluster-status.ts';
import { NoNodesKnown } from '../../client/node-directory.ts';
import { BrokerError } from '../../protocol/broker-api.ts';
import { readContexts } from '../invocation/contexts.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';
import type { Invocation, Run } from '../invocation/invocation.ts';
import { bashScript } from './bash.ts';
import { commandNodes, LIST_COMMAND, LISTS, type ListName } from './command-nodes.ts';
import { fishScript } from './fish.ts';
import { zshScript } from './zsh.ts';

const HELP = `
Examples:
  source <(mq-raft completion bash)        # in ~/.bashrc
  source <(mq-raft completion zsh)         # in ~/.zshrc, after compinit
  mq-raft completion fish | source         # in ~/.config/fish/config.fish`;

export function addCompletionCommand(program: Command, run: Run): Command {
  const command = program
    .command('completion')
    .description('print a completion script for a shell')
    .addArgument(new Argument('<shell>', 'the shell').choices(SHELLS))
    .addHelpText('after', HELP)
    .action((shell: Shell, _options, self: Command) =>
      run(self, async ({ print }) => {
        print(completionScript(shell, program));
        return CLI_EXIT.ok;
      }),
    );
  program
    .command(LIST_COMMAND, { hidden: true })
    .addArgument(new Argument('<what>').choices(LISTS))
    .hook('preAction', () => {
      program.setOptionValue('timeout', LIST_TIMEOUT_MS);
    })
    .action((what: ListName, _options, self: Command) =>
      run(self, async (invocation) => {
        for (const name of await namesOf(invocation, what)) invocation.print(`${name}\n`);
        return CLI_EXIT.ok;
      }),
    );
  return command;
}

/** An unreachable cluster yields no names rather than an error, because the user is typing. */
async function namesOf(invocation: Invocation, what: ListName): Promise<readonly string[]> {
  const { environment, signal } = invocation;
  if (what === 'contexts') return readContexts(environment).contexts.map(({ name }) => name);
  try {
    if (what === 'topics') {
      const topics = await invocation.client().topicList({ signal, withoutQueues: true });
      return topics.map(({ topic }) => topic);
    }
    const { groups } = await clusterStatus(invocation.client(), signal);
    return groups.flatMap(({ nodes }) => nodes.map(({ nodeId }) => nodeId));
  } catch (error) {
    if (error instanceof NoNodesKnown || error instanceof BrokerError) return [];
    throw error;
  }
}

/** A slower completion is of no use. */
const LIST_TIMEOUT_MS = 1_000;

export const SHELLS = ['bash', 'zsh', 'fish'] as const;
export type Shell = (typeof SHELLS)[number];

function completionScript(shell: Shell, program: Command): string {
  const nodes = commandNodes(program);
  switch (shell) {
    case 'bash':
      return bashScript(nodes);
    case 'zsh':
      return zshScript(nodes);
    case 'fish':
      return fishScript(nodes);
  }
}
