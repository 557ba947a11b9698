/**
 * The leader's record of which clients are alive. Every node reports its clients, so a client that moves to another
 * node stays alive. In memory only: a new leader treats all clients as alive until the longest allowed silence has
 * passed.
 */
import { LruCache } from '../../../base/lru-cache.ts';
import type { Clock } from '../../../io/clock.ts';
import { AUTO_RENEW, CLIENTS_MAX } from '../../common/limits.ts';

export class ClientTable {
  readonly #clock: Clock;
  /** Monotonic time of each client's last sign of life, oldest first. */
  readonly #lastSeenMs = new Map<string, number>();
  /** Clients that are not lite consumers. A client keeps its type, so this outlives a leadership. */
  readonly #ordinary = new LruCache<string, true>(CLIENTS_MAX);
  #leadingSinceMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#leadingSinceMs = clock.monotonicMs();
  }

  /** Forgets what an earlier leadership recorded. */
  reset(): void {
    this.#lastSeenMs.clear();
    this.#leadingSinceMs = this.#clock.monotonicMs();
  }

  get leadingMs(): number {
    return this.#clock.monotonicMs() - this.#leadingSinceMs;
  }

  seen(clientId: string): void {
    this.#note(clientId, this.#clock.monotonicMs());
  }

  /** Records that the client is not a lite consumer. */
  noteOrdinary(clientId: string): void {
    if (!this.isOrdinary(clientId)) this.#ordinary.set(clientId, true);
  }

  isOrdinary(clientId: string): boolean {
    return this.#ordinary.get(clientId) === true;
  }

  /** Marks the client as dead, unlike one that a new leader has not heard from yet. */
  gone(clientId: string): void {
    this.#note(clientId, Number.NEGATIVE_INFINITY);
  }

  isAlive(clientId: string): boolean {
    const lastSeenMs = this.#lastSeenMs.get(clientId) ?? this.#leadingSinceMs;
    return this.#clock.monotonicMs() - lastSeenMs < AUTO_RENEW.clientSilenceMsMax;
  }

  #note(clientId: string, seenMs: number): void {
    this.#lastSeenMs.delete(clientId);
    this.#lastSeenMs.set(clientId, seenMs);
    if (this.#lastSeenMs.size <= CLIENTS_MAX) return;
    const [oldest] = this.#lastSeenMs.keys();
    if (oldest !== undefined) this.#lastSeenMs.delete(oldest);
  }
}
