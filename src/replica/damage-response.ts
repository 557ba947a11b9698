/**
 * Ends a replica whose damage only a start can repair (exit code 76): diverged state, or a missing file that the log
 * still writes to. A leader hands over first, to avoid an election.
 *
 * Not here: rot in the log, which is repaired while the replica runs (repair/live-repair.ts).
 */
import type { FatalError } from '../base/errors.ts';
import type { NodeId } from '../base/units.ts';
import type { Clock } from '../io/clock.ts';
import { pause } from '../io/pause.ts';
import { holdsMajority } from '../raft/quorum.ts';
import { holdsTwoSites } from '../raft/sites.ts';
import type { DamagedEntries } from '../store/log/log-repairs.ts';
import { DAMAGE_POLL_MS, HANDOVER_BEFORE_END_MS } from './limits.ts';
import { exitForDamage } from './repair/damage-exit.ts';
import type { Replica, ReplicaStatus } from './replica.ts';

export type DamageEvent =
  /** The node keeps running for now, as the only copy or for the majority. */
  | { readonly kind: 'damageKept'; readonly damage: string; readonly why: string }
  | { readonly kind: 'handingOver'; readonly to: NodeId; readonly why: string };

export interface DamageResponseOptions {
  readonly replica: Pick<Replica, 'log' | 'status' | 'transferLeadership'>;
  readonly clock: Clock;
  readonly onEvent: (event: DamageEvent) => void;
  /** Called at most once; the owner ends the process. */
  readonly onFatal: (error: FatalError) => void;
}

export class DamageResponse {
  readonly #options: DamageResponseOptions;
  readonly #stopping = new AbortController();
  /** Waits until the group can spare this node. */
  #waiting: Promise<void> | null = null;
  #isEnding = false;

  constructor(options: DamageResponseOptions) {
    this.#options = options;
  }

  /** Stops the replica once it is neither the only voter nor needed for a majority. */
  endWhenSpared(damage: DamagedEntries): void {
    // An exit that waits to be spared must not delay an urgent one. These promises reject only for bugs, which end
    // the process as unhandled rejections.
    this.#waiting ??= this.#endWhenSpared(damage);
  }

  /** Stops a replica that must not serve, even if the group needs it. */
  endSoon(reason: FatalError): void {
    void this.#handOverAndEnd(reason.message, async () => reason);
  }

  stop(): void {
    this.#stopping.abort();
  }

  async #endWhenSpared(damage: DamagedEntries): Promise<void> {
    const { replica, clock, onEvent } = this.#options;
    let isTold = false;
    // Ends when the group can do without this node, or its owner stops.
    for (;;) {
      const why = whyKept(replica.status());
      if (why === null) break;
      if (!isTold) onEvent({ kind: 'damageKept', damage: damage.message, why });
      isTold = true;
      if (!(await pause(clock, DAMAGE_POLL_MS, this.#stopping.signal))) return;
    }
    await this.#handOverAndEnd(damage.message, () => exitForDamage(replica.log, damage));
  }

  async #handOverAndEnd(why: string, reason: () => Promise<FatalError>): Promise<void> {
    const { replica, clock, onEvent, onFatal } = this.#options;
    const { signal } = this.#stopping;
    if (this.#isEnding || signal.aborted) return;
    this.#isEnding = true;
    const to = successorIn(replica.status());
    if (to !== null) {
      onEvent({ kind: 'handingOver', to, why });
      const isOver = new AbortController();
      const waiting = pause(
        clock,
        HANDOVER_BEFORE_END_MS,
        AbortSignal.any([signal, isOver.signal]),
      );
      await Promise.race([replica.transferLeadership(to), waiting]);
      isOver.abort();
    }
    if (!signal.aborted) onFatal(await reason());
  }
}

/** @returns null when the group can do without this node for a moment */
function whyKept(status: ReplicaStatus): string | null {
  const { voters, outgoing } = status.membership.membership;
  const sets = outgoing.length === 0 ? [voters] : [voters, outgoing];
  if (sets.some((set) => set.length === 1 && set.includes(status.nodeId))) {
    return 'this node is the only voter of its broker group, so there is no other copy';
  }
  const connected = new Set(status.peers.flatMap((peer) => (peer.connected ? peer.nodeId : [])));
  const has = (id: NodeId): boolean => connected.has(id);
  if (holdsMajority(sets, has) && holdsTwoSites(status.membership.membership, has)) return null;
  return 'the broker group would lose its quorum without this node';
}

/** The peer with the least lag, if this node leads. */
function successorIn({ role, membership, peers }: ReplicaStatus): NodeId | null {
  if (role !== 'leader') return null;
  const { voters } = membership.membership;
  const candidates = peers.filter(
    ({ connected, lagBytes, nodeId }) => connected && lagBytes !== null && voters.includes(nodeId),
  );
  candidates.sort((a, b) => (a.lagBytes ?? 0) - (b.lagBytes ?? 0));
  return candidates[0]?.nodeId ?? null;
}
