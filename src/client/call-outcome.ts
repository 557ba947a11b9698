/** What a broker's reply, or the lack of one, means for a call: an answer, another attempt, or an error. */

import { unreachable } from '../base/assert.ts';
import type { TaskReport } from '../base/task-progress.ts';
import {
  BrokerError,
  type BrokerReply,
  type BrokerRequest,
  type BrokerResponse,
  errorOfFailure,
} from '../protocol/broker-api.ts';
import type { FailureReason } from '../protocol/failure-reason.ts';
import { brokerError } from '../protocol/failures/errors.ts';
import { hasReason, worded } from '../protocol/failures/reasons.ts';
import { type AttemptOutcome, attemptsPhrase, type FailedAttempt } from './retry-rounds.ts';

/** The refusal of a node that is starting, with what it is doing. */
export class NodeStarting extends BrokerError {
  readonly tasks: readonly TaskReport[];
  constructor(message: string, tasks: readonly TaskReport[], reason?: FailureReason) {
    super('busy', message, { reason });
    this.tasks = tasks;
  }
}

export function unknownOutcome({ kind }: BrokerRequest): BrokerError {
  return brokerError('outcomeUnknown', { request: kind });
}

/** @throws BrokerError if a retry cannot help */
export function outcomeOf(
  request: BrokerRequest,
  reply: BrokerReply,
): AttemptOutcome<BrokerResponse, BrokerError> {
  switch (reply.kind) {
    case 'answer':
      return { kind: 'answer', answer: reply.response };
    case 'notLeader': {
      const { message, reason } = worded('leadsNotInTerm', { term: reply.term });
      return troubled('busy', message, { reason });
    }
    case 'failure': {
      const { reason } = reply;
      if (reply.tasks !== undefined)
        return { kind: 'trouble', problem: new NodeStarting(reply.message, reply.tasks, reason) };
      if (hasReason(reply, 'servesNobody')) return troubled('busy', reply.message, { reason });
      // No other node of this group would store it. The caller follows the refusal.
      if (reply.elsewhere !== undefined) throw errorOfFailure(reply);
      if (isLeftToProducer(request, reason)) throw errorOfFailure(reply);
      if (reply.code !== 'timeout' && reply.code !== 'busy' && reply.code !== 'quotaExceeded') {
        throw errorOfFailure(reply);
      }
      return troubled(reply.code, reply.message, { reason });
    }
    default:
      return unreachable(reply);
  }
}

/** A transaction or a conversion can outlast a send, whose producer would then see a timeout instead of the reason. */
function isLeftToProducer({ kind }: BrokerRequest, reason: FailureReason | undefined): boolean {
  const isLasting = reason?.code === 'onceUndecided' || reason?.code === 'topicBecomingFixed';
  return isLasting && (kind === 'send' || kind === 'sendDrafts');
}

export function troubled(...words: ConstructorParameters<typeof BrokerError>) {
  return { kind: 'trouble', problem: new BrokerError(...words) } as const;
}

/** One attempt whose outcome is unknown makes the outcome of the whole call unknown. */
export function summaryOf(
  request: BrokerRequest,
  timeoutMs: number,
  attempts: readonly FailedAttempt<BrokerError>[],
): BrokerError {
  const tried = attemptsPhrase(attempts);
  const code = attempts.some(({ problem }) => problem.code === 'timeout') ? 'timeout' : 'busy';
  const cause = attempts.at(-1)?.problem;
  if (code === 'busy' && cause?.code === 'quotaExceeded') return cause;
  const values = {
    request: request.kind,
    timeoutMs: Math.round(timeoutMs),
    attemptCount: attempts.length,
  };
  if (cause === undefined) return brokerError('noAnswer', values);
  const { message, reason } = worded('attemptsFailed', { ...values, attempts: tried });
  return new BrokerError(code, message, { cause, reason });
}
