/** Finds out where each consumer group runs, and has its offsets at RocketMQ set. */
import { mapBounded } from '../../base/map-bounded.ts';
import { SourceError } from '../../client/rocketmq/classic-connection.ts';
import { ConsumerCensus } from '../../client/rocketmq/consumers.ts';
import { type GroupSurvey, partsByTopic, type QueuePart } from '../../client/stored-queues.ts';
import type { ExportRow } from '../../protocol/requests/exports.ts';
import { isSystemGroup, type PlannedQueue } from '../import/plan.ts';
import { AddressedCopies } from './addressed-copies.ts';
import type { GroupState } from './advice.ts';
import { createGroups, groupsHere, surveyThere, type ThereSurvey } from './destinations.ts';
import { QUEUES_AT_ONCE_MAX, type World } from './export-context.ts';
import { isRewound, Offsets, type Reader } from './offsets.ts';
import { groupRow, progressOf } from './progress.ts';
import { offsetOn, SharedQueue } from './shared-queue.ts';

interface Standing extends Pick<GroupState, 'group' | 'hereCount' | 'thereCount'> {
  isSet: boolean;
  /** Messages that the group has been given here, and that lie at or after its offsets at RocketMQ. */
  givenCount: number;
  /** Messages that the group has been given here and has not finished. */
  openCount: number;
  /** Messages, from the first unfinished ones on, that the group has been given here and has passed at RocketMQ. */
  passedCount: number;
}

type Standings = ReadonlyMap<string, Standing>;

export class GroupMover {
  readonly #world: World;
  readonly #offsets: Offsets;
  readonly #addressed: AddressedCopies;
  readonly #census: ConsumerCensus;

  constructor(world: World) {
    this.#world = world;
    this.#offsets = new Offsets(world);
    this.#addressed = new AddressedCopies(world.here);
    this.#census = new ConsumerCensus(world.there, world.clock);
  }

  /** @param workMs after this long each queue only finishes its page. @throws BrokerError, SourceError */
  async move(workMs: number, isExported: (topic: string) => boolean) {
    const { here, clock } = this.#world;
    // The members are read before the offsets, so that the offsets of a stopped group are final.
    const standings = await this.#standings();
    const surveys = await here.surveyAll();
    const there = await surveyThere(this.#world);
    await createGroups(this.#world, there, surveys);
    const topics = [...partsByTopic(surveys)].flatMap(([topic, parts]) => {
      const queues = there.topics.get(topic)?.queues ?? [];
      requireBrokers(there, parts);
      const shared = queues.map((queue) => this.#shared(surveys, parts, there, queue));
      return isExported(topic) ? { parts, queues: shared } : [];
    });
    const parts = topics.flatMap((each) => each.parts);
    const queues = topics.flatMap((each) => each.queues);
    await mapBounded(queues, QUEUES_AT_ONCE_MAX, (each) => this.#rewind(each, standings));
    await this.#savePositions(parts, standings);
    this.#offsets.beginPass();
    const untilMs = clock.monotonicMs() + workMs;
    await mapBounded(queues, QUEUES_AT_ONCE_MAX, (each) => this.#advance(each, standings, untilMs));
    for (const part of parts) settle(part, standings);
    const searchUntilMs = clock.monotonicMs() + workMs;
    const isTimeOver = () => clock.monotonicMs() >= searchUntilMs;
    const { unfinished, undecided } = await this.#addressed.find(surveys, isExported, isTimeOver);
    for (const [group, standing] of standings) standing.isSet &&= !undecided.has(group);
    const groups = [...standings].map(([group, each]) =>
      stateOf(each, [...(unfinished.get(group) ?? [])]),
    );
    return { groups, surveys, there };
  }

  async #standings(): Promise<Standings> {
    const { here } = this.#world;
    const [names, there] = [await here.brokerGroups(), await surveyThere(this.#world)];
    const consumers = await this.#census.take(there.brokers, there.groups);
    const groups = (await groupsHere(here)).filter(({ group }) => !isSystemGroup(group));
    const all = await mapBounded(groups, QUEUES_AT_ONCE_MAX, async ({ group }) => {
      const thereCount = consumers.get(group)?.length ?? 0;
      const hereCount = await this.#memberCount(names, group);
      return {
        group,
        hereCount,
        thereCount,
        isSet: true,
        givenCount: 0,
        openCount: 0,
        passedCount: 0,
      };
    });
    return new Map(all.map((standing) => [standing.group, standing]));
  }

  async #memberCount(brokerGroups: readonly string[], group: string): Promise<number | null> {
    const clients = new Set<string>();
    let isWhole = true;
    for (const name of brokerGroups) {
      const details = await this.#world.here.ask(name, { kind: 'groupDetails', group });
      for (const each of details.members) if (each.isConnected) clients.add(each.clientId);
      isWhole &&= details.silentNodes.length === 0;
    }
    return isWhole || clients.size > 0 ? clients.size : null;
  }

  #shared(
    surveys: readonly GroupSurvey[],
    parts: readonly QueuePart[],
    there: ThereSurvey,
    queue: PlannedQueue,
  ): ReadQueue {
    const { broker, topic, queueId } = queue;
    const table = there.brokers.find((each) => each.broker === broker)?.offsets;
    const groups = new Set(parts.flatMap((part) => part.queue.groups.map(({ group }) => group)));
    const offsets = [...groups].map((group) => {
      const offset = table?.get(`${topic}@${group}`)?.get(queueId) ?? -1;
      return [group, offset < 0 ? null : offset] as const;
    });
    return {
      shared: new SharedQueue(this.#world, surveys, parts, queue),
      offsets: new Map(offsets),
    };
  }

  async #rewind({ shared, offsets }: ReadQueue, standings: Standings): Promise<void> {
    for (const [group, offset] of offsets) {
      if (offset === null || !isStopped(standings.get(group))) continue;
      if (shared.linked.some((part) => isRewound(part, group)))
        offsets.set(group, await this.#offsets.rewind(shared, group, offset));
    }
  }

  /** Runs after offsets have gone back and before they go forward, so that a kill leaves no move back unnoticed. */
  async #savePositions(parts: readonly QueuePart[], standings: Standings): Promise<void> {
    const rows = new Map<GroupSurvey, ExportRow[]>();
    for (const part of parts) {
      const own = rows.get(part.at) ?? [];
      rows.set(part.at, own);
      for (const { group, first, exportedFirst } of part.queue.groups) {
        const passed = Math.max(first, offsetOn('exportedFirst', part, group));
        const position = isStopped(standings.get(group)) ? first : passed;
        if (position !== exportedFirst) own.push(groupRow(part, group, position));
      }
    }
    for (const [at, own] of rows) await this.#world.run.save(at, own);
  }

  async #advance({ shared, offsets }: ReadQueue, standings: Standings, untilMs: number) {
    const readers = [...offsets].flatMap(([group, offset]): readonly Reader[] => {
      const standing = standings.get(group);
      // A group that consumes at RocketMQ owns its offsets there.
      return standing?.thereCount === 0 ? [{ group, offset, isStopped: isStopped(standing) }] : [];
    });
    for (const [group, outcome] of await this.#offsets.advance(shared, readers, untilMs)) {
      const standing = standings.get(group);
      if (standing === undefined) continue;
      standing.isSet &&= outcome.isSet;
      standing.givenCount += outcome.givenCount;
      standing.passedCount -= outcome.unsettledCount;
    }
  }
}

interface ReadQueue {
  readonly shared: SharedQueue;
  /** The offsets at RocketMQ of the groups that consume the queue's topic here; null if a group has none. */
  readonly offsets: Map<string, number | null>;
}

function isStopped(standing: Standing | undefined): boolean {
  return standing?.hereCount === 0 && standing.thereCount === 0;
}

/** The name servers omit a broker that is down, and no offset could be set for its messages. @throws SourceError */
function requireBrokers({ brokers }: ThereSurvey, parts: readonly QueuePart[]): void {
  for (const part of parts) {
    const name = progressOf(part)?.to.broker;
    if (name !== undefined && brokers.every(({ broker }) => broker !== name))
      throw new SourceError(
        `the name servers do not know ${name}, to which ${part.topic.topic} is exported`,
      );
  }
}

/** Finished messages that are not exported yet would be redelivered. */
function settle(part: QueuePart, standings: Standings): void {
  const { exported, groups } = part.queue;
  for (const { group, first, next, openCount } of groups) {
    const standing = standings.get(group);
    if (standing === undefined) continue;
    standing.isSet &&= exported !== null && exported.next >= next;
    standing.openCount += openCount;
    standing.passedCount += next - first;
  }
}

/** Redelivering an unfinished message is not a duplicate. Any skipped message may be unfinished, and is not redelivered. */
function stateOf(
  { givenCount, openCount, passedCount, ...state }: Standing,
  unfinishedTopics: readonly string[],
): GroupState {
  const dueCount = Math.max(0, openCount - Math.max(0, passedCount));
  return { ...state, unfinishedTopics, repeatedCount: Math.max(0, givenCount - dueCount) };
}
