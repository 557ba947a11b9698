/** The broker group that receives an import: its topics and consumer groups follow those of RocketMQ. */

import { mapBounded } from '../../base/map-bounded.ts';
import type { MqClient } from '../../client/mq-client.ts';
import { aboutTopics, deletedSince } from '../../client/with-ids.ts';
import type { AnswerTo, BrokerRequest, ImportProgress } from '../../protocol/broker-api.ts';
import { brokerError } from '../../protocol/failures/errors.ts';
import { decodeMessageRecords, messageIdOf } from '../../protocol/message/message-record.ts';
import { ANY_TYPE } from '../../protocol/message/message-types.ts';
import { sourcePlaceOf } from '../../protocol/message/migration-marks.ts';
import {
  IDENTIFIED_NAMES_MAX,
  type ItemId,
  type WithIds,
} from '../../protocol/requests/item-ids.ts';
import { CliError } from '../invocation/cli-error.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';
import {
  keepsKeys,
  MAY_READ,
  MAY_WRITE,
  type PlannedGroup,
  type PlannedQueue,
  type PlannedTopic,
  placeQueues,
  progressOf,
} from './plan.ts';

/** Timeout of one request to mq-raft; long enough for an election. */
const TIMEOUT_MS = 20_000;
/** Requests to mq-raft at once, for each kind of work. */
export const REQUESTS_AT_ONCE_MAX = 16;
/** Page size, in offsets, for reading the copies backwards. */
const COPIES_PAGE_COUNT = 256;

/** Distinguishes a RocketMQ message from a later one at the same offset. */
export interface Stamp {
  readonly offset: number;
  readonly storedAtMs: number;
  /** The saved progress has no id. */
  readonly messageId?: string | null;
}

export interface DestinationOptions {
  readonly client: Pick<MqClient, 'askGroup' | 'groupChange' | 'groupList'>;
  /** The broker group that receives the messages. */
  readonly brokerGroup: string;
  /** The cluster's further broker groups. */
  readonly otherGroups: readonly string[];
  readonly signal: AbortSignal;
  readonly note: (text: string) => void;
}

export interface PlacedTopic extends PlannedTopic, WithIds {
  readonly progress: readonly ImportProgress[];
  readonly keepsKeys: boolean;
}

/**
 * A restriction (read-only, paused) is carried over when the topic or group first comes here, and is lifted when
 * RocketMQ lifts it. A later restriction is not: operators fence RocketMQ that way once their applications have moved.
 */
export class Destination {
  readonly #options: DestinationOptions;
  /** The consumer groups as they were at RocketMQ at the last look. */
  readonly #groups = new Map<string, PlannedGroup>();
  readonly #readOnlyTopics = new Set<string>();
  /** Consumer groups that this run has found or left paused here. */
  readonly pausedGroups = new Set<string>();

  constructor(options: DestinationOptions) {
    this.#options = options;
  }

  ask<R extends BrokerRequest>(
    request: R,
    brokerGroup = this.#options.brokerGroup,
  ): Promise<AnswerTo<R>> {
    const { client, signal } = this.#options;
    return client.askGroup(brokerGroup, request, { timeoutMs: TIMEOUT_MS, signal });
  }

  /** @returns null if this cluster has never exported */
  async exportId(): Promise<string | null> {
    const request = { kind: 'exportSurvey', afterTopic: '', withoutTopics: true } as const;
    return (await this.ask(request)).run?.exportId ?? null;
  }

  /** The copies of a RocketMQ queue that are still here, newest first, in pages. */
  async *copiesOf(topic: string, from: PlannedQueue): AsyncGenerator<readonly Stamp[], void> {
    const found = await this.#survey(topic);
    const row = found && progressOf(found.imports, from);
    if (found === null || row === null) return;
    const { topicNumber, incarnation, queues } = found;
    const place = { topic, topicNumber, incarnation, queueId: row.queueId };
    const min = Math.max(row.first, queues[row.queueId]?.min ?? 0);
    for (let to: number = row.next; to > min; to -= COPIES_PAGE_COUNT) {
      const page: Stamp[] = [];
      for (let at = Math.max(min, to - COPIES_PAGE_COUNT); at < to;) {
        const { records, next } = await this.ask({ kind: 'queueRead', ...place, from: at, to });
        for (const copy of decodeMessageRecords(records)) {
          const mark = sourcePlaceOf(copy);
          if (mark?.source !== from.source || mark.sourceQueueId !== from.queueId) continue;
          const { sourceOffset: offset, sourceStoredAtMs: storedAtMs } = mark;
          page.push({ offset, storedAtMs, messageId: messageIdOf(copy) });
        }
        at = next;
      }
      yield page.reverse();
    }
  }

  /** A survey lists the topics in the order of their names. */
  async #survey(name: string) {
    for (let afterTopic = name.slice(0, -1); ;) {
      const request = { kind: 'exportSurvey', afterTopic, withoutTopics: false } as const;
      const { topics, hasMore, incarnation } = await this.ask(request);
      const found = topics.find(({ topic }) => topic === name);
      if (found !== undefined) return { ...found, incarnation };
      if (!hasMore) return null;
      afterTopic = topics.at(-1)?.topic ?? name;
    }
  }

  async followGroups(groups: readonly PlannedGroup[]): Promise<void> {
    const { client, note, signal } = this.#options;
    const changed = groups.filter(({ group, maxAttempts, isPaused }) => {
      const before = this.#groups.get(group);
      return before?.maxAttempts !== maxAttempts || before.isPaused !== isPaused;
    });
    if (changed.length === 0) return;
    const options = { timeoutMs: TIMEOUT_MS, signal };
    const existing = new Set((await client.groupList(options)).map(({ group }) => group));
    await mapBounded(changed, REQUESTS_AT_ONCE_MAX, async (planned) => {
      const { group, maxAttempts, isPaused } = planned;
      const pauses = isPaused && !existing.has(group);
      const resumes =
        !isPaused && this.#groups.get(group)?.isPaused === true && this.pausedGroups.has(group);
      const plain = { group, maxAttempts, mayCreate: true };
      const change = { ...plain, ...((pauses || resumes) && { isPaused }) };
      const answer = await client.groupChange(change, options);
      if (answer.group.isPaused === true) this.pausedGroups.add(group);
      else this.pausedGroups.delete(group);
      if (isPaused && answer.group.isPaused !== true)
        note(
          `${group} is paused at RocketMQ and not here; to pause it: mq-raft group pause ${group}`,
        );
      // Delays that an operator has set here stay.
      if (planned.delays !== undefined && answer.group.retry === null)
        await client.groupChange({ ...plain, ...planned.delays }, options);
      this.#groups.set(group, planned);
    });
  }

  /** Creates the topics or adds queues, and finds where an earlier run stopped. */
  async placeTopics(topics: readonly PlannedTopic[]): Promise<readonly PlacedTopic[]> {
    if (topics.length === 0) return [];
    const { topics: own } = await this.ask({ kind: 'topicList' });
    const here = new Map(own.map((each) => [each.topic, each]));
    const listed = await this.#idsOf(topics.flatMap(({ topic }) => (here.has(topic) ? topic : [])));
    const elsewhere = await this.#topicsElsewhere();
    const shaped = await mapBounded(topics, REQUESTS_AT_ONCE_MAX, async (planned) => {
      const { topic } = planned;
      const { queueCount = 0, permission = 0 } = here.get(topic) ?? {};
      const known = queueCount === 0 ? null : await this.ask({ kind: 'importProgress', topic });
      const progress = known?.progress ?? [];
      for (const [brokerGroup, others] of elsewhere)
        if (others.has(topic)) await this.#requireNotImportedIn(brokerGroup, planned, progress);
      const placed = placeQueues(planned, progress);
      await this.#shape(placed, queueCount, permission, progress.length === 0);
      const keyedCount = known?.orderedCount ?? Math.max(queueCount, placed.queueCount);
      const id = listed.get(topic) ?? (await this.#idsOf([topic])).get(topic);
      return { ...placed, ids: id && [id], progress, keepsKeys: keepsKeys(placed, keyedCount) };
    });
    const spread = await this.#openElsewhere();
    return shaped.map((each) => (spread.has(each.topic) ? { ...each, keepsKeys: false } : each));
  }

  /**
   * Progress is deleted with its topic, so the messages before a remembered position would be missing in the next one.
   * @throws BrokerError topicNotFound
   */
  async requireSameTopics(topics: readonly PlacedTopic[]): Promise<void> {
    const known = topics.flatMap(({ ids = [] }) => ids);
    const present = await this.#idsOf(known.map(({ name }) => name));
    const topic = deletedSince(known, [...present.values()])?.name;
    if (topic === undefined) return;
    throw brokerError(present.get(topic)?.localId ? 'topicReplaced' : 'noSuchTopic', { topic });
  }

  async #idsOf(topics: readonly string[]): Promise<ReadonlyMap<string, ItemId>> {
    const found = new Map<string, ItemId>();
    for (let at = 0; at < topics.length; at += IDENTIFIED_NAMES_MAX) {
      const question = aboutTopics(topics.slice(at, at + IDENTIFIED_NAMES_MAX));
      const { ids } = await this.ask(question);
      for (const id of ids) found.set(id.name, id);
    }
    return found;
  }

  /** The topics of each other broker group, by name. */
  #topicsElsewhere() {
    return mapBounded(this.#options.otherGroups, REQUESTS_AT_ONCE_MAX, async (brokerGroup) => {
      const { topics } = await this.ask({ kind: 'topicList' }, brokerGroup);
      return [brokerGroup, new Map(topics.map((each) => [each.topic, each]))] as const;
    });
  }

  /** Progress does not move with a topic, so a second broker group would begin again. @throws CliError */
  async #requireNotImportedIn(
    brokerGroup: string,
    { topic, queues }: PlannedTopic,
    own: readonly ImportProgress[],
  ): Promise<void> {
    const hasCopies = (rows: readonly ImportProgress[]) =>
      queues
        .flatMap((queue) => progressOf(rows, queue) ?? [])
        .some(({ first, next }) => next > first);
    // Retries and dead letters come with each topic of their consumer group, in whichever broker group.
    if (topic.startsWith('%') || hasCopies(own)) return;
    const { progress } = await this.ask({ kind: 'importProgress', topic }, brokerGroup);
    if (!hasCopies(progress)) return;
    throw new CliError({
      exit: CLI_EXIT.refused,
      what: `import: ${topic} was imported into ${brokerGroup}`,
      why: 'another broker group would store its messages again',
      todo: `use --broker-group ${brokerGroup}, or add --without-topic ${topic}`,
    });
  }

  /** The topics for which producers also see queues in other broker groups. */
  async #openElsewhere(): Promise<ReadonlySet<string>> {
    const open = (await this.#topicsElsewhere())
      .flatMap(([, topics]) => [...topics.values()])
      .filter((each) => !each.isClosed && !each.isFixed);
    return new Set(open.map(({ topic }) => topic));
  }

  /** @param before the topic's queue count here; 0 if it does not exist */
  async #shape(
    { topic, queueCount, messageTypes, isReadOnly }: PlannedTopic,
    before: number,
    permission: number,
    isFirstImport: boolean,
  ): Promise<void> {
    const isWritable = before === 0 || (permission & MAY_WRITE) !== 0;
    const closes = isReadOnly && isWritable && isFirstImport;
    const opens = !isReadOnly && this.#readOnlyTopics.has(topic);
    if (queueCount > before || closes || opens) {
      const chosen = before === 0 ? messageTypes : [];
      await this.ask({
        kind: 'topicChange',
        topic,
        mayCreate: true,
        messageTypes: chosen,
        ...(queueCount > before && { queueCount }),
        ...((closes || opens) && { permission: closes ? MAY_READ : MAY_READ | MAY_WRITE }),
        // Queues in other broker groups would change the queue that a producer selects for a key.
        ...(this.#options.otherGroups.length > 0 &&
          !topic.startsWith('%') && { isForThisGroup: true }),
        // RocketMQ does not enforce the topic type for classic producers.
        ...(chosen.some((type) => type !== ANY_TYPE) && { isClassicExempt: true }),
      });
    }
    if (isReadOnly && (closes || !isWritable)) this.#readOnlyTopics.add(topic);
    else this.#readOnlyTopics.delete(topic);
    if (isReadOnly && isWritable && !closes) {
      this.#options.note(
        `${topic} is read-only at RocketMQ and not here; to close it: mq-raft topic set ${topic} --permission read`,
      );
    }
  }
}
