/**
 * Delivers one topic to one consumer group. Polls wait here; a round plans for many of them at once, proposes the
 * decisions together, and answers when they are applied.
 *
 * Invariants:
 * - One round runs at a time, so two polls never get the same message.
 * - The work of a round is bounded (`STEPS`), however many polls wait and however many deliveries have expired.
 * - A message is handed out only after its delivery is applied, and only if apply accepted it.
 * - A poll that is cancelled before the proposal costs nothing; after it, its messages become visible again at once, and lose no attempt.
 */

import { assert } from '../../../../base/assert.ts';
import type { LruCache } from '../../../../base/lru-cache.ts';
import type { QueueOffset, Term } from '../../../../base/units.ts';
import type { Timer } from '../../../../io/clock.ts';
import type { GroupConfig, TopicConfig } from '../../../../store/state/derived-state.ts';
import { isExpected } from '../../../common/leadership-lost.ts';
import { MEMBER_FILTERS, STEPS, SUSPECTS } from '../../../common/limits/consume.ts';
import { PULL_LIMITS } from '../../../common/limits/pull.ts';
import { deadLetterTopicOf } from '../../../common/names.ts';
import { Slices } from '../../../common/slices.ts';
import type { Matcher } from '../../core/consume/matcher.ts';
import { RecordScan, type UnreadMessage } from '../../core/consume/record-scan.ts';
import type { GroupContext } from '../../core/context.ts';
import { type MessageKey, messageKey, type ReleaseLock } from '../../core/leader/message-locks.ts';
import { groupNotFound, topicNotFound } from '../../core/metadata/metadata.ts';
import type { DeadLetterMover } from '../dead-letters/dead-letter-mover.ts';
import type { QueueOwnership } from '../pull/queue-ownership.ts';
import { comingUnit, takesComing } from './coming-messages.ts';
import type { DeliveryPlan, PlanOptions } from './delivery-plan.ts';
import { type DueWindow, FIRST_WINDOW } from './due-window.ts';
import { IdlePolls, type IdlePollsOptions } from './idle-polls.ts';
import type { PlannedPoll } from './planned-poll.ts';
import type { Poll } from './poll.ts';
import { type Findings, noFindings, PollPass } from './poll-pass.ts';
import { mayDeliver, type QueueSurvey, surveyQueues } from './queue-survey.ts';
import { RoundDelivery, type RoundDeliveryOptions } from './round-delivery.ts';
import { RoundPlanner } from './round-planner.ts';
import { StoppedPolls } from './stopped-polls.ts';
import type { Suspects } from './suspects.ts';

export interface PopDispatcherOptions extends RoundDeliveryOptions {
  readonly deadLetterMover: DeadLetterMover;
  readonly matcherOf: (poll: Poll) => Matcher;
  /** By lane. */
  readonly windows: LruCache<string, DueWindow>;
  readonly suspects: Suspects;
  readonly ownership: Pick<QueueOwnership, 'giveBackIfSilent'>;
  readonly lite: IdlePollsOptions['lite'];
  /** Called when no poll waits any more. */
  readonly onIdle: () => void;
}

/** What a round is about to do. */
interface Decision {
  readonly term: Term;
  readonly topic: TopicConfig;
  readonly group: GroupConfig;
  readonly survey: QueueSurvey;
  readonly gateRetryInMs: number | null;
  readonly findings: Findings;
  /** See `PollPass.advance`. */
  readonly pollCount: number;
  readonly planned: PlannedPoll[];
  /** Messages that the filters must read before the plans can go further. */
  readonly unread: UnreadMessage[];
}

export class PopDispatcher {
  /** The last pass found as many deliveries in flight as a consumer group may have. */
  isFull = false;
  readonly #context: GroupContext;
  readonly #options: PopDispatcherOptions;
  readonly #scan: RecordScan;
  readonly #delivery: RoundDelivery;
  readonly #stopped: StoppedPolls;
  readonly #idle: IdlePolls;
  readonly #polls = new Set<Poll>();
  /** The latest poll of each attempt. A client that repeats an attempt has abandoned its earlier polls. */
  readonly #latestByName = new Map<string, Poll>();
  /** The polls whose last plan, if any, did not come out empty. */
  readonly #unchecked = new Set<Poll>();
  /** The polls for which the running round has found something. */
  readonly #found = new Set<Poll>();
  #running = false;
  /** Something changed after the running pass began. */
  #dirty = false;
  #expiryTimer: Timer | null = null;
  #startQueue = 0;
  /** The last pass left a poll waiting because of a suspect. */
  #isWithholding = false;
  /**
   * How many more times the wide window may wrap around. After two laps, the polls have seen every expired delivery
   * since the last change.
   */
  #lapsLeft = 0;

  constructor(context: GroupContext, options: PopDispatcherOptions) {
    this.#context = context;
    this.#options = options;
    this.#scan = new RecordScan(context.replica, context.clock);
    this.#delivery = new RoundDelivery(context, options, (poll) => this.#latestOf(poll));
    this.#stopped = new StoppedPolls(context, options.topic);
    this.#idle = new IdlePolls(context.state, options);
  }

  add(poll: Poll): void {
    this.#polls.add(poll);
    this.#unchecked.add(poll);
    this.#idle.activate(poll);
    if (poll.request.attemptId !== '') this.#latestByName.set(poll.name, poll);
    this.wake();
  }

  remove(poll: Poll): void {
    this.#polls.delete(poll);
    this.#unchecked.delete(poll);
    this.#idle.remove(poll);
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
    this.#lapsLeft = 2;
    this.#passAgain();
  }

  #passAgain(): void {
    this.#dirty = true;
    // Failures become the answers of the polls; a rejection is a bug and ends the process.
    if (!this.#running && this.#polls.size > 0) void this.#run();
  }

  /** Messages of the topic are on their way into the log. */
  onQueued(): void {
    if (this.#expectsComing) this.#passAgain();
  }

  /** Checks only the oldest poll, because the polls of a consumer group are usually alike. */
  get #expectsComing(): boolean {
    return takesComing(this.#context, this.#polls.values().next().value);
  }

  onAcknowledged(): void {
    if (this.#isWithholding || this.isFull) this.wake();
  }

  #latestOf(poll: Poll): Poll {
    return this.#latestByName.get(poll.name) ?? poll;
  }

  async #run(): Promise<void> {
    this.#running = true;
    let pass: PollPass | null = null;
    let slices: Slices | null = null;
    while ((this.#dirty || pass !== null) && this.#polls.size > 0) {
      if (slices?.isOver) await slices.pause();
      slices ??= new Slices(this.#context.clock);
      if (pass === null) this.#dirty = false;
      pass ??= new PollPass(this.#polls);
      try {
        // A round that awaited a commit has yielded to the event loop, so a new time slice begins.
        if (await this.#round(pass)) slices = null;
      } catch (error) {
        if (!isExpected(error)) throw error;
        this.failAll(error);
        pass = null;
      }
      if (pass?.isOver) pass = null;
      for (const poll of this.#found) poll.onRoundOver();
      this.#found.clear();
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

  /** @returns whether it had something to deliver or to skip */
  async #round(pass: PollPass): Promise<boolean> {
    this.#scan.beginRound();
    let decision = this.#decide(pass);
    while (decision.unread.length > 0 && !this.#scan.isOver) {
      await this.#scan.read(decision.unread);
      decision = this.#decide(pass);
    }
    // There was no await since the survey, so its redeliveries can still be locked.
    const { term, planned, findings, group, topic, survey } = decision;
    const { deadLetterMover } = this.#options;
    for (const { queueId, inFlight } of survey.exhausted) {
      if (deadLetterMover.hasRoom)
        deadLetterMover.moveInBackground({ group, topic, queueId, inFlight });
    }
    pass.advance(decision.pollCount, findings);
    this.#isWithholding ||= findings.isWithholding;
    if (pass.isOver) this.#endPass(pass.findings, decision);
    if (planned.length === 0) return false;
    this.#startQueue += planned.length;
    const releases = this.#lockRedeliveries(planned);
    try {
      // Rewind the rotation for the plans that were left out, so that the next round starts at the same queue.
      await this.#delivery.deliver(term, planned, (count) => {
        this.#startQueue -= count;
      });
    } finally {
      for (const release of releases) release();
    }
    return true;
  }

  #decide(pass: PollPass): Decision {
    const { appender, locks, proposer, replica, time } = this.#context;
    const term = proposer.requireTerm();
    const topic = replica.state.topic(this.#options.topic);
    if (topic === null) throw topicNotFound(this.#options.topic);
    const group = replica.state.group(this.#options.group);
    if (group === null) throw groupNotFound(this.#options.group);

    const { ends, openings, retryInMs } = this.#options.orderGate.check(group.group, topic.topic);
    const window = this.#window;
    const { polls, wantedCount } = pass.next(window.isWide ? STEPS.widePollsMax : STEPS.pollsMax);
    const survey = surveyQueues({
      state: replica.state,
      topic,
      group,
      window,
      wantedCount,
      startQueue: this.#startQueue,
      orderedEnds: ends,
      openings,
      nowMs: time.nowMs(),
      isDeadLetterTopic: topic.topic === deadLetterTopicOf(group),
      inFlightCountMax: this.#context.inFlightCountMax,
      suspects: this.#options.suspects,
      comingEnd: (queueId) =>
        this.#expectsComing ? appender.queuedEnd({ term, topic: topic.topic, queueId }) : 0,
      isLocked: (queueId, at) => locks.isLocked(this.#keyOf(queueId, at)),
    });
    const plans = this.#plan(polls, pass.isFirstRound, survey, group);
    return { term, topic, group, survey, gateRetryInMs: retryInMs, ...plans };
  }

  get #window(): DueWindow {
    return this.#options.windows.get(this.#options.lane) ?? FIRST_WINDOW;
  }

  /** Decides when the next pass begins, if nothing changes. */
  #endPass(findings: Findings, { survey, gateRetryInMs }: Decision): void {
    const { clock, time } = this.#context;
    if (findings.isBusy) this.#dirty = true;
    this.#isWithholding = findings.isWithholding;
    this.isFull = survey.isFull;
    const awaitsMover = survey.exhausted.length > 0 && !this.#options.deadLetterMover.hasRoom;
    const isStuck = survey.hasUndecided || survey.isFull || findings.isWithholding || awaitsMover;
    const wakeInMs = Math.min(
      (survey.nextExpiryMs ?? Infinity) - time.nowMs(),
      gateRetryInMs ?? Infinity,
      isStuck ? SUSPECTS.recheckMs : Infinity,
      findings.isLeaving ? MEMBER_FILTERS.tellPeriodMs : Infinity,
      this.#stopped.onRound(findings.isBusy ? null : findings.stopped),
      this.#askForPulledQueues(),
    );
    const lookInMs =
      this.#moveWindow(findings, survey) && !awaitsMover ? STEPS.duePauseMs : Infinity;
    const inMs = Math.min(wakeInMs, lookInMs);
    const onTime = () => (wakeInMs <= lookInMs ? this.wake() : this.#passAgain());
    this.#expiryTimer?.cancel();
    this.#expiryTimer = inMs === Infinity ? null : clock.setTimer(Math.max(1, inMs), onTime);
  }

  /** @returns whether the polls have yet to look through the next window */
  #moveWindow({ hasRoom, isFilled }: Findings, survey: QueueSurvey): boolean {
    const { lane, windows } = this.#options;
    const { isWide, place } = this.#window;
    if (!survey.hasBacklog) {
      windows.delete(lane);
      return false;
    }
    const isMoving = isWide && hasRoom && !isFilled;
    const next = isMoving ? (survey.nextPlace ?? FIRST_WINDOW.place) : place;
    windows.set(lane, { isWide: hasRoom, place: next });
    if (hasRoom && !isWide) this.#dirty = true;
    if (isMoving && survey.nextPlace === null) this.#lapsLeft--;
    return isMoving && this.#lapsLeft > 0 && survey.views.some(({ isCut }) => isCut);
  }

  /** Pull members may leave while the polls wait. @returns the time until the next round */
  #askForPulledQueues(): number {
    const { group, topic, ownership } = this.#options;
    if (this.#context.state.pulling.queues(group, topic).size === 0) return Infinity;
    for (const { isOwn } of this.#polls) {
      if (isOwn) continue;
      ownership.giveBackIfSilent(group, topic);
      break;
    }
    return PULL_LIMITS.recheckMs;
  }

  #plan(next: readonly Poll[], isFirstRound: boolean, survey: QueueSurvey, group: GroupConfig) {
    const planned: PlannedPoll[] = [];
    const unread: UnreadMessage[] = [];
    const findings = noFindings();
    const round = new RoundPlanner(this.#context, this.#options, group, survey.views);
    // With a backlog, a poll may end empty only after the wide window was searched.
    const mayEnd = !survey.hasBacklog || this.#window.isWide;
    const [found, empty] = [new Set<Poll>(), new Set<Poll>()];
    const chosen = isFirstRound ? this.#idle.worthPlanning(survey.views, empty) : null;
    let [pollCount, pickedCount, sizeBytes, passedCount, isCut] = [0, 0, 0, 0, false];
    for (const poll of chosen ?? next) {
      isCut = pollCount >= STEPS.pollsMax || pickedCount >= STEPS.wantedMax;
      isCut ||= sizeBytes >= STEPS.sizeBytesMax || passedCount >= STEPS.passedMax;
      if (isCut || !survey.views.some(mayDeliver)) break;
      pollCount++;
      if (poll.isGone) continue;
      if (this.#latestOf(poll) !== poll || this.#delivery.isPaused(poll)) {
        this.#onNothingFound(poll);
        continue;
      }
      const matcher = this.#options.matcherOf(poll);
      const plan = round.plan(poll, this.#planOptions(poll, matcher, planned.length));
      if (plan?.picks.length === 0) empty.add(poll);
      if (plan !== null && this.#noteClaims(plan)) findings.isLeaving = true;
      const isFilled = plan?.picks.filter(({ again }) => again !== null).length === poll.countMax;
      findings.isFilled ||= isFilled;
      findings.hasRoom ||= !isFilled;
      if (plan === null || (plan.nextOffsets.size === 0 && plan.unread.length === 0)) {
        const views = plan?.stoppedIn ?? [];
        if (views.length > 0) findings.stopped ??= { poll, views };
        const isStopped = views.length > 0 && this.#stopped.isWorthRepeating({ poll, views });
        if (mayEnd) this.#onNothingFound(poll, isStopped ? 'stopped' : 'empty');
        continue;
      }
      for (const unit of plan.unread) unread.push({ matcher, unit });
      for (const set of [found, this.#found, this.#unchecked]) set.add(poll);
      this.#idle.activate(poll);
      poll.onFound();
      if (plan.nextOffsets.size > 0) planned.push({ poll, plan, messages: [], queues: [] });
      pickedCount += plan.picks.length;
      sizeBytes += plan.sizeBytes;
      passedCount += plan.unread.length;
      for (const count of plan.passedCounts.values()) passedCount += count;
    }
    findings.isWithholding = round.isWithholding;
    findings.isBusy = found.size > 0;
    // If the round could not plan all chosen polls, the pass continues with every poll.
    if (chosen !== null) pollCount = isCut ? 0 : Infinity;
    if (survey.views.some(mayDeliver)) return { planned, unread, findings, pollCount };
    // The polls that were empty before need not be visited, however many they are.
    for (const poll of this.#unchecked) if (!found.has(poll)) this.#onNothingFound(poll);
    return { planned, unread, findings, pollCount: Infinity };
  }

  #planOptions(poll: Poll, matcher: Matcher, plannedCount: number): PlanOptions {
    const { proposer, state } = this.#context;
    const { lite, topic } = this.#options;
    const term = proposer.requireTerm();
    return {
      coming: takesComing(this.#context, poll)
        ? (queueId, at) => comingUnit(this.#context, { term, topic, queueId }, at)
        : undefined,
      state,
      topic,
      priorityQueues: state.topic(topic)?.priorityQueues ?? [],
      matcher,
      skipEnd: poll.skipEnd,
      lookAhead: this.#scan.lookAhead,
      countMax: poll.countMax,
      isInQueueOrder: poll.request.isInQueueOrder === true,
      only: lite.orderKeysFor(poll.request),
      startQueue: this.#startQueue + plannedCount,
      isPassedOver: (queueId, queueOffset) => poll.hasPassedOver(queueId, queueOffset),
    };
  }

  #onNothingFound(poll: Poll, why: 'empty' | 'stopped' = 'empty'): void {
    if (why === 'empty') this.#unchecked.delete(poll);
    else this.#unchecked.add(poll);
    this.#idle.file(poll);
    poll.onNothingFound(why);
  }

  /**
   * Reports messages that wait for another member's filter: a pull member gets them only after a takeover.
   * @returns whether the plan has such a message
   */
  #noteClaims({ claims }: DeliveryPlan): boolean {
    const { group, topic } = this.#options;
    for (const [queueId, { claim, queueOffset }] of claims)
      this.#context.takeovers.stopped({ group, topic, queueId }, queueOffset, claim);
    return claims.size > 0;
  }

  #lockRedeliveries(planned: readonly PlannedPoll[]): ReleaseLock[] {
    const releases: ReleaseLock[] = [];
    for (const { plan } of planned) {
      for (const { queueId, queueOffset, again } of plan.picks) {
        if (again === null) continue;
        const release = this.#context.locks.tryLock(this.#keyOf(queueId, queueOffset));
        assert(release !== null, 'the survey leaves locked messages out');
        releases.push(release);
      }
    }
    return releases;
  }

  #keyOf(queueId: number, queueOffset: QueueOffset): MessageKey {
    return messageKey(this.#options.group, this.#options.topic, queueId, queueOffset);
  }
}
