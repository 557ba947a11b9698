/**
 * The group as its leader sees it at one moment. Plans and checks use nothing else, so the same view gives the same
 * plan.
 */

import type { LogIndex, NodeId, Term } from '../../../../base/units.ts';
import type { MemberHealth, NodeHealth } from '../../../../protocol/admin/admin-report.ts';
import type { Pause } from '../../../../protocol/admin/pause.ts';
import type { Requirement } from '../../../../protocol/requests/security.ts';
import type { Membership } from '../../../../raft/membership.ts';
import type { OperatorLock, RetiredNode } from '../../../../store/state/tables/admin/admin-view.ts';
import { WELL_LAG_SIZE_BYTES_MAX } from '../limits.ts';
import type { StrandedMember } from './stranded.ts';

export interface GroupView {
  readonly self: NodeId;
  readonly term: Term;
  readonly membership: Membership;
  readonly configIndex: LogIndex;
  readonly isCommitted: boolean;
  /** Everything up to here may have been acknowledged. */
  readonly commitIndex: LogIndex;
  /** The leader has committed an entry of its own term. */
  readonly isOwnTermCommitted: boolean;
  readonly transferTo: NodeId | null;
  /** The members, in the order of the membership. */
  readonly members: readonly MemberView[];
  readonly stranded?: readonly StrandedMember[];
  readonly lock: OperatorLock | null;
  readonly drained: readonly NodeId[];
  readonly paused: readonly Pause[];
  readonly retired: readonly RetiredNode[];
  readonly featureLevel: number;
  readonly required: Requirement | null;
  /** An enabled super user exists. */
  readonly hasSuperUser: boolean;
  /** The size of the leader's log. */
  readonly logSizeBytes: number;
}

export interface MemberView {
  readonly nodeId: NodeId;
  readonly storeUuid: string | null;
  readonly raftAddress: string;
  readonly isSelf: boolean;
  /** The member answered within the last election timeout. */
  readonly isActive: boolean;
  /** The member has answered this leader at least once. */
  readonly isMet: boolean;
  readonly lagBytes: number;
  /** The highest index that this leader knows to be durable on the member; 0 if none yet. */
  readonly durableIndex: LogIndex;
  readonly isDiskStalled: boolean;
  /** The member has the log, but its derived state is far behind. */
  readonly isBuilding?: true;
  /** null: the member did not answer, or was not asked. */
  readonly health: NodeHealth | null;
  readonly silence: string;
  readonly silenceReason?: MemberHealth['silenceReason'];
  /** The member is silent because it repairs its log before it starts. */
  readonly isUnderRepair?: boolean | undefined;
  /** The recorded zone, or else the one that the member last reported; empty if unset, null if not reported yet. */
  readonly zone: string | null;
}

export function memberOf(view: GroupView, nodeId: NodeId): MemberView | null {
  return view.members.find((member) => member.nodeId === nodeId) ?? null;
}

/**
 * Healthy: active, with nearly all of the log and a working disk. A member that is under repair or reports a stalled
 * disk is not.
 */
export function isWell(member: MemberView): boolean {
  const isCloseEnough = member.isSelf || member.lagBytes <= WELL_LAG_SIZE_BYTES_MAX;
  return member.isActive && isCloseEnough && !member.isDiskStalled && !isUnderRepair(member);
}

/** A member that is building counts for every quorum, but would have to hand leadership on. */
export function canLead(member: MemberView): boolean {
  return isWell(member) && member.isBuilding !== true;
}

/** Covers both a repair before rejoining and a repair while following. */
export function isUnderRepair(member: MemberView): boolean {
  const { health } = member;
  if (health === null) return member.isUnderRepair === true;
  return health.repair !== '' || health.state === 'repairing';
}

export function isWellIn(view: GroupView): (nodeId: NodeId) => boolean {
  return (nodeId) => {
    const member = memberOf(view, nodeId);
    return member !== null && isWell(member);
  };
}
