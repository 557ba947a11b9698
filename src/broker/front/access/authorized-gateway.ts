/** Puts the access gate in front of a gateway, for the client protocols. */

import { BROKER_CALLS } from '../../../protocol/requests/broker-requests.ts';
import type { BrokerGateway } from '../../common/broker-api.ts';
import type { AccessGate } from './access-gate.ts';
import { signedBy } from './actor.ts';
import type { Principal } from './authenticator.ts';
import { purposeOf } from './current-rules.ts';
import type { Lookup } from './indirect-needs.ts';
import { whileAuthorized } from './while-authorized.ts';

/** A gateway that checks this caller's permissions before each request. */
export function authorizedGateway(
  gate: AccessGate,
  principal: Principal,
  gateway: BrokerGateway,
): BrokerGateway {
  if (principal.kind === 'node') return gateway;
  return {
    call: (request, context) => {
      const needs = BROKER_CALLS.formOf(request).needsOf(request);
      const lookup: Lookup = (asked) => gateway.call(asked, context);
      const act = (caller: Principal) =>
        gate.touching(caller, request, lookup, () =>
          whileAuthorized(gate, caller, request, context, (within) =>
            gateway.call(signedBy(caller, request), within),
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
