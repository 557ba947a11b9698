/**
 * The producers and consumers of `mq-raft bench`. Ctrl-C and the first error stop them between requests, not during
 * one: a request left behind could create the temporary topic or group again after it is deleted.
 */
import { randomBytes } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { SECOND_MS } from '../../base/durations.ts';
import type { ReceivedMessage } from '../../client/messaging/messages.ts';
import type { MessagingClient } from '../../client/messaging/messaging-client.ts';
import { MessagingError } from '../../client/messaging/messaging-error.ts';
import type { Clock } from '../../io/clock.ts';
import { delay } from '../../io/pause.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { type Measurement, Meter } from './meter.ts';

const RECEIVE_BATCH_SIZE = 32;
const POLL_MS = 200;
/** The time is short, so that a delivery whose answer was lost in a failover is repeated within the run. */
const INVISIBLE_MS = 10_000;
/** A message that has not arrived after this much silence is missing. */
const SILENCE_MS_MAX = 15_000;
/** Bounds the memory of an end-to-end run: producers wait when consumers are this far behind. */
const PENDING_COUNT_MAX = 1_000_000;
const SEQUENCE_DIGITS = 10;

export interface LoadPlan {
  readonly brokerGroup: string;
  /** The clients' ports of that broker group. */
  readonly seeds: readonly string[];
  readonly topic: string;
  readonly consumerGroup: string;
  /** The run ends at the first of these two limits; either may be infinite. */
  readonly count: number;
  readonly durationMs: number;
  readonly sizeBytes: number;
  readonly batchSize: number;
  readonly inFlight: number;
  readonly consumerCount: number;
  /** null: as fast as possible. */
  readonly perSecond: number | null;
}

export interface LoadResult {
  readonly produced: Measurement | null;
  readonly consumed: Measurement | null;
  /** Set only for an end-to-end run that was not interrupted. */
  readonly delivery: { readonly missingCount: number; readonly duplicateCount: number } | null;
}

export class Load {
  readonly #client: MessagingClient;
  readonly #clock: Clock;
  readonly #plan: LoadPlan;
  readonly #idPrefix: string;
  readonly #failure = new AbortController();
  readonly #stop: AbortSignal;
  #sent: Meter | null = null;
  #received: Meter | null = null;

  constructor(invocation: Invocation, client: MessagingClient, plan: LoadPlan) {
    this.#client = client;
    this.#clock = invocation.environment.clock;
    this.#plan = plan;
    this.#idPrefix = invocation.environment.newId().slice(0, -SEQUENCE_DIGITS);
    this.#stop = AbortSignal.any([invocation.signal, this.#failure.signal]);
    setMaxListeners(plan.inFlight, this.#stop);
  }

  progressText(): string {
    const sides = [
      this.#sent && `${this.#sent.count} sent`,
      this.#received && `${this.#received.count} received`,
    ];
    return sides.filter((side) => side !== null).join(', ');
  }

  async produce(): Promise<LoadResult> {
    const produced = await this.#produce(null);
    this.#failure.signal.throwIfAborted();
    return { produced, consumed: null, delivery: null };
  }

  /** Latency is that of a receive together with its acknowledgement. */
  async consume(): Promise<LoadResult> {
    const { consumerCount, count, durationMs } = this.#plan;
    const meter = new Meter(this.#clock);
    this.#received = meter;
    const endAtMs = this.#clock.monotonicMs() + durationMs;
    let claimedCount = 0;
    await this.#repeat(consumerCount, async () => {
      const sinceMs = this.#clock.monotonicMs();
      const batchSize = Math.min(RECEIVE_BATCH_SIZE, count - claimedCount);
      if (batchSize === 0 || sinceMs >= endAtMs) return false;
      claimedCount += batchSize;
      const messages = await this.#receive(batchSize);
      claimedCount -= batchSize - messages.length;
      await this.#acknowledge(messages);
      for (const { body } of messages) meter.record(sinceMs, body.length);
      return messages.length > 0;
    });
    this.#failure.signal.throwIfAborted();
    return { produced: null, consumed: meter.result(), delivery: null };
  }

  /** Latency of the consumers is from the send to the delivery. */
  async endToEnd(): Promise<LoadResult> {
    const meter = new Meter(this.#clock);
    this.#received = meter;
    const pending = new Map<string, number>();
    let isProducing = true;
    let activeAtMs = 0;
    let duplicateCount = 0;
    const consuming = this.#repeat(this.#plan.consumerCount, async () => {
      const messages = await this.#receive(RECEIVE_BATCH_SIZE);
      const own = messages.filter(({ id }) => id.startsWith(this.#idPrefix));
      for (const { id, body } of own) {
        const sinceMs = pending.get(id);
        if (sinceMs === undefined) duplicateCount++;
        else meter.record(sinceMs, body.length);
        pending.delete(id);
      }
      await this.#acknowledge(messages);
      const nowMs = this.#clock.monotonicMs();
      if (own.length > 0) activeAtMs = nowMs;
      return isProducing || (pending.size > 0 && nowMs - activeAtMs < SILENCE_MS_MAX);
    });
    const produced = await this.#produce(pending);
    isProducing = false;
    activeAtMs = this.#clock.monotonicMs();
    await consuming;
    this.#failure.signal.throwIfAborted();
    const delivery = this.#stop.aborted ? null : { missingCount: pending.size, duplicateCount };
    return { produced, consumed: meter.result(), delivery };
  }

  /** @param pending gets the start time of each message, by id */
  async #produce(pending: Map<string, number> | null): Promise<Measurement> {
    const { batchSize, count, durationMs, inFlight, perSecond, sizeBytes } = this.#plan;
    const meter = new Meter(this.#clock);
    this.#sent = meter;
    const message = { topic: this.#plan.topic, body: randomBytes(sizeBytes), tag: 'mq-raft-bench' };
    const startedAtMs = this.#clock.monotonicMs();
    let next = 0;
    await this.#repeat(inFlight, async () => {
      const nowMs = this.#clock.monotonicMs();
      // At a fixed rate latency counts from when the send was due, so a stall shows in every message that it delays.
      const dueAtMs = perSecond === null ? nowMs : startedAtMs + (next * SECOND_MS) / perSecond;
      if (next >= count || Math.max(nowMs, dueAtMs) - startedAtMs >= durationMs) return false;
      if ((pending?.size ?? 0) >= PENDING_COUNT_MAX) return this.#sleep(POLL_MS);
      const length = Math.min(batchSize, count - next);
      const ids = Array.from({ length }, () => this.#idOf(next++));
      if (dueAtMs > nowMs && !(await this.#sleep(dueAtMs - nowMs))) return false;
      const sinceMs = Math.min(dueAtMs, this.#clock.monotonicMs());
      for (const id of ids) pending?.set(id, sinceMs);
      await Promise.all(ids.map((messageId) => this.#client.send(message, { messageId })));
      for (const _ of ids) meter.record(sinceMs, sizeBytes);
      return true;
    });
    return meter.result();
  }

  /** Runs `step` in parallel loops until it returns false. An error stops all loops and is kept in `#failure`. */
  async #repeat(loopCount: number, step: () => Promise<boolean>): Promise<void> {
    const loop = async (): Promise<void> => {
      let hasMore = true;
      while (hasMore && !this.#stop.aborted) hasMore = await step();
    };
    const fail = (error: unknown): void => {
      if (error !== this.#stop.reason) this.#failure.abort(error);
    };
    await Promise.all(Array.from({ length: loopCount }, () => loop().catch(fail)));
  }

  /** @returns whether the run continues */
  async #sleep(ms: number): Promise<boolean> {
    await delay(this.#clock, ms, this.#stop);
    return !this.#stop.aborted;
  }

  #idOf(sequence: number): string {
    return this.#idPrefix + String(sequence).padStart(SEQUENCE_DIGITS, '0');
  }

  #receive(count: number): Promise<readonly ReceivedMessage[]> {
    const { consumerGroup: group, topic } = this.#plan;
    return this.#client.receive({
      group,
      topic,
      count,
      invisibleMs: INVISIBLE_MS,
      waitMs: POLL_MS,
    });
  }

  /** A message whose delivery has expired comes again, and counts as a duplicate. */
  async #acknowledge(messages: readonly ReceivedMessage[]): Promise<void> {
    const unlessExpired = (error: unknown): void => {
      if (!(error instanceof MessagingError && error.reason === 'expired')) throw error;
    };
    await Promise.all(messages.map((message) => message.ack().catch(unlessExpired)));
  }
}
