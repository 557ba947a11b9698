/** Decides what is imported from a RocketMQ cluster and where it goes, from its topics, groups and offsets alone. */

import {
  hasSystemPrefix,
  isKnownSystemTopic,
  unknownAttributes,
} from '../../client/rocketmq/known-forms.ts';
import { IMPORT_GROUP } from '../../client/rocketmq/refusals.ts';
import type {
  SourceGroup,
  SourceQueue,
  SourceTopic,
} from '../../client/rocketmq/source-cluster.ts';
import type { ImportProgress } from '../../protocol/broker-api.ts';
import type { DelayFields } from '../../protocol/group-policy.ts';
import { ANY_TYPE, MESSAGE_TYPES } from '../../protocol/message/message-types.ts';
import { ATTEMPTS_MAX } from '../group/policy-options.ts';
import { ownersOf, RETRY } from './retry-owners.ts';

/** The observed state of one RocketMQ broker. */
export interface SourceBroker {
  readonly broker: string;
  readonly topics: readonly SourceTopic[];
  readonly groups: readonly SourceGroup[];
  /** Consumer offsets by `topic@group`, then by queue. */
  readonly offsets: ReadonlyMap<string, ReadonlyMap<number, number>>;
  /** The broker's system topics. */
  readonly systemTopics?: readonly string[];
  /** The broker takes no messages, whatever its topics allow. */
  readonly isClosed?: boolean;
}

/** `unconsumed`: messages that some group has not consumed; all messages of a topic without groups. */
export const BEGINNINGS = ['unconsumed', 'earliest', 'latest'] as const;
export type Beginning = (typeof BEGINNINGS)[number];

export interface PlannedQueue extends SourceQueue {
  /** Together with the queue id, identifies the RocketMQ queue within the destination topic. */
  readonly source: string;
  /** The destination queue in mq-raft. */
  readonly toQueueId: number;
  /**
   * Producers do not see this queue. It shares its destination, because a queue of its own would change the queue of each key.
   */
  readonly isSpare: boolean;
  readonly begins: Beginning;
  /** The lowest consumer offset at RocketMQ. */
  readonly unconsumed: number;
}

export interface PlannedTopic {
  readonly topic: string;
  readonly queueCount: number;
  readonly messageTypes: readonly number[];
  /** The queues that producers see come first, in the order in which they see them. */
  readonly queues: readonly PlannedQueue[];
  /** The group whose retries the queue holds; null for ordinary messages and dead letters. */
  readonly retriesOf: string | null;
  /** No broker takes messages for the topic. */
  readonly isReadOnly: boolean;
}

export interface PlannedGroup {
  readonly group: string;
  readonly maxAttempts: number;
  readonly delays?: DelayFields;
  /** No broker lets the group consume. */
  readonly isPaused: boolean;
  /** The topics in which the group has offsets, imported or not, without its retry topics. */
  readonly topics: readonly string[];
}

export interface ImportPlan {
  readonly topics: readonly PlannedTopic[];
  readonly groups: readonly PlannedGroup[];
  /** Topics of applications that the operator has left out. */
  readonly omitted: readonly string[];
  /** Topics that stop an import until they are left out, with the reason. */
  readonly doubts: ReadonlyMap<string, string>;
}

export const DEAD_LETTERS = '%DLQ%';
export const MAY_READ = 4;
export const MAY_WRITE = 2;
const SYSTEM_GROUPS =
  /^(CID_RMQ_SYS_.*|CID_SYS_.*|CID_ONSAPI_.*|CID_ONS-HTTP-PROXY|TOOLS_CONSUMER|FILTERSRV_CONSUMER|SELF_TEST_C_GROUP|DEFAULT_CONSUMER|CID_.*HeartBeatSyncerTopic)$/;

/** A first attempt, and RocketMQ's 16 retries. */
const ATTEMPTS_DEFAULT = 17;

export const isSystemGroup = (group: string): boolean =>
  group === IMPORT_GROUP || SYSTEM_GROUPS.test(group);

/** A topic on one broker. */
interface Part {
  readonly broker: string;
  readonly isClosed: boolean;
  readonly config: SourceTopic;
  /** The offsets of each consumer group, by queue. */
  readonly offsets: readonly ReadonlyMap<number, number>[];
}

export interface Selection {
  /** The topics to import; empty: all. */
  readonly only: readonly string[];
  readonly without: readonly string[];
  readonly beginning: Beginning;
}

/**
 * The plan for an empty cluster; `placeQueues` fits a topic to an import that has begun.
 *
 * @param brokers in order of their names
 * @param clusterNames RocketMQ keeps an unused topic for each cluster and broker name
 * @param earlier the topics of a running import's previous plan
 */
export function planImport(
  brokers: readonly SourceBroker[],
  clusterNames: readonly string[],
  { beginning, only, without }: Selection,
  earlier: readonly PlannedTopic[] = [],
): ImportPlan {
  const groups = new Map(groupsOf(brokers).map((each) => [each.group, each]));
  const replies = clusterNames.map((name) => `${name}_REPLY_TOPIC`);
  const unused = new Set([...clusterNames, ...replies, ...brokers.map(({ broker }) => broker)]);
  const byTopic = new Map<string, Part[]>();
  const omitted = new Set<string>();
  const doubts = new Map<string, string>();
  const names = {
    groups,
    topics: new Set(brokers.flatMap(({ topics }) => topics.map(({ topic }) => topic))),
    rows: new Set(brokers.flatMap(({ offsets }) => [...offsets.keys()])),
    earlier: new Map(
      earlier.flatMap(({ queues, retriesOf }) => queues.map(({ topic }) => [topic, retriesOf])),
    ),
  };
  for (const each of brokers) {
    const offsetsByTopic = new Map<string, ReadonlyMap<number, number>[]>();
    for (const { topic, queues } of offsetRows(each)) append(offsetsByTopic, topic, queues);
    for (const config of each.topics) {
      const { topic } = config;
      const offsets = offsetsByTopic.get(topic) ?? [];
      if (isKnownSystemTopic(topic) || (unused.has(topic) && offsets.length === 0)) continue;
      // mq-raft has one retry topic for each group.
      const owners = topic.startsWith(RETRY) ? ownersOf(topic, names) : null;
      const places = owners?.map((group) => RETRY + group) ?? [topic];
      const [to] = places;
      if (to === undefined || queueCountOf(config) === 0) continue;
      const isChosen = (place: string) =>
        !without.includes(place) && isWanted(place, topic, only, groups);
      const isSystem = hasSystemPrefix(topic) || each.systemTopics?.includes(topic) === true;
      if (without.includes(topic) || !places.some(isChosen)) omitted.add(topic);
      else if (isSystem && !unused.has(topic))
        doubts.set(topic, 'it is a system topic that the import does not know');
      else {
        const doubt = doubtOf(config, owners ?? []);
        if (doubt !== null) doubts.set(topic, doubt);
        const isClosed = each.isClosed === true;
        append(byTopic, to, { broker: each.broker, isClosed, config, offsets });
      }
    }
  }
  const topics = [...byTopic].map(([topic, parts]) => planTopic(topic, parts, beginning));
  topics.sort((a, b) => (a.topic < b.topic ? -1 : 1));
  return { topics, groups: [...groups.values()], omitted: [...omitted].sort(), doubts };
}

/** A producer picks from the write queues of all writable brokers, in order of broker name. The queues here keep that order. */
function planTopic(topic: string, parts: readonly Part[], beginning: Beginning): PlannedTopic {
  const allowed = parts.filter(
    ({ config }) => (config.permission & MAY_WRITE) !== 0 && config.writeQueueCount > 0,
  );
  const isReadOnly = allowed.length === 0;
  // If all brokers are closed, they are a fence for the migration, and say nothing about the topic.
  const isFenced = allowed.every(({ isClosed }) => isClosed);
  const isWritable = (part: Part): boolean =>
    allowed.includes(part) && (isFenced || !part.isClosed);
  const isLetters = topic.startsWith(DEAD_LETTERS);
  const all = parts.flatMap((part) => {
    const { broker, config, offsets } = part;
    const closedCount = isReadOnly ? config.writeQueueCount || config.readQueueCount : 0;
    const seenCount = isWritable(part) ? config.writeQueueCount : closedCount;
    return Array.from({ length: queueCountOf(config) }, (_, queueId) => ({
      broker,
      topic: config.topic,
      queueId,
      source: sourceOf({ broker, topic: config.topic }, topic),
      isSpare: queueId >= seenCount,
      // A compacted topic is a table: its old messages are its rows.
      begins: isLetters || config.isCompacted ? 'earliest' : beginning,
      unconsumed: lowest(offsets.map((queues) => Math.max(0, queues.get(queueId) ?? 0))),
    }));
  });
  const seen = all.filter(({ isSpare }) => !isSpare);
  // Dead letters go to the first queue of their topic.
  const queueCount = isLetters ? 1 : seen.length;
  const queues = [...seen, ...all.filter(({ isSpare }) => isSpare)].map((queue, i) => ({
    ...queue,
    toQueueId: i % queueCount,
  }));
  const retriesOf = topic.startsWith(RETRY) ? topic.slice(RETRY.length) : null;
  return {
    topic,
    queues,
    queueCount,
    messageTypes: typesOf(parts[0]?.config.messageType ?? ''),
    retriesOf,
    isReadOnly: isReadOnly && retriesOf === null && !isLetters,
  };
}

/**
 * A queue whose import has begun keeps its destination, or its messages would be reordered. Any other queue gets its
 * planned destination, or the lowest free one if a queue that has begun holds that.
 */
export function placeQueues(
  planned: PlannedTopic,
  progress: readonly ImportProgress[],
): PlannedTopic {
  if (planned.topic.startsWith(DEAD_LETTERS)) return planned;
  const begun = planned.queues.map((queue) => progressOf(progress, queue)?.queueId ?? null);
  const held = new Set(begun.filter((_, i) => planned.queues[i]?.isSpare === false));
  const places = planned.queues.map(({ toQueueId, isSpare }, i) => {
    return begun[i] ?? (isSpare || !held.has(toQueueId) ? toQueueId : null);
  });
  const taken = new Set(places.filter((_, i) => planned.queues[i]?.isSpare === false));
  let free = 0;
  const queues = planned.queues.map((queue, i) => {
    while (taken.has(free)) free++;
    return { ...queue, toQueueId: places[i] ?? free++ };
  });
  const queueCount = Math.max(planned.queueCount, ...queues.map(({ toQueueId }) => toQueueId + 1));
  return { ...planned, queues, queueCount };
}

/**
 * Whether a producer that selects queues finds a key's imported messages in the queue that it selects here.
 *
 * @param queueCount how many queues the producer sees here
 */
export function keepsKeys({ queues }: PlannedTopic, queueCount: number): boolean {
  const seen = queues.filter(({ isSpare }) => !isSpare);
  return seen.length === queueCount && seen.every(({ toQueueId }, i) => toQueueId === i);
}

/** The `source` of a RocketMQ queue in the topic `to` here. */
export function sourceOf({ broker, topic }: Omit<SourceQueue, 'queueId'>, to: string): string {
  return topic === to ? broker : `${broker} ${topic}`;
}

export function progressOf(
  progress: readonly ImportProgress[],
  { source, queueId }: PlannedQueue,
): ImportProgress | null {
  return progress.find((each) => each.sourceQueueId === queueId && each.source === source) ?? null;
}

/** @returns what the import would have to guess about a topic; null if nothing */
function doubtOf({ attributes }: SourceTopic, owners: readonly string[]): string | null {
  const unknown = unknownAttributes(attributes);
  if (unknown.length > 0) return `the import does not know its attribute ${unknown.join(', ')}`;
  return owners.length > 1
    ? `its retries may belong to consumer group ${owners.join(' or ')}`
    : null;
}

/** Retry and dead-letter topics are imported along with the topics that their group consumes. */
function isWanted(
  to: string,
  topic: string,
  only: readonly string[],
  groups: ReadonlyMap<string, PlannedGroup>,
): boolean {
  if (only.length === 0 || only.includes(topic)) return true;
  const prefix = [RETRY, DEAD_LETTERS].find((each) => to.startsWith(each));
  if (prefix === undefined) return false;
  return groups.get(to.slice(prefix.length))?.topics.some((name) => only.includes(name)) ?? false;
}

/** The offsets of the applications' groups. */
export function offsetRows({ offsets }: SourceBroker) {
  return [...offsets].flatMap(([name, queues]) => {
    // RocketMQ 5 adds `@broadcast` to the row in which it notes how far broadcasting consumers are.
    const [topic = '', group = '', broadcast] = name.split('@');
    return isSystemGroup(group) || broadcast !== undefined ? [] : [{ topic, group, queues }];
  });
}

function groupsOf(brokers: readonly SourceBroker[]): readonly PlannedGroup[] {
  const topics = new Map<string, string[]>();
  const configs = new Map<string, SourceGroup[]>();
  for (const each of brokers) {
    for (const { topic, group } of offsetRows(each)) append(topics, group, topic);
    for (const config of each.groups) append(configs, config.group, config);
  }
  const names = [...new Set([...topics.keys(), ...configs.keys()])];
  return names
    .filter((group) => !isSystemGroup(group))
    .sort()
    .map((group) => {
      const max = configs.get(group)?.at(-1)?.retriesMax ?? -1;
      const delays = configs.get(group)?.findLast((each) => each.delays)?.delays;
      return {
        group,
        maxAttempts: max < 0 ? ATTEMPTS_DEFAULT : Math.min(max + 1, ATTEMPTS_MAX),
        ...(delays && { delays }),
        isPaused: configs.get(group)?.every(({ isPaused }) => isPaused) ?? false,
        topics: [...new Set(topics.get(group))].filter((topic) => !topic.startsWith(RETRY)),
      };
    });
}

function typesOf(messageType: string): readonly number[] {
  const found = Object.entries(MESSAGE_TYPES).find(([type]) => type === messageType.toLowerCase());
  return [found?.[1] ?? ANY_TYPE];
}

const queueCountOf = ({ readQueueCount, writeQueueCount }: SourceTopic): number =>
  Math.max(readQueueCount, writeQueueCount);

const lowest = (offsets: readonly number[]): number =>
  offsets.length === 0 ? 0 : Math.min(...offsets);

function append<T>(lists: Map<string, T[]>, key: string, value: T): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [value]);
  else list.push(value);
}
