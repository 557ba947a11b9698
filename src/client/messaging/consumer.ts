/** Hands messages to an application, several at a time, and acknowledges those that it has processed. */
import type { Clock } from '../../io/clock.ts';
import { delay } from '../../io/pause.ts';
import { checkAtLeast, type Warn } from './arguments.ts';
import type { ReceivedMessage } from './messages.ts';
import { isTransient, MessagingError } from './messaging-error.ts';

export type Handler = (message: ReceivedMessage) => Promise<void>;

export interface ConsumerOptions {
  /** Messages processed at the same time. Default: 16. */
  readonly concurrency?: number;
  readonly warn: Warn;
  readonly clock: Clock;
  readonly handle: Handler;
  readonly onHandlerError: (error: unknown, message: ReceivedMessage) => void;
}

export interface Delivery {
  readonly message: ReceivedMessage;
  /** The broker applies the consumer group's policy. @param retryMs the delay if the group has none */
  fail(retryMs: number, error: string): Promise<void>;
}

type Receive = (count: number, signal: AbortSignal) => Promise<readonly Delivery[]>;

const CONCURRENCY = 16;
/** How often the invisibility of a message in process is renewed. */
const RENEW_MS = 20_000;
const INVISIBLE_MS = 60_000;
/** RocketMQ's retry delays, by attempt, for a consumer group without a backoff. The last one applies to all later attempts. */
const RETRY_MS = [10_000, 30_000, 60_000, 120_000, 180_000, 240_000, 300_000, 600_000] as const;
/** A dead letter keeps less of it. */
const ERROR_LENGTH_MAX = 1_000;
const PAUSE_MS = 1_000;

export class Consumer {
  /** Rejects with a MessagingError if the broker refuses the consumer group or the filter. */
  readonly ended: Promise<void>;
  readonly #receive: Receive;
  readonly #options: ConsumerOptions;
  readonly #stopping = new AbortController();
  readonly #working = new Set<Promise<void>>();

  constructor(receive: Receive, options: ConsumerOptions) {
    this.#receive = receive;
    this.#options = options;
    this.ended = this.#run();
  }

  /** Resolves when the messages in process are done. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.allSettled([this.ended]);
  }

  async #run(): Promise<void> {
    const { concurrency = CONCURRENCY } = this.#options;
    const { signal } = this.#stopping;
    try {
      while (!signal.aborted) {
        if (this.#working.size >= concurrency) await Promise.race(this.#working);
        const deliveries = await this.#poll(concurrency - this.#working.size);
        for (const delivery of deliveries) {
          const work = this.#work(delivery).finally(() => this.#working.delete(work));
          this.#working.add(work);
        }
      }
    } finally {
      await Promise.all(this.#working);
    }
  }

  /** Returns no messages if no node answers in time, or if the consumer stops. */
  async #poll(count: number): Promise<readonly Delivery[]> {
    const { signal } = this.#stopping;
    try {
      return await this.#receive(count, signal);
    } catch (error) {
      if (signal.aborted) return [];
      if (!(error instanceof MessagingError) || !isTransient(error)) throw error;
      await this.#pause();
      return [];
    }
  }

  async #pause(): Promise<void> {
    const { signal } = this.#stopping;
    try {
      await delay(this.#options.clock, PAUSE_MS, signal);
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  /** The first decision about a message stands, whether the handler makes it or its outcome does. */
  async #work({ fail, message }: Delivery): Promise<void> {
    const { clock, handle, onHandlerError } = this.#options;
    // A renewal replaces the receipt handle, so the next call waits for it.
    let renewing: Promise<void> = Promise.resolve();
    let decision: Promise<void> | null = null;
    const renew = (): void => {
      renewing = renewing.then(() => this.#reported(message.comeAgainAfter(INVISIBLE_MS)));
      timer = clock.setTimer(RENEW_MS, renew);
    };
    let timer = clock.setTimer(RENEW_MS, renew);
    const decide = (call: () => Promise<void>): Promise<void> => {
      timer.cancel();
      decision ??= renewing.then(call);
      return decision;
    };
    const ack = () => decide(message.ack);
    const comeAgainAfter = async (ms: number): Promise<void> => {
      checkAtLeast('the time of comeAgainAfter', ms, 0);
      await decide(() => message.comeAgainAfter(ms));
    };
    let outcome = message.ack;
    try {
      await handle({ ...message, ack, comeAgainAfter });
    } catch (error) {
      onHandlerError(error, message);
      const retryMs = RETRY_MS[Math.min(message.attempt, RETRY_MS.length) - 1] ?? RETRY_MS[0];
      outcome = () => fail(retryMs, String(error).slice(0, ERROR_LENGTH_MAX) || 'unknown');
    }
    await this.#reported(decide(outcome));
  }

  /** A call that fails costs only a redelivery. */
  async #reported(call: Promise<void>): Promise<void> {
    try {
      await call;
    } catch (error) {
      if (!(error instanceof MessagingError)) throw error;
      const why = error.code === null ? 'no node answered' : `code ${error.code}`;
      this.#options.warn(`A message may come again, because a call about it failed: ${why}`);
    }
  }
}
