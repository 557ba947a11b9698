/** Keeps a request tied to the rights that it was authorized by, until it is answered. */
import { offAbort, onAbort } from '../../../base/abort-listeners.ts';
import { BROKER_CALLS } from '../../../protocol/requests/broker-requests.ts';
import type { Needs } from '../../../protocol/security/access.ts';
import {
  type AuthorizedUser,
  BrokerError,
  type BrokerReply,
  type BrokerRequest,
  type BrokerResponse,
  type CallContext,
} from '../../common/broker-api.ts';
import type { Principal } from './authenticator.ts';
import { type Purpose, purposeOf } from './current-rules.ts';

export type Within = Pick<CallContext, 'signal' | 'authorizedUsers'>;

/** The part of the AccessGate that is used here. */
interface Gate {
  authorizedUserOf(principal: Principal, needs: Needs): AuthorizedUser | null;
  watch(principal: Principal, needs: Needs, onRevoked: (refusal: BrokerError) => void): () => void;
  authorize(principal: Principal, needs: Needs, request: BrokerRequest, purpose: Purpose): unknown;
}

/** The refusal of a poll that already had its answer. The deliveries in that answer are still assigned to the client. */
export class WithheldAnswer extends BrokerError {
  readonly answer: BrokerResponse | BrokerReply;

  constructor({ code, message, reason }: BrokerError, answer: BrokerResponse | BrokerReply) {
    super(code, message, { reason });
    this.answer = answer;
  }
}

/** Attaches the principal to the request, for the leader to check. Also ends a poll here when its user loses the right. */
export function whileAuthorized<T extends BrokerResponse | BrokerReply, Context extends Within>(
  gate: Gate,
  principal: Principal,
  request: BrokerRequest,
  context: Context,
  run: (context: Context) => Promise<T>,
): Promise<T> {
  const form = BROKER_CALLS.formOf(request);
  const needs = form.needsOf(request);
  const authorizedUser = gate.authorizedUserOf(principal, needs);
  if (authorizedUser === null) return run(context);
  const authorizedUsers = [authorizedUser];
  if (form.stream === 'polls')
    return poll(gate, { principal, needs, request }, context.signal, (signal) =>
      run({ ...context, authorizedUsers, signal }),
    );
  // The signal of a context may be made on first use, and most writes never use it.
  return run({
    ...context,
    authorizedUsers,
    get signal() {
      return context.signal;
    },
  });
}

interface Authorized {
  readonly principal: Principal;
  readonly needs: Needs;
  readonly request: BrokerRequest;
}

async function poll<T extends BrokerResponse | BrokerReply>(
  gate: Gate,
  { principal, needs, request }: Authorized,
  gone: AbortSignal,
  run: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const ending = new AbortController();
  const end = (): void => ending.abort();
  onAbort(gone, end);
  if (gone.aborted) end();
  const unwatch = gate.watch(principal, needs, end);
  // Authorize again after the wait: the copy of the rules can go stale meanwhile, and the leader of another broker
  // group checks no principal.
  const authorizeAgain = () => gate.authorize(principal, needs, request, purposeOf(request));
  try {
    const answer = await run(ending.signal).catch(async (error: unknown) => {
      if (error instanceof BrokerError && ending.signal.aborted && !gone.aborted)
        await authorizeAgain();
      throw error;
    });
    try {
      await authorizeAgain();
    } catch (error) {
      throw error instanceof BrokerError ? new WithheldAnswer(error, answer) : error;
    }
    return answer;
  } finally {
    unwatch();
    offAbort(gone, end);
  }
}
