/** Explains why a leader that has a majority cannot commit under the rule of two sites. */
import { sitesOf } from '../protocol/admin/survival.ts';
import type { ReplicaStatus } from './replica.ts';

/** @returns the cause and the remedy; null if this node does not lead, or can commit */
export function stallOf(status: ReplicaStatus): string | null {
  const { groupId, isSecondSiteMissing, nodeId: self, peers } = status;
  const { members, policy, voters, outgoing } = status.membership.membership;
  const rule = policy?.commitsInTwo;
  if (!isSecondSiteMissing || rule === undefined) return null;
  const works = (nodeId: string): boolean =>
    nodeId === self ||
    peers.some((peer) => peer.nodeId === nodeId && peer.isActive === true && !peer.isDiskStalled);
  const absent = [voters, outgoing].flatMap((set) => {
    const all = members.filter(({ nodeId }) => set.includes(nodeId));
    const working = all.filter(({ nodeId }) => works(nodeId));
    return sitesOf(all, rule).filter((site) => !sitesOf(working, rule).includes(site));
  });
  const where = [...new Set(absent)].join(' or ') || `another ${rule}`;
  return (
    `Broker group ${groupId} stores every write in two ${rule}s, and no voter in ${where} answers. ` +
    `Bring one back, or accept copies in one ${rule}: mq-raft site lift --group ${groupId}`
  );
}
