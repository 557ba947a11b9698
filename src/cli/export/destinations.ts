/** Creates the topics and consumer groups that RocketMQ lacks, and gives each queue its destination there. */
import { mapBounded } from '../../base/map-bounded.ts';
import { SourceError } from '../../client/rocketmq/classic-connection.ts';
import { IMPORT_GROUP } from '../../client/rocketmq/refusals.ts';
import type { SourceQueue } from '../../client/rocketmq/source-cluster.ts';
import { createGroup, createTopic } from '../../client/rocketmq/writes.ts';
import {
  type GroupSurvey,
  partsByTopic,
  type QueuePart,
  type StoredQueues,
} from '../../client/stored-queues.ts';
import type { GroupDescription } from '../../protocol/broker-api.ts';
import { ANY_TYPE, messageTypeName } from '../../protocol/message/message-types.ts';
import { RESPONSE_CODE } from '../../protocol/remoting/codes.ts';
import type { ExportRow } from '../../protocol/requests/exports.ts';
import { isReservedKind } from '../../protocol/reserved-topics.ts';
import {
  isSystemGroup,
  type PlannedGroup,
  type PlannedTopic,
  placeQueues,
  planImport,
  type SourceBroker,
} from '../import/plan.ts';
import { survey } from '../import/source.ts';
import { QUEUES_AT_ONCE_MAX, type World } from './export-context.ts';
import { progressOf, queueRow } from './progress.ts';

/** RocketMQ as it was a moment ago. */
export interface ThereSurvey {
  readonly brokers: readonly SourceBroker[];
  /** By the name of the topic here. */
  readonly topics: ReadonlyMap<string, PlannedTopic>;
  readonly groups: readonly PlannedGroup[];
}

export async function surveyThere({ there }: Pick<World, 'there'>): Promise<ThereSurvey> {
  const brokers = await survey(there);
  const { topics, groups } = planImport(brokers, there.clusterNames, {
    only: [],
    without: [],
    beginning: 'earliest',
  });
  return { brokers, groups, topics: new Map(topics.map((planned) => [planned.topic, planned])) };
}

/** The consumer groups of all broker groups, by name. */
export async function groupsHere(here: StoredQueues): Promise<readonly GroupDescription[]> {
  const groups = new Map<string, GroupDescription>();
  for (const name of await here.brokerGroups())
    for (const each of (await here.ask(name, { kind: 'groupList' })).groups)
      groups.set(each.group, each);
  return [...groups.values()].sort((a, b) => (a.group < b.group ? -1 : 1));
}

/** A consumer needs its group on every broker. A group that a broker has keeps its settings. */
export async function createGroups(
  { here, there }: World,
  { brokers }: ThereSurvey,
  surveys: readonly GroupSurvey[],
): Promise<void> {
  const groups = await groupsHere(here);
  // Here every group gets the messages of a message group in order; at RocketMQ only a group with this setting does.
  const topics = surveys.flatMap((at) => at.topics.filter(({ hasOrder }) => hasOrder));
  const readers = topics.flatMap(({ queues }) => queues[0]?.groups ?? []);
  const ordered = new Set(readers.map(({ group }) => group));
  for (const { broker, groups: configs } of brokers) {
    const known = new Set(configs.map(({ group }) => group));
    // The export reads as this group, and not every broker creates a group by itself.
    const reader = { group: IMPORT_GROUP, retriesMax: 0, isOrdered: false, isPaused: false };
    if (!known.has(IMPORT_GROUP)) await createGroup(there.connection(broker), reader);
    for (const { group, maxAttempts, fifo, isPaused = false, retry } of groups) {
      if (known.has(group) || isSystemGroup(group)) continue;
      const isOrdered = fifo || ordered.has(group);
      const config = { group, retriesMax: maxAttempts - 1, isOrdered, isPaused, retry };
      await createGroup(there.connection(broker), config);
    }
  }
}

/** A new topic has as many queues as producers see here, so that a key keeps its queue. */
export async function createMissingTopic(
  { there }: World,
  { brokers }: ThereSurvey,
  parts: readonly QueuePart[],
): Promise<void> {
  const topic = parts[0]?.topic;
  if (topic === undefined) return;
  if (brokers.some((each) => each.topics.some((config) => config.topic === topic.topic))) return;
  const queueCount = Math.max(...parts.map(({ queue }) => queue.queueId)) + 1;
  const [type = ANY_TYPE, ...others] = topic.messageTypes;
  const name = type === ANY_TYPE || others.length > 0 ? 'mixed' : messageTypeName(type);
  const messageType = isReservedKind(topic.topic) ? null : name.toUpperCase();
  for (const [at, { broker }] of brokers.slice(0, queueCount).entries()) {
    const share = Math.ceil((queueCount - at) / brokers.length);
    const config = { topic: topic.topic, queueCount: share, messageType };
    await createTopic(there.connection(broker), config);
  }
}

/** `%RETRY%a_b` is also the topic for the retries of a group `a` that pops `b`. @throws SourceError */
export function requireOwnRetryTopic(
  there: ThereSurvey,
  topic: string,
  parts: readonly QueuePart[],
): void {
  if (!isReservedKind(topic) || parts.every(({ queue }) => queue.next === queue.min)) return;
  for (const { topic: place, retriesOf, queues } of there.topics.values()) {
    if (place === topic || queues.every((queue) => queue.topic !== topic)) continue;
    const remedy = `let its consumers finish their retries here, and add --without-topic ${topic}`;
    throw new SourceError(
      `${topic} has the retries of ${retriesOf} there`,
      RESPONSE_CODE.noPermission,
      remedy,
    );
  }
}

/**
 * Saves the destination of each queue that has none, before any of its messages is sent.
 *
 * @param parts the queue parts of one topic
 */
export async function beginQueues(
  { there, run }: World,
  planned: PlannedTopic,
  parts: readonly QueuePart[],
  beganAtMs: number,
): Promise<void> {
  const rows = new Map<GroupSurvey, ExportRow[]>();
  const unbegun = parts.filter(({ queue }) => queue.exported === null);
  await mapBounded(unbegun, QUEUES_AT_ONCE_MAX, async (part) => {
    const to = chooseQueue(planned, parts, part.queue.queueId);
    const end = await there.end({ ...to, topic: planned.topic });
    // A queue that is younger than the export is exported from its start, including messages that are gone already.
    const { createdAtMs, queues } = part.topic;
    const isYounger = createdAtMs > beganAtMs || queues.some(({ exported }) => exported !== null);
    const first = isYounger ? 0 : part.queue.min;
    const counts = { lostCount: 0, repeatedCount: 0 };
    const progress = { first, next: first, to, thereFirst: end, thereNext: end, ...counts };
    rows.set(part.at, [...(rows.get(part.at) ?? []), queueRow(part, progress)]);
  });
  for (const [at, own] of rows) await run.save(at, own);
}

/** Topics in which a producer at RocketMQ selects another queue for a key than the one with its exported messages. */
export function rekeyedTopics(
  surveys: readonly GroupSurvey[],
  there: ThereSurvey,
): readonly string[] {
  const rekeyed = [...partsByTopic(surveys)].filter(([topic, parts]) => {
    const planned = there.topics.get(topic);
    if (planned === undefined || isReservedKind(topic)) return false;
    const open = parts.filter((part) => !part.topic.isClosed);
    const seen = parts.some((part) => part.topic.isFixed) ? (parts[0]?.topic.queues ?? []) : open;
    const keeps = (part: QueuePart): boolean => {
      const [to, own] = [progressOf(part)?.to, planned.queues[part.queue.queueId]];
      return to === undefined || (to.broker === own?.broker && to.queueId === own.queueId);
    };
    return seen.length !== planned.queueCount || !parts.every(keeps);
  });
  return rekeyed.map(([topic]) => topic).sort();
}

/** The inverse of the import's mapping. Where RocketMQ has fewer queues, several of ours share one. */
function chooseQueue(
  planned: PlannedTopic,
  parts: readonly QueuePart[],
  queueId: number,
): Omit<SourceQueue, 'topic'> {
  // All spans of a fixed queue go to one queue.
  const siblings = parts.filter(({ queue }) => queue.queueId === queueId);
  const [begun] = siblings.flatMap((part) => progressOf(part) ?? []);
  if (begun !== undefined) return begun.to;
  const imports = parts.find(({ topic }) => topic.imports.length > 0)?.topic.imports ?? [];
  const queues = placeQueues(planned, imports).queues.filter(
    ({ topic, isSpare }) => topic === planned.topic && !isSpare,
  );
  const chosen =
    queues.find(({ toQueueId }) => toQueueId === queueId) ?? queues[queueId % queues.length];
  if (chosen === undefined)
    throw new SourceError(`no queue of ${planned.topic} at RocketMQ can be written to`);
  return { broker: chosen.broker, queueId: chosen.queueId };
}
