/** Parses the text of a cluster file into its description, or reports all of its mistakes. Here are the rules between values. */

import { BROKER_GROUP_NAME, BROKER_GROUP_NAME_RULE } from '../../../base/broker-group-name.ts';
import {
  mustBe,
  type Parsed,
  type Path,
  type Report,
  readYaml,
} from '../../../config/yaml-schema.ts';
import { BROKER_GROUP_COUNT_MAX } from '../../../protocol/broker-group-count.ts';
import { BROKERS_PER_MACHINE_MAX, portsOfSlot, slotOf } from '../../../protocol/broker-ports.ts';
import { OBSOLETE_SETTING } from '../../../protocol/cluster-settings.ts';
import { NAME_SERVER_COUNT_MAX } from '../../../protocol/name-server-list.ts';
import { type Location, locationOf, type PolicyChange } from '../../../protocol/requests/sites.ts';
import { mapTopicSettings } from '../../../protocol/topic-settings.ts';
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
import {
  CLUSTER_SCHEMA,
  DATA_DIR_RULE,
  FILE_SETTING_KEYS,
  numberUpTo,
  splitAddress,
  WORD,
  WORD_RULE,
  type Written,
  type WrittenGroup,
} from './schema.ts';

const VOTER_COUNT_MAX = 9;
const APART = 'put new broker groups into an entry with another name, such as more-a';

interface Reading extends Report {
  readonly written: Written;
  /** Locations by host, or by host and port. */
  readonly machines: ReadonlyMap<string, Location>;
  /** The lines of the addresses, and names of broker groups, that are used already. */
  readonly taken: Map<string, number>;
  readonly retired: readonly string[];
}

/** @param retired broker groups of the running cluster that a `count` skips */
export function parseClusterFile(
  text: string,
  retired: readonly string[] = [],
): Parsed<ClusterFile> {
  return readYaml(text, CLUSTER_SCHEMA, (written, report) =>
    fileOf({
      ...report,
      written,
      machines: machinesOf(written, report),
      taken: new Map(),
      retired,
    }),
  );
}

function fileOf(reading: Reading): ClusterFile {
  const { written, lineOf } = reading;
  const generation = written['key-generation'];
  const settings = FILE_SETTING_KEYS.flatMap((key) => {
    const value = written.settings?.[key];
    return value === undefined ? [] : { key, value, line: lineOf(['settings', key]) };
  });
  return {
    cluster: written.cluster ?? '',
    dataDir: written['data-dir'] ?? STATE_DIRECTORY,
    groups: allGroupsOf(reading),
    nameServers: nameServersOf(reading),
    settings: settings.sort((a, b) => a.line - b.line),
    ...(written.settings?.[OBSOLETE_SETTING.key] && {
      obsoleteLine: lineOf(['settings', OBSOLETE_SETTING.key]),
    }),
    topics: topicsOf(reading),
    archiver: archiverOf(reading),
    ...(generation && { keyGeneration: { value: generation, line: lineOf(['key-generation']) } }),
  };
}

/** In the order of the file: an object puts keys that are numbers first. */
function inOrder<Value>(
  entries: ReadonlyMap<string, Value> | undefined,
  path: Path,
  { lineOf }: Report,
) {
  return [...(entries ?? [])]
    .map(([name, value]) => ({ name, value, at: [...path, name], line: lineOf([...path, name]) }))
    .sort((a, b) => a.line - b.line);
}

function topicsOf(reading: Reading): ClusterFile['topics'] {
  const topics = inOrder(reading.written.topics, ['topics'], reading).map(({ name, value, at }) => {
    // A leading hyphen would be read as an option of the step's command.
    if (!/^[%|\w][%|\w-]*$/.test(name)) reading.fail(at, `'${name}' is not a topic name`);
    const given = ({ option }: { option: string }) => Reflect.get(value, option);
    return [name, mapTopicSettings('name', { duration: given, switch: given })] as const;
  });
  return new Map(topics);
}

function archiverOf({ written, fail }: Reading): ClusterFile['archiver'] {
  if (written.archiver === undefined) return undefined;
  const [[host, port], url] = [written.archiver, written.settings?.['archive'] ?? ''];
  if (port !== '') fail(['archiver'], 'archiver must be a host without a port');
  // The URL becomes a word of a unit and of a script.
  if (!/^s3:\/\/[\w./-]+$/.test(url) && !isDataDir(url))
    fail(
      ['archiver'],
      `archiver needs the setting archive: s3://BUCKET/PREFIX, or ${DATA_DIR_RULE}`,
    );
  return { host: host.replace(/^\[|\]$/g, ''), url };
}

function machinesOf({ machines }: Written, report: Report): Reading['machines'] {
  const regionsOfZones = new Map<string, string>();
  const all = inOrder(machines, ['machines'], report).map(({ name, value, at }) => {
    const { region, zone } = value;
    if (zone !== undefined && region !== undefined) {
      const first = regionsOfZones.get(zone) ?? region;
      regionsOfZones.set(zone, first);
      const why = 'zones in different regions need different names';
      if (first !== region) report.fail([...at, 'zone'], `zone ${zone} is in ${first} too; ${why}`);
    }
    const address = splitAddress(name) ?? report.fail(at, `${name} is not a host name or address`);
    return [address?.filter((each) => each !== '').join(':') ?? '', locationOf(value)] as const;
  });
  return new Map(all);
}

function placeOf(
  [host, port]: readonly [string, string],
  standardPort: number,
  at: Path,
  reading: Reading,
) {
  const { machines, taken, fail } = reading;
  const address = `${host}:${port || standardPort}`;
  const location = machines.get(address) ?? machines.get(host);
  // If the file lists machines, an unlisted one is probably a typing error.
  const isUnlisted = location === undefined && machines.size > 0;
  if (isUnlisted) fail(at, `${host} is not listed under machines`);
  if (taken.has(address)) {
    const hint =
      standardPort === RAFT_PORT
        ? `; a broker of another group can use ${freeAddress(address, taken)}`
        : '';
    fail(at, `${address} is used in line ${taken.get(address)} too${hint}`);
  }
  taken.set(address, reading.lineOf(at));
  return { address, location, isUnlisted };
}

function freeAddress(address: string, taken: ReadonlyMap<string, number>): string {
  for (let slot = slotOf(address) + 1; ; slot++) {
    const next = `${hostPartOf(address)}:${portsOfSlot(slot).raft}`;
    if (!taken.has(next)) return next;
  }
}

function nameServersOf(reading: Reading): ClusterFile['nameServers'] {
  const items = reading.written['name-servers'] ?? [];
  const wanted = `1 to ${NAME_SERVER_COUNT_MAX} machines, usually two or three`;
  if (items.length === 0 || items.length > NAME_SERVER_COUNT_MAX)
    reading.fail(['name-servers'], `name-servers must list ${wanted}`);
  return items.flatMap((item, index) => {
    const place = item && placeOf(item, NAME_SERVER_PORT, ['name-servers', index], reading);
    return place === undefined
      ? []
      : { address: place.address, region: place.location?.region ?? '' };
  });
}

function allGroupsOf(reading: Reading): readonly FileGroup[] {
  const at = ['broker-groups'];
  const entries = inOrder(reading.written['broker-groups'], at, reading);
  if (entries.length === 0) reading.fail(at, 'broker-groups must name at least one');
  const count = entries.reduce(
    (sum, { value }) => sum + (numberUpTo(BROKERS_PER_MACHINE_MAX, value.count) ?? 1),
    reading.retired.length,
  );
  if (count <= BROKER_GROUP_COUNT_MAX)
    return entries.flatMap(({ name, value }) => groupsOf(name, value, reading));
  const limit = `including retired ones, a cluster can have at most ${BROKER_GROUP_COUNT_MAX}`;
  return reading.fail(at, `that makes ${count} broker groups; ${limit}`) ?? [];
}

function groupsOf(name: string, group: WrittenGroup, reading: Reading): readonly FileGroup[] {
  const { taken, fail } = reading;
  const { voters, 'shared-name': sharedName } = group;
  const at = ['broker-groups', name];
  const line = reading.lineOf(at);
  if (name === 'count' && voters === undefined)
    reading.explain(at, 'count belongs under the first broker group, beside its voters');
  if (voters === undefined) return [];
  if (!BROKER_GROUP_NAME.test(name))
    fail(at, `the name of a broker group must be ${BROKER_GROUP_NAME_RULE}`);
  const rule = `a broker group requires 1 to ${VOTER_COUNT_MAX}, usually 3 or 5`;
  if (voters.size === 0 || voters.size > VOTER_COUNT_MAX)
    fail(at, `${name} has ${voters.size} voters; ${rule}`);
  const first = {
    name,
    line,
    nodes: nodesOf(name, group, reading),
    sites: { ...sitesOf(reading.written.sites), ...sitesOf(group.sites) },
    ...(sharedName && { sharedName }),
  };
  if (!taken.has(name)) taken.set(name, line);
  else
    fail(at, `${name} is one of the broker groups that line ${taken.get(name)} counts; ${APART}`);
  const groups = [first, ...furtherGroups(group.count, first, reading)];
  if (sharedName !== undefined) checkSharedName([...at, 'shared-name'], groups, reading);
  return groups;
}

function nodesOf(name: string, group: WrittenGroup, reading: Reading): readonly FileNode[] {
  const { fail } = reading;
  return (['voters', 'standbys'] as const).flatMap((role) =>
    inOrder(group[role], ['broker-groups', name, role], reading).flatMap(
      ({ name: nodeId, value, at, line }) => {
        if (!WORD.test(nodeId)) fail(at, `a node id must be ${WORD_RULE}`);
        if (value === undefined) return [];
        const { address, location, isUnlisted } = placeOf(value, RAFT_PORT, at, reading);
        const isStandby = role === 'standbys';
        if (isStandby && group.voters?.has(nodeId)) fail(at, `${nodeId} is a voter of ${name} too`);
        if (isStandby && location?.region === undefined && !isUnlisted)
          fail(at, `standby ${nodeId} needs a region: give its machine one under machines`);
        return { nodeId, raftAddress: address, ...location, isStandby, line };
      },
    ),
  );
}

/** A client that dials the name and a group's port must find that group on every machine. */
function checkSharedName(
  at: Path,
  groups: readonly FileGroup[],
  { fail, lineOf, taken }: Reading,
): undefined {
  for (const { name, nodes, sharedName } of groups) {
    const [slot = 1, another] = new Set(nodes.map(({ raftAddress }) => slotOf(raftAddress)));
    const address = `${sharedName}:${portsOfSlot(slot).grpc}`;
    if (another !== undefined)
      return fail(at, `shared-name needs the same port on all nodes of ${name}`);
    if (taken.has(address))
      return fail(
        at,
        `${address} is used in line ${taken.get(address)} too; other machines need another name`,
      );
    taken.set(address, lineOf(at));
  }
  return undefined;
}

/** Reports only the first mistake, because the groups after it would repeat it. */
function furtherGroups(given: unknown, first: FileGroup, reading: Reading): readonly FileGroup[] {
  if (given === undefined) return [];
  const { taken } = reading;
  const at = ['broker-groups', first.name, 'count'];
  const refuse = (what: string) => reading.fail(at, `count ${what}`) ?? [];
  const all = countedGroups(first, reading.retired);
  const count = numberUpTo(all.length, given);
  if (count === undefined)
    return refuse(mustBe(`a number of broker groups from 1 to ${all.length}`, given));
  const groups = all.slice(1, count).map((group) => ({ ...group, isDerived: true }));
  for (const { name, nodes } of groups) {
    if (!BROKER_GROUP_NAME.test(name) || nodes.some(({ nodeId }) => !WORD.test(nodeId)))
      return refuse(`gives ${name} a name or node id of more than 64 characters`);
    for (const key of [name, ...nodes.map(({ raftAddress }) => raftAddress)]) {
      const hint = key === name ? `; ${APART}` : '';
      if (taken.has(key))
        return refuse(`needs ${key}, which line ${taken.get(key)} uses too${hint}`);
      taken.set(key, reading.lineOf(at));
    }
  }
  return groups;
}

function sitesOf(sites: Written['sites'] = {}): PolicyChange {
  const { survives, 'commit-in-two': commitsInTwo, 'standby-lag-max': lagMax } = sites;
  const zones = sites['leader-zones']?.flatMap((zone) => zone ?? []);
  return {
    ...(survives && { survives }),
    ...(commitsInTwo && { commitsInTwo }),
    ...(zones && { leaders: { zones: zones.join() === 'off' ? [] : zones } }),
    ...(lagMax !== undefined && { standbyLagMaxMessages: lagMax }),
  };
}
