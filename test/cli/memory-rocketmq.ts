/**
 * A RocketMQ of one broker in memory, as far as `mq-raft import` looks at one: its answers have the form of those that
 * 4.9.7 and 5.5.0 give (test/interop/cli/rocketmq-import.long.test.ts asks the real ones).
 */
import { Duplex } from 'node:stream';
import { PhysicalOffset, QueueOffset } from '../../src/base/units.ts';
import type { Clock } from '../../src/io/clock.ts';
import {
  encodePlacedRecord,
  type StoredMessage,
} from '../../src/protocol/message/message-record.ts';
import { encodeFrames, type Frame, FrameReader } from '../../src/protocol/remoting/frame.ts';

interface Answer {
  readonly code?: number;
  readonly fields?: Readonly<Record<string, number | string>>;
  readonly body?: string | Uint8Array;
}

const NOTHING_NEW = 19;
const OFFSET_MOVED = 21;
/** A broker gives few at a time. */
const PULL_COUNT_MAX = 3;

export class MemoryRocketMq {
  readonly #clock: Clock;
  /** By `topic/queue`. */
  readonly queues = new Map<string, StoredMessage[]>();
  /** By `topic@group`, then by queue. */
  readonly offsets = new Map<string, Map<number, number>>();
  readonly members = new Map<string, number>();
  /** What listUser and listAcl give; null: it is RocketMQ 4. */
  access: { readonly users: readonly object[]; readonly acls: readonly object[] } | null = null;
  /** Answers that it still gives; then each connection breaks. */
  answersLeft = Number.POSITIVE_INFINITY;
  readonly #streams = new Set<Duplex>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  addTopic(topic: string, queueCount: number): void {
    for (let queueId = 0; queueId < queueCount; queueId++)
      this.queues.set(`${topic}/${queueId}`, []);
  }

  /** @returns its id */
  send(topic: string, queueId: number, more: Partial<StoredMessage> = {}): string {
    const queue = this.queues.get(`${topic}/${queueId}`) ?? [];
    const messageId = `${topic}-${queueId}-${queue.length}`;
    queue.push({
      topic,
      queueId,
      queueOffset: QueueOffset(queue.length),
      flag: 0,
      sysFlag: 0,
      physicalOffset: PhysicalOffset(0),
      bornTimestampMs: 1,
      bornHost: '10.0.0.1:1',
      storeTimestampMs: this.#clock.wallMs(),
      storeHost: '10.0.0.2:10911',
      reconsumeTimes: 0,
      body: Buffer.from(messageId),
      properties: new Map([['UNIQ_KEY', messageId]]),
      ...more,
    });
    return messageId;
  }

  commit(topic: string, group: string, queueId: number, offset: number): void {
    const queues = this.offsets.get(`${topic}@${group}`) ?? new Map<number, number>();
    this.offsets.set(`${topic}@${group}`, queues.set(queueId, offset));
  }

  openStream(): Duplex {
    const reader = new FrameReader();
    const stream = new Duplex({
      read: () => {},
      write: (piece: Buffer, _, done) => {
        for (const frame of reader.push(piece)) this.#take(frame, stream);
        done();
      },
    });
    this.#streams.add(stream);
    return stream;
  }

  #take(request: Frame, stream: Duplex): void {
    if (this.answersLeft <= 0) {
      for (const each of this.#streams) each.destroy(new Error('read ECONNRESET'));
      this.#streams.clear();
      return;
    }
    this.answersLeft--;
    const waitMs = Number(request.fields.get('suspendTimeoutMillis') ?? 0);
    const answer = this.#answer(request);
    const reply = (given: Answer): void => {
      if (stream.destroyed) return;
      const { code = 0, fields = {}, body = '' } = given;
      const texts = Object.entries(fields).map(([name, value]) => [name, String(value)] as const);
      const frame = { ...request, code, isResponse: true, fields: new Map(texts) };
      stream.push(Buffer.concat(encodeFrames([{ ...frame, body: Buffer.from(body) }])));
    };
    if (answer.code !== NOTHING_NEW || waitMs === 0) reply(answer);
    else this.#clock.setTimer(waitMs, () => reply(this.#answer(request)));
  }

  #answer({ code, fields }: Frame): Answer {
    const text = (name: string): string => fields.get(name) ?? '';
    const queue = this.queues.get(`${text('topic')}/${text('queueId')}`) ?? [];
    switch (code) {
      case 106:
        return {
          body: '{"brokerAddrTable":{"broker-a":{"brokerAddrs":{0:"10.0.0.2:10911"},"brokerName":"broker-a","cluster":"old"}},"clusterAddrTable":{"old":["broker-a"]}}',
        };
      case 21: {
        const names = [...this.queues.keys()].map((name) => name.slice(0, name.lastIndexOf('/')));
        const topics = [...new Set(names)].map((topicName) => {
          const readQueueNums = names.filter((name) => name === topicName).length;
          return [topicName, { topicName, readQueueNums, perm: 6 }] as const;
        });
        return { body: JSON.stringify({ topicConfigTable: Object.fromEntries(topics) }) };
      }
      case 201: {
        const billing = { groupName: 'billing', retryMaxTimes: 4 };
        return { body: JSON.stringify({ subscriptionGroupTable: { billing } }) };
      }
      case 43: {
        const rows = [...this.offsets].map(([name, queues]) => {
          return `"${name}":{${[...queues].map((pair) => pair.join(':')).join(',')}}`;
        });
        return { body: `{"offsetTable":{${rows.join(',')}}}` };
      }
      case 45:
        return { body: '{"offsetTable":{3:0}}' };
      case 38: {
        const count = this.members.get(text('consumerGroup')) ?? 0;
        if (count === 0) return { code: 1 };
        return { body: JSON.stringify({ consumerIdList: Array(count).fill('c') }) };
      }
      case 30:
        return { fields: { offset: queue.length } };
      case 29:
      case 31:
        return { fields: { offset: 0 } };
      case 11: {
        const from = Number(text('queueOffset'));
        const part = queue.slice(from, from + PULL_COUNT_MAX);
        const places = { minOffset: 0, maxOffset: queue.length };
        const nextBeginOffset = Math.min(from + part.length, queue.length);
        const moved = from > queue.length ? OFFSET_MOVED : NOTHING_NEW;
        return {
          code: part.length > 0 ? 0 : moved,
          fields: { suggestWhichBrokerId: 0, nextBeginOffset, ...places },
          body: Buffer.concat(part.map(encodePlacedRecord)),
        };
      }
      case 3005:
      case 3010: {
        if (this.access === null) return { code: 3 };
        const list = code === 3005 ? this.access.users : this.access.acls;
        return { body: list.length === 0 ? '' : JSON.stringify(list) };
      }
      default:
        return { code: 3 };
    }
  }
}
