/** The lag of all consumer groups, for overviews. Works on every node, even without a leader. */

import type { Clock } from '../../../../io/clock.ts';
import { ADDRESSED_TAGS_CODE } from '../../../../protocol/message/addressee.ts';
import type { GroupLag } from '../../../../protocol/requests/lag.ts';
import type { DerivedState, GroupConfig } from '../../../../store/state/derived-state.ts';
import { LAG_WATCH as LIMITS } from '../../../common/limits/queries.ts';
import { decided, type Handlers } from '../../core/leader/handlers.ts';
import type { GroupQueue } from '../../core/messages/queues.ts';
import { describeQueues } from '../../core/metadata/group-description.ts';
import { topicsConsumedBy } from '../../core/metadata/group-topics.ts';
import { PacedScan } from './paced-scan.ts';

export interface LagWatchOptions {
  readonly state: DerivedState;
  readonly clock: Clock;
}

/** How far a group is behind in one topic. */
export interface TopicLag {
  readonly group: string;
  readonly topic: string;
  readonly lag: number;
  readonly inFlightCount: number;
  /** Store time of the oldest unconsumed message; infinite if there is none. */
  readonly oldestMs: number;
}

interface Look {
  readonly groups: readonly GroupLag[];
  readonly topics: readonly TopicLag[];
  readonly atCopies: readonly GroupQueue[];
  /** The applied index and the time when the scan began. */
  readonly appliedIndex: number;
  readonly monotonicMs: number;
}

export class LagWatch {
  readonly #options: LagWatchOptions;
  readonly #scan: PacedScan<Look>;

  constructor(options: LagWatchOptions) {
    const { clock, state } = options;
    this.#options = options;
    this.#scan = new PacedScan({
      clock,
      scan: () => scanLags(state, clock.monotonicMs()),
      empty: { groups: [], topics: [], atCopies: [], appliedIndex: 0, monotonicMs: 0 },
      version: () => state.appliedIndex,
    });
  }

  handlers(): Handlers<'groupLags'> {
    return {
      groupLags: decided(async () => {
        const { ageMs, groups } = await this.latest();
        return { kind: 'groupLags', groups, ...(ageMs > LIMITS.samplePeriodMs && { ageMs }) };
      }),
    };
  }

  /** With thousands of consumer groups the scan runs rarely. The age is 0 if nothing was applied since. */
  async latest(): Promise<Pick<Look, 'groups' | 'topics'> & { readonly ageMs: number }> {
    const { clock, state } = this.#options;
    const { appliedIndex, groups, monotonicMs, topics } = await this.#scan.latest();
    const ageMs = appliedIndex === state.appliedIndex ? 0 : clock.monotonicMs() - monotonicMs;
    return { groups, topics, ageMs: Math.round(ageMs) };
  }

  /** The lag of each consumer group, sorted by name. */
  async groups(): Promise<readonly GroupLag[]> {
    return (await this.#scan.latest()).groups;
  }

  async topics(): Promise<readonly TopicLag[]> {
    return (await this.#scan.latest()).topics;
  }

  /** The queues whose first unconsumed message may be for one consumer group alone. */
  async queuesAtCopies(): Promise<readonly GroupQueue[]> {
    return (await this.#scan.latest()).atCopies;
  }

  close(): void {
    this.#scan.close();
  }
}

/** The scan can pause after each topic, because one consumer group may have thousands. */
function* scanLags(state: DerivedState, monotonicMs: number): Generator<void, Look> {
  const { appliedIndex } = state;
  const groups: GroupLag[] = [];
  const topics: TopicLag[] = [];
  const atCopies: GroupQueue[] = [];
  for (const config of state.groups()) {
    const first = topics.length;
    for (const topic of topicsConsumedBy(state, config.group)) {
      topics.push(topicLagOf(state, config, topic, atCopies));
      yield;
    }
    groups.push(sumOf(config.group, topics.slice(first)));
    yield;
  }
  return { groups, topics, atCopies, appliedIndex, monotonicMs };
}

function topicLagOf(
  state: DerivedState,
  config: GroupConfig,
  topic: string,
  atCopies: GroupQueue[],
): TopicLag {
  const queues = describeQueues(state, config, topic);
  const lag = queues.reduce((sum, queue) => sum + queue.lag, 0);
  const inFlightCount = queues.reduce((sum, queue) => sum + queue.inFlightCount, 0);
  const { group } = config;
  let oldestMs = Number.POSITIVE_INFINITY;
  for (const queue of queues) {
    const unit = queue.lag > 0 ? oldestOf(state, queue) : null;
    oldestMs = Math.min(oldestMs, unit?.storeTimestampMs ?? oldestMs);
    if (unit?.tagsCode === ADDRESSED_TAGS_CODE)
      atCopies.push({ group, topic, queueId: queue.queueId });
  }
  return { group, topic, lag, inFlightCount, oldestMs };
}

function sumOf(group: string, topics: readonly TopicLag[]): GroupLag {
  const oldestMs = Math.min(...topics.map((topic) => topic.oldestMs));
  return {
    group,
    lag: topics.reduce((sum, { lag }) => sum + lag, 0),
    inFlightCount: topics.reduce((sum, { inFlightCount }) => sum + inFlightCount, 0),
    oldestMs: oldestMs === Number.POSITIVE_INFINITY ? null : oldestMs,
    topicCount: topics.length,
    topics: topics
      .toSorted((a, b) => b.lag - a.lag)
      .slice(0, LIMITS.namedTopicsMax)
      .map(({ topic }) => topic),
  };
}

type Queue = ReturnType<typeof describeQueues>[number];

function oldestOf(state: DerivedState, { topic, queueId, consumerOffset }: Queue) {
  return state.queueUnitFrom(topic, queueId, consumerOffset);
}
