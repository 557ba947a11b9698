/** What the cores of a run are made from: the group as it is founded, and its limits. */
import { crc32 } from '../../src/base/crc32.ts';
import type { NodeId } from '../../src/base/units.ts';
import type { CoreConfig, MembershipPayload } from '../../src/raft/core-types.ts';
import { logOrigin, type SnapshotDesc } from '../../src/raft/entry.ts';
import { bootstrapMembership, type Member, type Membership } from '../../src/raft/membership.ts';
import { nodeIdAt } from './host.ts';
import { addressOf } from './operator.ts';
import type { Profile } from './profiles.ts';
import { locationAt, type SiteProfile } from './site-layout.ts';
import {
  ELECTION_TICKS_MAX,
  ELECTION_TICKS_MIN,
  EXTENT_POLL_TICKS,
  HEARTBEAT_TICKS,
  IDLE_HEARTBEAT_TICKS,
  PREFERENCE_TICKS,
  PROGRESS_TIMEOUT_TICKS,
} from './timing.ts';

/** Two full messages: far less than a node falls behind in a partition. */
const HANDOVER_LAG_MESSAGES = 2;

/** Where every directory of the group begins, a spare node's too. */
export function originOf({ nodeCount, sites }: Pick<Profile, 'nodeCount' | 'sites'>): SnapshotDesc {
  const founders = Array.from({ length: nodeCount }, (_, place) => {
    const nodeId = nodeIdAt(place);
    return { nodeId, raftAddress: addressOf(nodeId) };
  });
  const founded = bootstrapMembership(founders);
  if (sites === undefined) return logOrigin(founded);
  // A real group is founded without sites, and gets them by changes that these runs make too.
  const members = Array.from({ length: nodeCount + sites.standbyCount }, (_, place) => {
    return sitedMember(sites, place, place >= nodeCount);
  });
  const learners = members.slice(nodeCount).map(({ nodeId }) => nodeId);
  const policy = sites.rule && { policy: { commitsInTwo: sites.rule } };
  return logOrigin({ ...founded, members, learners, ...policy });
}

export function sitedMember(sites: SiteProfile, place: number, isStandby: boolean): Member {
  const nodeId = nodeIdAt(place);
  const plain = { nodeId, raftAddress: addressOf(nodeId), storeUuid: null, priority: 0 };
  return { ...plain, ...locationAt(sites, place), ...(isStandby && { isStandby }) };
}

export function coreConfigOf(profile: Profile, self: NodeId): CoreConfig {
  const { segmentSizeBytes, appendSizeBytesMax, inflightCountMax } = profile;
  return {
    self,
    segmentSizeBytes,
    heartbeatTicks: HEARTBEAT_TICKS,
    idleHeartbeatTicks: IDLE_HEARTBEAT_TICKS,
    electionTimeoutTicksMin: ELECTION_TICKS_MIN,
    electionTimeoutTicksMax: ELECTION_TICKS_MAX,
    appendSizeBytesMax,
    inflightSizeBytesMax: appendSizeBytesMax * inflightCountMax,
    inflightCountMax,
    uncommittedSizeBytesMax: profile.uncommittedSizeBytesMax,
    describeMembership,
    progressTimeoutTicks: PROGRESS_TIMEOUT_TICKS,
    extentPollTicks: EXTENT_POLL_TICKS,
    recentSizeBytes: profile.recentSizeBytes,
    handoverLagBytesMax: Math.max(HANDOVER_LAG_MESSAGES * appendSizeBytesMax, 4096),
    preferenceTicks: PREFERENCE_TICKS,
  };
}

/** The encoding of the model is JSON; only its size and checksum matter. */
function describeMembership(membership: Membership): MembershipPayload {
  const payload = Buffer.from(JSON.stringify(membership));
  return { payloadSizeBytes: payload.length, payloadCrc: crc32(payload) };
}
