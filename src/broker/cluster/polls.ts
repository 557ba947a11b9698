/** Takes a poll to the broker groups that may have messages for it. */
import type { Clock } from '../../io/clock.ts';
import {
  type AnswerTo,
  BrokerError,
  type BrokerErrorCode,
  type CallContext,
  type ReceiveRequest,
} from '../common/broker-api.ts';
import { OTHER_GROUPS } from '../common/limits.ts';
import type { Placement } from './placement.ts';

type Received = AnswerTo<ReceiveRequest>;

export interface PollOptions {
  readonly groupId: string;
  readonly clock: Clock;
  /** Counts polls, so that each begins with a different broker group. */
  readonly nextTurn: () => number;
  readonly placement: Pick<Placement, 'isHere' | 'holders'>;
  readonly ask: (group: string, request: ReceiveRequest, context: CallContext) => Promise<Received>;
}

/** A poll skips a broker group that fails with one of these, and tries the next. */
const SKIPPED: readonly BrokerErrorCode[] = ['timeout', 'busy', 'quotaExceeded', 'topicNotFound'];

/**
 * A push consumer polls every node that its assignments name. Other consumers may poll one node at a time, and would
 * wait there while their messages are in another broker group.
 */
export async function pollHolders(
  options: PollOptions,
  request: ReceiveRequest,
  context: CallContext,
): Promise<Received> {
  const { ask, clock, groupId, nextTurn, placement } = options;
  if (request.autoRenew && placement.isHere(request.topic)) return ask(groupId, request, context);
  const holders = await placement.holders(request.topic);
  if (holders.length < 2) return ask(holders[0] ?? groupId, request, context);
  const turn = nextTurn();
  const firstAt = turn % holders.length;
  const inTurn = [...holders.slice(firstAt), ...holders.slice(0, firstAt)];
  const attemptId = request.attemptId || `${groupId}.${clock.wallMs()}.${turn}`;
  const endMs = Math.min(clock.monotonicMs() + request.waitMs, context.deadlineAtMonotonicMs);
  for (let waitMs = 0; ; waitMs = OTHER_GROUPS.pollMs) {
    const failures: BrokerError[] = [];
    for (const brokerGroup of inTurn) {
      const leftMs = Math.max(0, endMs - clock.monotonicMs());
      const poll = { ...request, attemptId, waitMs: Math.min(waitMs, leftMs) };
      const found = await pollOne(options, brokerGroup, poll, context);
      if (found instanceof BrokerError) failures.push(found);
      else if (found.messages.length > 0) return found;
    }
    const [failure] = failures;
    if (failure !== undefined && failures.length === inTurn.length) throw failure;
    if (clock.monotonicMs() >= endMs) return { kind: 'received', messages: [] };
  }
}

/** @returns the error, if the poll should go on with the next broker group */
async function pollOne(
  { ask, clock }: PollOptions,
  brokerGroup: string,
  request: ReceiveRequest,
  { deadlineAtMonotonicMs, signal }: CallContext,
): Promise<Received | BrokerError> {
  const untilMs = clock.monotonicMs() + request.waitMs + OTHER_GROUPS.pollSlackMs;
  const context = { signal, deadlineAtMonotonicMs: Math.min(deadlineAtMonotonicMs, untilMs) };
  try {
    return await ask(brokerGroup, request, context);
  } catch (error) {
    const isSkipped = error instanceof BrokerError && SKIPPED.includes(error.code);
    if (!isSkipped || signal.aborted) throw error;
    return error;
  }
}
