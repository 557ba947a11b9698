/**
 * Follows the queues of a RocketMQ cluster. How far each is lives in the log here, in the same entry as its messages, so
 * this process may die at any moment, and a second one beside it does no harm.
 *
 * Retries come last. RocketMQ keeps a copy of what a group could not consume; here the group gets the message itself again,
 * which must be here, and behind which the group must be for good. So the retries of a group follow when it has stopped
 * there.
 */

import { delay } from '../../client/delay.ts';
import type { MqClient } from '../../client/mq-client.ts';
import { SourceTrouble } from '../../client/rocketmq/classic-connection.ts';
import {
  PULL_WAIT_MS,
  type Pulled,
  type SourceCluster,
} from '../../client/rocketmq/source-cluster.ts';
import type { Clock } from '../../io/clock.ts';
import {
  type AnswerTo,
  BrokerError,
  type BrokerRequest,
  type ImportProgress,
} from '../../protocol/broker-api.ts';
import { ANY_TYPE } from '../../protocol/message/message-types.ts';
import type { GroupState, MigrationState } from './advice.ts';
import type { ImportPlan, PlannedQueue, PlannedTopic } from './plan.ts';

/** Between two tries when one of the clusters is away, and between two looks at what has to come first. */
const PAUSE_MS = 1_000;
/** Timeout of one request to mq-raft; long enough for an election. */
const TIMEOUT_MS = 20_000;
/** Answers of RocketMQ that are stored together: as many messages as one request here may have. */
const GATHERED_PULLS_MAX = 16;
const GATHERED_BYTES_MAX = 512 * 1024;
/** The 16 retries of RocketMQ take 4 h 46 min: their messages are younger, unless the group was behind. */
const RETRIES_MS = 5 * 3_600_000;

export interface ImporterOptions {
  readonly source: SourceCluster;
  readonly client: Pick<MqClient, 'askGroup' | 'groupChange' | 'topicList'>;
  /** That takes the messages. */
  readonly brokerGroup: string;
  readonly plan: ImportPlan;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Messages that are too large here stay there; otherwise the import ends at the first one. */
  readonly leavesOutLarge: boolean;
  /** Resolves when so many more messages may be taken over. */
  readonly pace: (count: number) => Promise<void>;
  readonly note: (text: string) => void;
}

interface Follower {
  readonly topic: string;
  readonly retriesOf: string | null;
  readonly queue: PlannedQueue;
  /** Offsets there. */
  next: number;
  end: number;
}

type Offsets = ReadonlyMap<string, ReadonlyMap<string, ReadonlyMap<number, number>>>;

export class Importer {
  copiedCount = 0;
  readonly #options: ImporterOptions;
  #followers: readonly Follower[] = [];
  #endsBefore = 0;
  /** Groups without consumers there, whose offsets are here. */
  #stopped: ReadonlySet<string> = new Set();
  /** What was said of each trouble last, so that it is said once. */
  readonly #troubles = new Map<string, string>();

  constructor(options: ImporterOptions) {
    this.#options = options;
  }

  /** Without retries, which their groups still get there. */
  get behindCount(): number {
    return behind(this.#followers.filter(({ retriesOf }) => retriesOf === null));
  }

  /** Makes topics and groups, and finds out where an earlier run has stopped. */
  async prepare(): Promise<void> {
    const { client, plan } = this.#options;
    for (const { group, maxAttempts } of plan.groups) {
      await client.groupChange({ group, maxAttempts, mayCreate: true }, { timeoutMs: TIMEOUT_MS });
    }
    const queueCounts = new Map(
      (await client.topicList({ timeoutMs: TIMEOUT_MS })).map((each) => [
        each.topic,
        each.queueCount,
      ]),
    );
    const followers: Follower[] = [];
    for (const topic of plan.topics) {
      await this.#makeTopic(topic, queueCounts.get(topic.topic) ?? 0);
      const known = await this.#ask({ kind: 'importProgress', topic: topic.topic });
      const begun = topic.queues.map((each) => this.#beginning(topic, each, known.progress));
      followers.push(...(await Promise.all(begun)));
    }
    this.#followers = followers;
    this.#endsBefore = sumOfEnds(followers);
  }

  /** What is there now. */
  async copyOnce(): Promise<void> {
    const [retries, others] = [this.#followers.filter(isRetry), this.#followers.filter(isNoRetry)];
    await Promise.all(others.map((each) => this.#follow(each, true)));
    await this.look();
    const due = retries.filter(({ retriesOf }) => this.#stopped.has(retriesOf ?? ''));
    await Promise.all(due.map((each) => this.#follow(each, true)));
  }

  /** Until it is interrupted. */
  async follow(): Promise<void> {
    await Promise.all(this.#followers.map((each) => this.#follow(each, false)));
  }

  /** Moves groups to where they are there, and says how far everything is. @throws SourceTrouble */
  async look(): Promise<MigrationState> {
    const { source, plan } = this.#options;
    const brokers = await source.findBrokers();
    const members = new Map<string, number>();
    // First the members: the offsets of a group that has stopped are its last ones.
    for (const { group } of plan.groups) {
      const counts = await Promise.all(brokers.map((each) => source.memberCount(each, group)));
      members.set(group, Math.max(0, ...counts));
    }
    const found = brokers.map(async (each) => [each, await source.offsets(each)] as const);
    const offsets = new Map(await Promise.all(found));
    const groups: GroupState[] = [];
    for (const { group } of plan.groups) {
      const memberCount = members.get(group) ?? 0;
      const moved = await this.#moveGroup(group, offsets);
      if (memberCount === 0) await this.#passRetries(group, offsets);
      const retries = this.#followers.filter(({ retriesOf }) => retriesOf === group);
      const missingCount = moved.missingCount + (memberCount === 0 ? behind(retries) : 0);
      groups.push({ group, memberCount, ...moved, missingCount });
    }
    this.#stopped = new Set(
      groups.filter(({ memberCount }) => memberCount === 0).map(({ group }) => group),
    );
    const delayed = await Promise.all(brokers.map((each) => source.delayedCount(each)));
    const ends = sumOfEnds(this.#followers);
    const arrivedCount = ends - this.#endsBefore;
    this.#endsBefore = ends;
    const delayedCount = delayed.reduce((sum, count) => sum + count, 0);
    return { behindCount: this.behindCount, arrivedCount, delayedCount, groups };
  }

  async #moveGroup(
    group: string,
    offsets: Offsets,
  ): Promise<Pick<GroupState, 'missingCount' | 'repeatedCount' | 'isAhead'>> {
    const moved = { missingCount: 0, repeatedCount: 0, isAhead: false };
    for (const { topic, queues: planned, retriesOf } of this.#options.plan.topics) {
      if (retriesOf !== null) continue;
      const queues = planned.flatMap((queue) => {
        const sourceOffset = offsetOf(offsets, queue, group);
        const { source, queueId: sourceQueueId } = queue;
        return sourceOffset === null ? [] : [{ source, sourceQueueId, sourceOffset }];
      });
      if (queues.length === 0) continue;
      const answer = await this.#ask({ kind: 'importOffsets', group, topic, queues });
      for (const each of answer.queues) {
        moved.missingCount += each.missingCount;
        moved.repeatedCount += each.repeatedCount;
        moved.isAhead ||= each.isAhead;
      }
    }
    return moved;
  }

  /** Those that the group has got there do not come here. */
  async #passRetries(group: string, offsets: Offsets): Promise<void> {
    if (this.#stopped.has(group)) return;
    for (const follower of this.#followers) {
      if (follower.retriesOf !== group) continue;
      const passed = offsetOf(offsets, follower.queue, group) ?? 0;
      if (passed > follower.next) follower.next = await this.#store(follower, passed, NOTHING);
    }
  }

  /** @param before its queues here; 0: it is new */
  async #makeTopic(
    { topic, queueCount, messageTypes }: PlannedTopic,
    before: number,
  ): Promise<void> {
    if (before >= queueCount) return;
    const chosen = before === 0 ? messageTypes : [];
    const change = { topic, queueCount, mayCreate: true, messageTypes: chosen };
    // RocketMQ's broker does not hold classic producers to the type. Below feature level 3 this cannot be stored.
    const isTyped = chosen.some((type) => type !== ANY_TYPE);
    try {
      await this.#ask({
        kind: 'topicChange',
        ...change,
        ...(isTyped && { isClassicExempt: true }),
      });
    } catch (error) {
      if (!(error instanceof BrokerError) || error.code !== 'unsupported') throw error;
      await this.#ask({ kind: 'topicChange', ...change });
    }
  }

  /** Notes where the import of the queue begins, before any message comes: groups are counted from there. */
  async #beginning(
    { topic, retriesOf }: PlannedTopic,
    queue: PlannedQueue,
    progress: readonly ImportProgress[],
  ): Promise<Follower> {
    const end = await this.#options.source.end(queue);
    const follower = { topic, retriesOf, queue, end, next: 0 };
    const known = progressOf(progress, queue);
    if (known !== null) return { ...follower, next: known.sourceNext };
    const from = await this.#firstOf(follower);
    const begun = { ...follower, next: from };
    return { ...begun, next: await this.#store(begun, from, NOTHING) };
  }

  async #firstOf({ queue, end, retriesOf }: Follower): Promise<number> {
    const { clock, source } = this.#options;
    if (queue.begins === 'latest') return end;
    const first = await source.first(queue);
    if (queue.begins === 'earliest') return first;
    const from = Math.max(first, queue.unconsumed);
    if (retriesOf !== null || from === first) return from;
    const recent = await source.atTime(queue, clock.wallMs() - RETRIES_MS);
    return Math.max(first, Math.min(from, recent));
  }

  async #follow(follower: Follower, isOnce: boolean): Promise<void> {
    const { clock, signal } = this.#options;
    while (!signal.aborted) {
      try {
        const isDue = follower.retriesOf === null || this.#stopped.has(follower.retriesOf);
        if (!isDue) await delay(clock, PAUSE_MS, signal);
        else if ((await this.#step(follower, isOnce)) && isOnce) return;
        this.#troubles.delete(follower.queue.broker);
      } catch (error) {
        if (signal.aborted) return;
        if (!isPassing(error)) throw error;
        this.#say(follower.queue.broker, error.message);
        await delay(clock, PAUSE_MS, signal);
        await this.#findBrokers();
      }
    }
  }

  /** @returns whether it has caught up */
  async #step(follower: Follower, isOnce: boolean): Promise<boolean> {
    const { pace, source, note } = this.#options;
    const { queue, next: before } = follower;
    const pulled = await source.pull(queue, before, isOnce ? 0 : PULL_WAIT_MS);
    const { records, next, min, end } = await this.#withMore(queue, pulled);
    follower.end = end;
    if (records.length > 0) {
      const count = partsOf(records).length;
      await pace(count);
      if (follower.retriesOf !== null) await this.#untilOriginalsAreHere();
      await this.#storeAll(follower, next, records);
      if (follower.next === next) this.copiedCount += count;
      return false;
    }
    const place = `${queue.topic}/${queue.queueId} of ${queue.broker}`;
    if (end < before) {
      note(`${place}: RocketMQ has lost messages that are here already; goes on at ${end}`);
      follower.next = await this.#store(follower, end, NOTHING);
    } else if (next > before) {
      const what = min > before ? 'has deleted' : 'cannot read';
      note(`${place}: RocketMQ ${what} messages before they came here; goes on at ${next}`);
      follower.next = await this.#store(follower, next, NOTHING);
    }
    return follower.next >= end;
  }

  /** A broker gives few messages at a time, and each request here waits for the disks of a majority. */
  async #withMore(queue: PlannedQueue, first: Pulled): Promise<Pulled> {
    const parts = [first.records];
    let [last, sizeBytes] = [first, first.records.length];
    while (last.records.length > 0 && last.next < last.end) {
      if (parts.length === GATHERED_PULLS_MAX || sizeBytes >= GATHERED_BYTES_MAX) break;
      const more = await this.#options.source.pull(queue, last.next, 0);
      if (more.records.length === 0) break;
      parts.push(more.records);
      sizeBytes += more.records.length;
      last = more;
    }
    return parts.length === 1 ? first : { ...last, records: Buffer.concat(parts) };
  }

  async #storeAll(follower: Follower, next: number, records: Uint8Array): Promise<void> {
    const { leavesOutLarge, note } = this.#options;
    try {
      follower.next = await this.#store(follower, next, records);
    } catch (error) {
      if (!isTooLarge(error)) throw error;
      const parts = partsOf(records);
      if (parts.length === 1) {
        if (!leavesOutLarge) throw error;
        note(`${error.message} It is left out.`);
        follower.next = await this.#store(follower, next, NOTHING);
        return;
      }
      // The others come, whatever becomes of that one.
      for (const [i, part] of parts.entries()) {
        await this.#storeAll(follower, next - parts.length + i + 1, part);
      }
    }
  }

  async #untilOriginalsAreHere(): Promise<void> {
    const { clock, signal, source } = this.#options;
    const others = this.#followers.filter(isNoRetry);
    const ends = await Promise.all(others.map(({ queue }) => source.end(queue)));
    while (others.some(({ next }, i) => next < (ends[i] ?? 0))) {
      await delay(clock, PAUSE_MS, signal);
    }
  }

  /** @returns the next offset there: another one than `sourceNext` when somebody else has gone on */
  async #store(
    { topic, queue, next: expected }: Follower,
    sourceNext: number,
    records: Uint8Array,
  ): Promise<number> {
    const { source, queueId: sourceQueueId, toQueueId: queueId } = queue;
    const place = { topic, queueId, source, sourceQueueId };
    const request = { kind: 'importMessages', ...place, expected, sourceNext, records } as const;
    const { progress } = await this.#ask(request);
    return progressOf(progress, queue)?.sourceNext ?? expected;
  }

  #ask<R extends BrokerRequest>(request: R): Promise<AnswerTo<R>> {
    const { brokerGroup, client, signal } = this.#options;
    return client.askGroup(brokerGroup, request, { timeoutMs: TIMEOUT_MS, signal });
  }

  async #findBrokers(): Promise<void> {
    try {
      await this.#options.source.findBrokers();
    } catch (error) {
      if (!(error instanceof SourceTrouble)) throw error;
      this.#say('name servers', error.message);
    }
  }

  #say(where: string, what: string): void {
    if (this.#troubles.get(where) === what) return;
    this.#troubles.set(where, what);
    this.#options.note(`${what}; trying again`);
  }
}

const NOTHING = new Uint8Array(0);
const isRetry = ({ retriesOf }: Follower): boolean => retriesOf !== null;
const isNoRetry = ({ retriesOf }: Follower): boolean => retriesOf === null;

const sumOfEnds = (followers: readonly Follower[]): number =>
  followers.reduce((sum, { end }) => sum + end, 0);

const behind = (followers: readonly Follower[]): number =>
  followers.reduce((sum, { next, end }) => sum + Math.max(0, end - next), 0);

/** Where a group goes on there; null: it does not consume the topic. */
function offsetOf(
  offsets: Offsets,
  { broker, topic, queueId }: PlannedQueue,
  group: string,
): number | null {
  const queues = offsets.get(broker)?.get(`${topic}@${group}`);
  return queues === undefined ? null : Math.max(0, queues.get(queueId) ?? 0);
}

function progressOf(
  progress: readonly ImportProgress[],
  { source, queueId }: PlannedQueue,
): ImportProgress | null {
  return progress.find((each) => each.source === source && each.sourceQueueId === queueId) ?? null;
}

/** One for each message: it begins with its size. */
function partsOf(records: Uint8Array): readonly Uint8Array[] {
  const view = new DataView(records.buffer, records.byteOffset, records.length);
  const parts: Uint8Array[] = [];
  for (let at = 0; at < records.length; ) {
    const end = at + Math.max(1, view.getUint32(at));
    parts.push(records.subarray(at, end));
    at = end;
  }
  return parts;
}

function isTooLarge(error: unknown): error is BrokerError {
  return error instanceof BrokerError && error.code === 'bodyTooLarge';
}

/** RocketMQ is away, or the cluster here has no leader or no room, at the moment. */
export function isPassing(error: unknown): error is BrokerError | SourceTrouble {
  if (error instanceof SourceTrouble) return true;
  return error instanceof BrokerError && ['busy', 'timeout', 'diskFull'].includes(error.code);
}
