import type { Owner } from '../helpers/owner.ts';
import { TestCluster, type TestClusterOptions } from '../helpers/test-cluster.ts';

/** @param zones of n1, n2 and so on, such as `east-1`, which is in region `east` */
function locationArgs(zones: readonly string[]): (nodeId: string) => readonly string[] {
  return (nodeId) => {
    const zone = zones[Number(nodeId.slice(1)) - 1] ?? '';
    return ['--zone', zone, '--region', zone.replace(/-.*/, '')];
  };
}

export async function startLocated(
  owner: Owner,
  zones: readonly string[],
  options: TestClusterOptions = {},
): Promise<TestCluster> {
  const nodeCount = zones.length === 5 ? 5 : 3;
  const cluster = await TestCluster.start({ ...options, nodeCount, argsOf: locationArgs(zones) });
  owner.after(() => cluster.close());
  return cluster;
}
