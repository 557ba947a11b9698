/**
 * A node is *building* while its derived state is far behind its own log: it is new, has installed a snapshot, or has
 * lost its database. That can take hours. Raft needs only the log, so the node votes and counts for commits meanwhile.
 *
 * It may have the longest log, and must then win an election. It cannot serve (leadership-gate.ts), so it brings
 * another voter up to date and hands over. Each node tells its leader in its heartbeat replies whether it is building.
 */
import { advance, type NodeId } from '../base/units.ts';
import type { Clock } from '../io/clock.ts';
import type { CoreStatus } from '../raft/core-types.ts';
import type { Message } from '../raft/messages.ts';
import type { RaftCore } from '../raft/raft-core.ts';
import type { CommitLog } from '../store/log/commit-log.ts';
import type { DerivedState } from '../store/state/derived-state.ts';
import { BACKLOG_AGE_MS_MIN } from './limits.ts';
import { isBehindLog } from './snapshot/state-rebuilder.ts';

export interface BuildingOptions {
  readonly core: Pick<RaftCore, 'commitIndex' | 'entryAt'>;
  readonly log: Pick<CommitLog, 'base'>;
  readonly state: Pick<DerivedState, 'appliedIndex'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export class Building {
  readonly #options: BuildingOptions;
  /** Whether each peer has reported that it is building, since this node last became leader. */
  readonly #peers = new Map<NodeId, boolean>();
  /** A node that starts far behind is building at once. */
  #closeAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: BuildingOptions) {
    this.#options = options;
    this.onTick();
  }

  /** Whether this node is building. A busy node is often far behind for a moment, which does not count. */
  get isOwn(): boolean {
    if (isBehindLog(this.#options)) return true;
    const sinceMs = this.#options.clock.monotonicMs() - this.#closeAtMs;
    return sinceMs >= BACKLOG_AGE_MS_MIN && this.#isFarBehind;
  }

  /** Leader only: whether the peer is building. */
  isPeer(nodeId: NodeId): boolean {
    return this.#peers.get(nodeId) === true;
  }

  onTick(): void {
    if (!this.#isFarBehind) this.#closeAtMs = this.#options.clock.monotonicMs();
  }

  onLead(): void {
    this.#peers.clear();
  }

  onReceived(from: NodeId, message: Message): void {
    if (message.kind === 'heartbeatReply') this.#peers.set(from, message.isBuilding === true);
  }

  /** Adds this node's state to a heartbeat reply. */
  marked(message: Message): Message {
    const isMarked = message.kind === 'heartbeatReply' && this.isOwn;
    return isMarked ? { ...message, isBuilding: true } : message;
  }

  /** The voter with the most of the log among those that could serve; null if there is none. */
  successorIn({ peers, membership }: CoreStatus): NodeId | null {
    const able = peers.filter(
      ({ nodeId, isActive, isDiskStalled }) =>
        isActive &&
        !isDiskStalled &&
        this.#peers.get(nodeId) === false &&
        membership.membership.voters.includes(nodeId),
    );
    return able.toSorted((a, b) => b.matchIndex - a.matchIndex)[0]?.nodeId ?? null;
  }

  /** The next entry to apply is committed, and older than the recent part of the log (ADR-21). */
  get #isFarBehind(): boolean {
    const { core, state } = this.#options;
    const next = advance(state.appliedIndex, 1);
    return next <= core.commitIndex && core.entryAt(next) === null;
  }
}
