/**
 * The last hour of rates and lag, in the memory of each node. Every node counts what it applies, so the history of stores
 * and lag outlives a leader; only the leader counts deliveries. A figure that no node knows is null, never 0.
 */
import type { Timer } from '../../../../io/clock.ts';
import type {
  TrafficHistoryRequest,
  TrafficSample,
} from '../../../../protocol/requests/page-activity.ts';
import { LAG_WATCH as LIMITS } from '../../../common/limits/queries.ts';
import type { TopicVolume } from '../../../common/traffic.ts';
import type { GroupContext } from '../../core/context.ts';
import { decided, type Handlers } from '../../core/leader/handlers.ts';
import type { LagWatch } from '../query/lag-watch.ts';

type Subject = Pick<TrafficHistoryRequest, 'of' | 'name'>;

/** Converts messages a millisecond to thousandths of a message a second. */
const RATE_SCALE = 1_000_000;

/** The largest values of one metric, by name. Immutable. */
class Largest {
  readonly #names: readonly string[];
  readonly #values: readonly number[];
  readonly #isCut: boolean;
  readonly total: number;

  constructor(values: ReadonlyMap<string, number>) {
    const all = [...values].sort(([, a], [, b]) => b - a);
    const kept = all.slice(0, LIMITS.sampledNamesMax);
    this.#names = kept.map(([name]) => name);
    this.#values = kept.map(([, value]) => value);
    this.#isCut = kept.length < all.length;
    this.total = all.reduce((sum, [, value]) => sum + value, 0);
  }

  /** @returns null if the value is unknown: the list was truncated, and the name is not in it */
  of(name: string): number | null {
    return this.#values[this.#names.indexOf(name)] ?? (this.#isCut ? null : 0);
  }
}

type Figure = Readonly<Partial<Record<'topic' | 'group', Largest>>>;

/** The node's term and role at the end of a sampling period. */
interface Standing {
  readonly term: number;
  /** `apart`: the node knows no leader, or is being rebuilt. */
  readonly role: 'leader' | 'follower' | 'apart';
  readonly appliedIndex: number;
  readonly monotonicMs: number;
}

interface Sample {
  readonly atMs: number;
  readonly before: Standing;
  readonly after: Standing;
  readonly stored: Figure;
  readonly delivered: Figure;
  readonly lag: Figure;
}

/** Invariant: at most `samplesMax` samples, in strictly ascending order of time. */
export class TrafficHistory {
  readonly #context: GroupContext;
  readonly #lags: LagWatch;
  /** The count of each volume at the last sample. A volume that was dropped comes back as a new object. */
  readonly #counted = new WeakMap<TopicVolume, number>();
  #standing: Standing | null = null;
  #samples: readonly Sample[] = [];
  #timer: Timer | null = null;
  #isClosed = false;

  constructor(context: GroupContext, lags: LagWatch) {
    this.#context = context;
    this.#lags = lags;
  }

  handlers(): Handlers<'trafficHistory' | 'lagHistory'> {
    return {
      trafficHistory: decided(async (request) => ({
        kind: 'trafficHistory',
        samples: request.isLast ? this.#own(request) : await this.#ofAllNodes(request),
      })),
      lagHistory: decided(({ group }) => ({
        kind: 'lagHistory',
        samples: this.#own({ of: 'group', name: group }).flatMap(({ atMs, lag }) =>
          lag === null ? [] : { atMs, lag },
        ),
      })),
    };
  }

  /** Samples at the end of each period of the wall clock, until `close`. */
  record(): void {
    if (this.#isClosed) return;
    const { clock } = this.#context;
    const { samplePeriodMs: periodMs } = LIMITS;
    const nowMs = clock.wallMs();
    // A timer may fire a little early.
    const atMs = Math.round(nowMs / periodMs) * periodMs;
    // A rejection is a bug, which ends the process.
    void this.#sample(atMs);
    this.#timer = clock.setTimer(atMs + periodMs - nowMs, () => this.record());
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  async #sample(atMs: number): Promise<void> {
    const [before, after] = [this.#standing, this.#standingNow()];
    this.#standing = after;
    const counts = this.#countsSinceLast();
    if (before === null) return;
    const { ageMs, topics } = await this.#lags.latest();
    const lag = ageMs > LIMITS.sampledAgeMsMax ? {} : figureOf(topics, (each) => each.lag);
    const sample = { atMs, before, after, ...counts, lag };
    // The wall clock may have been set back.
    const earlier = this.#samples.filter((each) => each.atMs < atMs);
    this.#samples = [...earlier, sample].slice(-LIMITS.samplesMax);
  }

  #standingNow(): Standing {
    const { clock, replica } = this.#context;
    const { appliedIndex, install, leader, term } = replica.status();
    const isFollowing = leader !== null && install === null;
    const role = replica.leadership() !== null ? 'leader' : isFollowing ? 'follower' : 'apart';
    return { term, role, appliedIndex, monotonicMs: clock.monotonicMs() };
  }

  #countsSinceLast(): Pick<Sample, 'stored' | 'delivered'> {
    const { traffic } = this.#context.counters;
    const more = (volume: TopicVolume): number => {
      const count = volume.messageCount - (this.#counted.get(volume) ?? 0);
      if (count > 0) this.#counted.set(volume, volume.messageCount);
      return count;
    };
    const stored = new Map<string, number>();
    for (const [topic, volume] of traffic.topics()) addTo(stored, topic, more(volume));
    return { stored: { topic: new Largest(stored) }, delivered: figureOf(traffic.groups(), more) };
  }

  #own({ of, name }: Subject): readonly TrafficSample[] {
    const valueIn = (figure: Figure): number | null =>
      (of === 'all' ? figure.topic?.total : figure[of]?.of(name)) ?? null;
    return this.#samples.flatMap(({ atMs, before, after, stored, delivered, lag }) => {
      if (after.role === 'apart') return [];
      const lengthMs = after.monotonicMs - before.monotonicMs;
      // After an election or an absence, a node applies messages of earlier periods, so its rates would be wrong.
      const isSteady = before.term === after.term && before.role === after.role && lengthMs > 0;
      const isLeaders = isSteady && after.role === 'leader';
      const rateOf = (count: number | null) =>
        count === null ? null : Math.round((count * RATE_SCALE) / lengthMs);
      return {
        atMs,
        storedRate: isSteady ? rateOf(valueIn(stored)) : null,
        deliveredRate: isLeaders ? rateOf(valueIn(delivered)) : null,
        lag: valueIn(lag),
        isLeaders,
        fromIndex: before.appliedIndex,
      };
    });
  }

  /** Takes the leader's sample for each period, or else that of the follower that was furthest ahead. */
  async #ofAllNodes(request: TrafficHistoryRequest): Promise<readonly TrafficSample[]> {
    const { nodes } = this.#context;
    const asked = nodes.others().map((nodeId) => nodes.ask(nodeId, { ...request, isLast: true }));
    const theirs = (await Promise.all(asked)).flatMap((answer) => answer?.samples ?? []);
    const bestLast = [...this.#own(request), ...theirs].sort(
      (a, b) =>
        a.atMs - b.atMs || Number(a.isLeaders) - Number(b.isLeaders) || a.fromIndex - b.fromIndex,
    );
    return [...new Map(bestLast.map((sample) => [sample.atMs, sample])).values()];
  }
}

function figureOf<Pair extends Readonly<Record<'topic' | 'group', string>>>(
  pairs: Iterable<Pair>,
  countOf: (pair: Pair) => number,
): Figure {
  const [topics, groups] = [new Map<string, number>(), new Map<string, number>()];
  for (const pair of pairs) {
    const count = countOf(pair);
    addTo(topics, pair.topic, count);
    addTo(groups, pair.group, count);
  }
  return { topic: new Largest(topics), group: new Largest(groups) };
}

function addTo(counts: Map<string, number>, name: string, count: number): void {
  if (count > 0) counts.set(name, (counts.get(name) ?? 0) + count);
}
