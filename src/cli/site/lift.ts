/** `mq-raft site lift`: lets a broker group that has lost its second site write again. */
import type { Command } from 'commander';
import { addChangeOptions, type ChangeFlags } from '../change/change-options.ts';
import type { Verb } from '../invocation/verb.ts';
import { type ClusterChange, changeAllGroups } from './change-all-groups.ts';

const LIFT: ClusterChange = {
  change: { kind: 'lift' },
  what: 'site lift',
  isAllOrNone: false,
  confirm: 'lift',
  next: 'when both sites are back, set the rule again: `mq-raft site show` prints the command',
};

export const liftVerb: Verb = {
  name: 'lift',
  short: null,
  description: 'suspend the two-site commit rule, so that one site can write alone',
  help: `Needs a majority of the voters. The lift is recorded, and status, check and an
alert report it until \`mq-raft site set --commit-in-two\` is run again. Applies
to every broker group, unless --broker-group names one.

Examples:
  mq-raft site lift --dry-run
  mq-raft site lift --yes`,
  build: (command, run) =>
    void addChangeOptions(command).action((options: ChangeFlags, self: Command) =>
      run(self, (invocation) => changeAllGroups(invocation, LIFT, options), 'change'),
    ),
};
