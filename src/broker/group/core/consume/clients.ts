/**
 * The leader's record of which clients are alive. Every node reports its clients, so a client that moves to another
 * node stays alive. In memory only: a new leader treats all clients as alive until the longest allowed silence has
 * passed.
 */
import { FairCache } from '../../../../base/fair-cache.ts';
import type { Clock } from '../../../../io/clock.ts';
import { AUTO_RENEW, CLIENTS_MAX } from '../../../common/limits/consume.ts';

/** The earliest users of a client id are kept, so that later ones cannot displace the real one. */
const USERS_PER_CLIENT_MAX = 4;

interface Sign {
  /** The users that have named this id and not said that it is gone. Client ids are not authenticated. */
  readonly users?: readonly string[] | undefined;
  /** Monotonic time of the client's last sign of life; null: none in this leadership. */
  readonly heardAtMs: number | null;
  readonly isGone: boolean;
  /** A connection of the client has closed since then. */
  readonly isDisconnected?: true;
}

/** Invariant: both caches are bounded. `#signs` has only what was observed since the last `reset`. */
export class ClientTable {
  readonly #clock: Clock;
  readonly #signs = new FairCache<Sign>(CLIENTS_MAX);
  /** Clients that are not lite consumers. A client keeps its type, so this outlives a leadership. */
  readonly #ordinary = new FairCache<true>(CLIENTS_MAX);
  #leadingSinceMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#leadingSinceMs = clock.monotonicMs();
  }

  /** Forgets what an earlier leadership recorded. */
  reset(): void {
    this.#signs.clear();
    this.#leadingSinceMs = this.#clock.monotonicMs();
  }

  get leadingMs(): number {
    return this.#clock.monotonicMs() - this.#leadingSinceMs;
  }

  /** @param userName omitted: the client is anonymous, or its user is not known here */
  seen(clientId: string, userName?: string): void {
    let users = this.#signs.get(clientId)?.users;
    if (userName !== undefined && users?.includes(userName) !== true)
      users = [...(users ?? []), userName].slice(0, USERS_PER_CLIENT_MAX);
    const sign = { users, heardAtMs: this.#clock.monotonicMs(), isGone: false };
    this.#signs.set(clientId, sign, userName);
  }

  /** Records that the client is not a lite consumer. */
  noteOrdinary(clientId: string, userName?: string): void {
    if (!this.isOrdinary(clientId)) this.#ordinary.set(clientId, true, userName);
  }

  isOrdinary(clientId: string): boolean {
    return this.#ordinary.get(clientId) === true;
  }

  /**
   * Marks the client as dead, unlike one that a new leader has not heard from yet.
   * @returns false if another user still has a client with this id
   */
  gone(clientId: string, userName?: string): boolean {
    const sign = this.#signs.get(clientId);
    const users = sign?.users?.filter((each) => each !== userName) ?? [];
    const isKept = sign !== undefined && userName !== undefined && users.length > 0;
    const heardAtMs = sign?.heardAtMs ?? null;
    this.#signs.set(clientId, isKept ? { ...sign, users } : { heardAtMs, isGone: true });
    return !isKept;
  }

  disconnected(clientId: string): void {
    const sign = this.#signs.get(clientId) ?? { heardAtMs: null, isGone: false };
    this.#signs.set(clientId, { ...sign, isDisconnected: true });
  }

  isGone(clientId: string): boolean {
    return this.#signs.get(clientId)?.isGone === true;
  }

  isDisconnected(clientId: string): boolean {
    return this.#signs.get(clientId)?.isDisconnected === true;
  }

  isAlive(clientId: string): boolean {
    const sign = this.#signs.get(clientId);
    const silenceMs = this.#clock.monotonicMs() - (sign?.heardAtMs ?? this.#leadingSinceMs);
    return sign?.isGone !== true && silenceMs < AUTO_RENEW.clientSilenceMsMax;
  }

  heardAtMsOf(clientId: string): number | null {
    return this.#signs.get(clientId)?.heardAtMs ?? null;
  }

  /** Infinite for a client that has never contacted this leader. */
  silenceMsOf(clientId: string): number {
    return this.#clock.monotonicMs() - (this.heardAtMsOf(clientId) ?? Number.NEGATIVE_INFINITY);
  }
}
