/** `mq-raft rolling-restart`: prints the plan or runs it. */

import { type Command, Option } from 'commander';
import { changeEachGroup } from '../change/change-each-group.ts';
import { brokerGroupOption } from '../change/change-options.ts';
import { type NodeCommand, parseCommand } from '../invocation/command-words.ts';
import { parseTimeMs } from '../invocation/invocation.ts';
import type { Verb } from '../invocation/verb.ts';
import { RollingRestart } from './restart-nodes.ts';

export interface RestartFlags {
  readonly command?: NodeCommand;
  readonly since?: number;
}

export function addRestartOptions(command: Command): Command {
  return command
    .option('--command <words>', 'command that restarts the brokers of a machine', parseCommand)
    .option(
      '--since <time>',
      'resume: skip processes started after this time',
      parseTimeMs('--since'),
    );
}

export const rollingRestart: Verb = {
  name: 'rolling-restart',
  short: 'rolling-restart',
  description: 'restart all machines, one after another, without a failed send',
  help: `For each machine: drain its voters, wait until their clients are elsewhere
(about 35 s), restart its brokers, wait for healthy broker groups, undrain it.
Standbys come first. A failure ends the run.

Without --command, you are prompted to restart the brokers yourself.
The command is split at spaces and run without a shell. {host} expands to the
machine. With {node} or {group}, it runs once for each broker instead.
An interrupted run prints the --since option that resumes it.

Examples:
  mq-raft rolling-restart --plan
  mq-raft rolling-restart \\
    --command 'ssh {host} sudo systemctl restart mq-raft-brokers.target'`,
  build: (command, run) =>
    void addRestartOptions(
      command
        .option('--plan', "print each broker group's checks and steps, and restart nothing")
        .addOption(new Option('--dry-run', 'the same as --plan').implies({ plan: true })),
    )
      .addOption(brokerGroupOption())
      .action((options: RestartFlags & { readonly plan?: true }, self: Command) =>
        run(self, (invocation) => {
          const { plan, command: restarts = null, since: sinceMs = null } = options;
          if (plan === true) {
            const flags = { dryRun: true as const };
            const kind = { confirm: null, isPlanOnly: true as const };
            return changeEachGroup(invocation, { kind: 'rollingRestart' }, flags, kind);
          }
          return new RollingRestart(invocation, {
            command: restarts,
            sinceMs,
            machine: null,
          }).run();
        }),
      ),
};
