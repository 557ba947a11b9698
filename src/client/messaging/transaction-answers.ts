/** Answers transaction checks from any node. */
import type { ClientDuplexStream } from '@grpc/grpc-js';
import type { Clock, Timer } from '../../io/clock.ts';
import type { WireMessage } from '../../protocol/grpc-v2/types.ts';
import { contentOf, type MessageContent } from './messages.ts';
import { isTransient, MessagingError, messagingErrorOf } from './messaging-error.ts';
import type { Routes } from './routes.ts';

/** `later`: the outcome is not known yet; the broker will check again. */
export type Decision = 'commit' | 'rollback' | 'later';

type Decide = (message: MessageContent) => Promise<Decision>;
type OnDecideError = (error: unknown, message: MessageContent) => void;
type End = (
  about: { readonly topic: string; readonly messageId: string },
  transactionId: string,
  decision: 'commit' | 'rollback',
) => Promise<void>;

interface Question {
  readonly recoverOrphanedTransactionCommand: {
    readonly message: WireMessage | null;
    readonly transactionId: string;
  } | null;
}

type Conversation = ClientDuplexStream<object, Question>;

const DECISIONS: readonly Decision[] = ['commit', 'rollback', 'later'];
const PRODUCER = 1;
/** How often to discover nodes, reopen broken streams and send heartbeats. Brokers forget silent clients. */
const POLL_PERIOD_MS = 10_000;

export interface TransactionAnswersOptions {
  readonly routes: Pick<Routes, 'placesOf' | 'channelTo'>;
  readonly clock: Clock;
  readonly end: End;
  /** Called when the application's `decide` throws. */
  readonly onDecideError: OnDecideError;
  /** Called for a refusal that a retry cannot fix. */
  readonly warn: (text: string) => void;
}

export class TransactionAnswers {
  readonly #options: TransactionAnswersOptions;
  /** The conversation with each node, by address. */
  readonly #conversations = new Map<string, Conversation>();
  #timer: Timer | null = null;
  #isClosed = false;

  constructor(options: TransactionAnswersOptions) {
    this.#options = options;
  }

  begin(topics: readonly string[], decide: Decide): void {
    void this.#poll(topics, decide).finally(() => {
      if (this.#isClosed) return;
      this.#timer = this.#options.clock.setTimer(POLL_PERIOD_MS, () => this.begin(topics, decide));
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    for (const conversation of this.#conversations.values()) conversation.cancel();
  }

  async #poll(topics: readonly string[], decide: Decide): Promise<void> {
    const { clock, routes } = this.#options;
    for (const topic of topics) {
      for (const address of await this.#nodesOf(topic)) {
        if (this.#isClosed) return;
        const channel = routes.channelTo(address);
        const deadlineAtMs = clock.wallMs() + POLL_PERIOD_MS;
        // The node's telemetry stream reports its failures.
        void channel
          .call('heartbeat', { clientType: PRODUCER }, { deadlineAtMs })
          .catch(messagingErrorOf);
        if (this.#conversations.has(address)) continue;
        const conversation = channel.converse<object, Question>();
        this.#conversations.set(address, conversation);
        conversation.on('data', (question: Question) => void this.#answer(question, decide));
        conversation.on('error', () => this.#conversations.delete(address));
        conversation.on('end', () => this.#conversations.delete(address));
        const publishing = { topics: topics.map((name) => ({ name })) };
        conversation.write({ settings: { clientType: PRODUCER, publishing } });
      }
    }
  }

  /** Returns an empty set while no node answers; the next round tries again. */
  async #nodesOf(topic: string): Promise<ReadonlySet<string>> {
    try {
      return new Set((await this.#options.routes.placesOf(topic)).map(({ address }) => address));
    } catch (error) {
      if (!(error instanceof MessagingError)) throw error;
      if (!isTransient(error))
        this.#options.warn(`Transactions of ${topic} are not answered: ${error.message}`);
      return new Set();
    }
  }

  async #answer(
    { recoverOrphanedTransactionCommand: asked }: Question,
    decide: Decide,
  ): Promise<void> {
    if (asked?.message == null) return;
    const message = contentOf(asked.message);
    const decision = await this.#decisionOf(message, decide);
    if (decision === 'later') return;
    try {
      await this.#options.end(
        { topic: message.topic, messageId: message.id },
        asked.transactionId,
        decision,
      );
    } catch (error) {
      // The broker will check again.
      if (!(error instanceof MessagingError)) throw error;
    }
  }

  /** If the application throws, the outcome counts as unknown. */
  async #decisionOf(message: MessageContent, decide: Decide): Promise<Decision> {
    try {
      const decision = await decide(message);
      if (DECISIONS.includes(decision)) return decision;
      throw new TypeError(`decide returned ${String(decision)} instead of ${DECISIONS.join(', ')}`);
    } catch (error) {
      this.#options.onDecideError(error, message);
      return 'later';
    }
  }
}
