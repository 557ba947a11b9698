/**
 * Enforces message and byte quotas. It runs on the leader, which every send and poll reaches whatever its node and port.
 *
 * A send is charged before it is stored, and refused if a bucket is empty. A poll waits for its buckets, and is charged
 * afterwards for what it delivered.
 */

import { assert } from '../../../base/assert.ts';
import { viewOf } from '../../../base/bytes.ts';
import type { Clock } from '../../../io/clock.ts';
import { messageLayoutAt } from '../../../protocol/message/message-record.ts';
import { declinedReceipts } from '../../../protocol/message-draft.ts';
import type { QuotaMeasure } from '../../../protocol/quota.ts';
import type { DerivedState } from '../../../store/state/derived-state.ts';
import { idTermOf } from '../../../store/state/tables/messages/index-terms.ts';
import {
  type AnswerTo,
  BrokerError,
  type PullRequest,
  type ReceiveRequest,
  type Send,
  type SendOutcome,
  type SendReceipt,
} from '../../common/broker-api.ts';
import { CONSUME_LIMITS } from '../../common/limits.ts';
import type { Volume } from '../../common/traffic.ts';
import type { Handler, Handlers, ServeContext } from '../leader/handlers.ts';
import type { Proposer } from '../leader/proposer.ts';
import { layoutsOf } from '../produce/send-drafts.ts';
import { QUOTA_LIMITS as LIMITS } from './limits.ts';
import { type Meter, type Meters, quotaExceeded, type Subjects } from './meters.ts';

export interface RateLimiterOptions {
  readonly state: DerivedState;
  readonly clock: Clock;
  readonly proposer: Proposer;
  readonly meters: Meters;
}

type Limited = Handlers<'send' | 'sendEach' | 'receive' | 'pull'>;
type Poll = ReceiveRequest | PullRequest;

const SENDING: readonly QuotaMeasure[] = ['send-messages', 'send-bytes'];
const RECEIVING: readonly QuotaMeasure[] = ['receive-messages', 'receive-bytes'];

export class RateLimiter {
  readonly #options: RateLimiterOptions;
  #pausedCount = 0;

  constructor(options: RateLimiterOptions) {
    this.#options = options;
  }

  around(handlers: Handlers): Handlers {
    const { send, sendEach, sendDrafts, receive, pull } = handlers;
    return {
      ...handlers,
      send: this.#whenOn(send, async (request, context) => {
        const meters = this.#admit(request);
        if (meters instanceof BrokerError) throw meters;
        let receipts: readonly SendReceipt[] = [];
        try {
          ({ receipts } = await send.answer(request, context));
          return { kind: 'sent', receipts };
        } finally {
          settle(meters, request, receipts);
        }
      }),
      sendDrafts: this.#whenOn(sendDrafts, ({ drafts }) => ({
        kind: 'draftsSent',
        receipts: declinedReceipts(layoutsOf(viewOf(drafts)).length),
      })),
      sendEach: this.#whenOn(sendEach, async ({ sends }, context) => ({
        kind: 'sentEach',
        outcomes: await this.#sendEach(sendEach, sends, context),
      })),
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

  async #sendEach(
    plain: Limited['sendEach'],
    all: readonly Send[],
    context: ServeContext,
  ): Promise<readonly SendOutcome[]> {
    const verdicts = all.map((send) => ({ send, meters: this.#admit(send) }));
    const admitted = verdicts.flatMap(({ send, meters }) =>
      meters instanceof BrokerError ? [] : [{ send, meters }],
    );
    let outcomes: readonly SendOutcome[] = [];
    try {
      const sends = admitted.map(({ send }) => send);
      ({ outcomes } = await plain.answer({ kind: 'sendEach', sends }, context));
    } finally {
      for (const [at, { send, meters }] of admitted.entries())
        settle(meters, send, outcomes[at]?.receipts ?? []);
    }
    let next = 0;
    return verdicts.map(({ meters: refusal }) => {
      if (refusal instanceof BrokerError)
        return { receipts: [], failure: refusal.code, message: refusal.message };
      const outcome = outcomes[next++];
      assert(outcome !== undefined, 'each admitted send has an outcome');
      return outcome;
    });
  }

  /** Charges all meters of the send, or none. */
  #admit({ messages, quotaUser: user }: Send): readonly Meter[] | BrokerError {
    const { state } = this.#options;
    const meters = this.#refilled({ user, topic: messages[0]?.topic }, SENDING);
    const slowest = slowestOf(meters);
    if (slowest !== null) {
      // The retry of a stored message should get its receipt. An id proves nothing, so the debt stays bounded.
      const mayBeRepeat =
        slowest.bucket.waitMs <= LIMITS.repeatDebtMsMax &&
        messages.every(({ topic, messageId }) => {
          return state.placesOfId(topic, idTermOf(messageId), 1).length > 0;
        });
      if (!mayBeRepeat) {
        slowest.throttledCount++;
        return quotaExceeded(slowest);
      }
    }
    for (const meter of meters) meter.bucket.take(amountOf(meter, volumeOf(messages)));
    return meters;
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
    let meters = this.#refilled(subjects, RECEIVING);
    if (slowestOf(meters) !== null)
      meters = await this.#awaitTokens(subjects, beganAtMs + patienceMs, context.signal);
    const waitedMs = Math.floor(clock.monotonicMs() - beganAtMs);
    const { isRetry, remainingMs, signal } = context;
    const rest = {
      ...request,
      ...batchWithin(meters, request),
      waitMs: Math.max(0, request.waitMs - waitedMs),
    };
    const answer = await plain.answer(rest, {
      isRetry,
      signal,
      remainingMs: remainingMs - waitedMs,
    });
    for (const meter of this.#refilled(subjects, RECEIVING)) {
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
      const meters = this.#refilled(subjects, RECEIVING);
      const slowest = slowestOf(meters);
      if (slowest === null) return meters;
      if (isFirst) slowest.throttledCount++;
      const leftMs = deadlineAtMs - clock.monotonicMs();
      if (leftMs <= 0 || signal.aborted || this.#pausedCount >= CONSUME_LIMITS.pollsMax)
        throw quotaExceeded(slowest);
      const pauseMs = Math.min(slowest.bucket.waitMs, leftMs, LIMITS.recheckMs);
      this.#pausedCount++;
      await new Promise<void>((resolve) => void clock.setTimer(pauseMs, resolve));
      this.#pausedCount--;
      proposer.requireTerm();
    }
  }

  #refilled(subjects: Subjects, measures: readonly QuotaMeasure[]): readonly Meter[] {
    const meters = this.#options.meters.of(subjects, measures);
    for (const { bucket, limit } of meters) bucket.refill(limit, this.#options.clock.monotonicMs());
    return meters;
  }
}

/** The empty bucket that takes longest to refill; null if none is empty. */
function slowestOf(meters: readonly Meter[]): Meter | null {
  let slowest: Meter | null = null;
  for (const meter of meters) {
    if (meter.bucket.waitMs > (slowest?.bucket.waitMs ?? 0)) slowest = meter;
  }
  return slowest;
}

/** Gives back what was charged for duplicates, and for a send that failed. */
function settle(
  meters: readonly Meter[],
  { messages }: Send,
  receipts: readonly SendReceipt[],
): void {
  if (meters.length === 0) return;
  const charged = volumeOf(messages);
  const stored = volumeOf(messages.filter((_, at) => receipts[at]?.duplicate === false));
  for (const meter of meters) {
    meter.bucket.take(amountOf(meter, stored) - amountOf(meter, charged));
    meter.usedTotal += amountOf(meter, stored);
  }
}

function batchWithin(meters: readonly Meter[], poll: Poll) {
  const counts = meters
    .filter(({ measure }) => measure === 'receive-messages')
    .map(({ bucket }) => bucket.tokenCount);
  if (poll.kind === 'pull') return { countMax: Math.min(poll.countMax, ...counts) };
  return { batchSize: Math.min(poll.batchSize, ...counts) };
}

function amountOf({ measure }: Meter, { messageCount, sizeBytes }: Volume): number {
  return measure === 'send-bytes' || measure === 'receive-bytes' ? sizeBytes : messageCount;
}

function volumeOf(messages: readonly { readonly body: Uint8Array }[]): Volume {
  return {
    messageCount: messages.length,
    sizeBytes: messages.reduce((sum, { body }) => sum + body.length, 0),
  };
}

function deliveredBy(answer: AnswerTo<Poll>): Volume {
  if (answer.kind === 'received') return volumeOf(answer.messages);
  const view = viewOf(answer.records);
  const volume = { messageCount: 0, sizeBytes: 0 };
  for (let at = 0; at < view.byteLength; volume.messageCount++) {
    const { bodySizeBytes, sizeBytes } = messageLayoutAt(view, at);
    volume.sizeBytes += bodySizeBytes;
    at += sizeBytes;
  }
  return volume;
}
