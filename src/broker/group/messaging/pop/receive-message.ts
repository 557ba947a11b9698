/**
 * Receive (POP): hands each message to one member of a consumer group at a time. Validates the request and passes it to
 * the PopDispatcher of its consumer group and topic, which sleeps until a message arrives, an invisible time ends or
 * leadership changes.
 */

import { crc32 } from '../../../../base/crc32.ts';
import { LruCache } from '../../../../base/lru-cache.ts';
import type { Term } from '../../../../base/units.ts';
import { deliveriesIn } from '../../../../protocol/requests/consume.ts';
import { incarnationOf } from '../../../../raft/incarnation.ts';
import type { TopicConfig } from '../../../../store/state/derived-state.ts';
import { TRAIT } from '../../../../store/state/features/consumers/readers.ts';
import {
  KEY_OF_LOG,
  restorePoints,
} from '../../../../store/state/features/consumers/restore-points.ts';
import { BrokerError, type ReceiveRequest } from '../../../common/broker-api.ts';
import { LEADER_SHARES, CONSUME_LIMITS as LIMITS, STEPS } from '../../../common/limits/consume.ts';
import { NAME_LIMITS } from '../../../common/limits/metadata.ts';
import { knownEndIn, logEndOf } from '../../../common/log-ends.ts';
import { checkGroupName, checkTopicName, liteHomeOf, quoted } from '../../../common/names.ts';
import {
  deliveryMarkAt,
  issuerSuffixOf,
  numberOf,
  termOf,
  withCrashCount,
} from '../../../common/receipt-handle.ts';
import { inSteps } from '../../../common/slices.ts';
import { type Matcher, Matchers } from '../../core/consume/matcher.ts';
import { SharingMatchers } from '../../core/consume/sharing-matcher.ts';
import { WaitingRoom } from '../../core/consume/waiting-room.ts';
import type { GroupContext } from '../../core/context.ts';
import { PERMISSION, topicNotFound, topicNotReadable } from '../../core/metadata/metadata.ts';
import { RecentPollers } from '../activity/recent-pollers.ts';
import type { DeadLetterMover } from '../dead-letters/dead-letter-mover.ts';
import type { LiteTopics } from '../lite/lite-topics.ts';
import type { QueueOwnership } from '../pull/queue-ownership.ts';
import type { UnreadRetries } from '../pull/unread-retries.ts';
import type { DueWindow } from './due-window.ts';
import { LostAnswers } from './lost-answers.ts';
import { OrderGate } from './order-gate.ts';
import { Poll, type PollOptions, type Received } from './poll.ts';
import { PopDispatcher } from './pop-dispatcher.ts';
import { Suspects } from './suspects.ts';
import { Trials } from './trials.ts';

export interface ReceiveMessageOptions {
  readonly ownership: QueueOwnership;
  readonly retries: UnreadRetries;
  readonly lite: LiteTopics;
  readonly deadLetterMover: DeadLetterMover;
}

/** The deadline and the abort signal of a call. */
export interface ReceiveContext {
  readonly remainingMs: number;
  readonly signal: AbortSignal;
}

export interface FullGroup {
  readonly group: string;
  readonly topic: string;
}

const NOTHING: Received = { kind: 'received', messages: [] };

/**
 * Invariant: there is at most one dispatcher per topic and consumer group. `#deliveryCount` only grows, so no delivery
 * id is reused.
 */
export class ReceiveMessage {
  readonly pollers: RecentPollers;
  readonly suspects: Suspects;
  readonly trials: Trials;
  readonly #context: GroupContext;
  readonly #options: ReceiveMessageOptions;
  /** Dispatchers by topic, then by consumer group. */
  readonly #dispatchers = new Map<string, Map<string, PopDispatcher>>();
  /** By lane. Kept here because a dispatcher is dropped when idle, which is after every poll that does not wait. */
  readonly #windows = new LruCache<string, DueWindow>(STEPS.windowsMax);
  readonly #lostAnswers: LostAnswers;
  readonly #orderGate: OrderGate;
  readonly #issuerSuffix: string;
  readonly #matchers = new Matchers();
  readonly #sharing = new SharingMatchers();
  readonly #waiting = new WaitingRoom(LEADER_SHARES.polls);
  #deliveryCount = 0;
  #shift: { readonly term: Term; readonly by: number } | null = null;

  constructor(context: GroupContext, options: ReceiveMessageOptions) {
    this.#context = context;
    this.#options = options;
    this.pollers = new RecentPollers(context.clock);
    this.suspects = new Suspects(context);
    this.trials = new Trials(context, this.suspects);
    this.#lostAnswers = new LostAnswers(context);
    this.#orderGate = new OrderGate(context);
    this.#issuerSuffix = issuerSuffixOf(context.groupId);
    context.appender.onQueued = (topic) => this.#visit(topic, (each) => each.onQueued());
    // A consumer group may have been resumed.
    context.state.watch((changes) => {
      for (const change of changes ?? []) {
        if (change.kind !== 'group') continue;
        for (const dispatchers of this.#dispatchers.values()) dispatchers.get(change.name)?.wake();
      }
    });
  }

  async receive(
    asked: ReceiveRequest,
    context: ReceiveContext & { readonly isRetry: boolean },
  ): Promise<Received> {
    const { replica, metadata, clients, filters, subscriptions } = this.#context;
    const { retries, ownership, lite } = this.#options;
    checkReceive(asked);
    const matcher = this.#matchers.of(asked);
    const skipEnd = matcher.takesAll ? Infinity : this.#skipEndOf(asked, context.isRetry);
    // A node resends a waiting poll after an election even if the client has died, so a retry is no sign of life.
    if (!context.isRetry) clients.seen(asked.clientId, asked.quotaUser);
    checkReadable(replica.state.topic(asked.topic), asked.topic);
    const request = await lite.pollOf(asked);
    const topic = replica.state.topic(request.topic);
    if (topic === null) throw topicNotFound(request.topic);
    if (asked.isLite === false) clients.noteOrdinary(asked.clientId, asked.quotaUser);
    if (asked.mayBeLite === true && !request.isLite && !clients.isOrdinary(asked.clientId))
      return this.#nothingYet(asked, context);
    await metadata.groupForReceive(request.group);
    const traits = request.isInQueueOrder === true ? TRAIT.orderly : 0;
    await this.#context.subscribers.share(request.group, request.topic, traits);
    ownership.giveBackIfSilent(request.group, request.topic);
    retries.onPoll(request.group);
    await filters.polled(request, matcher.condition);
    subscriptions.polled(request, matcher.condition);
    for (;;) {
      const attempt = this.#lostAnswers.find(request, topic);
      // There is no await in between, so an answer that is being given now finds this poll in the dispatcher.
      if (attempt === null) {
        const polling = this.#poll(request, context, { matcher, skipEnd, isOwn: false });
        const received = await polling.finally(this.pollers.begin(request));
        // The poll is refused only after its wait: some clients poll again 20 ms after an error.
        if (deliveriesIn(received).length === 0) metadata.requireNotPaused(request.group);
        return received;
      }
      const earlier = await this.#lostAnswers.repeat(request, matcher, attempt, context);
      if (earlier.length > 0) return { kind: 'received', messages: earlier };
    }
  }

  /** A repeated poll may have waited for long at another leader. */
  #skipEndOf({ knownEnds }: ReceiveRequest, isRetry: boolean): number {
    const own = logEndOf(this.#context.replica);
    if (knownEnds !== undefined) return knownEndIn(own, knownEnds);
    return isRetry ? 0 : own.endOffset;
  }

  /** A lite consumer names the topic itself, and must not get its messages. Its settings or next heartbeat will identify it. */
  async #nothingYet(asked: ReceiveRequest, call: ReceiveContext): Promise<Received> {
    const { clock } = this.#context;
    const waitMs = Math.min(asked.waitMs, call.remainingMs - LIMITS.answerMarginMs);
    const pauseMs = Math.min(waitMs, LIMITS.untypedPauseMs);
    if (pauseMs > 0) await new Promise<void>((resolve) => clock.setTimer(pauseMs, resolve));
    return NOTHING;
  }

  /** Moves the consumer group past the unread messages in a home of lite topics, delivering none. */
  async passAll(group: string, home: string): Promise<void> {
    const nobody = { clientId: '', attemptId: '', isLite: true, filter: { tags: [] } };
    const request: ReceiveRequest = {
      kind: 'receive',
      group,
      topic: home,
      ...nobody,
      batchSize: 1,
      invisibleMs: LIMITS.invisibleMsMin,
      autoRenew: false,
      waitMs: 0,
    };
    const context = { remainingMs: 0, signal: new AbortController().signal };
    const matcher = this.#matchers.of(request);
    await this.#poll(request, context, { matcher, skipEnd: Infinity, isOwn: true });
  }

  /** The consumer groups whose polls get no new message, because too many are in flight. */
  fullGroups(): readonly FullGroup[] {
    return [...this.#dispatchers].flatMap(([topic, byGroup]) =>
      [...byGroup].flatMap(([group, { isFull }]) => (isFull ? { group, topic } : [])),
    );
  }

  wake(group: string, topic: string): void {
    this.#dispatchers.get(topic)?.get(group)?.wake();
  }

  onAcknowledged(group: string, topic: string): void {
    this.#dispatchers.get(topic)?.get(group)?.onAcknowledged();
  }

  wakeTopic(topic: string): void {
    this.#visit(topic, (dispatcher) => dispatcher.wake());
  }

  #visit(topic: string, visit: (dispatcher: PopDispatcher) => void): void {
    const dispatchers = this.#dispatchers.get(topic);
    if (dispatchers === undefined) return;
    inSteps(this.#context.clock, [...dispatchers.values()], STEPS.wakesMax, (step) => {
      for (const dispatcher of step) visit(dispatcher);
    });
  }

  /** Ends the waiting polls of a topic that has lost its read permission. */
  refusePolls(topic: string): void {
    for (const name of [topic, liteHomeOf(topic)]) {
      const dispatchers = [...(this.#dispatchers.get(name)?.values() ?? [])];
      for (const dispatcher of dispatchers) dispatcher.failAll(topicNotReadable(topic));
    }
  }

  /** Fails every waiting poll at once, when this node may no longer deliver. */
  failAll(error: Error): void {
    for (const dispatchers of [...this.#dispatchers.values()]) {
      for (const dispatcher of [...dispatchers.values()]) dispatcher.failAll(error);
    }
  }

  /** The clients with a waiting poll. */
  *clientsOf(group: string): Generator<string> {
    for (const dispatchers of this.#dispatchers.values())
      yield* dispatchers.get(group)?.clientIds() ?? [];
  }

  get pollCount(): number {
    return this.#waiting.count;
  }

  #poll(
    request: ReceiveRequest,
    { remainingMs, signal }: ReceiveContext,
    { isOwn, matcher, skipEnd }: Pick<PollOptions, 'isOwn' | 'matcher' | 'skipEnd'>,
  ): Promise<Received> {
    if (signal.aborted) return Promise.resolve(NOTHING);
    const leftMs = Math.max(0, Math.min(LIMITS.waitMsMax, remainingMs - LIMITS.answerMarginMs));
    const waitMs = Math.max(0, Math.min(request.waitMs, leftMs));
    const leave = this.#waiting.enter(request);
    const dispatcher = this.#dispatcherOf(request);
    return new Promise((resolve, reject) => {
      const poll = new Poll({
        request: { ...request, batchSize: clamp(request.batchSize, 1, LIMITS.batchSizeMax) },
        matcher,
        skipEnd,
        isOwn,
        waitMs,
        // Halfway between the end of the wait and the deadline, which leaves time for a running round to finish.
        lateMs: (waitMs + leftMs) / 2,
        clock: this.#context.clock,
        signal,
        resolve,
        reject,
        onSettled: (settled) => {
          leave();
          dispatcher.remove(settled);
        },
      });
      dispatcher.add(poll);
    });
  }

  #dispatcherOf({ group, topic }: ReceiveRequest): PopDispatcher {
    let dispatchers = this.#dispatchers.get(topic);
    if (dispatchers === undefined) {
      dispatchers = new Map();
      this.#dispatchers.set(topic, dispatchers);
    }
    const known = dispatchers.get(group);
    if (known !== undefined) return known;
    const dispatcher = new PopDispatcher(this.#context, {
      lite: this.#options.lite,
      ownership: this.#options.ownership,
      deadLetterMover: this.#options.deadLetterMover,
      group,
      topic,
      lane: `${group} ${topic}`,
      windows: this.#windows,
      suspects: this.suspects,
      trials: this.trials,
      lostAnswers: this.#lostAnswers,
      orderGate: this.#orderGate,
      matcherOf: (poll) => this.#matcherOf(poll),
      nextDeliveryId: (term, isClassic, crashCount) =>
        this.#nextDeliveryId(term, isClassic, crashCount),
      onIdle: () => this.#forget(group, topic),
    });
    dispatchers.set(group, dispatcher);
    return dispatcher;
  }

  /** The filters of the other members may change while a poll waits. */
  #matcherOf({ matcher, request }: Poll): Matcher {
    // A lite consumer has lite topics of its own, whose messages no other member would come for.
    if (matcher.takesAll || this.#options.lite.orderKeysFor(request) !== null) return matcher;
    const others = this.#context.filters.ofOthers(request, request.clientId);
    const rivalry = { topic: request.topic, own: matcher.condition, others };
    return this.#sharing.of(request, matcher, [rivalry]);
  }

  #forget(group: string, topic: string): void {
    const dispatchers = this.#dispatchers.get(topic);
    dispatchers?.delete(group);
    if (dispatchers?.size === 0) this.#dispatchers.delete(topic);
  }

  /** @returns a test for the delivery ids that exist now */
  issuedSoFar(): (deliveryId: string) => boolean {
    const term = this.#context.proposer.requireTerm();
    const lastNumber = this.#shiftIn(term) + this.#deliveryCount;
    return (deliveryId) => termOf(deliveryId) !== term || numberOf(deliveryId) <= lastNumber;
  }

  /** Ids are unique across all consumer groups and terms: one leader per term, one counter per leader. */
  #nextDeliveryId(term: Term, isClassic: boolean, crashCount: number): string {
    const { appliedIndex } = this.#context.state;
    this.#deliveryCount++;
    const shift = this.#shiftIn(term);
    const number = withCrashCount((shift + this.#deliveryCount).toString(36), crashCount);
    const mark = isClassic ? deliveryMarkAt(shift + appliedIndex, incarnationOf(term)) : '';
    return `${term.toString(36)}.${number}.${mark}${this.#issuerSuffix}`;
  }

  /** A restored or recovered log uses the lost terms, indexes and offsets again. Its new cluster id keeps the ids apart. */
  #shiftIn(term: Term): number {
    if (this.#shift?.term === term) return this.#shift.by;
    const { replica, state } = this.#context;
    const isRestored = state.rows(restorePoints).get(KEY_OF_LOG) !== null;
    this.#shift = { term, by: isRestored ? crc32(Buffer.from(replica.status().clusterId)) : 0 };
    return this.#shift.by;
  }
}

function checkReadable(topic: TopicConfig | null, name: string): void {
  if (topic === null) throw topicNotFound(name);
  if ((topic.permission & PERMISSION.read) !== 0) return;
  throw topicNotReadable(name);
}

function checkReceive(request: ReceiveRequest): void {
  checkTopicName(request.topic);
  checkGroupName(request.group);
  const { invisibleMs, autoRenew, filter, clientId, attemptId } = request;
  if (!autoRenew && !isWithin(invisibleMs, LIMITS.invisibleMsMin, LIMITS.invisibleMsMax)) {
    throw new BrokerError(
      'illegalInvisibleTime',
      `The invisible time is ${invisibleMs} ms, from ${LIMITS.invisibleMsMin} to ${LIMITS.invisibleMsMax} ms are allowed.`,
    );
  }
  if ('tags' in filter && filter.tags.length > LIMITS.tagsPerFilterMax) {
    throw new BrokerError(
      'illegalFilter',
      `The filter names ${filter.tags.length} tags; the limit is ${LIMITS.tagsPerFilterMax}. Use fewer, or "*" for all.`,
    );
  }
  for (const text of [clientId, attemptId]) {
    if (text.length <= NAME_LIMITS.clientIdLengthMax) continue;
    throw new BrokerError(
      'badRequest',
      `The client or attempt id "${quoted(text)}" has ${text.length} characters; the limit is ${NAME_LIMITS.clientIdLengthMax}.`,
    );
  }
}

function isWithin(value: number, min: number, max: number): boolean {
  return Number.isSafeInteger(value) && value >= min && value <= max;
}

function clamp(value: number, min: number, max: number): number {
  return Math.max(min, Math.min(max, Number.isSafeInteger(value) ? value : min));
}
