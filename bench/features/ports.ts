/**
 * The requests of both protocols as official clients make them, without those clients' own cost, and the package's client.
 * gRPC calls go to the nodes in turn, and classic ones to the leader, as the routes say.
 */
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { deflateSync, gzipSync } from 'node:zlib';
import { credentials } from '@grpc/grpc-js';
import { viewOf } from '../../src/base/bytes.ts';
import { type Answer, NodeChannel } from '../../src/client/messaging/node-channel.ts';
import { connect } from '../../src/node/library/connect.ts';
import { LITE_ACTION, MESSAGE_TYPE } from '../../src/protocol/grpc-v2/enums.ts';
import { msToWireTime } from '../../src/protocol/grpc-v2/time.ts';
import { messageLayoutAt, PHYSICAL_OFFSET_AT } from '../../src/protocol/message/message-record.ts';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../src/protocol/remoting/codes.ts';
import { PULL_FLAG } from '../../src/protocol/remoting/requests.ts';
import { ClassicClient } from '../../test/broker/classic-client.ts';
import { batchedOf } from '../../test/broker/classic-producers.ts';
import type { EntriesAnswer, ReceivedElement } from '../../test/grpc/requests.ts';
import type { TestCluster } from '../../test/interop/helpers/test-cluster.ts';

export interface Sent {
  readonly topic: string;
  readonly body: Buffer;
  readonly properties?: Readonly<Record<string, string>>;
  readonly keys?: readonly string[];
  readonly tag?: string;
  readonly messageGroup?: string;
  readonly priority?: number;
  readonly liteTopic?: string;
  readonly delayMs?: number;
  readonly isTransaction?: true;
  readonly isCompressed?: true;
  /** Producers with different numbers have their own connections. */
  readonly producer?: number;
}

export interface Reading {
  readonly topic: string;
  readonly group: string;
  readonly tag?: string;
  readonly sql?: string;
  readonly liteTopics?: readonly string[];
  /** The first attempt of each message fails. */
  readonly failsOnce?: true;
  /** A classic consumer makes a dead letter of each message. */
  readonly givesUp?: true;
}

export interface Port {
  /** One request. @param batch alike in all but their bodies */
  send(batch: readonly Sent[]): Promise<void>;
  /** Resolves when the consumer group has finished this many messages. */
  consume(reading: Reading, count: number): Promise<void>;
  close(): Promise<void>;
}

export const QUEUE_COUNT = 4;
const BATCH_SIZE = 32;
/** As many as the threads of the simple consumer in the comparison with other systems. */
const POLLER_COUNT = 8;
const CALL_MS = 60_000;
const WAIT_MS = 1_000;
const [OK, NOTHING_FOUND] = [20_000, 40_401];

const newId = () => randomBytes(16).toString('hex').toUpperCase();

/** The load program must not spend its time compressing. */
function cached(compress: (body: Buffer) => Buffer): (body: Buffer) => Buffer {
  const known = new WeakMap<Buffer, Buffer>();
  return (body) => known.get(body) ?? known.set(body, compress(body)).get(body)!;
}
const [gzipped, deflated] = [cached(gzipSync), cached(deflateSync)];

export class GrpcPort implements Port {
  readonly #addresses: readonly string[];
  readonly #channels = new Map<number, readonly NodeChannel[]>();
  #callCount = 0;

  constructor({ nodes }: TestCluster) {
    this.#addresses = nodes.map(({ grpc }) => grpc);
  }

  async send(batch: readonly Sent[]): Promise<void> {
    const [{ isTransaction, producer, topic }] = batch as [Sent];
    const request = { messages: batch.map(wireMessageOf) };
    const { entries } = await this.#call<EntriesAnswer>('sendMessage', request, producer);
    if (isTransaction)
      await this.#call('endTransaction', { topic: { name: topic }, ...entries[0], resolution: 1 });
  }

  async consume(reading: Reading, count: number): Promise<void> {
    const names = { group: { name: reading.group }, topic: { name: reading.topic } };
    if (reading.liteTopics !== undefined) {
      const wanted = { action: LITE_ACTION.completeAdd, liteTopicSet: reading.liteTopics };
      await this.#call('syncLiteSubscription', { ...names, ...wanted });
    }
    const done = new AbortController();
    let leftCount = count;
    const finish = async ({ message }: ReceivedElement) => {
      if (message?.systemProperties == null) return;
      const { deliveryAttempt, messageId, receiptHandle, liteTopic } = message.systemProperties;
      const entry = { messageId, receiptHandle, liteTopic };
      if (reading.failsOnce && deliveryAttempt === 1) {
        const invisibleDuration = msToWireTime(WAIT_MS);
        await this.#call('changeInvisibleDuration', { ...names, ...entry, invisibleDuration });
        return;
      }
      await this.#call('ackMessage', { ...names, entries: [entry] });
      if (--leftCount === 0) done.abort();
    };
    const pollers = Array.from({ length: POLLER_COUNT }, async () => {
      while (!done.signal.aborted)
        await Promise.all((await this.poll(reading, WAIT_MS, done.signal)).map(finish));
    });
    await Promise.all(pollers);
  }

  /** Ends empty when the signal is aborted. */
  async poll({ group, sql, tag = '*', topic }: Reading, waitMs: number, signal: AbortSignal) {
    const request = {
      group: { name: group },
      messageQueue: { topic: { name: topic } },
      filterExpression:
        sql === undefined ? { type: 1, expression: tag } : { type: 2, expression: sql },
      batchSize: BATCH_SIZE,
      invisibleDuration: msToWireTime(CALL_MS),
      longPollingTimeout: msToWireTime(waitMs),
    };
    const limits = { deadlineAtMs: Date.now() + CALL_MS, signal };
    try {
      const all = await this.#next().collect<ReceivedElement>('receiveMessage', request, limits);
      for (const each of all) if (each.status !== null) requireOk(each, NOTHING_FOUND);
      return all;
    } catch (error) {
      if (signal.aborted) return [];
      throw error;
    }
  }

  async close(): Promise<void> {
    for (const channel of [...this.#channels.values()].flat()) channel.close();
  }

  async #call<Response extends Answer>(method: string, request: object, producer?: number) {
    const limits = { deadlineAtMs: Date.now() + CALL_MS };
    return requireOk(await this.#next(producer).call<Response>(method, request, limits));
  }

  #next(producer = 0): NodeChannel {
    let channels = this.#channels.get(producer);
    if (channels === undefined) {
      const options = { credentials: credentials.createInsecure(), sign: () => ({}) };
      const clientId = `bench@${randomUUID()}`;
      channels = this.#addresses.map((each) => new NodeChannel(each, { ...options, clientId }));
      this.#channels.set(producer, channels);
    }
    return channels[this.#callCount++ % channels.length]!;
  }
}

function requireOk<Response extends Answer>(answer: Response, alsoCode = OK): Response {
  if (answer.status?.code === OK || answer.status?.code === alsoCode) return answer;
  throw new Error(`A call was refused: ${JSON.stringify(answer.status)}`);
}

function wireMessageOf(sent: Sent): object {
  const { body, delayMs, isCompressed, keys, liteTopic, messageGroup, priority, tag } = sent;
  const types = [
    [sent.isTransaction, MESSAGE_TYPE.transaction],
    [delayMs, MESSAGE_TYPE.delay],
    [messageGroup, MESSAGE_TYPE.fifo],
    [priority, MESSAGE_TYPE.priority],
    [liteTopic, MESSAGE_TYPE.lite],
  ];
  return {
    topic: { name: sent.topic },
    body: isCompressed ? gzipped(body) : body,
    userProperties: sent.properties,
    systemProperties: {
      keys,
      liteTopic,
      messageGroup,
      priority,
      tag,
      messageId: newId(),
      messageType: types.find(([value]) => value !== undefined)?.[1] ?? MESSAGE_TYPE.normal,
      bodyEncoding: isCompressed ? 2 : 1,
      ...(delayMs !== undefined && { deliveryTimestamp: msToWireTime(Date.now() + delayMs) }),
    },
  };
}

/** RocketMQ MessageSysFlag. */
const SYSTEM_FLAG = { zlib: 0x301, prepared: 4, commit: 8 } as const;

export class ClassicPort implements Port {
  readonly #port: number;
  readonly #clients = new Map<number, Promise<ClassicClient>>();
  readonly #lastQueueIds = new Map<string, number>();

  constructor(leaderAddress: string) {
    this.#port = Number(leaderAddress.split(':').at(-1));
  }

  async send(batch: readonly Sent[]): Promise<void> {
    const [sent] = batch as [Sent];
    const { body, isCompressed, isTransaction, producer = 0, topic } = sent;
    const client = this.#clients.get(producer) ?? ClassicClient.connect(this.#port);
    this.#clients.set(producer, client);
    const f = (isCompressed ? SYSTEM_FLAG.zlib : 0) | (isTransaction ? SYSTEM_FLAG.prepared : 0);
    const e = ((this.#lastQueueIds.get(topic) ?? 0) + 1) % QUEUE_COUNT;
    this.#lastQueueIds.set(topic, e);
    const fields = { a: 'bench', b: topic, e, f, g: Date.now() };
    const answer = await (batch.length === 1
      ? ask(
          await client,
          REQUEST.sendMessageV2,
          { ...fields, i: propertiesOf(sent) },
          isCompressed ? deflated(body) : body,
        )
      : ask(
          await client,
          REQUEST.sendBatchMessage,
          fields,
          Buffer.concat(batch.map((each) => batchedOf(newId(), each.body.toString()))),
        ));
    if (!isTransaction) return;
    const transactionId = answer.fields.get('transactionId') ?? '';
    const end = { producerGroup: 'bench', transactionId, commitOrRollback: SYSTEM_FLAG.commit };
    await ask(await client, REQUEST.endTransaction, { ...end, topic });
  }

  async consume(reading: Reading, count: number): Promise<void> {
    const { failsOnce, givesUp, group, sql, tag = '*', topic } = reading;
    const client = await ClassicClient.connect(this.#port);
    const filter = { subString: sql ?? tag, expressionType: sql === undefined ? 'TAG' : 'SQL92' };
    const retryTopic = `%RETRY%${group}`;
    const subscriptionDataSet = [
      { topic, ...filter },
      { topic: retryTopic, subString: '*' },
    ];
    const member = { groupName: group, messageModel: 'CLUSTERING', subscriptionDataSet };
    const heartbeat = { clientID: randomUUID(), consumerDataSet: [member] };
    await ask(client, REQUEST.heartbeat, {}, JSON.stringify(heartbeat));
    let leftCount = count;
    const retryTopicExists = new AbortController();
    const pullFrom = async (name: string, queueId: number) => {
      for (let queueOffset = '0'; leftCount > 0;) {
        const pulled = await client.request(REQUEST.pullMessage, {
          consumerGroup: group,
          topic: name,
          queueId,
          queueOffset,
          commitOffset: queueOffset,
          maxMsgNums: BATCH_SIZE,
          suspendTimeoutMillis: WAIT_MS,
          subVersion: 0,
          sysFlag: PULL_FLAG.suspend | PULL_FLAG.commitOffset,
          expressionType: name === topic ? filter.expressionType : 'TAG',
        });
        if (pulled === null && leftCount <= 0) return;
        queueOffset = pulled?.fields.get('nextBeginOffset') ?? '';
        if (pulled === null || queueOffset === '')
          throw new Error(`A pull failed: ${pulled?.remark}`);
        const offsets = physicalOffsetsIn(pulled.body);
        const fails = failsOnce && name === topic;
        const back = { group, delayLevel: givesUp ? -1 : 1 };
        const sendBack = (offset: string) =>
          ask(client, REQUEST.consumerSendMessageBack, { ...back, offset });
        if (fails || givesUp) await Promise.all(offsets.map(sendBack));
        if (!fails) leftCount -= offsets.length;
        else if (offsets.length > 0) retryTopicExists.abort();
      }
    };
    const pulling = Array.from({ length: QUEUE_COUNT }, (_, queueId) => pullFrom(topic, queueId));
    if (failsOnce)
      pulling.push(once(retryTopicExists.signal, 'abort').then(() => pullFrom(retryTopic, 0)));
    await Promise.race(pulling).finally(() => client.close());
    await Promise.all(pulling);
  }

  async close(): Promise<void> {
    for (const client of this.#clients.values()) (await client).close();
  }
}

async function ask(client: ClassicClient, ...request: Parameters<ClassicClient['ask']>) {
  const answer = await client.ask(...request);
  if (answer.code === CODE.success) return answer;
  throw new Error(`Request ${request[0]} was refused: ${answer.remark}`);
}

function physicalOffsetsIn(records: Uint8Array): readonly string[] {
  const [view, offsets] = [viewOf(records), [] as string[]];
  for (let at = 0; at < records.length; at += messageLayoutAt(view, at).sizeBytes)
    offsets.push(String(view.getBigInt64(at + PHYSICAL_OFFSET_AT)));
  return offsets;
}

function propertiesOf(sent: Sent): string {
  const all = {
    ...sent.properties,
    UNIQ_KEY: newId(),
    TAGS: sent.tag,
    KEYS: sent.keys?.join(' '),
    __SHARDINGKEY: sent.messageGroup,
    _SYS_MSG_PRIORITY_: sent.priority,
    TIMER_DELAY_MS: sent.delayMs,
    ...(sent.isTransaction && { TRAN_MSG: true, PGROUP: 'bench' }),
  };
  return Object.entries(all)
    .map(([name, value]) => (value === undefined ? '' : `${name}\x01${value}\x02`))
    .join('');
}

export class PackagePort implements Port {
  readonly #client: ReturnType<typeof connect>;

  constructor({ nodes }: TestCluster) {
    this.#client = connect(nodes[0]!.grpc, { timeoutMs: CALL_MS });
  }

  async send(batch: readonly Sent[]): Promise<void> {
    const [{ delayMs, isTransaction, ...rest }] = batch as [Sent];
    const message = { ...rest, ...(delayMs && { deliverAt: new Date(Date.now() + delayMs) }) };
    if (isTransaction) await this.#client.transaction(message, async () => true);
    else await this.#client.send(message);
  }

  async consume(reading: Reading, count: number): Promise<void> {
    const done = new AbortController();
    let leftCount = count;
    const consumer = this.#client.consume(reading, async () => {
      if (--leftCount === 0) done.abort();
    });
    await Promise.race([once(done.signal, 'abort'), consumer.ended]);
    await consumer.stop();
  }

  close(): Promise<void> {
    return this.#client.close();
  }
}
