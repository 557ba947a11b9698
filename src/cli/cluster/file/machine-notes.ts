/** What `cluster apply` says about the machines of a file. None of it is a step. */
import { machineOf } from '../../../base/machine.ts';
import { lossPhrase, shortagePhrase, stoppedByLoss } from '../../../client/machine-risks.ts';
import { slotOf } from '../../../protocol/broker-ports.ts';
import { shellWord } from '../../invocation/command-words.ts';
import { machineHostOf } from '../../production/machines.ts';
import { namesOfSlot } from '../../production/units.ts';
import { type ClusterFile, hostPartOf } from './cluster-file.ts';
import type { Survey } from './survey.ts';

/** Assumes that the cluster matches the file, and that all of its servers are up. */
export function survivalOf({ groups, nameServers }: ClusterFile): string {
  const stopped = new Map(
    stoppedByLoss(
      groups.map(({ name, nodes, sites: { commitsInTwo } }) => ({
        groupId: name,
        voters: nodes.flatMap(({ nodeId, isStandby }) => (isStandby ? [] : nodeId)),
        outgoing: [],
        commitsInTwo: commitsInTwo === 'off' ? undefined : commitsInTwo,
        members: nodes.map((node) => ({ ...node, isLive: true })),
      })),
    ),
  );
  const [only, another] = new Set(nameServers.map(({ address }) => machineOf(address)));
  const routes = another === undefined ? `; without ${only}, it has no name server` : '';
  return lossPhrase(stopped).message + routes;
}

export interface Notes {
  readonly warnings: readonly string[];
  readonly stopLines: readonly string[];
}

export const NO_NOTES: Notes = { warnings: [], stopLines: [] };

/** @param hasUnits the cluster was installed from folders */
export function notesOf(file: ClusterFile, seen: Survey, hasUnits: boolean): Notes {
  return { warnings: warningsOf(file, seen), stopLines: hasUnits ? stopLinesOf(file, seen) : [] };
}

/** A machine's size is known once one of its brokers runs. */
function warningsOf({ groups }: ClusterFile, seen: Survey): readonly string[] {
  const machines = groups.flatMap(({ nodes }) => nodes.map((node) => machineOf(node.raftAddress)));
  const machinesByShortage = new Map<string, string[]>();
  for (const [machine, size] of new Map(seen.groups.flatMap(({ sizes }) => [...sizes]))) {
    const text = shortagePhrase(size, machines.filter((each) => each === machine).length)?.message;
    if (text !== undefined)
      machinesByShortage.set(text, [...(machinesByShortage.get(text) ?? []), machine]);
  }
  const shortages = [...machinesByShortage].map(
    ([text, names]) =>
      `${names.length > 1 ? 'each of' : 'machine'} ${names.sort().join(', ')} is too small: ${text}`,
  );
  const unshared = groups.flatMap(({ name, sharedName }) => {
    const nodes = seen.groups.find((group) => group.name === name)?.registered ?? [];
    const isOther = (grpc: string | null) => sharedName && grpc && hostPartOf(grpc) !== sharedName;
    return nodes.flatMap(({ nodeId, grpc }) => (isOther(grpc) ? (nodeId ?? []) : []));
  });
  const byHand = `${unshared.join(', ')} ran before shared-name was set, and must be given it by hand (docs/operations/groups.md#one-name-in-front-of-the-nodes)`;
  return [...shortages.sort(), ...(unshared.length === 0 ? [] : [byHand])];
}

/** One line for each machine that still runs brokers of retired groups. */
function stopLinesOf({ groups }: ClusterFile, { retired }: Survey): readonly string[] {
  const placeOf = (address: string) => `${machineOf(address)} ${slotOf(address)}`;
  // A node stays registered for a while, and its unit may belong to another by now.
  const used = groups.flatMap(({ nodes }) => nodes.map(({ raftAddress }) => placeOf(raftAddress)));
  const addresses = [...retired.values()]
    .flatMap((nodes) => nodes.map(({ raft }) => raft))
    .filter((address) => !used.includes(placeOf(address)));
  return [...new Set(addresses.map(machineHostOf))].sort().map((host) => {
    const own = addresses.filter((address) => machineHostOf(address) === host);
    const units = own.map((address) => namesOfSlot(slotOf(address)).unit);
    return `ssh ${shellWord(host)} sudo systemctl disable --now ${units.join(' ')}`;
  });
}
