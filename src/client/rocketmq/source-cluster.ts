/**
 * A running RocketMQ cluster, 4.9 or 5, as `mq-raft import` reads it: through its name servers, as a consumer and a tool
 * would. Nothing is changed there, except that RocketMQ may record the consumer group of the import.
 */
import { type DelayFields, delaysOfClassicPolicy } from '../../protocol/group-policy.ts';
import { REQUEST_CODE, RESPONSE_CODE } from '../../protocol/remoting/codes.ts';
import type { Frame } from '../../protocol/remoting/frame.ts';
import { PULL_FLAG } from '../../protocol/remoting/requests.ts';
import {
  type AskOptions,
  ClassicConnection,
  SourceError,
  type SourceWorld,
} from './classic-connection.ts';
import {
  type Json,
  mapIn,
  mapsIn,
  numberIn,
  numbersIn,
  parseJavaJson,
  parseJavaList,
  textIn,
} from './java-json.ts';
import { IMPORT_GROUP, refusalOf } from './refusals.ts';

/** More than a broker returns in one pull. */
const PULL_COUNT_MAX = 64;
/** How long a broker holds a pull while there is nothing new. */
export const PULL_WAIT_MS = 10_000;
const PULL_SLACK_MS = 10_000;
/** Bounds the pages of topics or consumer groups, against a faulty broker. */
const PAGES_MAX = 1_000;

/** Pull options for system topics. Every broker has this group, so a pull creates none. */
export const TOOLS_PULL = { group: 'TOOLS_CONSUMER' } as const;

const GET_ALL_OFFSETS = 43;
const STATIC_TOPICS = 'topicQueueMappingDetailMap';
const READ_WRITE = 6;
const SETTING_LINE = /^([^=\n]+)=(.*)$/gm;

export interface SourceTopic {
  readonly topic: string;
  /** Consumers see the first `readQueueCount` queues, and producers the first `writeQueueCount`. */
  readonly readQueueCount: number;
  readonly writeQueueCount: number;
  /** RocketMQ's bits: 4 read, 2 write. */
  readonly permission: number;
  readonly isCompacted: boolean;
  /** The topic's queues have logical numbers, and their parts can lie on several brokers. */
  readonly isStatic: boolean;
  /** The message type, as the RocketMQ 5 protocol names it; null: every type. */
  readonly messageType: string | null;
  readonly attributes: ReadonlyMap<string, string>;
}

export interface SourceGroup {
  readonly group: string;
  readonly retriesMax: number;
  readonly isPaused: boolean;
  readonly delays?: DelayFields;
  /** The group has retry delays that no group here can have. */
  readonly hasOddDelays?: true;
  /** The group is forbidden to read some topics. */
  readonly hasForbiddenTopics?: true;
}

export interface SourceQueue {
  readonly broker: string;
  readonly topic: string;
  readonly queueId: number;
}

/** What one broker of RocketMQ 5 stores for ACL 2.0, as it sends it. */
export interface SourceAccess {
  readonly broker: string;
  /** The users, with their secrets. */
  readonly users: readonly Json[];
  readonly acls: readonly Json[];
}

export interface PullOptions {
  readonly group?: string;
  readonly countMax?: number;
}

export interface Pulled {
  /** Message records as stored, one after the other; empty if there are none. */
  readonly records: Uint8Array;
  readonly next: number;
  /** The queue's lowest offset. */
  readonly min: number;
  readonly end: number;
}

export class SourceCluster {
  readonly #nameServers: readonly ClassicConnection[];
  readonly #world: SourceWorld;
  readonly #connections = new Map<string, ClassicConnection>();
  readonly #processes = new WeakMap<object, string>();
  /** Masters by the names of their brokers. */
  #brokers: ReadonlyMap<string, string> = new Map();
  /** RocketMQ has a system topic with each of these names. */
  clusterNames: readonly string[] = [];
  /** Brokers of which the name servers know only slaves. */
  masterless: readonly string[] = [];

  constructor(nameServers: readonly string[], world: SourceWorld) {
    this.#world = world;
    this.#nameServers = nameServers.map((address) => new ClassicConnection(address, world));
  }

  /** Asks the name servers which brokers there are. @returns their names, in order. @throws SourceError */
  async findBrokers(): Promise<readonly string[]> {
    const errors: string[] = [];
    for (const server of this.#nameServers) {
      try {
        const json = await jsonOf(server, REQUEST_CODE.getClusterInfo, {});
        const brokers = mapsIn(json, 'brokerAddrTable').flatMap(([name, broker]) => {
          const address = mapIn(broker, 'brokerAddrs')['0'];
          return typeof address === 'string' ? [[name, address] as const] : [];
        });
        this.#brokers = new Map(brokers);
        const listed = Object.keys(mapIn(json, 'brokerAddrTable'));
        this.masterless = listed.filter((name) => !this.#brokers.has(name));
        this.clusterNames = Object.keys(mapIn(json, 'clusterAddrTable'));
        if (brokers.length > 0) return [...this.#brokers.keys()].sort();
        errors.push(`${server.address} lists no writable broker`);
      } catch (error) {
        if (!(error instanceof SourceError)) throw error;
        errors.push(error.message);
      }
    }
    throw new SourceError(errors.join('; '));
  }

  async topics(broker: string): Promise<readonly SourceTopic[]> {
    const fields = { sequence: 'topicSeq', total: 'totalTopicNum', table: 'topicConfigTable' };
    const { rows, pages } = await this.#pages(broker, REQUEST_CODE.getAllTopicConfig, fields);
    const statics = new Set(pages.flatMap((page) => Object.keys(mapIn(page, STATIC_TOPICS))));
    return rows.map(([topic, config]) => {
      const given = Object.entries(mapIn(config, 'attributes'));
      const attributes = new Map(given.map(([name, value]) => [name, String(value)]));
      const readQueueCount = numberIn(config, 'readQueueNums', 0);
      return {
        topic,
        readQueueCount,
        writeQueueCount: numberIn(config, 'writeQueueNums', readQueueCount),
        permission: numberIn(config, 'perm', READ_WRITE) & READ_WRITE,
        isCompacted: attributes.get('cleanup.policy') === 'COMPACTION',
        isStatic: statics.has(topic),
        messageType: attributes.get('message.type') ?? null,
        attributes,
      };
    });
  }

  async groups(broker: string): Promise<readonly SourceGroup[]> {
    const fields = {
      sequence: 'groupSeq',
      total: 'totalGroupNum',
      table: 'subscriptionGroupTable',
    };
    const { rows, pages } = await this.#pages(broker, REQUEST_CODE.getAllGroupConfig, fields);
    const forbidden = new Map(pages.flatMap((page) => mapsIn(page, 'forbiddenTable')));
    return rows.map(([group, config]) => {
      const delays = delaysOfClassicPolicy(mapIn(config, 'groupRetryPolicy'));
      return {
        group,
        retriesMax: numberIn(config, 'retryMaxTimes', 16),
        isPaused: config['consumeEnable'] === false,
        ...(typeof delays === 'string' ? { hasOddDelays: true } : delays && { delays }),
        ...(Object.values(forbidden.get(group) ?? {}).some((bits) => bits !== 0) && {
          hasForbiddenTopics: true,
        }),
      };
    });
  }

  /** Consumer offsets by `topic@group`, then by queue. */
  async offsets(broker: string): Promise<ReadonlyMap<string, ReadonlyMap<number, number>>> {
    const json = await jsonOf(this.connection(broker), GET_ALL_OFFSETS, {});
    const table = mapIn(json, 'offsetTable');
    return new Map(Object.keys(table).map((name) => [name, numbersIn(table, name)]));
  }

  /** The broker's configuration, with its defaults. */
  async settings(broker: string): Promise<ReadonlyMap<string, string>> {
    const connection = this.connection(broker);
    const answer = await connection.ask(REQUEST_CODE.getBrokerConfig, {});
    if (answer.code !== RESPONSE_CODE.success) throw refusalOf(connection.address, answer);
    const lines = Buffer.from(answer.body).toString().matchAll(SETTING_LINE);
    return new Map([...lines].map(([, key = '', value = '']) => [key, value.trim()]));
  }

  /**
   * Name servers learn of a change of master late.
   * @returns null if access control hides the settings @throws SourceError if the broker has become a slave
   */
  async masterSettings(broker: string): Promise<ReadonlyMap<string, string> | null> {
    const { address } = this.connection(broker);
    const settings = await unlessForbidden(this.settings(broker));
    if (settings?.get('brokerRole') !== 'SLAVE') return settings;
    throw new SourceError(`${address} is a slave, and no longer the master of ${broker}`);
  }

  /** The broker's system topics; none if it refuses to list them. */
  async systemTopics(broker: string): Promise<readonly string[]> {
    const connection = this.connection(broker);
    const answer = await connection.ask(REQUEST_CODE.getBrokerSystemTopics, {});
    if (answer.code !== RESPONSE_CODE.success) {
      const refusal = refusalOf(connection.address, answer);
      if (answer.code === RESPONSE_CODE.notSupported || refusal.remedy !== null) return [];
      throw refusal;
    }
    const { topicList } = parseJavaJson(answer.body, connection.address);
    return Array.isArray(topicList) ? topicList.map(String) : [];
  }

  /** Names the process that is the broker's master. It is asked once in each session. */
  async processOf(broker: string): Promise<string> {
    const connection = this.connection(broker);
    const { address, session } = connection;
    const known = this.#processes.get(session);
    if (known !== undefined) return known;
    const json = await jsonOf(connection, REQUEST_CODE.getBrokerRuntimeInfo, {});
    const name = `${address} ${textIn(mapIn(json, 'table'), 'bootTimestamp')}`;
    this.#processes.set(session, name);
    return name;
  }

  /** @returns null if the broker has no ACL 2.0, which came with RocketMQ 5.3 */
  async access(broker: string): Promise<SourceAccess | null> {
    const connection = this.connection(broker);
    const lists = [];
    for (const code of [REQUEST_CODE.listUsers, REQUEST_CODE.listAcl]) {
      const answer = await connection.ask(code, {});
      if (answer.code === RESPONSE_CODE.notSupported) return null;
      if (answer.code !== RESPONSE_CODE.success) throw refusalOf(connection.address, answer);
      lists.push(parseJavaList(answer.body, connection.address));
    }
    const [users = [], acls = []] = lists;
    return { broker, users, acls };
  }

  /** The offset that the next message gets. */
  end(queue: SourceQueue): Promise<number> {
    return this.#offset(REQUEST_CODE.getMaxOffset, queue);
  }

  /** The offset of the first retained message. */
  first(queue: SourceQueue): Promise<number> {
    return this.#offset(REQUEST_CODE.getMinOffset, queue);
  }

  /** The offset of the first message that was stored at this time or later. */
  atTime(queue: SourceQueue, atMs: number): Promise<number> {
    return this.#offset(REQUEST_CODE.searchOffsetByTimestamp, queue, { timestamp: atMs });
  }

  /** @param waitMs how long to wait for a new message. @throws SourceError */
  async pull(
    { broker, topic, queueId }: SourceQueue,
    offset: number,
    waitMs: number,
    { group = IMPORT_GROUP, countMax = PULL_COUNT_MAX }: PullOptions = {},
  ): Promise<Pulled> {
    const connection = this.connection(broker);
    const fields = {
      consumerGroup: group,
      topic,
      queueId,
      queueOffset: offset,
      maxMsgNums: countMax,
      sysFlag: PULL_FLAG.subscription | (waitMs > 0 ? PULL_FLAG.suspend : 0),
      commitOffset: 0,
      suspendTimeoutMillis: waitMs,
      subscription: '*',
      subVersion: 0,
      expressionType: 'TAG',
    };
    const options = { timeoutMs: waitMs + PULL_SLACK_MS, isLongPoll: waitMs > 0 };
    const answer = await connection.ask(REQUEST_CODE.pullMessage, fields, options);
    if (!PULL_CODES.includes(answer.code)) throw refusalOf(connection.address, answer, topic);
    return {
      records: answer.code === RESPONSE_CODE.success ? answer.body : NOTHING,
      next: fieldOf(connection, answer, 'nextBeginOffset'),
      min: fieldOf(connection, answer, 'minOffset'),
      end: fieldOf(connection, answer, 'maxOffset'),
    };
  }

  /** The connection to the broker's master, as `findBrokers` last saw it. @throws SourceError */
  connection(name: string): ClassicConnection {
    const address = this.#brokers.get(name);
    if (address === undefined) throw new SourceError(`no broker ${name} can be written to`);
    const known = this.#connections.get(address);
    if (known !== undefined) return known;
    const made = new ClassicConnection(address, this.#world);
    this.#connections.set(address, made);
    return made;
  }

  /** Changes whenever the broker may have restarted or failed over; null while the broker has no master. */
  sessionOf(broker: string): object | null {
    return this.#brokers.has(broker) ? this.connection(broker).session : null;
  }

  close(): void {
    for (const each of [...this.#nameServers, ...this.#connections.values()]) each.close();
  }

  async #offset(
    code: number,
    { broker, topic, queueId }: SourceQueue,
    more: Readonly<Record<string, number>> = {},
  ): Promise<number> {
    const connection = this.connection(broker);
    const answer = await connection.ask(code, { topic, queueId, ...more });
    if (answer.code !== RESPONSE_CODE.success) throw refusalOf(connection.address, answer);
    return Math.max(0, fieldOf(connection, answer, 'offset'));
  }

  /** RocketMQ 5 returns long tables in pages; version 4 returns them whole. */
  async #pages(
    broker: string,
    code: number,
    names: Readonly<Record<'sequence' | 'total' | 'table', string>>,
  ): Promise<{ rows: readonly (readonly [string, Json])[]; pages: readonly Json[] }> {
    const connection = this.connection(broker);
    const rows = new Map<string, Json>();
    const pages: Json[] = [];
    for (let page = 0; page < PAGES_MAX; page++) {
      const answer = await connection.ask(code, { [names.sequence]: rows.size });
      if (answer.code !== RESPONSE_CODE.success) throw refusalOf(connection.address, answer);
      const before = rows.size;
      const json = parseJavaJson(answer.body, connection.address);
      pages.push(json);
      for (const [key, row] of mapsIn(json, names.table)) rows.set(key, row);
      const total = Number(answer.fields.get(names.total) ?? 0);
      if (rows.size >= total || rows.size === before) break;
    }
    return { rows: [...rows], pages };
  }
}

const NOTHING = new Uint8Array(0);
const PULL_CODES: readonly number[] = [
  RESPONSE_CODE.success,
  RESPONSE_CODE.pullNotFound,
  RESPONSE_CODE.pullRetryImmediately,
  RESPONSE_CODE.pullOffsetMoved,
];

/** @returns null if RocketMQ refuses until an operator allows it */
export async function unlessForbidden<T>(answer: Promise<T>): Promise<T | null> {
  try {
    return await answer;
  } catch (error) {
    if (error instanceof SourceError && error.remedy !== null) return null;
    throw error;
  }
}

/** @throws SourceError */
export async function jsonOf(
  connection: ClassicConnection,
  code: number,
  fields: Readonly<Record<string, string | number>>,
  options?: AskOptions,
): Promise<Json> {
  const answer = await connection.ask(code, fields, options);
  if (answer.code !== RESPONSE_CODE.success) throw refusalOf(connection.address, answer);
  return parseJavaJson(answer.body, connection.address);
}

function fieldOf({ address }: ClassicConnection, { fields }: Frame, name: string): number {
  const value = Number(fields.get(name) ?? Number.NaN);
  if (Number.isSafeInteger(value)) return value;
  throw new SourceError(`${address} has answered without ${name}`);
}
