/** The text of a cluster file, as `cluster export` writes it. */
import { loadYaml, parseYaml } from '../../../config/yaml-file.ts';
import {
  isLocated,
  type Location,
  locationOf,
  type PolicyChange,
} from '../../../protocol/requests/sites.ts';
import { countedGroups } from '../../production/counted-groups.ts';
import { STATE_DIRECTORY } from '../../production/units.ts';
import {
  type ClusterFile,
  type FileGroup,
  hostPartOf,
  NAME_SERVER_PORT,
  RAFT_PORT,
} from './cluster-file.ts';
import { topicsValue } from './topics.ts';

const HEAD = `# Edit this file, then run: mq-raft cluster apply FILE (docs/operations/cluster-file.md)\n`;
const NO_DATA_DIR = `# data-dir: ${STATE_DIRECTORY}\n`;

/** @param dataDirLine empty if it is not known */
export function clusterFileText(
  file: Omit<ClusterFile, 'dataDir'>,
  dataDirLine = '',
  retired: readonly string[] = [],
): string {
  const { Document, isCollection, visit } = loadYaml();
  const machines = machinesOf(file);
  const document = new Document(
    {
      cluster: file.cluster,
      ...([...machines.values()].some(isLocated) && { machines }),
      'name-servers': file.nameServers.map(({ address }) =>
        shortAddress(address, NAME_SERVER_PORT),
      ),
      'broker-groups': groupsValue(file.groups, retired),
      ...(file.settings.length > 0 && {
        settings: new Map(file.settings.map(({ key, value }) => [key, value])),
      }),
      ...(file.topics.size > 0 && { topics: topicsValue(file.topics) }),
    },
    { schema: 'failsafe', aliasDuplicateObjects: false },
  );
  visit(document, {
    Pair: (_, { value }, path) => {
      const isLocation = isCollection(value) && path.at(-1) === document.get('machines', true);
      if (isLocation) value.flow = true;
    },
  });
  return HEAD + (dataDirLine || NO_DATA_DIR) + document.toString({ lineWidth: 0 });
}

/** The text of a valid file, with further broker groups as they run. */
export function withGroups(text: string, groups: readonly FileGroup[]): string {
  if (groups.length === 0) return text;
  const { document } = parseYaml(text, 'failsafe');
  const put = (path: readonly string[], value: object) =>
    document.setIn(path, document.createNode(value));
  for (const group of groups) {
    // The file's own rules would apply in place of those that the group lacks.
    const off = {
      survives: 'off',
      'leader-zones': [],
      'commit-in-two': 'off',
      'standby-lag-max': 'off',
    };
    const sites = document.has('sites') && { sites: { ...off, ...sitesValue(group.sites) } };
    put(['broker-groups', group.name], { ...groupValue(group), ...sites });
  }
  const hasMachines = loadYaml().isMap(document.get('machines'));
  for (const [host, location] of hasMachines ? machinesOf({ groups, nameServers: [] }) : [])
    if (!document.hasIn(['machines', host])) put(['machines', host], location);
  return document.toString({ lineWidth: 0 });
}

function shortAddress(address: string, port: number): string {
  return address.endsWith(`:${port}`) ? hostPartOf(address) : address;
}

/** Lists the machines by host. Servers that share a host but not their location are listed with their ports. */
function machinesOf({ groups, nameServers }: Pick<ClusterFile, 'groups' | 'nameServers'>) {
  const machines = new Map<string, Location>();
  const put = (address: string, at: Location, fits: (known: Location) => boolean): void => {
    const known = machines.get(hostPartOf(address));
    if (known === undefined) machines.set(hostPartOf(address), at);
    else if (!fits(known)) machines.set(address, at);
  };
  for (const node of groups.flatMap(({ nodes }) => nodes)) {
    const { raftAddress, region, zone } = node;
    put(raftAddress, locationOf(node), (known) => known.region === region && known.zone === zone);
  }
  for (const { address, region } of nameServers)
    put(address, locationOf({ region }), (known) => region === '' || known.region === region);
  return machines;
}

/** A group that a `count` of an earlier one derives gets no entry. */
function groupsValue(
  groups: readonly FileGroup[],
  retired: readonly string[],
): ReadonlyMap<string, object> {
  const left = new Map(groups.map((group) => [group.name, group]));
  const entries = new Map<string, object>();
  for (const first of left.values()) {
    let count = 0;
    for (const derived of countedGroups(first, retired)) {
      const group = left.get(derived.name);
      if (group === undefined || !isSameGroup(group, derived)) break;
      left.delete(group.name);
      count++;
    }
    entries.set(first.name, { ...(count > 1 && { count: String(count) }), ...groupValue(first) });
  }
  return entries;
}

function isSameGroup(one: FileGroup, other: FileGroup): boolean {
  const textOf = ({ nodes, sites, sharedName }: FileGroup) =>
    JSON.stringify([
      nodes.map((at) => [at.nodeId, at.raftAddress, at.isStandby, at.region, at.zone]).sort(),
      sitesValue(sites),
      sharedName,
    ]);
  return textOf(one) === textOf(other);
}

function groupValue({ nodes, sites, sharedName }: FileGroup): object {
  const nodesOf = (isStandby: boolean) =>
    new Map(
      nodes
        .filter((node) => node.isStandby === isStandby)
        .map(({ nodeId, raftAddress }) => [nodeId, shortAddress(raftAddress, RAFT_PORT)]),
    );
  const [standbys, rules] = [nodesOf(true), sitesValue(sites)];
  return {
    voters: nodesOf(false),
    ...(sharedName && { 'shared-name': sharedName }),
    ...(standbys.size > 0 && { standbys }),
    ...(Object.keys(rules).length > 0 && { sites: rules }),
  };
}

function sitesValue({
  survives,
  leaders,
  commitsInTwo,
  standbyLagMaxMessages: lagMax,
}: PolicyChange) {
  return {
    ...(survives && { survives }),
    ...(leaders && { 'leader-zones': leaders.zones }),
    ...(commitsInTwo && { 'commit-in-two': commitsInTwo }),
    ...(lagMax !== undefined && { 'standby-lag-max': String(lagMax) }),
  };
}
