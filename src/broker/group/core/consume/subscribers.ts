/**
 * Records which topics a consumer group consumes, and whether by broadcast (tables/consumers/subscribed-topics.ts).
 * Writes only on a change. Clustering members take precedence over broadcasting ones, since the lag is theirs.
 */

import { LruCache } from '../../../../base/lru-cache.ts';
import { QueueOffset } from '../../../../base/units.ts';
import type { Clock } from '../../../../io/clock.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import { BrokerError, type PullRequest } from '../../../common/broker-api.ts';
import { PULL_LIMITS as LIMITS, READERS } from '../../../common/limits/pull.ts';
import { checkGroupName, retryTopicOf, TOOLS_GROUP } from '../../../common/names.ts';
import type { LeaderTime } from '../leader/leader-time.ts';
import type { MessageLocks } from '../leader/message-locks.ts';
import { commandRecord, type Proposer } from '../leader/proposer.ts';
import type { GroupQueue } from '../messages/queues.ts';
import type { Metadata } from '../metadata/metadata.ts';
import { type ReaderFacts, type ReaderKey, readerCommands } from './reader-starts.ts';

export interface SubscribersOptions {
  readonly state: DerivedState;
  readonly clock: Clock;
  readonly time: LeaderTime;
  readonly proposer: Proposer;
  readonly metadata: Metadata;
  readonly locks: MessageLocks;
}

export interface BroadcastPull extends GroupQueue {
  readonly clientId: string;
  readonly queueOffset: QueueOffset;
  readonly topicNumber: number;
  /** Time of the pull, on the monotonic clock. */
  readonly atMs: number;
}

/**
 * Invariant: `#broadcastPulls` is ordered by time and bounded. Subscriptions are in the log; the maps hold only recent
 * activity.
 */
export class Subscribers {
  /** By broker group: the leader's time up to which it has told this one all its subscriptions (spans/subscription-sync.ts). */
  readonly toldUpToMs = new Map<string, number>();
  readonly #options: SubscribersOptions;
  /** By consumer group and topic: when a clustering member was last seen. */
  readonly #sharedAtMs = new LruCache<string, number>(LIMITS.rememberedMax);
  /** Pull times by trait, consumer group and topic. */
  readonly #pulledAtMs = new LruCache<string, number>(LIMITS.rememberedMax);
  /** The last pull of each broadcasting member and queue, the oldest first. */
  readonly #broadcastPulls = new Map<string, BroadcastPull>();
  #onNew: (group: string, topic: string) => void = () => {};

  constructor(options: SubscribersOptions) {
    this.#options = options;
  }

  /** The listener runs when a client has made a consumer group a consumer of a topic here. */
  onNew(listener: (group: string, topic: string) => void): void {
    this.#onNew = listener;
  }

  /**
   * Triggers the announcement of the subscription to other broker groups. A member's first offset in a queue counts as
   * a subscription.
   */
  began({ group, topic }: Omit<GroupQueue, 'queueId'>): void {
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
  async share(group: string, topic: string, traits = 0): Promise<void> {
    this.#sharedAtMs.set(`${group} ${topic}`, this.#options.clock.monotonicMs());
    await this.#put(group, topic, false, traits);
  }

  /** Adds to what is known of a reader. A new reader begins now. @throws BrokerError if there is no room for it */
  async noteReader(facts: Omit<ReaderFacts, 'sinceMs'>): Promise<void> {
    await this.#write(facts, () => this.#readerCommands(facts));
  }

  /** Records a pull of a kind that a conversion or a retirement has to wait for. */
  async pulledWith({ group, topic }: GroupQueue, trait: number): Promise<void> {
    this.#pulledAtMs.set(`${trait} ${group} ${topic}`, this.#options.clock.monotonicMs());
    await this.noteReader({ group, topic, clientId: '', traits: trait });
  }

  hasPulled(group: string, topic: string, trait: number): boolean {
    const atMs = this.#pulledAtMs.get(`${trait} ${group} ${topic}`) ?? Number.NEGATIVE_INFINITY;
    return this.#options.clock.monotonicMs() - atMs < LIMITS.silenceMsMax;
  }

  /** Records that a member saves an offset, which broadcasting members never do. */
  async savesOffset(queue: GroupQueue): Promise<void> {
    const { group, topic } = queue;
    const { clock, state } = this.#options;
    this.#sharedAtMs.set(`${group} ${topic}`, clock.monotonicMs());
    // A saved offset already shows that the group consumes the topic, unless the save was dropped because of a reset.
    const isDropped = state.pulling.reset(queue) !== null;
    if (isDropped || state.pulling.isBroadcasting(group, topic) === true)
      await this.#put(group, topic, false);
  }

  async broadcast(clientId: string, queue: GroupQueue, queueOffset: QueueOffset): Promise<void> {
    const { group, topic } = queue;
    this.#notePull(clientId, queue, queueOffset);
    if (!this.isClusteringNow(group, topic)) await this.#put(group, topic, true);
  }

  /** Notes that a broadcasting member has pulled all of a span that has ended. */
  passedSpan(request: PullRequest): void {
    const { broadcaster, epoch, queueId, topic } = request;
    const span = this.#options.state
      .layout(topic)
      ?.queues[queueId]?.own.find((each) => each.epoch === epoch);
    if (broadcaster === undefined || span === undefined) return;
    const known = this.#broadcastPulls.get(pullKeyOf(broadcaster, request))?.queueOffset ?? 0;
    if (known < span.localEnd) this.#notePull(broadcaster, request, QueueOffset(span.localEnd));
  }

  #notePull(clientId: string, queue: GroupQueue, queueOffset: QueueOffset): void {
    const { group, topic, queueId } = queue;
    const atMs = this.#options.clock.monotonicMs();
    const key = pullKeyOf(clientId, queue);
    this.#broadcastPulls.delete(key);
    const place = { topic, topicNumber: this.#options.state.topicNumber(topic), queueId };
    this.#broadcastPulls.set(key, { clientId, group, ...place, queueOffset, atMs });
    for (const [oldest, pull] of this.#broadcastPulls) {
      const isRunning = atMs - pull.atMs <= LIMITS.silenceMsMax;
      if (isRunning && this.#broadcastPulls.size <= LIMITS.broadcastQueuesMax) break;
      this.#broadcastPulls.delete(oldest);
    }
  }

  /** Whether this leader has recently seen a clustering member. */
  isClusteringNow(group: string, topic: string): boolean {
    const atMs = this.#sharedAtMs.get(`${group} ${topic}`) ?? Number.NEGATIVE_INFINITY;
    return this.#options.clock.monotonicMs() - atMs < LIMITS.silenceMsMax;
  }

  /** The last pull of each running broadcasting member and queue. */
  broadcastPulls(): readonly BroadcastPull[] {
    return this.#pullsSince(this.#options.clock.monotonicMs() - LIMITS.silenceMsMax);
  }

  broadcastPullsOf(topic: string): readonly BroadcastPull[] {
    return this.broadcastPulls().filter((pull) => pull.topic === topic);
  }

  /** An offset in a deleted topic says nothing about the next one of that name. */
  #pullsSince(fromMs: number): readonly BroadcastPull[] {
    const { state } = this.#options;
    return [...this.#broadcastPulls.values()].filter(
      ({ atMs, topic, topicNumber }) => atMs >= fromMs && topicNumber === state.topicNumber(topic),
    );
  }

  /**
   * For each running broadcasting member and queue, the physical offset of the message that it pulls next; infinite if none.
   * @param sinceMs monotonic; earlier pulls are left out
   */
  *unpulledOffsets(sinceMs: number): Generator<number> {
    const { clock, state } = this.#options;
    const fromMs = Math.max(sinceMs, clock.monotonicMs() - LIMITS.silenceMsMax);
    for (const { topic, queueId, queueOffset } of this.#pullsSince(fromMs)) {
      const unit = state.queueUnitFrom(topic, queueId, queueOffset);
      yield unit?.physicalOffset ?? Number.POSITIVE_INFINITY;
    }
  }

  async #put(group: string, topic: string, isBroadcasting: boolean, traits = 0): Promise<void> {
    const { state, time } = this.#options;
    await this.#write({ group, topic }, () => {
      const reader = isBroadcasting
        ? []
        : this.#readerCommands({ group, topic, clientId: '', traits });
      if (state.pulling.isBroadcasting(group, topic) === isBroadcasting) return reader;
      const atMs = time.nowMs();
      return [{ kind: 'subscriptionPut', group, topic, isBroadcasting, atMs }, ...reader];
    });
  }

  #readerCommands(facts: Omit<ReaderFacts, 'sinceMs'>): readonly Command[] {
    const { state, time } = this.#options;
    const commands = readerCommands(state, { ...facts, sinceMs: time.nowMs() });
    if (commands !== null) return commands;
    throw new BrokerError(
      'forbidden',
      `Consumer group "${facts.group}" has had ${READERS.perGroupMax} broadcasting members, counted in each topic, and accepts no more. Give members client ids that survive a restart. Then forget those that have stopped: mq-raft group unsubscribe ${facts.group} --topic ${facts.topic} --stopped-members`,
    );
  }

  async #write(
    { group, topic }: Omit<ReaderKey, 'clientId'>,
    commandsOf: () => readonly Command[],
  ): Promise<void> {
    const { locks, proposer } = this.#options;
    if (commandsOf().length === 0) return;
    // Members that start together share one command.
    await locks.withLock(`subscription of ${group} ${topic}`, async () => {
      const records = commandsOf().map(commandRecord);
      if (records.length === 0) return;
      await proposer.propose(proposer.requireTerm(), records);
      this.#onNew(group, topic);
    });
  }
}

function pullKeyOf(clientId: string, { group, queueId, topic }: GroupQueue): string {
  return `${queueId} ${group} ${topic} ${clientId}`;
}
