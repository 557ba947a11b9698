/**
 * The contract of a replica: raft, store and peers made into one replicated log with derived state.
 * The broker proposes records and reads derived state; it never sees the core.
 */
import type { LogIndex, NodeId, PhysicalOffset, Term } from '../base/units.ts';
import type { InstallReport } from '../protocol/broker-api.ts';
import type { Supersession } from '../raft/core-types.ts';
import type { FenceAnswer, ForceAnswer, Role, TransferRefusal } from '../raft/effects.ts';
import type { ChangeProblem, LoggedMembership, MembershipStep } from '../raft/membership.ts';
import type { CommitLog } from '../store/log/commit-log.ts';
import type { CommittedEntry, DerivedState, RecordResult } from '../store/state/derived-state.ts';
import type { LogStart } from '../store/state/meta-row.ts';

/** Records that must be applied together: they travel in one entry. */
export interface RecordsProposal {
  /** One encoded record after the other. */
  readonly records: Uint8Array;
  /**
   * Where message records start in `records`. The replica writes each one's physical offset (the
   * field at byte 28 of the record) when it places the entry: only then is it known.
   */
  readonly messageRecordAt: readonly number[];
}

/** `levelTooLow`: a record takes a feature level that the group has not agreed on. */
export type RefusalReason = 'busy' | 'tooLarge' | 'levelTooLow';

/**
 * `applied`: committed, durable on a majority and applied here. `rejected`: surely never in the log.
 * `unknown`: appended, but leadership was lost before we learned the outcome; asking again with the
 * same message id is safe.
 */
export type ProposeOutcome =
  | {
      readonly kind: 'applied';
      readonly index: LogIndex;
      readonly term: Term;
      readonly results: readonly RecordResult[];
    }
  | { readonly kind: 'rejected'; readonly why: 'notLeader' | RefusalReason }
  | { readonly kind: 'unknown' };

/**
 * `ok`: this node led after the call, and what is applied here includes everything that was acknowledged before it.
 * `rejected`: retry later, or at the current leader.
 */
export type ReadOutcome =
  | { readonly kind: 'ok'; readonly index: LogIndex }
  | { readonly kind: 'rejected'; readonly why: 'notLeader' | 'busy' };

/**
 * `handedOver`: our term is over. `aborted`: the target did not take over in time, and this node
 * leads on. `unknown`: this node stops and will not learn it.
 */
export type TransferOutcome =
  | { readonly kind: 'handedOver' }
  | { readonly kind: 'aborted' }
  | { readonly kind: 'refused'; readonly why: TransferRefusal }
  | { readonly kind: 'unknown' };

/** `accepted`: the change is in the leader's log and in force there. It is final once committed. */
export type ChangeOutcome =
  | { readonly kind: 'accepted'; readonly index: LogIndex; readonly term: Term }
  | { readonly kind: 'refused'; readonly problems: readonly ChangeProblem[] };

/** `closed`: this node is stopping. The requested change may still have reached its disk. */
type Closed = { readonly kind: 'refused'; readonly why: 'closed' };
export type FenceOutcome = FenceAnswer | Closed;
export type ForceOutcome = ForceAnswer | Closed;

/** Addresses a node tells its peers in the handshake. */
export interface NodeAddresses {
  /** The address for peers, forwarding and administration. */
  readonly raft: string;
  /** The address for RocketMQ 5 clients. */
  readonly grpc: string;
  readonly http: string;
}

export interface GroupMember {
  readonly nodeId: NodeId;
  /** `host:port` of its peer service. */
  readonly raftAddress: string;
}

export interface PeerStatus {
  readonly nodeId: NodeId;
  /** Some stream to or from the peer is up. */
  readonly connected: boolean;
  /** Our stream to the peer is up. A peer with only an inbound stream to us gets no heartbeats, and cannot serve clients. */
  readonly isReachable: boolean;
  /** Which start of the peer is connected; null: none. */
  readonly bootId: string | null;
  /** null before the first handshake. */
  readonly addresses: NodeAddresses | null;
  /** Leader only: what the peer is known to have on disk. */
  readonly matchIndex: LogIndex | null;
  readonly lagBytes: number | null;
  /** Leader only, for a standby: where entry `matchIndex` ends, unless it is old. */
  readonly matchEndOffset?: PhysicalOffset;
  /** Leader only: the peer has answered within an election timeout. */
  readonly isActive: boolean | null;
  readonly isDiskStalled: boolean;
  /** Leader only: the peer has reported that it is building, as in `ReplicaStatus`. */
  readonly isBuilding?: true;
}

/** A member's current refusal of this node. */
export interface PeerRefusalStatus {
  readonly nodeId: NodeId;
  readonly code: string;
  readonly sentence: string;
}

export interface ReplicaStatus {
  /** The membership in force here, and whether it is known to be committed. */
  readonly membership: LoggedMembership;
  readonly isMembershipCommitted: boolean;
  /** Leader only: the target of the current transfer. */
  readonly transferTo: NodeId | null;
  /** A log write has been unfinished for too long (H11). */
  readonly isDiskStalled: boolean;
  /** Leader only: the two-site rule keeps entries from committing, and proposals are refused as `busy`. */
  readonly isSecondSiteMissing: boolean;
  /** This node has met a later incarnation, and takes no part in its group unless it is fenced. */
  readonly supersededBy: Supersession | null;
  readonly nodeId: NodeId;
  readonly clusterId: string;
  readonly groupId: string;
  readonly storeUuid: string;
  /** Identifies this start of the node. */
  readonly bootId: string;
  readonly role: Role;
  readonly term: Term;
  readonly leader: NodeId | null;
  /** The leader has not been heard for an election timeout. A standby continues naming it. */
  readonly isLeaderSilent?: true;
  readonly lastIndex: LogIndex;
  readonly durableIndex: LogIndex;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  /** One past the last byte of the last entry. */
  readonly endOffset: PhysicalOffset;
  /** The first entry on this node's disk. The group's decision, once applied, is `logStart`. */
  readonly firstIndex: LogIndex;
  readonly logStart: LogStart;
  /** Bytes from `firstIndex` to the end of the log. */
  readonly keptBytes: number;
  /** A snapshot is being installed; the node cannot serve until then. */
  readonly install: InstallReport | null;
  /** The node's derived state is far behind its log: it counts as a copy, but cannot lead or serve (building.ts). */
  readonly isBuilding?: true;
  /** The directory is a copy, and the node does not vote before it has met these voters or caught up (copy-guard.ts). */
  readonly awaitedVoters?: readonly NodeId[];
  /** The node has committed entries that its group lacks, and takes no part in it (stranding.ts). */
  readonly isStranded?: true;
  readonly peers: readonly PeerStatus[];
  /** Members that refuse this node. It exits if they are a majority (peers/peer-refusals.ts). */
  readonly refusedBy: readonly PeerRefusalStatus[];
  /** The node knows that it was removed from its group, and is about to exit (removal.ts). */
  readonly isRemoved: boolean;
}

/** Where the entries of a segment begin. */
export interface SegmentExtent {
  readonly firstIndex: LogIndex;
  /** The offset of the header of the segment's first entry. */
  readonly physicalOffset: PhysicalOffset;
}

/** The log as far as retention is concerned. */
export interface LogExtent {
  /** The segments on disk, oldest first. */
  readonly segments: readonly SegmentExtent[];
  readonly endOffset: PhysicalOffset;
  /** Entries before this one are applied here, and no member that counts still needs them. 0: none. */
  readonly removableBefore: LogIndex;
}

/** Leadership that may serve: a no-op of this term is committed and applied here, and no migration is due. */
export interface Leadership {
  readonly term: Term;
}

export interface Replica {
  readonly log: CommitLog;
  readonly state: DerivedState;
  status(): ReplicaStatus;

  /** null unless this node leads and may serve. */
  leadership(): Leadership | null;
  /**
   * The applied state is below SERVED_LEVEL_MIN: the group is new or was upgraded, or this node replays an old log.
   * The node then only replicates, votes and reports its health.
   */
  awaitsMigration(): boolean;
  term(): Term;
  /** The leader as far as this node knows, which may be the node itself. */
  leader(): NodeId | null;
  addressesOf(nodeId: NodeId): NodeAddresses | null;

  /**
   * Resolves when the outcome is known; never rejects. In one leadership, proposals are placed in the order of the
   * calls. Bounded: refuses with `busy` before anything is appended. A leader that awaits its migration can
   * propose too, to raise the level. The records are not read after the outcome, so the caller may then reuse their memory.
   *
   * @param onQueued runs before `propose` returns, unless the proposal is refused. From then on it precedes all later
   *   proposals in the log; if it is lost with the leadership, so are they.
   */
  propose(proposal: RecordsProposal, onQueued?: () => void): Promise<ProposeOutcome>;

  /**
   * Resolves when a majority has confirmed, after the call, that this node still leads, and all that
   * was acknowledged before the call is applied here; never rejects.
   */
  readBarrier(): Promise<ReadOutcome>;

  /** Leader only. Proposals wait while the transfer is under way. Never rejects. */
  transferLeadership(to: NodeId): Promise<TransferOutcome>;

  /**
   * Leader only. Compare and set: refused unless the membership in force is the one at
   * `ifMembershipIndex`. A single step that weakens the two-site rule is accepted even while `leadership()` is null
   * or another change is under way. Never rejects.
   */
  changeMembership(
    steps: readonly MembershipStep[],
    ifMembershipIndex: LogIndex,
  ): Promise<ChangeOutcome>;

  /** Runs in the cycle in which leadership is gained (after the no-op is applied) or lost. */
  onLeadership(listener: (leadership: Leadership | null) => void): void;
  /** Runs at every change of role, term or leader, and of `awaitsMigration`. */
  onRoleChange(listener: (status: ReplicaStatus) => void): void;
  /** Runs after each applied entry, in log order, before proposers are notified. */
  onApplied(listener: (entry: CommittedEntry, results: readonly RecordResult[]) => void): void;

  close(): Promise<void>;
}
