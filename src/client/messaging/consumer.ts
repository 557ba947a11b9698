/** Hands messages to an application, several at a time, and acknowledges those that it has processed. */
import type { Clock } from '../../io/clock.ts';
import { delay } from '../../io/pause.ts';
import type { ReceivedMessage } from './messages.ts';
import { isTransient, MessagingError } from './messaging-error.ts';

export type Handler = (message: ReceivedMessage) => Promise<void>;

export interface ConsumerOptions {
  /** Messages processed at the same time. Default: 16. */
  readonly concurrency?: number;
  readonly clock: Clock;
  readonly handle: Handler;
  readonly onHandlerError: (error: unknown, message: ReceivedMessage) => void;
}

type Receive = (count: number, signal: AbortSignal) => Promise<readonly ReceivedMessage[]>;

const CONCURRENCY = 16;
/** How often the invisibility of a message in process is renewed. */
const RENEW_MS = 20_000;
const INVISIBLE_MS = 60_000;
/** RocketMQ's retry delays, by attempt. The last one applies to all later attempts. */
const RETRY_MS = [10_000, 30_000, 60_000, 120_000, 180_000, 240_000, 300_000, 600_000] as const;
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
        const messages = await this.#poll(concurrency - this.#working.size);
        for (const message of messages) {
          const work = this.#work(message).finally(() => this.#working.delete(work));
          this.#working.add(work);
        }
      }
    } finally {
      await Promise.all(this.#working);
    }
  }

  /** Returns no messages if no node answers in time, or if the consumer stops. */
  async #poll(count: number): Promise<readonly ReceivedMessage[]> {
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

  /** If the acknowledgement is lost, the message is redelivered, as after a failure. */
  async #work(message: ReceivedMessage): Promise<void> {
    const { clock, handle, onHandlerError } = this.#options;
    let renewing: Promise<void> = Promise.resolve();
    let timer = clock.setTimer(RENEW_MS, renew);
    function renew(): void {
      renewing = ignoringErrors(message.comeAgainAfter(INVISIBLE_MS));
      timer = clock.setTimer(RENEW_MS, renew);
    }
    let isDone = false;
    try {
      await handle(message);
      isDone = true;
    } catch (error) {
      onHandlerError(error, message);
    }
    timer.cancel();
    await renewing;
    const retryMs = RETRY_MS[Math.min(message.attempt, RETRY_MS.length) - 1] ?? RETRY_MS[0];
    await ignoringErrors(isDone ? message.ack() : message.comeAgainAfter(retryMs));
  }
}

async function ignoringErrors(call: Promise<void>): Promise<void> {
  try {
    await call;
  } catch (error) {
    if (!(error instanceof MessagingError)) throw error;
  }
}
