/**
 * The deliveries that this node has handed to push consumers, and has renewed. Nobody else renews them, so whatever is lost
 * on its way here, or with this node, comes again within `AUTO_RENEW.invisibleMs`.
 *
 * The node vouches for a delivery until the client settles it, or cancels the call that carried it. After a break on the way
 * (answer-path.ts), it does so only if the answer had arrived, and the client is heard again.
 */
import { InFlightMap } from '../../../../base/in-flight-map.ts';
import { type Bound, type Holder, Shares } from '../../../../base/shares.ts';
import type { Clock, Timer } from '../../../../io/clock.ts';
import {
  ask,
  BrokerError,
  type BrokerGateway,
  type DeliveredMessage,
} from '../../../common/broker-api.ts';
import { AUTO_RENEW, STEPS } from '../../../common/limits/consume.ts';
import { inSteps } from '../../../common/slices.ts';
import type { Closing } from '../closing.ts';
import type { EndpointCounters } from '../counters.ts';
import { CLIENT_SHARES } from '../limits.ts';
import type { AnswerPath } from './answer-path.ts';
import type { ClientRegistry } from './client-registry.ts';

/** A poll that got messages. */
export interface AnsweredPoll {
  readonly group: string;
  readonly topic: string;
  readonly clientId: string;
  readonly holder: Holder;
  /** See `callKeyOf`. */
  readonly callKey: string;
  /** Names the client, consumer group and queue. */
  readonly lane: string;
  readonly path: AnswerPath;
}

interface Answer {
  readonly poll: AnsweredPoll;
  readonly handles: readonly string[];
  heldCount: number;
  /** The earliest deadline, on the monotonic clock. */
  expiresAtMs: number;
  /** When a scan found its path broken. */
  brokenAtMs: number | null;
}

export function callKeyOf(peer: string, callId: number): string {
  return `${callId} ${peer}`;
}

export interface HeldDeliveriesOptions {
  readonly gateway: Pick<BrokerGateway, 'call'>;
  readonly clock: Clock;
  readonly clients: Pick<ClientRegistry, 'isHeardSince'>;
  readonly counters: EndpointCounters;
  readonly closing: Closing;
}

/**
 * Invariant: a handle belongs to at most one answer, and an answer stays in `#byCall` until its last handle is settled.
 */
export class HeldDeliveries {
  readonly #options: HeldDeliveriesOptions;
  readonly #shares: Shares;
  readonly #byCall = new InFlightMap<string, Answer>();
  readonly #byHandle = new InFlightMap<string, Answer>();
  /** The last answer of each lane, until the client's next poll. */
  readonly #byLane = new InFlightMap<string, Answer>();
  #timer: Timer | null = null;

  constructor(options: HeldDeliveriesOptions, bound: Bound = CLIENT_SHARES.deliveries) {
    this.#shares = new Shares(bound);
    this.#options = options;
    options.closing.onClose(() => this.#timer?.cancel());
  }

  /** Beyond the user's share, the messages are not renewed. */
  hold(
    poll: AnsweredPoll,
    messages: readonly Pick<DeliveredMessage, 'handle' | 'invisibleMs'>[],
  ): void {
    if (this.#shares.take(poll.holder, messages.length) !== null) return;
    const handles = messages.map(({ handle }) => handle);
    const leftMs = messages.reduce((ms, each) => Math.min(ms, each.invisibleMs), Infinity);
    const expiresAtMs = this.#options.clock.monotonicMs() + leftMs;
    const answer = { poll, handles, heldCount: handles.length, expiresAtMs, brokenAtMs: null };
    // A new connection may have the address of a closed one.
    this.onUnread(poll.callKey);
    for (const handle of handles) {
      // A repeated answer has the same handles.
      this.settle(poll.clientId, handle);
      this.#byHandle.set(handle, answer);
    }
    this.#byCall.set(poll.callKey, answer);
    this.#byLane.set(poll.lane, answer);
    this.#scanLater();
  }

  onPoll(lane: string, connection: AbortSignal): void {
    this.#byLane.get(lane)?.poll.path.onNextPoll(connection);
    this.#byLane.delete(lane);
  }

  settle(clientId: string, handle: string): void {
    const answer = this.#byHandle.get(handle);
    if (answer?.poll.clientId !== clientId) return;
    this.#byHandle.delete(handle);
    if (--answer.heldCount > 0) return;
    const { callKey, holder, lane } = answer.poll;
    this.#shares.give(holder, answer.handles.length);
    this.#byCall.delete(callKey);
    if (this.#byLane.get(lane) === answer) this.#byLane.delete(lane);
  }

  /** The client gave up the call before the answer had reached it. */
  onUnread(callKey: string): void {
    const answer = this.#byCall.get(callKey);
    if (answer !== undefined) this.#drop(answer);
  }

  #drop(answer: Answer): void {
    for (const handle of this.#heldOf(answer)) this.settle(answer.poll.clientId, handle);
  }

  #heldOf(answer: Answer): readonly string[] {
    return answer.handles.filter((handle) => this.#byHandle.get(handle) === answer);
  }

  #scanLater(): void {
    const { clock, closing } = this.#options;
    if (this.#timer !== null || this.#byCall.size === 0 || closing.isClosing) return;
    this.#timer = clock.setTimer(AUTO_RENEW.scanPeriodMs, () => {
      this.#timer = null;
      this.#scan();
      this.#scanLater();
    });
  }

  #scan(): void {
    const nowMs = this.#options.clock.monotonicMs();
    const batches = new Map<string, { readonly answers: Answer[]; count: number }>();
    const calls: Answer[][] = [];
    for (const answer of this.#byCall.values()) {
      const leftMs = answer.expiresAtMs - nowMs;
      const { clientId, path } = answer.poll;
      if (path.isBroken) answer.brokenAtMs ??= nowMs;
      if (leftMs <= 0 || (path.isBroken && !path.hasArrived)) this.#drop(answer);
      if (answer.heldCount === 0 || leftMs >= AUTO_RENEW.renewBelowMs) continue;
      const { brokenAtMs } = answer;
      if (brokenAtMs !== null && !this.#options.clients.isHeardSince(clientId, brokenAtMs))
        continue;
      // A handle ends with the name of its broker group, and one that is down must not fail the others.
      const key = `${answer.poll.group} ${answer.poll.topic} ${answer.handles[0]?.split('.')[1]}`;
      const batch = batches.get(key) ?? { answers: [], count: 0 };
      batches.set(key, batch);
      batch.answers.push(answer);
      batch.count += answer.heldCount;
      if (batch.count < AUTO_RENEW.renewalsPerProposalMax) continue;
      batches.delete(key);
      calls.push(batch.answers);
    }
    for (const { answers } of batches.values()) calls.push(answers);
    const { clock, closing } = this.#options;
    inSteps(clock, calls, STEPS.renewalCallsMax, (step) => {
      for (const answers of closing.isClosing ? [] : step) this.#renewInBackground(answers);
    });
  }

  /**
   * The call times out before the next scan, which retries failures. Any error other than BrokerError is a bug, and
   * ends the process.
   */
  #renewInBackground(answers: readonly Answer[]): void {
    void this.#renew(answers).catch((error: unknown) => {
      if (!(error instanceof BrokerError)) throw error;
      this.#options.counters.backgroundFailures++;
    });
  }

  async #renew(answers: readonly Answer[]): Promise<void> {
    const { clock, closing, gateway } = this.#options;
    const { group, topic } = answers[0]!.poll; // a batch is never empty
    const handles = answers.flatMap((answer) => this.#heldOf(answer));
    const askedAtMs = clock.monotonicMs();
    const stop = new AbortController();
    const context = {
      deadlineAtMonotonicMs: askedAtMs + AUTO_RENEW.scanPeriodMs,
      signal: stop.signal,
    };
    const request = { kind: 'renew', group, topic, handles } as const;
    const { outcomes } = await ask(gateway, request, context).finally(
      closing.onClose(() => stop.abort()),
    );
    const ended = new Set(handles.filter((_, at) => outcomes[at] !== 'ok'));
    for (const answer of answers) {
      answer.expiresAtMs = askedAtMs + AUTO_RENEW.invisibleMs;
      for (const handle of this.#heldOf(answer))
        if (ended.has(handle)) this.settle(answer.poll.clientId, handle);
    }
  }
}
