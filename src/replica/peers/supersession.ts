/**
 * Keeps the nodes of a site that was failed over away from the new one (ADR-26). They still call their former members,
 * are refused, and stop.
 *
 * Only a forced membership is reason enough. A node that has merely met a fence takes no part in its group
 * (raft/fail-over.ts), and keeps running: that failover may still need it.
 */
import { FatalError } from '../../base/errors.ts';
import type { PeerIdentity } from '../../protocol/nodes/peer-codec.ts';
import { isBefore } from '../../raft/incarnation.ts';
import type { Membership } from '../../raft/membership.ts';
import type { PeerRefusalStatus } from '../replica.ts';
import { type Refusal, type RefusalCode, refusal } from './refusals.ts';

const FORMER: RefusalCode = 'formerIncarnation';

/** @returns null if the caller is not from an earlier incarnation */
export function refusalOfFormer(
  { incarnation, removed }: Membership,
  { nodeId, term, last }: PeerIdentity,
): Refusal | null {
  if (incarnation === undefined) return null;
  const { number, forkIndex } = incarnation;
  // A node that was fenced and then left out has the new term. A new learner has it too, and old entries at first.
  const isRemoved = removed.some((id) => id === nodeId);
  if (!isBefore(isRemoved ? last.term : term, number)) return null;
  return refusal(
    FORMER,
    `The broker group has failed over without node ${nodeId}: incarnation ${number} continues from entry ${forkIndex}`,
  );
}

/** One refusal is enough: a failover is never taken back. @throws FatalError superseded */
export function requireCurrent(refusedBy: readonly PeerRefusalStatus[]): void {
  const found = refusedBy.find(({ code }) => code === FORMER);
  if (found === undefined) return;
  throw new FatalError('superseded', `${found.sentence}, says node ${found.nodeId}`);
}
