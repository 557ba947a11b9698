/** Throughput and latency of one side of a benchmark. */
import { createHistogram } from 'node:perf_hooks';
import type { Clock } from '../../io/clock.ts';

const US_PER_MS = 1_000;

export interface Measurement {
  readonly messageCount: number;
  readonly sizeBytes: number;
  readonly tookMs: number;
  /** null without messages. */
  readonly latencyMs: Readonly<Record<'p50' | 'p99' | 'p999' | 'max', number>> | null;
}

export class Meter {
  readonly #clock: Clock;
  readonly #latencyUs = createHistogram();
  readonly #startedAtMs: number;
  #lastAtMs: number;
  #sizeBytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startedAtMs = clock.monotonicMs();
    this.#lastAtMs = this.#startedAtMs;
  }

  get count(): number {
    return this.#latencyUs.count;
  }

  /** Records a completed message; its latency is measured from `sinceMs`. */
  record(sinceMs: number, sizeBytes: number): void {
    this.#lastAtMs = this.#clock.monotonicMs();
    this.#sizeBytes += sizeBytes;
    this.#latencyUs.record(Math.max(1, Math.round((this.#lastAtMs - sinceMs) * US_PER_MS)));
  }

  result(): Measurement {
    const at = (percent: number): number => this.#latencyUs.percentile(percent) / US_PER_MS;
    return {
      messageCount: this.count,
      sizeBytes: this.#sizeBytes,
      tookMs: this.#lastAtMs - this.#startedAtMs,
      latencyMs:
        this.count === 0 ? null : { p50: at(50), p99: at(99), p999: at(99.9), max: at(100) },
    };
  }
}
