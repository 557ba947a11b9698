/** Decides who may change routes. Lookups are never checked, as in RocketMQ. */
import type { Metadata } from '@grpc/grpc-js';
import { identityInMetadata } from '../io/certificate-identity.ts';
import type { KeysKnown, Registration, Unregistration } from '../protocol/nodes/name-server.ts';
import { isRegistrationSigned } from '../protocol/nodes/registration-signature.ts';
import type { KeyRing } from '../protocol/security/key-ring.ts';

/** A broker must present every proof that is configured. */
export interface MemberProofs {
  readonly keys: KeyRing | null;
  readonly requiresNodeCertificate: boolean;
}

/** @returns the reason to refuse the request; null if it comes from a member */
export function missingProof(
  { keys, requiresNodeCertificate }: MemberProofs,
  request: Registration | Unregistration,
  metadata: Metadata,
): string | null {
  if (requiresNodeCertificate && identityInMetadata(metadata)?.role !== 'node') {
    return "registration refused: the broker's tls-cert must be a node certificate from a trusted authority";
  }
  const headerOf = (name: string) => String(metadata.get(name)[0] ?? '');
  const isSigned = keys?.all.some((key) =>
    isRegistrationSigned(key.registration, request, headerOf),
  );
  if (isSigned !== false) return null;
  return 'registration refused: the broker needs the same access-key-file as this name server';
}

export function keysKnown(keys: KeyRing | null, asked: readonly string[]): KeysKnown {
  const own = keys?.all.map(({ fingerprint }) => fingerprint) ?? [];
  return { keyCount: own.length, fingerprints: own.filter((each) => asked.includes(each)) };
}
