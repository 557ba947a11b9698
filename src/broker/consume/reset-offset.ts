/**
 * Where a group goes on in a topic, set by an operator. From there on everything is as if it had never been
 * delivered; deliveries below stay in flight until they are acknowledged or come again.
 */
import { assert, unreachable } from '../../base/assert.ts';
import { QueueOffset } from '../../base/units.ts';
import type { DerivedState, TopicConfig } from '../../store/derived/derived-state.ts';
import type { Command } from '../../store/tables/commands.ts';
import {
  BrokerError,
  type QueueReset,
  type ResetOffsetRequest,
  type ResetTarget,
} from '../broker-api.ts';
import type { LeaderTime } from '../leader-time.ts';
import { traceTime } from '../message-trace/trace-time.ts';
import { groupNotFound, topicNotFound } from '../metadata/metadata.ts';
import { checkGroupName, checkTopicName } from '../metadata/names.ts';
import { commandRecord, type Proposer } from '../proposer.ts';
import type { SendBack } from './send-back.ts';

export interface ResetOffsetOptions {
  readonly state: DerivedState;
  readonly proposer: Proposer;
  readonly time: LeaderTime;
  readonly sendingBack: SendBack;
  readonly wake: (group: string, topic: string) => void;
  /** Members that pull from the topic, and wait. */
  readonly wakePulls: (topic: string) => void;
}

/**
 * All queues at once, or none.
 * @throws BrokerError groupNotFound, topicNotFound, badRequest
 */
export async function resetOffset(
  { state, proposer, sendingBack, time, wake, wakePulls }: ResetOffsetOptions,
  { group, topic: name, queueId, to, dryRun }: ResetOffsetRequest,
): Promise<readonly QueueReset[]> {
  checkGroupName(group);
  checkTopicName(name);
  if (state.group(group) === null) throw groupNotFound(group);
  const topic = state.topic(name);
  if (topic === null) throw topicNotFound(name);
  const resets = queuesOf(topic, queueId, to).map((each): QueueReset => {
    const { nextOffset: from } = state.heldOf(group, name, each);
    return { queueId: each, from, to: offsetOf(state, name, each, to) };
  });
  if (dryRun) return resets;
  sendingBack.noteReset(group);
  const when = traceTime(state, time);
  // Deliveries are below the next offset: where that stays nothing is forgotten.
  const commands = resets
    .filter(({ from, to: queueOffset }) => from !== queueOffset)
    .map(({ queueId: each, to: queueOffset }): Command => {
      return { kind: 'offsetSave', group, topic: name, queueId: each, queueOffset, ...when };
    });
  const pulled = state.pulling.queues(group, name);
  const queues = resets
    .filter((each) => pulled.has(each.queueId))
    .map((each) => ({ queueId: each.queueId, queueOffset: each.to }));
  if (queues.length > 0) {
    commands.push({ kind: 'queueReset', group, topic: name, queues, isDone: false });
  }
  if (commands.length === 0) return resets;
  const results = await proposer.propose(proposer.requireTerm(), commands.map(commandRecord));
  assert(
    results.every(({ kind }) => kind === 'offsetSaved' || kind === 'queueReset'),
    'a saved offset has its own result',
  );
  wake(group, name);
  if (queues.length > 0) wakePulls(name);
  return resets;
}

function queuesOf(
  { topic, queueCount }: TopicConfig,
  queueId: number | null,
  to: ResetTarget,
): readonly number[] {
  if (queueId === null) {
    if (to.kind === 'offset' && queueCount > 1) {
      throw new BrokerError(
        'badRequest',
        `An offset is a place in one queue, and topic "${topic}" has ${queueCount}. Name the queue, or give a time.`,
      );
    }
    return Array.from({ length: queueCount }, (_, each) => each);
  }
  if (queueId < queueCount) return [queueId];
  throw new BrokerError(
    'badRequest',
    `Topic "${topic}" has no queue ${queueId}: they are 0 to ${queueCount - 1}.`,
  );
}

function offsetOf(
  state: DerivedState,
  topic: string,
  queueId: number,
  to: ResetTarget,
): QueueOffset {
  const { min, next } = state.queueRange(topic, queueId);
  switch (to.kind) {
    case 'earliest':
      return min;
    case 'latest':
      return next;
    case 'offset':
      return QueueOffset(Math.max(min, Math.min(to.offset, next)));
    case 'time':
      return firstStoredFrom(state, topic, queueId, to.atMs);
    default:
      return unreachable(to);
  }
}

/** The first message that was stored at this time or later; the end of the queue when there is none. */
export function firstStoredFrom(
  state: DerivedState,
  topic: string,
  queueId: number,
  atMs: number,
): QueueOffset {
  const { min, next } = state.queueRange(topic, queueId);
  let low: number = min;
  let high: number = next;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const unit = state.queueUnit(topic, queueId, QueueOffset(middle));
    if (unit !== null && unit.storeTimestampMs < atMs) low = middle + 1;
    else high = middle;
  }
  return QueueOffset(low);
}
