/** Reads a RocketMQ cluster and this one, and compares every queue and the position of every group. It changes nothing. */
import { mapBounded } from '../../base/map-bounded.ts';
import { waitingAt } from '../../client/rocketmq/pending-counts.ts';
import { nameOf } from '../../client/rocketmq/queue-messages.ts';
import type { SourceCluster } from '../../client/rocketmq/source-cluster.ts';
import {
  type GroupSurvey,
  importedFrom,
  partsByTopic,
  type QueuePart,
  type StoredQueues,
} from '../../client/stored-queues.ts';
import type { Clock } from '../../io/clock.ts';
import { delay } from '../../io/pause.ts';
import { waitingTexts } from './advice.ts';
import {
  type ImportPlan,
  offsetRows,
  type PlannedQueue,
  type PlannedTopic,
  progressOf,
  type SourceBroker,
} from './plan.ts';
import { RETRY } from './retry-owners.ts';
import { survey } from './source.ts';
import { type Finding, QueueComparison, type QueueReport } from './verify-queue.ts';
import { foreignRetries } from './verify-retries.ts';

/** Each queue that is being compared holds a page from both sides in memory. */
const QUEUES_AT_ONCE_MAX = 8;
const TOPICS_AT_ONCE_MAX = 4;
/** Findings that are listed; all are counted. */
const FINDINGS_MAX = 1_000;
/** A running import is slightly behind. It gets this many pauses to reach the ends that RocketMQ had at the start. */
const GRACE_PAUSES_MAX = 5;
const GRACE_PAUSE_MS = 1_000;

export interface VerifierOptions {
  readonly source: SourceCluster;
  readonly here: StoredQueues;
  readonly planOf: (brokers: readonly SourceBroker[]) => ImportPlan;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/**
 * absent: the group has no position here, and may begin at the end. skips: it has passed messages here that it has
 * consumed nowhere. ahead: it has consumed more here. behind: it gets messages again. foreign: it gets retries of
 * another group.
 */
export type Standing = 'absent' | 'skips' | 'ahead' | 'behind' | 'foreign' | 'same';

export interface PositionReport {
  readonly group: string;
  readonly topic: string;
  readonly standing: Standing;
  /** The number of messages that the standing refers to. */
  readonly count: number;
}

/** A queue from which messages were imported, and that RocketMQ does not show. */
export interface UnseenQueue {
  readonly topic: string;
  readonly source: string;
  readonly queueId: number;
  /** false if the queue's broker answers, so its topic was deleted there. */
  readonly isBrokerAbsent: boolean;
}

export interface Verification {
  readonly startedAtMs: number;
  readonly brokerGroups: readonly { readonly brokerGroup: string; readonly clusterId: string }[];
  readonly queues: readonly (QueueReport & { readonly topic: string })[];
  readonly positions: readonly PositionReport[];
  /** What groups have yet to consume in RocketMQ's system topics. */
  readonly passedOver: readonly PositionReport[];
  readonly findings: readonly Finding[];
  readonly unseen: readonly UnseenQueue[];
  /** Topics that the operator has left out. */
  readonly omitted: readonly string[];
  /** Messages at RocketMQ that are in no queue yet, in words. */
  readonly waiting: readonly string[];
}

type Range = { readonly min: number; readonly end: number };

export class Verifier {
  readCount = 0;
  readonly #options: VerifierOptions;
  readonly #findings: Finding[] = [];

  constructor(options: VerifierOptions) {
    this.#options = options;
  }

  /** @throws SourceError, BrokerError unless every broker of both sides answers */
  async verify(): Promise<Verification> {
    const { source, planOf, clock } = this.#options;
    const startedAtMs = clock.wallMs();
    const before = await survey(source);
    // Waiting messages are read first, because a message that stops waiting is then found in its queue.
    const waiting = await this.#waiting(before);
    const ranges = await this.#ranges(planOf(before));
    const surveys = await this.#surveyWhenCaughtUp(ranges);
    // The offsets at RocketMQ are read last, or those of a running group would be older than its position here.
    const brokers = await survey(source);
    const plan = planOf(brokers);
    const parts = partsByTopic(surveys);
    const exportIds = surveys.flatMap(({ run }) => run?.exportId ?? []);
    const compare = async (planned: PlannedTopic) => {
      const own = parts.get(planned.topic) ?? [];
      const comparisons = planned.queues.map((queue) => {
        const range = ranges.get(keyOf(planned.topic, queue))?.range ?? { min: 0, end: 0 };
        const offsets = offsetsIn(brokers, plan, planned, queue);
        const { retriesOf } = planned;
        const facts = { queue, ...range, retriesOf, offsets, parts: own, exportIds };
        const comparison = new QueueComparison(source, facts, (each) => this.#note(each));
        return [keyOf(planned.topic, queue), comparison] as const;
      });
      const reports = await this.#compare(new Map(comparisons), own);
      const positions = await this.#positions(planned.topic, reports, own);
      return { queues: reports.map((each) => ({ ...each, topic: planned.topic })), positions };
    };
    // Retries come first in the report.
    const retries = plan.topics.filter(({ retriesOf }) => retriesOf !== null);
    const others = plan.topics.filter(({ retriesOf }) => retriesOf === null);
    const topics = [
      ...(await mapBounded(retries, TOPICS_AT_ONCE_MAX, compare)),
      ...(await mapBounded(others, TOPICS_AT_ONCE_MAX, compare)),
    ];
    const passedOver = await this.#passedOver(brokers, plan);
    const lostRetries = passedOver.filter(({ topic }) => topic.startsWith(RETRY));
    return {
      startedAtMs,
      brokerGroups: surveys.map(({ brokerGroup, history }) => ({
        brokerGroup,
        clusterId: history,
      })),
      queues: topics
        .flatMap(({ queues }) => queues)
        .sort((a, b) => Number(a.topic > b.topic) - Number(a.topic < b.topic)),
      positions: [
        ...topics.flatMap(({ positions }) => positions),
        ...lostRetries,
        ...foreignRetries(parts, plan).map((each) => ({ ...each, standing: 'foreign' as const })),
      ],
      passedOver: passedOver.filter((each) => !lostRetries.includes(each)),
      findings: this.#findings,
      unseen: unseenIn(surveys, plan, brokers),
      omitted: plan.omitted,
      waiting,
    };
  }

  /** Messages that are still to come are not listed: they are at the ends of their queues, so a count describes them. */
  #note(finding: Finding): void {
    if (finding.fault !== 'toCome' && this.#findings.length < FINDINGS_MAX)
      this.#findings.push(finding);
  }

  async #waiting(brokers: readonly SourceBroker[]): Promise<readonly string[]> {
    const texts: string[] = [];
    for (const each of brokers) {
      const waiting = await waitingAt(this.#options.source, each);
      texts.push(...waitingTexts(waiting).map((text) => `${text} at ${each.broker}`));
      texts.push(...waiting.hidden.map((text) => `an unknown number of ${text}`));
    }
    return texts;
  }

  /** Starts from RocketMQ's offsets, not from the plan: what a group is owed there, and no queue here brings to it. */
  async #passedOver(
    brokers: readonly SourceBroker[],
    plan: ImportPlan,
  ): Promise<readonly PositionReport[]> {
    const { source } = this.#options;
    const places = new Map(
      plan.topics.flatMap(({ topic, queues }) => queues.map((queue) => [nameOf(queue), topic])),
    );
    const counts = new Map<string, PositionReport>();
    for (const surveyed of brokers) {
      for (const { topic, group, queues } of offsetRows(surveyed)) {
        if (plan.omitted.includes(topic)) continue;
        for (const [queueId, offset] of queues) {
          const queue = { broker: surveyed.broker, topic, queueId };
          if (places.get(nameOf(queue)) === (topic.startsWith(RETRY) ? RETRY + group : topic))
            continue;
          const owedCount = (await source.end(queue)) - Math.max(offset, await source.first(queue));
          const count = owedCount + (counts.get(`${topic}@${group}`)?.count ?? 0);
          if (owedCount > 0)
            counts.set(`${topic}@${group}`, { group, topic, standing: 'skips', count });
        }
      }
    }
    return [...counts.values()];
  }

  async #ranges({ topics }: ImportPlan) {
    const { source } = this.#options;
    const all = topics.flatMap((planned) => planned.queues.map((queue) => ({ planned, queue })));
    const ranges = await mapBounded(all, QUEUES_AT_ONCE_MAX, async ({ planned, queue }) => {
      const range: Range = { min: await source.first(queue), end: await source.end(queue) };
      return [keyOf(planned.topic, queue), { planned, queue, range }] as const;
    });
    return new Map(ranges);
  }

  async #surveyWhenCaughtUp(
    ranges: ReadonlyMap<string, { planned: PlannedTopic; queue: PlannedQueue; range: Range }>,
  ): Promise<readonly GroupSurvey[]> {
    const { here, clock, signal } = this.#options;
    for (let pauses = 0; ; pauses++) {
      const surveys = await here.surveyAll();
      const parts = partsByTopic(surveys);
      const isCaughtUp = [...ranges.values()].every(({ planned, queue, range }) => {
        if (planned.retriesOf !== null || range.min === range.end) return true;
        const isThere = ({ topic }: QueuePart) =>
          (progressOf(topic.imports, queue)?.sourceNext ?? 0) >= range.end;
        return parts.get(planned.topic)?.some(isThere) === true;
      });
      if (isCaughtUp || pauses === GRACE_PAUSES_MAX) return surveys;
      await delay(clock, GRACE_PAUSE_MS, signal);
    }
  }

  async #compare(
    comparisons: ReadonlyMap<string, QueueComparison>,
    parts: readonly QueuePart[],
  ): Promise<readonly QueueReport[]> {
    const queueIds = [...new Set(parts.map(({ queue }) => queue.queueId))];
    const epochOf = ({ queue }: QueuePart): number => queue.spans[0]?.epoch ?? 0;
    await mapBounded(queueIds, QUEUES_AT_ONCE_MAX, async (queueId) => {
      const own = parts.filter(({ queue }) => queue.queueId === queueId);
      for (const part of own.sort((a, b) => epochOf(a) - epochOf(b)))
        await this.#read(comparisons, part);
    });
    return mapBounded([...comparisons.values()], QUEUES_AT_ONCE_MAX, (each) => each.end());
  }

  async #read(comparisons: ReadonlyMap<string, QueueComparison>, part: QueuePart): Promise<void> {
    const { min, next } = part.queue;
    for (let at = min; at < next;) {
      const page = await this.#options.here.read(part, at, next);
      for (const message of page.messages) {
        const from = importedFrom(part, message);
        if (from === null) continue;
        const key = keyOf(part.topic.topic, { source: from.source, queueId: from.sourceQueueId });
        await comparisons.get(key)?.take(part, message, from.sourceOffset);
      }
      this.readCount += page.messages.length;
      at = page.next;
    }
  }

  async #positions(
    topic: string,
    reports: readonly QueueReport[],
    parts: readonly QueuePart[],
  ): Promise<readonly PositionReport[]> {
    const groups = [...new Set(reports.flatMap(({ shifts }) => [...shifts.keys()]))].sort();
    return mapBounded(groups, QUEUES_AT_ONCE_MAX, async (group): Promise<PositionReport> => {
      const shifts = reports.flatMap((each) => each.shifts.get(group) ?? []);
      const aheadCount = shifts.reduce((sum, each) => sum + each.aheadCount, 0);
      const behindCount = shifts.reduce((sum, each) => sum + each.behindCount, 0);
      const readers = parts.filter(({ queue }) =>
        queue.groups.some((each) => each.group === group),
      );
      const isBroadcasting = parts.some((part) => part.topic.broadcasting.includes(group));
      if (readers.length === 0 && !isBroadcasting)
        return { group, topic, standing: 'absent', count: 0 };
      const skippedCount =
        aheadCount - (aheadCount === 0 ? 0 : await this.#finishedCount(readers, group));
      if (skippedCount > 0) return { group, topic, standing: 'skips', count: skippedCount };
      if (behindCount > 0) return { group, topic, standing: 'behind', count: behindCount };
      return { group, topic, standing: aheadCount > 0 ? 'ahead' : 'same', count: aheadCount };
    });
  }

  /** Counts by the topic's account, which omits messages that an imported offset or a reset has passed. */
  async #finishedCount(parts: readonly QueuePart[], group: string): Promise<number> {
    let count = 0;
    for (const { at, topic } of parts.filter(({ queue }) => queue.queueId === 0)) {
      const request = { kind: 'topicAccount', topic: topic.topic, group, day: null } as const;
      for (const { counts } of (await this.#options.here.ask(at.askedAs, request)).groups)
        count += counts.acknowledged + counts.dead + counts.filteredOut;
    }
    return count;
  }
}

function keyOf(
  topic: string,
  { source, queueId }: Pick<PlannedQueue, 'source' | 'queueId'>,
): string {
  return `${topic} ${queueId} ${source}`;
}

/** The offsets by group. Retries have no position here: POP consumers get them in the consumed topic. */
function offsetsIn(
  brokers: readonly SourceBroker[],
  { groups }: ImportPlan,
  { retriesOf }: PlannedTopic,
  { broker, topic, queueId }: PlannedQueue,
): ReadonlyMap<string, number> {
  const table = brokers.find((each) => each.broker === broker)?.offsets;
  const readers = groups.filter(({ topics }) => retriesOf === null && topics.includes(topic));
  const offsetOf = (group: string) =>
    Math.max(0, table?.get(`${topic}@${group}`)?.get(queueId) ?? 0);
  return new Map(readers.map(({ group }) => [group, offsetOf(group)]));
}

function unseenIn(
  surveys: readonly GroupSurvey[],
  plan: ImportPlan,
  brokers: readonly SourceBroker[],
): readonly UnseenQueue[] {
  const seen = new Set(plan.topics.flatMap((t) => t.queues.map((queue) => keyOf(t.topic, queue))));
  const omitted = new Set(plan.omitted);
  return surveys
    .flatMap(({ topics }) => topics)
    .flatMap(({ topic, imports }) =>
      imports.flatMap(({ source, sourceQueueId: queueId }) => {
        // The source of a pop consumer's retries names their topic after the broker.
        const [broker, sourceTopic = topic] = source.split(' ');
        if (omitted.has(sourceTopic) || seen.has(keyOf(topic, { source, queueId }))) return [];
        return {
          topic,
          source,
          queueId,
          isBrokerAbsent: brokers.every((b) => b.broker !== broker),
        };
      }),
    );
}
