/** `mq-raft cluster export`: the file of a running cluster. */
import type { Command } from 'commander';
import { clusterNameOf } from '../../../base/cluster-name.ts';
import { portsOfSlot, slotOf } from '../../../protocol/broker-ports.ts';
import { declarationOf } from '../../../protocol/cluster-settings.ts';
import { locationOf } from '../../../protocol/requests/sites.ts';
import { CliError, usageError } from '../../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../../invocation/exit-codes.ts';
import type { Invocation } from '../../invocation/invocation.ts';
import type { Verb } from '../../invocation/verb.ts';
import { jsonLine } from '../../output/json.ts';
import { sharedAddressOf } from '../../production/shared-name.ts';
import { type ClusterFile, type FileGroup, hostPartOf } from './cluster-file.ts';
import { clusterFileText } from './file-text.ts';
import { FILE_SETTING_KEYS } from './schema.ts';
import { type RunningGroup, survey } from './survey.ts';
import { exportedTopics } from './topics.ts';

const FILE_MODE = 0o644;

export const exportVerb: Verb = {
  name: 'export',
  short: null,
  description: 'write the file for `cluster apply` from a running cluster',
  help: `Examples:
  mq-raft cluster export
  mq-raft cluster export cluster.yaml --overwrite`,
  build: (command, run) =>
    void command
      .argument('[file]', 'default: standard output')
      .option('--overwrite', 'replace an existing file that differs')
      .action((path: string | undefined, options: { readonly overwrite?: true }, self: Command) =>
        run(self, (invocation) => exportCluster(invocation, path, options.overwrite === true)),
      ),
};

async function exportCluster(
  invocation: Invocation,
  path: string | undefined,
  mayOverwrite: boolean,
): Promise<CliExit> {
  const { environment, nameServers, note, output, print } = invocation;
  if (nameServers.length === 0)
    throw usageError(
      'Addresses of nodes reach only one broker group',
      'give --namesrv or a context',
    );
  const { groups, silent, retired, absence } = await survey(invocation);
  // A file without one of the groups would tell --prune to retire it.
  for (const error of [absence, ...silent.values()]) if (error !== null) throw error;
  const before = path === undefined ? null : environment.files.read(path);
  const text =
    clusterFileText(describe(groups, nameServers), keptLine(before, 'data-dir'), [
      ...retired.keys(),
    ]) +
    keptLine(before, 'archiver') +
    keptLine(before, 'key-generation');
  for (const { name, report } of groups) {
    const learners = report.members.filter(
      ({ role, isStandby }) => role === 'learner' && !isStandby,
    );
    for (const { nodeId } of learners)
      note(`${nodeId} of ${name} is a learner, and left out: list it as a voter to promote it`);
  }
  if (before !== null && before !== text && !mayOverwrite) {
    const what = 'cluster export: refused, nothing was written';
    throw new CliError({
      exit: CLI_EXIT.refused,
      what,
      why: `${path} exists with different contents`,
      todo: 'give --overwrite',
    });
  }
  if (path !== undefined) environment.files.write(path, text, FILE_MODE);
  if (output === 'json') print(jsonLine({ kind: 'clusterFile', path: path ?? null, text }));
  else print(path === undefined ? text : `${path}\n`);
  return CLI_EXIT.ok;
}

/** @param asked the name servers that count if the brokers are too old to tell theirs */
export function describe(
  groups: readonly RunningGroup[],
  asked: readonly string[],
): Omit<ClusterFile, 'dataDir'> {
  const told = groups.flatMap(({ nameServers }) => nameServers.flat());
  const places = told.length > 0 ? told : asked.map((address) => ({ address, region: '' }));
  const settings = FILE_SETTING_KEYS.flatMap((key) => {
    const values = groups.map(
      (group) => group.settings.find((row) => row.key === key && row.isRecorded)?.value,
    );
    const [value] = values;
    const isChosen = value !== undefined && value !== String(declarationOf(key).standard);
    return isChosen && values.every((each) => each === value) ? { key, value } : [];
  });
  return {
    cluster: clusterNameOf(groups[0]?.report.clusterId ?? ''),
    nameServers: [
      ...new Map(places.map(({ address, region }) => [address, { address, region }])).values(),
    ],
    groups: groups.map(describeGroup),
    settings,
    topics: exportedTopics(groups),
  };
}

export function describeGroup({ name, policy, registered, report }: RunningGroup): FileGroup {
  const { survives, leaderZones: zones = [], standbyLagMaxMessages } = policy;
  const members = report.members.filter(
    ({ nodeId, isStandby }) => isStandby || report.voters.includes(nodeId),
  );
  const shared = sharedAddressOf(registered) ?? '';
  // The file cannot describe a proxy on another port.
  const hasName =
    !shared.startsWith('[') &&
    members.every(({ raftAddress }) =>
      shared.endsWith(`:${portsOfSlot(slotOf(raftAddress)).grpc}`),
    );
  return {
    name,
    line: 0,
    ...(hasName && { sharedName: hostPartOf(shared) }),
    nodes: members.map((member) => {
      const { nodeId, raftAddress, isStandby = false } = member;
      return { nodeId, raftAddress, ...locationOf(member), isStandby, line: 0 };
    }),
    sites: {
      survives,
      commitsInTwo: policy.lifted?.rule ?? policy.commitsInTwo,
      leaders: zones.length === 0 ? undefined : { zones },
      standbyLagMaxMessages,
    },
  };
}

/** Brokers do not report where new machines keep their data, or where the archiver runs, so the former file's line stays. */
export function keptLine(
  before: string | null,
  key: 'data-dir' | 'archiver' | 'key-generation',
): string {
  const line = new RegExp(`^\\uFEFF?(${key}:.*)`, 'm').exec(before ?? '')?.[1];
  return line === undefined ? '' : `${line}\n`;
}
