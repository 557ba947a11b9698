/** The checks of a change that adds, promotes, replaces or removes members. */

import { PORT_MAX } from '../../../../base/port.ts';
import type { NodeId } from '../../../../base/units.ts';
import type { ChangeOptions } from '../../../../protocol/admin/admin.ts';
import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import { namesOr, verbatim, worded } from '../../../../protocol/failures/reasons.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { isStandby, MEMBER_COUNT_MAX } from '../../../../raft/membership.ts';
import { ADDRESS_LENGTH_MAX } from '../limits.ts';
import {
  canLead,
  type GroupView,
  isWellIn,
  type MemberView,
  memberOf,
} from '../view/group-view.ts';
import {
  check,
  checkOf,
  hasFailed,
  quorumCheck,
  repairCheck,
  settledChecks,
} from './check-builder.ts';
import { soleCopyCheck, strandedChecks } from './copy-checks.ts';
import { type Course, courseOf, type DesiredMembership, isKnown } from './desired-membership.ts';
import { bestSuccessor } from './plan.ts';
import { arithmeticOf } from './quorum-arithmetic.ts';
import { siteChecks } from './site-checks.ts';
import { lastStandbyChecks, locationChecks, switchOverChecks } from './standby-checks.ts';
import { mustBuildFirst, targetChecks } from './target-checks.ts';
import { votersChecks } from './voters-checks.ts';
import { zoneChecks } from './zone-checks.ts';

export function membershipChecks(
  change: DesiredMembership,
  view: GroupView,
  options: ChangeOptions,
): readonly Check[] {
  const course = courseOf(change, view);
  const settled = settledChecks(view, course.isInJoint);
  // A joint phase ends by itself, and its quorums were checked before it began.
  if (course.isInJoint) return settled;
  const checks: Check[] = [...settled, repairCheck(view, course.leavers)];
  const before = arithmeticOf(view.membership.voters, isWellIn(view));
  checks.push(quorumCheck('quorumBefore', [before], QUORUM_REMEDY));
  if (change.kind === 'add') {
    // The node is a learner already, so only its ticket is requested.
    if (course.isReached) return checks;
    checks.push(...newcomerChecks(change.nodeId, change.raftAddress, view));
    return [...checks, ...locationChecks(change, view)];
  }
  if (change.kind === 'switchOver') {
    const own = switchOverChecks(change.region, course, view);
    checks.push(...own);
    if (hasFailed(own)) return checks;
  }
  if (change.kind === 'replace' && !isKnown(view, change.newNodeId)) {
    checks.push(...newcomerChecks(change.newNodeId, change.raftAddress, view));
    checks.push(...locationChecks(change, view));
  }
  if (change.kind === 'replace') checks.push(replacedCheck(change, view));
  if (change.kind === 'remove' || change.kind === 'promote') {
    checks.push(...namedOf(change, course, view).map((nodeId) => knownCheck(nodeId, view)));
  }
  if (course.leavers.length > 0)
    checks.push(soleCopyCheck(course, view), ...keptRoutesChecks(course, view));
  checks.push(...strandedChecks(view, course.leavers, options.allow.includes('lostEntries')));
  checks.push(...lastStandbyChecks(course, view));
  const isOfVoters = course.votersAfter.join() !== course.votersNow.join();
  if (!isOfVoters) return checks;
  checks.push(...votersChecks(change, course, view, options));
  checks.push(...siteChecks(course.votersAfter, view, options));
  checks.push(...zoneChecks(course.votersNow, course.votersAfter, view));
  // A switch-over cannot choose its nodes, so a slow disk is only a warning.
  const risks = change.kind === 'switchOver' ? { allow: ['slowDisk'] as const } : options;
  // `replace` waits for a node that is not ready, instead of refusing, and a switch-over for one that is behind.
  for (const nodeId of course.newcomers) {
    const member = memberOf(view, nodeId);
    const mayWait =
      change.kind === 'replace' || (change.kind === 'switchOver' && member?.isActive === true);
    checks.push(...targetChecks(member, nodeId, view, mayWait, risks));
  }
  if (course.leavers.includes(view.self)) checks.push(successorCheck(view, course.leavers));
  return [...checks, ...buildingChecks(course, view)];
}

/**
 * Warns of producers that never refresh their routes. They connect to every node of a route, so the other nodes report
 * them even if the leaving node is dead.
 */
function keptRoutesChecks({ leavers }: Course, view: GroupView): readonly Check[] {
  const lists = view.members.flatMap(({ health }) => health?.departure.routeKeepers ?? []);
  const clientIds = [...new Set(lists.flatMap((each) => each.clientIds))].join(', ');
  if (clientIds === '' || view.featureLevel < LEVEL_OF.keptRoutes) return [];
  return [
    checkOf('keptRoutes', 'warning', {
      observed: worded('routesKept', { nodeIds: leavers.join(', '), clientIds }),
      limit: worded('needsRenewedRoutes'),
      remedy: worded('restartRouteKeepers'),
    }),
  ];
}

/** A voter that is building counts towards the quorums, which can hide that no voter could take over from the leader. */
function buildingChecks(course: Course, view: GroupView): readonly Check[] {
  const staying = view.members.filter(({ nodeId }) => course.votersAfter.includes(nodeId));
  const isNew = ({ nodeId }: MemberView) => course.newcomers.includes(nodeId);
  const building = staying.find((member) => member.isBuilding && !isNew(member));
  if (building === undefined || !mustBuildFirst(course, view)) return [];
  const ableCount = staying.filter((member) => canLead(member) || isNew(member)).length;
  return [
    check('eligibleLeader', ableCount > 1, {
      subject: building.nodeId,
      observed: worded('isBuilding', { nodeId: building.nodeId }),
      limit: worded('needsTwoThatCanLead'),
      remedy: worded('waitForIndexes'),
    }),
  ];
}

/** The named nodes for which work remains: another change may have done part of this one. */
function namedOf(
  { kind }: DesiredMembership,
  { joiners, leavers }: Course,
  { membership }: GroupView,
): readonly NodeId[] {
  if (kind === 'promote') return joiners;
  return leavers.filter((id) => !membership.removed.includes(id));
}

export const QUORUM_REMEDY = worded('bringVotersBack');

export function knownCheck(nodeId: NodeId, view: GroupView): Check {
  const { members, removed } = view.membership;
  const isGone = removed.includes(nodeId);
  return check('nodeKnown', isKnown(view, nodeId), {
    subject: nodeId,
    observed: isKnown(view, nodeId)
      ? worded('isMember', { nodeId })
      : isGone
        ? worded('wasRemoved', { nodeId })
        : worded('isNoMember', { nodeId }),
    limit: worded('needsMember', { nodeIds: members.map((member) => member.nodeId).join(', ') }),
    remedy: isGone ? worded('nothingLeftToDo') : worded('seeMembers'),
  });
}

/** Checks the voter that is to be replaced. */
function replacedCheck(
  { oldNodeId, newNodeId }: Extract<DesiredMembership, { kind: 'replace' }>,
  view: GroupView,
): Check {
  if (oldNodeId !== newNodeId && !view.membership.learners.includes(oldNodeId)) {
    return knownCheck(oldNodeId, view);
  }
  const isSame = oldNodeId === newNodeId;
  return check('nodeKnown', false, {
    subject: oldNodeId,
    observed: isSame
      ? worded('replacesItself', { nodeId: oldNodeId })
      : worded('isLearner', { nodeId: oldNodeId }),
    limit: worded('needsVoterAndOther'),
    remedy: isSame
      ? worded('chooseNewId')
      : isStandby(view.membership, oldNodeId)
        ? worded('removeAndAddStandby', { oldNodeId, newNodeId })
        : worded('removeAndAdd', { oldNodeId, newNodeId }),
  });
}

/** Checks a new node's id and address, and that the group has room for it. */
function newcomerChecks(nodeId: NodeId, raftAddress: string, view: GroupView): readonly Check[] {
  const { membership, members, retired } = view;
  const isUsed = membership.removed.includes(nodeId);
  const isMember = isKnown(view, nodeId);
  const owner = members.find((one) => one.raftAddress === raftAddress && one.nodeId !== nodeId);
  const former = retired.find((one) => one.raftAddress === raftAddress);
  const isValid = isAddress(raftAddress);
  return [
    check('nodeIdUnused', !isUsed && !isMember, {
      subject: nodeId,
      observed: isUsed
        ? worded('idWasUsed', { nodeId })
        : isMember
          ? worded('idInUse', { nodeId })
          : worded('idUnused', { nodeId }),
      limit: worded('needsUnusedId'),
      remedy: isUsed ? worded('chooseNewId') : worded('removeMemberFirst', { nodeId }),
    }),
    check('addressValid', isValid, {
      subject: nodeId,
      observed:
        raftAddress === ''
          ? worded('noAddress')
          : verbatim(raftAddress.slice(0, ADDRESS_LENGTH_MAX)),
      limit: worded('needsHostAndPort'),
      remedy: worded('giveAddress'),
    }),
    checkOf(
      'addressUnused',
      owner !== undefined ? 'failed' : former === undefined ? 'ok' : 'warning',
      {
        subject: owner?.nodeId ?? former?.nodeId ?? null,
        observed:
          owner !== undefined
            ? worded('addressInUse', { raftAddress, nodeId: owner.nodeId })
            : former === undefined
              ? worded('addressFree', { raftAddress })
              : worded('addressWasUsed', { raftAddress, nodeId: former.nodeId }),
        limit: worded('needsOwnAddress'),
        remedy:
          owner === undefined && former !== undefined
            ? worded('checkOldProcess', { nodeId: former.nodeId })
            : worded('chooseOtherPort'),
      },
    ),
    check('memberCountMax', membership.members.length < MEMBER_COUNT_MAX, {
      observed: worded('memberCount', { count: membership.members.length }),
      limit: worded('needsMembersAtMost', { count: MEMBER_COUNT_MAX }),
      remedy: worded('removeOneFirst'),
    }),
  ];
}

/** Accepts only addresses that the transport can call. */
function isAddress(text: string): boolean {
  const parts = /^(?:[A-Za-z0-9._-]+|\[[0-9A-Fa-f:.]+\]):(\d{1,5})$/.exec(text);
  const port = Number(parts?.[1]);
  return text.length <= ADDRESS_LENGTH_MAX && port >= 1 && port <= PORT_MAX;
}

/** Another voter must be able to lead. */
export function successorCheck(view: GroupView, except: readonly NodeId[]): Check {
  const successor = bestSuccessor(view, except);
  const others = view.membership.voters.filter((id) => !except.includes(id));
  return check('eligibleLeader', successor !== null, {
    observed:
      successor === null
        ? worded('noSuccessor', { others: namesOr(others, 'none') })
        : worded('canLead', { nodeId: successor }),
    limit: worded('needsSuccessor'),
    remedy: worded('bringBackOrUndrain'),
  });
}
