/**
 * Finds the leader of a working majority from which this node is cut off. A gRPC client keeps asking one node for its
 * routes, so it would never leave a cut-off node that named only itself.
 *
 * Silent peers may be dead, and a name server lists a dead master for two minutes. A master therefore counts only if it
 * has registered after this node lost its leader.
 */
import { NodeId } from '../../base/units.ts';
import type { KnownGroup } from '../../client/node-directory.ts';
import type { Clock } from '../../io/clock.ts';
import type { Replica } from '../../replica/replica.ts';
import type { LiveNode } from '../common/broker-api.ts';
import { OTHER_GROUPS } from '../common/limits/cluster.ts';
import { REGISTER_INTERVAL_MS } from './registration.ts';

/** Covers the timeouts of one registration and one lookup. */
const SLACK_MS = 5_000;
/** By then, the next registration of a living master has been seen. */
export const REGISTRATION_AGE_MS_MAX = REGISTER_INTERVAL_MS + OTHER_GROUPS.pollPeriodMs + SLACK_MS;

type OwnReplica = Pick<Replica, 'status' | 'onRoleChange'>;

/** Invariant: a master is reported only if it registered after `#leaderlessSinceMs`. */
export class UnreachedLeader {
  readonly #replica: OwnReplica;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** null: this node hears a leader. */
  #leaderlessSinceMs: number | null = null;
  #master: { readonly node: LiveNode; readonly registeredAtMs: number } | null = null;

  constructor(replica: OwnReplica, clock: Pick<Clock, 'monotonicMs'>) {
    this.#replica = replica;
    this.#clock = clock;
    replica.onRoleChange(() => this.#checkLeader());
  }

  /** null: this node hears a leader, or has no evidence of one. */
  find(): LiveNode | null {
    this.#checkLeader();
    if (this.#master === null || this.#leaderlessSinceMs === null) return null;
    const { node, registeredAtMs } = this.#master;
    const isRecent = this.#clock.monotonicMs() - registeredAtMs <= REGISTRATION_AGE_MS_MAX;
    return isRecent && registeredAtMs > this.#leaderlessSinceMs ? node : null;
  }

  /** Takes what the name servers list for this node's broker group. */
  take({ master, masterSilentMs, nodes }: KnownGroup, askedAtMs: number): void {
    // Check here too, because a standby gets no change of role when it loses its leader.
    this.#checkLeader();
    this.#master = null;
    if (master === null || master === this.#replica.status().nodeId) return;
    const grpcAddress = nodes.find(({ nodeId }) => nodeId === master)?.grpc ?? null;
    if (grpcAddress === null || masterSilentMs === undefined) return;
    const node = { nodeId: NodeId(master), grpcAddress, isLeaving: false };
    this.#master = { node, registeredAtMs: askedAtMs - masterSilentMs };
  }

  #checkLeader(): void {
    const { leader, isLeaderSilent } = this.#replica.status();
    if (leader !== null && isLeaderSilent !== true) this.#leaderlessSinceMs = null;
    else this.#leaderlessSinceMs ??= this.#clock.monotonicMs();
  }
}
