/** `mq-raft site set`: declares what a broker group must survive, where it commits and where it leads. */

import { type Command, Option } from 'commander';
import { isNone } from '../../base/quantities.ts';
import {
  FAILURE_DOMAINS,
  type PolicyChange,
  policyFlags,
  SITE_KINDS,
} from '../../protocol/requests/sites.ts';
import { addChangeOptions, type ChangeFlags } from '../change/change-options.ts';
import { usageError } from '../invocation/cli-error.ts';
import { type Invocation, parseCount } from '../invocation/invocation.ts';
import { parseList } from '../invocation/lists.ts';
import { siteNameOf } from '../invocation/site-name.ts';
import type { Verb } from '../invocation/verb.ts';
import { changeAllGroups } from './change-all-groups.ts';

interface SetOptions extends ChangeFlags {
  readonly survives?: PolicyChange['survives'];
  readonly commitInTwo?: PolicyChange['commitsInTwo'];
  readonly leaderZones?: readonly string[];
  readonly standbyLagMax?: number;
}

export const setVerb: Verb = {
  name: 'set',
  short: null,
  description: 'declare what a broker group must survive, where it commits and leads',
  help: `Applies to every broker group, unless one is named. What is not given stays
unchanged, and off removes it.

Examples:
  mq-raft site set --survives zone --leader-zones east-1,east-2 --dry-run
  mq-raft site set --commit-in-two region --yes`,
  build: (command, run) =>
    void addChangeOptions(
      command
        .addOption(
          new Option(
            '--survives <what>',
            'refuse changes that would leave it unable to survive this loss',
          ).choices([...FAILURE_DOMAINS, 'off']),
        )
        .option('--leader-zones <zone,...>', 'zones for the leader, best first, or off', parseZones)
        .addOption(
          new Option(
            '--commit-in-two <sites>',
            'acknowledge a write only when two of them have it',
          ).choices([...SITE_KINDS, 'off']),
        )
        .option(
          '--standby-lag-max <n>',
          'refuse sends when the standby is n messages behind, or off',
          parseLag,
        ),
    ).action((options: SetOptions, self: Command) =>
      run(self, (invocation) => set(invocation, options), 'change'),
    ),
};

function set(invocation: Invocation, options: SetOptions): Promise<number> {
  const { survives, commitInTwo: commitsInTwo, leaderZones: zones, standbyLagMax } = options;
  const change = {
    kind: 'setSites',
    survives,
    commitsInTwo,
    leaders: zones && { zones },
    standbyLagMaxMessages: standbyLagMax,
  } as const;
  if (policyFlags(change) === '') {
    throw usageError(
      'Nothing to set',
      'give --survives, --leader-zones, --commit-in-two or --standby-lag-max',
    );
  }
  // These two options decide when sends stop, and what a disaster can cost.
  const isWeighty = commitsInTwo !== undefined || standbyLagMax !== undefined;
  const what = `site set ${policyFlags(change)}`;
  const kind = { change, what, confirm: isWeighty ? 'set' : null, isAllOrNone: false };
  return changeAllGroups(invocation, kind, options);
}

function parseZones(text: string): readonly string[] {
  if (text === 'off') return [];
  const zones = parseList('--leader-zones', text);
  if (zones.includes('off')) throw usageError('--leader-zones has both zones and off');
  return zones.map((name) => siteNameOf('--leader-zones', name));
}

function parseLag(text: string): number {
  return isNone(text) ? 0 : parseCount('--standby-lag-max', 1, Number.MAX_SAFE_INTEGER)(text);
}
