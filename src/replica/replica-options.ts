/** What a replica is started from, and what it offers beyond the contract in replica.ts. */
import type { RandomSource } from '../base/random-source.ts';
import type { TaskProgress } from '../base/task-progress.ts';
import type { LogIndex, NodeId, Term } from '../base/units.ts';
import type { Clock } from '../io/clock.ts';
import type { AlarmId, Force } from '../raft/effects.ts';
import type { ChangeProblem, LoggedMembership } from '../raft/membership.ts';
import type { CommitLog } from '../store/log/commit-log.ts';
import type { DerivedState } from '../store/state/derived-state.ts';
import type { SwitchableState } from '../store/state/switchable-state.ts';
import type { BackupServiceEvent, BackupSource } from './backup/backup-source.ts';
import type { DirectoryTrust } from './copy-guard.ts';
import type { PeerCounters, PeerTransport } from './peers/peer-transport.ts';
import type { LiveRepair, LiveRepairEvent } from './repair/live-repair.ts';
import type { RepairClient } from './repair/repair-client.ts';
import type {
  FenceOutcome,
  ForceOutcome,
  GroupMember,
  LogExtent,
  NodeAddresses,
  PeerRefusalStatus,
  Replica,
} from './replica.ts';
import type { SnapshotParts } from './snapshot/snapshot-coordinator.ts';
import type { SnapshotEvent } from './snapshot/snapshot-event.ts';
import type { SnapshotAnswers } from './snapshot/snapshot-port.ts';
import type { SnapshotMetrics } from './snapshot/snapshot-status.ts';
import type { SnapshotService } from './snapshot/snapshot-taker.ts';
import type { StrandingNote } from './stranding.ts';
import type { TickDelays } from './tick-delays.ts';
import type { MustYield } from './yielding.ts';

export interface ReplicaOptions {
  readonly identity: {
    readonly clusterId: string;
    readonly groupId: string;
    readonly nodeId: NodeId;
  };
  /**
   * The founding members, permanently the same on every node. They are the membership until the first config entry. A
   * node that joins later is not among them.
   */
  readonly members: readonly GroupMember[];
  /** The addresses of this node, which it announces to the peers. */
  readonly addresses: NodeAddresses;
  /** The open log; the replica closes it. */
  readonly log: CommitLog;
  /** The open state; the replica closes it. */
  readonly state: DerivedState;
  /** A transport that is not started yet; the replica starts and closes it. */
  readonly transport: PeerTransport;
  /** If absent, nothing is ever removed from the log. */
  readonly snapshots?: SnapshotParts;
  /** The replica closes the client. Without one, damage is not repaired from other members. */
  readonly repairClient?: RepairClient;
  /** Default: the directory is no copy. */
  readonly trust?: DirectoryTrust;
  /** Default: a stranded node forgets that at a restart. */
  readonly strandingNote?: StrandingNote;
  /** Default: long work never gives way to other brokers. */
  readonly mustYield?: MustYield;
  readonly clock: Clock;
  readonly random: RandomSource;
  /** This program's version, recorded in backups. */
  readonly version?: string;
  readonly tickMs?: number;
  /** Only the simulator sets this. */
  readonly recentSizeBytes?: number;
  /** Default: SERVED_LEVEL_MIN. Only tests of a bare replica set this, since nobody raises their level. */
  readonly servedLevelMin?: number;
  readonly timing?: Partial<RaftTiming>;
  /** Called at most once. The replica has halted; the owner ends the process. */
  readonly onFatal: (error: Error) => void;
  readonly onEvent: (event: ReplicaEvent) => void;
  /** Progress of the work before `startReplica` resolves. Later work is in `RunningReplica.tasks`. */
  readonly onStartProgress?: (progress: TaskProgress) => void;
}

/** The options with derived state that can be replaced. */
export interface ReplicaParts extends ReplicaOptions {
  readonly state: SwitchableState;
  readonly repair: LiveRepair;
}

/** Times in ticks; the defaults are in raft/limits.ts. */
export interface RaftTiming {
  readonly heartbeatTicks: number;
  readonly idleHeartbeatTicks: number;
  readonly electionTimeoutTicksMin: number;
  readonly electionTimeoutTicksMax: number;
  readonly progressTimeoutTicks: number;
  readonly extentPollTicks: number;
  readonly preferenceTicks: number;
}

/** What an operator should read in the log; nothing here needs an answer. */
export type ReplicaEvent =
  | { readonly kind: 'alarm'; readonly id: AlarmId; readonly details: object }
  /** The log does not continue where a leader says it does: a damaged or foreign copy. */
  | { readonly kind: 'chainBroken'; readonly from: NodeId; readonly index: number }
  /** The new membership is in force here, committed or not. */
  | { readonly kind: 'membershipChanged'; readonly current: LoggedMembership }
  | SnapshotEvent
  | BackupServiceEvent
  | LiveRepairEvent
  /** A leader asked to install a snapshot that is not staged here. */
  | { readonly kind: 'snapshotIgnored'; readonly from: NodeId; readonly index: LogIndex }
  /** Most members refuse this node. If the refusals last, the replica gives up. */
  | { readonly kind: 'refusedByGroup'; readonly refusedBy: readonly PeerRefusalStatus[] }
  /** This node was removed and exits soon. `by`: the nodes that reported it; empty if its own log did. */
  | { readonly kind: 'removedFromGroup'; readonly by: readonly NodeId[] }
  /** A message of a later incarnation arrived: see `ReplicaStatus.supersededBy`. */
  | { readonly kind: 'superseded'; readonly by: NodeId; readonly term: Term }
  /** The members' store ids cannot be written into the membership, and a retry will not help. */
  | { readonly kind: 'storesNotPinned'; readonly problems: readonly ChangeProblem[] }
  /** A log write has been unfinished for too long; as a leader we step down (H11). */
  | { readonly kind: 'diskStalled'; readonly pendingMs: number }
  | { readonly kind: 'diskRecovered' };

/** Cumulative counts and current sizes, for metrics. */
export interface ReplicaMetrics {
  readonly entriesProposed: number;
  readonly recordsProposed: number;
  readonly bytesProposed: number;
  readonly proposalsRefused: number;
  readonly proposalsQueued: number;
  readonly entriesOpen: number;
  readonly readsWaiting: number;
  readonly leadershipsGained: number;
  readonly pausesSeen: number;
  readonly tickDelays: Omit<TickDelays, 'add'>;
  readonly diskStalled: boolean;
  readonly peers: PeerCounters;
  /** null for a replica without snapshots. */
  readonly snapshots: SnapshotMetrics | null;
}

export interface RunningReplica extends Replica {
  metrics(): ReplicaMetrics;
  /** The first phase of a forced failover, in any role (raft/fail-over.ts). Resolves when durable; never rejects. */
  fence(incarnation: number): Promise<FenceOutcome>;
  /** The second phase, at the successor of the survivors. Resolves when durable; never rejects. */
  force(force: Force): Promise<ForceOutcome>;
  /** The long tasks that run now. Call it regularly: a backlog is noticed by comparing calls. */
  tasks(): readonly TaskProgress[];
  readonly repair: LiveRepair;
  /** null for a replica without snapshots. */
  readonly snapshotAnswers: SnapshotAnswers | null;
  /** null for a replica without snapshots. */
  readonly snapshotService: SnapshotService | null;
  /** null for a replica without snapshots. */
  readonly backups: BackupSource | null;
  /**
   * The log as far as retention is concerned, at this moment.
   * @param isDiskNearlyFull if true, members that are behind do not count (H17)
   */
  logExtent(isDiskNearlyFull: boolean): LogExtent;
}
