/**
 * Compares the desired membership with the current one: the future voters, the nodes that join and leave, and the
 * progress so far. All of it follows from the membership, so any leader can resume a change.
 */

import { unreachable } from '../../../../base/assert.ts';
import { NodeId } from '../../../../base/units.ts';
import type { AdminChange } from '../../../../protocol/admin/admin.ts';
import type { Pause } from '../../../../protocol/admin/pause.ts';
import { isJoint, isMember, isVoter, type MembershipStep } from '../../../../raft/membership.ts';
import type { GroupView } from '../view/group-view.ts';
import { siteAction } from './site-change.ts';

export type DesiredMembership = Extract<
  AdminChange,
  { kind: 'add' | 'promote' | 'remove' | 'replace' | 'switchOver' }
>;

const SWITCH_OVER = 'site switch-over --to ';

export interface Course {
  /** The current voters; in a joint phase, those of the new set. */
  readonly votersNow: readonly NodeId[];
  readonly votersAfter: readonly NodeId[];
  /** Nodes that are to be voters, including those that already are. All lists are in ascending order. */
  readonly joiners: readonly NodeId[];
  /** The joiners that are not voters yet. */
  readonly newcomers: readonly NodeId[];
  /** Nodes that are to be removed, including those that already are. */
  readonly leavers: readonly NodeId[];
  /** Voters that are to be standbys. */
  readonly demoted: readonly NodeId[];
  /** The group is in the joint phase of this change. */
  readonly isInJoint: boolean;
  /** Nothing is left to do. */
  readonly isReached: boolean;
}

export function isDesiredMembership(change: AdminChange): change is DesiredMembership {
  return ['add', 'promote', 'remove', 'replace', 'switchOver'].includes(change.kind);
}

export function courseOf(change: DesiredMembership, view: GroupView): Course {
  const { voters, removed } = view.membership;
  const [joiners, leavers] = [joinersOf(change, view), leaversOf(change)];
  const demoted = demotedOf(change, view);
  const goers = [...leavers, ...demoted];
  const newcomers = joiners.filter((id) => !voters.includes(id));
  const isSettled = !isJoint(view.membership) && view.isCommitted;
  const hasLeft = demoted.length === 0 && leavers.every((id) => removed.includes(id));
  const isAdded = change.kind !== 'add' || isAsAdded(view, change);
  return {
    votersNow: voters,
    votersAfter: votersWith(voters, joiners, goers),
    joiners,
    newcomers,
    leavers,
    demoted,
    isInJoint: isInJoint(joiners, goers, view),
    isReached: isSettled && newcomers.length === 0 && hasLeft && isAdded,
  };
}

function votersWith(
  voters: readonly NodeId[],
  joiners: readonly NodeId[],
  leavers: readonly NodeId[],
): readonly NodeId[] {
  return ascending([...voters, ...joiners].filter((id) => !leavers.includes(id)));
}

/** Changes run one at a time, so a joint phase that leads to the desired voters belongs to this change. */
function isInJoint(
  joiners: readonly NodeId[],
  leavers: readonly NodeId[],
  { membership }: GroupView,
): boolean {
  if (!isJoint(membership)) return false;
  const { voters, outgoing } = membership;
  return voters.join() === votersWith(outgoing, joiners, leavers).join();
}

function joinersOf(change: DesiredMembership, { membership }: GroupView): readonly NodeId[] {
  switch (change.kind) {
    case 'switchOver':
      return membership.members
        .filter(({ region }) => region === change.region)
        .filter(({ nodeId, isStandby }) => isStandby || membership.voters.includes(nodeId))
        .map(({ nodeId }) => nodeId);
    case 'promote':
      return ascending(change.nodeIds);
    case 'replace':
      return [change.newNodeId];
    case 'add':
    case 'remove':
      return [];
    default:
      return unreachable(change);
  }
}

function leaversOf(change: DesiredMembership): readonly NodeId[] {
  switch (change.kind) {
    case 'remove':
      return ascending(change.nodeIds);
    case 'replace':
      return [change.oldNodeId];
    case 'add':
    case 'promote':
    case 'switchOver':
      return [];
    default:
      return unreachable(change);
  }
}

function demotedOf(change: DesiredMembership, { membership }: GroupView): readonly NodeId[] {
  if (change.kind !== 'switchOver') return [];
  return membership.members
    .filter(({ nodeId, region }) => region !== change.region && isVoter(membership, nodeId))
    .map(({ nodeId }) => nodeId);
}

/** Sorted and without duplicates, so that the order of the arguments does not matter. */
function ascending(ids: readonly NodeId[]): readonly NodeId[] {
  return [...new Set(ids)].sort((a, b) => (a < b ? -1 : 1));
}

/** What the Raft core must do in the one step that changes the voters or drops learners. */
export function coreSteps(
  { joiners, leavers, demoted }: Course,
  view: GroupView,
): readonly MembershipStep[] {
  const { learners, members } = view.membership;
  const flags = members.flatMap(({ isStandby, ...member }): readonly MembershipStep[] => {
    if (demoted.includes(member.nodeId))
      return [{ kind: 'describe', member: { ...member, isStandby: true } }];
    return isStandby && joiners.includes(member.nodeId) ? [{ kind: 'describe', member }] : [];
  });
  const steps = (kind: 'promote' | 'demote' | 'remove', nodeIds: readonly NodeId[]) =>
    nodeIds.map((nodeId): MembershipStep => ({ kind, nodeId }));
  return [
    ...steps(
      'promote',
      joiners.filter((id) => learners.includes(id)),
    ),
    ...steps(
      'remove',
      leavers.filter((id) => isKnown(view, id)),
    ),
    ...steps('demote', demoted),
    ...flags,
  ];
}

/**
 * Parses the action of a lock, without addresses, if the membership shows when it is complete; null for other
 * operations.
 */
export function desiredMembershipOf(
  action: string,
): Exclude<DesiredMembership, { kind: 'add' }> | null {
  if (action.startsWith(SWITCH_OVER))
    return { kind: 'switchOver', region: action.slice(SWITCH_OVER.length) };
  const [kind, ...names] = action.split(' ');
  const nodeIds = names.map(NodeId);
  if (kind === 'promote' || kind === 'remove') return { kind, nodeIds };
  const [oldNodeId, newNodeId] = nodeIds;
  if (kind !== 'replace' || oldNodeId === undefined || newNodeId === undefined) return null;
  return { kind, oldNodeId, newNodeId, raftAddress: '' };
}

/** The change as it is typed. It also names the operation, so that a repeated request finds the same lock. */
export function actionOf(change: AdminChange): string {
  switch (change.kind) {
    case 'promote':
    case 'remove':
      return [change.kind, ...ascending(change.nodeIds)].join(' ');
    case 'add':
    case 'drain':
    case 'undrain':
    case 'snapshot':
    case 'scrub':
      return `${change.kind} ${change.nodeId}`;
    case 'replace':
      return `replace ${change.oldNodeId} ${change.newNodeId}`;
    case 'switchOver':
      return SWITCH_OVER + change.region;
    case 'transfer':
      return change.to === null ? 'transfer' : `transfer ${change.to}`;
    case 'finalizeFeatures':
      return `features finalize ${change.level}`;
    case 'unlock':
      return 'unlock';
    case 'require':
      return 'cluster require';
    case 'setSites':
    case 'locate':
    case 'lift':
      return siteAction(change);
    case 'resume':
      return `resume${change.keepsMessages ? ' --keep-messages' : ''}${change.acceptsSkips ? ' --consumers-back' : ''}`;
    case 'rollingRestart':
      return 'rolling-restart';
    default:
      return unreachable(change);
  }
}

export type Resumed = Pause | 'freeStarts';

/** The pauses that the change would end. `freeStarts`: new pull consumers start where they like. */
export function resumedBy(
  { acceptsSkips, keepsMessages }: Extract<AdminChange, { kind: 'resume' }>,
  { paused }: GroupView,
): readonly Resumed[] {
  const pauses = paused.filter((pause) => pause !== 'deletion' || !keepsMessages);
  return acceptsSkips === true ? [...pauses, 'freeStarts'] : pauses;
}

/** Fields that the request omits match any value, so the node id alone is enough to get a new ticket. */
function isAsAdded({ membership }: GroupView, add: Extract<AdminChange, { kind: 'add' }>): boolean {
  const member = membership.members.find((one) => one.nodeId === add.nodeId);
  if (member === undefined) return false;
  const { raftAddress, region = member.region, zone = member.zone } = add;
  const isThere = region === member.region && zone === member.zone;
  const hasRole = add.isStandby !== true || member.isStandby === true;
  return isThere && hasRole && (raftAddress === '' || member.raftAddress === raftAddress);
}

export function isKnown(view: GroupView, nodeId: NodeId): boolean {
  return isMember(view.membership, nodeId);
}
