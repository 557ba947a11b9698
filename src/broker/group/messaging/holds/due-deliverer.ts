/**
 * Delivers delayed messages that are due, never early by the leader's clock. One entry queues the message and ends its
 * hold, so it is delivered once even across leader changes.
 *
 * A message that cannot be read here, because of a bad sector, blocks no other and is retried later.
 */

import { readU64, viewOf } from '../../../../base/bytes.ts';
import { CorruptionError } from '../../../../base/errors.ts';
import type { Term } from '../../../../base/units.ts';
import {
  messageLayoutAt,
  QUEUE_ID_AT,
  QUEUE_OFFSET_AT,
  verifyBody,
  withHoldId,
} from '../../../../protocol/message/message-record.ts';
import { groupOfRetryTopic } from '../../../../protocol/reserved-topics.ts';
import { EntriesGone } from '../../../../store/log/commit-log.ts';
import type { TopicConfig } from '../../../../store/state/derived-state.ts';
import { HOLD_KIND, type Hold } from '../../../../store/state/tables/holds/hold-table.ts';
import { isExpected } from '../../../common/leadership-lost.ts';
import { HOLDS } from '../../../common/limits/produce.ts';
import { isReservedKind } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { holdKey, type ReleaseLock } from '../../core/leader/message-locks.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { queueOfHeld } from '../../core/messages/hold-records.ts';
import { nearQueueOf } from '../../core/messages/queue-choice.ts';
import { appendReleased } from '../once/released-keys.ts';
import { allOutcomes, firstEntryOf, sizeBytesOf } from './hold-batch.ts';

interface DueMessage {
  readonly hold: Hold;
  readonly record: Uint8Array;
  /** The queue fields of the held record; `queueOfHeld` interprets them. */
  readonly queueId: number;
  readonly queueOffset: number;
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
    const nowMs = time.nowMs();
    const topics = replica.state.holds.topicsDue(HOLD_KIND.delivery, nowMs);
    let outcome: 'done' | 'failed' = 'failed';
    for (let at = 0; at < topics.length;) {
      // Deliver topics with few due messages together. Otherwise each would wait for a commit of its own.
      const deliveries: Promise<boolean>[] = [];
      let [count, sizeBytes] = [0, 0];
      do {
        const topic = topics[at++]!; // below the length
        const due = this.#nextBatch(topic, nowMs, null);
        count += due.length;
        sizeBytes += sizeBytesOf(due);
        deliveries.push(this.#deliverFirst(topic, nowMs, due));
      } while (
        at < topics.length &&
        count < HOLDS.batchCountMax &&
        sizeBytes < HOLDS.batchSizeBytesMax
      );
      if ((await Promise.all(deliveries)).includes(true)) outcome = 'done';
    }
    return outcome;
  }

  #nextBatch(topic: string, nowMs: number, after: Hold | null): readonly Hold[] {
    const { holds } = this.#context.replica.state;
    return firstEntryOf(holds.due(topic, HOLD_KIND.delivery, nowMs, HOLDS.batchCountMax, after));
  }

  /**
   * Delivers the first batch that has a deliverable message.
   * @returns false if there is none
   */
  async #deliverFirst(topic: string, nowMs: number, first: readonly Hold[]): Promise<boolean> {
    try {
      // The loop ends, because each batch starts after the previous one.
      for (
        let due = first;
        due.length > 0;
        due = this.#nextBatch(topic, nowMs, due.at(-1) ?? null)
      ) {
        if (await this.#deliverOf(topic, due)) return true;
      }
    } catch (error) {
      if (!isExpected(error)) throw error;
    }
    return false;
  }

  /** @returns false when nothing could be delivered */
  async #deliverOf(topic: string, due: readonly Hold[]): Promise<boolean> {
    const { gate, locks, proposer, replica } = this.#context;
    const term = proposer.requireTerm();
    // After a restore or a failover, the log may not know yet that the topic has become fixed.
    if (!isReservedKind(topic)) gate.requireOpen();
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
    const anyQueueId = nearQueueOf(
      config,
      this.#context.state.layout(config.topic),
      this.#nextQueue++,
    );
    const byQueue = new Map<number, DueMessage[]>();
    for (const message of due) {
      const queueId = queueOfHeld(config, message) ?? anyQueueId;
      const messages = byQueue.get(queueId) ?? [];
      messages.push(message);
      byQueue.set(queueId, messages);
    }
    await allOutcomes(
      [...byQueue].map(([queueId, each]) => this.#appendTo(term, config, queueId, each)),
    );
  }

  async #appendTo(
    term: Term,
    config: TopicConfig,
    queueId: number,
    due: readonly DueMessage[],
  ): Promise<void> {
    const { counters, time } = this.#context;
    const { topic } = config;
    const holds = due.map(({ hold: { holdId } }) => ({ holdId }));
    const end = { kind: 'holdEnd', topic, holds, outcome: 'delivered', knownUntilMs: 0 } as const;
    const command = commandRecord(end);
    // No producer has the offset id of a retry, so its record need not name its hold.
    const isRetry = groupOfRetryTopic(topic) !== null;
    const release = { topic, queueId, holds };
    await appendReleased(this.#context, release, {
      term,
      // The record names its hold, so that the producer's offset id finds it when the held record is gone.
      messages: due.map(({ hold, record }) => (isRetry ? record : withHoldId(record, hold.holdId))),
      commands: [command],
      sizeBytes: due.reduce((sum, { hold }) => sum + hold.sizeBytes, command.bytes.length),
    });
    counters.deliveredLater += due.length;
    const earliestMs = Math.min(...due.map(({ hold: { dueMs } }) => dueMs));
    counters.deliveryLateMs = time.nowMs() - earliestMs;
  }

  /** Returns the readable messages in the order of their due times. */
  async #read(batch: readonly Hold[]): Promise<readonly DueMessage[]> {
    const { log } = this.#context.replica;
    // Reading in log order needs fewer reads.
    const reads = batch
      .map((hold, at) => ({ hold, at }))
      .sort((a, b) => a.hold.physicalOffset - b.hold.physicalOffset);
    const messages = batch.map((): DueMessage | null => null);
    await Promise.all(
      reads.map(async ({ hold, at }) => {
        try {
          messages[at] = dueMessageOf(
            hold,
            await log.readRecord(hold.physicalOffset, hold.sizeBytes),
          );
        } catch (error) {
          // The record cannot be read here, or its topic was deleted meanwhile.
          if (!(error instanceof CorruptionError || error instanceof EntriesGone)) throw error;
        }
      }),
    );
    return messages.filter((message) => message !== null);
  }
}

/** @throws CorruptionError */
function dueMessageOf(hold: Hold, record: Uint8Array): DueMessage {
  const view = viewOf(record);
  verifyBody(record, view, messageLayoutAt(view, 0));
  const queueId = view.getUint32(QUEUE_ID_AT);
  return { hold, record, queueId, queueOffset: readU64(view, QUEUE_OFFSET_AT) };
}
