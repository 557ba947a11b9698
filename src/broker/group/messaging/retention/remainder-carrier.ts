/** Copies a remainder forward, and then thins its queues, so that they keep nothing before the new log start (ADR-35). */
import { assert } from '../../../../base/assert.ts';
import { concatBytes } from '../../../../base/bytes.ts';
import { PhysicalOffset, QueueOffset, type Term } from '../../../../base/units.ts';
import { replays } from '../../../../store/state/features/dead-letters/replay-table.ts';
import { deadOriginals } from '../../../../store/state/features/keeping/tables.ts';
import { HOLDS } from '../../../common/limits/produce.ts';
import { RETENTION } from '../../../common/limits/retention.ts';
import type { GroupContext } from '../../core/context.ts';
import { readRecordsUnlessGone } from '../../core/messages/message-reader.ts';
import { firstEntryOf, sizeBytesOf } from '../holds/hold-batch.ts';
import type { Pace } from './pace.ts';
import type { OwingQueue } from './remainder.ts';
import type { LogStartDecision } from './retention-decision.ts';

export interface Carrying {
  readonly term: Term;
  readonly decision: LogStartDecision;
  readonly pace: Pace;
  /** Asked before each entry that removes messages. */
  readonly isAllowed: () => Promise<boolean>;
}

/** @returns whether no queue keeps anything before the start now @throws BrokerError if a full disk has no room left for copies */
export async function carryRemainder(context: GroupContext, carrying: Carrying): Promise<boolean> {
  for (const queue of carrying.decision.owing) {
    if (!(await copy(context, carrying, queue)) || !(await thin(context, carrying, queue)))
      return false;
  }
  return true;
}

async function copy(
  { gate, proposer, replica }: GroupContext,
  { decision, pace, term }: Carrying,
  { topic, queueId, messages: all }: OwingQueue,
): Promise<boolean> {
  const due = all.filter(({ placedAt }) => placedAt < decision.start.physicalOffset);
  for (let at = 0; at < due.length;) {
    const messages = firstEntryOf(due.slice(at, at + HOLDS.batchCountMax));
    at += messages.length;
    gate.requireRoomForCopy(sizeBytesOf(messages));
    const read = (await readRecordsUnlessGone(replica, messages)).filter((each) => each !== null);
    // A purge has removed one of the messages, and its record has left the log.
    if (read.length < messages.length) return false;
    const place = { topic: topic.config.topic, queueId };
    const records = concatBytes(read);
    await proposer.proposeCommand(term, { kind: 'messagesCarry', ...place, messages, records });
    await pace.rest();
  }
  return true;
}

async function thin(
  context: GroupContext,
  { decision: { reason: cause, start }, isAllowed, pace, term }: Carrying,
  queue: OwingQueue,
): Promise<boolean> {
  const { counters, proposer, time } = context;
  const place = { topic: queue.topic.config.topic, queueId: queue.queueId };
  for (let beforeOffset = PhysicalOffset(0); beforeOffset < start.physicalOffset;) {
    if (!(await isAllowed())) return false;
    beforeOffset = nextCutOf(context, queue, start.physicalOffset);
    const why = { cause, atMs: time.nowMs(), sifted: queue.sieve.sifted };
    const result = await proposer.proposeCommand(term, {
      kind: 'queueThin',
      ...place,
      beforeOffset,
      ...why,
    });
    assert(result.kind === 'queueThinned', 'thinning has its own result');
    if (!result.isThinned) return false;
    counters.expired += result.messageCount;
    await pace.rest();
  }
  return true;
}

/** `apply` visits the row of each dead letter and each replay that it passes, so one command passes a bounded number. */
function nextCutOf(
  { state: { tables } }: GroupContext,
  { topic: { number: topicNumber }, queueId }: OwingQueue,
  endOffset: PhysicalOffset,
): PhysicalOffset {
  const queue = { topicNumber, queueId };
  const { min } = tables.queues.dense.range(topicNumber, queueId);
  const from = { ...queue, queueOffset: min + 1, letterTopicNumber: 0 };
  let cutOffset = endOffset;
  for (const rows of [
    tables.of(replays).rows(queue, from),
    tables.of(deadOriginals).rows(queue, from),
  ]) {
    let count = 0;
    for (const { queueOffset } of rows) {
      if (++count < RETENTION.thinnedRowsMax) continue;
      const unit = tables.queues.unit(topicNumber, queueId, QueueOffset(queueOffset));
      if (unit !== null && unit.physicalOffset < cutOffset) cutOffset = unit.physicalOffset;
      break;
    }
  }
  return cutOffset;
}
