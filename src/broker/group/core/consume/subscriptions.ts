/**
 * Tracks the filters with which the members of each consumer group poll, to detect two things:
 * - Members with different filters for a topic slow each other down (live-filters.ts). Operators are told.
 * - An expired delivery that no filter matches any more would stay for ever.
 *
 * In memory only: a new leader starts afresh and detects them a little later.
 */
import type { Clock } from '../../../../io/clock.ts';
import { type StoredMessage, tagOf } from '../../../../protocol/message/message-record.ts';
import type { MessageFilter, ReceiveRequest } from '../../../common/broker-api.ts';
import type { BrokerCounters } from '../../../common/counters.ts';
import { SUBSCRIPTIONS as LIMITS } from '../../../common/limits/consume.ts';
import type { ClientTable } from './clients.ts';
import type { FilterWatch, Holding } from './filter-watch.ts';
import type { LiveFilters } from './live-filters.ts';
import type { Condition } from './matcher.ts';
import type { Takeovers } from './takeovers.ts';

/** A member and its filter. */
export type Subscriber = MessageFilter & { readonly clientId: string };

export interface MixedSubscription {
  readonly group: string;
  readonly topic: string;
  readonly subscribers: readonly [Subscriber, Subscriber];
}

/** Each kind is reported at most once an hour per consumer group and topic. */
export type SubscriptionEvent =
  | ({ readonly kind: 'mixed' } & MixedSubscription)
  /** A message with this tag became a dead letter because no filter matches it. */
  | {
      readonly kind: 'unwanted';
      readonly group: string;
      readonly topic: string;
      readonly tag: string | null;
    };

export interface SubscriptionsOptions {
  readonly clock: Clock;
  readonly counters: BrokerCounters;
  readonly clients: ClientTable;
  readonly filters: LiveFilters;
  readonly takeovers: Takeovers;
  readonly onEvent: (event: SubscriptionEvent) => void;
}

interface Filter {
  readonly condition: Condition;
  /** Time of the last use, measured in {@link Watch.polledMs}. */
  readonly lastAskedPolledMs: number;
}

/** The filters of one consumer group on one topic. */
interface Watch {
  readonly group: string;
  readonly topic: string;
  lastPollAtMs: number;
  /** A clock that advances only while the consumer group polls, so that pauses do not count. */
  polledMs: number;
  /** No filter was evicted since then. */
  completeFromPolledMs: number;
  /** Filters by name, least recently used first. */
  readonly filters: Map<string, Filter>;
  readonly toldAtMs: Record<SubscriptionEvent['kind'], number>;
}

/** Invariant: at most `watchesMax` watches, all from the current leadership. */
export class Subscriptions {
  readonly #options: SubscriptionsOptions;
  /** The watches, least recently polled first. */
  readonly #watches = new Map<string, Watch>();

  constructor(options: SubscriptionsOptions) {
    this.#options = options;
  }

  /** Forgets the observations of an earlier leadership, which are incomplete. */
  reset(): void {
    this.#watches.clear();
  }

  polled({ group, topic }: ReceiveRequest, condition: Condition): void {
    const nowMs = this.#options.clock.monotonicMs();
    const watch = this.#watchOf(group, topic, nowMs);
    watch.polledMs += Math.min(nowMs - watch.lastPollAtMs, LIMITS.pollGapMsMax);
    watch.lastPollAtMs = nowMs;
    watch.filters.delete(condition.name);
    watch.filters.set(condition.name, { condition, lastAskedPolledMs: watch.polledMs });
    forgetBeyond(watch, LIMITS.filtersMax);
    if (this.noteIfMixed(group, topic)) this.#options.counters.mixedPolls++;
  }

  /** @returns whether members have different filters */
  noteIfMixed(group: string, topic: string): boolean {
    const { clock, filters, takeovers } = this.#options;
    const mixed = takeovers.isMixed(group)
      ? this.#mixedIn(filters.watchOf({ group, topic }))
      : null;
    if (mixed === null) return false;
    this.#tell(this.#watchOf(group, topic, clock.monotonicMs()), { kind: 'mixed', ...mixed });
    return true;
  }

  mixed(): readonly MixedSubscription[] {
    return [...this.#options.takeovers.watches].flatMap((watch) => this.#mixedIn(watch) ?? []);
  }

  /**
   * A test for messages that no filter of the consumer group has matched for as long as a member may be away. null if
   * it is too early to tell, or if all messages are wanted.
   */
  unwanted(group: string, topic: string): ((message: StoredMessage) => boolean) | null {
    const watch = this.#watches.get(keyOf(group, topic));
    if (watch === undefined) return null;
    const isPolling = this.#options.clock.monotonicMs() - watch.lastPollAtMs <= LIMITS.pollGapMsMax;
    const fromPolledMs = watch.polledMs - LIMITS.absenceMsMax;
    if (!isPolling || fromPolledMs < watch.completeFromPolledMs) return null;
    const conditions = [...watch.filters.values()]
      .filter(({ lastAskedPolledMs }) => lastAskedPolledMs >= fromPolledMs)
      .map(({ condition }) => condition);
    if (conditions.some(({ takesAll }) => takesAll)) return null;
    return (message) => !conditions.some((condition) => condition.matches(message));
  }

  /** Reports that the message became a dead letter because no filter matches it. */
  gaveUp(group: string, topic: string, message: StoredMessage): void {
    this.#options.counters.unwanted++;
    const watch = this.#watches.get(keyOf(group, topic));
    if (watch !== undefined) {
      this.#tell(watch, { kind: 'unwanted', group, topic, tag: tagOf(message) });
    }
  }

  #watchOf(group: string, topic: string, nowMs: number): Watch {
    const key = keyOf(group, topic);
    const watch = this.#watches.get(key) ?? {
      group,
      topic,
      lastPollAtMs: nowMs,
      polledMs: 0,
      completeFromPolledMs: 0,
      filters: new Map(),
      toldAtMs: { mixed: Number.NEGATIVE_INFINITY, unwanted: Number.NEGATIVE_INFINITY },
    };
    this.#watches.delete(key);
    this.#watches.set(key, watch);
    if (this.#watches.size > LIMITS.watchesMax) {
      const [oldest] = this.#watches.keys();
      if (oldest !== undefined) this.#watches.delete(oldest);
    }
    return watch;
  }

  /**
   * Finds two members with different filters. Each must have been heard after the other's filter first appeared;
   * otherwise they could be one consumer before and after a restart.
   */
  #mixedIn(watch: FilterWatch): MixedSubscription | null {
    const { clients, filters } = this.#options;
    const members = filters
      .holdingsOf(watch)
      .flatMap((held) => held.clientIds.slice(0, 2).map((clientId) => ({ ...held, clientId })));
    const hasOutlived = (one: Holding & { readonly clientId: string }, other: Holding) =>
      one.sign !== 'poll' ||
      (clients.heardAtMsOf(one.clientId) ?? Number.NEGATIVE_INFINITY) >
        watch.firstAtMsOf(other.condition.name);
    for (const one of members) {
      const other = members.find(
        (each) =>
          each.clientId !== one.clientId &&
          each.condition.name !== one.condition.name &&
          hasOutlived(one, each) &&
          hasOutlived(each, one),
      );
      if (other === undefined) continue;
      const subscribers = [subscriberOf(one), subscriberOf(other)] as const;
      return { group: watch.group, topic: watch.topic, subscribers };
    }
    return null;
  }

  #tell(watch: Watch, event: SubscriptionEvent): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - watch.toldAtMs[event.kind] < LIMITS.tellPeriodMs) return;
    watch.toldAtMs[event.kind] = nowMs;
    this.#options.onEvent(event);
  }
}

function subscriberOf({ clientId, filter }: Holding & { readonly clientId: string }): Subscriber {
  return { clientId, ...filter };
}

function forgetBeyond(watch: Watch, countMax: number): void {
  for (const key of watch.filters.keys()) {
    if (watch.filters.size <= countMax) return;
    watch.filters.delete(key);
    watch.completeFromPolledMs = watch.polledMs;
  }
}

function keyOf(group: string, topic: string): string {
  // Names have no blanks.
  return `${group} ${topic}`;
}
