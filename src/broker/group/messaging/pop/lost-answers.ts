/**
 * Repeats answers to polls that never arrived. A client that got no answer asks again with the same attempt id and gets
 * the same messages, which would otherwise stay invisible until they expire.
 *
 * The log records every delivery; this is only an index, so that a poll need not scan all in-flight messages. A client
 * that keeps asking probably cannot read part of the answer. Each further answer therefore has half the messages and
 * releases the rest, which isolates one bad message.
 */

import { LruCache } from '../../../../base/lru-cache.ts';
import type { Term } from '../../../../base/units.ts';
import type { InFlight, TopicConfig } from '../../../../store/state/derived-state.ts';
import type { ChangeInvisibleCommand } from '../../../../store/state/tables/consumers/formats.ts';
import type { DeliveredMessage, ReceiveRequest } from '../../../common/broker-api.ts';
import { LOST_ANSWERS } from '../../../common/limits/consume.ts';
import { isForeign } from '../../../common/readable-bodies.ts';
import { isFirstOfDelivery, successorOf } from '../../../common/receipt-handle.ts';
import type { Matcher } from '../../core/consume/matcher.ts';
import type { GroupContext } from '../../core/context.ts';
import { freshAnswer } from '../../core/leader/fresh-answer.ts';
import { messageKey } from '../../core/leader/message-locks.ts';
import {
  allInFlight,
  type DeliveryName,
  deliveryOf,
  handleOf,
} from '../../core/messages/in-flight.ts';
import { readMessage } from '../../core/messages/message-reader.ts';
import { polledMessageOf } from '../../core/messages/shown-message.ts';
import { invisibleMsOf, nameOf, readerOf } from './poll.ts';

/** The deliveries of one poll. */
interface Attempt {
  readonly deliveries: readonly DeliveryName[];
  /** The messages were handed out a second time, to a call that was still open. */
  readonly wasRepeated: boolean;
}

/** The attempts on one consumer group and topic in one leadership. */
interface Attempts {
  readonly term: Term;
  readonly byName: Map<string, Attempt>;
  /** Beyond this count most entries are stale, and the index is rebuilt. */
  readonly countMax: number;
}

const SAME_HANDLE = { newDeliveryId: null, isSuspended: false } as const;

/** Invariant: the index is only a cache of the log, valid for one term. It is rebuilt from the in-flight messages. */
export class LostAnswers {
  readonly #context: GroupContext;
  readonly #attempts = new LruCache<string, Attempts>(LOST_ANSWERS.lanesMax);

  constructor(context: GroupContext) {
    this.#context = context;
  }

  /** Records the deliveries with which the poll is about to be answered. */
  given(request: ReceiveRequest, names: () => readonly DeliveryName[]): void {
    if (request.attemptId === '') return;
    const known = this.#attempts.get(laneOf(request));
    known?.byName.set(nameOf(request), { deliveries: names(), wasRepeated: false });
  }

  /** @returns null if the client names the attempt for the first time, or none of its deliveries is left */
  find(request: ReceiveRequest, topic: TopicConfig): Attempt | null {
    if (request.attemptId === '') return null;
    return this.#attemptsOf(request, topic).byName.get(nameOf(request)) ?? null;
  }

  /** Returns no messages if none is left: then the attempt is forgotten, and the client may poll. */
  async repeat(
    request: ReceiveRequest,
    matcher: Matcher,
    attempt: Attempt,
    { isRetry, signal }: { readonly isRetry: boolean; readonly signal: AbortSignal },
  ): Promise<readonly DeliveredMessage[]> {
    const { deliveries, wasRepeated } = attempt;
    // A try that a node resent can arrive after a later try whose messages the client is processing, so it does not
    // show that the answer was unreadable.
    const isUnreadable = wasRepeated && !isRetry;
    const count = isUnreadable ? Math.floor(deliveries.length / 2) : deliveries.length;
    const next = { deliveries: deliveries.slice(0, count), wasRepeated: false };
    this.#replace(request, attempt, next);
    const isAlone = deliveries.length === 1;
    const repeated = await freshAnswer(
      this.#context.replica,
      async () => {
        await Promise.all(
          deliveries.slice(count).map((name) => this.#giveBack(request, name, isAlone)),
        );
        return Promise.all(next.deliveries.map((name) => this.#repeatOne(request, matcher, name)));
      },
      (made) => made.some((message) => message !== null),
    );
    const messages = repeated.filter((message) => message !== null);
    if (messages.length === 0) this.#forget(request, attempt);
    // Only a completed answer counts as repeated. Tries that fail, overlap or are abandoned, as in an election, do not
    // show what the client can read.
    else if (!signal.aborted) this.#replace(request, next, { ...next, wasRepeated: true });
    return messages;
  }

  /** Does nothing if the attempt was replaced meanwhile. */
  #replace(request: ReceiveRequest, attempt: Attempt, next: Attempt): void {
    const byName = this.#attempts.get(laneOf(request))?.byName;
    const name = nameOf(request);
    if (byName?.get(name) === attempt) byName.set(name, next);
  }

  /**
   * Also deletes an entry that a concurrent repeat derived from this attempt. Otherwise the two calls would replace
   * each other's entry for ever, and block the event loop.
   */
  #forget(request: ReceiveRequest, { deliveries }: Attempt): void {
    const byName = this.#attempts.get(laneOf(request))?.byName;
    const name = nameOf(request);
    if (byName?.get(name)?.deliveries.every((each) => deliveries.includes(each)))
      byName.delete(name);
  }

  #attemptsOf(request: ReceiveRequest, topic: TopicConfig): Attempts {
    const { replica, proposer } = this.#context;
    const term = proposer.requireTerm();
    const lane = laneOf(request);
    const known = this.#attempts.get(lane);
    if (known?.term === term && known.byName.size <= known.countMax) return known;
    const byName = new Map<string, { deliveries: DeliveryName[]; wasRepeated: boolean }>();
    const { group } = request;
    let readCount = 0;
    for (const { queueId, inFlight } of allInFlight(replica.state, group, topic)) {
      readCount++;
      if (!isAnswer(inFlight)) continue;
      const { queueOffset, deliveryId } = inFlight;
      const delivery = { group, topic: topic.topic, queueId, queueOffset, deliveryId };
      const attempt = byName.get(nameOf(inFlight));
      if (attempt === undefined) {
        byName.set(nameOf(inFlight), { deliveries: [delivery], wasRepeated: false });
      } else attempt.deliveries.push(delivery);
    }
    // Leave room in proportion to the rows read, which amortises the rebuild over the following polls.
    const countMax = byName.size + readCount + LOST_ANSWERS.attemptsMin;
    const attempts = { term, byName, countMax };
    this.#attempts.set(lane, attempts);
    return attempts;
  }

  async #repeatOne(
    request: ReceiveRequest,
    matcher: Matcher,
    name: DeliveryName,
  ): Promise<DeliveredMessage | null> {
    const { bodies, replica, time, locks } = this.#context;
    const { group, topic, queueId, queueOffset } = name;
    return locks.withLock(messageKey(group, topic, queueId, queueOffset), async () => {
      const inFlight = deliveryOf(replica.state, name);
      const unit = replica.state.queueUnit(topic, queueId, queueOffset);
      if (typeof inFlight === 'string' || unit === null) return null;
      const topicNumber = replica.state.topicNumber(topic);
      const stored = await readMessage(replica, unit);
      if (stored === null) return null;
      const reader = readerOf(request);
      const message = isForeign(stored, reader) ? await bodies.one(stored, reader) : stored;
      const leftMs = inFlight.invisibleUntilMs - time.nowMs();
      if (!matcher.matches(message)) {
        if (leftMs > 0) await this.#change(name, 0);
        return null;
      }
      const fullMs = invisibleMsOf(request);
      const isNearlyOver = leftMs < fullMs / 2;
      if (isNearlyOver) await this.#change(name, fullMs);
      // The offsets that clients see are deleted with the topic.
      if (replica.state.topicNumber(topic) !== topicNumber) return null;
      const delivery = {
        attempt: inFlight.attempt,
        handle: handleOf(replica.state, name),
        invisibleMs: isNearlyOver ? fullMs : leftMs,
      };
      return polledMessageOf(replica.state, message, delivery, request);
    });
  }

  /** Returns a message to the queue. That costs an attempt only if the message was alone in the unreadable answer. */
  async #giveBack(request: ReceiveRequest, name: DeliveryName, isAlone: boolean): Promise<void> {
    const { replica, locks } = this.#context;
    const { group, topic, queueId, queueOffset } = name;
    await locks.withLock(messageKey(group, topic, queueId, queueOffset), async () => {
      if (typeof deliveryOf(replica.state, name) === 'string') return;
      const pauseMs = Math.min(LOST_ANSWERS.pauseMs, invisibleMsOf(request));
      // Changing the handle stops the automatic renewals.
      await this.#change(name, isAlone ? pauseMs : 0, {
        newDeliveryId: successorOf(name.deliveryId),
        isSuspended: !isAlone,
      });
    });
  }

  async #change(
    name: DeliveryName,
    invisibleMs: number,
    handle: Pick<ChangeInvisibleCommand, 'isSuspended' | 'newDeliveryId'> = SAME_HANDLE,
  ): Promise<void> {
    const { proposer, time, wake } = this.#context;
    const invisibleUntilMs = time.nowMs() + invisibleMs;
    await proposer.proposeCommand(proposer.requireTerm(), {
      kind: 'changeInvisible',
      ...name,
      invisibleUntilMs,
      ...handle,
    });
    wake(name.group, name.topic);
  }
}

/** Whether the delivery may be a lost answer. A client that has changed a delivery has received it. */
function isAnswer({ attemptId, deliveryId }: InFlight): boolean {
  return attemptId !== '' && isFirstOfDelivery(deliveryId);
}

function laneOf({ group, topic }: ReceiveRequest): string {
  // Names have no blanks.
  return `${group} ${topic}`;
}
