/** Decides what is imported from a RocketMQ cluster and where it goes, from its topics, groups and offsets alone. */
import type {
  SourceGroup,
  SourceQueue,
  SourceTopic,
} from '../../client/rocketmq/source-cluster.ts';
import { ANY_TYPE, MESSAGE_TYPES } from '../../protocol/message/message-types.ts';

/** The observed state of one RocketMQ broker. */
export interface SourceBroker {
  readonly broker: string;
  readonly topics: readonly SourceTopic[];
  readonly groups: readonly SourceGroup[];
  /** By `topic@group`, then by queue. */
  readonly offsets: ReadonlyMap<string, ReadonlyMap<number, number>>;
}

/** `unconsumed`: messages that some group has not consumed; all messages of a topic without groups. */
export const BEGINNINGS = ['unconsumed', 'earliest', 'latest'] as const;
export type Beginning = (typeof BEGINNINGS)[number];

export interface PlannedQueue extends SourceQueue {
  /** Together with the queue id, identifies the RocketMQ queue within the destination topic. */
  readonly source: string;
  /** The destination queue in mq-raft. */
  readonly toQueueId: number;
  readonly begins: Beginning;
  /** The lowest consumer offset at RocketMQ. */
  readonly unconsumed: number;
}

export interface PlannedTopic {
  readonly topic: string;
  readonly queueCount: number;
  readonly messageTypes: readonly number[];
  readonly queues: readonly PlannedQueue[];
  /** The group whose retries the queue holds; null for ordinary messages and dead letters. */
  readonly retriesOf: string | null;
}

export interface PlannedGroup {
  readonly group: string;
  readonly maxAttempts: number;
}

export interface ImportPlan {
  readonly topics: readonly PlannedTopic[];
  readonly groups: readonly PlannedGroup[];
}

const RETRY = '%RETRY%';
const DEAD_LETTERS = '%DLQ%';
const SYSTEM_TOPICS =
  /^(TBW102|BenchmarkTest|SELF_TEST_TOPIC|SCHEDULE_TOPIC_XXXX|OFFSET_MOVED_EVENT|CHECKPOINT_TOPIC|TRANS_CHECK_MAX_TIME_TOPIC|RMQ_SYS_.*|rmq_sys_.*|.*_REPLY_TOPIC)$/;
const SYSTEM_GROUPS =
  /^(CID_RMQ_SYS_.*|CID_SYS_.*|CID_ONSAPI_.*|CID_ONS-HTTP-PROXY|TOOLS_CONSUMER|FILTERSRV_CONSUMER|SELF_TEST_C_GROUP|DEFAULT_CONSUMER|mq-raft-import)$/;

/** A first attempt, and RocketMQ's 16 retries. */
const ATTEMPTS_DEFAULT = 17;
const ATTEMPTS_MAX = 1_000;

/**
 * @param clusterNames RocketMQ keeps an unused topic for each cluster and broker name
 * @param only the topics to import; empty: all
 */
export function planImport(
  brokers: readonly SourceBroker[],
  clusterNames: readonly string[],
  only: readonly string[],
  beginning: Beginning,
): ImportPlan {
  const groups = groupsOf(brokers);
  const unused = [...clusterNames, ...brokers.map(({ broker }) => broker)];
  const names = groups.map(({ group }) => group);
  const byTopic = new Map<string, { config: SourceTopic; queues: PlannedQueue[] }>();
  for (const { broker, topics, offsets } of brokers) {
    for (const config of topics) {
      const { topic, queueCount } = config;
      if (SYSTEM_TOPICS.test(topic) || unused.includes(topic) || queueCount === 0) continue;
      const to = destinationOf(topic, names);
      if (to === null || !isWanted(to, topic, only, offsets)) continue;
      const planned = byTopic.get(to) ?? { config, queues: [] };
      byTopic.set(to, planned);
      const begins = topic.startsWith(DEAD_LETTERS) ? 'earliest' : beginning;
      for (let queueId = 0; queueId < queueCount; queueId++) {
        planned.queues.push({
          broker,
          topic,
          queueId,
          source: to === topic ? broker : `${broker} ${topic}`,
          // Dead letters go to the first queue of their topic.
          toQueueId: to.startsWith(DEAD_LETTERS) ? 0 : planned.queues.length,
          begins,
          unconsumed: left(offsets, topic, queueId),
        });
      }
    }
  }
  const topics = [...byTopic].map(([topic, { config, queues }]) => ({
    topic,
    queues,
    messageTypes: typesOf(config),
    retriesOf: topic.startsWith(RETRY) ? topic.slice(RETRY.length) : null,
    queueCount: Math.max(...queues.map(({ toQueueId }) => toQueueId)) + 1,
  }));
  return { topics: topics.sort((a, b) => (a.topic < b.topic ? -1 : 1)), groups };
}

/**
 * RocketMQ has a retry topic per group, and per group and topic for pop consumers; mq-raft has a single one.
 *
 * @returns null for the retries of a group that no longer exists
 */
function destinationOf(topic: string, groups: readonly string[]): string | null {
  if (!topic.startsWith(RETRY)) return topic;
  const rest = topic.slice(RETRY.length);
  const owners = groups.filter(
    (group) => rest === group || rest.startsWith(`${group}_`) || rest.startsWith(`${group}+`),
  );
  const owner = owners.sort((a, b) => b.length - a.length)[0];
  return owner === undefined ? null : RETRY + owner;
}

/** Retry and dead-letter topics are imported along with the topics that their group consumes. */
function isWanted(
  to: string,
  topic: string,
  only: readonly string[],
  offsets: SourceBroker['offsets'],
): boolean {
  if (only.length === 0 || only.includes(topic)) return true;
  const group = [RETRY, DEAD_LETTERS].flatMap((prefix) =>
    to.startsWith(prefix) ? [to.slice(prefix.length)] : [],
  )[0];
  return group !== undefined && only.some((name) => offsets.has(`${name}@${group}`));
}

/** The lowest consumer offset of the queue. */
function left(offsets: SourceBroker['offsets'], topic: string, queueId: number): number {
  const ofGroups = [...offsets].flatMap(([name, queues]) => {
    const cut = name.lastIndexOf('@');
    if (name.slice(0, cut) !== topic || SYSTEM_GROUPS.test(name.slice(cut + 1))) return [];
    return [Math.max(0, queues.get(queueId) ?? 0)];
  });
  return ofGroups.length === 0 ? 0 : Math.min(...ofGroups);
}

function groupsOf(brokers: readonly SourceBroker[]): readonly PlannedGroup[] {
  const retries = new Map<string, number | null>();
  for (const { offsets, groups } of brokers) {
    for (const name of offsets.keys()) {
      const group = name.slice(name.lastIndexOf('@') + 1);
      if (!retries.has(group)) retries.set(group, null);
    }
    for (const { group, retriesMax } of groups) retries.set(group, retriesMax);
  }
  return [...retries]
    .filter(([group]) => !SYSTEM_GROUPS.test(group))
    .map(([group, max]) => ({
      group,
      maxAttempts: max === null || max < 0 ? ATTEMPTS_DEFAULT : Math.min(max + 1, ATTEMPTS_MAX),
    }))
    .sort((a, b) => (a.group < b.group ? -1 : 1));
}

function typesOf({ messageType }: SourceTopic): readonly number[] {
  const name = messageType?.toLowerCase() ?? '';
  const found = Object.entries(MESSAGE_TYPES).find(([type]) => type === name);
  return [found?.[1] ?? ANY_TYPE];
}
