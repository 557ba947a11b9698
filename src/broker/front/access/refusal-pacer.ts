/**
 * Delays the answers to failed authentications, so that a client that retries in a loop waits instead of using the node's
 * CPU. Connections that keep failing share one slow queue; the first failures of a connection bypass it. Valid requests
 * never come here, so nobody can be locked out.
 */

import { SECOND_MS } from '../../../base/durations.ts';
import type { Clock } from '../../../io/clock.ts';
import { BrokerError } from '../../common/broker-api.ts';
import { ACCESS_LIMITS as LIMITS } from './limits.ts';

export interface FailedRequest {
  /** `ip:port`, which identifies the connection. */
  readonly peer: string;
  /** The decoded request, which stays in memory until it is answered. */
  readonly request: unknown;
}

/** Invariant: `#waitingBytes` is the size of the refusals in `#waiting`, at most `delayedRefusalsBytesMax`. */
export class RefusalPacer {
  /** Failures by connection, least recent first. */
  readonly #failures = new Map<string, { readonly count: number; readonly atMs: number }>();
  readonly #waiting = new Set<() => void>();
  #waitingBytes = 0;
  #queueEndsAtMs = Number.NEGATIVE_INFINITY;
  #windowAtMs = Number.NEGATIVE_INFINITY;
  #countInWindow = 0;
  #isClosed = false;

  /** @returns when to answer with this error; null: at once */
  delayFor(error: unknown, { peer, request }: FailedRequest, clock: Clock): Promise<void> | null {
    // A timeout that wraps an unconfirmed refusal also reveals that the secret was wrong, so delay it too.
    const refusal = error instanceof BrokerError && error.code === 'timeout' ? error.cause : error;
    if (!(refusal instanceof BrokerError) || refusal.code !== 'unauthenticated') return null;
    const nowMs = clock.monotonicMs();
    const keepsFailing = this.#countFailure(peer, nowMs) > LIMITS.promptRefusalsPerConnection;
    const sizeBytes = LIMITS.delayedRefusalOverheadBytes + sizeBytesOf(request);
    if (this.#isClosed || this.#waitingBytes + sizeBytes > LIMITS.delayedRefusalsBytesMax)
      return null;
    const delayMs = keepsFailing ? this.#queueDelayMs(nowMs) : this.#firstDelayMs(nowMs);
    if (delayMs === 0) return null;
    return new Promise((resolve) => {
      const release = (): void => {
        timer.cancel();
        this.#waiting.delete(release);
        this.#waitingBytes -= sizeBytes;
        resolve();
      };
      const timer = clock.setTimer(delayMs, release);
      this.#waiting.add(release);
      this.#waitingBytes += sizeBytes;
    });
  }

  /** Releases all answers, so that they do not delay a shutdown. */
  close(): void {
    this.#isClosed = true;
    for (const release of this.#waiting) release();
  }

  #countFailure(peer: string, nowMs: number): number {
    const last = this.#failures.get(peer);
    const isRecent = last !== undefined && nowMs - last.atMs < LIMITS.failuresRememberedMs;
    const count = isRecent ? last.count + 1 : 1;
    this.#failures.delete(peer);
    this.#failures.set(peer, { count, atMs: nowMs });
    if (this.#failures.size > LIMITS.failingConnectionsMax) {
      const [oldest = ''] = this.#failures.keys();
      this.#failures.delete(oldest);
    }
    return count;
  }

  #queueDelayMs(nowMs: number): number {
    const delayMs = Math.min(Math.max(0, this.#queueEndsAtMs - nowMs), LIMITS.refusalDelayMsMax);
    this.#queueEndsAtMs = nowMs + delayMs + LIMITS.refusalSpacingMs;
    return delayMs;
  }

  /** Slows a client that opens a new connection for each attempt. */
  #firstDelayMs(nowMs: number): number {
    if (nowMs - this.#windowAtMs >= SECOND_MS) {
      this.#windowAtMs = nowMs;
      this.#countInWindow = 0;
    }
    const count = ++this.#countInWindow;
    if (count <= LIMITS.promptRefusalsPerSecond) return 0;
    // Spread over a second, so that the retries do not return as one burst.
    return LIMITS.refusalDelayMsMin + (count % SECOND_MS);
  }
}

/** An estimate. Decoded requests are shallow trees. */
function sizeBytesOf(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return value.length;
  if (typeof value !== 'object' || value === null) return 8;
  const parts: readonly unknown[] =
    value instanceof Map ? [...value].flat() : Object.entries(value).flat();
  return parts.reduce<number>((sum, part) => sum + sizeBytesOf(part), 0);
}
