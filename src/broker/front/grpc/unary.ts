/** The wrapper of every unary RPC: identifies the caller, sets the deadline, and turns every outcome into a response with a status. */

import { andThen } from '../../../base/and-then.ts';
import { InvariantError } from '../../../base/assert.ts';
import type { Clock } from '../../../io/clock.ts';
import type { Status } from '../../../protocol/grpc-v2/types.ts';
import type { Needs } from '../../../protocol/security/access.ts';
import type { IncomingCall, RequestCall } from '../../../rpc/http2/service.ts';
import type { BrokerGateway, CallContext } from '../../common/broker-api.ts';
import type { Principal } from '../access/access-gate.ts';
import { authorizedGateway } from '../access/authorized-gateway.ts';
import { workMs } from './budgets.ts';
import { type Caller, callerOf } from './caller.ts';
import { principalOf } from './credentials.ts';
import type { Environment } from './environment.ts';
import { isOwnCall, withReason } from './own-client.ts';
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
  const authorized = access.authorize(principalOf(access, call), needed, { kind: rpc }, 'route');
  return andThen(authorized, (principal) => ({
    ...environment,
    principal,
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

export type UnaryCall<Request> = RequestCall<Request, UnaryResponse>;
export type UnaryHandler<Request> = (call: UnaryCall<Request>) => void;

/** @param unlessAnswered the fields that a refusal has too */
export function unary<Request extends object>(
  environment: Environment,
  rpc: string,
  work: UnaryWork<Request>,
  needs: RpcNeeds<Request> = 'anyUser',
  unlessAnswered?: (request: Request) => object,
): UnaryHandler<Request> {
  return (call) => {
    const context = new UnaryContext(call, environment.clock);
    const run = () =>
      andThen(admitted(environment, rpc, call, needs), (own) =>
        work(own, call.request, callerOf(call), context),
      );
    const served = serve(environment, rpc, call, run).then((response) => {
      call.write({ ...unlessAnswered?.(call.request), ...response });
      call.end();
    });
    environment.inFlight.track(served);
  };
}

/** Makes the signal on first use: it costs more than a send, and sends that share a call never use it. */
export class UnaryContext implements CallContext {
  readonly deadlineAtMonotonicMs: number;
  readonly arrivedAtMs: number;
  readonly #call: UnaryCall<unknown>;
  #signal: AbortSignal | null = null;

  constructor(call: UnaryCall<unknown>, clock: Clock) {
    this.#call = call;
    this.arrivedAtMs = clock.monotonicMs();
    const leftMs = Math.max(0, call.getDeadline() - this.arrivedAtMs);
    this.deadlineAtMonotonicMs = this.arrivedAtMs + workMs(leftMs);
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
  let largeBytes = 0;
  try {
    largeBytes = environment.largeRequests.take(rpc, call.request);
    const response = await work();
    if (response.status.code !== CODE.ok) {
      environment.counters.countRejection(response.status.code);
    }
    return response;
  } catch (error) {
    return refusalOf(environment, rpc, call, error);
  } finally {
    environment.largeRequests.release(rpc, largeBytes);
  }
}

/** Counts the failure, and delays the answer to a wrong secret. */
export async function refusalOf(
  environment: Environment,
  rpc: string,
  call: IncomingCall & { readonly request: object },
  error: unknown,
): Promise<UnaryResponse> {
  const status = statusOf(error) ?? unexpected(environment, rpc, error);
  environment.counters.countRejection(status.code);
  const failed = { peer: call.getPeer(), request: call.request };
  await environment.access.pacer.delayFor(error, failed, environment.clock);
  return { status: isOwnCall(call) ? withReason(status, error) : status };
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
    'Request failed with an internal error',
  );
  return {
    code: CODE.internalServerError,
    message: `${rpc} failed on this broker for an unexpected reason; its log has the details`,
  };
}
