/**
 * Who belongs to the group, as a value. It is the content of a `config` entry and takes effect when
 * the entry is appended, not when it is committed (Raft 6; thesis 4.1, 4.3).
 *
 * Invariants (G2, G3, checked by `problemOf` wherever a membership enters):
 * - Voters and learners are disjoint (a learner among `outgoing` is being demoted); there is
 *   at least one voter; each is a described member.
 * - `outgoing` is empty, or the change is joint and both sets decide, each by its own majority.
 * - A node id is used once, for ever: `removed` ids never come back (hazard H22).
 *
 * Not here: which changes are allowed (membership-change.ts), what is in the log (membership-log.ts).
 */
import type { LogIndex, NodeId } from '../base/units.ts';

export interface Member {
  readonly nodeId: NodeId;
  /** The directory that holds the member's promises; null: not pinned yet, any is accepted. */
  readonly storeUuid: string | null;
  /** `host:port` of its peer service; the core never looks at it. */
  readonly raftAddress: string;
  /** A member with a higher priority is preferred as leader. This affects only transfers, never votes. */
  readonly priority: number;
  readonly region?: string;
  readonly zone?: string;
  /** A learner that is kept for the loss of a site. */
  readonly isStandby?: true;
}

export type SiteKind = 'zone' | 'region';

/** What the group has declared about its sites. The core acts on `commitsInTwo` only. */
export interface SitePolicy {
  readonly survives?: 'node' | SiteKind;
  /** An entry commits when a majority has it, and voters in two such sites do. */
  readonly commitsInTwo?: SiteKind;
  /** The zones where the leader should be, best first. */
  readonly leaderZones?: readonly string[];
  readonly standbyLagMaxMessages?: number;
  /** The lifting of `commitsInTwo`. It is recorded here because no other entry can commit before the lifting. */
  readonly lifted?: { readonly rule: SiteKind; readonly actor: string; readonly atMs: number };
}

/** The newest forced failover of the group (incarnation.ts). */
export interface Incarnation {
  readonly number: number;
  /** A random id that names the failover. */
  readonly id: string;
  /** The last entry that was kept from the previous history. */
  readonly forkIndex: LogIndex;
  /** The loss is recorded here because the same entry drops the policy that it follows from. */
  readonly loss?: StatedLoss;
}

/** The most that a failover can lose, as its operator was told. The core never looks at it. */
export interface StatedLoss {
  /** Absent: there is no bound. */
  readonly messagesMax?: number | undefined;
  readonly sentence: string;
}

export interface Membership {
  /** Every node named in the sets below, in ascending order of ids. */
  readonly members: readonly Member[];
  readonly voters: readonly NodeId[];
  /** The voters before a change that is under way (joint consensus); else empty. */
  readonly outgoing: readonly NodeId[];
  readonly learners: readonly NodeId[];
  /** Ids that were members once, oldest first. */
  readonly removed: readonly NodeId[];
  readonly policy?: SitePolicy;
  readonly incarnation?: Incarnation;
}

/** A membership and the config entry that brought it; index 0: the one the group was founded with. */
export interface LoggedMembership {
  readonly index: LogIndex;
  readonly membership: Membership;
}

/** One thing an operator asks for. Several in one change take effect together. */
export type MembershipStep =
  | { readonly kind: 'addLearner'; readonly member: Member }
  | { readonly kind: 'promote'; readonly nodeId: NodeId }
  /** A voter becomes a learner. */
  | { readonly kind: 'demote'; readonly nodeId: NodeId }
  | { readonly kind: 'remove'; readonly nodeId: NodeId }
  /** Replaces a member's description, except for a pinned store. The step may accompany `promote` or `demote`. */
  | { readonly kind: 'describe'; readonly member: Member }
  /** Replaces the whole policy; an empty one removes it. */
  | { readonly kind: 'setPolicy'; readonly policy: SitePolicy };

/** Why a change is refused. All that apply are reported, with the numbers seen. */
export type ChangeProblem =
  | { readonly kind: 'notLeader' }
  | { readonly kind: 'noSteps' }
  /** The leader has committed nothing of its own term yet (Ongaro's bug of 2015, H20). */
  | { readonly kind: 'ownTermNotCommitted' }
  | { readonly kind: 'changeInFlight'; readonly index: LogIndex }
  | { readonly kind: 'membershipMoved'; readonly asked: LogIndex; readonly current: LogIndex }
  | { readonly kind: 'transferInProgress'; readonly to: NodeId }
  /** The step makes no sense for the membership as it is. `reason` is a clause for people. */
  | { readonly kind: 'invalidStep'; readonly step: MembershipStep; readonly reason: string }
  | { readonly kind: 'learnerBehind'; readonly nodeId: NodeId; readonly lagBytes: number }
  /** Too few of the voters after the change answer now. */
  | { readonly kind: 'noQuorumAfter'; readonly active: number; readonly needed: number }
  /** The voters that answer now are in one site, and the change could commit only in two. */
  | { readonly kind: 'noSecondSite' }
  | { readonly kind: 'noRoom' };

export const NODE_IDS_REMOVED_MAX = 256;
export const MEMBER_COUNT_MAX = 32;

export function isJoint(membership: Membership): boolean {
  return membership.outgoing.length > 0;
}

/** Whether the node votes in the new set, the old set, or both. */
export function isVoter(membership: Membership, nodeId: NodeId): boolean {
  return membership.voters.includes(nodeId) || membership.outgoing.includes(nodeId);
}

export function isMember(membership: Membership, nodeId: NodeId): boolean {
  return membership.members.some((member) => member.nodeId === nodeId);
}

export function isStandby(membership: Membership, nodeId: NodeId): boolean {
  return membership.members.some((member) => member.nodeId === nodeId && member.isStandby);
}

/** The membership of a new group: every member votes, and no store is pinned. */
export function bootstrapMembership(
  members: readonly Pick<Member, 'nodeId' | 'raftAddress'>[],
): Membership {
  const described = members
    .map(({ nodeId, raftAddress }) => ({ nodeId, raftAddress, storeUuid: null, priority: 0 }))
    .toSorted((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
  return {
    members: described,
    voters: described.map(({ nodeId }) => nodeId),
    outgoing: [],
    learners: [],
    removed: [],
  };
}
