/** `mq-raft site switch-over`: moves the votes and the leaders of all broker groups to the region of their standbys. */
import type { Command } from 'commander';
import { SITE_NAME, SITE_NAME_RULE } from '../../raft/sites.ts';
import { addChangeOptions, type ChangeFlags, WAIT_COPY_MS } from '../change/change-options.ts';
import { usageError } from '../invocation/cli-error.ts';
import type { Invocation } from '../invocation/invocation.ts';
import type { Verb } from '../invocation/verb.ts';
import { type ClusterChange, changeAllGroups } from './change-all-groups.ts';

interface SwitchOverOptions extends ChangeFlags {
  readonly to: string;
}

export const switchOverVerb: Verb = {
  name: 'switch-over',
  short: null,
  description: 'move every broker group to the region of its standbys; loses nothing',
  help: `The standbys of the region become the voters, and the voters become standbys.
Both regions must be up. Broker groups go one by one, and none begins unless all
can. If interrupted, rerun the command to resume. Name the old region to return.

Examples:
  mq-raft site switch-over --to west --dry-run
  mq-raft site switch-over --to west --yes`,
  build: (command, run) =>
    void addChangeOptions(
      command.requiredOption('--to <region>', 'the region that takes over'),
    ).action((options: SwitchOverOptions, self: Command) =>
      run(self, (invocation) => switchOver(invocation, options), 'change'),
    ),
};

function switchOver(invocation: Invocation, options: SwitchOverOptions): Promise<number> {
  const { to: region } = options;
  if (!SITE_NAME.test(region)) throw usageError(`--to '${region}' is not a region`, SITE_NAME_RULE);
  const kind: ClusterChange = {
    change: { kind: 'switchOver', region },
    what: `site switch-over --to ${region}`,
    confirm: region,
    waitMs: WAIT_COPY_MS,
    hasNoRiskFlags: true,
    // A cluster that is half in each region would not survive the loss of either.
    isAllOrNone: true,
  };
  return changeAllGroups(invocation, kind, options);
}
