/**
 * A broker's proof to a name server that it has the cluster key. It covers the node's name, claim, addresses and sequence
 * number, so a captured signature cannot register another address, and replaying it is rejected as stale.
 */
import { createHmac, timingSafeEqual } from 'node:crypto';
import type { Registration, Unregistration } from './name-server.ts';

export const REGISTRATION_HEADER = 'x-mq-raft-registration';

export function signRegistration(key: Uint8Array, request: Registration | Unregistration): string {
  const { cluster, group, nodeId, storeUuid, term, sequence } = request;
  const covered: unknown[] = [cluster, group, nodeId, storeUuid, term, sequence];
  if ('addresses' in request) {
    const { grpc, raft, http } = request.addresses;
    covered.push(request.claimsLeadership, grpc, raft, http, request.classic?.address ?? '');
  }
  return createHmac('sha256', key).update(JSON.stringify(covered)).digest('hex');
}

export function isRegistrationSigned(
  key: Uint8Array,
  request: Registration | Unregistration,
  signature: string,
): boolean {
  const [given, wanted] = [Buffer.from(signature), Buffer.from(signRegistration(key, request))];
  return given.length === wanted.length && timingSafeEqual(given, wanted);
}
