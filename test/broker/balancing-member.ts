/** A classic consumer that divides the queues as the Java client does, and drops the tags that it has not subscribed to. */
import { viewOf } from '../../src/base/bytes.ts';
import { ownQueues } from '../../src/broker/front/classic/consume/queue-assignment.ts';
import {
  decodeMessageRecord,
  messageIdOf,
  messageLayoutAt,
  PHYSICAL_OFFSET_AT,
  tagOf,
} from '../../src/protocol/message/message-record.ts';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../src/protocol/remoting/codes.ts';
import { PULL_FLAG } from '../../src/protocol/remoting/requests.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { type ClassicClient, numberIn } from './classic-client.ts';

export const RETRY_TOPIC = `%RETRY%${GROUP}`;

export interface BalancingOptions {
  readonly clientId: string;
  readonly expression: string;
  readonly isSql?: boolean;
  /** `pull` is DefaultMQPullConsumer, whose heartbeat names no filter. */
  readonly kind?: 'push' | 'lite' | 'pull';
  /** By topic. */
  readonly queueCounts: Readonly<Record<string, number>>;
  readonly messageModel?: 'CLUSTERING' | 'BROADCASTING';
}

export class BalancingMember {
  client: ClassicClient;
  /** The ids of the messages that its listener got. */
  readonly got: string[];
  readonly #options: BalancingOptions;
  /** By topic and queue. */
  readonly #offsets = new Map<string, number>();

  /** @param got members that share it show the order among them */
  constructor(client: ClassicClient, options: BalancingOptions, got: string[] = []) {
    this.client = client;
    this.got = got;
    this.#options = options;
  }

  get queueCount(): number {
    return this.#offsets.size;
  }

  async heartbeat(client = this.client): Promise<void> {
    const { clientId, kind = 'push', messageModel = 'CLUSTERING', queueCounts } = this.#options;
    const subscriptionDataSet = Object.keys(queueCounts).map((topic) => ({
      topic,
      ...(kind === 'pull' ? { subString: '*', subVersion: 0 } : this.#subscriptionTo(topic)),
    }));
    const consumeType = kind === 'push' ? 'CONSUME_PASSIVELY' : 'CONSUME_ACTIVELY';
    const consumer = { groupName: GROUP, messageModel, consumeType, subscriptionDataSet };
    const body = JSON.stringify({ clientID: clientId, consumerDataSet: [consumer] });
    await client.ask(REQUEST.heartbeat, {}, body);
  }

  async unregister(): Promise<void> {
    const fields = { clientID: this.#options.clientId, consumerGroup: GROUP };
    await this.client.ask(REQUEST.unregisterClient, fields);
  }

  async rebalance(client = this.client): Promise<void> {
    const { clientId, messageModel, queueCounts } = this.#options;
    const answer = await client.ask(REQUEST.getConsumerList, { consumerGroup: GROUP });
    const isAlone = messageModel === 'BROADCASTING';
    if (answer.code !== CODE.success && !isAlone) return;
    const members: string[] = isAlone
      ? [clientId]
      : JSON.parse(Buffer.from(answer.body).toString()).consumerIdList;
    for (const [topic, queueCount] of members.length === 0 ? [] : Object.entries(queueCounts)) {
      const own = ownQueues(members, clientId, queueCount);
      for (let queueId = 0; queueId < queueCount; queueId++) {
        const key = `${topic} ${queueId}`;
        if (!own.includes(queueId)) this.#offsets.delete(key);
        else if (!this.#offsets.has(key)) {
          const queue = { consumerGroup: GROUP, topic, queueId };
          const saved = isAlone ? null : await this.client.ask(REQUEST.queryConsumerOffset, queue);
          this.#offsets.set(key, saved?.code === CODE.success ? numberIn(saved, 'offset') : 0);
        }
      }
    }
  }

  /** Pulls each of its queues once, and saves the offsets. */
  async pull(): Promise<void> {
    const { kind = 'push', messageModel } = this.#options;
    for (const [key, queueOffset] of this.#offsets) {
      const [topic = '', queueId = ''] = key.split(' ');
      const queue = { consumerGroup: GROUP, topic, queueId };
      const { expressionType, subString: subscription, subVersion } = this.#subscriptionTo(topic);
      const answer = await this.client.ask(REQUEST.pullMessage, {
        ...queue,
        queueOffset,
        maxMsgNums: 32,
        commitOffset: 0,
        subVersion,
        expressionType,
        suspendTimeoutMillis: 0,
        ...(kind === 'push' ? { sysFlag: 0 } : { sysFlag: PULL_FLAG.subscription, subscription }),
      });
      if (answer.fields.get('nextBeginOffset') === undefined) continue;
      this.#listen(answer.body, topic);
      const commitOffset = numberIn(answer, 'nextBeginOffset');
      this.#offsets.set(key, commitOffset);
      if (messageModel !== 'BROADCASTING')
        await this.client.ask(REQUEST.updateConsumerOffset, { ...queue, commitOffset });
    }
  }

  #listen(body: Uint8Array, topic: string): void {
    const { expression, isSql } = this.#options;
    const isUnfiltered = isSql === true || expression === '*' || topic !== TOPIC;
    for (let at = 0; at < body.length; at += messageLayoutAt(viewOf(body), at).sizeBytes) {
      // The high word names the broker group, and is beyond what the log's decoder takes.
      viewOf(body).setUint32(at + PHYSICAL_OFFSET_AT, 0);
      const message = decodeMessageRecord(body, at);
      if (isUnfiltered || expression.split(' || ').includes(tagOf(message) ?? ''))
        this.got.push(messageIdOf(message) ?? '');
    }
  }

  #subscriptionTo(topic: string) {
    const { expression, isSql } = this.#options;
    return topic === RETRY_TOPIC
      ? { subString: '*', expressionType: 'TAG', subVersion: 1 }
      : { subString: expression, expressionType: isSql ? 'SQL92' : 'TAG', subVersion: 1 };
  }
}
