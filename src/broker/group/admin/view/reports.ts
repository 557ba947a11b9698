/** Builds the answers to read-only admin requests from what one node knows. */

import type {
  EventsReport,
  FeaturesReport,
  MemberReport,
  MembersReport,
} from '../../../../protocol/admin/admin-report.ts';
import { locationOf } from '../../../../protocol/requests/sites.ts';
import type { Member, Membership } from '../../../../raft/membership.ts';
import type { Replica, ReplicaStatus } from '../../../../replica/replica.ts';
import { EVENTS_PER_ANSWER_MAX } from '../limits.ts';
import { type Locations, zoneOf } from './build-view.ts';
import { priorityOf } from './leader-priority.ts';
import type { Answers } from './survey.ts';

export function membersReport(replica: Replica, reported: Locations): MembersReport {
  const status = replica.status();
  const { index: configIndex, membership } = status.membership;
  const { voters, outgoing, learners, removed, members } = membership;
  const { admin, featureLevel } = replica.state;
  const { lock, drained } = admin;
  const rule = membership.policy?.commitsInTwo;
  return {
    clusterId: status.clusterId,
    groupId: status.groupId,
    answeredBy: status.nodeId,
    isFromLeader: replica.leadership() !== null,
    term: status.term,
    leader: status.leader,
    configIndex,
    isCommitted: status.isMembershipCommitted,
    voters,
    outgoing,
    learners,
    removed,
    lock,
    featureLevel,
    ...(admin.required !== null && { required: admin.required }),
    ...(rule !== undefined && { commitsInTwo: rule }),
    members: members.map((member) => ({
      ...memberReport(member, status, membership),
      isDrained: drained.includes(member.nodeId),
      ...locationOf({ region: member.region ?? reported.get(member.nodeId)?.region }),
      zone: zoneOf(member, reported),
    })),
  };
}

function memberReport(
  member: Member,
  status: ReplicaStatus,
  membership: Membership,
): Omit<MemberReport, 'isDrained' | 'zone'> {
  const { nodeId, storeUuid, raftAddress } = member;
  const isSelf = nodeId === status.nodeId;
  const peer = status.peers.find((one) => one.nodeId === nodeId);
  const role = roleOf(member, membership);
  const isLeading = status.role === 'leader';
  return {
    nodeId,
    storeUuid,
    raftAddress,
    priority: priorityOf(membership, nodeId),
    role,
    ...(member.isStandby && role === 'learner' && { isStandby: true }),
    isJoining: role === 'learner' && storeUuid === null && peer?.addresses == null && !isSelf,
    isConnected: isSelf || peer?.connected === true,
    isLive: isSelf ? true : (peer?.isActive ?? null),
    matchIndex: isSelf && isLeading ? status.durableIndex : (peer?.matchIndex ?? null),
    lagBytes: isSelf && isLeading ? 0 : (peer?.lagBytes ?? null),
  };
}

function roleOf(
  { nodeId }: Member,
  { voters, outgoing, learners }: Membership,
): MemberReport['role'] {
  if (learners.includes(nodeId) && !outgoing.includes(nodeId)) return 'learner';
  if (outgoing.length === 0) return 'voter';
  if (!voters.includes(nodeId)) return 'outgoing';
  return outgoing.includes(nodeId) ? 'voter' : 'incoming';
}

export function eventsReport(
  replica: Replica,
  { afterSequence, countMax }: { readonly afterSequence: number; readonly countMax: number },
): EventsReport {
  const { admin } = replica.state;
  const count = Math.min(countMax, EVENTS_PER_ANSWER_MAX);
  return { events: admin.eventsAfter(afterSequence, count), lastSequence: admin.lastSequence };
}

export function featuresReport(replica: Replica, answers: Answers): FeaturesReport {
  const { members } = replica.status().membership.membership;
  const nodes = members.map(({ nodeId }) => {
    const health = answers.get(nodeId)?.health ?? null;
    return { nodeId, levelMax: health?.featureLevelMax ?? null, version: health?.version ?? '' };
  });
  const known = nodes.flatMap(({ levelMax }) => (levelMax === null ? [] : [levelMax]));
  const { featureLevel, featureLevelMax } = replica.state;
  return { level: featureLevel, levelMax: Math.min(featureLevelMax, ...known), nodes };
}
