/**
 * Delivers one topic to one consumer group. Polls wait here; a round plans for all of them at once, proposes the
 * decisions together, and answers when they are applied.
 *
 * Invariants:
 * - One round runs at a time, so two polls never get the same message.
 * - A message is handed out only after its delivery is applied, and only if apply accepted it.
 * - A poll that is cancelled before the proposal costs nothing; after it, its messages become visible again at once, and lose no attempt.
 */

import { assert } from '../../../../base/assert.ts';
import type { QueueOffset, Term } from '../../../../base/units.ts';
import type { Timer } from '../../../../io/clock.ts';
import { addresseeOf } from '../../../../protocol/message/addressee.ts';
import type { GroupConfig, TopicConfig } from '../../../../store/state/derived-state.ts';
import { isLeft } from '../../../../store/state/tables/consumers/deliveries.ts';
import type { DeliveredMessage } from '../../../common/broker-api.ts';
import { isExpected } from '../../../common/leadership-lost.ts';
import { MEMBER_FILTERS, SUSPECTS } from '../../../common/limits/consume.ts';
import { EXPANDING } from '../../../common/limits/messages.ts';
import { PULL_LIMITS } from '../../../common/limits/pull.ts';
import { deadLetterTopicOf } from '../../../common/names.ts';
import { isForeign } from '../../../common/readable-bodies.ts';
import type { Matcher } from '../../core/consume/matcher.ts';
import { RecordScan, type UnreadMessage } from '../../core/consume/record-scan.ts';
import type { GroupContext } from '../../core/context.ts';
import { type MessageKey, messageKey, type ReleaseLock } from '../../core/leader/message-locks.ts';
import { commandRecord, type EncodedRecord } from '../../core/leader/proposer.ts';
import type { DeliveryName } from '../../core/messages/in-flight.ts';
import { handleOf } from '../../core/messages/in-flight.ts';
import { readMessages } from '../../core/messages/message-reader.ts';
import { polledMessageOf } from '../../core/messages/shown-message.ts';
import { groupNotFound, topicNotFound } from '../../core/metadata/metadata.ts';
import type { DeadLetterMover } from '../dead-letters/dead-letter-mover.ts';
import type { LiteTopics } from '../lite/lite-topics.ts';
import type { QueueOwnership } from '../pull/queue-ownership.ts';
import { type DeliveryPlan, passesGate } from './delivery-plan.ts';
import type { LostAnswers } from './lost-answers.ts';
import type { Closed, OrderGate } from './order-gate.ts';
import { acceptedOf, type PlannedMessage, type PlannedPoll, queuesOf } from './planned-poll.ts';
import { invisibleMsOf, type Poll, readerOf } from './poll.ts';
import { mayDeliver, type QueueSurvey, surveyQueues } from './queue-survey.ts';
import { wasRewound } from './rewound-plans.ts';
import { RoundPlanner } from './round-planner.ts';
import { type StoppedPoll, StoppedPolls } from './stopped-polls.ts';
import { isRationed, isTrial, type Suspects } from './suspects.ts';
import { takeBack } from './take-back.ts';
import type { Trials } from './trials.ts';

export interface PopDispatcherOptions {
  readonly group: string;
  readonly topic: string;
  /** Names the consumer group and the topic. */
  readonly lane: string;
  readonly deadLetterMover: DeadLetterMover;
  readonly lostAnswers: LostAnswers;
  readonly orderGate: OrderGate;
  readonly matcherOf: (poll: Poll) => Matcher;
  readonly suspects: Suspects;
  readonly trials: Trials;
  readonly ownership: Pick<QueueOwnership, 'giveBackIfSilent'>;
  readonly lite: Pick<LiteTopics, 'orderKeysFor'>;
  readonly nextDeliveryId: (term: Term, isClassic: boolean, crashCount: number) => string;
  /** Called when no poll waits any more. */
  readonly onIdle: () => void;
}

/** What a round is about to do. */
interface Decision {
  readonly term: Term;
  readonly planned: PlannedPoll[];
  /** Messages that the filters must read before the plans can go further. */
  readonly unread: UnreadMessage[];
}

export class PopDispatcher {
  readonly #context: GroupContext;
  readonly #options: PopDispatcherOptions;
  readonly #scan: RecordScan;
  readonly #stopped: StoppedPolls;
  readonly #polls = new Set<Poll>();
  /** The latest poll of each attempt. A client that repeats an attempt has abandoned its earlier polls. */
  readonly #latestByName = new Map<string, Poll>();
  #running = false;
  /** Something changed after the running round surveyed the queues. */
  #dirty = false;
  #expiryTimer: Timer | null = null;
  #startQueue = 0;
  /** The last plan left a poll waiting because of a suspect. */
  #isWithholding = false;
  /** The last plan left a message for a member with another filter, which may go away. */
  #isLeaving = false;

  constructor(context: GroupContext, options: PopDispatcherOptions) {
    this.#context = context;
    this.#options = options;
    this.#scan = new RecordScan(context.replica, context.clock);
    this.#stopped = new StoppedPolls(context, options.topic);
  }

  add(poll: Poll): void {
    this.#polls.add(poll);
    if (poll.request.attemptId !== '') this.#latestByName.set(poll.name, poll);
    this.wake();
  }

  remove(poll: Poll): void {
    this.#polls.delete(poll);
    if (this.#latestOf(poll) === poll) this.#latestByName.delete(poll.name);
    this.#endIfIdle();
  }

  failAll(error: unknown): void {
    for (const poll of [...this.#polls]) poll.fail(error);
  }

  *clientIds(): Generator<string> {
    for (const { isGone, request } of this.#polls) if (!isGone) yield request.clientId;
  }

  /** Called when there may be something to deliver. */
  wake(): void {
    this.#dirty = true;
    // Failures become the answers of the polls; a rejection is a bug and ends the process.
    if (!this.#running && this.#polls.size > 0) void this.#run();
  }

  onAcknowledged(): void {
    if (this.#isWithholding) this.wake();
  }

  #latestOf(poll: Poll): Poll {
    return this.#latestByName.get(poll.name) ?? poll;
  }

  async #run(): Promise<void> {
    this.#running = true;
    while (this.#dirty && this.#polls.size > 0) {
      this.#dirty = false;
      try {
        await this.#round();
      } catch (error) {
        if (!isExpected(error)) throw error;
        this.failAll(error);
      }
    }
    this.#running = false;
    this.#endIfIdle();
  }

  #endIfIdle(): void {
    if (this.#running || this.#polls.size > 0) return;
    this.#expiryTimer?.cancel();
    this.#expiryTimer = null;
    this.#options.onIdle();
  }

  async #round(): Promise<void> {
    this.#scan.beginRound();
    let decision = this.#decide();
    while (decision.unread.length > 0 && !this.#scan.isOver) {
      await this.#scan.read(decision.unread);
      decision = this.#decide();
    }
    // There was no await since the survey, so its redeliveries can still be locked.
    const { term, planned, unread } = decision;
    // The remaining polls get another round.
    if (planned.length > 0 || unread.length > 0) this.#dirty = true;
    if (planned.length === 0) return;
    this.#startQueue += planned.length;
    const releases = this.#lockRedeliveries(planned);
    try {
      await this.#deliver(term, planned);
    } finally {
      for (const release of releases) release();
    }
  }

  #decide(): Decision {
    const { proposer, replica } = this.#context;
    const { deadLetterMover } = this.#options;
    const term = proposer.requireTerm();
    const topic = replica.state.topic(this.#options.topic);
    if (topic === null) throw topicNotFound(this.#options.topic);
    const group = replica.state.group(this.#options.group);
    if (group === null) throw groupNotFound(this.#options.group);

    const { ends, retryInMs } = this.#options.orderGate.check(group.group, topic.topic);
    const survey = this.#survey(topic, group, ends);
    for (const { queueId, inFlight } of survey.exhausted) {
      deadLetterMover.moveInBackground({ group, topic, queueId, inFlight });
    }
    const { planned, stopped, unread } = this.#plan(survey, group);
    const stoppedMs = this.#stopped.onRound(planned.length + unread.length === 0 ? stopped : null);
    const pulledMs = this.#askForPulledQueues();
    const recheckMs = survey.hasUndecided || this.#isWithholding ? SUSPECTS.recheckMs : Infinity;
    const leftMs = this.#isLeaving ? MEMBER_FILTERS.tellPeriodMs : Infinity;
    this.#armTimer(
      survey.nextExpiryMs,
      Math.min(retryInMs ?? Infinity, recheckMs, stoppedMs, pulledMs, leftMs),
    );
    return { term, planned, unread };
  }

  /** Pull members may leave while the polls wait. @returns the time until the next round */
  #askForPulledQueues(): number {
    const { group, topic, ownership } = this.#options;
    if (this.#context.state.pulling.queues(group, topic).size === 0) return Infinity;
    if ([...this.#polls].some(({ isOwn }) => !isOwn)) ownership.giveBackIfSilent(group, topic);
    return PULL_LIMITS.recheckMs;
  }

  #survey(topic: TopicConfig, group: GroupConfig, orderedEnds: Closed['ends']): QueueSurvey {
    const { replica, time, locks } = this.#context;
    return surveyQueues({
      state: replica.state,
      topic,
      group,
      orderedEnds,
      nowMs: time.nowMs(),
      isDeadLetterTopic: topic.topic === deadLetterTopicOf(group),
      suspects: this.#options.suspects,
      isLocked: (queueId, at) => locks.isLocked(this.#keyOf(queueId, at)),
    });
  }

  #plan(
    survey: QueueSurvey,
    group: GroupConfig,
  ): Omit<Decision, 'term'> & { stopped: StoppedPoll | null } {
    const { replica } = this.#context;
    const planned: PlannedPoll[] = [];
    const unread: UnreadMessage[] = [];
    let stopped: StoppedPoll | null = null;
    this.#isLeaving = false;
    const round = new RoundPlanner(this.#context, this.#options, group, survey.views);
    for (const poll of [...this.#polls]) {
      if (poll.isGone) continue;
      if (!survey.views.some(mayDeliver) || this.#latestOf(poll) !== poll || this.#isPaused(poll)) {
        poll.onNothingFound();
        continue;
      }
      const matcher = this.#options.matcherOf(poll);
      const plan = round.plan(poll, {
        state: replica.state,
        topic: this.#options.topic,
        priorityQueues: replica.state.topic(this.#options.topic)?.priorityQueues ?? [],
        matcher,
        skipEnd: poll.skipEnd,
        lookAhead: this.#scan.lookAhead,
        countMax: poll.countMax,
        isInQueueOrder: poll.request.isInQueueOrder === true,
        only: this.#options.lite.orderKeysFor(poll.request),
        startQueue: this.#startQueue + planned.length,
        isPassedOver: (queueId, queueOffset) => poll.hasPassedOver(queueId, queueOffset),
      });
      if (plan !== null) this.#noteClaims(plan);
      if (plan === null || (plan.nextOffsets.size === 0 && plan.unread.length === 0)) {
        const views = plan?.stoppedIn ?? [];
        if (views.length > 0) stopped ??= { poll, views };
        const isStopped = views.length > 0 && this.#stopped.isWorthRepeating({ poll, views });
        poll.onNothingFound(isStopped ? 'stopped' : 'empty');
        continue;
      }
      for (const unit of plan.unread) unread.push({ matcher, unit });
      poll.onFound();
      if (plan.nextOffsets.size > 0) planned.push({ poll, plan, messages: [], queues: [] });
    }
    this.#isWithholding = round.isWithholding;
    return { planned, stopped, unread };
  }

  /** A member that pulls gets such a message only if it takes over. */
  #noteClaims({ claims }: DeliveryPlan): void {
    const { group, topic } = this.#options;
    for (const [queueId, { claim, queueOffset }] of claims) {
      this.#context.takeovers.stopped({ group, topic, queueId }, queueOffset, claim);
      this.#isLeaving = true;
    }
  }

  #isPaused(poll: Poll): boolean {
    return !poll.isOwn && this.#context.state.group(this.#options.group)?.isPaused === true;
  }

  #lockRedeliveries(planned: readonly PlannedPoll[]): ReleaseLock[] {
    const releases: ReleaseLock[] = [];
    for (const { queueId, queueOffset, again } of planned.flatMap(({ plan }) => plan.picks)) {
      if (again === null) continue;
      const release = this.#context.locks.tryLock(this.#keyOf(queueId, queueOffset));
      assert(release !== null, 'the survey leaves locked messages out');
      releases.push(release);
    }
    return releases;
  }

  async #deliver(term: Term, all: readonly PlannedPoll[]): Promise<void> {
    const { clock, positions, proposer, replica, time } = this.#context;
    const lateAtMs = clock.monotonicMs() + EXPANDING.answerMsMax;
    const topicNumber = replica.state.topicNumber(this.#options.topic);
    const planned: PlannedPoll[] = [];
    for (const each of all) {
      each.messages = await this.#read(term, each);
      const reader = readerOf(each.poll.request);
      const hasForeign = each.messages.some(({ message }) => isForeign(message, reader));
      if (hasForeign && !(await this.#expand(each))) break;
      each.queues = queuesOf(each);
      planned.push(each);
      if (hasForeign && clock.monotonicMs() >= lateAtMs) break;
    }
    // The next round plans for the other polls, from the same queue on.
    this.#startQueue -= all.length - planned.length;
    // Later plans build on the offsets of earlier ones, so if one plan is dropped, all are made again.
    const isDropped = planned.some(({ poll }) => poll.isGone || this.#isPaused(poll));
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
    if (replica.state.topicNumber(this.#options.topic) !== topicNumber) return;
    for (const [at, each] of changing.entries()) {
      const result = results[at];
      assert(result?.kind === 'delivered', 'a delivery has its own result');
      this.#answer(term, each.poll, acceptedOf(each, result.accepted));
    }
  }

  /** A reset can withdraw a release while the messages are read, and leave the offset here as it was. */
  #hasGateClosed(planned: readonly PlannedPoll[]): boolean {
    const { group, orderGate, topic } = this.#options;
    const { ends } = orderGate.check(group, topic);
    if (ends.size === 0) return false;
    return planned.some(({ plan, poll }) =>
      passesGate(plan, ends, poll.request.isInQueueOrder === true),
    );
  }

  /** Drops planned messages whose tag matched only by its hash, or that retention has removed. */
  async #read(term: Term, { poll, plan }: PlannedPoll): Promise<readonly PlannedMessage[]> {
    const messages: PlannedMessage[] = [];
    const units = plan.picks.map(({ unit }) => unit);
    const stored = await readMessages(this.#context.replica, units);
    const ids: string[][] = [];
    for (const [at, pick] of plan.picks.entries()) {
      const message = stored[at] ?? null;
      if (message === null || !poll.matcher.matches(message)) {
        // A new message counts as consumed; a redelivery is left for other polls.
        if (pick.again !== null) poll.passOver(pick.queueId, pick.queueOffset);
        continue;
      }
      const crashCount = pick.again?.crashCount ?? 0;
      ids[crashCount] ??= [];
      const idsByQueue = ids[crashCount];
      const deliveryId =
        idsByQueue[pick.queueId] ??
        this.#options.nextDeliveryId(term, poll.request.isClassic === true, crashCount);
      idsByQueue[pick.queueId] = deliveryId;
      const isRetry = pick.again === null && addresseeOf(message) !== null;
      const counted = isRetry ? { ...pick, attempt: message.reconsumeTimes + 1 } : pick;
      messages.push({ pick: counted, message, deliveryId });
    }
    return messages;
  }

  /** @returns false if the messages do not fit in one answer: the poll needs a smaller plan */
  async #expand(each: PlannedPoll): Promise<boolean> {
    const { messages, plan, poll } = each;
    const stored = messages.map(({ message }) => message);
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
    this.#options.lostAnswers.given(
      poll.request,
      given.map((each) => this.#nameOf(each)),
    );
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
    latest.deliver(given.map((each) => this.#delivered(poll, each)));
  }

  #delivered(poll: Poll, each: PlannedMessage): DeliveredMessage {
    const handle = handleOf(this.#context.state, this.#nameOf(each));
    const delivery = {
      attempt: each.pick.attempt,
      handle,
      invisibleMs: invisibleMsOf(poll.request),
    };
    return polledMessageOf(this.#context.state, each.message, delivery, poll.request);
  }

  #nameOf({ pick, deliveryId }: PlannedMessage): DeliveryName {
    const { group, topic } = this.#options;
    return { group, topic, queueId: pick.queueId, queueOffset: pick.queueOffset, deliveryId };
  }

  #armTimer(nextExpiryMs: number | null, retryInMs: number): void {
    const { clock, time } = this.#context;
    this.#expiryTimer?.cancel();
    const inMs = Math.min((nextExpiryMs ?? Infinity) - time.nowMs(), retryInMs);
    this.#expiryTimer =
      inMs === Infinity ? null : clock.setTimer(Math.max(1, inMs), () => this.wake());
  }

  #keyOf(queueId: number, queueOffset: QueueOffset): MessageKey {
    return messageKey(this.#options.group, this.#options.topic, queueId, queueOffset);
  }
}
