/** What operators have decided, as the others read it: part of derived state, made by admin-table.ts. */

import type { LogIndex, NodeId } from '../../../../base/units.ts';
import type { Pause } from '../../../../protocol/admin/pause.ts';
import type { Requirement } from '../../../../protocol/requests/security.ts';
import type { AuditLine } from './formats.ts';

/**
 * `lockHeld`: by another operation. `lockLost`: by another, or nobody. `noToken`: the node has none, or
 * another. `tokenUsed`: by another store. `storeRetired`: it belonged to a node that left. `levelLower`: a
 * feature level never falls.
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
  /** The store that has used it; empty: none. */
  readonly usedBy: string;
}

export interface RetiredNode {
  readonly nodeId: NodeId;
  readonly storeUuid: string;
  readonly raftAddress: string;
}

export interface AuditEvent extends AuditLine {
  /** 1, 2, ... without gaps. */
  readonly sequence: number;
  readonly logIndex: LogIndex;
}

export interface AdminView {
  readonly lock: OperatorLock | null;
  /** Ascending. */
  readonly drained: readonly NodeId[];
  /** Activities that a restore has paused. */
  readonly paused: readonly Pause[];
  readonly retired: readonly RetiredNode[];
  readonly featureLevel: number;
  /** The security required of every node; the same object until it changes. null: never set. */
  readonly required: Requirement | null;
  readonly lastSequence: number;
  tokenOf(nodeId: NodeId): JoinToken | null;
  /** Ascending, the oldest of those that are kept first. */
  eventsAfter(sequence: number, countMax: number): readonly AuditEvent[];
}
