/**
 * Records which topics a consumer group consumes, and whether by broadcast (tables/consumers/subscribed-topics.ts).
 * Writes only on a change. Clustering members take precedence over broadcasting ones, since the lag is theirs.
 */

import { LruCache } from '../../../base/lru-cache.ts';
import { QueueOffset } from '../../../base/units.ts';
import type { Clock } from '../../../io/clock.ts';
import type { DerivedState } from '../../../store/state/derived-state.ts';
import { SUBSCRIBED_LEVEL } from '../../../store/state/tables/consumers/subscriber-table.ts';
import { PULL_LIMITS as LIMITS } from '../../common/limits.ts';
import { checkGroupName, retryTopicOf, TOOLS_GROUP } from '../../common/names.ts';
import type { LeaderTime } from '../leader/leader-time.ts';
import type { MessageLocks } from '../leader/message-locks.ts';
import type { Proposer } from '../leader/proposer.ts';
import { accountTime } from '../leader/reasons.ts';
import type { GroupQueue } from '../messages/queues.ts';
import type { Metadata } from '../metadata/metadata.ts';

export interface SubscribersOptions {
  readonly state: DerivedState;
  readonly clock: Clock;
  readonly time: LeaderTime;
  readonly proposer: Proposer;
  readonly metadata: Metadata;
  readonly locks: MessageLocks;
}

interface BroadcastPull extends GroupQueue {
  readonly queueOffset: QueueOffset;
  /** Monotonic. */
  readonly atMs: number;
}

export class Subscribers {
  readonly #options: SubscribersOptions;
  /** By consumer group and topic: when a clustering member was last seen. */
  readonly #sharedAtMs = new LruCache<string, number>(LIMITS.rememberedMax);
  /** The last pull of each broadcasting member and queue, the oldest first. */
  readonly #broadcastPulls = new Map<string, BroadcastPull>();
  #onNew: (group: string, topic: string) => void = () => {};

  constructor(options: SubscribersOptions) {
    this.#options = options;
  }

  /** The listener hears when a client has made a consumer group a consumer of a topic here. */
  onNew(listener: (group: string, topic: string) => void): void {
    this.#onNew = listener;
  }

  /** A member has got its first offset in a queue, which stands for a subscription. */
  began({ group, topic }: GroupQueue): void {
    this.#onNew(group, topic);
  }

  /** Records the subscriptions that a client announced. Ignores topics that do not exist. */
  async announce(group: string, topics: readonly string[]): Promise<void> {
    const { metadata, state } = this.#options;
    checkGroupName(group);
    const known = topics.filter((each) => each !== retryTopicOf(group) && state.topic(each));
    if (known.length === 0 || group === TOOLS_GROUP) return;
    await metadata.groupForReceive(group);
    await Promise.all(known.map((topic) => this.share(group, topic)));
  }

  /** Records that a clustering member consumes the topic. */
  async share(group: string, topic: string): Promise<void> {
    this.#sharedAtMs.set(`${group} ${topic}`, this.#options.clock.monotonicMs());
    await this.#put(group, topic, false);
  }

  /** Records that a member saves an offset, which broadcasting members never do. */
  async savesOffset(queue: GroupQueue): Promise<void> {
    const { group, topic } = queue;
    const { clock, state } = this.#options;
    this.#sharedAtMs.set(`${group} ${topic}`, clock.monotonicMs());
    // The offset itself says that the group consumes the topic, unless it was dropped for a reset.
    const isDropped = state.pulling.reset(queue) !== null;
    if (isDropped || state.pulling.isBroadcasting(group, topic) === true)
      await this.#put(group, topic, false);
  }

  async broadcast(clientId: string, queue: GroupQueue, queueOffset: QueueOffset): Promise<void> {
    const { group, topic, queueId } = queue;
    const atMs = this.#options.clock.monotonicMs();
    const key = `${queueId} ${group} ${topic} ${clientId}`;
    this.#broadcastPulls.delete(key);
    this.#broadcastPulls.set(key, { group, topic, queueId, queueOffset, atMs });
    for (const [oldest, pull] of this.#broadcastPulls) {
      const isRunning = atMs - pull.atMs <= LIMITS.silenceMsMax;
      if (isRunning && this.#broadcastPulls.size <= LIMITS.broadcastQueuesMax) break;
      this.#broadcastPulls.delete(oldest);
    }
    const sharedAtMs = this.#sharedAtMs.get(`${group} ${topic}`) ?? Number.NEGATIVE_INFINITY;
    if (atMs - sharedAtMs >= LIMITS.silenceMsMax) await this.#put(group, topic, true);
  }

  /** The last pull of each running broadcasting member and queue of the topic. */
  broadcastPullsOf(topic: string): readonly BroadcastPull[] {
    const fromMs = this.#options.clock.monotonicMs() - LIMITS.silenceMsMax;
    return [...this.#broadcastPulls.values()].filter(
      (pull) => pull.topic === topic && pull.atMs >= fromMs,
    );
  }

  /**
   * For each running broadcasting member and queue, the physical offset of the message that it pulls next; infinite if none.
   * @param sinceMs monotonic; earlier pulls are left out
   */
  *unpulledOffsets(sinceMs: number): Generator<number> {
    const { clock, state } = this.#options;
    const fromMs = Math.max(sinceMs, clock.monotonicMs() - LIMITS.silenceMsMax);
    const pulls = [...this.#broadcastPulls.values()].filter(({ atMs }) => atMs >= fromMs);
    for (const { topic, queueId, queueOffset } of pulls) {
      const { min } = state.queueRange(topic, queueId);
      const unit = state.queueUnit(topic, queueId, QueueOffset(Math.max(queueOffset, min)));
      yield unit?.physicalOffset ?? Number.POSITIVE_INFINITY;
    }
  }

  async #put(group: string, topic: string, isBroadcasting: boolean): Promise<void> {
    const { locks, proposer, state } = this.#options;
    const isSo = () => state.pulling.isBroadcasting(group, topic) === isBroadcasting;
    if (state.featureLevel < SUBSCRIBED_LEVEL || isSo()) return;
    // Members that start together share one command.
    await locks.withLock(`subscription of ${group} ${topic}`, async () => {
      if (isSo()) return;
      const command = {
        kind: 'subscriptionPut',
        group,
        topic,
        isBroadcasting,
        ...accountTime(this.#options),
      } as const;
      await proposer.proposeCommand(proposer.requireTerm(), command);
      this.#onNew(group, topic);
    });
  }
}
