/**
 * Delivers delayed messages that are due, never early by the leader's clock. One entry queues the message and ends its
 * hold, so it is delivered once even across leader changes.
 *
 * A message that cannot be read here, because of a bad sector, blocks no other and is retried later.
 */
import { readU64, viewOf } from '../../../base/bytes.ts';
import { CorruptionError } from '../../../base/errors.ts';
import type { Term } from '../../../base/units.ts';
import {
  messageLayoutAt,
  QUEUE_ID_AT,
  QUEUE_OFFSET_AT,
  queuedRecordOf,
  verifyBody,
} from '../../../protocol/message/message-record.ts';
import { type CommitLog, EntriesGone } from '../../../store/log/commit-log.ts';
import type { TopicConfig } from '../../../store/state/derived-state.ts';
import { HOLD_KIND, type Hold } from '../../../store/state/tables/holds/hold-table.ts';
import { isExpected } from '../../common/leadership-lost.ts';
import { HOLDS } from '../../common/limits.ts';
import type { GroupContext } from '../context.ts';
import { holdKey, type ReleaseLock } from '../leader/message-locks.ts';
import { commandRecord } from '../leader/proposer.ts';
import { queueOfHeld } from '../messages/hold-records.ts';
import { plainQueueOf } from '../messages/queue-choice.ts';

interface DueMessage {
  readonly hold: Hold;
  readonly record: Uint8Array;
}

export class DueDeliverer {
  readonly #context: GroupContext;
  #nextQueue = 0;

  constructor(context: GroupContext) {
    this.#context = context;
  }

  /** Delivers one batch per topic. Fails only if no topic made progress, so a stuck topic slows no other. */
  async deliver(): Promise<'done' | 'failed'> {
    const { replica, time } = this.#context;
    let outcome: 'done' | 'failed' = 'failed';
    for (const topic of replica.state.holds.topicsDue(HOLD_KIND.delivery, time.nowMs())) {
      try {
        if (await this.#deliverFirst(topic)) outcome = 'done';
      } catch (error) {
        if (!isExpected(error)) throw error;
      }
    }
    return outcome;
  }

  /**
   * Delivers the first batch that has a deliverable message.
   * @returns false if there is none
   */
  async #deliverFirst(topic: string): Promise<boolean> {
    const { replica, time } = this.#context;
    const nowMs = time.nowMs();
    // Terminates: each batch starts after the previous one.
    for (let after: Hold | null = null; ; ) {
      const due = firstEntryOf(
        replica.state.holds.due(topic, HOLD_KIND.delivery, nowMs, HOLDS.batchCountMax, after),
      );
      after = due.at(-1) ?? null;
      if (after === null) return false;
      if (await this.#deliverOf(topic, due)) return true;
    }
  }

  /** @returns false when nothing could be delivered */
  async #deliverOf(topic: string, due: readonly Hold[]): Promise<boolean> {
    const { locks, proposer, replica } = this.#context;
    const term = proposer.requireTerm();
    const releases: ReleaseLock[] = [];
    try {
      const ours = due.filter(({ holdId }) => {
        const release = locks.tryLock(holdKey({ topic, holdId }));
        if (release !== null) releases.push(release);
        return release !== null;
      });
      const messages = await this.#read(ours);
      const config = replica.state.topic(topic);
      if (config === null || messages.length === 0) return false;
      await this.#append(term, config, messages);
      return true;
    } finally {
      for (const release of releases) release();
    }
  }

  /** A message goes to the queue that its producer chose; the others go together to any queue. */
  async #append(term: Term, config: TopicConfig, due: readonly DueMessage[]): Promise<void> {
    const anyQueueId = plainQueueOf(config, this.#nextQueue++);
    const byQueue = new Map<number, DueMessage[]>();
    for (const message of due) {
      const view = viewOf(message.record);
      const place = {
        queueId: view.getUint32(QUEUE_ID_AT),
        queueOffset: readU64(view, QUEUE_OFFSET_AT),
      };
      const queueId = queueOfHeld(config, place) ?? anyQueueId;
      const messages = byQueue.get(queueId) ?? [];
      messages.push(message);
      byQueue.set(queueId, messages);
    }
    const appends = [...byQueue].map(([queueId, each]) =>
      this.#appendTo(term, config, queueId, each),
    );
    // The holds stay locked until every outcome is known.
    await Promise.allSettled(appends);
    await Promise.all(appends);
  }

  async #appendTo(
    term: Term,
    config: TopicConfig,
    queueId: number,
    due: readonly DueMessage[],
  ): Promise<void> {
    const { appender, counters, time } = this.#context;
    const { topic } = config;
    const holds = due.map(({ hold: { holdId } }) => ({ holdId }));
    const end = { kind: 'holdEnd', topic, holds, outcome: 'delivered', knownUntilMs: 0 } as const;
    await appender.append(topic, queueId, {
      term,
      messages: due.map(
        ({ record }) =>
          (place) =>
            queuedRecordOf(record, place),
      ),
      commands: [commandRecord(end)],
      sizeBytes: due.reduce((sum, { hold }) => sum + hold.sizeBytes, 0),
    });
    counters.deliveredLater += due.length;
    const earliestMs = Math.min(...due.map(({ hold: { dueMs } }) => dueMs));
    counters.deliveryLateMs = time.nowMs() - earliestMs;
  }

  /** Returns the messages in the order of their due times. */
  async #read(batch: readonly Hold[]): Promise<readonly DueMessage[]> {
    const { log } = this.#context.replica;
    // Reading in log order needs fewer reads.
    const places = [...batch].sort((a, b) => a.physicalOffset - b.physicalOffset);
    const reading = places.map(async (hold) => [hold, await readRecordOf(log, hold)] as const);
    const recordOf = new Map(await Promise.all(reading));
    return batch.flatMap((hold) => {
      const record = recordOf.get(hold) ?? null;
      return record === null ? [] : [{ hold, record }];
    });
  }
}

/** As many as fit in one entry. */
function firstEntryOf(holds: readonly Hold[]): readonly Hold[] {
  let sizeBytes = 0;
  return holds.filter((hold, at) => {
    sizeBytes += hold.sizeBytes;
    return at === 0 || sizeBytes <= HOLDS.batchSizeBytesMax;
  });
}

/** @returns null if the record cannot be read here, or its topic was deleted meanwhile */
async function readRecordOf(
  log: Pick<CommitLog, 'readRecord'>,
  { physicalOffset, sizeBytes }: Hold,
): Promise<Uint8Array | null> {
  try {
    const record = await log.readRecord(physicalOffset, sizeBytes);
    const view = viewOf(record);
    verifyBody(record, view, messageLayoutAt(view, 0));
    return record;
  } catch (error) {
    if (!(error instanceof CorruptionError || error instanceof EntriesGone)) throw error;
    return null;
  }
}
