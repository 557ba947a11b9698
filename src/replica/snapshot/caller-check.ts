/**
 * Checks the callers of the snapshot service (H21 to H23). An offer must come from the process that passed the peer
 * handshake: same store, same start. A read may also come from a member under repair, which has done no handshake.
 */
import { NODE_ID, NodeId } from '../../base/units.ts';
import type { SnapshotCaller } from '../../protocol/nodes/snapshots.ts';
import type { CommitLog } from '../../store/log/commit-log.ts';
import type { PeerLink } from '../peers/peer-transport.ts';

export type CallingLog = Pick<CommitLog, 'identity' | 'recovered'>;

/** This node's identity for a call to `toNodeId`. */
export function callerOf({ identity, recovered }: CallingLog, toNodeId: NodeId): SnapshotCaller {
  const { clusterId, groupId, nodeId, storeUuid, segmentSizeBytes } = identity;
  const bootId = recovered.bootIds[0] ?? '';
  return { clusterId, groupId, nodeId, storeUuid, bootId, segmentSizeBytes, toNodeId };
}

/** @returns why the caller may not read; null: it may */
export function readerProblem(
  caller: SnapshotCaller,
  { identity }: Pick<CallingLog, 'identity'>,
): string | null {
  const { clusterId, groupId, nodeId, segmentSizeBytes } = identity;
  if (caller.clusterId !== clusterId || caller.groupId !== groupId) {
    return `This node belongs to ${clusterId}/${groupId}, not to ${caller.clusterId}/${caller.groupId}`;
  }
  if (caller.segmentSizeBytes !== segmentSizeBytes) {
    return `This node has segments of ${segmentSizeBytes} bytes, not of ${caller.segmentSizeBytes}`;
  }
  if (!NODE_ID.test(caller.nodeId)) return 'The caller has no valid node id';
  if (caller.nodeId === nodeId) return `The caller uses this node's own id, ${nodeId}`;
  return caller.toNodeId === nodeId ? null : `This node is ${nodeId}, not ${caller.toNodeId}`;
}

/** @returns why the caller may not offer; null: it may */
export function offererProblem(
  caller: SnapshotCaller,
  log: Pick<CommitLog, 'identity' | 'peers'>,
  linkOf: (peer: NodeId) => PeerLink,
): string | null {
  const problem = readerProblem(caller, log);
  if (problem !== null) return problem;
  const nodeId = NodeId(caller.nodeId);
  const { connected, storeUuid } = linkOf(nodeId);
  if (!connected || storeUuid !== caller.storeUuid) {
    return `${nodeId} with store ${caller.storeUuid} has not passed the handshake here`;
  }
  const known = log.peers.get(nodeId);
  // A leader that our membership does not name yet is not remembered.
  if (known === undefined || known.storeUuid !== caller.storeUuid) return null;
  return known.bootId === caller.bootId
    ? null
    : `${nodeId} has restarted: start ${caller.bootId} is not the one that is connected`;
}
