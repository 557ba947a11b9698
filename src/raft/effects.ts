/**
 * What goes into the core and what comes out, as data. The durability rule is in the type: a reply
 * that promises something about this disk travels inside the `persist` it depends on.
 *
 * The driver has exactly one rule: perform persists in order; when one completes, send its `after`
 * messages and feed its token back. Everything else may be done at once.
 */
import type { LogIndex, NodeId, Term } from '../base/units.ts';
import type { EntryDesc, SnapshotDesc } from './entry.ts';
import type { Survivor } from './incarnation.ts';
import type { ChangeProblem, LoggedMembership, MembershipStep, StatedLoss } from './membership.ts';
import type { Envelope, Message } from './messages.ts';

export type Role = 'follower' | 'preCandidate' | 'candidate' | 'leader';

/** Must be durable before any reply that depends on it (Raft 5.2, hazard H7). */
export interface HardState {
  readonly term: Term;
  readonly votedFor: NodeId | null;
}

export type Input =
  /** One unit of Raft time (tickMs). The driver credits at most one per loop turn (H26). */
  | { readonly kind: 'tick' }
  | { readonly kind: 'receive'; readonly from: NodeId; readonly message: Message }
  | { readonly kind: 'propose'; readonly proposals: readonly Proposal[] }
  /** Tokens complete in the order in which their effects were emitted. */
  | { readonly kind: 'persisted'; readonly token: number }
  | { readonly kind: 'applied'; readonly index: LogIndex }
  /** The connection to the peer broke: stop pipelining and probe. */
  | { readonly kind: 'peerUnreachable'; readonly peer: NodeId }
  /**
   * The process did not run for longer than half an election timeout. What happened meanwhile still
   * waits in the sockets: the election timer starts again (H26).
   */
  | { readonly kind: 'resumed' }
  /** Messages can now travel to and from every other member. A hint: a transport need not give it. */
  | { readonly kind: 'allConnected' }
  /** Sent at every change: the oldest unfinished write is older than `DISK_STALLED_MS` (H11). */
  | { readonly kind: 'diskHealth'; readonly isStalled: boolean }
  /** Asks for a read index: the state at that index includes everything acknowledged before (6.4). */
  | { readonly kind: 'read'; readonly tag: number }
  | { readonly kind: 'transfer'; readonly tag: number; readonly to: NodeId }
  /** Compare and set: the change applies only to the membership at `ifMembershipIndex`. */
  | {
      readonly kind: 'changeMembership';
      readonly tag: number;
      readonly steps: readonly MembershipStep[];
      readonly ifMembershipIndex: LogIndex;
    }
  /** Enters the first term of a later incarnation, and so refuses every leader of the ones before (fail-over.ts). */
  | { readonly kind: 'fence'; readonly tag: number; readonly number: number }
  | ({ readonly kind: 'force'; readonly tag: number } & Force)
  /** A durable snapshot covers the entries up to `through`, so they may be dropped. */
  | { readonly kind: 'compacted'; readonly through: LogIndex }
  /** Answers `readEntries`, in any term; without entries if they could not be read. */
  | { readonly kind: 'entriesRead'; readonly peer: NodeId; readonly entries: readonly EntryDesc[] }
  /** The peer has all files of the snapshot at `index` and was sent the message to install it. */
  | { readonly kind: 'snapshotSent'; readonly peer: NodeId; readonly index: LogIndex }
  | { readonly kind: 'snapshotFailed'; readonly peer: NodeId };

/** Asks the successor of a fence to append the membership that begins the incarnation. */
export interface Force {
  readonly number: number;
  readonly id: string;
  /** The answers to the fence with this number, unchanged. */
  readonly survivors: readonly Survivor[];
  readonly loss?: StatedLoss;
}

export interface Proposal {
  /** Names the proposal in `proposeResult`; chosen by the driver, unique while the process lives. */
  readonly tag: number;
  readonly type: 'data';
  readonly payloadSizeBytes: number;
  readonly payloadCrc: number;
}

export type Effect =
  | PersistEffect
  | { readonly kind: 'send'; readonly to: NodeId; readonly message: Message }
  /** Entries [from, to] are committed and durable here: apply them in order, then say `applied`. */
  | { readonly kind: 'apply'; readonly from: LogIndex; readonly to: LogIndex }
  | ReadEntriesEffect
  | ProposeResult
  | ReadResult
  | TransferResult
  | ChangeResult
  | FailOverResult
  /** A later incarnation has gone on without this node. Until the node is fenced, it ignores messages and never campaigns. */
  | { readonly kind: 'superseded'; readonly by: NodeId; readonly term: Term }
  /**
   * The peer's log ends before ours begins. The driver sends it a snapshot and reports the outcome in
   * bounded time. Until then the peer counts as making progress (L8).
   */
  | { readonly kind: 'sendSnapshot'; readonly to: NodeId }
  /** The membership in force changed: by an append, a cut or a snapshot. */
  | { readonly kind: 'membership'; readonly current: LoggedMembership }
  /** Emitted at every change of role, term or known leader. */
  | {
      readonly kind: 'role';
      readonly role: Role;
      readonly term: Term;
      readonly leader: NodeId | null;
    }
  /** Something an operator must see; safety is not in danger, or we would have crashed. */
  | { readonly kind: 'alarm'; readonly id: AlarmId; readonly details: object };

/** The peer needs old entries. Read `from` and as many after it as the bounds allow, then say `entriesRead`. */
export interface ReadEntriesEffect {
  readonly kind: 'readEntries';
  readonly peer: NodeId;
  readonly from: LogIndex;
  /** The entries up to here are committed and durable on this node. */
  readonly to: LogIndex;
  readonly sizeBytesMax: number;
}

export interface PersistEffect {
  readonly kind: 'persist';
  readonly token: number;
  /** null: unchanged. */
  readonly hardState: HardState | null;
  /** Not null: the whole log is void, the staged snapshot takes its place, `entries` follow it. */
  readonly snapshot: SnapshotDesc | null;
  /** null: no cut. Else entries from here on are void, and `entries` start here. */
  readonly truncateFrom: LogIndex | null;
  /** The entries are contiguous. Fillers have no payload. */
  readonly entries: readonly EntryDesc[];
  /** The memberships in the config entries among `entries`. Their payload is the encoded membership. */
  readonly memberships: readonly LoggedMembership[];
  /** These messages may be sent only when this persist and all earlier ones are durable. */
  readonly after: readonly Envelope[];
}

/**
 * `accepted`: appended at this place, outcome open. `rejected`: surely never in the log.
 * `overwritten`: a committed entry of another term occupies the place, or a later term begins before
 * it (H29): surely never applied.
 */
export type ProposeResult =
  | {
      readonly kind: 'proposeResult';
      readonly tag: number;
      readonly result: 'accepted';
      readonly index: LogIndex;
      readonly term: Term;
    }
  | {
      readonly kind: 'proposeResult';
      readonly tag: number;
      readonly result: 'rejected';
      readonly why: 'notLeader' | 'uncommittedBytesFull' | 'transferring';
    }
  | { readonly kind: 'proposeResult'; readonly tag: number; readonly result: 'overwritten' };

/**
 * `confirmed`: a majority still followed us after the read arrived; answer from what is applied up to
 * `index`. `refused`: ask the current leader.
 */
export type ReadResult =
  | {
      readonly kind: 'readResult';
      readonly tag: number;
      readonly result: 'confirmed';
      readonly index: LogIndex;
    }
  | {
      readonly kind: 'readResult';
      readonly tag: number;
      readonly result: 'refused';
      readonly why: ReadRefusal;
    };

/** `noSecondSite`: the leader cannot commit its first entry, and so cannot tell what is committed. */
export type ReadRefusal = 'notLeader' | 'tooMany' | 'noSecondSite';

/** `handedOver`: our term is over. `aborted`: the target did not take over in time; we remain leader. */
export type TransferResult =
  | {
      readonly kind: 'transferResult';
      readonly tag: number;
      readonly result: 'handedOver' | 'aborted';
    }
  | {
      readonly kind: 'transferResult';
      readonly tag: number;
      readonly result: 'refused';
      readonly why: TransferRefusal;
    };

export type TransferRefusal =
  'notLeader' | 'isSelf' | 'notVoter' | 'inProgress' | 'silent' | 'behind' | 'diskStalled';

/** `accepted`: the change is in the log and in force. It is committed when the membership at `index` is. */
export type ChangeResult =
  | {
      readonly kind: 'changeResult';
      readonly tag: number;
      readonly result: 'accepted';
      readonly index: LogIndex;
      readonly term: Term;
    }
  | {
      readonly kind: 'changeResult';
      readonly tag: number;
      readonly result: 'refused';
      readonly problems: readonly ChangeProblem[];
    };

/** A success is reported once it is durable. */
export type FailOverResult =
  | { readonly kind: 'fenceResult'; readonly tag: number; readonly outcome: FenceAnswer }
  | { readonly kind: 'forceResult'; readonly tag: number; readonly outcome: ForceAnswer };

/** `stale`: the node has already entered this incarnation or a later one. */
export type FenceAnswer =
  | { readonly kind: 'fenced'; readonly survivor: Survivor }
  | { readonly kind: 'refused'; readonly why: 'stale' };

export type ForceAnswer =
  | { readonly kind: 'forced'; readonly membership: LoggedMembership }
  | { readonly kind: 'refused'; readonly why: ForceRefusal };

export type ForceRefusal =
  /** The node is not waiting under the fence of this number: it never was, or has moved on. */
  | 'notFenced'
  | 'notHeir'
  /** The successor's log does not yet hold the entry that added it. */
  | 'notMember'
  | 'invalid';

export type AlarmId =
  /** A follower reports less durable log than it once acknowledged (H23). */
  | 'followerLostLog'
  /** A message came from a node that is not in the membership; it may be ahead of us, or removed. */
  | 'strangerMessage'
  /** A change of membership that was in force was cut: another leader never had it (Raft 6). */
  | 'membershipRolledBack';
