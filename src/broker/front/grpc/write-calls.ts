/**
 * Serves the calls that clients make for each message: sends and acknowledgements. One record takes a call from its request
 * to its answer. It makes a promise only to have the rules confirmed, or to delay a refusal.
 */
import { BROKER_CALLS, checkedAnswer } from '../../../protocol/requests/broker-requests.ts';
import {
  type AnswerTo,
  type BrokerGateway,
  type BrokerResponse,
  submit,
  type Waiter,
  type WriteRequest,
} from '../../common/broker-api.ts';
import type { Named, Principal } from '../access/access-gate.ts';
import type { Begun } from '../admission/send-window.ts';
import { type Caller, callerOf } from './caller.ts';
import { principalOf } from './credentials.ts';
import type { Environment } from './environment.ts';
import { type Grant, Grants, permits } from './grants.ts';
import { isOwnCall, withLeader } from './own-client.ts';
import { CODE } from './status-codes.ts';
import {
  refusalOf,
  type UnaryCall,
  UnaryContext,
  type UnaryHandler,
  type UnaryResponse,
} from './unary.ts';

/** Omits the gateway, because the node's own gateway would skip authorization. */
type Surroundings = Omit<Environment, 'gateway'>;

/** Translates one RPC, whose name is `kind`. */
export interface WriteMethod<Request, Asked extends WriteRequest> extends Named {
  /** @throws StatusError */
  ask(environment: Surroundings, request: Request, caller: Caller): Asked;
  /** Default: the gateway gets one request. */
  submit?(gateway: BrokerGateway, asked: Asked, waiter: Waiter, request: Request): void;
  answer(
    environment: Surroundings,
    request: Request,
    caller: Caller,
    answer: AnswerTo<Asked>,
    user?: string,
  ): UnaryResponse;
}

interface Writer<Request, Asked extends WriteRequest> {
  readonly environment: Environment;
  readonly method: WriteMethod<Request, Asked>;
  readonly grants: Grants;
}

export function writing<Request extends object, Asked extends WriteRequest>(
  environment: Environment,
  method: WriteMethod<Request, Asked>,
): UnaryHandler<Request> {
  const writer = { environment, method, grants: new Grants(environment.access) };
  return (call) => new Write(writer, call).start();
}

/**
 * Invariant: the call is answered once, and then releases what it took: its memory, its place in the send window and
 * its use of this node.
 */
class Write<Request extends object, Asked extends WriteRequest>
  extends UnaryContext
  implements Waiter
{
  authorizedUsers: Waiter['authorizedUsers'] = undefined;
  readonly #writer: Writer<Request, Asked>;
  readonly #call: UnaryCall<Request>;
  #asked: Asked | null = null;
  #largeBytes = 0;
  #begun: Begun | null = null;
  #endUse: (() => void) | null = null;

  constructor(writer: Writer<Request, Asked>, call: UnaryCall<Request>) {
    super(call, writer.environment.clock);
    this.#writer = writer;
    this.#call = call;
  }

  start(): void {
    const { environment, grants, method } = this.#writer;
    const { access, inFlight, largeRequests } = environment;
    inFlight.begin();
    try {
      this.#largeBytes = largeRequests.take(method.kind, this.#call.request);
      const grant = grants.find(this.#call.metadata, this.arrivedAtMs);
      if (grant !== null) this.#submitWith(grant, this.#translate());
      else if (access.isOn) this.#identify();
      else this.#submit(null, this.#translate());
    } catch (error) {
      this.reject(error);
    }
  }

  resolve(answer: BrokerResponse): void {
    const { environment, method } = this.#writer;
    const call = this.#call;
    let response: UnaryResponse;
    try {
      const checked = checkedAnswer(this.#asked!, answer); // only what was asked is answered
      const user = this.authorizedUsers?.[0]?.user;
      response = method.answer(environment, call.request, callerOf(call), checked, user);
    } catch (error) {
      this.reject(error);
      return;
    }
    if (response.status.code !== CODE.ok) environment.counters.countRejection(response.status.code);
    environment.largeRequests.release(method.kind, this.#largeBytes);
    this.#end(response);
  }

  reject(error: unknown): void {
    const { environment, method } = this.#writer;
    environment.largeRequests.release(method.kind, this.#largeBytes);
    // It rejects only on a broken invariant, which ends the process.
    void refusalOf(environment, method.kind, this.#call, error).then((refusal) =>
      this.#end(refusal),
    );
  }

  /** An unknown caller is refused before anything is done for its request. */
  #identify(): void {
    const { environment, method } = this.#writer;
    const { access } = environment;
    const identified = access.authorize(
      principalOf(access, this.#call),
      'anyUser',
      method,
      'route',
    );
    this.#after(identified, (principal) =>
      this.#authorize(principal, this.#translate(), this.arrivedAtMs),
    );
  }

  #translate(): Asked {
    const { environment, method } = this.#writer;
    const caller = callerOf(this.#call);
    this.#endUse = environment.clientDrain.begin(caller.clientId);
    this.#asked = method.ask(environment, this.#call.request, caller);
    return this.#asked;
  }

  #submitWith(grant: Grant, asked: Asked): void {
    this.authorizedUsers = grant.authorizedUsers;
    if (permits(grant, asked)) this.#submit(grant.principal, asked);
    else this.#authorize(grant.principal, asked, grant.atMs);
  }

  #authorize(claimed: Principal, asked: Asked, identifiedAtMs: number): void {
    const { environment, grants } = this.#writer;
    const needs = BROKER_CALLS.formOf(asked).needsOf(asked);
    const authorized = environment.access.authorize(claimed, needs, asked, 'any');
    // After a wait, the user may have changed since the gate checked it.
    if (!(authorized instanceof Promise))
      grants.add(this.#call.metadata, authorized, asked, identifiedAtMs);
    this.#after(authorized, (principal) => {
      const user = environment.access.authorizedUserOf(principal, needs);
      this.authorizedUsers = user === null ? undefined : [user];
      this.#submit(principal, asked);
    });
  }

  #after(authorized: Principal | Promise<Principal>, next: (principal: Principal) => void): void {
    if (authorized instanceof Promise) authorized.then(next).catch((error) => this.reject(error));
    else next(authorized);
  }

  #submit(principal: Principal | null, asked: Asked): void {
    const { environment, method } = this.#writer;
    const { admission, connections, gateway, quotas } = environment;
    const write: WriteRequest = asked;
    if (write.kind === 'send') {
      this.#begun = admission.begin(this.#call.requestBytes ?? 0, this.arrivedAtMs);
      if (quotas?.isOn === true) {
        const user = principal?.kind === 'user' ? principal.name : undefined;
        const connection = connections.signalOf(callerOf(this.#call).peer);
        const refusal = quotas.takeSlots({ user, topic: write.messages[0]?.topic }, connection);
        if (refusal !== null) throw refusal;
        Object.assign(asked, { quotaUser: user });
      }
    }
    (method.submit ?? submit)(gateway, asked, this, this.#call.request);
  }

  #end(response: UnaryResponse): void {
    const { admission, gateway, inFlight } = this.#writer.environment;
    if (this.#begun !== null) admission.end(this.#begun, response.status.code === CODE.ok);
    this.#endUse?.();
    this.#call.write(
      isOwnCall(this.#call)
        ? { ...response, status: withLeader(response.status, gateway.local) }
        : response,
    );
    this.#call.end();
    inFlight.end();
  }
}
