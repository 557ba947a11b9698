/**
 * Runs the cycles of a replica. A cycle is an input, a step of the core, and its effects on log, peers and derived
 * state. The public operations are in replica-driver.ts.
 *
 * Invariants:
 * - One cycle at a time. What happens during a cycle waits for its end.
 * - Persist effects reach the log in order; what waits for a persist is sent when it is durable.
 *
 * Sources: Raft thesis 10.2.1 (the leader writes and sends in parallel); hazards H14, H29.
 */
import { assert, unreachable } from '../base/assert.ts';
import { LogIndex, type NodeId } from '../base/units.ts';
import { chainCrcOf } from '../protocol/log/entry-codec.ts';
import type { ReceivedEntry } from '../protocol/nodes/peer-codec.ts';
import type {
  ChangeResult,
  Effect,
  FailOverResult,
  Input,
  PersistEffect,
  ReadResult,
  TransferResult,
} from '../raft/effects.ts';
import type { EntryId } from '../raft/entry.ts';
import type { LoggedMembership } from '../raft/membership.ts';
import type { AppendRequest, Envelope, Message } from '../raft/messages.ts';
import type { RaftCore } from '../raft/raft-core.ts';
import type { CommittedEntry, RecordResult } from '../store/state/derived-state.ts';
import { ApplyLoop } from './apply-loop.ts';
import { Building } from './building.ts';
import { CatchUpPace, urgencyOf } from './catch-up-pace.ts';
import { CommitNotices, isCommitNotice } from './commit-notices.ts';
import { CopyGuard } from './copy-guard.ts';
import { EntrySender } from './entry-sender.ts';
import { LOG_WRITES_PENDING_MAX } from './limits.ts';
import { PackScheduler } from './pack-scheduler.ts';
import { Packer } from './packer.ts';
import { PeerPromises } from './peers/peer-promises.ts';
import { type CycleBytes, NO_CYCLE_BYTES, PersistRunner } from './persist-runner.ts';
import type { Proposals } from './proposals.ts';
import type { ReplicaParts } from './replica-options.ts';
import { SnapshotCoordinator } from './snapshot/snapshot-coordinator.ts';
import { StateRebuilder } from './snapshot/state-rebuilder.ts';
import { Stranding } from './stranding.ts';
import { ReplicaYielding } from './yielding.ts';

/** An input waiting for its step. */
interface CycleInput {
  readonly input: Input;
  /** Entries that came with a message. */
  readonly received: readonly ReceivedEntry[];
  /** Messages that waited for a log write; they are sent before the step. */
  readonly due: readonly Envelope[];
}

/** Callbacks, each of which runs inside a cycle. */
export interface CycleEvents {
  /** The core's role, term or leader changed. */
  readonly onRole: (role: Extract<Effect, { kind: 'role' }>) => void;
  readonly onMembership: (current: LoggedMembership) => void;
  readonly onEntryApplied: (entry: CommittedEntry, results: readonly RecordResult[]) => void;
  /** The applied index has grown, by one entry or more. */
  readonly onApplied: () => void;
  readonly onReadResult: (result: ReadResult) => void;
  readonly onTransferResult: (result: TransferResult) => void;
  readonly onChangeResult: (result: ChangeResult) => void;
  readonly onFailOverResult: (result: FailOverResult) => void;
  readonly onFatal: (error: unknown) => void;
  /** These two run outside of cycles. */
  readonly beforeInput: () => void;
  readonly afterCycle: () => void;
}

export interface RaftLoopOptions {
  readonly replica: ReplicaParts;
  readonly core: RaftCore;
  readonly proposals: Proposals;
  readonly mayServe: () => boolean;
  readonly events: CycleEvents;
}

const NONE: readonly never[] = [];

export class RaftLoop {
  readonly packer: Packer;
  readonly packScheduler: PackScheduler;
  readonly building: Building;
  readonly copyGuard: CopyGuard;
  readonly stranding: Stranding;
  /** null: this replica has no snapshots, and its log is never compacted. */
  readonly snapshots: SnapshotCoordinator | null;
  /** The highest commit index that a leader has announced; for progress reports only. */
  leaderCommitIndex = LogIndex(0);
  readonly #rebuilder: StateRebuilder | null;
  readonly #options: RaftLoopOptions;
  readonly #core: RaftCore;
  readonly #persistRunner: PersistRunner;
  readonly #sender: EntrySender;
  readonly #pace: CatchUpPace;
  readonly #applyLoop: ApplyLoop;
  readonly #promises: PeerPromises;
  readonly #notices: CommitNotices;
  #inbox: CycleInput[] = [];
  #inCycle = false;
  /** Set when queued proposals may be packed in the next cycle. */
  #packDue = false;
  #lastIndexAtTick: LogIndex | null = null;
  #halted = false;

  constructor(options: RaftLoopOptions) {
    const { core, proposals, mayServe, events } = options;
    const { log, state, transport, clock } = options.replica;
    const { onFatal } = events;
    this.#options = options;
    this.#core = core;
    this.building = new Building({ core, log, state, clock });
    this.copyGuard = new CopyGuard({
      core,
      self: log.identity.nodeId,
      linkOf: (peer) => transport.linkOf(peer),
      trust: options.replica.trust,
    });
    this.stranding = new Stranding(core, options.replica.strandingNote);
    const yielding = new ReplicaYielding(core, options.replica);
    this.#rebuilder = this.#createRebuilder(yielding);
    this.snapshots = this.#createSnapshotCoordinator();
    this.#persistRunner = new PersistRunner(
      log,
      (snapshot) => this.#snapshotCoordinator.baseOf(snapshot),
      (effect) => this.#onDurable(effect),
    );
    this.#pace = new CatchUpPace(
      clock,
      (peer) => urgencyOf(core.status(), peer),
      yielding.copyYields,
    );
    const logIsFree = () => this.#persistRunner.pendingCount < LOG_WRITES_PENDING_MAX;
    this.packScheduler = new PackScheduler({
      clock,
      proposals,
      logIsFree,
      isSerial: () => this.packer.isSerial,
      pack: () => this.pack(),
    });
    this.packer = new Packer({
      core,
      proposals,
      mayServe,
      isTransferring: () => core.transferTo !== null,
      logIsFree,
      propose: (proposal, proposed) =>
        this.#step({ kind: 'propose', proposals: [proposal] }, { received: NONE, proposed }),
      onAppended: (entry) => this.#pace.onProposed(entry),
    });
    this.#sender = new EntrySender({
      log,
      transport,
      clock,
      onFatal,
      pace: this.#pace,
      currentTerm: () => core.term,
      onUnreachable: (peer) => this.feed({ kind: 'peerUnreachable', peer }),
      onOldRead: (peer, entries) => this.feed({ kind: 'entriesRead', peer, entries }),
    });
    this.#notices = new CommitNotices(core, (to, message) => this.#sender.send(to, message));
    const storeOf = (peer: NodeId) => transport.linkOf(peer).storeUuid;
    this.#promises = new PeerPromises({ core, log, storeOf });
    this.#applyLoop = new ApplyLoop({
      log,
      state,
      clock,
      onFatal,
      onEntry: events.onEntryApplied,
      onReady: () => this.#cycle(),
      mustYield: () => this.building.isOwn && yielding.buildYields(),
    });
  }

  /** Ticks are slept through only when the whole log is applied, and has not grown since the last tick. */
  get ticksUntilDue(): number {
    const { replica, proposals } = this.#options;
    const { lastIndex } = this.#core;
    const isIdle =
      lastIndex === this.#lastIndexAtTick &&
      lastIndex === replica.state.appliedIndex &&
      proposals.queuedCount === 0 &&
      replica.log.diskStats.oldestPendingMs() === 0;
    return isIdle ? this.#core.ticksUntilDue : 1;
  }

  /** Starts receiving from the peers. */
  listen(): void {
    this.#options.replica.transport.start({
      onMessage: (from, message, received) => this.#onMessage(from, message, received),
      onAllConnected: () => this.feed({ kind: 'allConnected' }),
      onUnreachable: (peer) => this.feed({ kind: 'peerUnreachable', peer }),
    });
  }

  /** Gives the core an input: at once, or at the end of the cycle that is running. */
  feed(input: Input, { received = NONE, due = NONE }: Partial<CycleInput> = {}): void {
    if (!this.#inCycle) this.#options.events.beforeInput();
    if (this.#halted) return;
    this.#inbox.push({ input, received, due });
    this.#cycle();
  }

  /** Packs queued proposals into entries, if possible. */
  pack(): void {
    if (!this.#inCycle) this.#options.events.beforeInput();
    this.#packDue = true;
    this.#cycle();
  }

  /** Prevents further cycles. */
  halt(): void {
    this.#halted = true;
    this.#inbox = [];
    this.packScheduler.stop();
  }

  /** Stops reading for peers and applying. */
  async close(): Promise<void> {
    await this.snapshots?.close();
    await this.#rebuilder?.close();
    await this.#sender.close();
    await this.#applyLoop.close();
  }

  /** Works until nothing is left to do at once. Sends and writes come before applying. */
  #cycle(): void {
    if (this.#inCycle || this.#halted) return;
    const { replica, events } = this.#options;
    this.#inCycle = true;
    try {
      this.#drain();
      // After a full slice, `hasWork` is false for the rest of this cycle.
      while (this.#applyLoop.hasWork && this.#applyLoop.runSlice()) {
        const index = replica.state.appliedIndex;
        this.#pace.onApplied(index);
        this.#inbox.push({ input: { kind: 'applied', index }, received: NONE, due: NONE });
        events.onApplied();
        this.packScheduler.check();
        this.#drain();
      }
    } catch (error) {
      // A bug, a damaged log or a failed disk: halt, and let the owner of the process decide.
      events.onFatal(error);
    } finally {
      this.#inCycle = false;
    }
    events.afterCycle();
  }

  #drain(): void {
    while (!this.#halted) {
      const next = this.#inbox.shift();
      if (next !== undefined) {
        for (const { to, message } of next.due) this.#sender.send(to, message);
        this.#step(next.input, { received: next.received, proposed: NO_CYCLE_BYTES.proposed });
      } else if (this.#packDue) {
        this.#packDue = false;
        this.packer.pack();
      } else {
        return;
      }
    }
  }

  #step(input: Input, bytes: CycleBytes): void {
    if (input.kind === 'receive' && !this.#isAcceptable(input.from, input.message, bytes)) return;
    const effects = this.#core.step(input);
    if (input.kind === 'receive') this.#promises.observe(input.from, input.message);
    // Writes first: then the bytes of what is sent in the same cycle are in the cache.
    for (const effect of effects) {
      if (effect.kind !== 'persist') continue;
      this.#persistRunner.write(effect, bytes, this.#core.commitIndex);
    }
    for (const effect of effects) this.#run(effect, bytes);
    this.copyGuard.afterStep();
    if (input.kind === 'receive' && isCommitNotice(input.message))
      this.#options.replica.log.saveCommitIndex();
    if (input.kind !== 'tick') return;
    this.#notices.onTick();
    this.#lastIndexAtTick = this.#core.lastIndex;
    this.#applyLoop.release();
    this.building.onTick();
  }

  #run(effect: Effect, { received }: CycleBytes): void {
    const { replica, events } = this.#options;
    switch (effect.kind) {
      case 'persist':
        return;
      case 'send':
        this.#sender.send(effect.to, this.building.marked(effect.message));
        return;
      case 'apply':
        this.#notices.onCommit();
        this.#applyLoop.extendTo(effect.to, received);
        replica.log.noteCommitIndex(effect.to);
        this.#rebuilder?.commitTo(effect.to);
        return;
      case 'readEntries':
        this.#sender.readOld(effect);
        return;
      case 'proposeResult':
        this.packer.onResult(effect);
        return;
      case 'readResult':
        events.onReadResult(effect);
        return;
      case 'transferResult':
        this.#packDue = true;
        events.onTransferResult(effect);
        return;
      case 'changeResult':
        events.onChangeResult(effect);
        return;
      case 'fenceResult':
      case 'forceResult':
        events.onFailOverResult(effect);
        return;
      case 'superseded':
        replica.onEvent(effect);
        return;
      case 'sendSnapshot':
        this.#snapshotCoordinator.sendTo(effect.to);
        return;
      case 'membership':
        events.onMembership(effect.current);
        return;
      case 'role':
        if (effect.role === 'leader') this.building.onLead();
        events.onRole(effect);
        return;
      case 'alarm': {
        const { id, details } = effect;
        replica.onEvent({ kind: 'alarm', id, details });
        return;
      }
      default:
        unreachable(effect);
    }
  }

  /** The core refers to snapshots only if the log can be compacted. */
  get #snapshotCoordinator(): SnapshotCoordinator {
    assert(this.snapshots !== null, 'a log that is removed from has snapshots');
    return this.snapshots;
  }

  #createRebuilder({ pauseBuild }: ReplicaYielding): StateRebuilder | null {
    const { replica, events } = this.#options;
    const { snapshots, log, state, onEvent } = replica;
    if (snapshots === undefined) return null;
    const { files, home } = snapshots;
    return new StateRebuilder({
      log,
      state,
      home,
      files,
      beforeRead: pauseBuild,
      beforeSwitch: () => this.#snapshotCoordinator.quiet(),
      onRebuilt: ({ appliedIndex }) => {
        onEvent({ kind: 'stateRebuilt', index: appliedIndex });
        // The applied index is beyond the snapshot if later entries have been applied since.
        this.feed({ kind: 'applied', index: state.appliedIndex });
        events.onApplied();
        this.snapshots?.check();
      },
      onFatal: events.onFatal,
    });
  }

  #createSnapshotCoordinator(): SnapshotCoordinator | null {
    const { replica, core, events } = this.#options;
    const { snapshots: parts, log, state, clock, transport, onEvent } = replica;
    const rebuilder = this.#rebuilder;
    if (parts === undefined || rebuilder === null) return null;
    return new SnapshotCoordinator({
      parts,
      log,
      state,
      core,
      clock,
      rebuilder,
      stranding: this.stranding,
      onEvent,
      linkOf: (peer) => transport.linkOf(peer),
      feed: (input) => this.feed(input),
      send: (to, message) => this.#sender.send(to, message),
      onFatal: events.onFatal,
    });
  }

  #onMessage(from: NodeId, message: Message, received: readonly ReceivedEntry[]): void {
    this.snapshots?.onHeard(from);
    this.building.onReceived(from, message);
    if (message.kind === 'appendRequest') {
      if (message.commitIndex > this.leaderCommitIndex)
        this.leaderCommitIndex = message.commitIndex;
      if (isCopyOfOldEntries(message)) this.#applyLoop.yieldToCopy();
    }
    this.feed({ kind: 'receive', from, message }, { received });
  }

  #onDurable(effect: PersistEffect): void {
    this.feed({ kind: 'persisted', token: effect.token }, { due: effect.after });
    this.packScheduler.check();
    if (effect.snapshot !== null) this.#snapshotCoordinator.onInstalled(effect.snapshot);
  }

  #isAcceptable(from: NodeId, message: Message, { received }: CycleBytes): boolean {
    const { onEvent } = this.#options.replica;
    if (!this.stranding.admits(message) || !this.copyGuard.admits(message)) return false;
    if (message.kind === 'installSnapshot') {
      if (this.snapshots?.accepts(message) === true) return true;
      // The snapshot was staged by an earlier process, or not at all: the leader will offer it again.
      onEvent({ kind: 'snapshotIgnored', from, index: message.snapshot.last.index });
      return false;
    }
    const first = received[0];
    if (message.kind !== 'appendRequest' || first === undefined) return true;
    if (this.#continuesOurLog(message.prev, first)) return true;
    onEvent({ kind: 'chainBroken', from, index: first.desc.index });
    this.stranding.onChainBroken(message, message.prev);
    return false;
  }

  /** The same (index, term) with a different chain means that one copy is damaged or foreign (H5). */
  #continuesOurLog(prev: EntryId, first: ReceivedEntry): boolean {
    if (prev.index > 0 && this.#core.entryAt(prev.index)?.term !== prev.term) return true;
    const headerCrc = this.#options.replica.log.recentHeaderCrcAt(prev.index);
    return headerCrc === null || chainCrcOf(first.bytes, headerCrc) === first.chainCrc;
  }
}

/** Whether the leader has committed at least as many further entries as the request carries. */
function isCopyOfOldEntries({ prev, entries, commitIndex }: AppendRequest): boolean {
  return entries.length > 1 && commitIndex - prev.index >= 2 * entries.length;
}
