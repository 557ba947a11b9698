/** Builds the view of the group from the leader's replica and the members' answers. */

import { LogIndex, type NodeId } from '../../../../base/units.ts';
import type { Location } from '../../../../protocol/requests/sites.ts';
import type { Member } from '../../../../raft/membership.ts';
import type { Replica, ReplicaStatus } from '../../../../replica/replica.ts';
import type { GroupView, MemberView } from './group-view.ts';
import { logSizeBytesOf } from './local-health.ts';
import { pausesOf } from './pauses.ts';
import { strandedOf } from './stranded.ts';
import type { Answers } from './survey.ts';

/** The locations that nodes last reported, so that those of silent nodes are known too. */
export type Locations = ReadonlyMap<NodeId, Location>;

/** The recorded zone, or else the reported one; empty if none is set, null if that is unknown. */
export function zoneOf({ nodeId, zone }: Member, reported: Locations): string | null {
  return zone ?? reported.get(nodeId)?.zone ?? (reported.has(nodeId) ? '' : null);
}

export function viewOf(replica: Replica, answers: Answers, reported: Locations): GroupView {
  const status = replica.status();
  const { admin } = replica.state;
  const { index: configIndex, membership } = status.membership;
  return {
    self: status.nodeId,
    term: status.term,
    membership,
    configIndex,
    isCommitted: status.isMembershipCommitted,
    commitIndex: status.commitIndex,
    isOwnTermCommitted: replica.leadership() !== null,
    transferTo: status.transferTo,
    members: membership.members.map((member) => memberViewOf(member, status, answers, reported)),
    stranded: strandedOf(replica, answers),
    lock: admin.lock,
    drained: admin.drained,
    paused: pausesOf(replica, status),
    retired: admin.retired,
    featureLevel: admin.featureLevel,
    required: admin.required,
    hasSuperUser: replica.state.access.users().some((user) => user.isSuper && user.isEnabled),
    logSizeBytes: logSizeBytesOf(replica, status),
  };
}

function memberViewOf(
  member: Member,
  status: ReplicaStatus,
  answers: Answers,
  reported: Locations,
): MemberView {
  const { nodeId, storeUuid, raftAddress } = member;
  const answer = answers.get(nodeId);
  const said = {
    health: answer?.health ?? null,
    silence: answer?.silence ?? '',
    ...(answer?.silenceReason && { silenceReason: answer.silenceReason }),
    ...(answer?.isUnderRepair && { isUnderRepair: true }),
    zone: zoneOf(member, reported),
  };
  if (nodeId === status.nodeId) {
    const { isDiskStalled, durableIndex } = status;
    const own = { isSelf: true, isActive: true, isMet: true, lagBytes: 0 };
    const disk = { isDiskStalled, durableIndex };
    return { nodeId, storeUuid, raftAddress, ...own, ...disk, ...said };
  }
  const peer = status.peers.find((one) => one.nodeId === nodeId);
  return {
    nodeId,
    storeUuid,
    raftAddress,
    isSelf: false,
    isActive: peer?.isActive === true && peer.connected,
    isMet: peer?.addresses != null,
    // A member that the leader has never reached is assumed to have no log.
    lagBytes: peer?.lagBytes ?? status.endOffset,
    durableIndex: peer?.matchIndex ?? LogIndex(0),
    isDiskStalled: peer?.isDiskStalled === true || said.health?.isDiskStalled === true,
    ...(peer?.isBuilding && { isBuilding: true }),
    ...said,
  };
}
