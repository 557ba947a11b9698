/** Identifies the caller of a gRPC call. RocketMQ 5 clients, nodes and the command line put their signature in its metadata. */

import { type Metadata, status } from '@grpc/grpc-js';
import { type CertificateIdentity, identityInMetadata } from '../../../io/certificate-identity.ts';
import { type Worded, worded } from '../../../protocol/failures/reasons.ts';
import type { ReplyOf } from '../../../protocol/requests/call-codec.ts';
import type { RequestForm } from '../../../protocol/requests/define-request.ts';
import { tokenOfHeader } from '../../../protocol/security/access-token.ts';
import {
  AUTHORIZATION_HEADER,
  DATE_HEADER,
  signatureOfHeaders,
} from '../../../protocol/security/signature.ts';
import { BrokerError } from '../../common/broker-api.ts';
import type { AccessGate, Named, Principal } from './access-gate.ts';
import type { Proof } from './authenticator.ts';
import type { Purpose } from './current-rules.ts';
import { isOperation } from './enforcement.ts';

export interface SignedCall {
  readonly metadata: Pick<Metadata, 'get'>;
  getPeer(): string;
}

/** What a call says about its caller. The proof is not verified yet. */
export interface Claim {
  readonly proof: Proof | null;
  readonly certificate: CertificateIdentity | null;
}

export function claimOf(metadata: { get(name: string): readonly unknown[] }): Claim {
  const textOf = (name: string): string => String(metadata.get(name)[0] ?? '');
  const authorization = textOf(AUTHORIZATION_HEADER);
  const proof =
    signatureOfHeaders(authorization, textOf(DATE_HEADER)) ?? tokenOfHeader(authorization);
  return { proof, certificate: identityInMetadata(metadata) };
}

/** For the raft port. */
export function principalOfCall(gate: AccessGate, call: SignedCall): Principal {
  const { proof, certificate } = claimOf(call.metadata);
  const principal = gate.principalOf(proof, call.getPeer(), certificate);
  return principal.kind === 'node' ? { ...principal, isPeer: true } : principal;
}

interface OpenCall {
  on(event: 'cancelled', listener: () => void): unknown;
  emit(event: 'error', status: { readonly code: number; readonly details: string }): unknown;
}

/** Breaks the call off when a rotation removes its caller's cluster key. A caller that has the new one connects again. */
export function endWithKey(gate: AccessGate, principal: Principal, call: OpenCall): void {
  const unwatch = gate.watchKey(principal, ({ message: details }) => {
    call.emit('error', { code: status.UNAVAILABLE, details });
  });
  // grpc-js emits this event at the end of answered calls too.
  call.on('cancelled', unwatch);
}

interface AuthorizedCall {
  readonly form: RequestForm<Named, Named>;
  readonly request: Named;
  readonly purpose: Purpose;
}

/** Authorizes and answers a call on the raft port. A refusal becomes an ordinary failure reply. */
export async function authorizedReply<Answer extends Named, Code extends string>(
  gate: AccessGate,
  principal: Principal,
  { form, request, purpose }: AuthorizedCall,
  act: (caller: Principal) => Promise<ReplyOf<Answer, Code>>,
  codeOf: (refusal: BrokerError) => Code,
): Promise<ReplyOf<Answer, Code>> {
  const needs = form.needsOf(request);
  const caller = isOperation(needs) ? await gate.onRaftPort(principal) : principal;
  try {
    return await gate.withAuthorization(caller, needs, request, act, { purpose, errorOf });
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    const { message, reason } = error;
    return { kind: 'failure', code: codeOf(error), message, ...(reason && { reason }) };
  }
}

function errorOf(reply: ReplyOf<Named, string>): Worded | null {
  if (reply.kind === 'answer') return outcomeOf(reply.response);
  return reply.kind === 'failure' ? reply : worded('doesNotLead');
}

/** The audit text for an answer that reports no completed change; null for every other answer. */
export function outcomeOf(answer: object): Worded | null {
  if (!('kind' in answer)) return null;
  if (answer.kind === 'planned') return worded('dryRun');
  if (answer.kind === 'refused') return worded('refusedByCheck');
  const isPending = answer.kind === 'changed' && 'state' in answer && answer.state === 'pending';
  return isPending ? worded('notYetFinished') : null;
}
