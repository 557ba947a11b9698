/**
 * Appends messages to queues. The leader assigns queue offset and store time here; they are written into the record,
 * and apply asserts that offsets are dense.
 *
 * Invariant: a queue's next offset is that of the applied state, plus the messages of earlier queued proposals of the
 * same leadership (Replica.propose). Either those are applied first, or the leadership has ended and later ones are not
 * applied either. A refused proposal is not queued and leaves no gap.
 *
 * Jobs are proposed at once, and those that come together share a proposal. Only a queue that has much on its way makes
 * its next jobs wait, so that it cannot fill the replica's queue for all others.
 */

import { assert } from '../../../../base/assert.ts';
import { firstWhere } from '../../../../base/first-where.ts';
import { advance, type QueueOffset, type Term } from '../../../../base/units.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import type { HostAddress } from '../../../../protocol/message/host-address.ts';
import type { StoredMessage } from '../../../../protocol/message/message-record.ts';
import type { QueuePlace } from '../../../../protocol/message-contents.ts';
import type { DraftRun } from '../../../../protocol/message-draft.ts';
import { queueElsewhere } from '../../../../protocol/stored-elsewhere.ts';
import type { DerivedState, RecordResult } from '../../../../store/state/derived-state.ts';
import { LeadershipLost } from '../../../common/leadership-lost.ts';
import { APPENDS as LIMITS } from '../../../common/limits/produce.ts';
import type { LeaderTime } from './leader-time.ts';
import { outboundJobOf } from './outbound-job.ts';
import type { Proposer } from './proposer.ts';
import type { QueueFence } from './queue-fence.ts';
import { type EncodedRecord, RecordBatch } from './record-batch.ts';
import { ReservedNames } from './reserved-names.ts';

export interface Drafts {
  readonly runs: readonly DraftRun[];
  readonly storeHost: HostAddress;
}

/** Messages for one queue, some as records already, and commands that must be applied with them. */
export interface AppendJob {
  /** The leadership in which it was decided that these messages are new. */
  readonly term: Term;
  /** An item that is a byte array is the record of a held message. */
  readonly messages: readonly (((place: QueuePlace) => StoredMessage) | Uint8Array)[];
  /** Appended after `messages`. */
  readonly drafts?: Drafts;
  readonly commands: readonly EncodedRecord[];
  readonly sizeBytes: number;
  /**
   * If the queue is fixed and not open here, the job is refused. `passOn`: its messages become outbound holds instead,
   * and none is among the stored ones. `ignore`: the job does not depend on the queue.
   */
  readonly whenMoved?: 'passOn' | 'ignore';
  /** Jobs for other queues, which follow this one in its proposal or are refused with it. `sizeBytes` includes theirs. */
  readonly joined?: readonly JoinedJob[] | undefined;
}

export type JoinedJob = Pick<Append, 'topic' | 'queueId' | 'job'>;

export function sizeBytesOfJoined(joined: readonly JoinedJob[] = []): number {
  return joined.reduce((sum, { job }) => sum + job.sizeBytes, 0);
}

export type MessageStored = Extract<RecordResult, { readonly kind: 'messageStored' }>;

export interface Appended {
  readonly stored: readonly MessageStored[];
  /** The results of the commands. */
  readonly others: readonly RecordResult[];
}

/** A job for a queue. One of its methods is called, once; neither throws. */
export interface Append {
  readonly topic: string;
  readonly queueId: number;
  readonly job: AppendJob;
  resolve(appended: Appended): void;
  reject(error: unknown): void;
}

/** The jobs of one queue. It exists only while it has some. */
interface Lane {
  readonly waiting: Append[];
  waitingBytes: number;
  /** The jobs that no longer wait, and have not ended. */
  openCount: number;
  openBytes: number;
  tail: QueueTail | null;
}

interface OpenAppend {
  readonly append: Append;
  readonly lane: Lane;
}

/** Where a queue will end when its queued proposals are applied. */
interface QueueTail {
  readonly term: Term;
  /** The jobs in those proposals. */
  jobCount: number;
  /** The jobs that the replica has accepted, in order. */
  readonly queued: Placed[];
  nextOffset: QueueOffset;
  storeTimestampMs: number;
}

/** A job in a proposal. */
interface Placed extends OpenAppend {
  /** The job to propose. It differs from the caller's job if the queue is not open here. */
  readonly job: AppendJob;
  readonly tail: QueueTail;
  readonly firstOffset: QueueOffset;
  readonly nextOffset: QueueOffset;
  /** Its proposal, and the number of its first message there. */
  records: RecordBatch | null;
  firstNumber: number;
}

type QueueInTerm = { readonly term: Term; readonly topic: string; readonly queueId: number };

export class QueueAppender {
  /** Called when the replica has taken messages of the topic. It must not append. */
  onQueued: (topic: string) => void = () => {};
  readonly #state: DerivedState;
  readonly #proposer: Proposer;
  readonly #time: LeaderTime;
  readonly #fence: QueueFence;
  readonly #reserved: ReservedNames;
  /** By topic and queue. */
  readonly #lanes = new Map<string, Map<number, Lane>>();
  /** Topics that are being deleted. */
  readonly #closing = new Map<string, { onIdle: () => void }>();

  constructor(state: DerivedState, proposer: Proposer, time: LeaderTime, fence: QueueFence) {
    this.#state = state;
    this.#proposer = proposer;
    this.#time = time;
    this.#fence = fence;
    this.#reserved = new ReservedNames(state);
  }

  append(topic: string, queueId: number, job: AppendJob): Promise<Appended> {
    return new Promise((resolve, reject) =>
      this.appendAll([{ topic, queueId, job, resolve, reject }]),
    );
  }

  /** The jobs of one queue keep their order. If the replica refuses a proposal, all jobs in it fail. */
  appendAll(appends: readonly Append[]): void {
    let joint: OpenAppend[] = [];
    let sizeBytes = 0;
    for (const append of appends) {
      const lane = this.#enter(append);
      if (lane === null) continue;
      if (joint.length > 0 && sizeBytes + append.job.sizeBytes > LIMITS.jointSizeBytesMax) {
        this.#propose(joint);
        [joint, sizeBytes] = [[], 0];
      }
      joint.push({ append, lane });
      sizeBytes += append.job.sizeBytes;
    }
    if (joint.length > 0) this.#propose(joint);
  }

  /**
   * Runs `act` while nothing is being appended to the topic: a message must not reach the log after
   * the command that deletes its topic.
   */
  async exclusively<T>(topic: string, act: () => Promise<T>): Promise<T> {
    if (this.#closing.has(topic)) {
      throw brokerError('topicBeingDeleted', { topic });
    }
    let onIdle = () => {};
    const idle = new Promise<void>((resolve) => {
      onIdle = resolve;
    });
    this.#closing.set(topic, { onIdle });
    try {
      if (this.isAppending(topic)) await idle;
      return await act();
    } finally {
      this.#closing.delete(topic);
    }
  }

  exclusivelyAll<T>([first, ...rest]: readonly string[], act: () => Promise<T>): Promise<T> {
    return first === undefined
      ? act()
      : this.exclusively(first, () => this.exclusivelyAll(rest, act));
  }

  isAppending(topic: string): boolean {
    return this.#lanes.has(topic);
  }

  /** Where the queue will end when the proposals of this leadership are applied; 0 if there are none. */
  queuedEnd(queue: QueueInTerm): number {
    return this.#queued(queue).at(-1)?.nextOffset ?? 0;
  }

  /** A copy of the record that those proposals have for the offset. */
  queuedRecord(queue: QueueInTerm, at: QueueOffset): Buffer | null {
    const queued = this.#queued(queue);
    const found = queued[firstWhere(0, queued.length, (number) => queued[number]!.nextOffset > at)]; // below the length
    if (found === undefined || at < found.firstOffset) return null;
    return found.records?.messageCopy(found.firstNumber + at - found.firstOffset) ?? null;
  }

  #queued({ queueId, term, topic }: QueueInTerm): readonly Placed[] {
    const tail = this.#lanes.get(topic)?.get(queueId)?.tail;
    return tail?.term === term ? tail.queued : [];
  }

  /** @returns the lane in which the job is open; null if it waits or is refused */
  #enter(append: Append): Lane | null {
    const { topic, job } = append;
    if (this.#reserved.has(topic)) {
      append.reject(brokerError('topicBeingCreated', { topic }));
      return null;
    }
    const lane = this.#laneOf(append);
    if (lane.waiting.length === 0 && hasRoom(lane)) {
      open(lane, job);
      return lane;
    }
    const [sizeBytes, sizeBytesMax] = [lane.waitingBytes, LIMITS.waitingSizeBytesMax];
    if (sizeBytes + job.sizeBytes > sizeBytesMax) {
      append.reject(brokerError('queueBytesWaitingMax', { sizeBytes, sizeBytesMax }));
      return null;
    }
    lane.waiting.push(append);
    lane.waitingBytes += job.sizeBytes;
    return null;
  }

  #laneOf({ topic, queueId }: Append): Lane {
    let lanes = this.#lanes.get(topic);
    if (lanes === undefined) {
      lanes = new Map();
      this.#lanes.set(topic, lanes);
    }
    let lane = lanes.get(queueId);
    if (lane === undefined) {
      lane = { waiting: [], waitingBytes: 0, openCount: 0, openBytes: 0, tail: null };
      lanes.set(queueId, lane);
    }
    return lane;
  }

  /** Called once for each open job, and never while a proposal is being put together. */
  #leave({ append: { topic, queueId, job }, lane }: OpenAppend): void {
    lane.openCount--;
    lane.openBytes -= job.sizeBytes;
    while (lane.waiting.length > 0 && hasRoom(lane)) this.#propose(takeWaiting(lane));
    if (lane.openCount > 0) return;
    const lanes = this.#lanes.get(topic)!; // it has this lane
    lanes.delete(queueId);
    if (lanes.size > 0) return;
    this.#lanes.delete(topic);
    this.#closing.get(topic)?.onIdle();
  }

  #propose(joint: readonly OpenAppend[]): void {
    const placed: Placed[] = [];
    const nowMs = this.#time.nowMs();
    for (const each of joint) {
      const from = placed.length;
      const joined = each.append.job.joined?.map((other) => this.#openJoined(other));
      try {
        placed.push(this.#place(each, nowMs));
        if (joined !== undefined)
          for (const other of joined) placed.push(this.#place(other, nowMs));
      } catch (error) {
        for (const other of placed.splice(from).reverse()) withdraw(other);
        each.append.reject(error);
        for (const other of [each, ...(joined ?? [])]) queueMicrotask(() => this.#leave(other));
      }
    }
    if (placed.length === 0) return;
    let isQueued = false;
    const applying = this.#apply(placed, () => {
      isQueued = true;
    });
    if (!isQueued) for (const each of placed.toReversed()) withdraw(each);
    for (const each of isQueued ? placed : []) each.tail.queued.push(each);
    const end = (tell: (each: Placed, at: number) => void): void => {
      for (const each of isQueued ? placed : []) {
        each.tail.jobCount--;
        each.tail.queued.splice(each.tail.queued.indexOf(each), 1);
      }
      placed.forEach(tell);
      for (const each of placed) this.#leave(each);
    };
    // The promise of `then` rejects only on a bug, which ends the process.
    void applying.then(
      (all) => end(({ append }, at) => append.resolve(all[at]!)), // one for each
      (error: unknown) => end(({ append }) => append.reject(error)),
    );
    for (const [at, { append }] of (isQueued ? placed : []).entries())
      if (append.topic !== placed[at - 1]?.append.topic) this.onQueued(append.topic);
  }

  /** A joined job does not wait for room, because the job that it joins already has. It shares that job's outcome. */
  #openJoined({ topic, queueId, job }: JoinedJob): OpenAppend {
    const append = { topic, queueId, job, resolve: () => {}, reject: () => {} };
    const lane = this.#laneOf(append);
    open(lane, job);
    return { append, lane };
  }

  /** Gives the job its offsets. @throws BrokerError, LeadershipLost */
  #place({ append, lane }: OpenAppend, nowMs: number): Placed {
    const { topic, queueId } = append;
    const tail = this.#tailOf(topic, queueId, lane.tail, nowMs);
    lane.tail = tail;
    const job = this.#jobHere(append, nowMs);
    if (job.term !== tail.term) throw new LeadershipLost();
    const config = this.#state.topic(topic);
    if (config === null || this.#closing.has(topic)) throw brokerError('topicDeleted', { topic });
    if (queueId >= config.queueCount) throw brokerError('queueNotHere', { topic, queueId });
    const firstOffset = tail.nextOffset;
    let count = job.messages.length;
    for (const run of job.drafts?.runs ?? []) count += run.count;
    const nextOffset = advance(firstOffset, count);
    tail.nextOffset = nextOffset;
    tail.storeTimestampMs = Math.max(nowMs, tail.storeTimestampMs);
    tail.jobCount++;
    return { append, lane, job, tail, firstOffset, nextOffset, records: null, firstNumber: 0 };
  }

  /** A job for a queue that is not open here proceeds without the queue, if it may. @throws BrokerError */
  #jobHere({ topic, queueId, job }: Append, nowMs: number): AppendJob {
    const owner = this.#fence.ownerElsewhere(topic, queueId);
    if (owner === null || job.whenMoved === 'ignore') return job;
    if (job.whenMoved !== 'passOn' || owner.brokerGroup === '')
      throw queueElsewhere(topic, queueId, owner);
    const outbound = outboundJobOf(job, topic, { queueId, ...owner }, nowMs);
    return { term: job.term, messages: [], ...outbound };
  }

  /** @param placed of one leadership. @param onQueued runs before this returns, unless the proposal is refused */
  async #apply(placed: readonly Placed[], onQueued: () => void): Promise<readonly Appended[]> {
    const records = new RecordBatch(placed.reduce((sum, { job }) => sum + job.sizeBytes, 0));
    for (const each of placed) {
      each.records = records;
      each.firstNumber = records.messageCount;
      writeJob(records, each);
    }
    const { term } = placed[0]!.tail; // a proposal has a job
    const results = await this.#proposer.proposeBatch(term, records, onQueued);
    let at = 0;
    return placed.map(({ append, job, firstOffset, nextOffset }) => {
      if (nextOffset > firstOffset)
        this.#fence.assertInSpan(append.topic, append.queueId, nextOffset);
      const stored = results.slice(at, at + nextOffset - firstOffset);
      assert(stored.every(isStored), 'a message record stores a message');
      at += stored.length;
      const others = results.slice(at, at + append.job.commands.length);
      at += job.commands.length;
      return { stored, others };
    });
  }

  #tailOf(topic: string, queueId: number, known: QueueTail | null, nowMs: number): QueueTail {
    const term = this.#proposer.requireTerm();
    if (known?.term === term && known.jobCount > 0) return known;
    const nextOffset = this.#state.queueRange(topic, queueId).next;
    if (known?.term === term) {
      assert(known.nextOffset === nextOffset, 'settled proposals are in the applied state', () => ({
        topic,
        queueId,
        expected: known.nextOffset,
        nextOffset,
      }));
    }
    const isLatest = nowMs >= this.#state.tables.messageList.newestStoreTimestampMs;
    const storeTimestampMs = isLatest ? nowMs : this.#lastStoredMs(topic, queueId);
    return { term, jobCount: 0, queued: [], nextOffset, storeTimestampMs };
  }

  /** Store times of a queue never fall, even when the former leader's clock was ahead of ours. */
  #lastStoredMs(topic: string, queueId: number): number {
    return this.#state.queueUnitBefore(topic, queueId, Infinity)?.storeTimestampMs ?? 0;
  }
}

function hasRoom({ openCount, openBytes }: Lane): boolean {
  return openCount < LIMITS.openCountMax && openBytes < LIMITS.openSizeBytesMax;
}

function open(lane: Lane, { sizeBytes }: AppendJob): void {
  lane.openCount++;
  lane.openBytes += sizeBytes;
}

/** Opens as many waiting jobs as fit in one proposal, and at least one. */
function takeWaiting(lane: Lane): readonly OpenAppend[] {
  let [count, sizeBytes] = [0, 0];
  for (const { job } of lane.waiting) {
    if (count > 0 && sizeBytes + job.sizeBytes > LIMITS.jointSizeBytesMax) break;
    open(lane, job);
    sizeBytes += job.sizeBytes;
    count++;
  }
  lane.waitingBytes -= sizeBytes;
  return lane.waiting.splice(0, count).map((append) => ({ append, lane }));
}

function withdraw({ tail, firstOffset }: Placed): void {
  tail.nextOffset = firstOffset;
  tail.jobCount--;
}

function writeJob(records: RecordBatch, { append, job, tail, firstOffset }: Placed): void {
  const { queueId } = append;
  const { storeTimestampMs } = tail;
  let queueOffset = firstOffset;
  for (const message of job.messages) {
    const place = { queueId, queueOffset, storeTimestampMs };
    if (message instanceof Uint8Array) records.addHeld(message, place);
    else records.addMessage(message(place));
    queueOffset = advance(queueOffset, 1);
  }
  if (job.drafts !== undefined) {
    const place = { queueId, queueOffset, storeTimestampMs, storeHost: job.drafts.storeHost };
    for (const run of job.drafts.runs) {
      records.addRun(run, place);
      place.queueOffset = advance(place.queueOffset, run.count);
    }
  }
  for (const command of job.commands) records.add(command);
}

function isStored(result: RecordResult): result is MessageStored {
  return result.kind === 'messageStored';
}
