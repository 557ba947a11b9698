/**
 * `mq-raft cluster init`: writes a commented configuration for each founding member. Each broker creates its data
 * directory and identity at its first start.
 */

import { type Command, Option } from 'commander';
import { ACCESS_CHOICES, ACCESS_KEY_FILE } from '../../config/access-settings.ts';
import { hostOf } from '../../config/broker-settings.ts';
import { BROKERS_PER_MACHINE_MAX } from '../../protocol/broker-ports.ts';
import { ACCESS_MODES } from '../../protocol/requests/access.ts';
import { parseGroupId } from '../invocation/broker-group-name.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { type Invocation, parseCount } from '../invocation/invocation.ts';
import { parseList } from '../invocation/lists.ts';
import { nodeIdOf, parseMembers } from '../invocation/members.ts';
import { siteNameOf } from '../invocation/site-name.ts';
import { parseAddresses } from '../invocation/target.ts';
import type { Verb } from '../invocation/verb.ts';
import { jsonLine } from '../output/json.ts';
import { ADMIN_FROM_OPTION, adminSourcesNote, adminSourcesOf } from '../production/admin-from.ts';
import { bootstrapped } from '../production/bootstrap.ts';
import {
  brokerConfigText,
  FIRST_GROUP_ID,
  type Member,
  SEGMENT_SIZE_BYTES,
} from '../production/broker-config.ts';
import { countedGroups } from '../production/counted-groups.ts';

const VOTER_COUNT_MAX = 9;
const FILE_MODE = 0o644;

interface InitOptions {
  readonly voters: string;
  readonly clusterId: string;
  readonly groupId: string;
  readonly groups?: number;
  readonly regions?: string;
  readonly zones?: string;
  readonly namesrv?: string;
  readonly accessMode?: (typeof ACCESS_MODES)[number];
  readonly adminFrom?: string;
  readonly dataDir: string;
  readonly out?: string;
  readonly production?: true;
  readonly allowEven?: true;
  readonly dryRun?: true;
  readonly overwrite?: true;
}

export const initVerb: Verb = {
  name: 'init',
  short: 'init',
  description: 'write a commented configuration for each founder of a new broker group',
  help: `Every founder lists all of them. Later members are not founders: add them with
mq-raft member add.

--production writes a folder for each broker instead, with certificates, the
cluster key and systemd units. Access is enforced and TLS is required.
Without it, choose --access-mode. off is only for a network that you trust.

Examples:
  mq-raft init --production --cluster-id payments --namesrv mq1:9876,mq2:9876 \\
    --voters n1=mq1:10912,n2=mq2:10912,n3=mq3:10912 --groups 4
  mq-raft init --voters n1=10.0.0.1:10912,n2=10.0.0.2:10912,n3=10.0.0.3:10912 \\
    --cluster-id payments --access-mode local-admin --namesrv 10.0.0.1:9876`,
  build: (command, run) =>
    void command
      .requiredOption('--voters <id=host:port,...>', 'the founders')
      .requiredOption('--cluster-id <id>', 'name of the cluster')
      .option('--broker-group, --group-id <id>', 'name of the broker group', FIRST_GROUP_ID)
      .option(
        '--groups <count>',
        'this many broker groups on the same machines (default: 1)',
        parseCount('--groups', 1, BROKERS_PER_MACHINE_MAX),
      )
      .option('--regions <id=name,...>', 'the region of each founder: n1=east,n2=east,...')
      .option('--zones <id=name,...>', 'the zone of each founder: n1=east-1,n2=east-2,...')
      .option('--data-dir <path>', 'where nodes keep their data', '/var/lib/mq-raft')
      .addOption(new Option('--access-mode <mode>', 'who needs credentials').choices(ACCESS_MODES))
      .option(...ADMIN_FROM_OPTION)
      .option('--production', 'a secure cluster: folders, and a line that installs each machine')
      .option(
        '--out <directory>',
        'output directory (default: ., or for --production ./CLUSTER-ID)',
      )
      .option('--allow-even', 'allow an even number of voters')
      .option('--overwrite', 'replace existing files')
      .option('--dry-run', 'list the files, and write nothing')
      .action((_options, self: Command) =>
        run(self, async (invocation) => init(invocation, self.optsWithGlobals<InitOptions>())),
      ),
};

function init(invocation: Invocation, options: InitOptions): CliExit {
  const { environment, output, print, note } = invocation;
  const { files } = environment;
  const voters = votersOf(options);
  nodeIdOf(options.clusterId);
  const namesrv = options.namesrv === undefined ? [] : parseAddresses('--namesrv', options.namesrv);
  const adminFrom = adminSourcesOf(options.adminFrom);
  const { accessMode, clusterId, dataDir, out } = options;
  const regions = sitesOf('--regions', options.regions, voters);
  const zones = sitesOf('--zones', options.zones, voters);
  const located = voters.map((voter) => ({
    ...voter,
    region: regions.get(voter.nodeId),
    zone: zones.get(voter.nodeId),
  }));
  const brokers = groupsOf(options, located).flatMap(({ name: groupId, nodes }) =>
    nodes.map((node) => ({
      ...node,
      clusterId,
      groupId,
      dataDir,
      namesrv,
      keepsUnconsumed: options.production === true,
      origin: { members: nodes, segmentSizeBytes: SEGMENT_SIZE_BYTES },
    })),
  );
  const isDryRun = options.dryRun === true;
  if (options.production === true) {
    if (adminFrom.length > 0 || (accessMode ?? 'enforce') !== 'enforce')
      throw usageError('--production enforces access', 'leave out --access-mode and --admin-from');
    const [directory, mayOverwrite] = [out ?? clusterId, options.overwrite === true];
    return bootstrapped(invocation, { directory, brokers, isDryRun, mayOverwrite });
  }
  if (accessMode === undefined)
    throw usageError('init needs --access-mode, or --production', ACCESS_CHOICES);
  const pathOf = (nodeId: string): string => `${out ?? '.'}/${nodeId}.yaml`;
  const planned = brokers.map(({ nodeId }) => ({ nodeId, path: pathOf(nodeId) }));
  const taken = planned.filter(({ path }) => files.read(path) !== null).map(({ path }) => path);
  if (taken.length > 0 && options.overwrite !== true) {
    throw new CliError({
      exit: CLI_EXIT.refused,
      what: `init: refused, nothing was written`,
      why: `${taken.join(', ')} ${taken.length === 1 ? 'is' : 'are'} already present`,
      todo: 'give another --out, or --overwrite',
    });
  }
  for (const broker of isDryRun ? [] : brokers) {
    const text = brokerConfigText(
      broker,
      `${broker.nodeId}.yaml`,
      accessText(accessMode, adminFrom),
    );
    files.write(pathOf(broker.nodeId), text, FILE_MODE);
  }
  if (output === 'json') print(jsonLine({ kind: 'init', isDryRun, files: planned }));
  else print(planned.map(({ path }) => `${isDryRun ? 'would write ' : ''}${path}\n`).join(''));
  if (isDryRun) return CLI_EXIT.ok;
  note(`\nCopy each file to its machine, then on each:\n  mq-raft-broker --config FILE`);
  if (accessMode !== 'off')
    note(`Put the same cluster key on every broker and name server (docs/access.md).`);
  if (accessMode !== 'enforce') note(adminSourcesNote(adminFrom));
  note(`When all run:  mq-raft status --endpoints ${voters[0]?.raftAddress}`);
  return CLI_EXIT.ok;
}

function groupsOf<Node extends Member>(
  { groupId, groups: count = 1, namesrv }: InitOptions,
  nodes: readonly Node[],
) {
  const groups = countedGroups({ name: groupId, nodes }).slice(0, count);
  if (groups.length < count)
    throw usageError(`--groups: there are ports for only ${groups.length} broker groups`);
  if (count > 1 && namesrv === undefined)
    throw usageError('--groups needs --namesrv', 'broker groups find each other there');
  if (count > 1 && new Set(nodes.map(({ raftAddress }) => hostOf(raftAddress))).size < nodes.length)
    throw usageError(
      '--groups needs a machine for each voter',
      'to try things on one, use `mq-raft dev --groups`',
    );
  for (const group of groups) {
    parseGroupId(group.name);
    for (const { nodeId } of group.nodes) nodeIdOf(nodeId);
  }
  return groups;
}

function votersOf({ voters: text, allowEven }: InitOptions): readonly Member[] {
  const voters = parseMembers('--voters', text);
  if (voters.length > VOTER_COUNT_MAX) {
    throw usageError(
      `--voters names ${voters.length} nodes, a broker group requires 1 to ${VOTER_COUNT_MAX}`,
    );
  }
  if (voters.length % 2 === 0 && allowEven !== true) {
    throw new CliError({
      exit: CLI_EXIT.refused,
      what: `init: ${voters.length} voters`,
      why: 'an even number tolerates no more failures than one voter fewer, and needs a larger quorum',
      todo: 'name an odd number, or give --allow-even',
    });
  }
  return voters;
}

/** By node id. If the flag is given, it must name every founder once. */
function sitesOf(
  flag: string,
  text: string | undefined,
  voters: readonly Member[],
): ReadonlyMap<string, string> {
  if (text === undefined) return new Map();
  const pairs = parseList(flag, text).map((part) => {
    const cut = part.indexOf('=');
    if (cut < 1) throw usageError(`${flag}: '${part}' is not node=name`);
    return [part.slice(0, cut), siteNameOf(flag, part.slice(cut + 1))] as const;
  });
  const sites = new Map(pairs);
  const nodeIds = voters.map(({ nodeId }) => nodeId);
  if (pairs.length === nodeIds.length && nodeIds.every((nodeId) => sites.has(nodeId))) return sites;
  throw usageError(`${flag} must name each founder once`, `name ${nodeIds.join(', ')}`);
}

function accessText(mode: string, adminFrom: readonly string[]): string {
  return `# off is for a trusted network: anybody may send and consume, and nothing stops a program that poses as a broker.
# Elsewhere use enforce or local-admin, with access-key-file (docs/access.md).
access-mode: "${mode}"
${mode === 'off' ? '# ' : ''}access-key-file: ${ACCESS_KEY_FILE}
# Machines that may administer without credentials. Add your operators' networks, such as 10.9.0.0/24.
${adminFrom.length === 0 ? '# admin-from: [brokers]' : `admin-from: ["${adminFrom.join('", "')}"]`}`;
}
