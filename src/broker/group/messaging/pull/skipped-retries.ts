/**
 * A reset that skips messages skips their retries too. A retry topic mixes all topics of its consumer group, so its
 * offset cannot simply move: a delayed copy loses its hold, and a queued copy gets a mark that makes pulls and the
 * hand-over skip it.
 */

import { advance, PhysicalOffset, type QueueOffset } from '../../../../base/units.ts';
import type { StoredMessage } from '../../../../protocol/message/message-record.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import { SKIPPED_BY_RESET } from '../../../../store/state/features/holds/commands.ts';
import { holdsByTime } from '../../../../store/state/tables/holds/hold-forms.ts';
import { HOLD_KIND } from '../../../../store/state/tables/holds/hold-table.ts';
import { RESET as LIMITS } from '../../../common/limits/pull.ts';
import { retryTopicOf } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { reasonFields } from '../../core/leader/account-fields.ts';
import type { ReleaseLock } from '../../core/leader/message-locks.ts';
import { holdKey } from '../../core/leader/message-locks.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { readMessage, readMessageAt } from '../../core/messages/message-reader.ts';
import { writePosition } from './position-commands.ts';
import { isSkippedRetry } from './pull-scan.ts';
import { consumedTopicOf, originalOf } from './retry-copy.ts';

export interface Skip {
  readonly group: string;
  readonly topic: string;
  /** For each queue, the offset before which messages are skipped. */
  readonly ends: ReadonlyMap<number, QueueOffset>;
  /** Copies stored up to this time are skipped even if they name no original in this log; null: such copies stay. */
  readonly allUntilMs: number | null;
  readonly actor: string | undefined;
}

/** Handles held copies first, so that a copy that becomes due meanwhile is found in the queue. */
export async function skipRetries(
  context: GroupContext,
  ownership: { whileReceiving<T>(group: string, act: () => Promise<T>): Promise<T> },
  skip: Skip,
): Promise<void> {
  const { replica } = context;
  const config = replica.state.topic(retryTopicOf(skip.group));
  if (config === null || skip.ends.size === 0) return;
  const { topic, queueCount } = config;
  await skipHeld(context, skip, topic);
  for (let queueId = 0; queueId < queueCount; queueId++) {
    const { next: end } = replica.state.queueRange(topic, queueId);
    let from = replica.state.inFlightOf(skip.group, topic, queueId).nextOffset;
    for (; from < end; from = advance(from, LIMITS.batchCountMax)) {
      const first = { topic, queueId, queueOffset: from };
      await ownership.whileReceiving(skip.group, () => skipQueued(context, skip, first));
    }
  }
}

async function skipHeld(context: GroupContext, skip: Skip, topic: string): Promise<void> {
  const { log, state } = context.replica;
  const waiting = { topicNumber: state.topicNumber(topic), holdKind: HOLD_KIND.delivery };
  let from = { ...waiting, dueMs: 0, holdId: PhysicalOffset(0) };
  // The loop ends after the last hold.
  for (;;) {
    const holdIds: PhysicalOffset[] = [];
    for (const { dueMs, holdId } of state.rows(holdsByTime).rows(waiting, from)) {
      from = { ...waiting, dueMs, holdId: PhysicalOffset(holdId + 1) };
      if (holdIds.push(holdId) === LIMITS.batchCountMax) break;
    }
    if (holdIds.length === 0) return;
    const skipped: PhysicalOffset[] = [];
    for (const holdId of holdIds) {
      const hold = state.holds.get(topic, holdId);
      const copy = hold === null ? null : await readMessageAt(log, hold.physicalOffset);
      if (copy !== null && (await isSkipped(context, skip, copy))) skipped.push(holdId);
    }
    await endHolds(context, topic, skipped, skip);
  }
}

/** Locks in the order of due times, as a purge does, so the two cannot deadlock. */
async function endHolds(
  context: GroupContext,
  topic: string,
  holdIds: readonly PhysicalOffset[],
  { actor }: Skip,
): Promise<void> {
  const { locks, proposer, replica } = context;
  const releases: ReleaseLock[] = [];
  try {
    for (const holdId of holdIds) releases.push(await locks.lock(holdKey({ topic, holdId })));
    const holds = holdIds
      .filter((holdId) => replica.state.holds.get(topic, holdId) !== null)
      .map((holdId) => ({ holdId }));
    if (holds.length === 0) return;
    const end = {
      topic,
      holds,
      outcome: SKIPPED_BY_RESET,
      knownUntilMs: 0,
      ...reasonFields(context, { cause: 'reset', actor }),
    };
    await proposer.proposeCommand(proposer.requireTerm(), { kind: 'holdEnd', ...end });
  } finally {
    for (const release of releases) release();
  }
}

/** Marks one batch. The consumer offset moves past leading skipped copies, so that they do not count as lag. */
async function skipQueued(
  context: GroupContext,
  skip: Skip,
  { topic, queueId, queueOffset: first }: Pick<StoredMessage, 'topic' | 'queueId' | 'queueOffset'>,
): Promise<void> {
  const { proposer, replica, time } = context;
  const { log, state } = replica;
  const { group } = skip;
  const term = proposer.requireTerm();
  const end = Math.min(first + LIMITS.batchCountMax, state.queueRange(topic, queueId).next);
  const isNoted = (queueOffset: QueueOffset): boolean =>
    isSkippedRetry(state, group, { topic, queueId, queueOffset });
  const skipped = new Set<QueueOffset>();
  for (let at = first; at < end; at = advance(at, 1)) {
    const unit = isNoted(at) ? null : state.queueUnit(topic, queueId, at);
    const copy = unit === null ? null : await readMessage({ log, state }, unit);
    if (copy !== null && (await isSkipped(context, skip, copy))) skipped.add(at);
  }
  const note = { deadLetterTopic: topic, letterQueueId: queueId, runId: SKIPPED_BY_RESET };
  const commands = [...skipped].map((letterOffset): Command => {
    return { kind: 'deadLetterCopied', ...note, letterOffset, atMs: time.nowMs() };
  });
  const { nextOffset: from } = state.inFlightOf(group, topic, queueId);
  let at = from;
  while (at < end && (skipped.has(at) || isNoted(at))) at = advance(at, 1);
  const reason = { cause: 'reset', actor: skip.actor } as const;
  const intent = { kind: 'pass', queueId, from, at, reason, also: commands } as const;
  if (at > from) await writePosition(context, { group, topic }, intent);
  else if (commands.length > 0) await proposer.propose(term, commands.map(commandRecord));
}

async function isSkipped(context: GroupContext, skip: Skip, copy: StoredMessage): Promise<boolean> {
  const { allUntilMs, ends, group, topic } = skip;
  if (consumedTopicOf(group, copy) !== topic) return false;
  const original = await originalOf(context, topic, copy);
  if (original === null) return allUntilMs !== null && copy.storeTimestampMs <= allUntilMs;
  return original.queueOffset < (ends.get(original.queueId) ?? 0);
}
