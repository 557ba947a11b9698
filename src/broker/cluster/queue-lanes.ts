/**
 * Takes sends to the owners of their fixed queues. The sends of one turn for one broker group share a call.
 *
 * Invariant: the sends of a queue reach its owner in the order in which they came here, also across a move. So a queue
 * has one call on its way at a time, and what the owner refuses goes back to the front. Calls overlap only while this
 * node's own broker group has had the queue for a while: they arrive in order, and after a seal all are refused.
 */
import { InFlightMap } from '../../base/in-flight-map.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import { refusedOutcome } from '../../protocol/requests/produce.ts';
import type { QueueLayout, TopicLayout } from '../../protocol/topic-layout.ts';
import {
  type AnswerTo,
  BrokerError,
  type BrokerErrorCode,
  type CallContext,
  type DraftedSend,
  type Owner,
  type SendDraftsRequest,
  type SendOutcome,
} from '../common/broker-api.ts';
import { NEVER } from '../common/call-scope.ts';
import { JOINT_CALLS, MOVED_SENDS as LIMITS } from '../common/limits.ts';
import { ENTRY_MARK_LENGTH_MAX } from '../common/message-identity.ts';

/** One send. */
export interface Parcel {
  /** Rises in the order of arrival. */
  readonly number: number;
  readonly topic: string;
  readonly queueId: number;
  readonly drafts: Uint8Array;
  readonly send: DraftedSend;
  readonly quotaUser: string | undefined;
  readonly context: CallContext;
}

interface Waiting {
  readonly parcel: Parcel;
  readonly resolve: (outcome: SendOutcome) => void;
}

export interface Lane {
  readonly topic: string;
  readonly queueId: number;
  waiting: Waiting[];
  /** Sends on their way. */
  openCount: number;
  /** All of them went to this node's own broker group, and none has come back. */
  mayOverlap: boolean;
  /** A newer owner than this node knows. */
  hint: Owner | null;
  hopCount: number;
  /** Since the last outcome. */
  pauseCount: number;
  pause: Timer | null;
  /** Why the last try did not end its sends. */
  trouble: string;
}

interface Share {
  readonly lane: Lane;
  readonly epoch: number;
  readonly topicId: string;
  readonly taken: Waiting[];
}

interface Call {
  readonly brokerGroup: string;
  readonly shares: Share[];
  sizeBytes: number;
}

export interface QueueLanesOptions {
  readonly groupId: string;
  readonly clock: Clock;
  readonly layout: (topic: string) => TopicLayout | null;
  readonly soon: (run: () => void) => void;
  /** Passes calls to this node's own broker group on at once, in their order. @throws BrokerError */
  readonly ask: (
    brokerGroup: string,
    request: SendDraftsRequest,
    context: CallContext,
  ) => Promise<AnswerTo<SendDraftsRequest>>;
}

export class QueueLanes {
  readonly #options: QueueLanesOptions;
  /** Only those with sends. */
  readonly #lanes = new InFlightMap<string, InFlightMap<number, Lane>>();
  #ready = new Set<Lane>();
  #isClosed = false;

  constructor(options: QueueLanesOptions) {
    this.#options = options;
  }

  /** Never rejects. */
  send(parcel: Parcel): Promise<SendOutcome> {
    const lane = this.#laneOf(parcel.topic, parcel.queueId);
    return new Promise((resolve) => {
      lane.waiting.push({ parcel, resolve });
      this.#wake(lane);
    });
  }

  /**
   * For a send that the caller passes to this node's own broker group itself, in this turn.
   * @returns null if it has to go through {@link send}; else the lane, for {@link leave}
   */
  enter(topic: string, queueId: number, queue: QueueLayout | undefined): Lane | null {
    if (!this.#isSettledHere(queue)) return null;
    const lane = this.#laneOf(topic, queueId);
    if (lane.waiting.length > 0 || (lane.openCount > 0 && !lane.mayOverlap)) return null;
    lane.mayOverlap = true;
    lane.openCount++;
    return lane;
  }

  /** @param isRefused the caller has given it to {@link send} */
  leave(lane: Lane, isRefused: boolean): void {
    if (isRefused) lane.mayOverlap = false;
    if (--lane.openCount === 0) this.#wake(lane);
  }

  close(): void {
    this.#isClosed = true;
    for (const lane of this.#lanes.values().flatMap((lanes) => lanes.values())) {
      lane.pause?.cancel();
      lane.pause = null;
      this.#wake(lane);
    }
  }

  #isSettledHere(queue: QueueLayout | undefined): boolean {
    const adoptedAtMs = queue?.open?.adoptedAtMs;
    if (adoptedAtMs === undefined) return false;
    return adoptedAtMs === 0 || this.#options.clock.wallMs() > adoptedAtMs + LIMITS.settlingMs;
  }

  #laneOf(topic: string, queueId: number): Lane {
    let lanes = this.#lanes.get(topic);
    if (lanes === undefined) {
      lanes = new InFlightMap();
      this.#lanes.set(topic, lanes);
    }
    let lane = lanes.get(queueId);
    if (lane === undefined) {
      lane = {
        topic,
        queueId,
        waiting: [],
        openCount: 0,
        mayOverlap: false,
        hint: null,
        hopCount: 0,
        pauseCount: 0,
        pause: null,
        trouble: '',
      };
      lanes.set(queueId, lane);
    }
    return lane;
  }

  #wake(lane: Lane): void {
    if (lane.waiting.length > 0) {
      if (this.#ready.size === 0) this.#options.soon(() => this.#dispatch());
      this.#ready.add(lane);
    } else if (lane.openCount === 0) {
      lane.pause?.cancel();
      const lanes = this.#lanes.get(lane.topic);
      if (lanes?.get(lane.queueId) === lane) lanes.delete(lane.queueId);
      if (lanes?.size === 0) this.#lanes.delete(lane.topic);
    }
  }

  #dispatch(): void {
    const ready = this.#ready;
    this.#ready = new Set();
    const calls: Call[] = [];
    for (const lane of ready) {
      if (lane.pause === null) this.#load(lane, calls);
      if (lane.waiting.length === 0) this.#wake(lane);
    }
    for (const call of calls) void this.#run(call); // rejects only on a bug, which ends the process
  }

  /** Moves the sends that may leave into the calls. */
  #load(lane: Lane, calls: Call[]): void {
    const { groupId, layout: layoutOf } = this.#options;
    const layout = layoutOf(lane.topic);
    const queue = layout?.queues[lane.queueId];
    if (lane.hint !== null && lane.hint.epoch <= (queue?.epoch ?? -1)) lane.hint = null;
    const isHere = lane.hint === null && this.#isSettledHere(queue);
    if (lane.openCount > 0 && !(isHere && lane.mayOverlap)) return;
    this.#endHopeless(lane, queue !== undefined);
    if (layout === null || queue === undefined || lane.waiting.length === 0) return;
    const { brokerGroup = queue.owner || groupId, epoch = queue.epoch } = lane.hint ?? {};
    lane.mayOverlap = isHere;
    let call = calls.findLast((each) => each.brokerGroup === brokerGroup);
    let share: Share | null = null;
    let count = 0;
    for (const waiting of lane.waiting.sort((a, b) => a.parcel.number - b.parcel.number)) {
      const sizeBytes = waiting.parcel.drafts.length + ENTRY_MARK_LENGTH_MAX;
      if (call === undefined || call.sizeBytes + sizeBytes > JOINT_CALLS.sizeBytesMax) {
        if (share !== null && !isHere) break;
        call = { brokerGroup, shares: [], sizeBytes: 0 };
        calls.push(call);
        share = null;
      }
      if (share === null) {
        share = { lane, epoch, topicId: layout.placement.topicId, taken: [] };
        call.shares.push(share);
      }
      share.taken.push(waiting);
      call.sizeBytes += sizeBytes;
      count++;
    }
    lane.waiting = lane.waiting.slice(count);
    lane.openCount += count;
  }

  #endHopeless(lane: Lane, hasQueue: boolean): void {
    const nowMs = this.#options.clock.monotonicMs();
    const { topic, queueId, trouble } = lane;
    lane.waiting = lane.waiting.filter(({ parcel: { context }, resolve }) => {
      if (!hasQueue) resolve(failed('topicNotFound', `Topic "${topic}" was deleted.`));
      else if (this.#isClosed)
        resolve(failed('timeout', 'This node is shutting down. Ask another one.'));
      else if (nowMs >= context.deadlineAtMonotonicMs || context.signal.aborted) {
        const what = `The owner of queue ${queueId} of topic "${topic}" did not take the send in time. Whether it is stored is unknown; repeat it with the same message id.`;
        resolve(failed('timeout', trouble === '' ? what : `${what} The last answer: ${trouble}`));
      } else return true;
      return false;
    });
  }

  async #run({ brokerGroup, shares }: Call): Promise<void> {
    const { ask, clock } = this.#options;
    const parcels = shares.flatMap(({ taken }) => taken.map(({ parcel }) => parcel));
    const latestMs = Math.max(...parcels.map(({ context }) => context.deadlineAtMonotonicMs));
    const deadlineAtMonotonicMs = Math.min(latestMs, clock.monotonicMs() + LIMITS.callMs);
    let outcomes: readonly SendOutcome[];
    try {
      const context = { deadlineAtMonotonicMs, signal: NEVER };
      ({ outcomes } = await ask(brokerGroup, requestOf(shares, parcels), context));
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      outcomes = parcels.map(() => refusedOutcome(error));
    }
    let at = 0;
    for (const share of shares) {
      this.#settle(share, outcomes.slice(at, at + share.taken.length));
      at += share.taken.length;
    }
  }

  #settle({ lane, epoch, taken }: Share, outcomes: readonly SendOutcome[]): void {
    let newer: Owner | null = null;
    let isBack = false;
    for (const [at, waiting] of taken.entries()) {
      const outcome = outcomes[at] ?? failed('internal', 'The owner gave the send no outcome.');
      const { elsewhere } = outcome;
      // A repetition is safe, because the next owner asks the earlier ones.
      if (elsewhere === undefined && outcome.failure !== 'timeout') {
        waiting.resolve(outcome);
        continue;
      }
      if (elsewhere !== undefined && elsewhere.brokerGroup !== '' && elsewhere.epoch > epoch) {
        newer = elsewhere;
      }
      isBack = true;
      lane.trouble = outcome.message;
      lane.waiting.push(waiting);
    }
    lane.openCount -= taken.length;
    if (isBack) this.#redirect(lane, newer);
    else Object.assign(lane, { hopCount: 0, pauseCount: 0, trouble: '' });
    if (lane.openCount === 0) this.#wake(lane);
  }

  /** Without a newer owner the lane waits, and begins again at the one that this node knows. */
  #redirect(lane: Lane, newer: Owner | null): void {
    lane.mayOverlap = false;
    if (newer !== null && newer.epoch !== lane.hint?.epoch) lane.hopCount++;
    lane.hint = lane.hopCount > LIMITS.hopsMax && lane.hint !== null ? null : newer;
    if (lane.hint !== null || lane.pause !== null || this.#isClosed) return;
    lane.hopCount = 0;
    lane.pause = this.#options.clock.setTimer(pauseMsOf(lane.pauseCount++), () => {
      lane.pause = null;
      this.#wake(lane);
    });
  }
}

export function pauseMsOf(pauseCount: number): number {
  return Math.min(LIMITS.pauseMsMin * 2 ** pauseCount, LIMITS.pauseMsMax);
}

function failed(failure: BrokerErrorCode, message: string): SendOutcome {
  return { receipts: [], failure, message };
}

function requestOf(shares: readonly Share[], parcels: readonly Parcel[]): SendDraftsRequest {
  const [only] = parcels.length === 1 ? parcels : [];
  return {
    kind: 'sendDrafts',
    topics: [...new Set(shares.map(({ lane }) => lane.topic))],
    drafts: only?.drafts ?? Buffer.concat(parcels.map(({ drafts }) => drafts)),
    quotaUsers: quotaRunsOf(parcels.map(({ quotaUser }) => quotaUser)),
    sends: shares.flatMap(({ taken, topicId: fixedId }) =>
      taken.map(({ parcel }) => ({ ...parcel.send, fixedId })),
    ),
  };
}

/** @param users one for each send */
export function quotaRunsOf(
  users: readonly (string | undefined)[],
): SendDraftsRequest['quotaUsers'] {
  return users.flatMap((user, from) => (user === users[from - 1] ? [] : [{ from, user }]));
}
