/**
 * Enforces message and byte quotas. It runs on the leader, which every send and poll reaches whatever its node and port.
 *
 * A send is charged before it is stored, and refused if a bucket is empty. A poll waits for its buckets, and is charged
 * afterwards for what it delivered.
 */

import { viewOf } from '../../../../base/bytes.ts';
import type { Clock } from '../../../../io/clock.ts';
import { messageLayoutAt } from '../../../../protocol/message/message-record.ts';
import type { QuotaMeasure } from '../../../../protocol/quota.ts';
import { deliveriesIn } from '../../../../protocol/requests/consume.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { idTermOf } from '../../../../store/state/tables/messages/index-terms.ts';
import type {
  AnswerTo,
  BrokerError,
  PullRequest,
  ReceiveRequest,
} from '../../../common/broker-api.ts';
import { CONSUME_LIMITS, LEADER_SHARES } from '../../../common/limits/consume.ts';
import {
  QUOTA_LIMITS as LIMITS,
  type Meter,
  type Meters,
  quotaExceeded,
  RECEIVING,
  type Subjects,
} from '../../../common/quota-meters.ts';
import type { Volume } from '../../../common/traffic.ts';
import type { Handler, Handlers, ServeContext } from '../../core/leader/handlers.ts';
import type { Proposer } from '../../core/leader/proposer.ts';

export interface RateLimiterOptions {
  readonly state: DerivedState;
  readonly clock: Clock;
  readonly proposer: Proposer;
  readonly meters: Meters;
}

/** What quotas need to know about a send. */
interface ChargedSend {
  readonly topic: string;
  readonly quotaUser: string | undefined;
  readonly attempts: readonly {
    readonly bodySizeBytes: number;
    readonly message: { readonly messageId: string };
    /** null if this attempt has stored nothing. */
    readonly place: object | null;
  }[];
  refusal: BrokerError | null;
}

type Poll = ReceiveRequest | PullRequest;

const NO_METERS: readonly Meter[] = [];
const SENDING: readonly QuotaMeasure[] = ['send-messages', 'send-bytes'];

/** Invariant: `#pausedCount` is the number of polls that wait for tokens, at most `LEADER_SHARES.polls.userMax`. */
export class RateLimiter {
  readonly #options: RateLimiterOptions;
  #pausedCount = 0;

  constructor(options: RateLimiterOptions) {
    this.#options = options;
  }

  around(handlers: Handlers): Handlers {
    const { receive, pull } = handlers;
    return {
      ...handlers,
      receive: this.#whenOn(receive, (request, context) => this.#poll(receive, request, context)),
      pull: this.#whenOn(pull, (request, context) => this.#poll(pull, request, context)),
    };
  }

  /** Without any quota, a request costs one comparison here. */
  #whenOn<R, A>(plain: Handler<R, A>, limited: NoInfer<Handler<R, A>['answer']>): Handler<R, A> {
    const { meters } = this.#options;
    return {
      answer: (request, context) =>
        meters.isOn ? limited(request, context) : plain.answer(request, context),
      isOnlyRead: (answer) => plain.isOnlyRead(answer),
    };
  }

  async #poll<R extends Poll, A extends AnswerTo<Poll>>(
    plain: Handler<R, A>,
    request: R,
    context: ServeContext,
  ): Promise<A> {
    const { clock } = this.#options;
    const subjects = { user: request.quotaUser, topic: request.topic, group: request.group };
    const beganAtMs = clock.monotonicMs();
    const patienceMs = Math.min(
      request.waitMs,
      CONSUME_LIMITS.waitMsMax,
      context.remainingMs - CONSUME_LIMITS.answerMarginMs,
    );
    let meters = refilled(this.#options, subjects, RECEIVING);
    if (slowestOf(meters) !== null)
      meters = await this.#awaitTokens(subjects, beganAtMs + patienceMs, context.signal);
    const waitedMs = Math.floor(clock.monotonicMs() - beganAtMs);
    const rest = {
      ...request,
      ...batchWithin(meters, request),
      waitMs: Math.max(0, request.waitMs - waitedMs),
    };
    const answer = await plain.answer(rest, context);
    for (const meter of refilled(this.#options, subjects, RECEIVING)) {
      const amount = amountOf(meter, deliveredBy(answer));
      meter.bucket.take(amount);
      meter.usedTotal += amount;
    }
    return answer;
  }

  /** @throws BrokerError quotaExceeded at the deadline, and not earlier: clients would poll again at once */
  async #awaitTokens(
    subjects: Subjects,
    deadlineAtMs: number,
    signal: AbortSignal,
  ): Promise<readonly Meter[]> {
    const { clock, proposer } = this.#options;
    for (let isFirst = true; ; isFirst = false) {
      const meters = refilled(this.#options, subjects, RECEIVING);
      const slowest = slowestOf(meters);
      if (slowest === null) return meters;
      if (isFirst) slowest.throttledCount++;
      const leftMs = deadlineAtMs - clock.monotonicMs();
      if (leftMs <= 0 || signal.aborted || this.#pausedCount >= LEADER_SHARES.polls.userMax)
        throw quotaExceeded(slowest);
      const pauseMs = Math.min(slowest.bucket.waitMs, leftMs, LIMITS.recheckMs);
      this.#pausedCount++;
      await new Promise<void>((resolve) => void clock.setTimer(pauseMs, resolve));
      this.#pausedCount--;
      proposer.requireTerm();
    }
  }
}

/**
 * Charges each send to all of its meters, or refuses it.
 * @param isWhole the sends stand or fall together, so a bucket that only they have emptied refuses none
 * @returns a function that refunds duplicates and failed sends; call it when all have ended
 */
export function chargeSends(
  options: RateLimiterOptions,
  sends: readonly ChargedSend[],
  isWhole = false,
): () => void {
  if (!options.meters.isOn) return noRefund;
  const passed = new Set<Meter>();
  let last: ChargedSend | null = null;
  let meters = NO_METERS;
  const charged = sends.map((send) => {
    if (send.refusal !== null) return NO_METERS;
    if (send.topic !== last?.topic || send.quotaUser !== last.quotaUser)
      meters = refilled(options, { user: send.quotaUser, topic: send.topic }, SENDING);
    last = send;
    const slowest = slowestOf(isWhole ? meters.filter((meter) => !passed.has(meter)) : meters);
    if (slowest !== null && !mayBeRepeat(options.state, send, slowest)) {
      slowest.throttledCount++;
      send.refusal = quotaExceeded(slowest);
      return NO_METERS;
    }
    for (const meter of meters) {
      if (isWhole) passed.add(meter);
      for (const { bodySizeBytes } of send.attempts)
        meter.bucket.take(costOf(meter, bodySizeBytes));
    }
    return meters;
  });
  return () => {
    for (let at = 0; at < sends.length; at++) settle(charged[at]!, sends[at]!); // one for each
  };
}

function noRefund(): void {}

/** The retry of a stored message should get its receipt. An id proves nothing, so the debt stays bounded. */
function mayBeRepeat(state: DerivedState, { topic, attempts }: ChargedSend, empty: Meter): boolean {
  return (
    empty.bucket.waitMs <= LIMITS.repeatDebtMsMax &&
    attempts.every(
      ({ message }) => state.placesOfId(topic, idTermOf(message.messageId), 1).length > 0,
    )
  );
}

function settle(meters: readonly Meter[], { attempts }: ChargedSend): void {
  for (const meter of meters) {
    for (const { bodySizeBytes, place } of attempts) {
      if (place === null) meter.bucket.take(-costOf(meter, bodySizeBytes));
      else meter.usedTotal += costOf(meter, bodySizeBytes);
    }
  }
}

function costOf({ measure }: Meter, bodySizeBytes: number): number {
  return measure === 'send-bytes' ? bodySizeBytes : 1;
}

function refilled(
  options: RateLimiterOptions,
  subjects: Subjects,
  measures: readonly QuotaMeasure[],
): readonly Meter[] {
  const meters = options.meters.of(subjects, measures);
  for (const { bucket, limit } of meters) bucket.refill(limit, options.clock.monotonicMs());
  return meters;
}

/** The empty bucket that takes longest to refill; null if none is empty. */
function slowestOf(meters: readonly Meter[]): Meter | null {
  let slowest: Meter | null = null;
  for (const meter of meters) {
    if (meter.bucket.waitMs > (slowest?.bucket.waitMs ?? 0)) slowest = meter;
  }
  return slowest;
}

function batchWithin(meters: readonly Meter[], poll: Poll) {
  const counts = meters
    .filter(({ measure }) => measure === 'receive-messages')
    .map(({ bucket }) => bucket.tokenCount);
  if (poll.kind === 'pull') return { countMax: Math.min(poll.countMax, ...counts) };
  return { batchSize: Math.min(poll.batchSize, ...counts) };
}

function amountOf({ measure }: Meter, { messageCount, sizeBytes }: Volume): number {
  return measure === 'receive-bytes' ? sizeBytes : messageCount;
}

function deliveredBy(answer: AnswerTo<Poll>): Volume {
  if (answer.kind === 'received') {
    const sizes = deliveriesIn(answer).map((each) =>
      'body' in each ? each.body.length : messageLayoutAt(viewOf(each.record), 0).bodySizeBytes,
    );
    return { messageCount: sizes.length, sizeBytes: sizes.reduce((sum, size) => sum + size, 0) };
  }
  const view = viewOf(answer.records);
  const volume = { messageCount: 0, sizeBytes: 0 };
  for (let at = 0; at < view.byteLength; volume.messageCount++) {
    const { bodySizeBytes, sizeBytes } = messageLayoutAt(view, at);
    volume.sizeBytes += bodySizeBytes;
    at += sizeBytes;
  }
  return volume;
}
