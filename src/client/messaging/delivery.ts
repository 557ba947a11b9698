/** One message that was received, and the calls that decide about it. */
import { msToWireTime } from '../../protocol/grpc-v2/time.ts';
import type { WireMessage } from '../../protocol/grpc-v2/types.ts';
import { checkAtLeast } from './arguments.ts';
import type { Handle, Inbox } from './inbox.ts';
import { CONSUMERS, POLLS } from './limits.ts';
import { contentOf, dateOf, type ReceivedMessage } from './messages.ts';
import type { Answer } from './node-channel.ts';
import { type Topic, valueIn } from './typed-topics.ts';

export interface Origin {
  readonly inbox: Inbox;
  readonly topic: Topic;
  readonly brokerGroup: string;
  /** In a consumer, the first decision about a message stands. After `receive`, each call counts. */
  readonly decidesOnce: boolean;
}

export class Delivery {
  readonly message: ReceivedMessage<Topic>;
  /** Messages with the same key are handled one after the other; null: it has no order. */
  readonly orderKey: string | null;
  /** The first decision; null while there is none. */
  decision: Promise<void> | null = null;
  /** That decision ends the message for its consumer group. */
  isFinished = false;
  /** Monotonic: when it came, or was last renewed. */
  renewedAtMs = 0;
  readonly #origin: Origin;
  #handle: Handle;
  /** A change replaces the receipt handle, so the next call waits for it. */
  #changing: Promise<unknown> | null = null;

  constructor(wire: WireMessage, origin: Origin) {
    const content = contentOf(wire);
    const { id: messageId, liteTopic, messageGroup, topic } = content;
    const system = wire.systemProperties;
    const letter = system?.deadLetterQueue;
    const order = messageGroup ?? liteTopic;
    this.#origin = origin;
    this.#handle = { messageId, liteTopic, receiptHandle: system?.receiptHandle ?? '' };
    this.orderKey = order === null ? null : `${topic} ${order}`;
    this.message = Object.assign(content, {
      value: undefined,
      attempt: system?.deliveryAttempt ?? 1,
      queueId: system?.queueId ?? 0,
      queueOffset: system?.queueOffset ?? 0,
      storedAt: dateOf(system?.storeTimestamp),
      deadLetterOf: letter ? { topic: letter.topic, id: letter.messageId } : null,
      ack: () => this.#asked(this.ack()),
      comeAgainAfter: (ms: number) => this.#comeAgainAfter(ms),
      deadLetter: (why?: unknown) => this.#asked(this.#deadLetter(why)),
    });
  }

  get isTyped(): boolean {
    return typeof this.#origin.topic !== 'string';
  }

  /** Gives the message its value. @returns null without a schema; else it rejects with a MessagingError if the body fails that */
  check(): Promise<unknown> | null {
    const { topic } = this.#origin;
    if (typeof topic === 'string') return null;
    return valueIn(topic, this.message.body).then((value) =>
      Object.assign(this.message, { value }),
    );
  }

  ack(): Promise<void> {
    const { brokerGroup, inbox } = this.#origin;
    return this.#decide(true, () => inbox.ack(this.#handle, brokerGroup));
  }

  /** The broker applies the consumer group's policy. */
  fail(error: unknown): Promise<void> {
    const { retryMs } = CONSUMERS;
    const ms = retryMs[Math.min(this.message.attempt, retryMs.length) - 1] ?? retryMs[0];
    return this.#decide(false, () => this.#change(ms, { failure: failureText(error) }));
  }

  /** Gives back a message that no handler has seen. That uses none of its attempts. */
  release(): Promise<void> {
    return this.#decide(false, () => this.#change(0, { suspend: true }));
  }

  renew(): Promise<void> {
    return this.#inTurn(() => this.#change(POLLS.invisibleMs));
  }

  #comeAgainAfter(ms: number): Promise<void> {
    try {
      checkAtLeast('the time of comeAgainAfter', ms, 0);
    } catch (error) {
      return Promise.reject(error);
    }
    return this.#asked(this.#decide(false, () => this.#change(ms)));
  }

  /** A handler need not await its decision: the consumer reports a failure, which must not end the process. */
  #asked(decision: Promise<void>): Promise<void> {
    if (this.#origin.decidesOnce) void Promise.allSettled([decision]);
    return decision;
  }

  #deadLetter(why: unknown): Promise<void> {
    const { brokerGroup, inbox } = this.#origin;
    const { attempt } = this.message;
    const failure = why === undefined ? undefined : failureText(why);
    return this.#decide(true, async () => {
      const fields = {
        ...this.#handle,
        failure,
        deliveryAttempt: attempt,
        maxDeliveryAttempts: attempt,
      };
      await inbox.call('forwardMessageToDeadLetterQueue', fields, brokerGroup);
    });
  }

  #decide(isFinished: boolean, call: () => Promise<void>): Promise<void> {
    if (this.decision !== null && this.#origin.decidesOnce) return this.decision;
    this.isFinished = isFinished;
    this.decision = isFinished && this.#changing === null ? call() : this.#inTurn(call);
    return this.decision;
  }

  #inTurn(call: () => Promise<void>): Promise<void> {
    const made = this.#changing?.then(call) ?? call();
    // The caller gets the failure.
    this.#changing = Promise.allSettled([made]);
    return made;
  }

  async #change(ms: number, fields?: object): Promise<void> {
    const { brokerGroup, inbox } = this.#origin;
    const { receiptHandle } = await inbox.call<Answer & Pick<Handle, 'receiptHandle'>>(
      'changeInvisibleDuration',
      { ...this.#handle, ...fields, invisibleDuration: msToWireTime(ms) },
      brokerGroup,
    );
    this.#handle = { ...this.#handle, receiptHandle };
  }
}

function failureText(error: unknown): string {
  return String(error).slice(0, CONSUMERS.errorLengthMax) || 'unknown';
}
