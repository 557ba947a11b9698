/** The name under which events and the message accounting record a caller's changes. */
import { withActor } from '../../../protocol/requests/broker-requests.ts';
import { KEY_USER } from '../../../protocol/security/signature.ts';
import type { BrokerRequest } from '../../common/broker-api.ts';
import type { Principal, UserPrincipal } from './authenticator.ts';

/** The actor of a loss is the authenticated user. Without a user, it is the name in the request, or the address. */
export function signedBy(principal: Principal, request: BrokerRequest): BrokerRequest {
  if (principal.kind === 'node') return request;
  if (request.kind === 'signIn') return { ...request, from: principal.from };
  const user = userOf(principal);
  return withActor(request, user ?? principal.from, user !== null);
}

/** null: the caller is anonymous, or has the cluster key, which names no person. */
export function userOf(principal: Principal): string | null {
  return principal.kind === 'user' && principal.name !== KEY_USER
    ? recordedNameOf(principal)
    : null;
}

/** `admin`, or `alice (admin)` after a sign-in. The name of a user has no brackets, so nobody can pass for one. */
export function recordedNameOf({ name, person }: UserPrincipal): string {
  return person === undefined ? name : `${person} (${name})`;
}
