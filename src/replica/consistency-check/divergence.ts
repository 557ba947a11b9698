/**
 * Decides whether a replica matches the leader's claim, and if not, which of the two is wrong.
 *
 * A claim comes from one replica and may itself be wrong, so a replica that differs asks the others. If a majority of
 * the voters matches it, the claim is wrong and the replica stays. Otherwise, even if nobody answers, it stops: an
 * operator notices a stopped replica at once, but one that serves wrong data only too late.
 */
import { unreachable } from '../../base/assert.ts';
import { CorruptionError } from '../../base/errors.ts';
import type { LogIndex, NodeId } from '../../base/units.ts';
import { type DecidingSets, holdsMajority } from '../../raft/quorum.ts';
import type { CommitLog } from '../../store/log/commit-log.ts';
import type { Checkpoint } from '../../store/state/tables/checkpoints/checkpoint-table.ts';

export interface Divergence {
  /** `log`: the logs differ. `state`: same log, different derived state. `bytes`: only the bytes on disk differ. */
  readonly kind: 'log' | 'state' | 'bytes';
  readonly index: LogIndex;
  readonly own: string;
  readonly claimed: string;
}

/** A replica at a checkpoint: the header CRC of its log and the digest of its state. */
export interface Standing {
  readonly headerCrc: number;
  readonly digest: string;
}

/** @param headerCrc the header CRC of this replica's log at the checkpoint; null if it no longer has the entry */
export function divergenceOf(
  { index, digest, claim }: Checkpoint,
  headerCrc: number | null,
): Divergence | null {
  if (claim === null) return null;
  // A different log explains a different state, so it is checked first.
  if (headerCrc !== null && headerCrc !== claim.headerCrc) {
    return { kind: 'log', index, own: hex(headerCrc), claimed: hex(claim.headerCrc) };
  }
  if (digest === claim.stateDigest) return null;
  return { kind: 'state', index, own: digest, claimed: claim.stateDigest };
}

export type Verdict =
  /** This replica must stop. */
  | 'selfWrong'
  /** A majority matches this replica. */
  | 'claimWrong';

export interface Hearing {
  readonly self: NodeId;
  readonly own: Standing;
  readonly sets: DecidingSets;
  /** The replicas that answered. */
  readonly others: ReadonlyMap<NodeId, Standing>;
}

/** The verdict for a replica that differs from a claim. */
export function verdictOf({ self, own, sets, others }: Hearing): Verdict {
  const agrees = (id: NodeId): boolean => {
    const other = id === self ? own : others.get(id);
    return other !== undefined && isSame(other, own);
  };
  return holdsMajority(sets, agrees) ? 'claimWrong' : 'selfWrong';
}

/** Checks the node that made the claim. @returns the different standing that a majority agrees on, if any */
export function isOutvoted({ self, own, sets, others }: Hearing): Standing | null {
  for (const candidate of others.values()) {
    if (isSame(candidate, own)) continue;
    const agrees = (id: NodeId): boolean => {
      const other = others.get(id);
      return id !== self && other !== undefined && isSame(other, candidate);
    };
    if (holdsMajority(sets, agrees)) return candidate;
  }
  return null;
}

export function isSame(a: Standing, b: Standing): boolean {
  return a.headerCrc === b.headerCrc && a.digest === b.digest;
}

/** Describes how a replica differs from the standing of the majority. */
export function divergenceFrom(index: LogIndex, own: Standing, right: Standing): Divergence {
  if (own.headerCrc !== right.headerCrc) {
    return { kind: 'log', index, own: hex(own.headerCrc), claimed: hex(right.headerCrc) };
  }
  return { kind: 'state', index, own: own.digest, claimed: right.digest };
}

export function divergenceText({ kind, index, own, claimed }: Divergence): string {
  const numbers = `${own} here, ${claimed} in the broker group`;
  switch (kind) {
    case 'log':
      return `The log up to entry ${index} differs from the broker group's: header CRC ${numbers}`;
    case 'state':
      return `Derived state after entry ${index} differs from the broker group's: digest ${numbers}`;
    case 'bytes':
      return `Entries up to ${index} on this disk differ from the broker group's: SHA-256 ${numbers}`;
    default:
      return unreachable(kind);
  }
}

function hex(crc: number): string {
  return crc.toString(16).padStart(8, '0');
}

/** Also returns null for a damaged entry, which the read has reported for repair. Only the state is compared then. */
export async function ownHeaderCrc(
  log: Pick<CommitLog, 'readHeaderCrc'>,
  index: LogIndex,
): Promise<number | null> {
  try {
    return await log.readHeaderCrc(index);
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    return null;
  }
}
