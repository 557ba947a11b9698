/** One attempt of a request at one node, and how long it gets before the next node is tried. */
import { Term } from '../base/units.ts';
import { BrokerError, type BrokerRequest, type BrokerResponse } from '../protocol/broker-api.ts';
import { brokerError } from '../protocol/failures/errors.ts';
import { BROKER_CALLS } from '../protocol/requests/broker-requests.ts';
import { type BrokerCallClient, BrokerCallFailure } from './broker-call-client.ts';
import { outcomeOf, troubled, unknownOutcome } from './call-outcome.ts';
import type { Connections } from './connections.ts';
import { ATTEMPT_TIMEOUT_MS, LONG_POLL_SLACK_MS } from './limits.ts';
import type { KnownNode } from './node-directory.ts';
import type { Attempt, AttemptOutcome } from './retry-rounds.ts';
import { shortFailure } from './short-reason.ts';

/** @param leftMs the rest of the caller's time */
export function attemptMsOf(request: BrokerRequest, leftMs: number): number {
  if ((request.kind === 'receive' || request.kind === 'pull') && request.waitMs > 0)
    return request.waitMs + LONG_POLL_SLACK_MS;
  const { isLong } = BROKER_CALLS.formOf(request).traits;
  // Half of the time is left for another node.
  return Math.max(ATTEMPT_TIMEOUT_MS, isLong ? leftMs / 2 : 0);
}

/** @throws BrokerError if no other attempt can help */
export async function attemptAt(
  connections: Connections<BrokerCallClient>,
  node: KnownNode,
  request: BrokerRequest,
  { leftMs, isRetry: retried }: Attempt,
  signal: AbortSignal,
  brokerGroup?: string,
): Promise<AttemptOutcome<BrokerResponse, BrokerError>> {
  if (retried && BROKER_CALLS.formOf(request).repeat === 'never') throw unknownOutcome(request);
  const remainingMs = Math.ceil(leftMs);
  const chosen = brokerGroup === undefined ? {} : { group: brokerGroup };
  const call = { remainingMs, hops: 0, leaderTerm: Term(0), retried, request, ...chosen };
  try {
    return outcomeOf(request, await connections.to(node.raft).call(call, signal));
  } catch (error) {
    if (!(error instanceof BrokerCallFailure)) throw error;
    signal.throwIfAborted();
    if (error.reason === 'unsupported') {
      if (error.isWrongPort)
        throw new BrokerError('unsupported', error.message, { reason: error.worded.reason });
      throw brokerError('nodeTooOld', { address: node.raft });
    }
    const { message, reason } = shortFailure(error);
    return troubled('timeout', message, { cause: error, reason });
  }
}
