/** The servers of a cluster file that belong to the cluster and are down. No step of `apply` can bring them back. */
import { machineOf } from '../../../base/machine.ts';
import { ARCHIVE_LAG_MS_MAX } from '../../../protocol/requests/archive.ts';
import type { ClusterFile } from './cluster-file.ts';
import type { Drift } from './drift.ts';
import type { Survey } from './survey.ts';

export interface Outage {
  readonly role: 'voter' | 'standby' | 'nameServer' | 'archiver';
  readonly what: string;
  /** Absent for the archiver. */
  readonly server?: { readonly name: string; readonly machine: string };
}

export function outagesOf(
  file: ClusterFile,
  seen: Survey,
  drift: Drift,
  prunes: boolean,
): readonly Outage[] {
  const nodes = seen.groups.flatMap(({ name, report }) => {
    const listed = file.groups.find((group) => group.name === name)?.nodes ?? [];
    return report.members
      .filter(
        ({ isLive, isJoining, role, isStandby }) =>
          isLive === false && !isJoining && (role !== 'learner' || isStandby),
      )
      .filter(({ nodeId }) => !prunes || listed.some((node) => node.nodeId === nodeId))
      .map(({ nodeId, raftAddress, isStandby }): Outage => {
        const role = isStandby ? 'standby' : 'voter';
        const what = `${role} ${nodeId} of ${name} at ${raftAddress} does not answer`;
        return { role, what, server: { name: nodeId, machine: machineOf(raftAddress) } };
      });
  });
  const nameServers = seen.nameServers
    .filter(({ address, isReachable }) => !isReachable && !drift.newNameServers.includes(address))
    .filter(({ address }) => file.nameServers.some((each) => each.address === address))
    .map(
      ({ address }): Outage => ({
        role: 'nameServer',
        what: `name server ${address} does not answer`,
        server: { name: 'the name server', machine: machineOf(address) },
      }),
    );
  const isSilent =
    drift.newArchiver === undefined &&
    seen.groups.some(({ archive }) => (archive?.silentMs ?? 0) > ARCHIVE_LAG_MS_MAX);
  const archiver = {
    role: 'archiver',
    what: 'the archiver does not report to every broker group',
  } as const;
  return [...nodes, ...nameServers, ...(isSilent ? [archiver] : [])];
}

export function isDegraded(outages: readonly Outage[]): boolean {
  return outages.some(({ role }) => role === 'voter');
}
