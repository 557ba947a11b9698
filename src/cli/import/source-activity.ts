/** The state of RocketMQ outside its queues: which clients are connected, and which messages still wait. */
import { SourceError } from '../../client/rocketmq/classic-connection.ts';
import { ConsumerCensus } from '../../client/rocketmq/consumers.ts';
import { type Waiting, waitingAt } from '../../client/rocketmq/pending-counts.ts';
import { PROXY_CLIENT_ID, producersAt } from '../../client/rocketmq/producers.ts';
import type { SourceCluster } from '../../client/rocketmq/source-cluster.ts';
import type { Clock } from '../../io/clock.ts';
import type { GroupState, MigrationState } from './advice.ts';
import type { PlannedGroup, SourceBroker } from './plan.ts';

/** A classic client sends a heartbeat every 30 s, and saves its offsets every 5 s. */
const CLIENTS_SHOW_WITHIN_MS = 35_000;

export type Presence = Pick<GroupState, 'memberCount' | 'doubt'>;

export type Outside = Pick<
  MigrationState,
  Extract<keyof Waiting, keyof MigrationState> | 'absentGroups' | 'producerGroups' | 'unknown'
>;

export class SourceActivity {
  readonly #source: SourceCluster;
  readonly #clock: Clock;
  readonly #census: ConsumerCensus;
  readonly #bootedAt = new Map<string, string>();
  #restarted = { broker: '', untilMs: Number.NEGATIVE_INFINITY };
  /** The offsets of groups without visible consumers, and until when a change in them suggests that a consumer runs. */
  readonly #idle = new Map<string, { readonly offsetSum: number; readonly untilMs: number }>();

  constructor(source: SourceCluster, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
    this.#census = new ConsumerCensus(source, clock);
  }

  /** @returns the number of consumers of each group, or why they cannot be counted */
  async members(
    brokers: readonly SourceBroker[],
    groups: readonly PlannedGroup[],
  ): Promise<ReadonlyMap<string, number> | string> {
    try {
      const clients = await this.#census.take(brokers, groups);
      return new Map([...clients].map(([group, list]) => [group, list.length]));
    } catch (error) {
      if (!(error instanceof SourceError)) throw error;
      return error.message;
    }
  }

  /**
   * @param members the result of `members`, from before `offsetSum` was read
   * @param offsetSum the sum of all the group's offsets
   */
  presenceOf(
    group: string,
    members: ReadonlyMap<string, number> | string,
    offsetSum: number,
  ): Presence {
    const nowMs = this.#clock.monotonicMs();
    const before = this.#idle.get(group);
    this.#idle.delete(group);
    if (typeof members === 'string') return { memberCount: 0, doubt: members };
    const memberCount = members.get(group);
    if (memberCount === undefined) return { memberCount: 0, doubt: 'it has only just appeared' };
    if (memberCount > 0) return { memberCount };
    // Consumers that are assigned their queues, as in Flink, may send no heartbeats.
    const hasMoved = before !== undefined && before.offsetSum !== offsetSum;
    const untilMs = hasMoved ? nowMs + CLIENTS_SHOW_WITHIN_MS : (before?.untilMs ?? nowMs);
    this.#idle.set(group, { offsetSum, untilMs });
    if (nowMs < untilMs)
      return { memberCount, doubt: 'no consumer is visible, but its offsets have moved' };
    if (nowMs < this.#restarted.untilMs)
      return { memberCount, doubt: `${this.#restarted.broker} has only just restarted` };
    return { memberCount };
  }

  async outside(brokers: readonly SourceBroker[]): Promise<Outside> {
    const parts = await Promise.all(brokers.map((each) => this.#at(each)));
    const seen = parts.filter((part) => typeof part !== 'string');
    const sum = (of: (part: Waiting) => number): number =>
      seen.reduce((total, part) => total + of(part), 0);
    const names = (of: (part: (typeof seen)[number]) => readonly string[]): readonly string[] =>
      [...new Set(seen.flatMap(of))].sort();
    return {
      delayedCount: sum((part) => part.delayedCount),
      timerCount: sum((part) => part.timerCount),
      transactionCount: sum((part) => part.transactionCount),
      deliveryCount: sum((part) => part.deliveryCount),
      abandonedCount: sum((part) => part.abandonedCount),
      transactionGroups: names((part) => part.transactionGroups),
      absentGroups: names((part) => part.absentGroups),
      producerGroups: names((part) => part.producerGroups),
      unknown: parts.flatMap((part) => (typeof part === 'string' ? [part] : part.hidden)),
    };
  }

  /** @returns a text if the broker cannot be read */
  async #at(surveyed: SourceBroker) {
    const { broker } = surveyed;
    try {
      const producers = await producersAt(this.#source, broker);
      const waiting = await waitingAt(this.#source, surveyed);
      if ((this.#bootedAt.get(broker) ?? waiting.bootedAt) !== waiting.bootedAt)
        this.#restarted = { broker, untilMs: this.#clock.monotonicMs() + CLIENTS_SHOW_WITHIN_MS };
      this.#bootedAt.set(broker, waiting.bootedAt);
      const producerGroups = [...(producers ?? [])]
        .filter(([, clients]) => clients.some(({ clientId }) => clientId !== PROXY_CLIENT_ID))
        .map(([group]) => group);
      const absentGroups = waiting.transactionGroups.filter(
        (group) => producers !== null && (producers.get(group) ?? []).length === 0,
      );
      return { ...waiting, producerGroups, absentGroups };
    } catch (error) {
      if (!(error instanceof SourceError)) throw error;
      return `what waits at ${broker} (${error.message})`;
    }
  }
}
