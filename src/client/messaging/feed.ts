/** The polls of a consumer for one topic, in all its broker groups at once, and its subscriptions to lite topics. */
import type { Clock } from '../../io/clock.ts';
import { pause } from '../../io/pause.ts';
import { LITE_ACTION } from '../../protocol/grpc-v2/enums.ts';
import type { WireMessage } from '../../protocol/grpc-v2/types.ts';
import { Delivery } from './delivery.ts';
import { Inbox, type InboxOptions, type Poll } from './inbox.ts';
import { CALLS, CONSUMERS, POLLS } from './limits.ts';
import { isTransient, MessagingError } from './messaging-error.ts';
import { expectMessagingError, type Routes } from './routes.ts';
import { nameOf, type Topic } from './typed-topics.ts';

export interface FeedOptions extends Omit<InboxOptions, 'topic' | 'onLiteLost'> {
  readonly topic: Topic;
  readonly liteTopics: readonly string[] | undefined;
  readonly routes: Routes;
  readonly clock: Clock;
  readonly newId: () => string;
  readonly signal: AbortSignal;
  /** Called when a poll has ended, and when there are new broker groups to poll. */
  readonly onDeliveries: (deliveries: readonly Delivery[]) => void;
  /** Called for a failure that no retry mends. */
  readonly onRefusal: (error: unknown) => void;
}

/** The topic in one broker group. */
export interface Source {
  readonly brokerGroup: string;
  /** What the last poll brought. */
  last: 'nothing' | 'some' | 'all';
  openCount: number;
  /** The messages that the open polls ask for. */
  askedCount: number;
}

export class Feed {
  sources: readonly Source[] = [];
  readonly #options: FeedOptions;
  readonly #inbox: Inbox;
  readonly #liteTopics: Set<string> | null;
  readonly #polls = new Set<Promise<void>>();
  readonly #following: Promise<void>;
  /** A later change of the subscriptions must not overtake an earlier one. */
  #syncing: Promise<unknown> = Promise.resolve();
  #countMax: number = POLLS.count;

  constructor(options: FeedOptions) {
    const liteTopics = options.liteTopics ? new Set(options.liteTopics) : null;
    const onLiteLost = liteTopics ? (name: string) => void liteTopics.delete(name) : undefined;
    this.#options = options;
    this.#liteTopics = liteTopics;
    this.#inbox = new Inbox({ ...options, topic: nameOf(options.topic), onLiteLost });
    this.#following = this.#follow();
  }

  /** Begins polls until they ask for so many messages. @param countMin a poll asks for fewer only if no other is open */
  fill(source: Source, wantedCount: number, countMin: number): void {
    const openMax = { nothing: 1, some: POLLS.openMin, all: POLLS.openMax }[source.last];
    const shareCount = Math.ceil(wantedCount / Math.min(openMax, POLLS.openMin));
    const fullCount = Math.min(Math.max(shareCount, countMin), wantedCount, this.#countMax);
    while (source.openCount < openMax) {
      // The room may have shrunk since the open polls began. Without a second poll, a message waits for a round trip.
      const count = Math.min(fullCount, wantedCount - source.askedCount);
      if (count < Math.max(Math.min(countMin, fullCount), fullCount / 2)) break;
      const poll = this.#poll(source, count).finally(() => this.#polls.delete(poll));
      this.#polls.add(poll);
    }
  }

  /** @throws MessagingError */
  async changeLite(action: 'partialAdd' | 'partialRemove', name: string): Promise<void> {
    const names = this.#liteTopics;
    if (names === null) throw new TypeError('Only a consumer with liteTopics can change them');
    await this.#sync(
      action,
      () => [name],
      () => (action === 'partialAdd' ? names.add(name) : names.delete(name)),
    );
  }

  /** Resolves when no more deliveries can come. The signal must be aborted. */
  async pollsEnded(): Promise<void> {
    await Promise.all([this.#following, ...this.#polls]);
  }

  async close(): Promise<void> {
    // Otherwise the subscriptions end a minute later.
    if (this.#liteTopics !== null)
      await Promise.allSettled([this.#sync('completeRemove', () => [])]);
    await this.#inbox.close();
  }

  /** Follows the route, and restores lite subscriptions that a broker has lost. */
  async #follow(): Promise<void> {
    const { clock, onDeliveries, routes, signal } = this.#options;
    let syncAtMs = 0;
    while (!signal.aborted) {
      try {
        const { topic } = this.#inbox;
        const route =
          routes.known(topic, CONSUMERS.reviewPeriodMs) ?? (await routes.routeOf(topic, signal));
        if (this.#liteTopics !== null && clock.monotonicMs() >= syncAtMs) {
          await this.#sync('completeAdd', () => [...(this.#liteTopics ?? [])]);
          syncAtMs = clock.monotonicMs() + CONSUMERS.liteSyncPeriodMs;
        }
        const known = new Map(this.sources.map((source) => [source.brokerGroup, source]));
        this.sources = route.brokerGroups.map(
          ({ name }) =>
            known.get(name) ?? { brokerGroup: name, last: 'nothing', openCount: 0, askedCount: 0 },
        );
        this.#countMax = route.batchSizeMax;
        onDeliveries([]);
        await pause(clock, CONSUMERS.reviewPeriodMs, signal);
      } catch (error) {
        await this.#recover(error);
      }
    }
  }

  async #poll(source: Source, count: number): Promise<void> {
    const { newId, onDeliveries, signal, topic, ...filter } = this.#options;
    const { brokerGroup } = source;
    const { invisibleMs, waitMs } = POLLS;
    const poll = { ...filter, brokerGroup, count, invisibleMs, waitMs, attemptId: newId() };
    let messages: readonly WireMessage[] = [];
    source.openCount++;
    source.askedCount += count;
    try {
      ({ messages } = await this.#inbox.poll({ ...poll, signal }));
    } catch (error) {
      if (signal.aborted) messages = await this.#reclaim(poll);
      else await this.#recover(error);
    }
    source.openCount--;
    source.askedCount -= count;
    source.last = messages.length === 0 ? 'nothing' : messages.length < count ? 'some' : 'all';
    const origin = { inbox: this.#inbox, topic, brokerGroup, decidesOnce: true };
    onDeliveries(messages.map((message) => new Delivery(message, origin)));
  }

  /** The answer to a cancelled poll may have been on its way. Its messages would stay invisible, and lose an attempt. */
  async #reclaim(poll: Poll): Promise<readonly WireMessage[]> {
    const { clock, routes } = this.#options;
    if (routes.known(this.#inbox.topic)?.hasExtras !== true) return [];
    const deadlineAtMs = clock.monotonicMs() + CALLS.attemptMsMax;
    const end = await this.#inbox
      .poll({ ...poll, waitMs: 0, deadlineAtMs })
      .catch(expectMessagingError);
    return end instanceof MessagingError ? [] : end.messages;
  }

  async #recover(error: unknown): Promise<void> {
    const { clock, onRefusal, signal } = this.#options;
    if (signal.aborted) return;
    const passes =
      error instanceof MessagingError &&
      (isTransient(error) || error.status?.reason === 'groupPaused');
    if (passes) await pause(clock, POLLS.pauseMs, signal);
    else onRefusal(error);
  }

  #sync(
    action: keyof typeof LITE_ACTION,
    namesOf: () => readonly string[],
    onDone?: () => void,
  ): Promise<void> {
    const done = this.#syncing.then(async () => {
      await this.#inbox.call('syncLiteSubscription', {
        action: LITE_ACTION[action],
        liteTopicSet: namesOf(),
      });
      onDone?.();
    });
    this.#syncing = Promise.allSettled([done]);
    return done;
  }
}
