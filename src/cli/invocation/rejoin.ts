/** `--rejoin`: a restored or recovered broker group stays in its cluster (ADR-8). */
import { clusterNameOf, hasSuffix } from '../../base/cluster-name.ts';
import { usageError } from './cli-error.ts';

export const REJOIN_OPTION = [
  '--rejoin',
  'keep the broker group in its cluster, and permanently replace its former nodes',
] as const;

export const REJOIN_NOTE =
  'Start the broker group with the name servers of its cluster. `mq-raft resume` then rejoins it to the cluster.';

const SUFFIX_LENGTH = 8;

export function randomSuffix(newId: () => string): string {
  return newId().slice(-SUFFIX_LENGTH).toLowerCase();
}

/**
 * @param asked the id that the operator has given
 * @returns null: the command chooses the id of a new cluster
 * @throws CliError if the id and the flag contradict each other
 */
export function chosenClusterId(
  oldId: string,
  asked: string | undefined,
  rejoins: boolean,
  newId: () => string,
): string | null {
  const name = clusterNameOf(oldId);
  if (asked === undefined) return rejoins ? `${name}.${randomSuffix(newId)}` : null;
  const staysInCluster = clusterNameOf(asked) === name;
  if (rejoins && !(staysInCluster && hasSuffix(asked))) {
    throw usageError(
      `With --rejoin, the cluster id cannot be ${asked}`,
      `give ${name}. and a suffix that this broker group has never used, such as ${name}.2`,
    );
  }
  // The old id itself is refused by the plan.
  if (!rejoins && staysInCluster && asked !== oldId) {
    throw usageError(`${asked} is an id in the cluster ${name}`, 'give --rejoin, or another name');
  }
  return asked;
}
