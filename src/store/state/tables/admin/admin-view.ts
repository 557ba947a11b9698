/** What operators have decided, as the others read it: part of derived state, made by admin-table.ts. */

import type { LogIndex, NodeId } from '../../../../base/units.ts';
import type { Pause } from '../../../../protocol/admin/pause.ts';
import type { Requirement } from '../../../../protocol/requests/security.ts';
import type { AuditLine } from './formats.ts';

/**
 * `lockHeld`: another operation holds the lock. `lockLost`: another operation holds it, or none does. `noToken`: the node
 * has no token, or a different one. `tokenUsed`: another store has used the token. `storeRetired`: the store belonged to a
 * node that left. `levelLower`: a feature level never falls.
 */
export type AdminOutcome =
  | 'done'
  | 'lockHeld'
  | 'lockLost'
  | 'noToken'
  | 'tokenExpired'
  | 'tokenUsed'
  | 'storeRetired'
  | 'levelLower';

export interface OperatorLock {
  readonly operationId: string;
  readonly owner: string;
  readonly action: string;
  readonly takenAtMs: number;
}

export interface JoinToken {
  readonly nodeId: NodeId;
  /** SHA-256. */
  readonly tokenHash: Uint8Array;
  readonly expiresAtMs: number;
  /** The store that has used the token; empty if none has. */
  readonly usedBy: string;
}

export interface RetiredNode {
  readonly nodeId: NodeId;
  readonly storeUuid: string;
  readonly raftAddress: string;
}

export interface AuditEvent extends AuditLine {
  /** Sequence numbers start at 1 and have no gaps. */
  readonly sequence: number;
  readonly logIndex: LogIndex;
}

export interface AdminView {
  readonly lock: OperatorLock | null;
  /** Ascending. */
  readonly drained: readonly NodeId[];
  isDrained(nodeId: NodeId): boolean;
  /** Activities that a restore has paused. */
  readonly paused: readonly Pause[];
  readonly retired: readonly RetiredNode[];
  readonly featureLevel: number;
  /** The security required of every node; the same object until it changes. null: never set. */
  readonly required: Requirement | null;
  readonly lastSequence: number;
  tokenOf(nodeId: NodeId): JoinToken | null;
  /** The kept events after this sequence number, oldest first. */
  eventsAfter(sequence: number, countMax: number): readonly AuditEvent[];
}
