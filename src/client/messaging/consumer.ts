/**
 * Hands messages to an application, several at a time, and acknowledges those that it has processed. It polls ahead only for
 * as many as it has just shown that it can finish, so a slow consumer keeps nothing from the other members of its group.
 */
import { offAbort, onAbort, sharedSignalOf } from '../../base/abort-listeners.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import type { Delivery } from './delivery.ts';
import { Feed, type FeedOptions } from './feed.ts';
import { CONSUMERS, POLLS } from './limits.ts';
import type { ReceivedMessage } from './messages.ts';
import { MessagingError, textOf } from './messaging-error.ts';
import { expectMessagingError } from './routes.ts';
import type { Topic } from './typed-topics.ts';

export type Handler<T extends Topic = string> = (message: ReceivedMessage<T>) => unknown;
export type BatchHandler<T extends Topic = string> = (
  messages: readonly ReceivedMessage<T>[],
) => unknown;

/** @internal */
export interface ConsumerOptions {
  readonly feeds: readonly Omit<FeedOptions, 'signal' | 'onDeliveries' | 'onRefusal'>[];
  readonly concurrency: number;
  readonly batchSize: number;
  readonly signal: AbortSignal | undefined;
  readonly clock: Clock;
  /** It never throws at once. */
  readonly handle: (messages: readonly ReceivedMessage<Topic>[]) => Promise<unknown>;
  /** False: a message without a decision comes again when its invisible time is over. */
  readonly acknowledges: boolean;
  readonly report: (error: MessagingError) => void;
  readonly onEnd: () => void;
}

export class Consumer implements AsyncDisposable {
  /** Resolves after a stop. Rejects with a MessagingError if the broker refuses the consumer group or the filter. */
  readonly ended: Promise<void>;
  readonly #options: ConsumerOptions;
  readonly #feeds: readonly Feed[];
  readonly #stopping = new AbortController();
  /** Those that wait for a handler, oldest first. */
  #waiting: Delivery[] = [];
  #waitingBytes = 0;
  readonly #working = new Set<Delivery>();
  readonly #busyKeys = new Set<string>();
  #handlerCount = 0;
  /** Decisions and renewals that have no answer yet. */
  #unsettledCount = 0;
  /** The messages that were finished since `sinceMs`, and in the period before. */
  #pace = { sinceMs: 0, count: 0, earlierCount: 0 };
  #isFilling = false;
  #review: Timer;
  #onIdle: (() => void) | null = null;
  #refusal: { readonly error: unknown } | null = null;

  /** @internal */
  constructor(options: ConsumerOptions) {
    const signal = sharedSignalOf(this.#stopping.signal);
    const onDeliveries = (deliveries: readonly Delivery[]): void => this.#take(deliveries);
    const onRefusal = (error: unknown): void => {
      this.#refusal ??= { error };
      this.#stopping.abort();
    };
    this.#options = options;
    this.#review = options.clock.setTimer(CONSUMERS.reviewPeriodMs, () => this.#reviewAll());
    this.ended = this.#run(signal);
    this.#feeds = options.feeds.map(
      (feed) => new Feed({ ...feed, signal, onDeliveries, onRefusal }),
    );
  }

  /** Resolves when the messages in process are done. Those that no handler has seen go back to the broker. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.allSettled([this.ended]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /** Adds a lite topic to those of `liteTopics`. @throws MessagingError */
  async subscribe(liteTopic: string): Promise<void> {
    await Promise.all(this.#feeds.map((feed) => feed.changeLite('partialAdd', liteTopic)));
  }

  /** @throws MessagingError */
  async unsubscribe(liteTopic: string): Promise<void> {
    await Promise.all(this.#feeds.map((feed) => feed.changeLite('partialRemove', liteTopic)));
  }

  async #run(stopped: AbortSignal): Promise<void> {
    const { signal } = this.#options;
    const stop = (): void => this.#stopping.abort();
    await new Promise<void>((resolve) => {
      onAbort(stopped, resolve);
      if (signal?.aborted) stop();
      else if (signal !== undefined) onAbort(signal, stop);
    });
    if (signal !== undefined) offAbort(signal, stop);
    await Promise.all(this.#feeds.map((feed) => feed.pollsEnded()));
    this.#release(() => true);
    await new Promise<void>((resolve) => {
      this.#onIdle = resolve;
      this.#fillSoon();
    });
    this.#review.cancel();
    await Promise.all(this.#feeds.map((feed) => feed.close()));
    this.#options.onEnd();
    if (this.#refusal !== null) throw this.#refusal.error;
  }

  #take(deliveries: readonly Delivery[]): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const delivery of deliveries) {
      delivery.renewedAtMs = nowMs;
      this.#waitingBytes += delivery.message.body.length;
      this.#waiting.push(delivery);
    }
    this.#startHandlers();
  }

  #startHandlers(): void {
    while (this.#handlerCount < this.#options.concurrency && !this.#stopping.signal.aborted) {
      const batch = this.#nextBatch();
      if (batch.length === 0) break;
      void this.#work(batch); // rejects only on a bug
    }
    this.#fillSoon();
  }

  /** RocketMQ delivers several messages of a message group at once. */
  #nextBatch(): readonly Delivery[] {
    const batch: Delivery[] = [];
    for (let at = 0; at < this.#waiting.length && batch.length < this.#options.batchSize; at++) {
      const delivery = this.#waiting[at]!; // within the list
      const { orderKey } = delivery;
      if (orderKey !== null && this.#busyKeys.has(orderKey)) continue;
      if (orderKey !== null) this.#busyKeys.add(orderKey);
      if (at-- === 0) this.#waiting.shift();
      else this.#waiting.splice(at + 1, 1);
      this.#waitingBytes -= delivery.message.body.length;
      this.#working.add(delivery);
      batch.push(delivery);
    }
    return batch;
  }

  /** The first decision about a message stands, whether the handler makes it or its outcome does. */
  async #work(batch: readonly Delivery[]): Promise<void> {
    const { acknowledges, handle, report } = this.#options;
    this.#handlerCount++;
    const valid = batch.some(({ isTyped }) => isTyped) ? await validOf(batch, report) : batch;
    try {
      if (valid.length > 0) await handle(valid.map(({ message }) => message));
      if (acknowledges) for (const delivery of valid) void delivery.ack();
    } catch (cause) {
      for (const delivery of valid) {
        const { attempt, id, topic } = delivery.message;
        const fate = delivery.isFinished
          ? 'failed after it was finished'
          : `failed in attempt ${attempt}`;
        const text = `Message ${id} of ${topic} ${fate}: ${textOf(cause)}`;
        void delivery.fail(cause);
        report(new MessagingError(null, text, { reason: 'handlerFailed', cause }));
      }
    }
    this.#handlerCount--;
    for (const delivery of batch) this.#finish(delivery);
    this.#startHandlers();
  }

  #finish(delivery: Delivery): void {
    const { decision, isFinished, message, orderKey } = delivery;
    this.#working.delete(delivery);
    this.#pace.count++;
    if (decision !== null) this.#watch(decision);
    if (orderKey === null) return;
    this.#busyKeys.delete(orderKey);
    if (decision === null || isFinished) return;
    // The later messages must not overtake the one that comes again.
    this.#release((other) => other.orderKey === orderKey && other.message.id !== message.id);
  }

  /** A call that fails costs only a redelivery. */
  #watch(call: Promise<void>, isTold = true): void {
    const onEnd = (): void => {
      this.#unsettledCount--;
      this.#fillSoon();
    };
    this.#unsettledCount++;
    call.then(onEnd, (error: unknown) => {
      onEnd();
      const { code, reason, status } = expectMessagingError(error);
      const why = code === null ? 'no node answered' : `code ${code}`;
      const text = `A message may come again, because a call about it failed: ${why}`;
      if (isTold)
        this.#options.report(new MessagingError(code, text, { reason, status, cause: error }));
    });
  }

  /** RocketMQ may refuse to take a message back. It then comes after its invisible time. */
  #release(isChosen: (delivery: Delivery) => boolean): void {
    this.#waiting = this.#waiting.filter((delivery) => {
      if (!isChosen(delivery)) return true;
      this.#waitingBytes -= delivery.message.body.length;
      this.#watch(delivery.release(), false);
      return false;
    });
  }

  #reviewAll(): void {
    const { clock } = this.#options;
    const nowMs = clock.monotonicMs();
    const overdue = this.#waiting.filter(
      ({ renewedAtMs }) => nowMs - renewedAtMs >= CONSUMERS.reviewPeriodMs,
    );
    const keys = new Set(overdue.map(({ orderKey }) => orderKey));
    this.#release((each) =>
      each.orderKey === null ? overdue.includes(each) : keys.has(each.orderKey),
    );
    for (const delivery of this.#working) {
      if (delivery.decision !== null || nowMs - delivery.renewedAtMs < CONSUMERS.renewMs) continue;
      delivery.renewedAtMs = nowMs;
      this.#watch(delivery.renew());
    }
    this.#review = clock.setTimer(CONSUMERS.reviewPeriodMs, () => this.#reviewAll());
  }

  /** The handlers that end in one turn make room for one poll. */
  #fillSoon(): void {
    if (this.#isFilling) return;
    this.#isFilling = true;
    this.#options.clock.setTimer(0, () => {
      this.#isFilling = false;
      if (!this.#stopping.signal.aborted) this.#fill();
      else if (this.#handlerCount + this.#unsettledCount === 0) this.#onIdle?.();
    });
  }

  /** The broker groups that have messages share the room. Each other one has a poll open. */
  #fill(): void {
    const { batchSize, concurrency } = this.#options;
    const freeCount = (concurrency - this.#handlerCount) * batchSize;
    const aheadCount = this.#waitingBytes < POLLS.aheadBytesMax ? this.#aheadCount() : 0;
    const wantedCount = freeCount + aheadCount - this.#waiting.length;
    if (wantedCount <= 0 || this.#unsettledCount >= POLLS.unsettledCountMax) return;
    const sources = this.#feeds.flatMap((feed) => feed.sources);
    const activeCount = sources.filter(({ last }) => last !== 'nothing').length;
    for (const feed of this.#feeds) {
      for (const source of feed.sources) {
        const sharingCount = source.last === 'nothing' ? sources.length : activeCount;
        feed.fill(source, Math.ceil(wantedCount / sharingCount), batchSize);
      }
    }
  }

  #aheadCount(): number {
    const nowMs = this.#options.clock.monotonicMs();
    const { count, earlierCount, sinceMs } = this.#pace;
    if (nowMs - sinceMs < POLLS.aheadMs)
      return Math.min(POLLS.aheadCountMax, Math.max(count, earlierCount));
    this.#pace = {
      sinceMs: nowMs,
      count: 0,
      earlierCount: Math.floor((count * POLLS.aheadMs) / (nowMs - sinceMs)),
    };
    return Math.min(POLLS.aheadCountMax, this.#pace.earlierCount);
  }
}

/** A body that fails its schema counts as a failure of its handler, which never sees it. @internal */
export async function validOf(
  deliveries: readonly Delivery[],
  report: (error: MessagingError) => void,
): Promise<readonly Delivery[]> {
  const verdicts = await Promise.allSettled(deliveries.map((delivery) => delivery.check()));
  return deliveries.filter((delivery, at) => {
    const verdict = verdicts[at];
    if (verdict?.status !== 'rejected') return true;
    const { cause, message, reason } = expectMessagingError(verdict.reason);
    // If the call fails, the message comes again after its invisible time.
    delivery.fail(message).catch(expectMessagingError);
    report(
      new MessagingError(null, `Message ${delivery.message.id} has failed. ${message}`, {
        reason,
        cause,
      }),
    );
    return false;
  });
}
