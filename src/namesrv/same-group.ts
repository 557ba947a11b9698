/**
 * Tells whether two registrations with the same cluster id and broker name come from one Raft group. Names prove nothing:
 * a master and its slave, each founded alone, have the same ones. Store uuids do. Pure.
 */
import type { Registration } from '../protocol/nodes/name-server.ts';

/** True if either does not list its members. */
export function isSameGroup(leader: Registration, node: Registration): boolean {
  const [ours, theirs] = [leader.members, node.members];
  if (ours === undefined || theirs === undefined) return true;
  const stores = new Set([leader, ...ours].map(({ storeUuid }) => storeUuid));
  if ([node, ...theirs].some(({ storeUuid }) => storeUuid !== '' && stores.has(storeUuid)))
    return true;
  // A member whose store is not recorded yet is a founder beside the leader, or joins and does not know itself yet.
  const isExpected = ours.some(({ nodeId, storeUuid }) => nodeId === node.nodeId && !storeUuid);
  const lists = (other: Registration) => theirs.some(({ nodeId }) => nodeId === other.nodeId);
  return isExpected && (lists(leader) || !lists(node));
}
