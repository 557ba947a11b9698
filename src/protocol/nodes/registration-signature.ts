/**
 * A broker's proof to a name server that it has the cluster key. It covers the node's name, claim, addresses and sequence
 * number, so a captured signature cannot register another address, and replaying it is rejected as stale.
 */
import { createHmac, timingSafeEqual } from 'node:crypto';
import type { Registration, Unregistration } from './name-server.ts';

const REGISTRATION_HEADER = 'x-mq-raft-registration';
const ROSTER_HEADER = 'x-mq-raft-roster';

function signRegistration(key: Uint8Array, request: Registration | Unregistration): string {
  const { cluster, group, nodeId, storeUuid, term, sequence } = request;
  const covered: unknown[] = [cluster, group, nodeId, storeUuid, term, sequence];
  if ('addresses' in request) {
    const { grpc, raft, http } = request.addresses;
    covered.push(request.claimsLeadership, grpc, raft, http, request.classic?.address ?? '');
  }
  return createHmac('sha256', key).update(JSON.stringify(covered)).digest('hex');
}

/** The signatures by header name. The roster has its own, which covers the first. */
export function signaturesOf(
  key: Uint8Array,
  request: Registration | Unregistration,
): Record<string, string> {
  const signature = signRegistration(key, request);
  const roster = 'addresses' in request ? request.roster : undefined;
  if (roster === undefined) return { [REGISTRATION_HEADER]: signature };
  const groups = roster.groups.map(({ group, isRetired }) => [group, isRetired]);
  const replaced = roster.replaced.map(({ cluster, group }) => [cluster, group]);
  const hmac = createHmac('sha256', key).update(JSON.stringify([signature, groups, replaced]));
  return { [REGISTRATION_HEADER]: signature, [ROSTER_HEADER]: hmac.digest('hex') };
}

export function isRegistrationSigned(
  key: Uint8Array,
  request: Registration | Unregistration,
  headerOf: (name: string) => string,
): boolean {
  return Object.entries(signaturesOf(key, request)).every(([name, signature]) => {
    const [given, wanted] = [Buffer.from(headerOf(name)), Buffer.from(signature)];
    return given.length === wanted.length && timingSafeEqual(given, wanted);
  });
}
