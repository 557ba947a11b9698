/**
 * Detects that this node was removed from its group: from its own log, once the entry is known to be committed, or
 * from its peers' refusals if it was away. It then logs an event and exits with a code of its own, because a restart
 * would not help.
 *
 * One peer's refusal is enough only if there is just one other member: a voter counts as removed only after the joint
 * phase was committed, and that is never rolled back.
 */
import { FatalError } from '../base/errors.ts';
import type { NodeId } from '../base/units.ts';
import { isMember, type Membership } from '../raft/membership.ts';
import { REMOVED_BY_LOG_MS, REMOVED_BY_PEERS_MS } from './limits.ts';
import { decidersOf } from './peers/peer-refusals.ts';
import type { RefusalCode } from './peers/refusals.ts';
import type { PeerRefusalStatus } from './replica.ts';

export interface RemovalOptions {
  readonly self: NodeId;
  readonly nowMs: () => number;
  /** Called once, before the exit. */
  readonly onRemoved: (by: readonly NodeId[]) => void;
}

export interface Evidence {
  /** The membership in force here. */
  readonly membership: Membership;
  readonly isCommitted: boolean;
  /** The refusals of members. */
  readonly refusedBy: readonly PeerRefusalStatus[];
}

const REMOVED: RefusalCode = 'removedNode';

export class Removal {
  readonly #options: RemovalOptions;
  #sinceMs: number | null = null;

  constructor(options: RemovalOptions) {
    this.#options = options;
  }

  /** Whether this node is about to exit. */
  get isRemoved(): boolean {
    return this.#sinceMs !== null;
  }

  /** @throws FatalError removedFromGroup */
  check(evidence: Evidence): void {
    const { nowMs, onRemoved } = this.#options;
    const { membership, refusedBy } = evidence;
    const isInLog = evidence.isCommitted && isRemovedIn(membership, this.#options.self);
    const said = refusedBy.filter(({ code }) => code === REMOVED);
    if (!isInLog && !this.#isMost(membership, said)) {
      this.#sinceMs = null;
      return;
    }
    if (this.#sinceMs === null) {
      this.#sinceMs = nowMs();
      onRemoved(said.map(({ nodeId }) => nodeId));
    }
    // Pending messages, such as the one that names the next leader, go out meanwhile.
    const graceMs = isInLog ? REMOVED_BY_LOG_MS : REMOVED_BY_PEERS_MS;
    if (nowMs() - this.#sinceMs >= graceMs) throw this.#end(isInLog, said);
  }

  /**
   * Whether most of the other voters report the removal. A node that knows it is leaving counts only the voters that
   * stay, because nodes that leave together cannot tell each other.
   */
  #isMost(membership: Membership, said: readonly PeerRefusalStatus[]): boolean {
    const { self } = this.#options;
    const isLeaving =
      membership.outgoing.includes(self) &&
      ![...membership.voters, ...membership.learners].includes(self);
    const deciders = isLeaving ? membership.voters : decidersOf(membership);
    const others = deciders.filter((nodeId) => nodeId !== self);
    const count = said.filter(({ nodeId }) => others.includes(nodeId)).length;
    return count >= Math.floor(others.length / 2) + 1;
  }

  #end(isInLog: boolean, said: readonly PeerRefusalStatus[]): FatalError {
    const { self } = this.#options;
    const source = isInLog
      ? 'according to its log'
      : `according to ${said.map(({ nodeId }) => nodeId).join(', ')}`;
    return new FatalError(
      'removedFromGroup',
      `Node ${self} was removed from its broker group (${source}) and is stopping. Its id cannot ` +
        'be reused. To reuse the machine, wipe the directory, add a member with a new id, ' +
        "and start the node with that member's token",
    );
  }
}

function isRemovedIn(membership: Membership, self: NodeId): boolean {
  return membership.removed.includes(self) && !isMember(membership, self);
}
