/** `mq-raft site show`: where the members run, what is declared, and what can be lost. */
import type { Command } from 'commander';
import { clusterStatus, type GroupStatus } from '../../client/cluster-status.ts';
import { type SitesStatus, sitesStatusOf } from '../../client/sites-status.ts';
import { brokerGroupOption } from '../change/change-options.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import type { Verb } from '../invocation/verb.ts';
import { jsonLine } from '../output/json.ts';
import { sitesJson, sitesLines } from '../output/sites-output.ts';
import { type Column, cell, fittingTable, type Paint, wrap } from '../output/text.ts';

export const showVerb: Verb = {
  name: 'show',
  short: null,
  description: 'show regions and zones, what is declared, and what can be lost',
  help: `Needs no leader. Exit code 6 when no node of a broker group answers.

Examples:
  mq-raft site show
  mq-raft site show -o json | jq '.groups[].sites.survival'`,
  build: (command, run) =>
    void command
      .addOption(brokerGroupOption())
      .action((_options, self: Command) => run(self, show)),
};

const COLUMNS: readonly Column[] = ['node', 'role', 'region', 'zone'].map((title) => ({
  title,
  align: 'left',
}));

async function show(invocation: Invocation): Promise<CliExit> {
  const { brokerGroup, environment, output, paint, print, signal } = invocation;
  const { groups } = await clusterStatus(invocation.client(), signal, brokerGroup.brokerGroup);
  const { columns } = environment.stdout;
  print(
    output === 'json'
      ? jsonLine({ kind: 'sites', groups: groups.map(groupJson) })
      : groups.map((group) => `${groupLines(group, columns, paint).join('\n')}\n`).join('\n'),
  );
  return groups.every(isAnswering) ? CLI_EXIT.ok : CLI_EXIT.unknown;
}

function isAnswering({ nodes }: GroupStatus): boolean {
  return nodes.some(({ report }) => report !== null);
}

function groupJson(status: GroupStatus): object {
  const { group, leader } = status;
  const sites = sitesJson(sitesStatusOf(status));
  return { group, leader, isAnswering: isAnswering(status), sites };
}

function groupLines(status: GroupStatus, columns: number, paint: Paint): readonly string[] {
  const title = `broker group ${status.group} of ${status.cluster}`;
  if (!isAnswering(status)) return [`${title}: ${paint('no node answers', 'bad')}`];
  const sites = sitesStatusOf(status);
  if (sites === null) {
    return wrap(
      `${title} has no locations: give each broker the settings region and zone`,
      columns,
    );
  }
  const rows = sites.members.map((member) => [
    cell(member.nodeId),
    member.nodeId === status.leader ? cell('LEADER', 'bold') : cell(roleOf(member, sites)),
    cell(member.region ?? '-'),
    cell(member.zone ?? '-'),
  ]);
  return [
    paint(title, 'bold'),
    '',
    ...fittingTable(COLUMNS, rows, { dispensable: [] }, columns, paint),
    '',
    ...sitesLines(sites, status.group, columns, paint),
  ];
}

function roleOf({ nodeId, isStandby }: SitesStatus['members'][number], sites: SitesStatus): string {
  if (sites.voters.includes(nodeId)) return 'voter';
  if (sites.outgoing.includes(nodeId)) return 'outgoing';
  return isStandby ? 'standby' : 'learner';
}
