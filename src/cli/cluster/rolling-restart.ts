/** `mq-raft rolling-restart`: prints the plan or runs it. */

import { type Command, Option } from 'commander';
import { changeEachGroup } from '../change/change-each-group.ts';
import { brokerGroupOption } from '../change/change-options.ts';
import { type NodeCommand, parseCommand } from '../invocation/command-words.ts';
import { IN_TURN, inEachGroup } from '../invocation/each-group.ts';
import { groupFlag, parseTimeMs } from '../invocation/invocation.ts';
import type { Verb } from '../invocation/verb.ts';
import { RollingRestart } from './restart-nodes.ts';

interface RollingOptions {
  readonly plan?: true;
  readonly command?: NodeCommand;
  readonly since?: number;
}

export const rollingRestart: Verb = {
  name: 'rolling-restart',
  short: 'rolling-restart',
  description: 'restart all nodes, one after another, without a failed send',
  help: `For each node: drain it, wait until its clients are elsewhere (about 35 s),
restart its process, wait for a healthy broker group, undrain it. Standbys
come first, the leader last. Broker groups take turns; a failure ends the run.

Without --command, you are prompted to restart each process yourself.
The command is split at spaces and run without a shell. {node} expands to the
node id, {host} to the host of its raft address, and {group} to its broker
group. An interrupted run prints the --since option that resumes it.

Examples:
  mq-raft rolling-restart --plan
  mq-raft rolling-restart
  mq-raft rolling-restart --command 'ssh {host} systemctl restart mq-raft'`,
  build: (command, run) =>
    void command
      .option('--plan', 'print the steps, and restart nothing')
      .addOption(new Option('--dry-run', 'the same as --plan').implies({ plan: true }))
      .option('--command <words>', 'command that restarts a broker process', parseCommand)
      .option(
        '--since <time>',
        'resume: skip processes started after this time',
        parseTimeMs('--since'),
      )
      .addOption(brokerGroupOption())
      .action((options: RollingOptions, self: Command) =>
        run(self, (invocation) => {
          const { plan, command: restarts = null, since = null } = options;
          if (plan === true) {
            const flags = { dryRun: true as const };
            const kind = { confirm: null, isPlanOnly: true as const };
            return changeEachGroup(invocation, { kind: 'rollingRestart' }, flags, kind);
          }
          const restart = {
            command: restarts,
            sinceMs: since ?? invocation.environment.clock.wallMs(),
            isContinued: since !== null,
            resumeFlags: groupFlag(invocation),
          };
          const groupOptions = { ...IN_TURN, stopsAtFailure: true } as const;
          return inEachGroup(invocation, groupOptions, (one) =>
            new RollingRestart(one, restart).run(),
          );
        }),
      ),
};
