/** Compares a cluster file with what runs. Each difference becomes an ordinary command, which has its own checks. */

import { clusterNameOf } from '../../../base/cluster-name.ts';
import { SERVED_LEVEL_MIN } from '../../../protocol/level-of.ts';
import {
  type NameServerPlace,
  nameServerListText,
  regionsOfNameServer,
} from '../../../protocol/name-server-list.ts';
import { ARCHIVE_LAG_MS_MAX } from '../../../protocol/requests/archive.ts';
import type { ClusterFile, FileGroup } from './cluster-file.ts';
import { countedFormOf, retirementText } from './leaving-groups.ts';
import { addStep, type Changes, compareGroup, type Step, sitesSteps } from './member-steps.ts';
import type { RunningGroup, Survey } from './survey.ts';
import { topicSteps } from './topics.ts';

export interface Drift extends Changes {
  /** Broker groups of the file that do not serve. */
  readonly absent: readonly FileGroup[];
  /** The name servers of the file, and those that are kept. */
  readonly nameServers: readonly NameServerPlace[];
  /** Name servers that do not answer, and that not every broker knows. */
  readonly newNameServers: readonly string[];
  /** Set while no archiver reports to any broker group. */
  readonly newArchiver?: ClusterFile['archiver'];
}

/** @param founding broker groups that are new. They serve once they have their feature level and the catalogue */
export function driftOf(
  file: ClusterFile,
  survey: Survey,
  founding: readonly string[],
  prunes: boolean,
  retires = true,
): Drift {
  const changes: Changes = { steps: [], joining: [], kept: [], problems: [] };
  const serving = survey.groups.filter(
    ({ name, report, hasJoined }) =>
      !founding.includes(name) || (hasJoined && report.featureLevel >= SERVED_LEVEL_MIN),
  );
  const other = survey.groups.find(
    ({ report }) => clusterNameOf(report.clusterId) !== file.cluster,
  );
  if (other !== undefined) {
    const what = `the name servers belong to cluster ${other.report.clusterId}, not ${file.cluster}`;
    return {
      ...changes,
      problems: [{ line: 1, what }],
      absent: [],
      nameServers: [],
      newNameServers: [],
    };
  }
  const absent = file.groups.filter(({ name }) => serving.every((each) => each.name !== name));
  const names = absent.map(({ name }) => name).join(', ');
  const awaitsGroups = absent.length === 0 ? null : `${names} to serve`;
  const servers = compareNameServers(file, survey, { prunes, awaitsGroups }, changes);
  for (const group of file.groups) {
    const running = serving.find(({ name }) => name === group.name);
    if (running?.isLeaving && group.isDerived) changes.steps.push(cancellationOf(group));
    if (running !== undefined) compareGroup(group, running, prunes, changes);
    else if (founding.includes(group.name)) {
      const standbys = group.nodes.filter(({ isStandby }) => isStandby);
      const awaits = `${group.name} to serve`;
      changes.steps.push(
        ...standbys.map((node) => addStep(group.name, node, awaits)),
        ...sitesSteps(group, {}, awaits),
      );
    }
  }
  for (const { key, value } of file.settings) {
    const isSet = ({ settings }: RunningGroup) =>
      settings.some((row) => row.key === key && row.value === value && row.isRecorded);
    const words = ['cluster', 'settings', 'set', key, value];
    if (!serving.every(isSet)) changes.steps.push({ words, awaits: awaitsGroups, kind: 'setting' });
  }
  changes.steps.push(...topicSteps(file.topics, serving, awaitsGroups));
  compareOmitted(file, survey, { prunes, retires, awaitsGroups }, changes);
  const isArchived = ({ archive }: RunningGroup) =>
    archive !== undefined &&
    archive.url === file.archiver?.url &&
    archive.isBegun &&
    archive.silentMs <= ARCHIVE_LAG_MS_MAX;
  // A running archiver finds a new broker group by itself.
  return {
    ...changes,
    ...servers,
    absent,
    newArchiver: serving.some(isArchived) ? undefined : file.archiver,
  };
}

interface Pruning {
  readonly prunes: boolean;
  readonly retires: boolean;
  readonly awaitsGroups: string | null;
}

/** The broker groups that the file no longer has. */
function compareOmitted(
  file: ClusterFile,
  survey: Survey,
  { prunes, retires, awaitsGroups }: Pruning,
  changes: Changes,
): void {
  const known = [...survey.groups.map(({ name }) => name), ...survey.silent.keys()];
  const leaving = known.filter((each) => file.groups.every((group) => group.name !== each));
  // Repairs come before all retirements.
  for (const running of prunes ? survey.groups.filter(({ name }) => leaving.includes(name)) : []) {
    const counted = countedFormOf(file, running);
    if (counted !== undefined) compareGroup(counted, running, prunes, changes);
  }
  for (const name of leaving) {
    const running = survey.groups.find((group) => group.name === name);
    // A broker group cannot begin to retire while another one's topics move to it.
    const awaits =
      awaitsGroups ??
      (changes.steps.length + changes.joining.length === 0 ? null : 'the steps before');
    const [words, remark] = [['cluster', 'retire', name], retirementText(running)];
    if (!prunes) changes.kept.push(`broker group ${name}`);
    else if (retires) changes.steps.push({ words, awaits, kind: 'retirement', remark });
  }
}

/** A count skips a retired group, so it would found another one as soon as this one has left. */
function cancellationOf({ name }: FileGroup): Step {
  const words = ['cluster', 'retire', name, '--cancel'];
  return { words, awaits: null, kind: 'cancellation', remark: 'the count includes it' };
}

function compareNameServers(
  file: ClusterFile,
  { groups, nameServers: asked }: Survey,
  { prunes, awaitsGroups }: { readonly prunes: boolean; readonly awaitsGroups: string | null },
  changes: Changes,
): Pick<Drift, 'nameServers' | 'newNameServers'> {
  const lists = groups.flatMap(({ nameServers }) => nameServers);
  const has = (list: readonly NameServerPlace[], address: string) =>
    list.some((at) => at.address === address);
  const extras = new Map(
    lists
      .flat()
      .flatMap(({ address, region }) =>
        has(file.nameServers, address) ? [] : [[address, { address, region }]],
      ),
  );
  if (!prunes) changes.kept.push(...[...extras.keys()].map((address) => `name server ${address}`));
  const places = [...file.nameServers, ...(prunes ? [] : extras.values())];
  const members = [
    ...groups.map(({ report }) => report.members),
    ...file.groups
      .filter(({ name }) => groups.every((each) => each.name !== name))
      .map(({ nodes }) => nodes),
  ];
  const isKnownIn = (list: readonly NameServerPlace[], { address, region }: NameServerPlace) =>
    list.some(
      (at) =>
        at.address === address &&
        // A broker group knows the machines of its own members only.
        (region === '' || members.every((all) => regionsOfNameServer(at, all).includes(region))),
    );
  const isSame = (list: readonly NameServerPlace[]) =>
    list.length === places.length && places.every((place) => isKnownIn(list, place));
  const answers = (address: string) =>
    asked.some((each) => each.address === address && each.isReachable);
  const isUsed = (address: string) =>
    groups.length > 0 && lists.every((list) => has(list, address));
  const newNameServers = file.nameServers
    .map(({ address }) => address)
    .filter((at) => !answers(at) && !isUsed(at));
  if (!lists.every(isSame)) {
    const words = [
      'cluster',
      'settings',
      'set',
      'name-servers',
      nameServerListText({ cluster: file.cluster, places }),
    ];
    // Nobody could find brokers that register only with name servers that are not running.
    const silent = file.nameServers.some(({ address }) => answers(address))
      ? newNameServers
      : file.nameServers.map(({ address }) => address);
    const awaits = silent.length > 0 ? `name server ${silent.join(', ')}` : awaitsGroups;
    changes.steps.push({ words, awaits, kind: 'setting' });
  }
  return { nameServers: places, newNameServers };
}
