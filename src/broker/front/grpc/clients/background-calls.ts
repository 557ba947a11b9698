/**
 * Runs the calls that nothing awaits: a client was seen, a client is gone, an undelivered message is released. Losing one only
 * causes a delay, because invisible times expire. So they are bounded and never retried; failures are counted.
 *
 * Invariant: a notice about a client replaces an older one about the same client that is still queued.
 */
import { setMaxListeners } from 'node:events';
import { FairQueue } from '../../../../base/fair-queue.ts';
import { type Bound, type Holder, Shares } from '../../../../base/shares.ts';
import type { Clock, Timer } from '../../../../io/clock.ts';
import { BrokerError, type BrokerGateway, type BrokerRequest } from '../../../common/broker-api.ts';
import type { EndpointCounters } from '../counters.ts';
import { CLIENT_SHARES, BACKGROUND_CALLS as LIMITS } from '../limits.ts';

interface Waiting {
  readonly holder: Holder;
  readonly request: BrokerRequest;
}

export class BackgroundCalls {
  readonly #gateway: Pick<BrokerGateway, 'call'>;
  readonly #clock: Clock;
  readonly #counters: EndpointCounters;
  readonly #waiting = new FairQueue<string, Waiting>();
  readonly #shares: Shares;
  readonly #running = new Set<Promise<void>>();
  readonly #stop = new AbortController();
  #inRowCount = 0;
  #pause: Timer | null = null;

  constructor(
    gateway: Pick<BrokerGateway, 'call'>,
    clock: Clock,
    counters: EndpointCounters,
    bound: Bound = CLIENT_SHARES.notices,
  ) {
    this.#shares = new Shares(bound);
    this.#gateway = gateway;
    this.#clock = clock;
    this.#counters = counters;
    // Each running call listens to the signal, and Node.js warns of a leak at the eleventh listener.
    setMaxListeners(0, this.#stop.signal);
  }

  /** @param subject a later call of the user with the same subject replaces a queued one */
  submit(holder: Holder, subject: string, request: BrokerRequest): void {
    if (this.#stop.signal.aborted) return;
    const isCounted = this.#waiting.get(holder.user, subject) !== undefined;
    if (!isCounted && this.#shares.take(holder, sizeBytesOf(subject)) !== null) {
      this.#counters.backgroundFailures++;
      return;
    }
    this.#waiting.set(holder.user, subject, { holder, request });
    this.#startMore();
  }

  /** Drops the queued calls and aborts the running ones. Idempotent. */
  async close(): Promise<void> {
    this.#waiting.clear();
    this.#pause?.cancel();
    this.#stop.abort();
    await Promise.all(this.#running);
  }

  #startMore(): void {
    while (this.#pause === null && this.#running.size < LIMITS.runningMax) {
      const next = this.#waiting.shift();
      if (next === null) {
        if (this.#running.size === 0) this.#inRowCount = 0;
        return;
      }
      const [subject, { holder, request }] = next;
      this.#shares.give(holder, sizeBytesOf(subject));
      if (++this.#inRowCount >= LIMITS.inRowMax)
        this.#pause = this.#clock.setTimer(LIMITS.pauseMs, this.#resume);
      const running = this.#perform(request).finally(() => {
        this.#running.delete(running);
        this.#startMore();
      });
      this.#running.add(running);
    }
  }

  readonly #resume = (): void => {
    this.#pause = null;
    this.#inRowCount = 0;
    this.#startMore();
  };

  async #perform(request: BrokerRequest): Promise<void> {
    const deadlineAtMonotonicMs = this.#clock.monotonicMs() + LIMITS.timeoutMs;
    try {
      await this.#gateway.call(request, { deadlineAtMonotonicMs, signal: this.#stop.signal });
    } catch (error) {
      // There is no leader, or the delivery was acknowledged meanwhile.
      if (!(error instanceof BrokerError)) throw error;
      this.#counters.backgroundFailures++;
    }
  }
}

function sizeBytesOf(subject: string): number {
  return LIMITS.sizeBytes + subject.length;
}
