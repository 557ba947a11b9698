/**
 * The rules for which messages a consumer group still needs, and which topics keep them. The leader plans retention by these rules, and `apply`
 * checks each removal by them again: a reset or a new consumer group may lie between the plan and its command.
 *
 * A message is needed until every consumer group of its topic has finished it. From feature level 7 on, so must
 * every member of a group that broadcasts. Without any group, it is needed until one comes or, as a dead letter, until it is
 * replayed. The deletion of a group gives up what was stored until then.
 *
 * A topic for which an operator has chosen it keeps all that. From feature level 7 on, so does every other topic, unless
 * the operator has refused it; but such a topic waits for no first group, and its own limits of age apply.
 */
import { QueueOffset } from '../../../../base/units.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import type { LossCause } from '../../../../protocol/requests/account.ts';
import {
  deadLetterTopicOf,
  groupOfRetryTopic,
  topicOfLiteHome,
} from '../../../../protocol/reserved-topics.ts';
import { subscribedTopics } from '../../tables/consumers/subscriber-table.ts';
import { groupsOfTopic } from '../../tables/consumers/topic-groups.ts';
import type { QueueIds } from '../../tables/messages/consume-queues.ts';
import type { Tables } from '../../tables/tables.ts';
import type { Topic } from '../../tables/topics/topic-table.ts';
import { firstUnreplayed } from '../dead-letters/first-unreplayed.ts';
import { replays } from '../dead-letters/replay-table.ts';
import { type Broadcaster, broadcastersOf, firstOwedTo } from './broadcasters.ts';
import { deadOriginals, keepingTopics, letsExpire } from './tables.ts';

/** A consumer group; null stands for the first reader of a topic that has none. */
export type Reader = string | null;

const NOTHING = Number.POSITIVE_INFINITY;
const EVERY_QUEUE: QueueIds = { from: 0, to: Number.POSITIVE_INFINITY };

/** Remembers who writes and reads dead letters, so make a new one for each pass. */
export class Needs {
  readonly #tables: Tables;
  /** If false, no topic keeps anything. */
  readonly keepsAny: boolean;
  readonly #isAnyChosen: boolean;
  readonly #keepsByDefault: boolean;
  readonly #cause: LossCause;
  #writers: Map<string, string[]> | null = null;
  /** By the number of a dead-letter topic. */
  readonly #firstUnread = new Map<number, number>();
  /** By consumer group and topic. */
  readonly #members = new Map<string, readonly Broadcaster[]>();

  /** @param cause why messages are to be removed */
  constructor(tables: Tables, cause: LossCause = 'age') {
    const [row] = tables.of(keepingTopics).rows({}, { topicNumber: 1 });
    this.#tables = tables;
    this.#cause = cause;
    this.#isAnyChosen = row !== undefined;
    this.#keepsByDefault = tables.admin.featureLevel >= LEVEL_OF.keepOwed && cause !== 'topicAge';
    this.keepsAny = this.#isAnyChosen || this.#keepsByDefault;
  }

  /**
   * Whether the topic keeps unconsumed messages: for its own readers, or because it has lite topics, retries or dead
   * letters of a topic that does.
   */
  keeps(topic: string): boolean {
    if (this.#keepsByDefault && this.#keepsOwed(topic)) return true;
    if (!this.#isAnyChosen) return false;
    return this.#isSet(topic) || this.#ownersOf(topic).some((group) => this.#readsKept(group));
  }

  /** The consumer groups whose dead letters go to the topic. */
  writersOf(topic: string): readonly string[] {
    if (this.#writers === null) {
      this.#writers = new Map();
      for (const config of this.#tables.groups.all()) {
        const groups = this.#writers.get(deadLetterTopicOf(config)) ?? [];
        groups.push(config.group);
        this.#writers.set(deadLetterTopicOf(config), groups);
      }
    }
    return this.#writers.get(topic) ?? [];
  }

  readersOf(topic: Topic): readonly Reader[] {
    const { groups } = this.#tables;
    const names = groupsOfTopic(this.#tables, topic);
    const retrying = groupOfRetryTopic(topic.config.topic);
    if (retrying !== null) names.add(retrying);
    const existing = [...names].filter((group) => groups.get(group) !== null);
    // Nobody else will read the retries of a deleted group.
    if (existing.length === 0) return retrying === null ? [null] : [];
    const countsAll = this.#tables.admin.featureLevel >= LEVEL_OF.keepOwed;
    return existing.filter((group) => countsAll || this.isReader(group, topic));
  }

  /** Whether a group of the topic is a reader with an offset of its own. */
  isReader(group: string, { config: { topic } }: Topic): boolean {
    const tables = this.#tables;
    return tables.groups.get(group) !== null && !tables.subscribers.isBroadcasting(group, topic);
  }

  /** The first message of the queue that the reader has not finished; the queue's end if there is none. */
  firstOf(group: Reader, topicNumber: number, queueId: number): QueueOffset {
    const { consumerOffsets, queues, topics } = this.#tables;
    const { min } = queues.range(topicNumber, queueId);
    const name = topics.byNumber(topicNumber)?.config.topic ?? '';
    if (group !== null && this.#tables.subscribers.isBroadcasting(group, name))
      return firstOwedTo(this.#tables, this.#membersOf(group, name), { topicNumber, queueId });
    if (group !== null) {
      const { consumerOffset } = consumerOffsets.progress({ group, topicNumber, queueId }, min);
      return queues.messageFrom(topicNumber, queueId, consumerOffset);
    }
    const from = firstUnreplayed(this.#tables, topicNumber, queueId);
    const { abandonedBefore = 0 } = this.#rowOf(topicOfLiteHome(name) ?? name) ?? {};
    if (abandonedBefore === 0) return from;
    return QueueOffset(Math.max(from, queues.firstFrom(topicNumber, queueId, abandonedBefore)));
  }

  /** Whether the dead letter at the offset is kept, and has not been replayed. */
  isUnread(topicNumber: number, queueOffset: number): boolean {
    const letter = { topicNumber, queueId: 0, queueOffset };
    return (
      queueOffset >= this.#firstUnreadLetter(topicNumber) &&
      this.#tables.queues.unit(topicNumber, 0, QueueOffset(queueOffset)) !== null &&
      this.#tables.of(replays).get(letter) === null
    );
  }

  /**
   * Physical offsets of the messages that the topic keeps. The lowest is among them if it lies before `beforeOffset`. Yields after each
   * lookup, even if only infinity, so that the caller can pause. Of a queue with carried messages, all count as kept.
   */
  *keptOffsetsIn(topic: Topic, beforeOffset: number, ids = EVERY_QUEUE): Generator<number> {
    const { queues } = this.#tables;
    if (!this.keepsAny) return;
    let readers: readonly Reader[] | null = null;
    let isKeeping = false;
    let hasOriginals: boolean | null = null;
    for (let queueId = ids.from; queueId < Math.min(ids.to, topic.config.queueCount); queueId++) {
      const carried = queues.carried.of(topic.number, queueId);
      if (carried === null && !queues.dense.hasBefore(topic.number, queueId, beforeOffset))
        continue;
      isKeeping ||= this.keeps(topic.config.topic);
      if (!isKeeping) return;
      if (carried !== null && this.#cause !== 'topicAge') {
        const { min } = queues.dense.range(topic.number, queueId);
        const first = queues.unit(topic.number, queueId, min)?.physicalOffset ?? NOTHING;
        yield carried.units.reduce((lowest, unit) => Math.min(lowest, unit.copyOffset), first);
        continue;
      }
      const isFinished = this.#isFinishedByAll(topic, queueId, beforeOffset);
      if (!isFinished) readers ??= this.readersOf(topic);
      for (const reader of isFinished ? [] : (readers ?? [])) {
        const first = this.firstOf(reader, topic.number, queueId);
        yield queues.unit(topic.number, queueId, first)?.physicalOffset ?? NOTHING;
      }
      hasOriginals ??= this.#hasOriginals(topic.number);
      yield hasOriginals ? this.#firstOriginal(topic.number, queueId, beforeOffset) : NOTHING;
    }
  }

  /** Whether the topic keeps a message that lies before the offset. */
  isKeptBefore(topic: Topic, beforeOffset: number, ids = EVERY_QUEUE): boolean {
    for (const offset of this.keptOffsetsIn(topic, beforeOffset, ids)) {
      if (offset < beforeOffset) return true;
    }
    return false;
  }

  /**
   * Whether the floors prove that all groups have finished, so that none need be asked. Floors say nothing about future
   * readers, or broadcasting ones.
   */
  #isFinishedByAll({ config, number }: Topic, queueId: number, beforeOffset: number): boolean {
    const { floors, groupAccounts, groups, queues, subscribers } = this.#tables;
    const floor = queues.messageFrom(number, queueId, floors.finishedBefore(number, queueId));
    if (floor <= queues.range(number, queueId).min) return false;
    if ((queues.unit(number, queueId, floor)?.physicalOffset ?? NOTHING) < beforeOffset)
      return false;
    if (
      this.#tables.admin.featureLevel >= LEVEL_OF.keepOwed &&
      subscribers.hasBroadcasting(config.topic)
    )
      return false;
    for (const group of groupAccounts.namesOf(number)) if (groups.get(group) !== null) return true;
    return false;
  }

  #membersOf(group: string, topic: string): readonly Broadcaster[] {
    const key = `${group} ${topic}`;
    const members = this.#members.get(key) ?? broadcastersOf(this.#tables, group, topic);
    this.#members.set(key, members);
    return members;
  }

  #hasOriginals(topicNumber: number): boolean {
    const [row] = this.#tables.of(deadOriginals).rows({ topicNumber });
    return row !== undefined;
  }

  /** Letters after the first unread one of their topic count as unread. */
  #firstOriginal(topicNumber: number, queueId: number, beforeOffset: number): number {
    const { queues } = this.#tables;
    const queue = { topicNumber, queueId };
    const { min } = queues.range(topicNumber, queueId);
    const from = { ...queue, queueOffset: min, letterTopicNumber: 0 };
    for (const row of this.#tables.of(deadOriginals).rows(queue, from)) {
      const unit = queues.unit(topicNumber, queueId, QueueOffset(row.queueOffset));
      if (unit === null || unit.physicalOffset >= beforeOffset) break;
      const { letterOffset, letterTopicNumber: number } = row;
      if (letterOffset >= this.#firstUnreadLetter(number)) return unit.physicalOffset;
    }
    return NOTHING;
  }

  #firstUnreadLetter(topicNumber: number): number {
    const known = this.#firstUnread.get(topicNumber);
    if (known !== undefined) return known;
    const topic = this.#tables.topics.byNumber(topicNumber);
    const readers = topic !== null && this.keeps(topic.config.topic) ? this.readersOf(topic) : [];
    const firsts = readers.map((reader) => this.firstOf(reader, topicNumber, 0));
    const first = firsts.reduce<number>((lowest, each) => Math.min(lowest, each), NOTHING);
    this.#firstUnread.set(topicNumber, first);
    return first;
  }

  #keepsOwed(topic: string): boolean {
    if (letsExpire(this.#tables, topic)) return false;
    if (groupOfRetryTopic(topic) === null && this.#hasGroup(topic)) return true;
    return this.#ownersOf(topic).some((group) => {
      if (this.#tables.groups.get(group) === null) return false;
      const read = topicsReadBy(this.#tables, group).filter((each) => !groupOfRetryTopic(each));
      return read.length === 0 || read.some((each) => !letsExpire(this.#tables, each));
    });
  }

  #hasGroup(topic: string): boolean {
    const { groupAccounts, groups, subscribers, topics } = this.#tables;
    for (const group of groupAccounts.namesOf(topics.get(topic)?.number ?? 0))
      if (groups.get(group) !== null) return true;
    return subscribers.groupsOf(topic).length > 0;
  }

  /** The consumer groups whose retries or dead letters the topic has. */
  #ownersOf(topic: string): readonly string[] {
    const retrying = groupOfRetryTopic(topic);
    return retrying === null ? this.writersOf(topic) : [retrying];
  }

  #rowOf(topic: string) {
    const topicNumber = this.#tables.topics.get(topic)?.number;
    return topicNumber === undefined ? null : this.#tables.of(keepingTopics).get({ topicNumber });
  }

  #isSet(topic: string): boolean {
    return this.#rowOf(topicOfLiteHome(topic) ?? topic) !== null;
  }

  #readsKept(group: string): boolean {
    return topicsReadBy(this.#tables, group).some((topic) => this.#isSet(topic));
  }
}

/** Whether retention must leave the log before the offset alone. */
export function isAnyKeptBefore(tables: Tables, beforeOffset: number, cause: LossCause): boolean {
  // What a disaster has destroyed cannot be kept.
  if (cause === 'disaster' && tables.admin.featureLevel >= LEVEL_OF.keepOwed) return false;
  const needs = new Needs(tables);
  return (
    needs.keepsAny && tables.topics.all().some((each) => needs.isKeptBefore(each, beforeOffset))
  );
}

/** Called when a consumer group is deleted, before its offsets and subscriptions are removed. */
export function abandonTopicsOf(tables: Tables, group: string, abandonedBefore: number): void {
  if (!new Needs(tables).keepsAny) return;
  for (const topic of topicsReadBy(tables, group)) abandonTopic(tables, topic, abandonedBefore);
}

export function abandonTopic(tables: Tables, topic: string, abandonedBefore: number): void {
  const table = tables.of(keepingTopics);
  const topicNumber = tables.topics.get(topicOfLiteHome(topic) ?? topic)?.number;
  if (topicNumber !== undefined && table.get({ topicNumber }) !== null)
    table.put({ topicNumber, abandonedBefore });
}

/** The result may name a topic twice. */
function topicsReadBy(tables: Tables, group: string): readonly string[] {
  const { consumerOffsets, topics } = tables;
  const subscribed = [...tables.of(subscribedTopics).rows({ group })];
  const read = consumerOffsets.topicNumbersOf(group).flatMap((each) => topics.byNumber(each) ?? []);
  return [...subscribed, ...read.map(({ config }) => config)].map(({ topic }) => topic);
}
