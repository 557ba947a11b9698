/**
 * Messages in and out of this node, as RocketMQ's tools show them: rates over the last 10 s, minute and ten minutes, and the
 * totals at the start of a day.
 */

import { SECOND_MS } from '../../../base/durations.ts';
import type { Clock, Timer } from '../../../io/clock.ts';
import type { BrokerCounters } from '../../common/counters.ts';

const PERIOD_MS = 10_000;
const AVERAGED_PERIOD_COUNTS = [1, 6, 60] as const;
const SAMPLES_MAX = 61;

interface Totals {
  readonly sent: number;
  readonly received: number;
}

interface Sample {
  readonly atMs: number;
  readonly sent: number;
  readonly received: number;
}

/** Invariant: at most `SAMPLES_MAX` samples, one per period. */
export class TrafficMeter {
  /** Start time, by the wall clock. */
  readonly startedAtMs: number;
  readonly #clock: Clock;
  readonly #counters: BrokerCounters;
  /** One sample for each period, oldest first. */
  readonly #samples: Sample[] = [];
  /** The day in the time zone of this machine. */
  #day: string;
  #yesterdayMorning: Totals = { sent: 0, received: 0 };
  #todayMorning: Totals = { sent: 0, received: 0 };
  #timer: Timer | null = null;

  constructor(clock: Clock, counters: BrokerCounters) {
    this.#clock = clock;
    this.#counters = counters;
    this.startedAtMs = clock.wallMs();
    this.#day = this.#today();
    this.#sample();
  }

  /** @returns three numbers with blanks between them */
  rates(direction: 'sent' | 'received'): string {
    const now = this.#now();
    const rates = AVERAGED_PERIOD_COUNTS.map((periods) => {
      const then = this.#samples.at(-periods) ?? this.#samples[0] ?? now;
      const ms = now.atMs - then.atMs;
      return ms === 0 ? 0 : ((now[direction] - then[direction]) * SECOND_MS) / ms;
    });
    return rates.map((rate) => rate.toFixed(2)).join(' ');
  }

  get mornings(): { readonly yesterday: Totals; readonly today: Totals } {
    return { yesterday: this.#yesterdayMorning, today: this.#todayMorning };
  }

  close(): void {
    this.#timer?.cancel();
  }

  #sample(): void {
    this.#samples.push(this.#now());
    if (this.#samples.length > SAMPLES_MAX) this.#samples.shift();
    if (this.#day !== this.#today()) {
      this.#day = this.#today();
      this.#yesterdayMorning = this.#todayMorning;
      this.#todayMorning = this.#now();
    }
    this.#timer = this.#clock.setTimer(PERIOD_MS, () => this.#sample());
  }

  #today(): string {
    return new Date(this.#clock.wallMs()).toDateString();
  }

  #now(): Sample {
    const { received, sent } = this.#counters;
    return { atMs: this.#clock.monotonicMs(), received, sent };
  }
}
