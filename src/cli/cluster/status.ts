/** `mq-raft status`: the state that each node reports. */

import type { Command } from 'commander';
import { mapBounded } from '../../base/map-bounded.ts';
import { clusterStatus, type GroupStatus } from '../../client/cluster-status.ts';
import { GROUPS_AT_ONCE_MAX, STATUS_TIMEOUT_MS } from '../../client/limits.ts';
import { machinesOf, type Seen } from '../../client/machines.ts';
import { NoNodesKnown } from '../../client/node-directory.ts';
import { AdminError } from '../../protocol/admin/admin.ts';
import type { MembersReport } from '../../protocol/admin/admin-report.ts';
import { brokerGroupOption } from '../change/change-options.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { Progress } from '../invocation/progress.ts';
import type { Verb } from '../invocation/verb.ts';
import { isHealthy, isReachable, statusJson, statusText } from './status-output.ts';
import { SUMMARY_GROUPS_MIN, summaryText } from './status-summary.ts';

interface StatusFlags {
  readonly nodes?: true;
}

export const statusVerb: Verb = {
  name: 'status',
  short: 'status',
  description: 'show the nodes: roles, log positions, lag, disk',
  help: `lag: entries of the leader that are not yet on the disk of this node.
From three broker groups on, it shows a line for each machine and each group.
Exit code 8 while a broker group has no leader, 6 when no node answers.

Examples:
  mq-raft status
  mq-raft status -o json | jq '.groups[].nodes[] | {id, role, lag}'`,
  build: (command, run) =>
    void command
      .addOption(brokerGroupOption())
      .option('--nodes', 'list every node, however many broker groups there are')
      .action((flags: StatusFlags, self: Command) =>
        run(self, (invocation) => showStatus(invocation, flags)),
      ),
};

async function showStatus(invocation: Invocation, { nodes }: StatusFlags): Promise<CliExit> {
  const { environment, output, paint } = invocation;
  const asking = new Progress(environment.stderr, environment.clock, () => 'asking the nodes ...');
  const seen = await lookAtCluster(invocation).finally(() => asking.stop());
  const { status } = seen;
  const textOf = nodes || status.groups.length < SUMMARY_GROUPS_MIN ? statusText : summaryText;
  invocation.print(
    output === 'json' ? statusJson(seen) : textOf(seen, environment.stdout.columns, paint),
  );
  if (!isReachable(status)) return CLI_EXIT.unknown;
  return isHealthy(status) ? CLI_EXIT.ok : CLI_EXIT.unhealthy;
}

export async function lookAtCluster(invocation: Invocation): Promise<Seen> {
  const { brokerGroup, signal } = invocation;
  const status = await clusterStatus(invocation.client(), signal, brokerGroup.brokerGroup);
  const reports = await mapBounded(status.groups, GROUPS_AT_ONCE_MAX, (group) =>
    membersOf(invocation, group),
  );
  return { status, reports, machines: machinesOf(status.groups, reports) };
}

/** Asks the leader how many failures the group survives. */
async function membersOf(
  invocation: Invocation,
  { group, leader }: GroupStatus,
): Promise<MembersReport | null> {
  if (leader === null) return null;
  const { signal } = invocation;
  const options = { signal, timeoutMs: STATUS_TIMEOUT_MS };
  try {
    const answer = await invocation.admin().of(group).question({ kind: 'members' }, options);
    return answer.kind === 'members' ? answer.report : null;
  } catch (error) {
    // Without admin rights or a leader, the nodes' own reports are all there is.
    if (!(error instanceof AdminError) && !(error instanceof NoNodesKnown)) throw error;
    return null;
  }
}
