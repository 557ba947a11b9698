/**
 * Producers that can offer many times what a cluster stores, from one thread. Like the official clients they give up
 * after 3 s. They do not retry: a retry is part of the offered rate.
 */
import { createHistogram } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { SECOND_MS } from '../../src/base/durations.ts';
import { ClassicWire } from './classic-wire.ts';
import { GrpcWire } from './grpc-wire.ts';
import type { Outcome, SendShape, Wire, WireListener } from './wire.ts';

export const PROTOCOLS = ['grpc', 'classic'] as const;
export const PATIENCE_MS = 3_000;
export const QUEUE_COUNT = 4;
const TICK_MS = 2;
/** A send that this thread could not write so soon after it was due is left out. */
const BEHIND_MS_MAX = 100;
/** Open sends of a connection. A power of two. */
const OPEN_MAX = 2 ** 19;
const US_PER_MS = 1_000;

export interface FloodPlan extends SendShape {
  readonly protocol: (typeof PROTOCOLS)[number];
  /** The producers take turns. */
  readonly addresses: readonly string[];
  readonly producerCount: number;
}

/** Sends, by the time of their answer. */
export class Tally {
  offered = 0;
  /** Acknowledged in time. */
  stored = 0;
  refused = 0;
  failed = 0;
  givenUp = 0;
  readonly #latencies = createHistogram();

  onStored(latencyMs: number): void {
    this.stored++;
    this.#latencies.record(Math.max(1, Math.round(latencyMs * US_PER_MS)));
  }

  /** @returns NaN if nothing was stored */
  latencyMs(percent: number): number {
    return this.stored === 0 ? Number.NaN : this.#latencies.percentile(percent) / US_PER_MS;
  }
}

class Producer implements WireListener {
  readonly wire: Wire;
  openCount = 0;
  isClosed = false;
  readonly #flood: Flood;
  /** By number, modulo the length. 0: it has ended. */
  readonly #sentAtMs = new Float64Array(OPEN_MAX);
  #oldest = 0;
  #next = 0;

  constructor(flood: Flood, plan: FloodPlan, place: number) {
    const address = plan.addresses[place % plan.addresses.length]!;
    this.#flood = flood;
    this.wire =
      plan.protocol === 'grpc'
        ? new GrpcWire(address, this, plan, PATIENCE_MS)
        : new ClassicWire(address, this, plan, place % QUEUE_COUNT);
  }

  /** @returns false if the connection takes no more */
  send(nowMs: number): boolean {
    if (!this.wire.hasRoom || this.#next - this.#oldest === OPEN_MAX) return false;
    this.#sentAtMs[this.#next % OPEN_MAX] = nowMs;
    this.wire.send(this.#next++);
    this.openCount++;
    this.#flood.tally.offered++;
    return true;
  }

  onAnswer(number: number, outcome: Outcome): void {
    const sentAtMs = this.#sentAtMs[number % OPEN_MAX]!;
    if (number < this.#oldest || sentAtMs === 0) return;
    this.#end(number);
    const { tally } = this.#flood;
    if (outcome !== 'stored') tally[outcome]++;
    else {
      tally.onStored(performance.now() - sentAtMs);
      this.#flood.storedCount++;
    }
  }

  onClose(): void {
    this.isClosed = true;
    this.giveUpBefore(Number.POSITIVE_INFINITY);
  }

  giveUpBefore(atMs: number): void {
    for (; this.#oldest < this.#next; this.#oldest++) {
      const sentAtMs = this.#sentAtMs[this.#oldest % OPEN_MAX]!;
      if (sentAtMs >= atMs) return;
      if (sentAtMs === 0) continue;
      this.#end(this.#oldest);
      this.wire.giveUp(this.#oldest);
      this.#flood.tally.givenUp++;
    }
  }

  #end(number: number): void {
    this.#sentAtMs[number % OPEN_MAX] = 0;
    this.openCount--;
    this.wire.onEnded();
  }
}

export class Flood {
  tally = new Tally();
  /** Sends that were acknowledged in time, since the start. */
  storedCount = 0;
  readonly #plan: FloodPlan;
  readonly #producers: Producer[];

  constructor(plan: FloodPlan) {
    this.#plan = plan;
    this.#producers = Array.from(
      { length: plan.producerCount },
      (_, place) => new Producer(this, plan, place),
    );
  }

  /** Sends at this rate, whatever the answers. */
  offer(perSecond: number, ms: number): Promise<Tally> {
    let [lastMs, dueCount, turn] = [performance.now(), 0, 0];
    return this.#run(ms, (nowMs) => {
      dueCount += (Math.min(nowMs - lastMs, BEHIND_MS_MAX) * perSecond) / SECOND_MS;
      lastMs = nowMs;
      for (; dueCount >= 1; dueCount--)
        this.#producers[turn++ % this.#producers.length]!.send(nowMs);
    });
  }

  /** Each producer keeps this many sends open. */
  hold(openCount: number, ms: number): Promise<Tally> {
    return this.#run(ms, (nowMs) => {
      for (const each of this.#producers) while (each.openCount < openCount && each.send(nowMs));
    });
  }

  close(): void {
    for (const { wire } of this.#producers) wire.close();
  }

  async #run(ms: number, send: (nowMs: number) => void): Promise<Tally> {
    const [tally, endMs] = [new Tally(), performance.now() + ms];
    this.tally = tally;
    for (let nowMs = performance.now(); nowMs < endMs; nowMs = performance.now()) {
      for (const [place, each] of this.#producers.entries()) {
        if (each.isClosed) this.#producers[place] = new Producer(this, this.#plan, place);
        else each.giveUpBefore(nowMs - PATIENCE_MS);
      }
      send(nowMs);
      for (const { wire } of this.#producers) wire.flush();
      await delay(TICK_MS);
    }
    this.tally = new Tally();
    return tally;
  }
}
