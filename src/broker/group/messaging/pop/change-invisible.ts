/**
 * Changes the invisible time: prolongs a delivery, or returns the message (0 ms). A new handle replaces the old one.
 *
 * A push consumer uses this to report a failure and to schedule the retry; after the last attempt the message becomes a
 * dead letter at once. Push deliveries are recognised by their automatic renewal, which makes prolonging pointless. A
 * simple or POP consumer may mean either, so its change is a failure only if it outlives the new time (suspects.ts). Our
 * own client says when it means a failure.
 *
 * A lite consumer may postpone a message instead (`suspend`), which does not count as an attempt.
 *
 * A repeated call whose first answer was lost finds the successor of its handle in force, and gets that answer again.
 */

import { assert } from '../../../../base/assert.ts';
import { retryDelayMs } from '../../../../protocol/group-policy.ts';
import { nextAttemptOf } from '../../../../store/state/tables/consumers/deliveries.ts';
import { BrokerError, type ChangeInvisibleRequest } from '../../../common/broker-api.ts';
import { CONSUME_LIMITS } from '../../../common/limits/consume.ts';
import { deadLetterTopicOf } from '../../../common/names.ts';
import {
  isGivenBack,
  prolongedOf,
  type ReceiptHandle,
  successorOf,
} from '../../../common/receipt-handle.ts';
import type { GroupContext } from '../../core/context.ts';
import { messageKey } from '../../core/leader/message-locks.ts';
import { deliveryOf, handleFor, handleOf, invalidHandle } from '../../core/messages/in-flight.ts';
import type { DeadLetterMover } from '../dead-letters/dead-letter-mover.ts';
import { isExhausted } from './queue-survey.ts';

export class ChangeInvisible {
  readonly #context: GroupContext;
  readonly #deadLetterMover: DeadLetterMover;

  constructor(context: GroupContext, deadLetterMover: DeadLetterMover) {
    this.#context = context;
    this.#deadLetterMover = deadLetterMover;
  }

  /** @returns the new handle */
  async change(request: ChangeInvisibleRequest, isRetry: boolean): Promise<string> {
    const { locks, state, wake } = this.#context;
    checkInvisibleMs(request.invisibleMs);
    const handle = handleFor(state, request, request.handle);
    if (handle === null || state.topic(handle.topic) === null) {
      throw invalidHandle('does not belong to this consumer group and topic');
    }
    const { group, topic, queueId, queueOffset } = handle;
    const successor = { ...handle, deliveryId: successorOf(handle.deliveryId) };
    const prolonged = { ...handle, deliveryId: prolongedOf(handle.deliveryId) };
    try {
      const isSuspended = request.isSuspended === true;
      const { failure } = request;
      if (!isSuspended && this.#isLastFailure(handle, failure !== undefined)) {
        const outcome = await this.#deadLetterMover.move(handle, 'failed', failure);
        if (outcome !== 'ok') throw noLongerInFlight(outcome);
        return handleOf(state, successor);
      }
      return await locks.withLock(messageKey(group, topic, queueId, queueOffset), async () => {
        for (const made of isRetry ? [successor, prolonged] : [])
          if (typeof deliveryOf(state, made) !== 'string') return handleOf(state, made);
        const inFlight = deliveryOf(state, handle);
        if (typeof inFlight === 'string') throw noLongerInFlight(inFlight);
        const givesBack =
          inFlight.autoRenew ||
          isSuspended ||
          failure !== undefined ||
          request.invisibleMs === 0 ||
          isGivenBack(handle.deliveryId);
        const next = givesBack ? successor : prolonged;
        const change = { newDeliveryId: next.deliveryId, isSuspended };
        const isRetryOfPush = request.lacksDelayList === true && inFlight.autoRenew && !isSuspended;
        const retry = state.group(group)?.retry;
        const isByGroup = failure !== undefined || (isRetryOfPush && retry?.delaysMs !== undefined);
        const listedMs = isByGroup && retry ? retryDelayMs(retry, inFlight.attempt - 1) : null;
        await this.#propose(handle, change, listedMs ?? request.invisibleMs);
        return handleOf(state, next);
      });
    } finally {
      wake(group, topic);
    }
  }

  #isLastFailure(handle: ReceiptHandle, isReported: boolean): boolean {
    const { state } = this.#context;
    const inFlight = deliveryOf(state, handle);
    const group = state.group(handle.group);
    if (typeof inFlight === 'string' || group === null) return false;
    if (!inFlight.autoRenew && !isReported) return false;
    // An earlier attempt is in doubt and may still be refunded (suspects.ts).
    if (inFlight.doubts !== undefined) return false;
    return isExhausted(nextAttemptOf(inFlight), group, handle.topic === deadLetterTopicOf(group));
  }

  async #propose(
    handle: ReceiptHandle,
    change: { readonly newDeliveryId: string; readonly isSuspended: boolean },
    invisibleMs: number,
  ): Promise<void> {
    const { proposer, time } = this.#context;
    const result = await proposer.proposeCommand(proposer.requireTerm(), {
      kind: 'changeInvisible',
      ...handle,
      ...change,
      atMs: time.nowMs(),
      invisibleUntilMs: time.nowMs() + invisibleMs,
    });
    assert(result.kind === 'invisibleChanged', 'a change has its own result');
    if (result.outcome !== 'ok') throw noLongerInFlight(result.outcome);
  }
}

function noLongerInFlight(why: 'gone' | 'stale'): BrokerError {
  return invalidHandle(
    why === 'gone'
      ? 'belongs to a message that was acknowledged'
      : 'names a delivery that was replaced or undone',
  );
}

function checkInvisibleMs(invisibleMs: number): void {
  const { invisibleMsMax } = CONSUME_LIMITS;
  if (Number.isSafeInteger(invisibleMs) && invisibleMs >= 0 && invisibleMs <= invisibleMsMax)
    return;
  throw new BrokerError(
    'illegalInvisibleTime',
    `The invisible time is ${invisibleMs} ms, from 0 to ${invisibleMsMax} ms are allowed. For longer work, extend it again before it ends.`,
  );
}
