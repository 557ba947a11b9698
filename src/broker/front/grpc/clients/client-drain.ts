/**
 * Moves clients off a node that is drained or stopping, and counts those of both ports that still use it.
 *
 * Most clients refresh their routes every 30 s and leave when the node is no longer listed. The Node producer (1.0.8) never
 * does: it sends to the nodes of its first route and skips those where an attempt has failed. If it has skipped all others, it
 * has nowhere to go when the last one stops. So its first attempt is refused while this node still serves: the immediate retry
 * succeeds elsewhere or here, and the producer no longer depends on this node. The refused attempt stored nothing, so no
 * duplicate can result.
 */
import type { Clock } from '../../../../io/clock.ts';
import type { Departure } from '../../../../protocol/admin/admin-report.ts';
import { LANGUAGE } from '../../../../protocol/grpc-v2/enums.ts';
import { LEAVE_LIMITS } from '../limits.ts';
import { CODE, StatusError } from '../status-codes.ts';
import type { ClientRegistry } from './client-registry.ts';
import { languageOf } from './settings.ts';

const EVICTED_COUNT = 256;

/** How one client uses this node. */
interface Activity {
  openCount: number;
  usedAtMs: number;
  /** Messages delivered here and not yet acknowledged here. */
  inFlightCount: number;
  deliveredAtMs: number;
  /** Number of the departure during which the client's send was refused; 0: none. */
  turnedAwayIn: number;
  turnedAwayAtMs: number;
}

/** The clients of the classic port. They cannot be moved, and leave with their next route. */
export interface ClassicUse {
  /** Those that have sent a heartbeat. */
  readonly clientCount: number;
  /** For each open connection that has sent a message: when it last did, on the monotonic clock. */
  readonly sentAtMs: readonly number[];
}

const UNUSED: ClassicUse = { clientCount: 0, sentAtMs: [] };

export interface ClientDrainOptions {
  readonly clock: Clock;
  readonly clients: Pick<ClientRegistry, 'clientCount' | 'live' | 'settingsOf'>;
  readonly isLeaving: () => boolean;
}

/**
 * Invariant: a drain refuses at most one send per client and departure, unless the client was evicted from
 * `#activities`.
 */
export class ClientDrain {
  readonly #options: ClientDrainOptions;
  readonly #activities = new Map<string, Activity>();
  /** null: the node was not leaving at the last check. */
  #leavingSinceMs: number | null = null;
  #departureCount = 0;

  constructor(options: ClientDrainOptions) {
    this.#options = options;
  }

  /** Counts the client as using this node until the returned function is called, once. */
  begin(clientId: string): () => void {
    const activity = this.#activityOf(clientId);
    activity.openCount++;
    activity.usedAtMs = this.#nowMs();
    return () => {
      activity.openCount--;
      activity.usedAtMs = this.#nowMs();
    };
  }

  /** A client acknowledges a message at the node that delivered it. */
  handedOut(clientId: string, messageCount: number): void {
    if (messageCount === 0) return;
    const activity = this.#activityOf(clientId);
    activity.inFlightCount += messageCount;
    activity.deliveredAtMs = this.#nowMs();
  }

  settled(clientId: string, messageCount: number): void {
    const activity = this.#activityOf(clientId);
    activity.inFlightCount = Math.max(0, activity.inFlightCount - messageCount);
  }

  /** @throws StatusError to make the client retry the send and stop depending on this node */
  refuse(clientId: string): void {
    if (!this.#checkLeaving() || !this.#isNodeProducer(clientId)) return;
    const activity = this.#activityOf(clientId);
    if (activity.turnedAwayIn === this.#departureCount) return;
    activity.turnedAwayIn = this.#departureCount;
    activity.turnedAwayAtMs = this.#nowMs();
    throw new StatusError(
      CODE.haNotAvailable,
      'This node is about to stop. Nothing was stored: send it again, to another node if there is one',
    );
  }

  /** Shortens the wait of a poll while the node is leaving. */
  waitMs(wantedMs: number): number {
    return this.#checkLeaving() ? Math.min(wantedMs, LEAVE_LIMITS.pollMs) : wantedMs;
  }

  /** @param classicUse asked only while this node is leaving */
  departure(classicUse: () => ClassicUse = () => UNUSED): Departure {
    if (!this.#checkLeaving()) return { state: 'serving', userCount: 0 };
    const nowMs = this.#nowMs();
    const activities = [...this.#activities.values()];
    const { clientCount, sentAtMs } = classicUse();
    const userCount =
      activities.filter((activity) => this.#isUsing(activity, nowMs)).length +
      sentAtMs.filter((atMs) => nowMs - atMs < LEAVE_LIMITS.quietMs).length;
    const leavingMs = nowMs - (this.#leavingSinceMs ?? nowMs);
    const hasClients = clientCount + sentAtMs.length > 0 || this.#hasClients(nowMs);
    const hasRoutesRenewed = leavingMs >= LEAVE_LIMITS.routesMs || !hasClients;
    const isOver = (userCount === 0 && hasRoutesRenewed) || leavingMs >= LEAVE_LIMITS.leaveMsMax;
    return { state: isOver ? 'left' : 'leaving', userCount };
  }

  /** Notes the start of a departure. @returns whether this node is leaving */
  #checkLeaving(): boolean {
    const isLeaving = this.#options.isLeaving();
    if (!isLeaving) this.#leavingSinceMs = null;
    else if (this.#leavingSinceMs === null) {
      this.#leavingSinceMs = this.#nowMs();
      this.#departureCount++;
    }
    return isLeaving;
  }

  #hasClients(nowMs: number): boolean {
    if (this.#options.clients.clientCount > 0) return true;
    const { routesMs } = LEAVE_LIMITS;
    return [...this.#activities.values()].some(({ usedAtMs }) => nowMs - usedAtMs < routesMs);
  }

  #isUsing(activity: Activity, nowMs: number): boolean {
    const hasInFlight =
      activity.inFlightCount > 0 && nowMs - activity.deliveredAtMs < LEAVE_LIMITS.heldMs;
    if (hasInFlight) return true;
    // The client may still send here, but no longer depends on this node.
    if (activity.turnedAwayIn === this.#departureCount) {
      return nowMs - activity.turnedAwayAtMs < LEAVE_LIMITS.retriesMs;
    }
    return activity.openCount > 0 || nowMs - activity.usedAtMs < LEAVE_LIMITS.quietMs;
  }

  /** The first Node.js producers, and `...` if there are more. */
  routeKeepers(): readonly string[] {
    const clientIds: string[] = [];
    for (const { clientId } of this.#options.clients.live()) {
      if (!this.#isNodeProducer(clientId)) continue;
      if (clientIds.length === LEAVE_LIMITS.namedCountMax) return [...clientIds, '...'];
      clientIds.push(clientId);
    }
    return clientIds;
  }

  #isNodeProducer(clientId: string): boolean {
    const settings = this.#options.clients.settingsOf(clientId);
    if (settings === null || settings.publishing === null) return false;
    return languageOf(settings) === LANGUAGE.nodeJs;
  }

  #activityOf(clientId: string): Activity {
    const known = this.#activities.get(clientId);
    if (known !== undefined) return known;
    if (this.#activities.size >= LEAVE_LIMITS.activeClientCountMax) this.#forgetOldest();
    const activity: Activity = {
      openCount: 0,
      usedAtMs: this.#nowMs(),
      inFlightCount: 0,
      deliveredAtMs: 0,
      turnedAwayIn: 0,
      turnedAwayAtMs: 0,
    };
    this.#activities.set(clientId, activity);
    return activity;
  }

  /**
   * An evicted client that is still active is added again at its next call. Evicts a batch, because each new iterator first
   * walks past all deleted entries of the map.
   */
  #forgetOldest(): void {
    for (const clientId of this.#activities.keys()) {
      this.#activities.delete(clientId);
      if (this.#activities.size <= LEAVE_LIMITS.activeClientCountMax - EVICTED_COUNT) return;
    }
  }

  #nowMs(): number {
    return this.#options.clock.monotonicMs();
  }
}
