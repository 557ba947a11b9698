/** Tells a leader that has a majority when the rule of two sites keeps it from committing. */
import { sitesOf } from '../protocol/admin/survival.ts';
import type { ReplicaStatus } from './replica.ts';

/** @returns the cause and the remedy; null if this node does not lead, or voters in two sites answer it */
export function stallOf(status: ReplicaStatus): string | null {
  const { groupId, nodeId: self, peers, role } = status;
  const { members, policy, voters, outgoing } = status.membership.membership;
  const rule = policy?.commitsInTwo;
  if (rule === undefined || role !== 'leader') return null;
  const works = (nodeId: string): boolean =>
    nodeId === self ||
    peers.some((peer) => peer.nodeId === nodeId && peer.isActive === true && !peer.isDiskStalled);
  for (const set of outgoing.length > 0 ? [voters, outgoing] : [voters]) {
    const all = members.filter(({ nodeId }) => set.includes(nodeId));
    const working = all.filter(({ nodeId }) => works(nodeId));
    const present = sitesOf(working, rule);
    if (present.length >= 2) continue;
    const absent = sitesOf(all, rule).filter((site) => !present.includes(site));
    return (
      `Broker group ${groupId} stores every write in two ${rule}s, and no voter in ${absent.join(' or ')} answers. ` +
      `Bring one back, or accept copies in one ${rule}: mq-raft site lift --group ${groupId}`
    );
  }
  return null;
}
