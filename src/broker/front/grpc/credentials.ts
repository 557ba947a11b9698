/**
 * Authenticates the caller of a gRPC call. The signature headers are parsed once while they repeat on a connection, but every
 * call is checked against the current users.
 */
import { anonymousAt } from '../../../base/shares.ts';
import { AUTHORIZATION_HEADER, DATE_HEADER } from '../../../protocol/security/signature.ts';
import type { IncomingCall, Metadata } from '../../../rpc/http2/service.ts';
import { BrokerError } from '../../common/broker-api.ts';
import type { AccessGate, Principal } from '../access/access-gate.ts';
import { type Claim, claimOf } from '../access/grpc-principal.ts';
import { holderOf } from '../access/holder.ts';
import { MetadataNote } from './metadata-note.ts';

export const CREDENTIAL_HEADERS = [AUTHORIZATION_HEADER, DATE_HEADER];
const UNFINISHED_CALL = { kind: 'UnfinishedCall' };

const claims = new MetadataNote<Claim>();
/** Calls whose wrong credentials the transport has checked, but which have not reached a handler yet. */
const unseenGuesses = new WeakSet<IncomingCall>();

/** For a handler, which must pass the result to the gate. */
export function principalOf(access: AccessGate, call: IncomingCall): Principal {
  const { proof, certificate } = claimIn(call.metadata);
  const principal = access.principalOf(proof, call.getPeer(), certificate);
  if (principal.kind === 'nobody') unseenGuesses.delete(call);
  return principal;
}

/** null: the call does not authenticate. Where access control is not enforced, every call does. */
export function userOf(access: AccessGate, call: IncomingCall): string | null {
  if (access.mode === 'off') return anonymousAt(call.getPeer());
  const principal = principalOf(access, call);
  if (principal.kind !== 'nobody' || access.mode !== 'enforce')
    return holderOf(principal, call.getPeer()).user;
  if (claimIn(call.metadata).proof !== null) unseenGuesses.add(call);
  return null;
}

/** A client sees from its limits whether its secret was right, so a call that it never finishes must leave a trace too. */
export function recordUnseenGuess(access: AccessGate, call: IncomingCall): void {
  if (!unseenGuesses.delete(call)) return;
  try {
    access.require(principalOf(access, call), 'anyUser', UNFINISHED_CALL, 'route');
  } catch (error) {
    // The gate has recorded the refusal, and the call has already closed.
    if (!(error instanceof BrokerError)) throw error;
  }
}

function claimIn(metadata: Metadata): Claim {
  const known = claims.get(metadata);
  if (known !== undefined) return known;
  const claim = claimOf(metadata);
  claims.set(metadata, claim);
  return claim;
}
