/**
 * Finds the running consumers of a RocketMQ cluster. A broker knows those that are connected to it. A proxy tells the
 * brokers nothing about its clients, but it publishes their heartbeats in a topic, for the other proxies.
 */
import { mapBounded } from '../../base/map-bounded.ts';
import type { Clock } from '../../io/clock.ts';
import { decodeMessageRecords } from '../../protocol/message/message-record.ts';
import { REQUEST_CODE, RESPONSE_CODE } from '../../protocol/remoting/codes.ts';
import { IN_FLIGHT_MAX } from './classic-connection.ts';
import { type Json, listIn, numberIn, parseJavaJson, textIn } from './java-json.ts';
import { refusalOf } from './refusals.ts';
import {
  type SourceCluster,
  type SourceQueue,
  type SourceTopic,
  TOOLS_PULL,
} from './source-cluster.ts';

/** A proxy forgets a client that has been silent for this long. */
const SILENCE_MS_MAX = 120_000;
const POLLING_INFO = 200_055;
/** Matches the end of the heartbeat topic's default name. */
export const HEARTBEAT_TOPIC = /HeartBeatSyncerTopic$/;

export interface SourceClient {
  readonly clientId: string;
  /** The client's language as RocketMQ names it, such as JAVA. */
  readonly language: string;
  /** The ordinal of a classic client's version. */
  readonly version: number;
  readonly isGrpc: boolean;
  readonly isBroadcasting: boolean;
}

interface BrokerTopics {
  readonly broker: string;
  readonly topics: readonly SourceTopic[];
}

interface GroupTopics {
  readonly group: string;
  /** The topics in which the group has offsets. */
  readonly topics: readonly string[];
}

interface Heard {
  readonly group: string;
  /** null: the client has unregistered. */
  readonly client: SourceClient | null;
  readonly storedAtMs: number;
  readonly expiresAtMs: number;
}

export class ConsumerCensus {
  readonly #source: SourceCluster;
  readonly #clock: Clock;
  /** The next offset in each queue of heartbeats. */
  readonly #positions = new Map<string, number>();
  /** The latest heartbeat, by group and client. */
  readonly #heard = new Map<string, Heard>();

  constructor(source: SourceCluster, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
  }

  /** @returns the consumers of each group. @throws SourceError if some consumers could be hidden */
  async take(
    brokers: readonly BrokerTopics[],
    groups: readonly GroupTopics[],
  ): Promise<ReadonlyMap<string, readonly SourceClient[]>> {
    for (const queue of heartbeatQueues(brokers)) await this.#readHeartbeats(queue);
    const proxied = new Map<string, SourceClient[]>();
    for (const [key, { group, client, expiresAtMs }] of this.#heard) {
      if (expiresAtMs <= this.#clock.monotonicMs()) this.#heard.delete(key);
      else if (client !== null) proxied.set(group, [...(proxied.get(group) ?? []), client]);
    }
    const found = await mapBounded(groups, IN_FLIGHT_MAX, async ({ group, topics }) => {
      const lists = await Promise.all(brokers.map(({ broker }) => this.#connected(broker, group)));
      const all = [...lists.flat(), ...(proxied.get(group) ?? [])];
      const clients = [...new Map(all.map((each) => [each.clientId, each])).values()];
      const isHidden = clients.length === 0 && (await this.#isPolling(brokers, group, topics));
      return [group, isHidden ? [UNNAMED] : clients] as const;
    });
    return new Map(found);
  }

  async #connected(broker: string, consumerGroup: string): Promise<readonly SourceClient[]> {
    const connection = this.#source.connection(broker);
    const answer = await connection.ask(REQUEST_CODE.getConsumerConnections, { consumerGroup });
    if (answer.code === RESPONSE_CODE.consumerNotOnline) return [];
    if (answer.code !== RESPONSE_CODE.success) throw refusalOf(connection.address, answer);
    const json = parseJavaJson(answer.body, connection.address);
    return listIn(json, 'connectionSet').map((each) => clientOf({ ...json, ...each }));
  }

  /** Whether a broker holds a POP request of the group, as it does for a proxy whose heartbeats have another topic. */
  async #isPolling(
    brokers: readonly BrokerTopics[],
    consumerGroup: string,
    topics: readonly string[],
  ): Promise<boolean> {
    for (const { broker } of brokers) {
      for (const topic of topics) {
        const fields = { consumerGroup, topic, queueId: -1 };
        // Version 4, a paused group and a broker without the topic refuse, and have no such request.
        const answer = await this.#source.connection(broker).ask(POLLING_INFO, fields);
        if (Number(answer.fields.get('pollingNum') ?? 0) > 0) return true;
      }
    }
    return false;
  }

  async #readHeartbeats(queue: SourceQueue): Promise<void> {
    const key = `${queue.broker} ${queue.topic} ${queue.queueId}`;
    const known = this.#positions.get(key);
    const sinceMs = this.#clock.wallMs() - SILENCE_MS_MAX;
    let offset = known ?? (await this.#source.atTime(queue, sinceMs));
    const end = await this.#source.end(queue);
    while (offset < end) {
      const { records, next } = await this.#source.pull(queue, offset, 0, TOOLS_PULL);
      for (const { body, storeTimestampMs } of decodeMessageRecords(records)) {
        // Only the first read depends on the broker's clock.
        const ageMs = known === undefined ? this.#clock.wallMs() - storeTimestampMs : 0;
        this.#hear(parseJavaJson(body, queue.topic), storeTimestampMs, Math.max(0, ageMs));
      }
      if (next <= offset) break;
      offset = next;
    }
    this.#positions.set(key, Math.min(offset, end));
  }

  #hear(beat: Json, storedAtMs: number, ageMs: number): void {
    const group = textIn(beat, 'group');
    const key = `${group} ${textIn(beat, 'clientId')}`;
    // A client's heartbeats are spread over the brokers.
    if (storedAtMs < (this.#heard.get(key)?.storedAtMs ?? 0)) return;
    const client = beat['heartbeatType'] === 'UNREGISTER' ? null : clientOf(beat);
    const expiresAtMs = this.#clock.monotonicMs() + SILENCE_MS_MAX - ageMs;
    this.#heard.set(key, { group, client, storedAtMs, expiresAtMs });
  }
}

const UNNAMED = clientOf({});

export function clientOf(json: Json): SourceClient {
  return {
    clientId: textIn(json, 'clientId'),
    language: textIn(json, 'language'),
    version: numberIn(json, 'version', 0),
    isGrpc: textIn(json, 'channelData').includes('GRPC'),
    isBroadcasting: json['messageModel'] === 'BROADCASTING',
  };
}

function heartbeatQueues(brokers: readonly BrokerTopics[]): readonly SourceQueue[] {
  return brokers.flatMap(({ broker, topics }) =>
    topics
      .filter(({ topic }) => HEARTBEAT_TOPIC.test(topic))
      .flatMap(({ topic, readQueueCount: length }) =>
        Array.from({ length }, (_, queueId) => ({ broker, topic, queueId })),
      ),
  );
}
