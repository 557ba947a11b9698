/** The wrapper of every unary RPC: identifies the caller, sets the deadline, and turns every outcome into a response with a status. */

import { andThen } from '../../../base/and-then.ts';
import { InvariantError } from '../../../base/assert.ts';
import type { Status } from '../../../protocol/grpc-v2/types.ts';
import { BROKER_CALLS } from '../../../protocol/requests/broker-requests.ts';
import type { Needs } from '../../../protocol/security/access.ts';
import type { IncomingCall, RequestCall } from '../../../rpc/http2/service.ts';
import {
  type AckRequest,
  type AnswerTo,
  ask,
  type BrokerGateway,
  type CallContext,
  type SendRequest,
} from '../../common/broker-api.ts';
import type { Principal } from '../access/access-gate.ts';
import { authorizedGateway } from '../access/authorized-gateway.ts';
import { remainingMs, workMs } from './budgets.ts';
import { type Caller, callerOf } from './caller.ts';
import { principalOf } from './credentials.ts';
import type { Environment } from './environment.ts';
import { CODE, statusOf } from './status-codes.ts';

export interface UnaryResponse {
  readonly status: Status;
}

export type UnaryWork<Request> = (
  environment: Environment,
  request: Request,
  caller: Caller,
  context: CallContext,
) => Promise<UnaryResponse>;

/** Permissions needed in addition to those of the broker requests that the call makes. `anyUser`: none. */
export type RpcNeeds<Request> = 'anyUser' | ((request: Request, caller: Caller) => Needs);

/**
 * Routes and heartbeats are served without a leader. Stores and deliveries are authorized again as broker requests.
 *
 * @returns the environment for this caller. @throws BrokerError unauthenticated, forbidden, timeout
 */
export function admitted<Request>(
  environment: Environment,
  rpc: string,
  call: IncomingCall & { readonly request: Request },
  needs: RpcNeeds<Request> = 'anyUser',
): Environment | Promise<Environment> {
  const { access, quotas } = environment;
  if (!access.isOn) {
    return quotas?.isOn
      ? { ...environment, gateway: metered(environment, null, call) }
      : environment;
  }
  const needed = needs === 'anyUser' ? needs : needs(call.request, callerOf(call));
  const authorized = access.authorize(principalOf(access, call), needed, { kind: rpc }, 'read');
  return andThen(authorized, (principal) => ({
    ...environment,
    gateway: authorizedGateway(access, principal, metered(environment, principal, call)),
  }));
}

function metered(
  { connections, gateway, quotas }: Environment,
  principal: Principal | null,
  call: IncomingCall,
): BrokerGateway {
  return quotas?.isOn
    ? quotas.behind(principal, connections.signalOf(call.getPeer()), gateway)
    : gateway;
}

type UnaryCall<Request> = RequestCall<Request, UnaryResponse>;
export type UnaryHandler<Request> = (call: UnaryCall<Request>) => void;

export function unary<Request extends object>(
  environment: Environment,
  rpc: string,
  work: UnaryWork<Request>,
  needs: RpcNeeds<Request> = 'anyUser',
): UnaryHandler<Request> {
  return handlerOf(environment, rpc, (call, context) =>
    andThen(admitted(environment, rpc, call, needs), (own) =>
      work(own, call.request, callerOf(call), context),
    ),
  );
}

/** Asks the broker in the caller's name. Rejects with BrokerError, also unauthenticated and forbidden. */
export type Write = <R extends SendRequest | AckRequest>(request: R) => Promise<AnswerTo<R>>;

/** The environment has no gateway: the node's own would skip authorization. */
export type WriteWork<Request> = (
  environment: Omit<Environment, 'gateway'>,
  request: Request,
  caller: Caller,
  write: Write,
) => Promise<UnaryResponse>;

/**
 * Wraps the calls that are made for each message. It does what `unary` and `trackingClient` do, but builds no environment
 * and no gateways for the caller.
 */
export function writing<Request extends object>(
  environment: Environment,
  rpc: string,
  work: WriteWork<Request>,
): UnaryHandler<Request> {
  const { access, clientDrain } = environment;
  const named = { kind: rpc };
  return handlerOf(environment, rpc, (call, context) => {
    const claimed = access.isOn ? principalOf(access, call) : null;
    return andThen(claimed && access.authorize(claimed, 'anyUser', named, 'read'), (principal) => {
      const caller = callerOf(call);
      const write: Write = (request) => writeAs(environment, principal, call, request, context);
      context.onEnd = clientDrain.begin(caller.clientId);
      return work(environment, call.request, caller, write);
    });
  });
}

function writeAs<R extends SendRequest | AckRequest>(
  { access, connections, gateway, quotas }: Environment,
  claimed: Principal | null,
  call: IncomingCall,
  request: R,
  context: UnaryContext,
): Promise<AnswerTo<R>> {
  const needs = claimed === null ? 'anybody' : BROKER_CALLS.formOf(request).needsOf(request);
  return andThen(claimed && access.authorize(claimed, needs, request, 'any'), (principal) => {
    const authorizedUser = principal && access.authorizedUserOf(principal, needs);
    if (authorizedUser !== null) context.authorizedUsers = [authorizedUser];
    if (quotas?.isOn !== true) return ask(gateway, request, context);
    const payer = { principal, connection: connections.signalOf(call.getPeer()) };
    return ask({ call: (...asked) => quotas.call(payer, gateway, ...asked) }, request, context);
  });
}

function handlerOf<Request extends object>(
  environment: Environment,
  rpc: string,
  work: (call: UnaryCall<Request>, context: UnaryContext) => Promise<UnaryResponse>,
): UnaryHandler<Request> {
  return (call) => {
    const budgetMs = workMs(remainingMs(call.getDeadline(), environment.clock));
    const context = new UnaryContext(call, environment.clock.monotonicMs() + budgetMs);
    const served = serve(environment, rpc, call, () => work(call, context)).then((response) => {
      context.onEnd?.();
      call.write(response);
      call.end();
    });
    environment.inFlight.track(served);
  };
}

/** Makes the signal on first use: it costs more than a send, and sends that share a call never use it. */
class UnaryContext implements CallContext {
  readonly deadlineAtMonotonicMs: number;
  authorizedUsers: CallContext['authorizedUsers'] = undefined;
  onEnd: (() => void) | null = null;
  readonly #call: UnaryCall<unknown>;
  #signal: AbortSignal | null = null;

  constructor(call: UnaryCall<unknown>, deadlineAtMonotonicMs: number) {
    this.#call = call;
    this.deadlineAtMonotonicMs = deadlineAtMonotonicMs;
  }

  get signal(): AbortSignal {
    if (this.#signal !== null) return this.#signal;
    const gone = new AbortController();
    if (this.#call.cancelled) gone.abort();
    this.#call.onCancel = () => gone.abort();
    this.#signal = gone.signal;
    return gone.signal;
  }
}

/** Counts the client as using this node while the work runs, so that a drain waits for it. */
export function trackingClient<Request>(work: UnaryWork<Request>): UnaryWork<Request> {
  return async (environment, request, caller, context) => {
    const end = environment.clientDrain.begin(caller.clientId);
    try {
      return await work(environment, request, caller, context);
    } finally {
      end();
    }
  };
}

/** @returns the response, or one that holds only a failure status */
export async function serve<Response extends UnaryResponse>(
  environment: Environment,
  rpc: string,
  call: IncomingCall & { readonly request: object },
  work: () => Promise<Response>,
): Promise<UnaryResponse> {
  try {
    const response = await environment.largeRequests.during(rpc, call.request, work);
    if (response.status.code !== CODE.ok) {
      environment.counters.countRejection(response.status.code);
    }
    return response;
  } catch (error) {
    const status = statusOf(error) ?? unexpected(environment, rpc, error);
    environment.counters.countRejection(status.code);
    const failed = { peer: call.getPeer(), request: call.request };
    await environment.access.pacer.delayFor(error, failed, environment.clock);
    return { status };
  }
}

/**
 * A broken invariant ends the process. Any other undeclared error is logged and fails only its request, so that one odd
 * request cannot stop a node.
 */
function unexpected(environment: Environment, rpc: string, error: unknown): Status {
  if (error instanceof InvariantError) throw error;
  environment.counters.unexpectedErrors++;
  environment.logger.error(
    { event: 'grpc.unexpected', rpc, err: error },
    'Request failed on a bug',
  );
  return {
    code: CODE.internalServerError,
    message: `${rpc} failed on this broker for an unexpected reason; its log has the details`,
  };
}
