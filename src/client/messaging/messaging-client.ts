/** The client that `connect` returns, and that the commands use. docs/client.md is its manual. */
import { EventEmitter } from 'node:events';
import { sharedSignalOf } from '../../base/abort-listeners.ts';
import { MESSAGE_TYPE, RESOLUTION } from '../../protocol/grpc-v2/enums.ts';
import { isBundleTopic } from '../../protocol/reserved-topics.ts';
import {
  checkAtLeast,
  checkedMessage,
  checkedTexts,
  checkedTopics,
  checkSubscription,
  type Warn,
} from './arguments.ts';
import { type BundleOptions, bundleOf, confirmed, type NewPart } from './bundles.ts';
import {
  type BatchHandler,
  Consumer,
  type ConsumerOptions,
  type Handler,
  validOf,
} from './consumer.ts';
import { Delivery } from './delivery.ts';
import { Inbox } from './inbox.ts';
import { CONSUMERS, POLLS, SENDS } from './limits.ts';
import { streamOf } from './message-stream.ts';
import {
  type Abortable,
  type ConsumeOptions,
  type MessageContent,
  type NewMessage,
  type Receipt,
  type ReceivedMessage,
  type ReceiveOptions,
  typeOf,
  wireMessageOf,
} from './messages.ts';
import { closedError, type MessagingError } from './messaging-error.ts';
import { encodedRequest } from './node-channel.ts';
import { type PipelineHandler, type PipelineOptions, pipelineHandler } from './pipeline.ts';
import { type Prepared, Producer, type Stored } from './producer.ts';
import { addressesOf } from './route.ts';
import { Routes, type RoutesOptions } from './routes.ts';
import { type DelayedMessage, type DelayedQuery, listDelayed, recallByKey } from './timers.ts';
import { type Decision, TransactionAnswers } from './transaction-answers.ts';
import { nameOf, type Topic, valueIn } from './typed-topics.ts';

/** The part of `@opentelemetry/api` that carries a context through a message. */
export interface OpenTelemetry {
  readonly context: {
    active(): unknown;
    with(context: never, run: () => unknown): unknown;
  };
  readonly propagation: {
    inject(context: never, carrier: Record<string, string>): void;
    extract(context: never, carrier: Readonly<Record<string, string>>): unknown;
  };
}

/** @internal */
export interface MessagingOptions extends Omit<RoutesOptions, 'onContact' | 'onLeader'> {
  readonly clientId: string;
  readonly newId: () => string;
  /** Called for arguments that are ignored. */
  readonly warn: Warn;
  /** Gets the errors of the event `error` while it has no listener. */
  readonly onUnheard: (error: MessagingError) => void;
  readonly openTelemetry?: OpenTelemetry | undefined;
  /** Tag, keys and properties have the limits of classic producers. */
  readonly hasWideLimits?: boolean | undefined;
}

/** @internal */
export type ClientTarget = Pick<
  MessagingOptions,
  'seeds' | 'timeoutMs' | 'brokerGroup' | 'hasWideLimits'
>;

export interface ClientEvents {
  /** A node answers for the first time, or again. */
  connected: [address: string];
  disconnected: [address: string, error: MessagingError];
  leader: [brokerGroup: string, address: string];
  /** A failure that no call of the application can throw. */
  error: [error: MessagingError];
}

export interface SendOptions extends Abortable {
  /** @internal */
  readonly messageId?: string;
  /** @internal Sends with the same name are stored in the order of the calls, whatever their message groups. */
  readonly order?: string;
  /** @internal The message shares no part, so the broker chooses a queue for it alone. */
  readonly isAlone?: boolean;
  /** @internal Called before each attempt but the first. */
  readonly onRetry?: (failure: MessagingError) => void;
}

const UNSENDABLE: Prepared = {
  messageId: '',
  messageGroup: undefined,
  shape: '',
  bytes: Buffer.alloc(0),
};
const NO_OUTCOME =
  'The work of a transaction returned nothing, so it is rolled back: return true or false';

export class MessagingClient extends EventEmitter<ClientEvents> implements AsyncDisposable {
  readonly #options: MessagingOptions;
  readonly #routes: Routes;
  readonly #producer: Producer;
  readonly #consumers = new Set<Consumer>();
  /** Those of `receive`, by topic and consumer group. */
  readonly #inboxes = new Map<string, Inbox>();
  readonly #answers: TransactionAnswers[] = [];
  #sessionCount = 0;
  #closing: Promise<void> | null = null;

  /** @internal */
  constructor(options: MessagingOptions) {
    super();
    this.#options = options;
    // A listener that throws must not break the call that has caused its event.
    this.#routes = new Routes({
      ...options,
      onContact: (address, failure) =>
        queueMicrotask(() =>
          failure === null
            ? this.emit('connected', address)
            : this.emit('disconnected', address, failure),
        ),
      onLeader: (brokerGroup, address) =>
        queueMicrotask(() => this.emit('leader', brokerGroup, address)),
    });
    this.#producer = new Producer({
      ...options,
      routes: this.#routes,
      hasWideLimits: options.hasWideLimits === true,
    });
  }

  /**
   * Resolves when a majority of the nodes has the message on disk. Messages of one message group are stored in the order of
   * the calls. @throws MessagingError
   */
  send<T extends Topic>(message: NewMessage<T>, options: SendOptions = {}): Promise<Receipt> {
    return this.#send(message, options, false);
  }

  /** Stores all of the messages or none, whatever their topics. Resolves when all are in their queues. @throws MessagingError */
  sendAll(
    messages: readonly NewPart[],
    options: BundleOptions & SendOptions = {},
  ): Promise<Receipt> {
    return this.#sendAll(messages, options, false);
  }

  /** Resolves when few sends are unfinished. A loop that does not await its sends awaits this. */
  ready(): Promise<void> {
    return this.#producer.below(SENDS.readyBytesMax);
  }

  /** Cancels a delayed message. @throws MessagingError, as `expired` if it was delivered */
  async recall(
    receipt: Pick<Receipt, 'topic' | 'recallHandle'>,
    options: Abortable = {},
  ): Promise<void> {
    const { recallHandle, topic } = receipt;
    if (typeof recallHandle !== 'string' || typeof topic !== 'string')
      throw new TypeError('recall needs the topic and the recallHandle of a delayed message');
    const course = { what: 'recall', topic, signal: shared(options) };
    await this.#routes.ask(course, 'recallMessage', { topic: { name: topic }, recallHandle });
  }

  /** The delayed messages of a topic, the earliest first. `recall` takes each. @throws MessagingError */
  delayed(query: DelayedQuery, options: Abortable = {}): Promise<readonly DelayedMessage[]> {
    return listDelayed(this.#routes, query, shared(options));
  }

  /** Cancels every delayed message with this key, once key or id. @returns those that it has cancelled @throws MessagingError */
  recallByKey(
    query: { readonly topic: Topic; readonly key: string },
    options: Abortable = {},
  ): Promise<readonly DelayedMessage[]> {
    return recallByKey(this.#routes, query, shared(options));
  }

  /** Polls once. @throws MessagingError */
  async receive<T extends Topic>(
    options: ReceiveOptions<T>,
  ): Promise<readonly ReceivedMessage<T>[]> {
    checkSubscription(options, this.#options.warn);
    if (Array.isArray(options.topic) || 'liteTopics' in options)
      throw new TypeError('receive takes one topic and no lite topics; consume takes both');
    const { topic, group } = options;
    const key = `${nameOf(topic)} ${group}`;
    const inbox =
      this.#inboxes.get(key) ??
      new Inbox({ ...this.#worldOfInbox(), ...filterIn(options), topic: nameOf(topic) });
    this.#inboxes.set(key, inbox);
    const { brokerGroup, messages } = await inbox.poll({
      ...filterIn(options),
      count: Number(options.count ?? POLLS.count),
      waitMs: Number(options.waitMs ?? POLLS.waitMs),
      invisibleMs: options.invisibleMs ?? POLLS.invisibleMs,
      signal: shared(options),
      attemptId: this.#options.newId(),
    });
    const origin = { inbox, topic, brokerGroup, decidesOnce: false };
    const all = messages.map((message) => new Delivery(message, origin));
    const valid = typeof topic === 'string' ? all : await validOf(all, this.#report);
    // The schema of `T` has made each value.
    return valid.map(({ message }) => message as ReceivedMessage<T>);
  }

  /** Calls `handle` for each message until stopped. A message for which it fails is redelivered. */
  consume<T extends Topic>(options: ConsumeOptions<T>, handle: Handler<T>): Consumer {
    const api = this.#options.openTelemetry;
    const concurrency = options?.concurrency ?? CONSUMERS.concurrency;
    return this.#consume(
      options,
      { concurrency, batchSize: 1, acknowledges: true },
      async (messages) => {
        const message = messages[0] as ReceivedMessage<T>;
        if (api === undefined) return handle(message);
        const context = api.propagation.extract(api.context.active() as never, message.properties);
        return api.context.with(context as never, () => handle(message));
      },
    );
  }

  /** Like `consume`, with up to `batchSize` messages in a call, 32 by default. It never waits to fill a batch. */
  consumeBatches<T extends Topic>(
    options: ConsumeOptions<T> & { readonly batchSize?: number },
    handle: BatchHandler<T>,
  ): Consumer {
    const { batchSize = CONSUMERS.batchSize, ...rest } = options;
    checkAtLeast('batchSize', batchSize, 1);
    const terms = { concurrency: rest.concurrency ?? 1, batchSize, acknowledges: true };
    return this.#consume(rest, terms, async (messages) =>
      handle(messages as readonly ReceivedMessage<T>[]),
    );
  }

  /** Like `consume`. What `handle` returns or publishes is stored once for each input, before that is acknowledged. */
  pipeline<T extends Topic>(options: PipelineOptions<T>, handle: PipelineHandler<T>): Consumer {
    const { bundleTopic: _topic, keyOf: _keyOf, ...subscription } = options;
    const handler = pipelineHandler(options, handle, (...bundle) => this.sendAll(...bundle));
    return this.consume(subscription, handler);
  }

  /** For `for await`. The loop must call `ack()`; otherwise the message comes again. */
  messages<T extends Topic>(
    options: Omit<ConsumeOptions<T>, 'concurrency'>,
  ): AsyncGenerator<ReceivedMessage<T>, void> {
    const terms = { concurrency: 1, batchSize: 1, acknowledges: false };
    const stream = streamOf((handle) => this.#consume(options, terms, handle));
    return stream as AsyncGenerator<ReceivedMessage<T>, void>;
  }

  /**
   * The message is delivered if `work` returns true, and never if it returns false. If it throws, the database may have
   * committed all the same. Then, and if the process dies, the question goes to {@link answerTransactions}. Several
   * messages are a bundle, which needs the option `topic`.
   */
  async transaction<T extends Topic>(
    message: NewMessage<T> | readonly NewPart[],
    work: () => Promise<boolean>,
    options: BundleOptions & SendOptions = {},
  ): Promise<boolean> {
    const half = await (isBundle(message)
      ? this.#sendAll(message, options, true)
      : this.#send(message, options, true));
    const outcome: unknown = await work();
    // The string 'rollback', which `decide` uses, would otherwise count as true.
    const isDone = outcome === 'rollback' ? false : (outcome as boolean);
    if (outcome === undefined) this.#options.warn(NO_OUTCOME);
    await this.#end(half, isDone ? 'commit' : 'rollback');
    return isDone;
  }

  /** Answers the broker's checks of undecided transactions, including those of other producer processes. */
  answerTransactions(
    topics: readonly Topic[],
    decide: (message: MessageContent) => Promise<Decision>,
  ): void {
    const routes = this.#routes;
    const { clientId, clock } = this.#options;
    const answers = new TransactionAnswers({
      clock,
      // The broker prefers to ask a client that it has seen send transactions.
      clientId: this.#answers.length === 0 ? clientId : this.#worldOfInbox().clientId,
      topics: checkedTexts(
        'topics',
        Array.isArray(topics) ? checkedTopics(topics).map(nameOf) : topics,
      ),
      channelsOf: async (topic) =>
        addressesOf(await routes.routeOf(topic)).map((each) => routes.nodes.channelTo(each)),
      decide,
      end: (half, decision) => this.#end(half, decision),
      report: this.#report,
    });
    this.#answers.push(answers);
  }

  /** Waits for the handlers that run, and for unfinished sends and acknowledgements. Then it disconnects. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    for (const answers of this.#answers) answers.close();
    await Promise.all([...this.#consumers].map((consumer) => consumer.stop()));
    await Promise.all([...this.#inboxes.values()].map((inbox) => inbox.close()));
    await this.#producer.below(0);
    this.#routes.close();
  }

  readonly #report = (error: MessagingError): void =>
    queueMicrotask(() => {
      if (this.listenerCount('error') > 0) this.emit('error', error);
      else this.#options.onUnheard(error);
    });

  async #sendAll(
    messages: readonly NewPart[],
    options: BundleOptions & SendOptions,
    isTransactional: boolean,
  ): Promise<Stored> {
    const { check, message } = bundleOf(messages, options, this.#options.warn);
    if (check !== null) await check;
    return confirmed(await this.#send(message, options, isTransactional));
  }

  /** A message that cannot be sent keeps its place for a moment, so that the sends behind it in its order fail too. */
  #send(
    message: NewMessage<Topic>,
    options: SendOptions,
    isTransactional: boolean,
  ): Promise<Stored> {
    const { messageGroup, liteTopic, topic } = message ?? {};
    const order = options.order ?? messageGroup ?? liteTopic ?? null;
    const name = typeof topic === 'string' ? topic : String(topic?.name);
    const terms = { topic: name, order, signal: shared(options), onRetry: options.onRetry };
    try {
      if (this.#routes.nodes.isClosed) throw closedError();
      const checked = checkedMessage(message, this.#options.warn);
      const check = typeof topic === 'string' ? null : valueIn(topic, checked.body);
      return this.#producer.send(terms, this.#prepared(checked, options, isTransactional), check);
    } catch (error) {
      return this.#producer.send(terms, UNSENDABLE, Promise.reject(error));
    }
  }

  /** The message is encoded at once, so that no later change of its object or its body affects it. */
  #prepared(given: NewMessage, options: SendOptions, isTransactional: boolean): Prepared {
    const { clock, newId, openTelemetry: api } = this.#options;
    let message = given;
    if (api !== undefined) {
      const properties = { ...given.properties };
      api.propagation.inject(api.context.active() as never, properties);
      message = { ...given, properties };
    }
    const { liteTopic, messageGroup, priority } = message;
    const messageId = options.messageId ?? newId();
    const type = isTransactional ? MESSAGE_TYPE.transaction : typeOf(message);
    const messages = [wireMessageOf(message, messageId, type, clock.wallMs())];
    const shape =
      type === MESSAGE_TYPE.normal ? '' : `${type} ${priority} ${liteTopic} ${messageGroup}`;
    // Each bundle is a send of its own.
    return {
      messageId,
      messageGroup,
      shape: options.isAlone === true || isBundleTopic(message.topic) ? messageId : shape,
      bytes: encodedRequest('sendMessage', { messages }),
    };
  }

  async #end(
    half: Pick<Stored, 'topic' | 'messageId' | 'transactionId'> &
      Partial<Pick<Stored, 'brokerGroup'>>,
    decision: 'commit' | 'rollback',
  ): Promise<void> {
    const { brokerGroup, messageId, topic, transactionId } = half;
    const course = { what: `the ${decision}`, topic, brokerGroup: brokerGroup ?? undefined };
    const request = {
      topic: { name: topic },
      messageId,
      transactionId,
      resolution: RESOLUTION[decision],
    };
    await this.#routes.ask(course, 'endTransaction', request);
  }

  #consume(
    options: ConsumeOptions<Topic>,
    terms: {
      readonly concurrency: number;
      readonly batchSize: number;
      readonly acknowledges: boolean;
    },
    handle: ConsumerOptions['handle'],
  ): Consumer {
    const { clock, warn } = this.#options;
    checkSubscription(options, warn);
    if (this.#closing !== null) throw closedError();
    const liteTopics =
      options.liteTopics == null ? undefined : checkedTexts('liteTopics', options.liteTopics);
    const feeds = checkedTopics(options.topic).map((topic) => {
      return { ...this.#worldOfInbox(), ...filterIn(options), topic, liteTopics };
    });
    const consumer: Consumer = new Consumer({
      ...terms,
      concurrency: Math.floor(terms.concurrency),
      batchSize: Math.floor(terms.batchSize),
      feeds,
      clock,
      handle,
      signal: shared(options),
      report: this.#report,
      onEnd: () => this.#consumers.delete(consumer),
    });
    this.#consumers.add(consumer);
    return consumer;
  }

  #worldOfInbox() {
    const { clientId, clock, newId } = this.#options;
    return { routes: this.#routes, clock, newId, clientId: `${clientId}@${++this.#sessionCount}` };
  }
}

function isBundle(given: NewMessage<Topic> | readonly NewPart[]): given is readonly NewPart[] {
  return Array.isArray(given);
}

function shared({ signal }: Abortable): AbortSignal | undefined {
  return signal ? sharedSignalOf(signal) : undefined;
}

function filterIn({ group, sql, tag }: Pick<ReceiveOptions, 'group' | 'sql' | 'tag'>) {
  return { group, ...(sql != null && { sql }), ...(tag != null && { tag }) };
}
