/** Copies to RocketMQ in rounds. Each begins with a survey of both sides, so whatever is new here is followed. */
import { mapBounded } from '../../base/map-bounded.ts';
import { GROUPS_AT_ONCE_MAX } from '../../client/limits.ts';
import { NoNodesKnown } from '../../client/node-directory.ts';
import { type GroupSurvey, partsByTopic, type QueuePart } from '../../client/stored-queues.ts';
import { BrokerError } from '../../protocol/broker-api.ts';
import { groupOfRetryTopic } from '../../protocol/reserved-topics.ts';
import { isPassing as isTransient } from '../import/copier.ts';
import type { ExportState } from './advice.ts';
import { Copier } from './copier.ts';
import { copyable, stretchesOf } from './copy-order.ts';
import {
  beginQueues,
  createGroups,
  createMissingTopic,
  rekeyedTopics,
  requireOwnRetryTopic,
  surveyThere,
} from './destinations.ts';
import { type ExportOptions, isChosen, QUEUES_AT_ONCE_MAX, type World } from './export-context.ts';
import { GroupMover } from './group-mover.ts';
import { progressOf, Run } from './progress.ts';
import { countsOf, waitingOf } from './tally.ts';

/** After this long a round only finishes its pages, so that a backlog does not hold up offsets and new topics. */
const ROUND_MS = 2_000;

/** A topic may be deleted, or its broker group fail over, after the survey. The next round sees that. */
export function isPassing(error: unknown): error is Error {
  if (error instanceof BrokerError && error.code === 'topicNotFound') return true;
  return error instanceof NoNodesKnown || isTransient(error);
}

export interface Round {
  /** Everything that the round's survey has shown is copied. */
  readonly isCaughtUp: boolean;
  /** Errors that kept the round from a broker or a queue. */
  readonly errors: readonly Error[];
}

export class Exporter {
  readonly #world: World;
  readonly #copier: Copier;
  readonly #mover: GroupMover;
  /** The highest rank in the last survey, by topic and queue id. */
  #ranks: ReadonlyMap<string, number> = new Map();
  /** Topics whose names RocketMQ uses for itself, and retry topics of deleted groups. */
  readonly #refused = new Set<string>();
  readonly #isExported = (topic: string): boolean =>
    isChosen(this.#world, topic) && !this.#refused.has(topic);
  #copiedBefore = 0;
  /** What `copiedCount` would be after all messages of the last survey; null: a broker group was silent. */
  #goalCount: number | null = null;

  /** Takes over from any earlier run. @throws BrokerError unless all broker groups answer */
  static async start(options: ExportOptions): Promise<Exporter> {
    await options.there.findBrokers();
    return new Exporter({ ...options, run: new Run(options.here, await options.here.surveyAll()) });
  }

  private constructor(world: World) {
    this.#world = world;
    this.#copier = new Copier(world);
    this.#mover = new GroupMover(world);
  }

  get copiedCount(): number {
    return this.#copier.copiedCount;
  }

  /** @returns null if the count is not known */
  get behindCount(): number | null {
    return this.#goalCount === null ? null : Math.max(0, this.#goalCount - this.copiedCount);
  }

  /** Runs one round. A broker that is down, on either side, holds up only the queues that need it. */
  async copy(): Promise<Round> {
    const errors: Error[] = [];
    const trying = async <T>(work: () => Promise<T>): Promise<T | null> => {
      try {
        return await work();
      } catch (error) {
        if (!isPassing(error)) throw error;
        errors.push(error);
        return null;
      }
    };
    let surveys = await this.#survey(trying);
    if (await trying(() => this.#begin(surveys, trying))) surveys = await this.#survey(trying);
    const isWhole = surveys.length === (await this.#world.here.brokerGroups()).length;
    const lanes = [...lanesOf(surveys, this.#isExported)];
    const { behindCount } = countsOf(surveys, this.#isExported);
    this.#goalCount = isWhole ? this.copiedCount + behindCount : null;
    if (isWhole) this.#copier.keepOnly(lanes.flatMap(([, parts]) => parts));
    // A silent broker group may have the older messages of a queue that has moved.
    const ranks = isWhole ? this.#ranks : null;
    this.#ranks = new Map(lanes.map(([key, parts]) => [key, stretchesOf(parts).at(-1)?.rank ?? 0]));
    const untilMs = this.#world.clock.monotonicMs() + ROUND_MS;
    const done = await mapBounded(lanes, QUEUES_AT_ONCE_MAX, ([key, parts]) =>
      trying(() => this.#copyLane(parts, Math.max(0, ranks?.get(key) ?? 0), untilMs)),
    );
    // The error may come from a broker that has a new master.
    if (errors.length > 0) await trying(() => this.#world.there.findBrokers());
    return { isCaughtUp: errors.length === 0 && done.every(Boolean), errors };
  }

  /** Sets the offsets of the consumer groups. @throws BrokerError, SourceError unless all brokers answer */
  async look(): Promise<ExportState> {
    const { groups, surveys, there } = await this.#mover.move(ROUND_MS, this.#isExported);
    const arrivedCount = this.copiedCount - this.#copiedBefore;
    this.#copiedBefore = this.copiedCount;
    const broadcasting = surveys.flatMap(({ topics }) => topics.flatMap((t) => t.broadcasting));
    return {
      ...countsOf(surveys, this.#isExported),
      copiedCount: this.copiedCount,
      arrivedCount,
      waiting: waitingOf(surveys, this.#isExported),
      groups,
      rekeyedTopics: rekeyedTopics(surveys, there),
      broadcasting: [...new Set(broadcasting)].sort(),
    };
  }

  async #survey(trying: Trying): Promise<readonly GroupSurvey[]> {
    const { here, run } = this.#world;
    const surveys = await mapBounded(await here.brokerGroups(), GROUPS_AT_ONCE_MAX, (name) =>
      trying(async () => {
        const survey = await here.survey(name);
        await run.claim(survey);
        return survey;
      }),
    );
    return surveys.filter((survey) => survey !== null);
  }

  /** Gives new queues their destination. @returns whether there were any */
  async #begin(surveys: readonly GroupSurvey[], trying: Trying): Promise<boolean> {
    const world = this.#world;
    const fresh = [...partsByTopic(surveys)].filter(([topic, parts]) => {
      // The group of a retry topic may be created again.
      if (parts.some(({ queue }) => queue.groups.length > 0) && groupOfRetryTopic(topic) !== null)
        this.#refused.delete(topic);
      return this.#isExported(topic) && parts.some(({ queue }) => queue.exported === null);
    });
    if (fresh.length === 0) return false;
    const before = await surveyThere(world);
    await createGroups(world, before, surveys);
    for (const [, parts] of fresh) await createMissingTopic(world, before, parts);
    const there = await surveyThere(world);
    const beganAtMs = Math.min(...surveys.map((at) => at.beganAtMs ?? Number.POSITIVE_INFINITY));
    for (const [topic, parts] of fresh) {
      const planned = there.topics.get(topic);
      requireOwnRetryTopic(there, topic, parts);
      if (planned === undefined) this.#refused.add(topic);
      else await trying(() => beginQueues(world, planned, parts, beganAtMs));
    }
    return true;
  }

  /** @returns whether the lane has caught up */
  async #copyLane(parts: readonly QueuePart[], rankMax: number, untilMs: number): Promise<boolean> {
    const progresses = new Map(parts.map((part) => [part, progressOf(part)]));
    const stretches = stretchesOf(parts);
    for (const { part, end } of copyable(stretches, rankMax)) {
      const saved = progresses.get(part) ?? null;
      if (saved === null) return false;
      const progress = await this.#copier.copy(part, saved, end, untilMs);
      progresses.set(part, progress);
      if (progress.next < end) return false;
    }
    return stretches.every(({ part, end }) => (progresses.get(part)?.next ?? 0) >= end);
  }
}

type Trying = <T>(work: () => Promise<T>) => Promise<T | null>;

/** Groups the parts by topic and queue id. A later topic of the same name has other keys. */
function lanesOf(
  surveys: readonly GroupSurvey[],
  isExported: (topic: string) => boolean,
): ReadonlyMap<string, readonly QueuePart[]> {
  const lanes = new Map<string, QueuePart[]>();
  for (const [topic, parts] of partsByTopic(surveys)) {
    if (!isExported(topic)) continue;
    const ids = new Set(parts.map((part) => `${part.at.brokerGroup} ${part.topic.topicNumber}`));
    const id = [topic, ...ids].join(' ');
    for (const part of parts) {
      const key = `${id} ${part.queue.queueId}`;
      lanes.set(key, [...(lanes.get(key) ?? []), part]);
    }
  }
  return lanes;
}
