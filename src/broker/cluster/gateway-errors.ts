/** The errors that the gateway gives to its callers. */

import { unreachable } from '../../base/assert.ts';
import { CorruptionError } from '../../base/errors.ts';
import { BrokerCallFailure } from '../../client/broker-call-client.ts';
import { brokerError } from '../../protocol/failures/errors.ts';
import { BrokerError, type BrokerRequest } from '../common/broker-api.ts';
import type { ScopeEnd } from '../common/call-scope.ts';
import { isExpected } from '../common/leadership-lost.ts';

/** Drops the expected errors of an abandoned promise. A bug still ends the process. */
export function ignoreExpected(abandoned: Promise<unknown>): void {
  abandoned.catch((error: unknown) => {
    if (!isExpected(error) && !(error instanceof BrokerCallFailure)) throw error;
  });
}

/** Converts expected errors for the caller, and rethrows any other error as a bug. */
export function asBrokerError(error: unknown): BrokerError {
  if (error instanceof BrokerError) return error;
  if (error instanceof CorruptionError) {
    return brokerError('messageDamaged', {}, { cause: error });
  }
  throw error;
}

export function noLeader(): BrokerError {
  return brokerError('noLeader');
}

export function outcomeUnknown(request: BrokerRequest): BrokerError {
  return brokerError('leaderChanged', { request: request.kind });
}

export function endedEarly(end: Exclude<ScopeEnd, 'moved'>): BrokerError {
  switch (end) {
    case 'timedOut':
      return brokerError('groupTimedOut');
    case 'gone':
      return brokerError('callerGone');
    case 'closed':
      return brokerError('shuttingDown');
    default:
      return unreachable(end);
  }
}
