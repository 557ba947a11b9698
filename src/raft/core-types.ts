/** The configuration, start state and status of the core. Behaviour is in raft-core.ts. */
import type { LogIndex, NodeId, PhysicalOffset, Term } from '../base/units.ts';
import type { HardState, Role } from './effects.ts';
import type { EntryDesc, LogOutline, SnapshotDesc } from './entry.ts';
import type { LoggedMembership, Membership } from './membership.ts';

export interface CoreConfig {
  readonly self: NodeId;
  readonly segmentSizeBytes: number;
  readonly heartbeatTicks: number;
  /** Replaces `heartbeatTicks` while the group is idle (idle.ts). */
  readonly idleHeartbeatTicks: number;
  /** A drawn election timeout is in [min, max). */
  readonly electionTimeoutTicksMin: number;
  readonly electionTimeoutTicksMax: number;
  /** The size of the entries of one append message, headers included. A larger entry is sent alone. */
  readonly appendSizeBytesMax: number;
  readonly inflightSizeBytesMax: number;
  readonly inflightCountMax: number;
  readonly uncommittedSizeBytesMax: number;
  /** Committed entries keep their descriptors for this many bytes of log; older ones are asked of the driver. */
  readonly recentSizeBytes: number;
  /** Returns the size and CRC of a config entry's payload, so that the core need not know the encoding. */
  readonly describeMembership: (membership: Membership) => MembershipPayload;
  /** A leader steps down when no majority has accepted its entries for this long (L8). */
  readonly progressTimeoutTicks: number;
  /** For this long after a start, a torn tail on any node makes a candidate wait for all answers. */
  readonly extentPollTicks: number;
  /** A node further behind is neither made leader nor promoted to a voter. */
  readonly handoverLagBytesMax: number;
  /** A preferred node is made leader when the group has been healthy for this long. */
  readonly preferenceTicks: number;
}

export interface MembershipPayload {
  readonly payloadSizeBytes: number;
  readonly payloadCrc: number;
}

/** What recovery found. Everything in it is durable. */
export interface CoreStart {
  readonly hardState: HardState;
  /** The base of the log: a snapshot, or the founding of the group. */
  readonly base: SnapshotDesc;
  /** The old entries after the base, if there are any. `commitIndex` covers them. */
  readonly outline?: LogOutline;
  /** All later entries. */
  readonly entries: readonly EntryDesc[];
  /** The memberships in the config entries after the base. */
  readonly memberships: readonly LoggedMembership[];
  /** The highest index proven committed; the true commit index may be higher. */
  readonly commitIndex: LogIndex;
  /** The last entry that derived state has applied, which implies that it was committed. */
  readonly appliedIndex: LogIndex;
  /** Recovery cut a tail that may or may not have been replicated (log-extent poll). */
  readonly hasTornTail: boolean;
}

/**
 * The term at an index. `compacted`: the entry was committed and then removed, which counts as a match.
 * `absent`: it never existed or was cut, which counts as a mismatch. Confusing the two has deleted
 * committed logs elsewhere (hazard H16), so they are separate values and not both zero.
 */
export type TermLookup = Term | 'compacted' | 'absent';

/** `snapshot`: the peer's log ends before ours begins; it is sent no entries meanwhile. */
export type ProgressState = 'probing' | 'replicating' | 'snapshot';

export interface PeerProgress {
  readonly nodeId: NodeId;
  /** What the peer is known to hold durably. */
  readonly matchIndex: LogIndex;
  readonly nextIndex: LogIndex;
  readonly state: ProgressState;
  /** Log bytes above `matchIndex`; an estimate if that entry is old. */
  readonly lagBytes: number;
  /** Where entry `matchIndex` ends. It is set only for a standby, and only if that entry is recent. */
  readonly matchEndOffset?: PhysicalOffset;
  readonly isLearner: boolean;
  /** The peer has answered within the last election timeout. */
  readonly isActive: boolean;
  readonly isDiskStalled: boolean;
}

export interface CoreStatus {
  readonly self: NodeId;
  readonly role: Role;
  readonly term: Term;
  readonly votedFor: NodeId | null;
  readonly leader: NodeId | null;
  /** The leader has not been heard for an election timeout. A learner continues naming it, since it never campaigns. */
  readonly isLeaderSilent: boolean;
  /** The log begins after this index: earlier entries are in a snapshot. */
  readonly baseIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  readonly durableIndex: LogIndex;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  /** One past the last byte of the last entry; 0 for an empty log. */
  readonly endOffset: PhysicalOffset;
  /** The membership in force, committed or not. */
  readonly membership: LoggedMembership;
  /** Leader only: the target of the current transfer. */
  readonly transferTo: NodeId | null;
  readonly isDiskStalled: boolean;
  /** Leader only: a majority follows, but the two-site rule keeps entries from committing. */
  readonly isSecondSiteMissing: boolean;
  readonly supersededBy: Supersession | null;
  /** All other members on a leader, empty elsewhere. */
  readonly peers: readonly PeerProgress[];
}

/** The message in which a node met a later incarnation. */
export interface Supersession {
  readonly nodeId: NodeId;
  readonly term: Term;
}

export interface ProposalPlacement {
  readonly index: LogIndex;
  readonly term: Term;
  /** Size of the filler entry that the core will put before it, 0 when none. */
  readonly fillerSizeBytes: number;
  /** Where the header of the proposed entry will start. */
  readonly physicalOffset: PhysicalOffset;
}
