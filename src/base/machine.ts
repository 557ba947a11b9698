/**
 * Nodes share a machine if their raft addresses have the same host. The membership has these addresses, so the machine
 * of a dead node is known too. An IPv6 address keeps its brackets.
 */
export function machineOf(raftAddress: string): string {
  return raftAddress.slice(0, Math.max(0, raftAddress.lastIndexOf(':'))).toLowerCase();
}
