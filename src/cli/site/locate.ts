/** `mq-raft site locate`: changes the recorded location of a member. */

import type { Command } from 'commander';
import { isLocated, type Location, locationOf } from '../../protocol/requests/sites.ts';
import { runChange } from '../change/change.ts';
import { addChangeOptions, type ChangeFlags } from '../change/change-options.ts';
import { usageError } from '../invocation/cli-error.ts';
import { nodeIdOf } from '../invocation/members.ts';
import { siteNameOf } from '../invocation/site-name.ts';
import type { Verb } from '../invocation/verb.ts';
import { nodeArgument } from '../member/member.ts';

export const locateVerb: Verb = {
  name: 'locate',
  short: null,
  description: 'change the region or zone that is recorded for a member',
  help: `Refused if the broker group would no longer survive its declared failure domain.

Examples:
  mq-raft site locate n3 --zone east-2 --dry-run
  mq-raft site locate n3 --region west --zone west-1`,
  build: (command, run) =>
    void addChangeOptions(
      nodeArgument(command, 'a member')
        .option('--region <name>', 'its region', (name) => siteNameOf('--region', name))
        .option('--zone <name>', 'its zone', (name) => siteNameOf('--zone', name)),
    ).action((name: string, options: ChangeFlags & Location, self: Command) =>
      run(
        self,
        (invocation) => {
          if (!isLocated(options)) throw usageError('No location', 'give --region, --zone or both');
          const change = {
            kind: 'locate',
            nodeId: nodeIdOf(name),
            ...locationOf(options),
          } as const;
          const next = `give ${name} the same region and zone in its settings`;
          return runChange(invocation, change, options, { confirm: null, next });
        },
        'change',
      ),
    ),
};
