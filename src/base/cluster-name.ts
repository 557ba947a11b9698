/**
 * A cluster id names one history of a broker group's log. It is the name of the cluster, or `name.suffix` for a group
 * that was restored or recovered into that cluster (ADR-8). Nodes of one group must share the id, and the groups of one
 * cluster the name.
 */
export const CLUSTER_ID = /^(?=.{1,64}$)[\w-]+(\.[\w-]+)?$/;
export const CLUSTER_ID_RULE =
  '1 to 64 of A-Z a-z 0-9 _ -, with a dot before the suffix of a restored broker group';

export function clusterNameOf(clusterId: string): string {
  return clusterId.split('.', 1)[0] ?? clusterId;
}

export function hasSuffix(clusterId: string): boolean {
  return clusterId.includes('.');
}
