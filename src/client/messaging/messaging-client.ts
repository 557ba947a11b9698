/**
 * Sends and receives over the port for official clients, and asks the next node when one fails. A message keeps its id in
 * all tries, so it is stored once.
 */
import type { Clock } from '../../io/clock.ts';
import { FILTER_TYPE, RESOLUTION } from '../../protocol/grpc-v2/enums.ts';
import { msToWireTime } from '../../protocol/grpc-v2/time.ts';
import type { Status, WireMessage } from '../../protocol/grpc-v2/types.ts';
import {
  checkAtLeast,
  checkedMessage,
  checkedTexts,
  checkSubscription,
  type Warn,
} from './arguments.ts';
import { Consumer, type Delivery, type Handler } from './consumer.ts';
import {
  contentOf,
  type MessageContent,
  type NewMessage,
  type Receipt,
  type ReceivedMessage,
  type ReceiveOptions,
  type Subscription,
  wireMessageOf,
} from './messages.ts';
import type { Answer, ChannelOptions } from './node-channel.ts';
import { Routes } from './routes.ts';
import { SendOrder } from './send-order.ts';
import { type Decision, TransactionAnswers } from './transaction-answers.ts';

export interface MessagingOptions extends ChannelOptions {
  readonly seeds: readonly string[];
  readonly newId: () => string;
  readonly clock: Clock;
  readonly timeoutMs: number;
  /** Called for ignored arguments, and for failures that no caller awaits. */
  readonly warn: Warn;
  /** Called when the application's handler throws. */
  readonly onHandlerError: (error: unknown, message: MessageContent) => void;
  /** Called when the application's `decide` throws. */
  readonly onDecideError: (error: unknown, message: MessageContent) => void;
}

interface SendAnswer extends Answer {
  readonly entries: readonly {
    readonly status: Status | null;
    readonly messageId: string;
    readonly transactionId: string;
    readonly recallHandle: string;
  }[];
}

interface ReceivedElement extends Answer {
  readonly message: WireMessage | null;
}

const COUNT_MAX = 32;
const WAIT_MS = 5_000;
const INVISIBLE_MS = 60_000;
/** Extra time for the answer to an empty poll to arrive. */
const POLL_SLACK_MS = 3_000;

export class MessagingClient {
  readonly #options: MessagingOptions;
  readonly #routes: Routes;
  readonly #consumers = new Set<Consumer>();
  readonly #order = new SendOrder();
  readonly #transactionAnswers: TransactionAnswers;

  constructor(options: MessagingOptions) {
    this.#options = options;
    this.#routes = new Routes(options);
    this.#transactionAnswers = new TransactionAnswers({
      ...options,
      routes: this.#routes,
      end: (message, id, decision) => this.#end(message, id, decision),
    });
  }

  /**
   * Resolves when a majority of the nodes has the message on disk. Messages of one message group are stored in the order of
   * the calls. @throws MessagingError
   */
  async send(message: NewMessage): Promise<Receipt> {
    const prepare = () => this.#prepare(message, false);
    const { messageId, entry } = await (message?.messageGroup == null
      ? prepare()()
      : this.#order.run(`${message.topic} ${message.messageGroup}`, prepare));
    return { messageId, recallHandle: entry?.recallHandle || null };
  }

  /** @throws MessagingError */
  async receive(options: ReceiveOptions): Promise<readonly ReceivedMessage[]> {
    return (await this.#receive(options)).map(({ message }) => message);
  }

  async #receive(options: ReceiveOptions): Promise<readonly Delivery[]> {
    checkSubscription(options, this.#options.warn);
    const { topic, group, signal, invisibleMs = INVISIBLE_MS } = options;
    const waitMs = Number(options.waitMs ?? WAIT_MS);
    const request = {
      group: { name: group },
      filterExpression: filterOf(options),
      batchSize: Math.min(options.count ?? COUNT_MAX, COUNT_MAX),
      invisibleDuration: msToWireTime(invisibleMs),
      longPollingTimeout: msToWireTime(waitMs),
      // A retry with the same attempt id returns the deliveries whose answer was lost.
      attemptId: this.#options.newId(),
    };
    const attemptMs = waitMs + POLL_SLACK_MS;
    const timeoutMs = attemptMs + this.#options.timeoutMs;
    const { messages } = await this.#routes.call(
      topic,
      async (channel, { queue: messageQueue }, limits) => {
        const asked = { ...request, messageQueue };
        const elements = await channel.collect<ReceivedElement>('receiveMessage', asked, limits);
        const found = elements.flatMap(({ message }) => (message === null ? [] : [message]));
        const status = elements.find((element) => element.status !== null)?.status ?? null;
        // An empty poll is not an error.
        return { status: status?.code === NO_MESSAGE ? OK : status, messages: found };
      },
      { timeoutMs, attemptMs, signal },
    );
    return messages.map((message) => this.#received(message, group));
  }

  /** Calls `handle` for each message until stopped. A message for which it fails is redelivered. */
  consume(
    subscription: Subscription & { readonly concurrency?: number },
    handle: Handler,
  ): Consumer {
    const { clock, onHandlerError, warn } = this.#options;
    checkSubscription(subscription, warn);
    const consumer = new Consumer(
      (count, signal) => this.#receive({ ...subscription, count, signal }),
      { ...subscription, clock, onHandlerError, handle, warn },
    );
    this.#consumers.add(consumer);
    return consumer;
  }

  /**
   * The message is delivered if `work` returns true, and never if it returns false. If it throws, the database may have
   * committed all the same. Then, and if the process dies, the question goes to {@link answerTransactions}.
   */
  async transaction(message: NewMessage, work: () => Promise<boolean>): Promise<boolean> {
    const { messageId, entry } = await this.#prepare(message, true)();
    const outcome: unknown = await work();
    // The string 'rollback', which `decide` uses, would otherwise count as true.
    const isDone = outcome === 'rollback' ? false : (outcome as boolean);
    if (outcome === undefined) this.#options.warn(NO_OUTCOME);
    const about = { topic: message.topic, messageId };
    await this.#end(about, entry?.transactionId ?? '', isDone ? 'commit' : 'rollback');
    return isDone;
  }

  /** Answers the broker's checks of undecided transactions, including those of other producer processes. */
  answerTransactions(
    topics: readonly string[],
    decide: (message: MessageContent) => Promise<Decision>,
  ): void {
    this.#transactionAnswers.begin(checkedTexts('topics', topics), decide);
  }

  /** Waits for consumers to finish the messages in process. */
  async close(): Promise<void> {
    this.#transactionAnswers.close();
    await Promise.all([...this.#consumers].map((consumer) => consumer.stop()));
    this.#routes.close();
  }

  /** @returns the send, which no later change of the message object affects */
  #prepare(message: NewMessage, isTransactional: boolean) {
    const messageId = this.#options.newId();
    const checked = checkedMessage(message, this.#options.warn);
    const request = { messages: [wireMessageOf(checked, messageId, isTransactional)] };
    return async () => {
      const answer = await this.#routes.call(checked.topic, async (channel, _place, limits) => {
        const { status, entries } = await channel.call<SendAnswer>('sendMessage', request, limits);
        // The message's own status is more specific.
        return { status: entries[0]?.status ?? status, entry: entries[0] };
      });
      // The repeat of a once key gets the id of the first message.
      return { messageId: answer.entry?.messageId || messageId, entry: answer.entry };
    };
  }

  async #end(
    { topic, messageId }: { readonly topic: string; readonly messageId: string },
    transactionId: string,
    decision: 'commit' | 'rollback',
  ): Promise<void> {
    const request = {
      topic: { name: topic },
      messageId,
      transactionId,
      resolution: RESOLUTION[decision],
    };
    await this.#call(topic, 'endTransaction', request);
  }

  async #call(topic: string, method: string, request: object): Promise<Answer> {
    return this.#routes.call(topic, (channel, _place, limits) =>
      channel.call(method, request, limits),
    );
  }

  #received(message: WireMessage, group: string): Delivery {
    const content = contentOf(message);
    const { id: messageId, topic } = content;
    const about = { group: { name: group }, topic: { name: topic } };
    let receiptHandle = message.systemProperties?.receiptHandle ?? '';
    const ack = async (): Promise<void> => {
      const entries = [{ messageId, receiptHandle }];
      await this.#call(topic, 'ackMessage', { ...about, entries });
    };
    const change = async (ms: number, failure?: string): Promise<void> => {
      checkAtLeast('the time of comeAgainAfter', ms, 0);
      const invisibleDuration = msToWireTime(ms);
      const request = { ...about, messageId, receiptHandle, invisibleDuration, failure };
      const answer = await this.#call(topic, 'changeInvisibleDuration', request);
      if ('receiptHandle' in answer) receiptHandle = String(answer.receiptHandle);
    };
    const attempt = message.systemProperties?.deliveryAttempt ?? 1;
    const comeAgainAfter = (ms: number) => change(ms);
    return { message: { ...content, attempt, ack, comeAgainAfter }, fail: change };
  }
}

const OK: Status = { code: 20_000, message: 'OK' };
const NO_MESSAGE = 40_401;
const NO_OUTCOME =
  'The work of a transaction returned nothing, so it is rolled back: return true or false';

function filterOf({ tag, sql }: Subscription): object {
  if (sql != null) return { type: FILTER_TYPE.sql, expression: sql };
  return { type: FILTER_TYPE.tag, expression: tag ?? '*' };
}
