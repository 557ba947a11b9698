/** Parses the text of a cluster file into its description, or reports all of its mistakes. */

import { BROKER_GROUP_NAME, BROKER_GROUP_NAME_RULE } from '../../../base/broker-group-name.ts';
import { PORT_MAX } from '../../../base/port.ts';
import { parseNumber } from '../../../base/quantities.ts';
import { settingValueOf } from '../../../config/cluster-settings.ts';
import { type LineProblem, parseYaml } from '../../../config/yaml-file.ts';
import { portsOfSlot, slotOf } from '../../../protocol/broker-ports.ts';
import { declarationOf, SETTING_KEYS, valueProblem } from '../../../protocol/cluster-settings.ts';
import { NAME_SERVER_COUNT_MAX } from '../../../protocol/name-server-list.ts';
import {
  FAILURE_DOMAINS,
  type Location,
  locationOf,
  type PolicyChange,
  SITE_KINDS,
} from '../../../protocol/requests/sites.ts';
import { ipOf } from '../../../protocol/security/address-range.ts';
import { KEY_GENERATION_MAX } from '../../../protocol/security/key-file.ts';
import { isDataDir } from '../../production/bootstrap.ts';
import { countedGroups } from '../../production/counted-groups.ts';
import { STATE_DIRECTORY } from '../../production/units.ts';
import {
  type ClusterFile,
  type FileGroup,
  type FileNode,
  hostPartOf,
  NAME_SERVER_PORT,
  RAFT_PORT,
} from './cluster-file.ts';
import { Part } from './file-reader.ts';
import { parseTopics } from './topics.ts';

/** This limit is far above the file size of the largest cluster. */
const SIZE_CHARACTERS_MAX = 256 * 1024;
const VOTER_COUNT_MAX = 9;
const WORD_RULE = '1 to 64 of A-Z a-z 0-9 _ -';
const APART = 'put new broker groups into an entry with another name, such as more-a';
const KEYS = [
  'cluster',
  'data-dir',
  'machines',
  'name-servers',
  'broker-groups',
  'sites',
  'settings',
  'topics',
  'archiver',
  'key-generation',
] as const;

/** Locations by host, or by host and port. */
type Machines = ReadonlyMap<string, Location>;

export type Parsed = { readonly file: ClusterFile } | { readonly problems: readonly LineProblem[] };

/** @param retired broker groups of the running cluster that a `count` skips */
export function parseClusterFile(text: string, retired: readonly string[] = []): Parsed {
  if (text.length > SIZE_CHARACTERS_MAX)
    return { problems: [{ line: 1, what: `it has more than ${SIZE_CHARACTERS_MAX} characters` }] };
  const yaml = parseYaml(text, 'failsafe');
  const problems = [...yaml.errors];
  const top = { name: 'the file', line: 1, value: yaml.value, node: yaml.document.contents };
  const file = problems.length > 0 ? null : fileOf(new Part(yaml, problems, top), retired);
  if (file !== null && problems.length === 0) return { file };
  return { problems: [...problems, ...yaml.suspects].sort((a, b) => a.line - b.line) };
}

function fileOf(top: Part, retired: readonly string[]): ClusterFile {
  const parts = top.fields(KEYS);
  const machines = machinesOf(parts.machines);
  const sites = sitesOf(parts.sites);
  const taken = new Map<string, number>();
  const groups = parts['broker-groups']
    .entries('broker-a: { count: 4, voters: ... }')
    .flatMap((part) => groupsOf(part, { machines, sites, taken, retired }));
  if (groups.length === 0) parts['broker-groups'].fail('broker-groups must name at least one');
  const dataDir = optional(parts['data-dir'], DATA_DIR_RULE, (at) =>
    isDataDir(at) ? at : undefined,
  );
  const settings = settingsOf(parts.settings);
  return {
    cluster: parts.cluster.as(`a name of ${WORD_RULE}`, wordOf) ?? '',
    dataDir: dataDir ?? STATE_DIRECTORY,
    nameServers: nameServersOf(parts['name-servers'], machines, taken),
    groups,
    settings,
    topics: parseTopics(parts.topics),
    archiver: archiverOf(parts.archiver, settings),
    ...keyGenerationOf(parts['key-generation']),
  };
}

function keyGenerationOf(part: Part): Pick<ClusterFile, 'keyGeneration'> {
  const value = optional(part, `a number from 1 to ${KEY_GENERATION_MAX}`, (text) =>
    /^[1-9]\d*$/.test(text) && Number(text) <= KEY_GENERATION_MAX ? Number(text) : undefined,
  );
  return value === undefined ? {} : { keyGeneration: { value, line: part.line } };
}

function archiverOf(part: Part, settings: ClusterFile['settings']): ClusterFile['archiver'] {
  const [host, port] = optional(part, 'a machine', splitAddress) ?? [];
  if (host === undefined) return undefined;
  const url = settings.find(({ key }) => key === 'archive')?.value ?? '';
  if (port !== '') part.fail('archiver must be a host without a port');
  // The URL becomes a word of a unit and of a script.
  if (!/^s3:\/\/[\w./-]+$/.test(url) && !isDataDir(url))
    part.fail(`archiver needs the setting archive: s3://BUCKET/PREFIX, or ${DATA_DIR_RULE}`);
  return { host: host.replace(/^\[|\]$/g, ''), url };
}

const DATA_DIR_RULE =
  'an absolute path of A-Z a-z 0-9 _ . - outside of home and temporary directories';

function optional<T>(part: Part, wanted: string, parse: (text: string) => T | undefined) {
  return part.isGiven ? part.as(wanted, parse) : undefined;
}

function wordOf(text: string): string | undefined {
  return /^[\w-]{1,64}$/.test(text) ? text : undefined;
}

function oneOf<const Word extends string>(part: Part, words: readonly Word[]): Word | undefined {
  return optional(part, words.join(' or '), (text) => words.find((word) => word === text));
}

/** @returns host and port, where the port may be empty */
function splitAddress(text: string): readonly [string, string] | undefined {
  const [, host = '', port = ''] =
    /^(\[.*\]|[^:]*)(?::(\d{1,5}))?$/.exec(isIPv6(text) ? `[${text}]` : text) ?? [];
  const isHost = host.startsWith('[') ? isIPv6(host.slice(1, -1)) : /^\w[\w.-]{0,252}$/.test(host);
  const isPort = port === '' || (Number(port) >= 1 && Number(port) <= PORT_MAX);
  return isHost && isPort ? [host, port] : undefined;
}

function machinesOf(part: Part): Machines {
  const regionsOfZones = new Map<string, string>();
  const all = part.entries('10.0.0.1: { region: east, zone: east-1 }').map((machine) => {
    const { region, zone } = machine.fields(['region', 'zone']);
    const at = locationOf({
      region: optional(region, WORD_RULE, wordOf),
      zone: optional(zone, WORD_RULE, wordOf),
    });
    if (at.zone !== undefined && at.region !== undefined) {
      const first = regionsOfZones.get(at.zone) ?? at.region;
      regionsOfZones.set(at.zone, first);
      if (first !== at.region)
        zone.fail(
          `zone ${at.zone} is in ${first} too; zones in different regions need different names`,
        );
    }
    const address =
      splitAddress(machine.name) ?? machine.fail(`${machine.name} is not a host name or address`);
    return [address?.filter((each) => each !== '').join(':') ?? '', at] as const;
  });
  return new Map(all);
}

/** @param taken the lines of the addresses, and names of broker groups, that are used already */
function placeOf(part: Part, port: number, machines: Machines, taken: Map<string, number>) {
  const split = part.as('a machine, as host or host:port', splitAddress);
  if (split === undefined) return undefined;
  const address = `${split[0]}:${split[1] || port}`;
  const location = machines.get(address) ?? machines.get(split[0]);
  // If the file lists machines, an unlisted one is probably a typing error.
  if (location === undefined && machines.size > 0)
    part.fail(`${hostPartOf(address)} is not listed under machines`);
  if (taken.has(address))
    part.fail(
      `${address} is used in line ${taken.get(address)} too${port === RAFT_PORT ? `; a broker of another group can use ${freeAddress(address, taken)}` : ''}`,
    );
  taken.set(address, part.line);
  return { address, location };
}

function freeAddress(address: string, taken: ReadonlyMap<string, number>): string {
  for (let slot = slotOf(address) + 1; ; slot++) {
    const next = `${hostPartOf(address)}:${portsOfSlot(slot).raft}`;
    if (!taken.has(next)) return next;
  }
}

function nameServersOf(part: Part, machines: Machines, taken: Map<string, number>) {
  const items = part.items();
  if (items.length === 0 || items.length > NAME_SERVER_COUNT_MAX)
    part.fail(
      `name-servers must list 1 to ${NAME_SERVER_COUNT_MAX} machines, usually two or three`,
    );
  return items
    .flatMap((item) => placeOf(item, NAME_SERVER_PORT, machines, taken) ?? [])
    .map(({ address, location }) => ({ address, region: location?.region ?? '' }));
}

interface Surroundings {
  readonly machines: Machines;
  readonly sites: PolicyChange;
  readonly taken: Map<string, number>;
  readonly retired: readonly string[];
}

function groupsOf(part: Part, around: Surroundings): readonly FileGroup[] {
  const { machines, sites, taken } = around;
  const { name, line } = part;
  if (name === 'count' && part.isText)
    return part.fail('count belongs under the first broker group, beside its voters') ?? [];
  if (!BROKER_GROUP_NAME.test(name))
    part.fail(`the name of a broker group must be ${BROKER_GROUP_NAME_RULE}`);
  const fields = part.fields(['voters', 'count', 'standbys', 'sites', 'shared-name']);
  const voters = fields.voters.entries('n1: 10.0.0.1');
  const nodesOf = (parts: readonly Part[], isStandby: boolean) =>
    parts.flatMap((node): FileNode | [] => {
      if (wordOf(node.name) === undefined) node.fail(`a node id must be ${WORD_RULE}`);
      const place = placeOf(node, RAFT_PORT, machines, taken);
      if (place === undefined) return [];
      if (isStandby && voters.some((voter) => voter.name === node.name))
        node.fail(`${node.name} is a voter of ${name} too`);
      const isUnlisted = place.location === undefined && machines.size > 0;
      if (isStandby && place.location?.region === undefined && !isUnlisted)
        node.fail(`standby ${node.name} needs a region: give its machine one under machines`);
      return {
        nodeId: node.name,
        raftAddress: place.address,
        ...place.location,
        isStandby,
        line: node.line,
      };
    });
  if (voters.length === 0 || voters.length > VOTER_COUNT_MAX)
    part.fail(
      `${name} has ${voters.length} voters; a broker group requires 1 to ${VOTER_COUNT_MAX}, usually 3 or 5`,
    );
  const nodes = [
    ...nodesOf(voters, false),
    ...nodesOf(fields.standbys.entries('s1: 10.1.0.1'), true),
  ];
  const sharedName = optional(fields['shared-name'], 'a host name without a port', (text) =>
    /^[a-z0-9][a-z0-9.-]{0,252}$/i.test(text) ? text : undefined,
  );
  const first = {
    name,
    line,
    nodes,
    sites: { ...sites, ...sitesOf(fields.sites) },
    ...(sharedName && { sharedName }),
  };
  if (!taken.has(name)) taken.set(name, line);
  else
    part.fail(`${name} is one of the broker groups that line ${taken.get(name)} counts; ${APART}`);
  const groups = [first, ...furtherGroups(fields.count, first, around)];
  if (sharedName !== undefined) checkSharedName(fields['shared-name'], groups, taken);
  return groups;
}

/** A client that dials the name and a group's port must find that group on every machine. */
function checkSharedName(
  part: Part,
  groups: readonly FileGroup[],
  taken: Map<string, number>,
): undefined {
  for (const { name, nodes, sharedName } of groups) {
    const [slot = 1, another] = new Set(nodes.map(({ raftAddress }) => slotOf(raftAddress)));
    const address = `${sharedName}:${portsOfSlot(slot).grpc}`;
    if (another !== undefined)
      return part.fail(`shared-name needs the same port on all nodes of ${name}`);
    if (taken.has(address))
      return part.fail(
        `${address} is used in line ${taken.get(address)} too; other machines need another name`,
      );
    taken.set(address, part.line);
  }
  return undefined;
}

/** Reports only the first mistake, because the groups after it would repeat it. */
function furtherGroups(part: Part, first: FileGroup, { taken, retired }: Surroundings) {
  const all = countedGroups(first, retired);
  const countMax = all.length;
  const count = optional(part, `a number of broker groups from 1 to ${countMax}`, (text) =>
    /^[1-9]\d*$/.test(text) && Number(text) <= countMax ? Number(text) : undefined,
  );
  const groups = all.slice(1, count ?? 1).map((group) => ({ ...group, isDerived: true }));
  for (const { name, nodes } of groups) {
    if (!BROKER_GROUP_NAME.test(name) || nodes.some(({ nodeId }) => !wordOf(nodeId)))
      return part.fail(`count gives ${name} a name or node id of more than 64 characters`) ?? [];
    for (const key of [name, ...nodes.map(({ raftAddress }) => raftAddress)]) {
      if (taken.has(key))
        return (
          part.fail(
            `count needs ${key}, which line ${taken.get(key)} uses too${key === name ? `; ${APART}` : ''}`,
          ) ?? []
        );
      taken.set(key, part.line);
    }
  }
  return groups;
}

function sitesOf(part: Part): PolicyChange {
  const fields = part.fields(['survives', 'leader-zones', 'commit-in-two', 'standby-lag-max']);
  const survives = oneOf(fields.survives, [...FAILURE_DOMAINS, 'off']);
  const commitsInTwo = oneOf(fields['commit-in-two'], [...SITE_KINDS, 'off']);
  const zones = fields['leader-zones'].items().flatMap((zone) => zone.as(WORD_RULE, wordOf) ?? []);
  const lagMax = optional(fields['standby-lag-max'], 'a number of messages, or off', (text) =>
    text === 'off' ? 0 : parseNumber(text) || undefined,
  );
  return {
    ...(survives && { survives }),
    ...(commitsInTwo && { commitsInTwo }),
    ...(fields['leader-zones'].isGiven && {
      leaders: { zones: zones.join() === 'off' ? [] : zones },
    }),
    ...(lagMax !== undefined && { standbyLagMaxMessages: lagMax }),
  };
}

/** Omits `name-servers`, for which the file has a key of its own. */
export const FILE_SETTING_KEYS = SETTING_KEYS.filter((key) => key !== 'name-servers');

function settingsOf(part: Part): ClusterFile['settings'] {
  return part.entries('retention-hours: 168').flatMap((setting) => {
    const key = setting.requireAmong(FILE_SETTING_KEYS, 'a setting of the cluster');
    if (key === undefined) return [];
    const example = `for example ${declarationOf(key).example}`;
    const text = setting.as(`one value, ${example}`, (given) => given);
    if (text === undefined) return [];
    const value = settingValueOf(key, text);
    const problem = valueProblem(key, value);
    if (problem === null) return { key, value: String(value), line: setting.line };
    return setting.fail(`${key} ${problem}, ${example}`) ?? [];
  });
}

function isIPv6(text: string): boolean {
  return text.includes(':') && !text.startsWith('[') && ipOf(text) !== null;
}
