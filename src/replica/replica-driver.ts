/**
 * A running replica as the broker and operators see it: proposals, reads, leadership transfers, membership changes
 * and status. The work is done in cycles (raft-loop.ts).
 *
 * Invariants:
 * - Nothing is proposed before a no-op of the current term is applied here: only then are the counters of derived
 *   state exact, from which the broker assigns queue offsets.
 * - Nothing is served below SERVED_LEVEL_MIN: there is no leadership until then.
 * - Every request is answered once, at the latest when the replica closes.
 *
 * Sources: hazards H11, H26, H29.
 */

import { CorruptionError, FatalError } from '../base/errors.ts';
import type { TaskProgress } from '../base/task-progress.ts';
import type { LogIndex, NodeId, Term } from '../base/units.ts';
import type { Timer } from '../io/clock.ts';
import { SERVED_LEVEL_MIN } from '../protocol/level-of.ts';
import type { Force } from '../raft/effects.ts';
import { payloadSizeBytesMax } from '../raft/entry.ts';
import type { LoggedMembership, MembershipStep } from '../raft/membership.ts';
import type { RaftCore } from '../raft/raft-core.ts';
import type { CommitLog } from '../store/log/commit-log.ts';
import type { CommittedEntry, DerivedState, RecordResult } from '../store/state/derived-state.ts';
import { BackupSource } from './backup/backup-source.ts';
import { DiskWatchdog } from './disk-watchdog.ts';
import { LeadershipGate } from './leadership-gate.ts';
import { OUTCOME_WAIT_MS, TICK_MS } from './limits.ts';
import { Operations } from './operations.ts';
import { MemberStoreIds } from './peers/member-store-ids.ts';
import { PeerRefusals, refusalsBy } from './peers/peer-refusals.ts';
import { requireCurrent } from './peers/supersession.ts';
import { Proposals } from './proposals.ts';
import { RaftLoop } from './raft-loop.ts';
import { ReadBarriers } from './read-barriers.ts';
import { Removal } from './removal.ts';
import type { LiveRepair } from './repair/live-repair.ts';
import type {
  ChangeOutcome,
  FenceOutcome,
  ForceOutcome,
  Leadership,
  LogExtent,
  NodeAddresses,
  ProposeOutcome,
  ReadOutcome,
  RecordsProposal,
  ReplicaStatus,
  TransferOutcome,
} from './replica.ts';
import type { ReplicaMetrics, ReplicaParts, RunningReplica } from './replica-options.ts';
import { logExtentOf, replicaStatus } from './replica-status.ts';
import { ReplicaTasks } from './replica-tasks.ts';
import type { SnapshotAnswers } from './snapshot/snapshot-port.ts';
import type { SnapshotService } from './snapshot/snapshot-taker.ts';
import { Ticker } from './ticker.ts';

export class ReplicaDriver implements RunningReplica {
  readonly log: CommitLog;
  readonly state: DerivedState;
  readonly repair: LiveRepair;
  readonly #options: ReplicaParts;
  readonly #core: RaftCore;
  readonly #gate = new LeadershipGate();
  readonly #proposals: Proposals;
  readonly #reads: ReadBarriers;
  readonly #operations: Operations;
  readonly #raftLoop: RaftLoop;
  readonly #ticker: Ticker;
  readonly #watchdog: DiskWatchdog;
  readonly #peerRefusals: PeerRefusals;
  readonly #removal: Removal;
  readonly #memberStoreIds: MemberStoreIds;
  readonly #appliedListeners: ((
    entry: CommittedEntry,
    results: readonly RecordResult[],
  ) => void)[] = [];
  readonly #roleListeners: ((status: ReplicaStatus) => void)[] = [];
  readonly #timers = new Set<Timer>();
  readonly #backups: BackupSource | null;
  readonly #tasks: ReplicaTasks;
  #halted = false;
  #awaitedMigration: boolean;
  #closing: Promise<void> | null = null;
  #refusedCount = 0;
  /** The index of the last membership whose removed nodes were dismissed. */
  #dismissedIndex: LogIndex | null = null;

  constructor(options: ReplicaParts, core: RaftCore, electionTimeoutTicksMin: number) {
    const { log, state, clock } = options;
    this.log = log;
    this.repair = options.repair;
    this.state = state;
    this.#options = options;
    this.#core = core;
    this.#awaitedMigration = this.awaitsMigration();
    const sizeBytesMax = payloadSizeBytesMax(log.identity.segmentSizeBytes);
    this.#proposals = new Proposals(sizeBytesMax, () => state.featureLevel);
    this.#reads = new ReadBarriers({
      later: (run) => this.#setTimer(0, run),
      ask: (tag) => this.#raftLoop.feed({ kind: 'read', tag }),
      appliedIndex: () => state.appliedIndex,
    });
    this.#operations = new Operations((input) => this.#raftLoop.feed(input));
    this.#raftLoop = new RaftLoop({
      replica: options,
      core,
      proposals: this.#proposals,
      mayServe: () => this.#gate.exactTerm !== null,
      events: {
        onRole: ({ role, term }) => this.#onRole(role === 'leader', term),
        onMembership: (current) => this.#onMembership(current),
        onEntryApplied: (entry, results) => this.#onEntryApplied(entry, results),
        onApplied: () => {
          // A snapshot brings its level without an entry.
          this.#checkLevel();
          this.#reads.onApplied();
          this.#raftLoop.snapshots?.check();
        },
        onReadResult: (result) => this.#reads.onResult(result),
        onTransferResult: (result) => this.#operations.onTransferResult(result),
        onChangeResult: (result) => this.#operations.onChangeResult(result),
        onFailOverResult: (result) => this.#operations.onFailOverResult(result),
        onFatal: (error) => this.#fail(error),
        beforeInput: () => this.#ticker.catchUp(),
        afterCycle: () => this.#ticker.reschedule(),
      },
    });
    this.#tasks = new ReplicaTasks(clock);
    this.#backups = this.#createBackups();
    this.#watchdog = new DiskWatchdog(log.diskStats, options.onEvent);
    const linkOf = (peer: NodeId) => options.transport.linkOf(peer);
    const { nodeId: self, storeUuid } = log.identity;
    this.#peerRefusals = new PeerRefusals({
      self,
      linkOf,
      nowMs: () => clock.monotonicMs(),
      onRefused: (refusedBy) => options.onEvent({ kind: 'refusedByGroup', refusedBy }),
    });
    this.#removal = new Removal({
      self,
      nowMs: () => clock.monotonicMs(),
      onRemoved: (by) => {
        options.onEvent({ kind: 'removedFromGroup', by });
        // Wakes requests that wait for a leader, since none will come.
        this.#tellRole();
      },
    });
    this.#memberStoreIds = new MemberStoreIds({
      self,
      storeUuid,
      linkOf,
      change: (steps, index) => this.#operations.change(steps, index),
      onRefused: (problems) => options.onEvent({ kind: 'storesNotPinned', problems }),
    });
    this.#ticker = this.#createTicker(electionTimeoutTicksMin);
  }

  /** Joins the group. */
  start(): void {
    this.#raftLoop.listen();
    this.#ticker.start();
  }

  status(): ReplicaStatus {
    const { transport, log, state } = this.#options;
    const install = this.#raftLoop.snapshots?.install ?? null;
    const linkOf = (peer: NodeId) => transport.linkOf(peer);
    const [core, { isRemoved }] = [this.#core.status(), this.#removal];
    return replicaStatus({ core, log, state, install, linkOf, isRemoved, loop: this.#raftLoop });
  }

  tasks(): readonly TaskProgress[] {
    const { snapshots, leaderCommitIndex } = this.#raftLoop;
    const backlogs = this.#tasks.look(this.status(), leaderCommitIndex);
    return [...(snapshots?.tasks ?? []), ...this.repair.tasks, ...backlogs];
  }

  metrics(): ReplicaMetrics {
    const { packer } = this.#raftLoop;
    return {
      entriesProposed: packer.entryCount,
      recordsProposed: packer.recordCount,
      bytesProposed: packer.payloadSizeBytes,
      proposalsRefused: this.#refusedCount,
      proposalsQueued: this.#proposals.queuedCount,
      entriesOpen: this.#proposals.openCount,
      readsWaiting: this.#reads.waitingCount,
      leadershipsGained: this.#gate.gainedCount,
      pausesSeen: this.#ticker.pauseCount,
      tickDelays: this.#ticker.delays,
      diskStalled: this.#watchdog.stalled,
      peers: this.#options.transport.counters,
      snapshots: this.#raftLoop.snapshots?.metrics ?? null,
    };
  }

  get snapshotAnswers(): SnapshotAnswers | null {
    return this.#raftLoop.snapshots;
  }

  get snapshotService(): SnapshotService | null {
    return this.#raftLoop.snapshots;
  }

  get backups(): BackupSource | null {
    return this.#backups;
  }

  logExtent(isDiskNearlyFull: boolean): LogExtent {
    const needs = this.#raftLoop.snapshots?.needs(isDiskNearlyFull) ?? null;
    return logExtentOf(this.log, this.#core.status().endOffset, needs);
  }

  leadership(): Leadership | null {
    return this.#halted ? null : this.#gate.leadership;
  }

  awaitsMigration(): boolean {
    return this.state.featureLevel < (this.#options.servedLevelMin ?? SERVED_LEVEL_MIN);
  }

  term(): Term {
    return this.#core.term;
  }

  leader(): NodeId | null {
    return this.#core.leader;
  }

  addressesOf(nodeId: NodeId): NodeAddresses | null {
    if (nodeId === this.#options.identity.nodeId) return this.#options.addresses;
    return this.#options.transport.linkOf(nodeId).addresses;
  }

  propose(proposal: RecordsProposal, onQueued?: () => void): Promise<ProposeOutcome> {
    if (this.#halted || this.#gate.exactTerm === null) {
      this.#refusedCount++;
      return Promise.resolve({ kind: 'rejected', why: 'notLeader' });
    }
    return new Promise((resolve) => {
      const refused = this.#core.isSecondSiteMissing
        ? 'busy'
        : this.#proposals.enqueue(proposal, resolve);
      if (refused === null) {
        this.#raftLoop.packScheduler.check();
        onQueued?.();
        return;
      }
      this.#refusedCount++;
      resolve({ kind: 'rejected', why: refused });
    });
  }

  readBarrier(): Promise<ReadOutcome> {
    return this.#reads.wait();
  }

  transferLeadership(to: NodeId): Promise<TransferOutcome> {
    return this.#operations.transfer(to);
  }

  changeMembership(
    steps: readonly MembershipStep[],
    ifMembershipIndex: LogIndex,
  ): Promise<ChangeOutcome> {
    return this.#operations.change(steps, ifMembershipIndex);
  }

  fence(incarnation: number): Promise<FenceOutcome> {
    return this.#operations.fence(incarnation);
  }

  force(force: Force): Promise<ForceOutcome> {
    return this.#operations.force(force);
  }

  onLeadership(listener: (leadership: Leadership | null) => void): void {
    this.#gate.onChange(listener);
  }

  onRoleChange(listener: (status: ReplicaStatus) => void): void {
    this.#roleListeners.push(listener);
  }

  onApplied(listener: (entry: CommittedEntry, results: readonly RecordResult[]) => void): void {
    this.#appliedListeners.push(listener);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#halt();
    this.#gate.lose();
    this.#proposals.rejectQueued();
    this.#proposals.giveUp(this.#proposals.openTags());
    await this.#options.transport.close();
    await Promise.all([this.#backups?.close(), this.#raftLoop.close()]);
    await this.state.close();
    await this.log.close();
  }

  #halt(): void {
    this.#halted = true;
    this.repair.stop();
    this.#raftLoop.halt();
    this.#reads.close();
    this.#operations.close();
    this.#ticker.stop();
    for (const timer of this.#timers) timer.cancel();
    this.#timers.clear();
  }

  #fail(error: unknown): void {
    if (this.#halted) return;
    this.#halt();
    if (error instanceof CorruptionError) {
      const message = `Cannot continue with a damaged log: ${error.message}`;
      this.#options.onFatal(new FatalError('logDamaged', message, { cause: error }));
      return;
    }
    this.#options.onFatal(error instanceof Error ? error : new Error(String(error)));
  }

  #createTicker(electionTimeoutTicksMin: number): Ticker {
    const { clock, tickMs = TICK_MS } = this.#options;
    return new Ticker({
      clock,
      tickMs,
      gapMsMax: (electionTimeoutTicksMin * tickMs) / 2,
      ticksUntilDue: () => (this.#removal.isRemoved ? 1 : this.#raftLoop.ticksUntilDue),
      onTicks: (count) => this.#onTicks(count),
      onResume: () => this.#raftLoop.feed({ kind: 'resumed' }),
    });
  }

  #createBackups(): BackupSource | null {
    const { log, clock, version = '', snapshots: parts, onEvent } = this.#options;
    const { snapshots } = this.#raftLoop;
    if (snapshots === null || parts === undefined) return null;
    return new BackupSource({
      log,
      core: this.#core,
      files: parts.files,
      pins: snapshots.pins,
      clock,
      version,
      onEvent,
      isAwaitingSnapshot: () => snapshots.install !== null,
      wantSnapshot: () => snapshots.wantSnapshot(),
      readBarrier: () => this.readBarrier(),
    });
  }

  #onTicks(count: number): void {
    try {
      const isChanged = this.#watchdog.check();
      const isStalled = this.#watchdog.stalled;
      if (isChanged) this.#raftLoop.feed({ kind: 'diskHealth', isStalled });
      this.#checkStanding();
    } catch (error) {
      this.#fail(error);
      return;
    }
    for (let i = 0; i < count; i++) this.#raftLoop.feed({ kind: 'tick' });
    this.#raftLoop.snapshots?.check();
    if (this.leadership() !== null) this.#memberStoreIds.onTick(this.#core.status(), count);
    else this.#handOverIfBuilding();
    // A transfer may end without an effect, so proposals that waited for it are packed here at the latest.
    if (this.#proposals.queuedCount > 0) this.#raftLoop.pack();
  }

  #handOverIfBuilding(): void {
    const { building } = this.#raftLoop;
    const isLeading = this.#core.leader === this.log.identity.nodeId;
    if (!isLeading || this.#core.transferTo !== null || !building.isOwn) return;
    const successor = building.successorIn(this.#core.status());
    // It never rejects. After a refusal or a timeout, the next tick tries again.
    if (successor !== null) void this.#operations.transfer(successor);
  }

  #checkStanding(): void {
    const { membership, commitIndex } = this.#core;
    const self = this.log.identity.nodeId;
    const linkOf = (peer: NodeId) => this.#options.transport.linkOf(peer);
    if (membership.index <= commitIndex && membership.index !== this.#dismissedIndex) {
      this.#dismissedIndex = membership.index;
      this.#options.transport.dismiss(membership.membership.removed);
    }
    const refusedBy = refusalsBy(membership.membership, self, linkOf);
    requireCurrent(refusedBy);
    this.#removal.check({
      membership: membership.membership,
      isCommitted: membership.index <= commitIndex,
      refusedBy,
    });
    this.#peerRefusals.check(membership.membership);
  }

  #onRole(isLeader: boolean, term: Term): void {
    if (this.#gate.exactTerm !== null && !(isLeader && term === this.#gate.exactTerm)) {
      this.#gate.lose();
      this.#proposals.rejectQueued();
      this.#giveUpLater();
    }
    if (isLeader) this.#raftLoop.snapshots?.onLead();
    this.#gate.onRole(isLeader, term);
    this.#tellRole();
  }

  #tellRole(): void {
    const status = this.status();
    for (const listener of this.#roleListeners) listener(status);
  }

  #onMembership(current: LoggedMembership): void {
    this.#options.transport.setMembership(current);
    this.#raftLoop.snapshots?.onMembership(current.membership);
    this.#options.onEvent({ kind: 'membershipChanged', current });
  }

  /** Open outcomes may still become known as a follower, so they are given up only after a delay. */
  #giveUpLater(): void {
    const tags = this.#proposals.openTags();
    if (tags.length === 0) return;
    this.#setTimer(OUTCOME_WAIT_MS, () => this.#proposals.giveUp(tags));
  }

  #onEntryApplied(entry: CommittedEntry, results: readonly RecordResult[]): void {
    for (const listener of this.#appliedListeners) listener(entry, results);
    this.#proposals.onApplied(entry, results);
    if (entry.type === 'noop') this.#gate.onNoopApplied(entry.term);
    this.#checkLevel();
  }

  #checkLevel(): void {
    const awaitsMigration = this.awaitsMigration();
    if (!awaitsMigration) this.#gate.open();
    if (awaitsMigration === this.#awaitedMigration) return;
    this.#awaitedMigration = awaitsMigration;
    this.#tellRole();
  }

  #setTimer(delayMs: number, onFire: () => void): void {
    const timer = this.#options.clock.setTimer(delayMs, () => {
      this.#timers.delete(timer);
      onFire();
    });
    this.#timers.add(timer);
  }
}
