/** `mq-raft group pause|resume`. */

import type { Command } from 'commander';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, Run } from '../invocation/invocation.ts';
import { groupJson } from './group-policy-output.ts';

const PAUSE_HELP = `
Its consumers stay connected, and can acknowledge what they already have. They
log an error for each refused poll, and continue by themselves after a resume.
Its messages wait for it, unless the topic lets unconsumed messages expire.

Examples:
  mq-raft group pause billing`;

const RESUME_HELP = `
Examples:
  mq-raft group resume billing`;

export function addPauseCommands(groupCommand: Command, run: Run): void {
  const verbs = [
    ['pause', true, 'stop delivering messages to a consumer group', PAUSE_HELP],
    ['resume', false, 'deliver messages to a paused consumer group again', RESUME_HELP],
  ] as const;
  for (const [verb, isPaused, description, help] of verbs) {
    groupCommand
      .command(verb)
      .description(description)
      .argument('<group>', 'consumer group')
      .option('--dry-run', 'check and print the result, and change nothing')
      .addHelpText('after', help)
      .action((name: string, { dryRun = false }: { readonly dryRun?: boolean }, command: Command) =>
        run(command, (invocation) => setPaused(invocation, name, isPaused, dryRun), 'write'),
      );
  }
}

async function setPaused(
  invocation: Invocation,
  name: string,
  isPaused: boolean,
  isDryRun: boolean,
): Promise<CliExit> {
  const { output, print, signal } = invocation;
  const request = { group: name, mayCreate: false, isPaused, ...(isDryRun && { dryRun: true }) };
  const { group } = await invocation.client().groupChange(request, { signal });
  const text = `consumer group ${name} ${isDryRun ? 'would be ' : ''}${isPaused ? 'paused' : 'resumed'}\n`;
  print(output === 'json' ? groupJson(group, { isDryRun }) : text);
  return CLI_EXIT.ok;
}
