/**
 * Carries every send from this node to a leader (ADR-15). The sends of a turn leave in one request for each broker
 * group, and each gets its own outcome. A send follows the refusal of a group that is closed or has handed over its queue.
 *
 * Invariant: the sends of a queue reach its leader in the order in which they came here, whatever their kind or size. They
 * wait in one lane, which has one call on its way at a time, and what is refused goes back to its front. Calls overlap only
 * while this node's own broker group has long stored the queue: they arrive in order, and after a seal all are refused.
 * A send leaves its lane only after a call that nothing overlapped, since an earlier send could still come back.
 * If the topic was created anew or reopened between two overlapping calls, the sends that were overtaken fail.
 */
import type { Clock } from '../../io/clock.ts';
import { brokerError } from '../../protocol/failures/errors.ts';
import { fixedQueueOf, isFixed, type TopicLayout } from '../../protocol/topic-layout.ts';
import { distinctAuthorizedUsers } from '../common/authorized-users.ts';
import {
  BrokerError,
  type BrokerErrorCode,
  type CallContext,
  type Elsewhere,
  type EncodedSend,
  type Owner,
  type SendResult,
} from '../common/broker-api.ts';
import { NEVER } from '../common/call-scope.ts';
import { queueKeysOf } from '../common/drafts.ts';
import { HeldBodies } from '../common/held-bodies.ts';
import { JOINT_CALLS, MOVED_SENDS as LIMITS } from '../common/limits/produce.ts';
import { ENTRY_MARK_LENGTH_MAX } from '../common/message-identity.ts';
import { endedEarly } from './gateway-errors.ts';
import { type AskGroup, callWith } from './send-call.ts';
import { SendGathering } from './send-gathering.ts';
import { type Lane, type QueuedSend, SendLanes, type SpreadKey } from './send-lanes.ts';

export interface SendBatcherOptions {
  readonly groupId: string;
  readonly clock: Clock;
  /** Calls `run` once all simultaneous sends have arrived. */
  readonly soon: (run: () => void) => void;
  readonly layout: (topic: string) => TopicLayout | null;
  /** Whether ordered messages may belong to another broker group than the rest of their topic. */
  readonly hasOrderHomes: () => boolean;
  /** Whether this node's own broker group has the topic. */
  readonly storesHere: (topic: string) => boolean;
  /** The broker group for the sends of a spread topic. @throws BrokerError */
  readonly locate: (topic: string, isOrdered: boolean, context: CallContext) => Promise<string>;
  readonly ask: AskGroup;
  readonly onRefusal: (code: BrokerErrorCode) => void;
}

/** The sends of one lane in a call. */
interface Share {
  readonly lane: Lane;
  readonly epoch: number;
  readonly sends: QueuedSend[];
}

interface Target {
  /** null: the broker group has yet to be located. */
  readonly brokerGroup: string | null;
  /** The lanes of this call may have other calls in flight. */
  readonly mayOverlap: boolean;
  readonly isFixed: boolean;
}

interface Call extends Target {
  readonly shares: Share[];
  readonly firstDeadlineMs: number;
  sizeBytes: number;
}

export class SendBatcher {
  readonly #options: SendBatcherOptions;
  readonly #lanes = new SendLanes();
  readonly #bodies = new HeldBodies();
  readonly #gathering: SendGathering;
  #ready = new Set<Lane>();
  #sendCount = 0;
  #isClosed = false;

  constructor(options: SendBatcherOptions) {
    this.#options = options;
    this.#gathering = new SendGathering(options.clock, (lane) => this.#wake(lane));
  }

  /** @param send its drafts are records of its topic */
  add(send: EncodedSend): void {
    const refusal = this.#bodies.take(send.drafts.length);
    if (refusal !== null) {
      this.#options.onRefusal(refusal.code);
      send.onResult(refusal);
      return;
    }
    const number = this.#sendCount++;
    this.#enter({
      send,
      number,
      place: 0,
      fixedId: undefined,
      hopCount: 0,
      refusal: null,
      hasReturned: false,
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#gathering.endAll();
    for (const lane of this.#lanes.all()) {
      lane.pause?.cancel();
      lane.pause = null;
      this.#wake(lane);
    }
  }

  /** A topic that has become fixed keeps its earlier lanes until they are empty. */
  #enter(queued: QueuedSend): Lane {
    const { topic } = queued.send;
    const layout = this.#options.layout(topic);
    const isOfQueue = isFixed(layout) && this.#lanes.spreadOf(topic).length === 0;
    const key = isOfQueue ? queueOf(layout, queued.send) : this.#spreadKeyOf(queued.send);
    return this.#join(this.#lanes.of(topic, key), queued);
  }

  #spreadKeyOf({ drafted }: EncodedSend): SpreadKey {
    return drafted.isOrdered && this.#options.hasOrderHomes() ? 'orderHome' : 'holder';
  }

  #join(lane: Lane, queued: QueuedSend): Lane {
    if (queued.number < (lane.waiting.at(-1)?.number ?? 0)) lane.isSorted = false;
    lane.waiting.push(queued);
    this.#wake(lane);
    return lane;
  }

  #wake(lane: Lane): void {
    if (lane.waiting.length > 0) {
      if (this.#ready.size === 0) this.#options.soon(() => this.#dispatch());
      this.#ready.add(lane);
    } else if (lane.openCount === 0) this.#lanes.delete(lane);
  }

  #dispatch(): void {
    const ready = this.#ready;
    this.#ready = new Set();
    const calls: Call[] = [];
    const nowMs = this.#options.clock.monotonicMs();
    for (const lane of ready) {
      if (lane.pause === null && lane.waiting.length > 0) this.#load(lane, calls, nowMs);
      if (lane.waiting.length === 0) this.#wake(lane);
    }
    for (const call of calls) void this.#run(call); // rejects only on a bug, which ends the process
  }

  /** Moves the sends that may leave into the calls. */
  #load(lane: Lane, calls: Call[], nowMs: number): void {
    const layout = this.#options.layout(lane.topic);
    if (typeof lane.key !== 'number' && isFixed(layout)) {
      this.#moveToQueues(lane.topic, layout);
      return;
    }
    const queue = typeof lane.key === 'number' ? layout?.queues[lane.key] : undefined;
    if (lane.hint !== null && lane.hint.epoch <= (queue?.epoch ?? -1)) lane.hint = null;
    if (lane.openCount > 0 && !lane.mayOverlap) return;
    const usual = this.#targetOf(lane, layout);
    const target = lane.waiting.some(hasReturned) ? { ...usual, mayOverlap: false } : usual;
    if (lane.openCount > 0 && !target.mayOverlap) return;
    if (this.#isForeign(target) && this.#gathering.holds(target.brokerGroup, lane)) return;
    lane.mayOverlap = target.mayOverlap;
    const waiting = this.#takeHopeful(lane, target.isFixed && queue === undefined, nowMs);
    const epoch = lane.hint?.epoch ?? queue?.epoch ?? 0;
    let call = calls.findLast((each) => isSameTarget(each, target));
    let share: Share | null = null;
    for (const queued of waiting) {
      const sizeBytes = queued.send.drafts.length + ENTRY_MARK_LENGTH_MAX;
      const firstDeadlineMs = queued.send.context.deadlineAtMonotonicMs;
      const isOnlyCall = share !== null && !target.mayOverlap;
      const fits =
        call !== undefined &&
        call.sizeBytes + sizeBytes <= JOINT_CALLS.sizeBytesMax &&
        (this.#isForeign(target) ||
          isOnlyCall ||
          Math.abs(firstDeadlineMs - call.firstDeadlineMs) <= JOINT_CALLS.deadlineMsMax);
      if (!fits && isOnlyCall) {
        lane.waiting = waiting.slice(waiting.indexOf(queued));
        return;
      }
      if (call === undefined || !fits) {
        call = { ...target, shares: [], firstDeadlineMs, sizeBytes: 0 };
        calls.push(call);
        share = null;
      }
      if (share === null) {
        share = { lane, epoch, sends: [] };
        call.shares.push(share);
      }
      if (target.isFixed) queued.fixedId = layout?.placement.topicId;
      share.sends.push(queued);
      call.sizeBytes += sizeBytes;
      lane.openCount++;
    }
  }

  #targetOf({ topic, key, hint }: Lane, layout: TopicLayout | null): Target {
    const { clock, groupId, storesHere } = this.#options;
    if (typeof key === 'number') {
      const queue = layout?.queues[key];
      const adoptedAtMs = hint === null ? queue?.open?.adoptedAtMs : undefined;
      const mayOverlap =
        adoptedAtMs === 0 || clock.wallMs() > (adoptedAtMs ?? Infinity) + LIMITS.settlingMs;
      const brokerGroup = hint?.brokerGroup ?? (queue?.owner || groupId);
      return { brokerGroup, mayOverlap, isFixed: true };
    }
    if (key === 'holder' && storesHere(topic)) {
      const mayOverlap = layout?.placement.closed.includes(groupId) !== true;
      return { brokerGroup: groupId, mayOverlap, isFixed: false };
    }
    const brokerGroup = key.startsWith('@') ? key.slice(1) : (hint?.brokerGroup ?? null);
    return { brokerGroup, mayOverlap: false, isFixed: false };
  }

  #isForeign(target: Target): target is Target & { readonly brokerGroup: string } {
    return target.brokerGroup !== null && target.brokerGroup !== this.#options.groupId;
  }

  /**
   * Moves the waiting sends to per-queue lanes, but only after the calls from when the topic was spread have ended:
   * their sends may come back.
   */
  #moveToQueues(topic: string, layout: TopicLayout): void {
    const lanes = this.#lanes.spreadOf(topic);
    if (lanes.some(({ openCount }) => openCount > 0)) return;
    for (const lane of lanes) {
      for (const queued of lane.waiting.splice(0))
        this.#join(this.#lanes.of(topic, queueOf(layout, queued.send)), queued);
      this.#lanes.delete(lane);
    }
  }

  /** Empties the lane. @returns its sends in their order, without those that have ended here */
  #takeHopeful(lane: Lane, isDeleted: boolean, nowMs: number): QueuedSend[] {
    const { waiting, topic } = lane;
    if (!lane.isSorted) waiting.sort((a, b) => a.number - b.number);
    lane.waiting = [];
    lane.isSorted = true;
    return waiting.filter((queued) => {
      const { context } = queued.send;
      // The signal of a gRPC call is made on first use.
      const isGone = queued.refusal !== null && context.signal.aborted;
      if (isDeleted) this.#end(queued, brokerError('topicDeletedMeanwhile', { topic }));
      else if (isOvertaken(lane, queued))
        this.#end(queued, brokerError('sendOvertaken', { topic }));
      else if (this.#isClosed) this.#end(queued, endedEarly('closed'));
      else if (isGone || nowMs >= context.deadlineAtMonotonicMs)
        this.#end(queued, tooLate(lane, queued.refusal));
      else return true;
      return false;
    });
  }

  async #run(call: Call): Promise<void> {
    const { ask, groupId, locate } = this.#options;
    const sends: QueuedSend[] = [];
    for (const share of call.shares) for (const queued of share.sends) sends.push(queued);
    // In the order of their arrival, the drafts of several lanes are adjacent and need no copy.
    if (call.mayOverlap && call.shares.length > 1) sends.sort((a, b) => a.number - b.number);
    for (let at = 0; at < sends.length; at++) sends[at]!.place = at; // below the length
    const { topic, key } = call.shares[0]!.lane; // a call is made for a send
    const context = this.#contextOf(call, sends);
    const gatherings = this.#isForeign(call)
      ? call.shares.map(({ lane }) => this.#gathering.begin(call.brokerGroup, lane))
      : [];
    let results: readonly (SendResult | null)[];
    try {
      const brokerGroup = call.brokerGroup ?? (await locate(topic, key === 'orderHome', context));
      const mayDecline = call.mayOverlap && brokerGroup === groupId;
      const isShort = mayDecline && sends.every(({ send }) => send.plainId !== null);
      results = await callWith(sends, isShort, (request) => ask(brokerGroup, request, context));
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      results = sends.map(() => error);
    }
    for (const end of gatherings) end();
    for (const share of call.shares) this.#settle(share, call.mayOverlap, results);
  }

  #contextOf({ isFixed: isOfQueues }: Call, sends: readonly QueuedSend[]): CallContext {
    if (sends.length === 1 && !isOfQueues) return sends[0]!.send.context; // just counted
    const contexts = sends.map(({ send }) => send.context);
    let latestMs = 0;
    for (const each of contexts) latestMs = Math.max(latestMs, each.deadlineAtMonotonicMs);
    const limitMs = isOfQueues ? this.#options.clock.monotonicMs() + LIMITS.callMs : latestMs;
    const authorizedUsers = distinctAuthorizedUsers(contexts);
    return { deadlineAtMonotonicMs: Math.min(latestMs, limitMs), signal: NEVER, authorizedUsers };
  }

  /** @param results null: declined */
  #settle(
    { lane, epoch, sends }: Share,
    mayOverlap: boolean,
    results: readonly (SendResult | null)[],
  ): void {
    const isOfQueue = typeof lane.key === 'number';
    let newer: Owner | null = null;
    let isRefused = false;
    if (!isOfQueue) lane.hint = null;
    for (const queued of sends) {
      const result = results[queued.place] ?? null;
      const refusal = result instanceof BrokerError ? result : null;
      const elsewhere = refusal?.elsewhere;
      // A repetition is safe, because the next owner asks the earlier ones.
      const isUnknown = refusal?.code === 'timeout' && refusal.reason?.code !== 'staleRules';
      const mayRepeat = elsewhere !== undefined || (isOfQueue && isUnknown);
      if (result !== null && !mayRepeat) {
        if (mayOverlap && isStoredInOrder(queued, result))
          lane.storedNumber = Math.max(lane.storedNumber, queued.number);
        this.#end(queued, result);
        continue;
      }
      lane.mayOverlap = false;
      queued.hasReturned = true;
      queued.refusal = refusal;
      if (elsewhere !== undefined && !isOfQueue && !mayOverlap)
        this.#follow(lane, queued, elsewhere);
      else this.#join(lane, queued);
      isRefused ||= refusal !== null;
      if (elsewhere?.brokerGroup && elsewhere.epoch > epoch) newer = elsewhere;
    }
    lane.openCount -= sends.length;
    if (!isRefused) lane.hopCount = lane.pauseCount = 0;
    else if (isOfQueue) this.#redirect(lane, newer);
    if (lane.openCount > 0) return;
    this.#wake(lane);
    if (!isOfQueue) for (const each of this.#lanes.spreadOf(lane.topic)) this.#wake(each);
  }

  /**
   * Redirects a send of a spread topic: a closed broker group names an open one for each message. After a few hops the
   * send starts over.
   */
  #follow(from: Lane, queued: QueuedSend, { brokerGroup, queueId }: Elsewhere): void {
    const { topic } = queued.send;
    if (brokerGroup !== '' && queued.hopCount++ < LIMITS.hopsMax) {
      queued.fixedId = queueId === undefined ? undefined : '';
      // In another lane, the send could be overtaken by those that wait behind it.
      const staysInLane = from.key === 'orderHome' && queueId === undefined;
      if (staysInLane) from.hint = { brokerGroup, epoch: 0 };
      this.#join(staysInLane ? from : this.#lanes.of(topic, `@${brokerGroup}`), queued);
      return;
    }
    Object.assign(queued, { hopCount: 0, fixedId: undefined });
    const lane = this.#join(this.#lanes.of(topic, this.#spreadKeyOf(queued.send)), queued);
    lane.mayOverlap = false;
    this.#pause(lane);
  }

  /** Without a newer owner, the lane waits and then starts again at the owner that this node knows. */
  #redirect(lane: Lane, newer: Owner | null): void {
    if (newer !== null && newer.epoch !== lane.hint?.epoch) lane.hopCount++;
    lane.hint = lane.hopCount > LIMITS.hopsMax && lane.hint !== null ? null : newer;
    if (lane.hint === null) this.#pause(lane);
  }

  #pause(lane: Lane): void {
    if (lane.pause !== null || this.#isClosed) return;
    const pauseMs = Math.min(LIMITS.pauseMsMin * 2 ** lane.pauseCount++, LIMITS.pauseMsMax);
    lane.hopCount = 0;
    lane.pause = this.#options.clock.setTimer(pauseMs, () => {
      lane.pause = null;
      this.#wake(lane);
    });
  }

  #end({ send }: QueuedSend, result: SendResult): void {
    this.#bodies.release(send.drafts.length);
    if (result instanceof BrokerError) this.#options.onRefusal(result.code);
    send.onResult(result);
  }
}

function queueOf(layout: TopicLayout, { drafts, drafted, plainId }: EncodedSend): number {
  if (plainId === null || drafted.queueId !== undefined)
    return fixedQueueOf(layout, queueKeysOf(drafts, drafted));
  const { from, messageGroup, to } = plainId;
  return fixedQueueOf(layout, {
    queueId: undefined,
    messageGroup,
    messageId: drafts.subarray(from, to),
  });
}

function hasReturned(queued: QueuedSend): boolean {
  return queued.hasReturned;
}

/**
 * Whether the result proves that the queue accepts new messages. Retries and messages with a message group do not: a
 * closed broker group still serves those.
 */
function isStoredInOrder({ send: { drafted } }: QueuedSend, result: SendResult): boolean {
  if (drafted.queueId === undefined || drafted.isOrdered || result instanceof Error) return false;
  return result[0]?.duplicate === false;
}

/**
 * Whether a later send of the queue was stored first. A send with an unknown outcome does not count and is retried,
 * because it was probably stored in order.
 */
function isOvertaken({ storedNumber }: Lane, { number, refusal, send }: QueuedSend): boolean {
  if (number > storedNumber || send.drafted.queueId === undefined) return false;
  return refusal === null || refusal.elsewhere !== undefined;
}

function isSameTarget(a: Target, b: Target): boolean {
  const isAlike = a.mayOverlap === b.mayOverlap && a.isFixed === b.isFixed;
  return isAlike && a.brokerGroup !== null && a.brokerGroup === b.brokerGroup;
}

/** @param refusal why the last try did not end the send */
function tooLate({ topic, key }: Lane, refusal: BrokerError | null): BrokerError {
  if (typeof key !== 'number') return refusal ?? endedEarly('timedOut');
  if (refusal === null) return brokerError('ownerTimedOut', { queueId: key, topic });
  return brokerError('ownerRefused', { queueId: key, topic, refusal });
}
