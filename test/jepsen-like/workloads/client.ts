/**
 * A client that keeps books: each operation through the project's own client becomes one line of the
 * history, with an outcome that claims no more than is known.
 *
 * The client under it tries several nodes. What a whole call came to is certain only when each of its
 * tries is: so every try is watched here, and one whose outcome is open makes the call `info`.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { crc32 } from '../../../src/base/crc32.ts';
import {
  type BrokerCallClient,
  BrokerCallFailure,
  createBrokerCallClient,
} from '../../../src/client/broker-call-client.ts';
import { MqClient, type SendOptions } from '../../../src/client/mq-client.ts';
import { NameServerClient } from '../../../src/client/name-server-client.ts';
import { NodeDirectory, NoNodesKnown } from '../../../src/client/node-directory.ts';
import { NodeClock } from '../../../src/io/node/node-clock.ts';
import {
  BrokerError,
  type BrokerErrorCode,
  type Decision,
  type OutgoingMessage,
} from '../../../src/protocol/broker-api.ts';
import type { Action, Delivery, Operation, Outcome, Receipt } from '../history/operation.ts';
import type { Recorder } from '../history/recorder.ts';
import { INVISIBLE_MS, OPERATION_TIMEOUT_MS, RECEIVE_BATCH, RECEIVE_WAIT_MS } from '../limits.ts';
import { bodyFor, readBody } from './body.ts';
import { classicCalls } from './classic-calls.ts';

/** Where clients can go. */
export interface Endpoints {
  /** Ports for calls of nodes, as clients reach them. */
  readonly nodes: readonly string[];
  readonly nameServers: readonly string[];
  /** They are ports for clients of RocketMQ 4. */
  readonly isClassic?: boolean;
}

/** Answers after which the effect is open; all others are given before anything was appended. */
const OPEN_CODES: readonly BrokerErrorCode[] = ['timeout', 'internal'];
/** The official client mints message ids of its own, and namesakes share theirs: there the body alone tells. */
const NAMED_BY_BODY: readonly string[] = ['official', 'namesakes'];
const FIRST_CHECK_MS = 1_000;
/** Words of the gRPC library for a call that never left this machine. */
const NEVER_SENT = /No connection established|ECONNREFUSED|Name resolution failed/;

export interface Message {
  readonly id: string;
  readonly sequence: number;
  readonly sizeBytes: number;
  /** Whose message it is, when others send it too or the client changes its name in between. */
  readonly author?: string;
  /** Under which it is sent, when that does not name it. */
  readonly messageId?: string;
  readonly messageGroup?: string;
}

/** A delivery that can be acknowledged. */
export interface Held extends Delivery {
  readonly handle: string;
}

export interface BookkeeperOptions {
  readonly recorder: Recorder;
  readonly workload: string;
  readonly name: string;
  readonly endpoints: Endpoints;
  /** Where it begins to look; odd numbers ask the name servers, as users do. */
  readonly number: number;
}

export class Bookkeeper {
  readonly #options: BookkeeperOptions;
  readonly #client: MqClient;
  readonly #watched = { openTryCount: 0 };
  #life = 0;

  constructor(options: BookkeeperOptions) {
    this.#options = options;
    this.#client = clientOf(options.endpoints, options.number, this.#watched);
  }

  /** The name under which it acts now; another one after each operation whose outcome is open. */
  get name(): string {
    return `${this.#options.name}.${this.#life}`;
  }

  close(): void {
    this.#client.close();
  }

  async send(topic: string, messages: readonly Message[]): Promise<readonly Receipt[] | null> {
    const producer = this.name;
    const sent = messages.map(({ id, sequence, messageGroup }) => {
      return { id, sequence, ...(messageGroup !== undefined && { messageGroup }) };
    });
    const clientId = messages[0]?.author ?? producer;
    const outgoing = messages.map((message) => outgoingOf(topic, clientId, message));
    const action = (receipts: readonly Receipt[]): Action => ({
      verb: 'send',
      topic,
      producer,
      messages: sent,
      receipts,
    });
    return this.#book(
      action([]),
      async () => {
        const options = { clientId, timeoutMs: OPERATION_TIMEOUT_MS };
        const receipts = await this.#client.send(outgoing, options);
        return receipts.map(({ queueId, queueOffset, physicalOffset, duplicate }, at) => ({
          id: messages[at]!.id,
          queueId,
          queueOffset,
          physicalOffset,
          duplicate, // one for each
        }));
      },
      action,
    );
  }

  /** @returns the handle to take it back; null when there is none, or it is not known */
  async sendAt(topic: string, message: Message, aheadMs: number): Promise<string | null> {
    const { id, sequence } = message;
    const dueMs = this.#options.recorder.nowMs() + aheadMs;
    const outgoing = {
      ...outgoingOf(topic, this.name, message),
      deliverAtMs: Date.now() + aheadMs,
    };
    // Its place comes with its time, and no other message of its producer waits for it.
    const messages = [{ id, sequence, dueMs }];
    const action = { verb: 'send', topic, producer: id, messages, receipts: [] } as const;
    const options = { clientId: this.name, timeoutMs: OPERATION_TIMEOUT_MS };
    const send = () => this.#client.send([outgoing], options);
    return (await this.#book(action, send, () => action))?.[0]?.recallHandle ?? null;
  }

  async recall(topic: string, id: string, handle: string): Promise<void> {
    const action = { verb: 'recall', topic, id } as const;
    const options = { timeoutMs: OPERATION_TIMEOUT_MS };
    await this.#book(
      action,
      () => this.#client.recall(topic, handle, options),
      () => action,
    );
  }

  /**
   * What counts as its send is the commit. A message that is rolled back is refused for sure: nobody may ever see it,
   * whatever becomes of the rollback.
   */
  async sendInTransaction(
    topic: string,
    message: Message,
    decision: Decision,
    decideAfterMs: number,
  ): Promise<void> {
    const { recorder, workload } = this.#options;
    const client = this.name;
    const sent = [{ id: message.id, sequence: message.sequence }];
    const action = { verb: 'send', topic, producer: client, messages: sent, receipts: [] } as const;
    const options = { clientId: client, timeoutMs: OPERATION_TIMEOUT_MS };
    const startMs = recorder.nowMs();
    const transactionId = await this.#begin(topic, message, options);
    if (transactionId === null) return;
    if (decideAfterMs > 0) await delay(decideAfterMs);
    const end = () => this.#client.transactionEnd({ topic, transactionId, decision }, options);
    if (decision === 'commit') {
      await this.#book(action, end, () => action);
      return;
    }
    try {
      await end();
    } catch (error) {
      if (!(error instanceof BrokerError || error instanceof NoNodesKnown)) throw error;
    }
    const times = { startMs, endMs: recorder.nowMs() };
    recorder.operation({
      workload,
      client,
      ...times,
      outcome: 'fail',
      error: 'rolled back',
      action,
    });
  }

  /** null: nobody can commit it. */
  async #begin(topic: string, message: Message, options: SendOptions): Promise<string | null> {
    try {
      const outgoing = {
        ...outgoingOf(topic, this.name, message),
        isTransactional: true,
        firstCheckAfterMs: FIRST_CHECK_MS,
      };
      const [receipt] = await this.#client.send([outgoing], options);
      return receipt?.recallHandle ?? null;
    } catch (error) {
      if (!(error instanceof BrokerError || error instanceof NoNodesKnown)) throw error;
      return null;
    }
  }

  /** @returns null when nothing is known of what was handed out */
  async receive(
    topic: string,
    group: string,
    options: {
      readonly final?: boolean;
      readonly batchSize?: number;
      readonly waitMs?: number;
    } = {},
  ): Promise<readonly Held[] | null> {
    const { final = false, batchSize = RECEIVE_BATCH, waitMs = RECEIVE_WAIT_MS } = options;
    const { workload } = this.#options;
    const action = (held: readonly Held[]): Action => {
      const deliveries = held.map(({ handle: _, ...delivery }) => delivery);
      return { verb: 'receive', topic, group, deliveries, final };
    };
    return this.#book(
      action([]),
      async () => {
        const messages = await this.#client.receive(
          {
            group,
            topic,
            filter: { tags: [] },
            batchSize,
            waitMs,
            invisibleMs: INVISIBLE_MS,
            autoRenew: false,
            clientId: this.name,
            attemptId: `${this.name}-${this.#options.recorder.nowMs()}`,
          },
          { timeoutMs: OPERATION_TIMEOUT_MS },
        );
        return messages.map(({ messageId, queueId, queueOffset, attempt, body, handle }) => {
          const id = readBody(body)?.id;
          const intact = id !== undefined && (id === messageId || NAMED_BY_BODY.includes(workload));
          return {
            id: id ?? messageId,
            queueId,
            queueOffset,
            attempt,
            handle,
            bodyCrc: crc32(body),
            intact,
          };
        });
      },
      action,
    );
  }

  async ack(
    topic: string,
    group: string,
    held: readonly Held[],
  ): Promise<readonly boolean[] | null> {
    const places = held.map(({ queueId, queueOffset }) => ({ queueId, queueOffset }));
    const action = (accepted: readonly boolean[]): Action => ({
      verb: 'ack',
      topic,
      group,
      places,
      accepted,
    });
    const handles = held.map(({ handle }) => handle);
    return this.#book(
      action([]),
      async () => {
        const options = { timeoutMs: OPERATION_TIMEOUT_MS };
        const outcomes = await this.#client.ack({ group, topic, handles }, options);
        return outcomes.map((outcome) => outcome === 'ok');
      },
      action,
    );
  }

  async readOffsets(topic: string, group: string): Promise<void> {
    type Offsets = readonly { queueId: number; consumerOffset: number }[];
    const action = (offsets: Offsets): Action => ({ verb: 'readOffset', topic, group, offsets });
    await this.#book<Offsets>(
      action([]),
      async () => {
        const options = { timeoutMs: OPERATION_TIMEOUT_MS };
        const { queues } = await this.#client.groupDescribe(group, options);
        return queues
          .filter((queue) => queue.topic === topic)
          .map(({ queueId, consumerOffset }) => ({ queueId, consumerOffset }));
      },
      action,
    );
  }

  async topicPut(topic: string, queueCount: number): Promise<boolean> {
    const action: Action = { verb: 'topicPut', topic };
    const put = () => this.#client.topicPut(topic, queueCount, { timeoutMs: OPERATION_TIMEOUT_MS });
    return (await this.#book(action, put, () => action)) !== null;
  }

  async topicDelete(topic: string): Promise<boolean> {
    const action: Action = { verb: 'topicDelete', topic };
    const remove = () => this.#client.topicDelete(topic, { timeoutMs: OPERATION_TIMEOUT_MS });
    return (await this.#book(action, remove, () => action)) !== null;
  }

  /** `absent` is an answer like another. */
  async topicDescribe(topic: string) {
    type Queues = Extract<Action, { verb: 'topicDescribe' }>['queues'];
    const action = (queues: Queues): Action => ({ verb: 'topicDescribe', topic, queues });
    const answer = await this.#book<{ readonly queues: Queues }>(
      action(null),
      async () => {
        try {
          const options = { timeoutMs: OPERATION_TIMEOUT_MS };
          const { queues } = await this.#client.topicDescribe(topic, options);
          return { queues };
        } catch (error) {
          if (error instanceof BrokerError && error.code === 'topicNotFound')
            return { queues: null };
          throw error;
        }
      },
      ({ queues }) => action(queues),
    );
    return answer?.queues ?? null;
  }

  async #book<T>(
    asked: Action,
    call: () => Promise<T>,
    actionOf: (answer: T) => Action,
  ): Promise<T | null> {
    const { recorder, workload } = this.#options;
    const startMs = recorder.nowMs();
    const client = this.name;
    this.#watched.openTryCount = 0;
    const book = (outcome: Outcome, error: string | null, action: Action): void => {
      const endMs = recorder.nowMs();
      const line: Operation = { workload, client, startMs, endMs, outcome, error, action };
      recorder.operation(this.#watched.openTryCount > 0 ? { ...line, ...this.#watched } : line);
    };
    try {
      const answer = await call();
      book('ok', null, actionOf(answer));
      return answer;
    } catch (error) {
      if (!(error instanceof BrokerError || error instanceof NoNodesKnown)) throw error;
      const isOpen = this.#watched.openTryCount > 0;
      book(isOpen ? 'info' : 'fail', error.message.slice(0, 200), asked);
      if (isOpen) this.#life++;
      return null;
    }
  }
}

function outgoingOf(topic: string, producer: string, message: Message): OutgoingMessage {
  const { id, sequence, sizeBytes, messageId = id, messageGroup } = message;
  return {
    topic,
    messageId,
    tag: null,
    keys: [],
    traceContext: null,
    userProperties: {},
    body: bodyFor({ id, producer, sequence }, sizeBytes),
    bodyEncoding: 'identity',
    bornTimestampMs: Date.now(),
    bornHost: '127.0.0.1:1',
    ...(messageGroup !== undefined && { messageGroup }),
  };
}

function clientOf(
  { nodes, nameServers, isClassic = false }: Endpoints,
  number: number,
  watched: { openTryCount: number },
): MqClient {
  const clock = new NodeClock();
  const asksNameServers = number % 2 === 1 && nameServers.length > 0;
  const first = number % nodes.length;
  const connect = isClassic ? classicCalls : createBrokerCallClient;
  const inTurn = [...nodes.slice(first), ...nodes.slice(0, first)];
  const endpoints = inTurn.map((raft) => ({ nodeId: null, raft, grpc: null, http: null }));
  return new MqClient({
    directory: new NodeDirectory({
      nameServers: asksNameServers ? nameServers.map((each) => new NameServerClient(each)) : [],
      endpoints: asksNameServers ? [] : endpoints,
      clock,
    }),
    connect: (address) => watchedCalls(connect(address), watched),
    clock,
    timeoutMs: OPERATION_TIMEOUT_MS,
  });
}

function watchedCalls(
  calls: BrokerCallClient,
  watched: { openTryCount: number },
): BrokerCallClient {
  return {
    close: () => calls.close(),
    call: async (call, signal) => {
      try {
        const reply = await calls.call(call, signal);
        if (reply.kind === 'failure' && OPEN_CODES.includes(reply.code)) watched.openTryCount++;
        return reply;
      } catch (error) {
        if (!(error instanceof BrokerCallFailure)) throw error;
        if (!NEVER_SENT.test(error.message)) watched.openTryCount++;
        throw error;
      }
    },
  };
}
