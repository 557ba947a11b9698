/**
 * Receive (POP): hands messages to consumers of a group, each to one at a time. Checks the request and
 * finds its lane; the lanes do the work and sleep until something happens: a message, the end of an
 * invisible time, a change of leadership.
 */

import type { Term } from '../../../base/units.ts';
import type { TopicConfig } from '../../../store/state/derived-state.ts';
import {
  BrokerError,
  type DeliveredMessage,
  type ReceiveRequest,
} from '../../common/broker-api.ts';
import { CONSUME_LIMITS as LIMITS, NAME_LIMITS } from '../../common/limits.ts';
import { checkGroupName, checkTopicName, liteHomeOf, quoted } from '../../common/names.ts';
import { RecentPollers } from '../activity/recent-pollers.ts';
import { type Matcher, Matchers } from '../consume/matcher.ts';
import type { GroupContext } from '../context.ts';
import type { DeadLetterMover } from '../dead-letters/dead-letter-mover.ts';
import type { LiteTopics } from '../lite/lite-topics.ts';
import { PERMISSION, topicNotFound, topicNotReadable } from '../metadata/metadata.ts';
import type { PullTurns } from '../pull/pull-turns.ts';
import type { RetryHandOver } from '../pull/retry-hand-over.ts';
import { LostAnswers } from './lost-answers.ts';
import { Poll } from './poll.ts';
import { PopDispatcher } from './pop-dispatcher.ts';

export interface ReceiveMessageOptions {
  readonly turns: PullTurns;
  readonly retries: RetryHandOver;
  readonly lite: LiteTopics;
  readonly deadLetterMover: DeadLetterMover;
}

/** How long a call may take, and who listens. */
export interface ReceiveContext {
  readonly remainingMs: number;
  readonly signal: AbortSignal;
}

export class ReceiveMessage {
  readonly pollers: RecentPollers;
  readonly #context: GroupContext;
  readonly #options: ReceiveMessageOptions;
  /** By topic, then group. */
  readonly #lanes = new Map<string, Map<string, PopDispatcher>>();
  readonly #lostAnswers: LostAnswers;
  readonly #matchers = new Matchers();
  #pollCount = 0;
  #deliveryCount = 0;

  constructor(context: GroupContext, options: ReceiveMessageOptions) {
    this.#context = context;
    this.#options = options;
    this.pollers = new RecentPollers(context.clock);
    this.#lostAnswers = new LostAnswers(context);
  }

  async receive(
    asked: ReceiveRequest,
    context: ReceiveContext,
  ): Promise<readonly DeliveredMessage[]> {
    const { replica, metadata, clients, subscriptions } = this.#context;
    const { retries, turns, lite } = this.#options;
    checkReceive(asked);
    const matcher = this.#matchers.of(asked);
    clients.seen(asked.clientId);
    checkReadable(replica.state.topic(asked.topic), asked.topic);
    const request = await lite.pollOf(asked);
    const topic = replica.state.topic(request.topic);
    if (topic === null) throw topicNotFound(request.topic);
    await metadata.groupForReceive(request.group);
    await this.#context.subscribers.share(request.group, request.topic);
    turns.giveBackIfSilent(request.group, request.topic);
    retries.begin(request.group);
    subscriptions.polled(request, matcher.condition);
    for (;;) {
      const attempt = this.#lostAnswers.find(request, topic);
      // In the same turn: an answer that is being given now finds this poll in the lane.
      if (attempt === null) {
        return this.#poll(request, matcher, context).finally(this.pollers.begin(request));
      }
      const earlier = await this.#lostAnswers.repeat(request, matcher, attempt);
      if (earlier.length > 0) return earlier;
    }
  }

  /** What the group has not looked at in a topic of lite topics, it passes: none of it is given to anybody. */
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
    await this.#poll(request, this.#matchers.of(request), context);
  }

  /** Something about deliveries of the group from the topic has changed. */
  wake(group: string, topic: string): void {
    this.#lanes.get(topic)?.get(group)?.wake();
  }

  wakeTopic(topic: string): void {
    for (const lane of this.#lanes.get(topic)?.values() ?? []) lane.wake();
  }

  /** Ends the waiting polls of a topic that has lost its read permission. */
  refusePolls(topic: string): void {
    for (const name of [topic, liteHomeOf(topic)]) {
      const lanes = [...(this.#lanes.get(name)?.values() ?? [])];
      for (const lane of lanes) lane.failAll(topicNotReadable(topic));
    }
  }

  /** The right to deliver is gone: every poll ends with the error, at once. */
  failAll(error: Error): void {
    for (const lanes of [...this.#lanes.values()]) {
      for (const lane of [...lanes.values()]) lane.failAll(error);
    }
  }

  /** Whose polls wait. */
  *clientsOf(group: string): Generator<string> {
    for (const lanes of this.#lanes.values()) yield* lanes.get(group)?.clientIds() ?? [];
  }

  get pollCount(): number {
    return this.#pollCount;
  }

  #poll(
    request: ReceiveRequest,
    matcher: Matcher,
    { remainingMs, signal }: ReceiveContext,
  ): Promise<readonly DeliveredMessage[]> {
    if (this.#pollCount >= LIMITS.pollsMax) {
      throw new BrokerError(
        'busy',
        `${this.#pollCount} polls are waiting, the most is ${LIMITS.pollsMax}. Poll with fewer consumers or larger batches.`,
      );
    }
    if (signal.aborted) return Promise.resolve([]);
    const waitMs = Math.min(request.waitMs, LIMITS.waitMsMax, remainingMs - LIMITS.answerMarginMs);
    const lane = this.#laneOf(request);
    this.#pollCount++;
    return new Promise((resolve, reject) => {
      const poll = new Poll({
        request: { ...request, batchSize: clamp(request.batchSize, 1, LIMITS.batchSizeMax) },
        matcher,
        waitMs: Math.max(0, waitMs),
        clock: this.#context.clock,
        signal,
        resolve,
        reject,
        onSettled: (settled) => {
          this.#pollCount--;
          lane.remove(settled);
        },
      });
      lane.add(poll);
    });
  }

  #laneOf({ group, topic }: ReceiveRequest): PopDispatcher {
    let lanes = this.#lanes.get(topic);
    if (lanes === undefined) {
      lanes = new Map();
      this.#lanes.set(topic, lanes);
    }
    const known = lanes.get(group);
    if (known !== undefined) return known;
    const lane = new PopDispatcher(this.#context, {
      lite: this.#options.lite,
      deadLetterMover: this.#options.deadLetterMover,
      group,
      topic,
      lostAnswers: this.#lostAnswers,
      nextDeliveryId: (term) => this.#nextDeliveryId(term),
      onIdle: () => this.#forget(group, topic),
    });
    lanes.set(group, lane);
    return lane;
  }

  #forget(group: string, topic: string): void {
    const lanes = this.#lanes.get(topic);
    lanes?.delete(group);
    if (lanes?.size === 0) this.#lanes.delete(topic);
  }

  /** Unique in the history of all groups: one leader per term, one count per leader. */
  #nextDeliveryId(term: Term): string {
    this.#deliveryCount++;
    return `${term.toString(36)}.${this.#deliveryCount.toString(36)}`;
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
      `The filter names ${filter.tags.length} tags, the most is ${LIMITS.tagsPerFilterMax}. Use fewer, or "*" for all.`,
    );
  }
  for (const text of [clientId, attemptId]) {
    if (text.length <= NAME_LIMITS.clientIdLengthMax) continue;
    throw new BrokerError(
      'badRequest',
      `The client or attempt id "${quoted(text)}" has ${text.length} characters, the most is ${NAME_LIMITS.clientIdLengthMax}.`,
    );
  }
}

function isWithin(value: number, min: number, max: number): boolean {
  return Number.isSafeInteger(value) && value >= min && value <= max;
}

function clamp(value: number, min: number, max: number): number {
  return Math.max(min, Math.min(max, Number.isSafeInteger(value) ? value : min));
}
