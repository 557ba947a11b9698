/**
 * Appends messages to queues. The leader assigns queue offset and store time here; they are written into the record,
 * and apply asserts that offsets are dense.
 *
 * Invariant: a queue's next offset is that of the applied state, plus the messages of earlier queued proposals of the
 * same leadership (Replica.propose). Either those are applied first, or the leadership has ended and later ones are not
 * applied either. A refused proposal is not queued and leaves no gap.
 */

import { assert } from '../../../../base/assert.ts';
import { InFlightMap } from '../../../../base/in-flight-map.ts';
import { advance, type QueueOffset, type Term } from '../../../../base/units.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import type { HostAddress } from '../../../../protocol/message/host-address.ts';
import type { StoredMessage } from '../../../../protocol/message/message-record.ts';
import type { QueuePlace } from '../../../../protocol/message-contents.ts';
import type { DraftRecord } from '../../../../protocol/message-draft.ts';
import { queueElsewhere } from '../../../../protocol/stored-elsewhere.ts';
import type { DerivedState, RecordResult } from '../../../../store/state/derived-state.ts';
import type { Addressee } from '../../../../store/state/features/holds/outbound.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { LeadershipLost } from '../../../common/leadership-lost.ts';
import { LANE_OPEN_MAX } from '../../../common/limits/produce.ts';
import { GroupCommitQueue } from './group-commit-queue.ts';
import type { LeaderTime } from './leader-time.ts';
import { outboundJobOf } from './outbound-job.ts';
import type { Proposer } from './proposer.ts';
import type { QueueFence } from './queue-fence.ts';
import { type EncodedRecord, RecordBatch } from './record-batch.ts';
import { ReservedNames } from './reserved-names.ts';

export interface Drafts {
  readonly records: readonly DraftRecord[];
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
}

export type MessageStored = Extract<RecordResult, { readonly kind: 'messageStored' }>;

export interface Appended {
  readonly stored: readonly MessageStored[];
  /** The results of the commands. */
  readonly others: readonly RecordResult[];
}

type Lane = GroupCommitQueue<AppendJob, Appended | BrokerError>;

interface AppendBatch {
  readonly jobs: readonly AppendJob[];
  readonly tail: QueueTail;
  readonly onQueued: () => void;
}

interface PlacedRecords {
  readonly records: RecordBatch;
  /** The queue's next offset after this job. */
  readonly nextOffset: QueueOffset;
  readonly storeTimestampMs: number;
}

/** Where a queue will end when its open proposals are applied. */
interface QueueTail {
  readonly term: Term;
  /** Queued proposals that have not settled. */
  openCount: number;
  nextOffset: QueueOffset;
  storeTimestampMs: number;
}

export class QueueAppender {
  readonly #state: DerivedState;
  readonly #proposer: Proposer;
  readonly #time: LeaderTime;
  readonly #fence: QueueFence;
  readonly #reserved: ReservedNames;
  readonly #lanes = new InFlightMap<string, Lane>();
  /** Topics that are being deleted, with the number of lanes that still run. */
  readonly #closing = new Map<string, { onIdle: () => void }>();

  constructor(state: DerivedState, proposer: Proposer, time: LeaderTime, fence: QueueFence) {
    this.#state = state;
    this.#proposer = proposer;
    this.#time = time;
    this.#fence = fence;
    this.#reserved = new ReservedNames(state);
  }

  append(topic: string, queueId: number, job: AppendJob): Promise<Appended> {
    if (this.#reserved.has(topic))
      return Promise.reject(brokerError('topicBeingCreated', { topic }));
    const key = laneKey(topic, queueId);
    let lane = this.#lanes.get(key);
    if (lane === undefined) {
      lane = this.#openLane(topic, queueId, key);
      this.#lanes.set(key, lane);
    }
    return lane.run(job, job.sizeBytes).then(unlessRefused);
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

  isAppending(topic: string): boolean {
    const prefix = laneKey(topic, '');
    for (const key of this.#lanes.keys()) if (key.startsWith(prefix)) return true;
    return false;
  }

  #openLane(topic: string, queueId: number, key: string): Lane {
    let tail: QueueTail | null = null;
    return new GroupCommitQueue(
      (jobs, onQueued) => {
        tail = this.#tailOf(topic, queueId, tail);
        const batch = { jobs, tail, onQueued };
        const owner = this.#fence.ownerElsewhere(topic, queueId);
        return owner === null
          ? this.#flush(topic, queueId, batch)
          : this.#flushFenced(topic, { queueId, ...owner }, batch);
      },
      () => {
        this.#lanes.delete(key);
        if (!this.isAppending(topic)) this.#closing.get(topic)?.onIdle();
      },
      LANE_OPEN_MAX,
    );
  }

  /** Appends nothing to the queue. Each job is refused, or proceeds without the queue. */
  async #flushFenced(
    topic: string,
    to: Addressee,
    batch: AppendBatch,
  ): Promise<readonly (Appended | BrokerError)[]> {
    const refusal = queueElsewhere(topic, to.queueId, to);
    const nowMs = this.#time.nowMs();
    const changed = batch.jobs.map((job) => {
      if (job.whenMoved === 'ignore') return job;
      if (job.whenMoved !== 'passOn' || to.brokerGroup === '') return null;
      return { term: job.term, messages: [], ...outboundJobOf(job, topic, to, nowMs) };
    });
    const jobs = changed.filter((job) => job !== null);
    const results =
      jobs.length === 0 ? [] : await this.#flush(topic, to.queueId, { ...batch, jobs });
    let next = 0;
    return changed.map((job, at) => {
      if (job === null) return refusal;
      const { others } = results[next++]!; // one for each job
      return { stored: [], others: others.slice(0, batch.jobs[at]?.commands.length) };
    });
  }

  /** The batch fails as a whole: its jobs were decided in the same leadership or are all outdated. */
  async #flush(topic: string, queueId: number, batch: AppendBatch): Promise<readonly Appended[]> {
    const { jobs, tail } = batch;
    if (jobs.some((job) => job.term !== tail.term)) throw new LeadershipLost();
    const config = this.#state.topic(topic);
    if (config === null || this.#closing.has(topic)) {
      throw brokerError('topicDeleted', { topic });
    }
    if (queueId >= config.queueCount) {
      throw brokerError('queueNotHere', { topic, queueId });
    }
    const end = this.#recordsOf(queueId, jobs, tail);
    const hasMessages = end.nextOffset > tail.nextOffset;
    let isQueued = false;
    try {
      const results = await this.#proposer.proposeBatch(tail.term, end.records, () => {
        isQueued = true;
        tail.openCount++;
        tail.nextOffset = end.nextOffset;
        tail.storeTimestampMs = end.storeTimestampMs;
        batch.onQueued();
      });
      if (hasMessages) this.#fence.assertInSpan(topic, queueId, end.nextOffset);
      return split(jobs, results);
    } finally {
      if (isQueued) tail.openCount--;
    }
  }

  #tailOf(topic: string, queueId: number, known: QueueTail | null): QueueTail {
    const term = this.#proposer.requireTerm();
    if (known?.term === term && known.openCount > 0) return known;
    const nextOffset = this.#state.queueRange(topic, queueId).next;
    if (known?.term === term) {
      assert(known.nextOffset === nextOffset, 'settled proposals are in the applied state', () => ({
        topic,
        queueId,
        expected: known.nextOffset,
        nextOffset,
      }));
    }
    const storeTimestampMs = this.#lastStoredMs(topic, queueId);
    return { term, openCount: 0, nextOffset, storeTimestampMs };
  }

  #recordsOf(queueId: number, jobs: readonly AppendJob[], tail: QueueTail): PlacedRecords {
    let nextOffset = tail.nextOffset;
    const storeTimestampMs = Math.max(this.#time.nowMs(), tail.storeTimestampMs);
    const records = new RecordBatch(jobs.reduce((sum, job) => sum + job.sizeBytes, 0));
    for (const job of jobs) {
      for (const message of job.messages) {
        const place = { queueId, queueOffset: nextOffset, storeTimestampMs };
        if (message instanceof Uint8Array) records.addHeld(message, place);
        else records.addMessage(message(place));
        nextOffset = advance(nextOffset, 1);
      }
      if (job.drafts !== undefined) {
        const { storeHost } = job.drafts;
        for (const { view, layout } of job.drafts.records) {
          records.addDraft(view, layout, {
            queueId,
            queueOffset: nextOffset,
            storeTimestampMs,
            storeHost,
          });
          nextOffset = advance(nextOffset, 1);
        }
      }
      for (const command of job.commands) records.add(command);
    }
    return { records, nextOffset, storeTimestampMs };
  }

  /** Store times of a queue never fall, even when the former leader's clock was ahead of ours. */
  #lastStoredMs(topic: string, queueId: number): number {
    const { min, next } = this.#state.queueRange(topic, queueId);
    if (next === min) return 0;
    return this.#state.queueUnit(topic, queueId, advance(next, -1))?.storeTimestampMs ?? 0;
  }
}

function unlessRefused(result: Appended | BrokerError): Appended {
  if (result instanceof BrokerError) throw result;
  return result;
}

function split(jobs: readonly AppendJob[], results: readonly RecordResult[]): readonly Appended[] {
  let at = 0;
  return jobs.map((job) => {
    const messageCount = job.messages.length + (job.drafts?.records.length ?? 0);
    const stored = results.slice(at, at + messageCount).map((result) => {
      assert(result.kind === 'messageStored', 'a message record stores a message');
      return result;
    });
    at += stored.length;
    const others = results.slice(at, at + job.commands.length);
    at += others.length;
    return { stored, others };
  });
}

function laneKey(topic: string, queueId: number | ''): string {
  // Names have no blanks.
  return `${topic} ${queueId}`;
}
