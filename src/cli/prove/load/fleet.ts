/** The load processes of a run. Four times a second it tells them the rate, and adds up what they report. */
import { SECOND_MS } from '../../../base/durations.ts';
import { addLatencies, quantileMs } from '../../../client/load/latencies.ts';
import {
  emptySample,
  type LoaderOrder,
  type LoaderReport,
  type RemoteLoader,
  type Sample,
  type TopicTally,
} from '../../../client/load/loader.ts';
import type { Clock } from '../../../io/clock.ts';
import { delay, pause } from '../../../io/pause.ts';

const TICK_MS = 250;
/** Beyond this many points, the timeline halves its resolution. */
const POINT_COUNT_MAX = 600;

const BUSY_SHARE_MAX = 0.85;
// biome-ignore format: one list
const COUNTS = [
  'dueCount', 'begunCount', 'acknowledgedCount', 'timelyCount', 'deliveryCount', 'troubleCount',
] as const;

/** The load during a span of time. */
export class Window {
  readonly sample: Sample = emptySample();
  readonly beginMs: number;
  endMs: number;
  /** The time in which the busiest load process was working. */
  busyMs = 0;

  constructor(beginMs: number) {
    [this.beginMs, this.endMs] = [beginMs, beginMs];
  }

  add(other: Pick<Window, 'sample' | 'endMs' | 'busyMs'>): this {
    const { sample } = this;
    for (const name of COUNTS) sample[name] += other.sample[name];
    sample.gapMs = Math.max(sample.gapMs, other.sample.gapMs);
    addLatencies(sample.latencies, other.sample.latencies);
    this.endMs = other.endMs;
    this.busyMs += other.busyMs;
    return this;
  }

  /** A load process had no time left. */
  get isBusy(): boolean {
    return this.busyMs > BUSY_SHARE_MAX * (this.endMs - this.beginMs);
  }

  perSecond(name: (typeof COUNTS)[number]): number {
    return (this.sample[name] * SECOND_MS) / Math.max(1, this.endMs - this.beginMs);
  }

  latencyMs(share: number): number | null {
    return quantileMs(this.sample.latencies, share);
  }
}

export class Fleet {
  /** Sends a second, of all processes together. */
  perSecond = 0;
  /** The processes then keep many more sends open. */
  isOverloading = false;
  /** The latest report of each process. */
  reports: readonly LoaderReport[] = [];
  timeline: Window[] = [];
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  readonly #startedAtMs: number;
  readonly #loaders: RemoteLoader[] = [];
  readonly #windows = new Set<Window>();
  readonly #stop = new AbortController();
  readonly #ticking: Promise<void>;
  #failure: unknown = null;
  #pointMs = TICK_MS;
  #tickMs = 0;

  constructor(clock: Clock, signal: AbortSignal) {
    this.#clock = clock;
    this.#signal = signal;
    this.#startedAtMs = clock.monotonicMs();
    this.#ticking = this.#tickUntilStopped().catch((error: unknown) => {
      this.#failure = error;
    });
  }

  /** The time since the start of the run. */
  get nowMs(): number {
    return this.#clock.monotonicMs() - this.#startedAtMs;
  }

  get processCount(): number {
    return this.#loaders.length;
  }

  get topics(): readonly TopicTally[] {
    return this.reports.flatMap(({ topics }) => topics);
  }

  total(name: Exclude<keyof TopicTally, 'type' | 'name' | 'unpolledMs'>): number {
    return this.topics.reduce((sum, topic) => sum + topic[name], 0);
  }

  get lastError(): string | null {
    return this.reports.find(({ lastError }) => lastError !== null)?.lastError ?? null;
  }

  get inFlightCount(): number {
    return this.reports.reduce((sum, { inFlightCount }) => sum + inFlightCount, 0);
  }

  /** Resolves when the process runs. */
  async add(start: () => RemoteLoader): Promise<void> {
    const count = this.#loaders.push(start());
    while (this.reports.length < count) await this.wait();
  }

  /** The window grows until it is closed. */
  open(): Window {
    const window = new Window(this.#tickMs);
    this.#windows.add(window);
    return window;
  }

  close(window: Window): Window {
    this.#windows.delete(window);
    return window;
  }

  /** Rejects at Ctrl-C, and if a load process has ended. */
  async wait(ms = TICK_MS): Promise<void> {
    await delay(this.#clock, ms, this.#signal);
    if (this.#failure !== null) throw this.#failure;
  }

  async measure(ms: number): Promise<Window> {
    const window = this.open();
    while (window.endMs - window.beginMs < ms) await this.wait(TICK_MS / 5);
    return this.close(window);
  }

  /** From now on, a message that is still owed is lost. */
  async declareLosses(): Promise<void> {
    await this.#tick('end');
  }

  async end(): Promise<void> {
    this.#stop.abort();
    await Promise.all([...this.#loaders.map((loader) => loader.close()), this.#ticking]);
  }

  async #tickUntilStopped(): Promise<void> {
    while (await pause(this.#clock, TICK_MS, this.#stop.signal))
      await this.#tick({
        perSecond: this.perSecond / Math.max(1, this.#loaders.length),
        isOverload: this.isOverloading,
      });
  }

  async #tick(order: LoaderOrder): Promise<void> {
    this.reports = await Promise.all(this.#loaders.map((loader) => loader.ask(order)));
    const tick = new Window(this.#tickMs);
    this.#tickMs = this.nowMs;
    tick.endMs = this.#tickMs;
    for (const { sample } of this.reports) tick.add({ sample, endMs: tick.endMs, busyMs: 0 });
    const busyShare = Math.max(0, ...this.reports.map((report) => report.busyShare));
    tick.busyMs = busyShare * (tick.endMs - tick.beginMs);
    for (const window of this.#windows) window.add(tick);
    const last = this.timeline.at(-1);
    if (last !== undefined && last.endMs - last.beginMs < this.#pointMs) last.add(tick);
    else this.timeline.push(tick);
    if (this.timeline.length <= POINT_COUNT_MAX) return;
    this.#pointMs *= 2;
    this.timeline = this.timeline.flatMap((point, at, all) => {
      const next = all[at + 1];
      if (at % 2 === 1) return [];
      return next === undefined ? point : point.add(next);
    });
  }
}
