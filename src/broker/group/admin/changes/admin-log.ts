/** Proposes administrative operations, each with one line for the audit trail. */

import { createHash } from 'node:crypto';
import { assert } from '../../../../base/assert.ts';
import type { NodeId } from '../../../../base/units.ts';
import { joined, type Worded } from '../../../../protocol/failures/reasons.ts';
import type { Replica } from '../../../../replica/replica.ts';
import type { AdminOutcome } from '../../../../store/state/tables/admin/admin-view.ts';
import { type AdminOperation, detailsOf } from '../../../../store/state/tables/admin/formats.ts';
import type { LeaderTime } from '../../core/leader/leader-time.ts';
import type { Proposer } from '../../core/leader/proposer.ts';
import { TOKEN_LIFETIME_MS, TOKEN_SIZE_BYTES } from '../limits.ts';

/** The text of an audit line. */
export interface Words {
  readonly actor: string;
  readonly action: string;
  readonly phase: string;
  readonly planHash?: string;
  readonly details?: Worded | undefined;
}

export interface AdminLogOptions {
  readonly replica: Replica;
  readonly proposer: Proposer;
  readonly time: LeaderTime;
  readonly randomBytes: (count: number) => Uint8Array;
}

/** The details of a line, from the parts that are present. */
export function detailsFrom(...parts: readonly (Worded | undefined)[]): Worded | undefined {
  const present = parts.filter((part) => part !== undefined);
  return present.length === 0 ? undefined : joined('items', present);
}

export class AdminLog {
  readonly #options: AdminLogOptions;

  constructor(options: AdminLogOptions) {
    this.#options = options;
  }

  /**
   * Resolves when the operation is committed and applied here.
   * @throws LeadershipLost if the outcome is unknown; every operation is safe to repeat
   */
  async write(operation: AdminOperation, words: Words): Promise<AdminOutcome> {
    const { replica, proposer, time } = this.#options;
    const { actor, action, phase, planHash = '', details } = words;
    const result = await proposer.proposeCommand(proposer.requireTerm(), {
      kind: 'admin',
      deed: operation,
      line: {
        atMs: time.nowMs(),
        actor,
        action,
        phase,
        planHash,
        ...detailsOf(details),
        configIndex: replica.status().membership.index,
      },
    });
    assert(result.kind === 'adminApplied', 'an admin record has its own result');
    return result.outcome;
  }

  /** Issues a new join token for the node and voids its previous one. */
  async issueToken(
    nodeId: NodeId,
    words: Words,
  ): Promise<{ readonly token: string; readonly expiresAtMs: number }> {
    const token = Buffer.from(this.#options.randomBytes(TOKEN_SIZE_BYTES)).toString('base64url');
    const expiresAtMs = this.#options.time.nowMs() + TOKEN_LIFETIME_MS;
    await this.write(
      { kind: 'issueToken', nodeId, tokenHash: tokenHashOf(token), expiresAtMs },
      words,
    );
    return { token, expiresAtMs };
  }
}

export function tokenHashOf(token: string): Uint8Array {
  return new Uint8Array(createHash('sha256').update(token).digest());
}
