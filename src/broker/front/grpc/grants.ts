/**
 * Remembers the last write that a connection was permitted, so that the next one like it needs no check of the signature or the
 * rules. A grant holds only while a full check would give the same result: the headers and the user are unchanged, the secret
 * is valid, and this node's copy of the users is current.
 */
import type { Metadata } from '../../../rpc/http2/service.ts';
import type { AuthorizedUser, WriteRequest } from '../../common/broker-api.ts';
import type { AccessGate, Principal } from '../access/access-gate.ts';
import { GRANT_MS_MAX } from './limits.ts';
import { MetadataNote } from './metadata-note.ts';

export interface Grant {
  readonly principal: Principal;
  /** A changed user has a new object here. */
  readonly authorizedUsers: readonly [AuthorizedUser];
  readonly topic: string;
  /** null: it permits sends. */
  readonly group: string | null;
  readonly atMs: number;
}

/** Invariant: a connection's metadata has at most one grant, which is validated again at every use. */
export class Grants {
  readonly #access: AccessGate;
  readonly #byMetadata = new MetadataNote<Grant>();

  constructor(access: AccessGate) {
    this.#access = access;
  }

  find(metadata: Metadata, nowMs: number): Grant | null {
    const access = this.#access;
    const grant = this.#byMetadata.get(metadata);
    const holds =
      grant !== undefined &&
      nowMs - grant.atMs < GRANT_MS_MAX &&
      access.authorizedUserOf(grant.principal) === grant.authorizedUsers[0] &&
      access.objectionTo(grant.principal, 'anyUser') === null &&
      access.keys !== null &&
      access.staleness === null;
    return holds ? grant : null;
  }

  /** Call it in the same step in which the gate has authorized the request. */
  add(metadata: Metadata, principal: Principal, request: WriteRequest, atMs: number): void {
    const user = this.#access.authorizedUserOf(principal);
    const topic = request.kind === 'ack' ? request.topic : request.messages[0]?.topic;
    const group = request.kind === 'ack' ? request.group : null;
    if (user !== null && topic !== undefined)
      this.#byMetadata.set(metadata, { principal, authorizedUsers: [user], topic, group, atMs });
  }
}

export function permits({ group, topic }: Grant, request: WriteRequest): boolean {
  if (request.kind === 'ack') return request.group === group && request.topic === topic;
  for (const message of request.messages) if (message.topic !== topic) return false;
  return group === null;
}
