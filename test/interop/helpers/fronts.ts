/** The front processes of a test cluster. */
import type { TestCluster } from './test-cluster.ts';

/** The process that last began to serve as each front of the node, by the front's number. */
export function frontPidsOf(cluster: TestCluster, nodeId: string): readonly number[] {
  const pids: number[] = [];
  const started = /"event":"front\.serving","front":(\d+),"pid":(\d+)/g;
  for (const [, front, pid] of cluster.logOf(nodeId).matchAll(started))
    pids[Number(front) - 1] = Number(pid);
  return pids;
}
