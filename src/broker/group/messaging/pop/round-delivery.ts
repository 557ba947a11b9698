/** The second half of a dispatcher's round: reads the planned messages, proposes their deliveries, and answers the polls. */

import { assert } from '../../../../base/assert.ts';
import { QueueOffset, type Term } from '../../../../base/units.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { addresseeOf } from '../../../../protocol/message/addressee.ts';
import type { StoredDelivery } from '../../../../protocol/requests/consume.ts';
import type { ShownQueue } from '../../../../store/state/features/forks/shown-queue.ts';
import { isLeft } from '../../../../store/state/tables/consumers/deliveries.ts';
import type { DeliveredMessage } from '../../../common/broker-api.ts';
import { EXPANDING } from '../../../common/limits/messages.ts';
import { isForeign } from '../../../common/readable-bodies.ts';
import type { GroupContext } from '../../core/context.ts';
import { commandRecord, type EncodedRecord } from '../../core/leader/proposer.ts';
import type { DeliveryName } from '../../core/messages/in-flight.ts';
import { handleOf } from '../../core/messages/in-flight.ts';
import {
  isPlainRecord,
  messageOf,
  readRecordsUnlessGone,
} from '../../core/messages/message-reader.ts';
import { polledMessageOf } from '../../core/messages/shown-message.ts';
import { isComing } from './coming-messages.ts';
import { passesGate } from './gate-rules.ts';
import type { LostAnswers } from './lost-answers.ts';
import type { OrderGate } from './order-gate.ts';
import { acceptedOf, type PlannedMessage, type PlannedPoll, queuesOf } from './planned-poll.ts';
import { invisibleMsOf, type Poll, readerOf } from './poll.ts';
import { wasRewound } from './rewound-plans.ts';
import { isRationed, isTrial } from './suspects.ts';
import { takeBack } from './take-back.ts';
import type { Trials } from './trials.ts';

export interface RoundDeliveryOptions {
  readonly group: string;
  readonly topic: string;
  /** Names the consumer group and the topic. */
  readonly lane: string;
  readonly lostAnswers: LostAnswers;
  readonly orderGate: OrderGate;
  readonly trials: Trials;
  readonly nextDeliveryId: (term: Term, isClassic: boolean, crashCount: number) => string;
}

export class RoundDelivery {
  readonly #context: GroupContext;
  readonly #options: RoundDeliveryOptions;
  readonly #latestOf: (poll: Poll) => Poll;

  /** @param latestOf gives the poll that has replaced this one, or else itself */
  constructor(
    context: GroupContext,
    options: RoundDeliveryOptions,
    latestOf: (poll: Poll) => Poll,
  ) {
    this.#context = context;
    this.#options = options;
    this.#latestOf = latestOf;
  }

  isPaused(poll: Poll): boolean {
    return !poll.isOwn && this.#context.state.group(this.#options.group)?.isPaused === true;
  }

  /** @param onLeftOut called with the number of plans that are left to the next round */
  async deliver(
    term: Term,
    all: readonly PlannedPoll[],
    onLeftOut: (count: number) => void,
  ): Promise<void> {
    const { clock, positions, proposer, replica, time } = this.#context;
    const lateAtMs = clock.monotonicMs() + EXPANDING.answerMsMax;
    const topicNumber = replica.state.topicNumber(this.#options.topic);
    const isTopicGone = () => replica.state.topicNumber(this.#options.topic) !== topicNumber;
    const planned: PlannedPoll[] = [];
    for (const each of all) {
      each.messages = await this.#read(term, each);
      const reader = readerOf(each.poll.request);
      const hasForeign = each.messages.some(({ message }) => message && isForeign(message, reader));
      if (hasForeign && !(await this.#expand(each))) break;
      each.queues = queuesOf(each, replica.state.featureLevel >= LEVEL_OF.deliveryRanges);
      planned.push(each);
      if (hasForeign && clock.monotonicMs() >= lateAtMs) break;
    }
    onLeftOut(all.length - planned.length);
    // The command names the topic, so in a new one of that name it would skip the messages at these offsets.
    if (isTopicGone()) return;
    // Later plans build on the offsets of earlier ones, so if one plan is dropped, all are made again.
    const isDropped = planned.some(({ poll }) => poll.isGone || this.isPaused(poll));
    if (isDropped || this.#hasGateClosed(planned)) return;
    // A redelivery also names the next offset. Applied after a reset, it would undo the reset and skip those messages.
    const moving = positions.pending(this.#options);
    if (moving !== null) return moving;
    if (wasRewound(replica.state, this.#options, planned)) return;
    const atMs = time.nowMs();
    const changing = planned.filter(({ queues }) => queues.length > 0);
    if (changing.length === 0) return;
    const results = await proposer.propose(
      term,
      changing.map((each) => this.#record(each, atMs)),
    );
    // The offsets that clients see are deleted with the topic.
    if (isTopicGone()) return;
    for (const [at, each] of changing.entries()) {
      const result = results[at];
      assert(result?.kind === 'delivered', 'a delivery has its own result');
      this.#answer(term, each.poll, acceptedOf(each, result.accepted));
    }
  }

  /** A reset can withdraw the release of a span while the messages are read, without changing the offset here. */
  #hasGateClosed(planned: readonly PlannedPoll[]): boolean {
    const { group, orderGate, topic } = this.#options;
    const closed = orderGate.check(group, topic);
    if (closed.ends.size === 0) return false;
    return planned.some(({ plan, poll }) =>
      passesGate(plan, closed, poll.request.isInQueueOrder === true),
    );
  }

  /** Drops planned messages whose tag matched only by its hash, or that retention has removed. */
  async #read(term: Term, { poll, plan }: PlannedPoll): Promise<readonly PlannedMessage[]> {
    const { matcher, request } = poll;
    const messages: PlannedMessage[] = [];
    const units = plan.picks.map(({ unit }) => unit);
    const read = await readRecordsUnlessGone(
      this.#context.replica,
      units.filter((unit) => !isComing(unit)),
    );
    let readCount = 0;
    const records = units.map((unit) =>
      isComing(unit) ? unit.record : (read[readCount++] ?? null),
    );
    const isUndecoded =
      request.readsRecords === true &&
      plan.sizeBytes <= EXPANDING.grpcBodySizeBytesMax &&
      records.every((record, at) => record === null || isPlainRecord(record, units[at]!)); // one for each
    const ids: string[][] = [];
    for (let at = 0; at < records.length; at++) {
      const [pick, record = null] = [plan.picks[at]!, records[at]]; // one for each
      const isRead = record !== null && !(isUndecoded && matcher.takesAll);
      const message = isRead ? messageOf(record, pick.unit) : null;
      if (record === null || (message !== null && !matcher.matches(message))) {
        // A new message counts as consumed; a redelivery is left for other polls.
        if (pick.again !== null) poll.passOver(pick.queueId, pick.queueOffset);
        continue;
      }
      const crashCount = pick.again?.crashCount ?? 0;
      ids[crashCount] ??= [];
      const idsByQueue = ids[crashCount];
      const deliveryId =
        idsByQueue[pick.queueId] ??
        this.#options.nextDeliveryId(term, request.isClassic === true, crashCount);
      idsByQueue[pick.queueId] = deliveryId;
      const isRetry = pick.again === null && message !== null && addresseeOf(message) !== null;
      const counted = isRetry ? { ...pick, attempt: message.reconsumeTimes + 1 } : pick;
      messages.push({ pick: counted, record, message: isUndecoded ? null : message, deliveryId });
    }
    return messages;
  }

  /** @returns false if the messages do not fit in one answer: the poll needs a smaller plan */
  async #expand(each: PlannedPoll): Promise<boolean> {
    const { messages, plan, poll } = each;
    const stored = messages.map(({ message }) => message!); // one is compressed, so all are decoded
    const fitting =
      poll.expandedBefore(stored) ??
      (await this.#context.bodies.fit(stored, readerOf(poll.request)));
    const firstLeft = messages[fitting.length];
    if (firstLeft !== undefined) {
      poll.shrink(plan.picks.indexOf(firstLeft.pick), fitting);
      return false;
    }
    each.messages = messages.map((planned, at) => ({ ...planned, message: fitting[at]! })); // all fit
    return true;
  }

  #record({ poll, queues }: PlannedPoll, atMs: number): EncodedRecord {
    const { group, topic } = this.#options;
    const { clientId, attemptId, autoRenew } = poll.request;
    return commandRecord({
      kind: 'deliver',
      group,
      topic,
      clientId,
      autoRenew,
      attemptId,
      atMs,
      invisibleUntilMs: atMs + invisibleMsOf(poll.request),
      queues,
      relay: '',
    });
  }

  #answer(term: Term, poll: Poll, given: readonly PlannedMessage[]): void {
    if (given.length === 0) return;
    // The client may have repeated the attempt while the delivery was being proposed.
    const latest = this.#latestOf(poll);
    if (latest.isGone) {
      takeBack(
        this.#context,
        term,
        given.map((each) => this.#nameOf(each)),
      );
      return;
    }
    this.#options.lostAnswers.given(poll.request, () => given.map((each) => this.#nameOf(each)));
    const { clock, counters } = this.#context;
    const { group, lane, topic, trials } = this.#options;
    const { clientId } = poll.request;
    const suspect = given.find(({ pick }) => pick.again !== null && isTrial(pick.again));
    trials.onGiven(clientId, lane, suspect === undefined ? null : this.#nameOf(suspect));
    if (given.some(({ pick }) => pick.again !== null && isRationed(pick.again)))
      trials.noteRation(clientId, lane);
    counters.received += given.length;
    const sizeBytes = given.reduce((sum, { pick }) => sum + pick.unit.sizeBytes, 0);
    counters.traffic.deliver(group, topic, given.length, sizeBytes, clock.monotonicMs());
    counters.redelivered += given.filter(
      ({ pick: { again } }) => again !== null && !isLeft(again.expired),
    ).length;
    // The repeated poll may have come through another port.
    if (given[0]?.message === null && latest.request.readsRecords === true)
      latest.deliverStored(this.#stored(poll, given));
    else latest.deliver(given.map((each) => this.#delivered(poll, each)));
  }

  #stored(poll: Poll, given: readonly PlannedMessage[]): readonly StoredDelivery[] {
    const { state } = this.#context;
    const invisibleMs = invisibleMsOf(poll.request);
    const queues: ShownQueue[] = [];
    return given.map((each) => {
      const { attempt, queueId } = each.pick;
      queues[queueId] ??= state.shownQueue(this.#options.topic, queueId);
      const queueOffset = QueueOffset(queues[queueId].shown(each.pick.queueOffset));
      const handle = handleOf(state, this.#nameOf(each));
      return { record: each.record, queueOffset, attempt, handle, invisibleMs };
    });
  }

  #delivered(poll: Poll, each: PlannedMessage): DeliveredMessage {
    const handle = handleOf(this.#context.state, this.#nameOf(each));
    const delivery = {
      attempt: each.pick.attempt,
      handle,
      invisibleMs: invisibleMsOf(poll.request),
    };
    const message = each.message ?? messageOf(each.record, each.pick.unit);
    return polledMessageOf(this.#context.state, message, delivery, poll.request);
  }

  #nameOf({ pick, deliveryId }: PlannedMessage): DeliveryName {
    const { group, topic } = this.#options;
    return { group, topic, queueId: pick.queueId, queueOffset: pick.queueOffset, deliveryId };
  }
}
