/**
 * The clients' gRPC port, for `bench` and `prove`. Unlike the application's client it sends and acknowledges in batches,
 * and tells about retries and the place of each delivery.
 */
import type { ClientDuplexStream } from '@grpc/grpc-js';
import { FILTER_TYPE, RESOLUTION } from '../../protocol/grpc-v2/enums.ts';
import { msToWireTime } from '../../protocol/grpc-v2/time.ts';
import type { Status, WireMessage } from '../../protocol/grpc-v2/types.ts';
import {
  contentOf,
  type MessageContent,
  type NewMessage,
  wireMessageOf,
} from '../messaging/messages.ts';
import { failureOf } from '../messaging/messaging-error.ts';
import { type Answer, type CallLimits, NodeChannel } from '../messaging/node-channel.ts';
import { Routes, type RoutesOptions } from '../messaging/routes.ts';
import { TransactionAnswers } from '../messaging/transaction-answers.ts';

/** Time for the answer to an empty poll to arrive. */
const POLL_SLACK_MS = 2_000;
/** RocketMQ's proxy forgets the settings of a consumer that has sent no heartbeat for two minutes. */
const HEARTBEAT_PERIOD_MS = 10_000;
const OK: Status = { code: 20_000, message: 'OK' };
const NO_MESSAGE = 40_401;
const SIMPLE_CONSUMER = 3;
/** RocketMQ's proxy needs a language that it knows. */
const FOREIGN_HEADERS = { 'x-mq-language': 'NODE_JS', 'x-mq-protocol': 'v2' };
const EVERY_TAG = { type: FILTER_TYPE.tag, expression: '*' };

type Decide = (message: MessageContent) => 'commit' | 'rollback';

export interface LoadTarget {
  readonly seeds: readonly string[];
  /** The time for a call with all its retries. */
  readonly timeoutMs: number;
  /** The server is not mq-raft. */
  readonly isForeign: boolean;
  /** Calls go only to the seeds, if the topic's route has any of them. */
  readonly keepsToSeeds?: boolean;
}

export interface LoadMessage extends NewMessage {
  readonly id: string;
}

export interface SendOptions {
  readonly isTransactional?: boolean;
  /** Called before each try but the first. */
  readonly onRetry?: () => void;
}

export interface Poll {
  readonly topic: string;
  readonly group: string;
  readonly count: number;
  readonly waitMs: number;
  readonly invisibleMs: number;
}

export interface Delivery {
  readonly id: string;
  readonly body: Uint8Array;
  readonly properties: Readonly<Record<string, string>>;
  /** `QUEUE@OFFSET`; null if the server does not tell where the message was first stored. */
  readonly place: string | null;
  readonly handle: string;
}

/** Every call throws MessagingError when it is refused or its time is up. */
export interface LoadClient {
  /** All messages are for one topic. @returns the transaction id of the first */
  send(messages: readonly LoadMessage[], options?: SendOptions): Promise<string>;
  endTransaction(
    message: Pick<LoadMessage, 'id' | 'topic'>,
    transactionId: string,
    decision: 'commit' | 'rollback',
  ): Promise<void>;
  /** Answers the server's questions about undecided transactions. */
  answerTransactions(topic: string, decide: Decide): void;
  receive(poll: Poll): Promise<readonly Delivery[]>;
  /** @returns for each delivery, whether the server confirmed it */
  acknowledge(poll: Poll, deliveries: readonly Delivery[]): Promise<readonly boolean[]>;
  close(): void;
}

interface Entries extends Answer {
  readonly entries: readonly { readonly status: Status | null; readonly transactionId?: string }[];
}

interface Session {
  readonly channel: NodeChannel;
  readonly ready: Promise<void>;
  /** Monotonic. */
  heardAtMs: number;
}

type Options = LoadTarget & RoutesOptions & { readonly newId: () => string };

export class GrpcLoadClient implements LoadClient {
  readonly #options: Options;
  readonly #routes: Routes;
  /** By address and consumer group. */
  readonly #sessions = new Map<string, Session>();

  readonly #answers: TransactionAnswers;

  constructor(options: Options) {
    const { clock, isForeign } = options;
    const sign = isForeign ? () => ({ ...FOREIGN_HEADERS, ...options.sign() }) : options.sign;
    this.#options = { ...options, sign };
    this.#routes = new Routes({ ...this.#options, namesAccessPoint: isForeign });
    this.#answers = new TransactionAnswers({
      clock,
      routes: this.#routes,
      end: ({ messageId: id, topic }, ...rest) => this.endTransaction({ id, topic }, ...rest),
      onDecideError: (error) => {
        throw error;
      },
      // The sends to the topic fail for the same reason, and report it.
      warn: () => {},
    });
  }

  answerTransactions(topic: string, decide: Decide): void {
    this.#answers.begin([topic], async (message) => decide(message));
  }

  async send(messages: readonly LoadMessage[], options: SendOptions = {}): Promise<string> {
    const { isTransactional = false, onRetry } = options;
    const request = { messages: messages.map((m) => wireMessageOf(m, m.id, isTransactional)) };
    let tryCount = 0;
    const answer = await this.#routes.call(messages[0]?.topic ?? '', async (channel, _, limits) => {
      if (tryCount++ > 0) onRetry?.();
      const { status, entries } = await channel.call<Entries>('sendMessage', request, limits);
      const refused = entries.find((entry) => failureOf(entry.status) !== null);
      return { status: refused?.status ?? status, entries };
    });
    return answer.entries[0]?.transactionId ?? '';
  }

  async endTransaction(
    { id: messageId, topic }: Pick<LoadMessage, 'id' | 'topic'>,
    transactionId: string,
    decision: 'commit' | 'rollback',
  ): Promise<void> {
    const resolution = RESOLUTION[decision];
    const request = { topic: { name: topic }, messageId, transactionId, resolution };
    await this.#routes.call(topic, (channel, _, limits) =>
      channel.call('endTransaction', request, limits),
    );
  }

  async receive(poll: Poll): Promise<readonly Delivery[]> {
    const { isForeign, newId, timeoutMs } = this.#options;
    const request = {
      group: { name: poll.group },
      filterExpression: EVERY_TAG,
      batchSize: poll.count,
      invisibleDuration: msToWireTime(poll.invisibleMs),
      longPollingTimeout: msToWireTime(poll.waitMs),
      attemptId: newId(),
    };
    const attemptMs = poll.waitMs + POLL_SLACK_MS;
    const { messages } = await this.#routes.call(
      poll.topic,
      async (shared, { address, queue: messageQueue }, limits) => {
        const channel = isForeign ? await this.#session(address, poll, limits) : shared;
        const elements = await channel.collect<Answer & { readonly message: WireMessage | null }>(
          'receiveMessage',
          { ...request, messageQueue },
          limits,
        );
        const status = elements.find((element) => element.status !== null)?.status ?? null;
        const found = elements.flatMap(({ message }) => message ?? []);
        return { status: status?.code === NO_MESSAGE ? OK : status, messages: found };
      },
      { attemptMs, timeoutMs: attemptMs + timeoutMs },
    );
    return messages.map((message) => {
      const { id, body, properties } = contentOf(message);
      const system = message.systemProperties;
      // RocketMQ delivers again from a retry topic, with the offsets of that topic.
      const isMoved = isForeign && (system?.deliveryAttempt ?? 1) > 1;
      const place = isMoved ? null : `${system?.queueId}@${system?.queueOffset}`;
      return { id, body, properties, place, handle: system?.receiptHandle ?? '' };
    });
  }

  async acknowledge({ group, topic }: Poll, deliveries: readonly Delivery[]) {
    const request = {
      group: { name: group },
      topic: { name: topic },
      entries: deliveries.map(({ id, handle }) => ({ messageId: id, receiptHandle: handle })),
    };
    const answer = await this.#routes.call(topic, async (channel, _, limits) => {
      const { status, entries } = await channel.call<Entries>('ackMessage', request, limits);
      const isWorthRetry = entries.every((entry) => (entry.status?.code ?? 0) >= 50_000);
      return { status: isWorthRetry ? status : OK, entries };
    });
    return deliveries.map((_, at) => answer.entries[at]?.status?.code === OK.code);
  }

  close(): void {
    this.#answers.close();
    this.#routes.close();
    for (const { channel } of this.#sessions.values()) channel.close();
  }

  /** RocketMQ serves only a consumer that has stated its settings, and a client id stands for one consumer group. */
  async #session(address: string, poll: Poll, limits: CallLimits): Promise<NodeChannel> {
    const [key, nowMs] = [`${address} ${poll.group}`, this.#options.clock.monotonicMs()];
    let session = this.#sessions.get(key);
    if (session === undefined) {
      const clientId = `${this.#options.clientId}@${poll.group}`;
      const channel = new NodeChannel(address, { ...this.#options, clientId });
      const stream = channel.converse<object, object>();
      session = { channel, ready: this.#introduce(stream, poll, limits), heardAtMs: nowMs };
      this.#sessions.set(key, session);
      stream.once('status', () => {
        this.#sessions.delete(key);
        channel.close();
      });
    }
    await session.ready;
    if (nowMs - session.heardAtMs >= HEARTBEAT_PERIOD_MS) {
      const heartbeat = { group: { name: poll.group }, clientType: SIMPLE_CONSUMER };
      await session.channel.call('heartbeat', heartbeat, limits);
      session.heardAtMs = nowMs;
    }
    return session.channel;
  }

  #introduce(
    stream: ClientDuplexStream<object, object>,
    { group, topic, waitMs }: Poll,
    { deadlineAtMs }: CallLimits,
  ): Promise<void> {
    const { clock } = this.#options;
    const subscription = {
      group: { name: group },
      subscriptions: [{ topic: { name: topic }, expression: EVERY_TAG }],
      longPollingTimeout: msToWireTime(waitMs),
    };
    const requestTimeout = msToWireTime(POLL_SLACK_MS);
    stream.write({ settings: { clientType: SIMPLE_CONSUMER, requestTimeout, subscription } });
    const timer = clock.setTimer(deadlineAtMs - clock.wallMs(), () => stream.cancel());
    return new Promise<void>((resolve, reject) => {
      stream.on('data', () => resolve()).on('error', reject);
    }).finally(() => timer.cancel());
  }
}
