/**
 * Coordinates taking, sending, receiving and installing snapshots, and compacting the log. Runs in the cycles of the
 * Raft loop.
 *
 * Invariant (H18): a snapshot replaces the log only if it is durable here, whole and verified.
 */

import { assert } from '../../base/assert.ts';
import type { TaskProgress } from '../../base/task-progress.ts';
import { LogIndex, NodeId } from '../../base/units.ts';
import type { Clock } from '../../io/clock.ts';
import type { SnapshotAsk, SnapshotOffer, SnapshotRead } from '../../protocol/nodes/snapshots.ts';
import type { Input } from '../../raft/effects.ts';
import { SEGMENT_HEADER_SIZE_BYTES, type SnapshotDesc } from '../../raft/entry.ts';
import type { Membership } from '../../raft/membership.ts';
import type { InstallSnapshot, Message } from '../../raft/messages.ts';
import type { RaftCore } from '../../raft/raft-core.ts';
import type { CommitLog, LogBase } from '../../store/log/commit-log.ts';
import type { DerivedHome } from '../../store/state/derived-home.ts';
import { termBounds, termRuns } from '../../store/state/features/reconcile/term-runs.ts';
import type { SnapshotFiles } from '../../store/state/snapshot/snapshot-files.ts';
import type { SwitchableState } from '../../store/state/switchable-state.ts';
import type { BackupServiceEvent } from '../backup/backup-source.ts';
import { LogPins } from '../backup/log-pins.ts';
import { Pauses } from '../pauses.ts';
import type { PeerLink } from '../peers/peer-transport.ts';
import type { Stranding } from '../stranding.ts';
import { callerOf, offererProblem } from './caller-check.ts';
import { FETCH_PAUSE_MS, SNAPSHOT_LIMITS, type SnapshotLimits } from './limits.ts';
import { LogCompactor } from './log-compactor.ts';
import { type LogNeeds, logNeeds } from './log-needs.ts';
import { MemberContacts } from './member-contacts.ts';
import type { SnapshotEvent } from './snapshot-event.ts';
import type { Answer, PeerAddress, SnapshotAnswers, SnapshotPort } from './snapshot-port.ts';
import { SnapshotReceiver } from './snapshot-receiver.ts';
import { SnapshotSender } from './snapshot-sender.ts';
import {
  type InstallStatus,
  installStatus,
  installTasks,
  type SnapshotMetrics,
} from './snapshot-status.ts';
import { type SnapshotService, SnapshotTaker, type TakeOutcome } from './snapshot-taker.ts';
import { baseIndexOf, type StateRebuilder } from './state-rebuilder.ts';

/** What a replica needs if its log can be compacted. */
export interface SnapshotParts {
  readonly files: SnapshotFiles;
  readonly home: DerivedHome;
  /** The port must stay open until the replica is closed. */
  readonly port: SnapshotPort;
  readonly limits?: Partial<SnapshotLimits>;
  /** Whether the disk is nearly full, in which case nothing is kept for others. Default: never. */
  readonly isRoomScarce?: () => boolean;
}

export interface SnapshotCoordinatorOptions {
  readonly parts: SnapshotParts;
  readonly log: CommitLog;
  readonly state: SwitchableState;
  readonly core: RaftCore;
  readonly clock: Clock;
  readonly rebuilder: StateRebuilder;
  readonly stranding: Pick<Stranding, 'admitsOffer'>;
  readonly linkOf: (peer: NodeId) => PeerLink;
  readonly feed: (input: Input) => void;
  readonly send: (to: NodeId, message: Message) => void;
  readonly onEvent: (event: SnapshotEvent | BackupServiceEvent) => void;
  readonly onFatal: (error: unknown) => void;
}

/** When two offers overlap, either may still be installed. */
const STAGED_BASES_MAX = 2;

export class SnapshotCoordinator implements SnapshotAnswers, SnapshotService {
  readonly #options: SnapshotCoordinatorOptions;
  readonly #limits: SnapshotLimits;
  readonly #taker: SnapshotTaker;
  readonly #compactor: LogCompactor;
  readonly #sender: SnapshotSender;
  readonly #receiver: SnapshotReceiver;
  readonly #contacts: MemberContacts;
  readonly #pauses: Pauses;
  /** What backups are still reading. */
  readonly pins: LogPins;
  /** The bases offered with snapshots that are durable here, the newest last. */
  #staged: LogBase[] = [];
  #fetching: Promise<void> | null = null;
  #overridden: readonly NodeId[] = [];
  readonly #counts = { taken: 0, takeFailures: 0, installed: 0, takenMs: 0 };

  constructor(options: SnapshotCoordinatorOptions) {
    const { parts, log, state, core, clock, onEvent, onFatal, feed } = options;
    const { files, port } = parts;
    this.#options = options;
    this.#limits = { ...SNAPSHOT_LIMITS, ...parts.limits };
    this.#contacts = new MemberContacts(clock);
    this.#pauses = new Pauses(clock);
    const limits = this.#limits;
    this.pins = new LogPins({
      clock,
      isRoomScarce: parts.isRoomScarce ?? (() => false),
      onEnded: (holder, why) => onEvent({ kind: 'backupPinEnded', holder, why }),
    });
    this.#taker = new SnapshotTaker({
      clock,
      state,
      files,
      limits,
      onFatal,
      onTaken: (info, durationMs) => {
        this.#counts.taken++;
        this.#counts.takenMs = durationMs;
        const { appliedIndex: index, chunkCount } = info;
        onEvent({ kind: 'snapshotTaken', index, chunkCount, durationMs });
        this.check();
      },
      onFailed: (problem) => {
        this.#counts.takeFailures++;
        onEvent({ kind: 'snapshotNotTaken', problem });
      },
    });
    this.#compactor = new LogCompactor({
      log,
      core,
      state,
      files,
      feed,
      onFatal,
      wantSnapshot: () => this.#taker.want(),
      pinnedFrom: () => this.pins.floor(),
      onCompacted: ({ last }) => {
        onEvent({ kind: 'logCompacted', firstIndex: last.index + 1 });
        this.check();
      },
    });
    this.#sender = new SnapshotSender({
      log,
      files,
      port,
      clock,
      limits,
      onEvent,
      onFatal,
      term: () => core.term,
      termBounds: () => termBounds(state.rows(termRuns)),
      addressOf: (peer) => this.#addressOf(peer),
      onSent: (peer, base) => this.#onSent(peer, base),
      onFailed: (peer) => feed({ kind: 'snapshotFailed', peer }),
    });
    this.#receiver = new SnapshotReceiver({ log, files, port, clock, onEvent });
  }

  /** Call it from time to time, and when entries were applied. */
  check(): void {
    const { rebuilder } = this.#options;
    if (rebuilder.isSnapshotMissing) this.#fetchSoon();
    if (rebuilder.isNeeded) return;
    if (!this.#hasFittingSnapshot()) this.#taker.want();
    this.#taker.check();
    this.#compactor.check();
  }

  get files(): SnapshotFiles {
    return this.#options.parts.files;
  }

  /** Takes a snapshot of what is applied now; resolves when it is durable. */
  take(): Promise<TakeOutcome> {
    const { rebuilder } = this.#options;
    if (!rebuilder.isNeeded) return this.#taker.request();
    return Promise.resolve({
      kind: 'failed',
      why: 'this replica is itself waiting for a snapshot',
    });
  }

  onLead(): void {
    this.#contacts.onLead();
  }

  onHeard(peer: NodeId): void {
    this.#contacts.onHeard(peer);
  }

  onMembership({ members }: Membership): void {
    this.#contacts.forgetAllBut(new Set(members.map(({ nodeId }) => nodeId)));
  }

  /** Requests a snapshot as soon as the limits allow. */
  wantSnapshot(): void {
    this.#taker.want();
  }

  /** Starts the transfer that the core has requested. */
  sendTo(peer: NodeId): void {
    this.#sender.send(peer);
  }

  /** Whether the message may reach the core, which may then install the snapshot. */
  accepts({ snapshot }: InstallSnapshot): boolean {
    const { core } = this.#options;
    return snapshot.last.index <= core.commitIndex || this.#stagedAt(snapshot) !== null;
  }

  /** The log's base once the snapshot has replaced the log. */
  baseOf(snapshot: SnapshotDesc): LogBase {
    const staged = this.#stagedAt(snapshot);
    assert(staged !== null, 'a snapshot that replaces the log is durable here');
    return { desc: snapshot, headerCrc: staged.headerCrc };
  }

  /** Called when the installation is durable. */
  onInstalled(snapshot: SnapshotDesc): void {
    this.#counts.installed++;
    const { index } = snapshot.last;
    this.#staged = this.#staged.filter(({ desc }) => (desc?.last.index ?? 0) > index);
    this.#options.onEvent({ kind: 'snapshotInstalled', firstIndex: index + 1 });
    this.#options.rebuilder.check();
  }

  /** Resolves when no snapshot is being taken from the present state. */
  quiet(): Promise<void> {
    return this.#taker.idle();
  }

  needs(isDiskNearlyFull: boolean): LogNeeds {
    const { core, state, onEvent } = this.#options;
    const members = core.status().peers.map(({ nodeId, matchIndex }) => ({
      nodeId,
      matchIndex,
      silentMs: this.#contacts.silentMs(nodeId),
    }));
    const { appliedIndex } = state;
    const graceMs = this.#limits.memberGraceMs;
    const needs = logNeeds({ appliedIndex, members, graceMs, isDiskNearlyFull });
    if (needs.overridden.join() !== this.#overridden.join() && needs.overridden.length > 0) {
      onEvent({ kind: 'membersOverridden', peers: needs.overridden });
    }
    this.#overridden = needs.overridden;
    return needs;
  }

  get install(): InstallStatus | null {
    return installStatus(this.#options.rebuilder, this.#receiver.progress);
  }

  get tasks(): readonly TaskProgress[] {
    return installTasks(this.#options.rebuilder, this.#receiver.progress);
  }

  get metrics(): SnapshotMetrics {
    return {
      newestIndex: this.#options.parts.files.newest?.appliedIndex ?? LogIndex(0),
      ...this.#counts,
      sending: this.#sender.sendingCount,
      sentSizeBytes: this.#sender.sentSizeBytes,
      receivedSizeBytes: this.#receiver.receivedSizeBytes,
    };
  }

  // Handlers of the snapshot service.

  async offer(offer: SnapshotOffer): Promise<Answer<null>> {
    const { log, core, linkOf, parts, rebuilder } = this.#options;
    const { caller, snapshot, base } = offer;
    const problem = offererProblem(caller, log, linkOf) ?? this.#offerProblem(offer);
    if (problem !== null) return { kind: 'failed', why: problem };
    const index = base.desc?.last.index ?? LogIndex(0);
    // This log already has the base; the core will tell the leader.
    if (index <= core.commitIndex && !rebuilder.isSnapshotMissing)
      return { kind: 'answer', value: null };
    const address = this.#addressOf(NodeId(caller.nodeId));
    if (address === null)
      return { kind: 'failed', why: `the address of ${caller.nodeId} is unknown` };
    const release = parts.files.hold(snapshot.appliedIndex);
    try {
      const answer = await this.#receiver.pull(address, offer);
      if (answer.kind !== 'answer') return answer;
      const others = this.#staged.filter(({ desc }) => desc?.last.index !== index);
      this.#staged = [...others, base].slice(-STAGED_BASES_MAX);
      rebuilder.check();
      return answer;
    } catch (error) {
      this.#options.onFatal(error);
      return { kind: 'failed', why: 'this node is stopping' };
    } finally {
      release();
    }
  }

  read(read: SnapshotRead): Promise<Answer<Uint8Array>> {
    return this.#sender.read(read);
  }

  async newest(ask: SnapshotAsk): Promise<Answer<SnapshotOffer>> {
    return this.#sender.newest(ask);
  }

  async close(): Promise<void> {
    this.#pauses.close();
    this.#compactor.close();
    this.#options.parts.port.close();
    await Promise.all([this.#taker.close(), this.#receiver.close(), this.#sender.close()]);
    await this.#fetching;
  }

  #hasFittingSnapshot(): boolean {
    const { log, parts } = this.#options;
    const { desc } = log.base;
    return desc === null || (parts.files.newest?.logStart.index ?? 0) > desc.last.index;
  }

  #stagedAt({ last, endOffset }: SnapshotDesc): LogBase | null {
    const found = this.#staged.find(
      ({ desc }) =>
        desc?.last.index === last.index &&
        desc.last.term === last.term &&
        desc.endOffset === endOffset,
    );
    return found ?? null;
  }

  #offerProblem({ snapshot, base, term, termBounds: bounds = [] }: SnapshotOffer): string | null {
    if (!this.#options.stranding.admitsOffer(term, bounds))
      return 'This node has committed entries that the snapshot lacks';
    const { desc } = base;
    if (desc === null) return 'A complete log needs no snapshot';
    const { segmentSizeBytes } = this.#options.log.identity;
    const { appliedIndex, logStart } = snapshot;
    const fits =
      desc.endOffset % segmentSizeBytes === 0 &&
      logStart.index > desc.last.index &&
      logStart.offset >= desc.endOffset + SEGMENT_HEADER_SIZE_BYTES &&
      appliedIndex >= logStart.index;
    return fits ? null : 'The snapshot does not match the log that would follow it';
  }

  #onSent(peer: NodeId, snapshot: SnapshotDesc): void {
    const { core, feed, send } = this.#options;
    // If leadership has moved, the new leader sends its own snapshot.
    if (core.leader !== this.#options.log.identity.nodeId) return;
    send(peer, { kind: 'installSnapshot', term: core.term, snapshot });
    feed({ kind: 'snapshotSent', peer, index: snapshot.last.index });
  }

  /** Fetches a replacement for a lost snapshot from any member. */
  #fetchSoon(): void {
    if (this.#fetching !== null || this.#pauses.closed) return;
    this.#fetching = this.#fetch()
      .then(() => this.#pauses.wait(FETCH_PAUSE_MS))
      .then(() => {})
      .catch(this.#options.onFatal)
      .finally(() => {
        this.#fetching = null;
      });
  }

  async #fetch(): Promise<void> {
    const { core, log, parts, rebuilder, onEvent } = this.#options;
    const why: string[] = [];
    for (const { nodeId } of core.status().membership.membership.members) {
      const address = nodeId === log.identity.nodeId ? null : this.#addressOf(nodeId);
      if (address === null || !rebuilder.isSnapshotMissing || this.#pauses.closed) continue;
      const asked = await parts.port.newest(address, { caller: callerOf(log, nodeId) });
      if (asked.kind !== 'answer') {
        why.push(`${nodeId}: ${asked.kind === 'gone' ? 'it has no snapshot' : asked.why}`);
        continue;
      }
      const { snapshot } = asked.value;
      if (snapshot.logStart.index <= baseIndexOf(log)) {
        why.push(`${nodeId}: its newest snapshot is older than this log`);
        continue;
      }
      const pulled = await this.#receiver.pull(address, asked.value);
      if (pulled.kind === 'failed') why.push(`${nodeId}: ${pulled.why}`);
      rebuilder.check();
    }
    if (rebuilder.isSnapshotMissing && !this.#pauses.closed)
      onEvent({ kind: 'snapshotMissing', why });
  }

  #addressOf(nodeId: NodeId): PeerAddress | null {
    const { members } = this.#options.core.status().membership.membership;
    const said = this.#options.linkOf(nodeId).addresses?.raft;
    const raftAddress = said ?? members.find((member) => member.nodeId === nodeId)?.raftAddress;
    return raftAddress === undefined ? null : { nodeId, raftAddress };
  }
}
