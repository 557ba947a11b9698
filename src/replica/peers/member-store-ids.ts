/**
 * Writes each member's store uuid into the membership (hazards H21, H22; KIP-853 does the same). A node that joins
 * later then learns the stores from the log, before it can meet a wiped node and trust it.
 *
 * The leader does this once it has met every member, so that it knows all stores. It proposes once per membership and
 * term, and again after a pause if the refusal was temporary.
 */
import type { LogIndex, NodeId } from '../../base/units.ts';
import type { CoreStatus } from '../../raft/core-types.ts';
import {
  type ChangeProblem,
  isJoint,
  type LoggedMembership,
  type Member,
  type MembershipStep,
} from '../../raft/membership.ts';
import { PIN_RETRY_TICKS } from '../limits.ts';
import type { ChangeOutcome } from '../replica.ts';
import type { PeerLink } from './peer-transport.ts';

export interface MemberStoreIdsOptions {
  readonly self: NodeId;
  /** This node's store. */
  readonly storeUuid: string;
  readonly linkOf: (peer: NodeId) => PeerLink;
  readonly change: (
    steps: readonly MembershipStep[],
    ifMembershipIndex: LogIndex,
  ) => Promise<ChangeOutcome>;
  /** The core refused the change for a reason that a retry will not cure. */
  readonly onRefused: (problems: readonly ChangeProblem[]) => void;
}

export class MemberStoreIds {
  readonly #options: MemberStoreIdsOptions;
  #asking = false;
  #pauseTicks = 0;
  /** The membership that was permanently refused, as `term/index`. */
  #settled = '';

  constructor(options: MemberStoreIdsOptions) {
    this.#options = options;
  }

  /** Call it while this node leads and may serve. */
  onTick(status: CoreStatus, tickCount = 1): void {
    if (this.#asking) return;
    if (this.#pauseTicks > 0) {
      this.#pauseTicks -= tickCount;
      return;
    }
    const { membership, commitIndex, transferTo, term } = status;
    if (membership.index > commitIndex || transferTo !== null) return;
    if (this.#settled === `${term}/${membership.index}`) return;
    const steps = this.#steps(membership);
    if (steps.length > 0) this.#ask(steps, status);
  }

  /** @returns no steps when nothing needs pinning, or a member has not been met yet */
  #steps({ membership }: LoggedMembership): readonly MembershipStep[] {
    const { members } = membership;
    if (isJoint(membership) || members.every(({ storeUuid }) => storeUuid !== null)) return [];
    const steps: MembershipStep[] = [];
    for (const member of members) {
      const storeUuid = this.#storeOf(member);
      // The link to another region may be down for hours.
      if (storeUuid === null && member.isStandby) continue;
      if (storeUuid === null) return [];
      if (member.storeUuid === null)
        steps.push({ kind: 'describe', member: { ...member, storeUuid } });
    }
    return steps;
  }

  #storeOf({ nodeId }: Member): string | null {
    const { self, storeUuid, linkOf } = this.#options;
    if (nodeId === self) return storeUuid;
    const link = linkOf(nodeId);
    return link.connected ? link.storeUuid : null;
  }

  #ask(steps: readonly MembershipStep[], { term, membership }: CoreStatus): void {
    this.#asking = true;
    const asking = this.#options.change(steps, membership.index).then((outcome) => {
      this.#asking = false;
      if (outcome.kind === 'accepted') return;
      if (!outcome.problems.some(({ kind }) => kind === 'invalidStep')) {
        this.#pauseTicks = PIN_RETRY_TICKS;
        return;
      }
      this.#settled = `${term}/${membership.index}`;
      this.#options.onRefused(outcome.problems);
    });
    void asking; // `change` never rejects, and always has an outcome.
  }
}
