/**
 * Watches the retry topics that have a backlog which no member pulls, so that no retry waits for ever.
 *
 * - If the consumer group polls any broker group, the retries are handed over. The polls need not come here: a member
 *   sends its own copies to any broker group, also to one without the topic's messages.
 * - If its members only pull other topics, as lite pull and gRPC pull consumers do, the retries become dead letters.
 * - If it has no consumers, they wait.
 */

import { LruCache } from '../../../../base/lru-cache.ts';
import { mapBounded } from '../../../../base/map-bounded.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../../client/limits.ts';
import { PeriodicTask } from '../../../../io/periodic-task.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { isExpected } from '../../../common/leadership-lost.ts';
import { PULL_LIMITS } from '../../../common/limits/pull.ts';
import { checkGroupName, retryTopicOf } from '../../../common/names.ts';
import { forEachInSlices } from '../../../common/slices.ts';
import { type GroupContext, type LeaderTask, otherBrokerGroups } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';
import { isExporting } from '../../core/metadata/export-backlog.ts';
import type { QueueOwnership } from './queue-ownership.ts';
import type { RetryHandOver } from './retry-hand-over.ts';
import { UNREAD_RETRIES as LIMITS } from './retry-limits.ts';

interface Readers {
  readonly isPolled: boolean;
  readonly pulledTopics: readonly string[];
}

/**
 * Invariant: `#watched` has only consumer groups that had a retry backlog when last checked, and is emptied by `stop`.
 */
export class UnreadRetries implements LeaderTask {
  readonly #context: GroupContext;
  readonly #ownership: QueueOwnership;
  readonly #handOver: RetryHandOver;
  readonly #polledAtMs = new LruCache<string, number>(PULL_LIMITS.rememberedMax);
  /** For each consumer group with a backlog, since when its members have pulled only other topics; null if they do not. */
  readonly #watched = new Map<string, number | null>();
  readonly #checks: PeriodicTask;

  constructor(context: GroupContext, ownership: QueueOwnership, handOver: RetryHandOver) {
    this.#context = context;
    this.#ownership = ownership;
    this.#handOver = handOver;
    this.#checks = new PeriodicTask(context.clock, () => this.#checkAll());
  }

  start(): void {
    this.stop();
    this.#checks.start(null);
    const { clock, state } = this.#context;
    runInBackground(() =>
      forEachInSlices(clock, state.groups(), ({ group }) => this.#watch(group)),
    );
  }

  stop(): void {
    this.#checks.stop();
    for (const group of [...this.#watched.keys()]) this.#forget(group);
  }

  onPoll(group: string): void {
    this.#polledAtMs.set(group, this.#context.clock.monotonicMs());
    this.#handOver.begin(group);
  }

  /** Called when the retry topic has a new message, or its offset has moved. */
  onChange(group: string): void {
    this.#watch(group);
    // During an export, a stopped consumer group may have moved back to RocketMQ. The export sends the copy there;
    // redelivering the original here would move the group's offsets back.
    if (isExporting(this.#context.state) && !this.readersOf(group).isPolled) return;
    this.#handOver.begin(group);
  }

  /** @throws BrokerError illegalGroup */
  readersOf(group: string): Readers {
    const { clock, state } = this.#context;
    checkGroupName(group);
    const silentMs = clock.monotonicMs() - (this.#polledAtMs.get(group) ?? -Infinity);
    const pulledTopics = state
      .topicsOf(group)
      .filter((each) => this.#ownership.isActive(group, each));
    return { isPolled: silentMs < PULL_LIMITS.silenceMsMax, pulledTopics };
  }

  #watch(group: string): void {
    if (!this.#checks.isStarted || this.#watched.has(group) || !this.#handOver.hasBacklog(group))
      return;
    this.#watched.set(group, null);
    this.#checks.wake(LIMITS.checkPeriodMs);
  }

  #forget(group: string): void {
    this.#watched.delete(group);
    this.#handOver.giveUp(group, []);
  }

  async #checkAll(): Promise<number | null> {
    try {
      for (const group of [...this.#watched.keys()]) await this.#check(group);
    } catch (error) {
      if (!isExpected(error)) throw error;
    }
    return this.#watched.size === 0 ? null : LIMITS.checkPeriodMs;
  }

  async #check(group: string): Promise<void> {
    if (!this.#handOver.hasBacklog(group)) return this.#forget(group);
    const retryTopic = retryTopicOf(group);
    const isReadHere = this.#ownership.isActive(group, retryTopic);
    const answers = [this.readersOf(group), ...(isReadHere ? [] : await this.#askOthers(group))];
    if (!this.#watched.has(group)) return;
    const pulled = answers.flatMap((each) => each?.pulledTopics ?? []);
    const isRead = isReadHere || pulled.includes(retryTopic);
    // A silent broker group may have the member that reads retries.
    const isIgnored = !isRead && pulled.length > 0 && !answers.includes(null);
    const nowMs = this.#context.clock.monotonicMs();
    const sinceMs = isIgnored ? (this.#watched.get(group) ?? nowMs) : null;
    this.#watched.set(group, sinceMs);
    const isOver = sinceMs !== null && nowMs - sinceMs >= LIMITS.ignoredMsMax;
    this.#handOver.giveUp(group, isOver ? pulled : []);
    if (isOver || (!isRead && answers.some((each) => each?.isPolled))) this.#handOver.begin(group);
  }

  /** The result has null for each broker group that did not answer. */
  async #askOthers(group: string): Promise<readonly (Readers | null)[]> {
    const { brokerGroups } = this.#context;
    return mapBounded(otherBrokerGroups(this.#context), GROUPS_AT_ONCE_MAX, async (name) => {
      try {
        return await brokerGroups().ask(name, { kind: 'retryReaders', group }, LIMITS.callMs);
      } catch (error) {
        if (!(error instanceof BrokerError)) throw error;
        return null;
      }
    });
  }
}
