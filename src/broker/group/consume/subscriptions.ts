/**
 * What the members of each group ask for, as the leader sees their polls. Two things follow from it:
 * - Members with different filters for a topic skip each other's messages. Operators are told.
 * - A message that came back, and that no filter lets pass any more, would stay for ever.
 *
 * In memory only: a new leader begins anew, and finds out a little later.
 */
import type { Clock } from '../../../io/clock.ts';
import { type StoredMessage, tagOf } from '../../../protocol/message/message-record.ts';
import type { MessageFilter, ReceiveRequest } from '../../common/broker-api.ts';
import type { BrokerCounters } from '../../common/counters.ts';
import { SUBSCRIPTIONS as LIMITS } from '../../common/limits.ts';
import type { Condition } from './matcher.ts';

/** One member, and what it asks for. */
export type Subscriber = MessageFilter & { readonly clientId: string };

export interface MixedSubscription {
  readonly group: string;
  readonly topic: string;
  readonly subscribers: readonly [Subscriber, Subscriber];
}

/** Each at most once an hour for a group and topic. */
export type SubscriptionEvent =
  | ({ readonly kind: 'mixed' } & MixedSubscription)
  /** A message, which has this tag, became a dead letter because nobody asks for it. */
  | {
      readonly kind: 'unwanted';
      readonly group: string;
      readonly topic: string;
      readonly tag: string | null;
    };

export interface SubscriptionsOptions {
  readonly clock: Clock;
  readonly counters: BrokerCounters;
  readonly onEvent: (event: SubscriptionEvent) => void;
}

/** Times are monotonic. */
interface Filter {
  readonly subscriber: Subscriber;
  readonly condition: Condition;
  readonly firstAskedAtMs: number;
  readonly lastAskedAtMs: number;
  /** In the time of {@link Watch.polledMs}. */
  readonly lastAskedPolledMs: number;
}

/** A group and a topic. */
interface Watch {
  readonly group: string;
  readonly topic: string;
  lastPollAtMs: number;
  /** Time that goes on only while the group polls: nobody asks for anything in a pause. */
  polledMs: number;
  /** Since then no filter was forgotten. */
  completeFromPolledMs: number;
  /** By name; the one that was asked for longest ago first. */
  readonly filters: Map<string, Filter>;
  /** `atMs`: when both were last there. */
  mixed: { readonly subscribers: readonly [Subscriber, Subscriber]; readonly atMs: number } | null;
  readonly toldAtMs: Record<SubscriptionEvent['kind'], number>;
}

export class Subscriptions {
  readonly #options: SubscriptionsOptions;
  /** The one that polled longest ago first. */
  readonly #watches = new Map<string, Watch>();

  constructor(options: SubscriptionsOptions) {
    this.#options = options;
  }

  /** What was seen in an earlier leadership is not complete. */
  reset(): void {
    this.#watches.clear();
  }

  polled({ group, topic, clientId, filter: asked }: ReceiveRequest, condition: Condition): void {
    const nowMs = this.#options.clock.monotonicMs();
    const watch = this.#watchOf(group, topic, nowMs);
    watch.polledMs += Math.min(nowMs - watch.lastPollAtMs, LIMITS.pollGapMsMax);
    watch.lastPollAtMs = nowMs;
    const known = watch.filters.get(condition.name);
    const isKnown = known !== undefined && nowMs - known.lastAskedAtMs < LIMITS.silenceMsMax;
    const filter: Filter = {
      subscriber: { clientId, ...asked },
      condition,
      lastAskedAtMs: nowMs,
      lastAskedPolledMs: watch.polledMs,
      firstAskedAtMs: isKnown ? known.firstAskedAtMs : nowMs,
    };
    watch.filters.delete(condition.name);
    watch.filters.set(condition.name, filter);
    forgetBeyond(watch, LIMITS.filtersMax);
    this.#compare(watch, filter, nowMs);
  }

  /** Those of now. */
  mixed(): readonly MixedSubscription[] {
    const nowMs = this.#options.clock.monotonicMs();
    return [...this.#watches.values()].flatMap(({ group, topic, mixed }) =>
      mixed === null || nowMs - mixed.atMs >= LIMITS.silenceMsMax
        ? []
        : [{ group, topic, subscribers: mixed.subscribers }],
    );
  }

  /**
   * Tells of messages whether the group has polled for others, and never for them, for as long as a member
   * may be away. null: nothing can be said, or everything is wanted.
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

  /** The message became a dead letter, because nobody asks for it. */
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
      mixed: null,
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
   * Both are alive when each has asked since the other began: a member that was restarted with another
   * subscription is none beside itself.
   */
  #compare(watch: Watch, filter: Filter, nowMs: number): void {
    for (const other of watch.filters.values()) {
      if (other === filter || other.subscriber.clientId === filter.subscriber.clientId) continue;
      if (nowMs - other.lastAskedAtMs >= LIMITS.silenceMsMax) continue;
      if (other.lastAskedAtMs <= filter.firstAskedAtMs) continue;
      this.#options.counters.mixedPolls++;
      const subscribers = [other.subscriber, filter.subscriber] as const;
      watch.mixed = { subscribers, atMs: other.lastAskedAtMs };
      const { group, topic } = watch;
      this.#tell(watch, { kind: 'mixed', group, topic, subscribers });
      return;
    }
  }

  #tell(watch: Watch, event: SubscriptionEvent): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - watch.toldAtMs[event.kind] < LIMITS.tellPeriodMs) return;
    watch.toldAtMs[event.kind] = nowMs;
    this.#options.onEvent(event);
  }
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
