/** Decides who may change routes. Lookups are never checked, as in RocketMQ. */
import type { Metadata } from '@grpc/grpc-js';
import { identityInMetadata } from '../io/certificate-identity.ts';
import type { Registration, Unregistration } from '../protocol/nodes/name-server.ts';
import { isRegistrationSigned } from '../protocol/nodes/registration-signature.ts';

/** A broker must present every proof that is configured. */
export interface MemberProofs {
  readonly registrationKey: Uint8Array | null;
  readonly requiresNodeCertificate: boolean;
}

/** @returns the reason to refuse the request; null if it comes from a member */
export function missingProof(
  { registrationKey, requiresNodeCertificate }: MemberProofs,
  request: Registration | Unregistration,
  metadata: Metadata,
): string | null {
  if (requiresNodeCertificate && identityInMetadata(metadata)?.role !== 'node') {
    return "registration refused: the broker's tls-cert must be a node certificate from a trusted authority";
  }
  const headerOf = (name: string) => String(metadata.get(name)[0] ?? '');
  if (registrationKey === null || isRegistrationSigned(registrationKey, request, headerOf))
    return null;
  return 'registration refused: the broker needs the same access-key-file as this name server';
}
