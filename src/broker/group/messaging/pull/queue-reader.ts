/** Reads the messages of one pull from this node's applied state and log. It writes nothing, so followers use it too. */

import {
  advance,
  type LocalOffset,
  type PhysicalOffset,
  QueueOffset,
} from '../../../../base/units.ts';
import { failureCountOf } from '../../../../protocol/message/addressee.ts';
import {
  decodeMessageRecord,
  encodePlacedRecord,
} from '../../../../protocol/message/message-record.ts';
import type { QueueUnit } from '../../../../store/state/derived-state.ts';
import { COLD_READS, PULL_LIMITS as LIMITS } from '../../../common/limits/pull.ts';
import { type Claim, type Matcher, Matchers } from '../../core/consume/matcher.ts';
import type { GroupContext } from '../../core/context.ts';
import { readRecordsUnlessGone } from '../../core/messages/message-reader.ts';
import type { GroupQueue } from '../../core/messages/queues.ts';
import { ColdReads } from './cold-reads.ts';
import { type FoundUnit, type LocalPull, type PullScan, scanQueue } from './pull-scan.ts';

export interface QueueRead extends Omit<PullScan, 'units'> {
  readonly records: readonly Uint8Array[];
  /** false if some records left the log during the read, and were skipped. */
  readonly isWhole: boolean;
  /** The read ended at a message that it must not skip. */
  readonly isStopped?: true;
  /** That message is for other members. */
  readonly claim?: Claim;
}

export class QueueReader {
  readonly matchers = new Matchers();
  readonly #context: GroupContext;
  readonly #cold: ColdReads;
  /** Until the first entry of this run is applied, the end of the whole log stands in for the end of its applied part. */
  #endOffset: PhysicalOffset;

  constructor(context: GroupContext) {
    const { clock, replica } = context;
    this.#context = context;
    this.#cold = new ColdReads(clock);
    this.#endOffset = replica.status().endOffset;
    replica.onApplied(({ payloadOffset, payload }) => {
      this.#endOffset = advance(payloadOffset, payload.length);
    });
  }

  /** How much of the log follows the message; 0 if the queue has no such message. */
  behindBytes({ topic, queueId }: GroupQueue, at: LocalOffset): number {
    const { state } = this.#context;
    const { min, next } = state.queueRange(topic, queueId);
    const unit = at < min || at >= next ? null : state.queueUnit(topic, queueId, at);
    return unit === null ? 0 : this.#endOffset - unit.physicalOffset;
  }

  /** @param skipEnd the filter skips no message from this offset on (`STOPPED`) */
  async read(
    request: LocalPull,
    matcher: Matcher,
    from: LocalOffset,
    skipEnd: number,
  ): Promise<QueueRead> {
    const { state, time } = this.#context;
    const { units, nextOffset, invisibleUntilMs } = scanQueue({
      state,
      queue: request,
      from,
      nowMs: time.nowMs(),
      countMax: Math.max(1, Math.min(request.countMax, LIMITS.countMax)),
      mayMatch: (unit) => matcher.glance(unit) !== false || Boolean(matcher.claimOn?.(unit)),
    });
    const read = await this.#readRecords(units.map(({ unit }) => unit));
    const records: Uint8Array[] = [];
    let stop = matcher.takesAll ? Number.POSITIVE_INFINITY : Math.max(from, skipEnd);
    let claim: Claim | null = null;
    for (const [at, found] of units.entries()) {
      const record = read[at] ?? null;
      if (found.queueOffset > stop) break;
      if (record === null) continue;
      if (!isMatch(matcher, found, record)) {
        claim = this.#claimOn(request, matcher, found);
        if (claim === null) continue;
        stop = found.queueOffset;
        break;
      }
      records.push(found.attempts === 0 ? record : withAttempts(record, found.attempts));
      if (found.queueOffset === stop) stop++;
    }
    const isWhole = !read.includes(null);
    if (stop >= nextOffset) return { records, nextOffset, invisibleUntilMs, isWhole };
    return {
      records,
      nextOffset: QueueOffset(stop),
      invisibleUntilMs: null,
      isWhole,
      isStopped: true,
      ...(claim && { claim }),
    };
  }

  /** Ignores claims before the consumer group's offset, because other members have already finished those messages. */
  #claimOn(queue: GroupQueue, matcher: Matcher, { queueOffset, unit }: FoundUnit): Claim | null {
    const claim = matcher.claimOn?.(unit) ?? null;
    if (claim === null) return null;
    const consumerOffset = this.#context.state.consumerOffset(
      queue.group,
      queue.topic,
      queue.queueId,
    );
    return queueOffset >= consumerOffset ? claim : null;
  }

  #readRecords(units: readonly QueueUnit[]): Promise<readonly (Uint8Array | null)[]> {
    const read = () => readRecordsUnlessGone(this.#context.replica, units);
    const behindBytes = this.#endOffset - (units[0]?.physicalOffset ?? this.#endOffset);
    if (behindBytes < COLD_READS.behindBytesMin) return read();
    const sizeBytes = units.reduce((sum, unit) => sum + unit.sizeBytes, 0);
    return this.#cold.run(sizeBytes, read);
  }
}

function isMatch(matcher: Matcher, { unit }: FoundUnit, record: Uint8Array): boolean {
  if (matcher.glance(unit) === true) return true;
  const matches = matcher.matches(decodeMessageRecord(record));
  matcher.learn(unit, matches);
  return matches;
}

/** Writes the attempts that pop consumers have made into the record. */
function withAttempts(record: Uint8Array, attempts: number): Uint8Array {
  const message = decodeMessageRecord(record);
  const reconsumeTimes = failureCountOf(message, attempts);
  return encodePlacedRecord({ ...message, reconsumeTimes });
}
