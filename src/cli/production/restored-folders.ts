/** The machine folders of a restored cluster. It keeps the key, which its users' secrets need, and the authority. */
import type { RestorePlan } from '../../store/offline/restore/restore-plan.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { planGroup, writeGroup } from './bootstrap.ts';
import { ProductionDirectory, type WrittenMachine } from './production-directory.ts';
import { dataDirOf, type ProductionFlags } from './production-flags.ts';

/**
 * Checks before anything is restored.
 * @returns the function that writes the folders and the context; null without --cluster-dir
 */
export function restoredFolders(
  { environment }: Invocation,
  flags: ProductionFlags,
  { clusterId, manifest, members, made }: RestorePlan,
  namesrv: readonly string[],
): (() => readonly WrittenMachine[]) | null {
  const dataDir = dataDirOf(flags, flags.clusterDir !== undefined);
  if (flags.clusterDir === undefined) return null;
  const directory = ProductionDirectory.open(flags.clusterDir, environment);
  const { groupId, segmentSizeBytes } = manifest.identity;
  const brokers = members.map(({ nodeId, raftAddress, directory: restoredAt }) => ({
    nodeId,
    raftAddress,
    clusterId,
    groupId,
    dataDir,
    namesrv,
    restoredAt,
    followsCluster: true as const,
    origin: { members, segmentSizeBytes },
  }));
  const group = planGroup(directory, brokers);
  const machines = group.machines.filter(
    ({ broker }) => broker === null || made.some(({ nodeId }) => nodeId === broker.nodeId),
  );
  return () => writeGroup(directory, { ...group, machines });
}
