/** Puts the access gate in front of a gateway, for the client protocols. */

import { BROKER_CALLS } from '../../../protocol/requests/broker-requests.ts';
import type { BrokerGateway, BrokerRequest } from '../../common/broker-api.ts';
import type { AccessGate } from './access-gate.ts';
import { signedBy } from './actor.ts';
import type { Principal } from './authenticator.ts';
import { purposeOf } from './current-rules.ts';
import type { Lookup } from './indirect-needs.ts';
import { whileAuthorized } from './while-authorized.ts';

/** The leader counts the waiting polls of each user, also without quotas. */
function namedBy(caller: Principal, request: BrokerRequest): BrokerRequest {
  const mayWait = request.kind === 'receive' || request.kind === 'pull';
  if (!mayWait || caller.kind !== 'user') return signedBy(caller, request);
  // V8 builds a literal with a spread on a slow path.
  return Object.assign({}, request, { quotaUser: caller.name });
}

/** A gateway that checks this caller's permissions before each request. */
export function authorizedGateway(
  gate: AccessGate,
  principal: Principal,
  gateway: BrokerGateway,
): BrokerGateway {
  return {
    call: (request, context) => {
      const needs = BROKER_CALLS.formOf(request).needsOf(request);
      const lookup: Lookup = (asked) => gateway.call(asked, context);
      const act = (caller: Principal) =>
        gate.touching(caller, request, lookup, () =>
          whileAuthorized(gate, caller, request, context, (within) =>
            gateway.call(namedBy(caller, request), within),
          ),
        );
      return gate.withAuthorization(principal, needs, request, act, {
        purpose: purposeOf(request),
      });
    },
    local: gateway.local,
    makeTopic: (...asked) => gateway.makeTopic(...asked),
    elsewhere: (topic) => gateway.elsewhere(topic),
  };
}
