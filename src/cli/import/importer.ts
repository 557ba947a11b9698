/**
 * Follows a RocketMQ cluster. Each look takes up what has appeared there, wakes the queues that have new messages,
 * carries the consumer offsets over, and finds the state of the migration.
 *
 * Retries are imported last, once the group's consumers at RocketMQ have stopped: until then those may still finish them.
 */
import { setMaxListeners } from 'node:events';
import { mapBounded } from '../../base/map-bounded.ts';
import { IN_FLIGHT_MAX, SourceError } from '../../client/rocketmq/classic-connection.ts';
import { delay } from '../../io/pause.ts';
import { plural } from '../output/text.ts';
import { type Behind, type GroupState, type MigrationState, namesText } from './advice.ts';
import { Copier, type CopierOptions, type Follower, isPassing } from './copier.ts';
import { Destination, type DestinationOptions, REQUESTS_AT_ONCE_MAX } from './destination.ts';
import { ImportedQueues } from './imported-queues.ts';
import type { PlannedGroup, PlannedQueue, Selection } from './plan.ts';
import { RETRY } from './retry-owners.ts';
import { type Presence, SourceActivity } from './source-activity.ts';

/** The pause between looks. A large cluster gets longer pauses, so that looking takes at most a third of the time. */
const PAUSE_MS = { min: 1_000, max: 5_000, perPollMs: 2 } as const;

export interface ImporterOptions extends CopierOptions, DestinationOptions {
  readonly selection: Selection;
}

export class Importer {
  readonly #options: ImporterOptions;
  readonly #ended = new AbortController();
  readonly #destination: Destination;
  readonly #copier: Copier;
  readonly #followers: ImportedQueues;
  readonly #outlook: SourceActivity;
  readonly #copying = new Map<Follower, Promise<void>>();
  /** Each queue's end at the last look. */
  readonly #ends = new WeakMap<Follower, number>();
  /** For each group that has stopped at RocketMQ, where the queues of its topics ended then. */
  readonly #stops = new Map<string, ReadonlyMap<Follower, number>>();
  /** Transient errors that were reported since the last look without errors. */
  readonly #errors = new Set<string>();
  #errorCount = 0;
  #last: MigrationState | null = null;

  constructor(given: ImporterOptions) {
    const options = { ...given, signal: AbortSignal.any([given.signal, this.#ended.signal]) };
    // Each request in flight listens to the signal, and their number is bounded.
    setMaxListeners(Number.POSITIVE_INFINITY, options.signal);
    this.#options = options;
    this.#destination = new Destination(options);
    this.#copier = new Copier(options, this.#destination);
    this.#followers = new ImportedQueues(options, this.#destination, this.#copier);
    this.#outlook = new SourceActivity(options.source, options.clock);
  }

  get copiedCount(): number {
    return this.#copier.copiedCount;
  }

  /**
   * The backlog between looks. It omits retries, which their groups still consume at RocketMQ.
   * Only a look that has found RocketMQ at rest confirms a backlog of 0.
   */
  get behind(): Behind {
    const last = this.#last;
    if (last === null || !last.isBehindKnown) return 'unknown';
    const count = behind(this.#followers.all.filter(isNoRetry));
    return count > 0 || last.behindCount + last.arrivedCount === 0 ? count : 'unconfirmed';
  }

  /** Copies the messages that exist now. */
  copyOnce(): Promise<MigrationState> {
    const goals = new WeakMap<Follower, number>();
    const isOwed = (follower: Follower): boolean => {
      if (!goals.has(follower)) goals.set(follower, follower.end);
      const { next, end } = follower;
      return next > end || next < Math.min(goals.get(follower) ?? 0, end);
    };
    return this.#run(async (state) => {
      const owed = this.#followers.all.filter((each) => this.#isDue(each) && isOwed(each));
      if (state !== null && owed.length === 0) return state;
      const errorCount = this.#errorCount;
      await Promise.all(owed.map((each) => this.#wake(each, () => isOwed(each), false)));
      if (state === null || this.#errorCount > errorCount) await this.#pause(0);
      return null;
    });
  }

  /** Copies until the run is interrupted or fails. @param show gets the state after each look */
  follow(show: (state: MigrationState) => void): Promise<never> {
    return this.#run<never>(async (state, lookMs) => {
      if (state !== null) show(state);
      for (const each of this.#followers.all) {
        // `#run` awaits this promise before it ends.
        if (each.next !== each.end) void this.#wake(each, () => this.#isDue(each), true);
      }
      await this.#pause(lookMs);
      return null;
    });
  }

  /** @param after gets null if the look has failed; a result ends the run */
  async #run<T>(
    after: (state: MigrationState | null, lookMs: number) => Promise<T | null>,
  ): Promise<T> {
    const { clock, signal } = this.#options;
    try {
      await this.#followers.refresh();
      for (;;) {
        const [startMs, errorCount] = [clock.monotonicMs(), this.#errorCount];
        this.#last = await this.#poll().catch((error: unknown) => this.#meet(error));
        signal.throwIfAborted();
        const result = await after(this.#last, clock.monotonicMs() - startMs);
        signal.throwIfAborted();
        if (result !== null) return result;
        if (this.#errorCount === errorCount) this.#errors.clear();
      }
    } finally {
      this.#ended.abort();
      this.#options.source.close();
      await Promise.all(this.#copying.values());
    }
  }

  #pause(lookMs: number): Promise<void> {
    const { clock, signal } = this.#options;
    const pauseMs = Math.max(PAUSE_MS.min, Math.min(PAUSE_MS.max, lookMs * PAUSE_MS.perPollMs));
    return delay(clock, pauseMs, signal);
  }

  /** Reports a transient error, and ends the run on any other. */
  #meet(error: unknown): null {
    if (this.#options.signal.aborted) return null;
    if (!isPassing(error)) this.#ended.abort(error);
    else if (!this.#errors.has(error.message)) {
      this.#errors.add(error.message);
      this.#options.note(`${error.message}; trying again`);
    }
    this.#errorCount++;
    return null;
  }

  /** Never rejects. After an error the queue waits for the next look. */
  #wake(follower: Follower, isWanted: () => boolean, waitsForMore: boolean): Promise<void> {
    const goesOn = (): boolean =>
      !this.#options.signal.aborted && this.#followers.has(follower) && isWanted();
    const copy = async (): Promise<void> => {
      do await this.#copier.catchUp(follower, goesOn);
      while (waitsForMore && goesOn() && (await this.#copier.awaitMore(follower)));
    };
    const running =
      this.#copying.get(follower) ??
      copy()
        .catch((error: unknown) => void this.#meet(error))
        .finally(() => this.#copying.delete(follower));
    this.#copying.set(follower, running);
    return running;
  }

  #isDue({ retriesOf }: Follower): boolean {
    if (retriesOf === null) return true;
    const ends = this.#stops.get(retriesOf);
    return (
      ends !== undefined &&
      [...ends].every(
        ([each, end]) => each.next >= Math.min(end, each.end) || !this.#followers.has(each),
      )
    );
  }

  /**
   * The order matters. A group that has no consumers has final offsets afterwards, and a message that has stopped
   * waiting is in a queue afterwards, perhaps of a new topic.
   */
  async #poll(): Promise<MigrationState> {
    const followers = this.#followers;
    const members = await this.#outlook.members(followers.brokers, followers.plan.groups);
    const outside = await this.#outlook.outside(followers.brokers);
    const brokerCount = followers.brokers.length;
    await followers.refresh();
    const { arrivedCount, unread } = await this.#readEnds();
    const unseen = [...followers.unseen, ...unread];
    const doubt = followers.brokers.length === brokerCount ? unseen[0] : 'a broker is new';
    const { groups: planned, omitted } = followers.plan;
    const concerned = planned.filter(
      ({ topics }) => topics.length === 0 || topics.some((topic) => !omitted.includes(topic)),
    );
    const groups = await mapBounded(concerned, REQUESTS_AT_ONCE_MAX, (group) =>
      this.#lookAtGroup(group, doubt ?? members),
    );
    const absent = followers.absentBrokers.map(
      (broker) => `what is left at ${broker}, which the name servers do not list`,
    );
    return {
      ...outside,
      behindCount: behind(followers.all.filter(isNoRetry)),
      isBehindKnown: unseen.length + absent.length === 0,
      arrivedCount,
      omittedTopics: omitted,
      rekeyedTopics: followers.rekeyedTopics,
      unknown: [
        ...(doubt === undefined || unseen.length > 0 ? unseen : [doubt]),
        ...absent,
        ...outside.unknown,
      ],
      groups,
    };
  }

  async #readEnds(): Promise<{ arrivedCount: number; unread: readonly string[] }> {
    const unread = new Map<string, string>();
    let arrivedCount = 0;
    await mapBounded(this.#followers.all, IN_FLIGHT_MAX, async (follower) => {
      const { broker } = follower.queue;
      if (unread.has(broker)) return;
      try {
        await this.#copier.confirm(follower);
        const nextBefore = follower.next;
        const end = await this.#options.source.end(follower.queue);
        // The copy may have advanced meanwhile. An end below its earlier position means that RocketMQ has lost messages.
        follower.end = end < nextBefore ? end : Math.max(end, follower.next);
        const before = this.#ends.get(follower) ?? (this.#last === null ? end : follower.first);
        if (isNoRetry(follower)) arrivedCount += Math.max(0, end - before);
        this.#ends.set(follower, end);
      } catch (error) {
        if (!(error instanceof SourceError) || error.remedy !== null) throw error;
        unread.set(broker, `the queues of ${broker} (${error.message})`);
      }
    });
    return { arrivedCount, unread: [...unread.values()] };
  }

  async #lookAtGroup(
    { group, topics }: PlannedGroup,
    members: ReadonlyMap<string, number> | string,
  ): Promise<GroupState> {
    const queues = topics.flatMap((topic) => this.#followers.of(topic));
    const retries = this.#followers.of(RETRY + group);
    const offsetSum = [...queues, ...retries].reduce(
      (sum, { queue }) => sum + (this.#offsetOf(group, queue) ?? 0),
      0,
    );
    const presence = this.#outlook.presenceOf(group, members, offsetSum);
    const moved = await this.#moveOffsets(group, topics);
    const lack = await this.#lackOf(group, topics, queues);
    const isStopped = await this.#noteStop(group, presence, queues);
    return {
      group,
      ...presence,
      ...moved,
      missingCount: moved.missingCount + (isStopped ? behind(retries) : 0),
      isPaused: this.#destination.pausedGroups.has(group),
      ...(lack !== null && { lack }),
    };
  }

  async #moveOffsets(
    group: string,
    topics: readonly string[],
  ): Promise<Pick<GroupState, 'missingCount' | 'repeatedCount' | 'isAhead'>> {
    const moved = { missingCount: 0, repeatedCount: 0, isAhead: false };
    for (const topic of topics) {
      const followers = this.#followers.of(topic);
      const queues = followers.map(({ queue }) => ({
        source: queue.source,
        sourceQueueId: queue.queueId,
        sourceOffset: this.#offsetOf(group, queue) ?? 0,
      }));
      if (queues.length === 0) continue;
      const offsets = { group, topic, ids: followers[0]?.ids, queues };
      const answer = await this.#destination.ask({ kind: 'importOffsets', ...offsets });
      for (const each of answer.queues) {
        moved.missingCount += each.missingCount;
        moved.repeatedCount += each.repeatedCount;
        moved.isAhead ||= each.isAhead;
      }
    }
    return moved;
  }

  /** A group that came or was reset after the import of a queue had begun can be further back than the import. */
  async #lackOf(
    group: string,
    topics: readonly string[],
    queues: readonly Follower[],
  ): Promise<string | null> {
    const { selection, source } = this.#options;
    const omitted = topics.filter((topic) => this.#followers.plan.omitted.includes(topic));
    if (omitted.length > 0) return `its topics ${namesText(omitted)}`;
    if (selection.beginning === 'latest') return null;
    let count = 0;
    for (const { queue, first } of queues) {
      const offset = this.#offsetOf(group, queue) ?? first;
      if (offset < first) count += Math.max(0, first - Math.max(offset, await source.first(queue)));
    }
    return count === 0 ? null : `${plural(count, 'older message')}: let it consume them there`;
  }

  /** @returns whether the group has stopped at RocketMQ; the import of its retries then continues after the consumed ones */
  async #noteStop(
    group: string,
    { memberCount, doubt }: Presence,
    queues: readonly Follower[],
  ): Promise<boolean> {
    const stop = this.#stops.get(group);
    if (memberCount > 0 || doubt !== undefined) {
      this.#stops.delete(group);
      return false;
    }
    for (const follower of this.#followers.of(RETRY + group)) {
      const passed = Math.min(this.#offsetOf(group, follower.queue) ?? 0, follower.end);
      if (passed > follower.next && !this.#copying.has(follower))
        await this.#copier.skipTo(follower, passed);
    }
    this.#stops.set(group, stop ?? new Map(queues.map((each) => [each, each.end])));
    return true;
  }

  /** The group's offset at RocketMQ, if it has one in the queue. */
  #offsetOf(group: string, { broker, topic, queueId }: PlannedQueue): number | null {
    const surveyed = this.#followers.brokers.find((each) => each.broker === broker);
    const offset = surveyed?.offsets.get(`${topic}@${group}`)?.get(queueId);
    return offset === undefined ? null : Math.max(0, offset);
  }
}

const isNoRetry = ({ retriesOf }: Follower): boolean => retriesOf === null;

const behind = (followers: readonly Follower[]): number =>
  followers.reduce((sum, { next, end }) => sum + Math.max(0, end - next), 0);
