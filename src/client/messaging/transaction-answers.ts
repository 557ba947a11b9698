/** Answers transaction checks from any node. */
import type { Clock, Timer } from '../../io/clock.ts';
import { CLIENT_TYPE } from '../../protocol/grpc-v2/enums.ts';
import { CALLS } from './limits.ts';
import { contentOf, type MessageContent } from './messages.ts';
import { isTransient, MessagingError, messagingErrorOf, textOf } from './messaging-error.ts';
import type { Channel } from './node-channel.ts';
import { expectMessagingError } from './routes.ts';
import { type Command, Session } from './session.ts';

/** `later`: the outcome is not known yet; the broker will check again. */
export type Decision = 'commit' | 'rollback' | 'later';

const DECISIONS: readonly Decision[] = ['commit', 'rollback', 'later'];

/** @internal */
export interface TransactionAnswersOptions {
  readonly clock: Clock;
  readonly clientId: string;
  readonly topics: readonly string[];
  readonly channelsOf: (topic: string) => Promise<readonly Channel[]>;
  readonly decide: (message: MessageContent) => Promise<Decision>;
  readonly end: (
    half: { readonly topic: string; readonly messageId: string; readonly transactionId: string },
    decision: 'commit' | 'rollback',
  ) => Promise<void>;
  readonly report: (error: MessagingError) => void;
}

/** @internal */
export class TransactionAnswers {
  readonly #options: TransactionAnswersOptions;
  readonly #session: Session;
  #timer: Timer | null = null;
  #isClosed = false;

  constructor(options: TransactionAnswersOptions) {
    const { clientId, clock, topics } = options;
    const clientType = CLIENT_TYPE.producer;
    const settings = { clientType, publishing: { topics: topics.map((name) => ({ name })) } };
    const onCommand = (command: Command): void => void this.#answer(command);
    this.#options = options;
    this.#session = new Session({
      clientId,
      clock,
      heartbeat: { clientType },
      settings,
      onCommand,
    });
    void this.#visitNodes();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#session.close();
  }

  /** Discovers nodes, reopens broken streams and sends heartbeats. */
  async #visitNodes(): Promise<void> {
    const { clock, topics } = this.#options;
    const channels = await Promise.all(topics.map((topic) => this.#channelsOf(topic)));
    if (this.#isClosed) return;
    const deadlineAtMs = clock.wallMs() + CALLS.heartbeatPeriodMs;
    // A node that gives no answer is visited again.
    for (const channel of new Set(channels.flat()))
      this.#session.enter(channel, { deadlineAtMs }).catch(messagingErrorOf);
    this.#timer = clock.setTimer(CALLS.heartbeatPeriodMs, () => void this.#visitNodes());
  }

  /** Returns none while no node answers. */
  async #channelsOf(topic: string): Promise<readonly Channel[]> {
    try {
      return await this.#options.channelsOf(topic);
    } catch (error) {
      const failure = expectMessagingError(error);
      const message = `Transactions of ${topic} are not answered: ${failure.message}`;
      if (!isTransient(failure) && !this.#isClosed)
        this.#options.report(new MessagingError(failure.code, message, { status: failure.status }));
      return [];
    }
  }

  async #answer({ recoverOrphanedTransactionCommand: asked }: Command): Promise<void> {
    if (asked?.message == null) return;
    const message = contentOf(asked.message);
    const decision = await this.#decisionOf(message);
    if (decision === 'later') return;
    const half = {
      topic: message.topic,
      messageId: message.id,
      transactionId: asked.transactionId,
    };
    // After a failure the broker checks again.
    await this.#options.end(half, decision).catch(expectMessagingError);
  }

  /** If the application throws, the outcome counts as unknown. */
  async #decisionOf(message: MessageContent): Promise<Decision> {
    try {
      const decision = await this.#options.decide(message);
      if (DECISIONS.includes(decision)) return decision;
      throw new TypeError(`decide returned ${String(decision)} instead of ${DECISIONS.join(', ')}`);
    } catch (cause) {
      const text = `The transaction outcome of message ${message.id} of ${message.topic} is unknown, and will be checked again: ${textOf(cause)}`;
      this.#options.report(new MessagingError(null, text, { reason: 'handlerFailed', cause }));
      return 'later';
    }
  }
}
