/**
 * The preconditions of each change (docs/operations/changes.md). All are evaluated, and all failures are reported
 * together. They use the leader's view; the Raft core checks again when it appends the entry, and the compare-and-set
 * on the config entry catches any change in between.
 */

import { unreachable } from '../../../../base/assert.ts';
import { sizeText } from '../../../../base/size-text.ts';
import type { NodeId } from '../../../../base/units.ts';
import type { AdminChange, ChangeOptions } from '../../../../protocol/admin/admin.ts';
import type { Check, Plan } from '../../../../protocol/admin/admin-plan.ts';
import {
  joined,
  namesOr,
  verbatim,
  type Worded,
  worded,
} from '../../../../protocol/failures/reasons.ts';
import { HANDOVER_LAG_BYTES_MAX } from '../../../../raft/limits.ts';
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
  commonChecks,
  quorumCheck,
  repairCheck,
  settledChecks,
  silenceOf,
  unmovedChecks,
} from './check-builder.ts';
import { soleCopyCheck } from './copy-checks.ts';
import {
  type Course,
  courseOf,
  type DesiredMembership,
  isDesiredMembership,
  isKnown,
} from './desired-membership.ts';
import { bestSuccessor } from './plan.ts';
import { arithmeticOf, canDecide } from './quorum-arithmetic.ts';
import { requireChecks } from './requirement.ts';
import { leaderChecks, restartSiteChecks, siteChangeChecks, siteChecks } from './site-checks.ts';
import {
  lastStandbyChecks,
  locationChecks,
  restartStandbyChecks,
  switchOverChecks,
} from './standby-checks.ts';
import { mustBuildFirst, targetChecks } from './target-checks.ts';
import { votersChecks } from './voters-checks.ts';
import { zoneChecks } from './zone-checks.ts';

export function checksOf(
  change: AdminChange,
  view: GroupView,
  options: ChangeOptions,
  plan: Plan,
  operationId: string,
): readonly Check[] {
  // A lift waits for nothing: whatever is under way may be waiting for it.
  if (change.kind === 'lift') return unmovedChecks(view, options, plan);
  const common = change.kind === 'unlock' ? [] : commonChecks(view, options, plan, operationId);
  if (isDesiredMembership(change)) return [...common, ...membershipChecks(change, view, options)];
  return [...common, ...otherChecks(change, view, options)];
}

export function hasFailed(checks: readonly Check[]): boolean {
  return checks.some(({ verdict }) => verdict === 'failed');
}

function membershipChecks(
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
  if (course.leavers.length > 0) checks.push(soleCopyCheck(course, view));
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

const QUORUM_REMEDY = worded('bringVotersBack');

function knownCheck(nodeId: NodeId, view: GroupView): Check {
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
export function isAddress(text: string): boolean {
  const parts = /^(?:[A-Za-z0-9._-]+|\[[0-9A-Fa-f:.]+\]):(\d{1,5})$/.exec(text);
  const port = Number(parts?.[1]);
  return text.length <= ADDRESS_LENGTH_MAX && port >= 1 && port <= 65_535;
}

/** Another voter must be able to lead. */
function successorCheck(view: GroupView, except: readonly NodeId[]): Check {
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

type OtherChange = Exclude<AdminChange, DesiredMembership | { kind: 'lift' }>;

function otherChecks(
  change: OtherChange,
  view: GroupView,
  options: ChangeOptions,
): readonly Check[] {
  switch (change.kind) {
    case 'transfer':
      return change.to === null
        ? [successorCheck(view, [view.self])]
        : [...transferChecks(change.to, view), ...leaderChecks(change.to, view.membership)];
    case 'drain':
      return drainChecks(change.nodeId, view);
    case 'undrain':
    case 'resume':
      return [];
    case 'snapshot':
    case 'scrub':
      return [
        knownCheck(change.nodeId, view),
        liveCheck(memberOf(view, change.nodeId), change.nodeId),
      ];
    case 'finalizeFeatures':
      return levelChecks(change.level, view);
    case 'unlock':
      return unlockChecks(view, options);
    case 'require':
      return requireChecks(change, view);
    case 'rollingRestart':
      return [...restartChecks(view), ...restartSiteChecks(view), ...restartStandbyChecks(view)];
    case 'setSites':
      return siteChangeChecks(change, view, options);
    case 'locate':
      return [knownCheck(change.nodeId, view), ...siteChangeChecks(change, view, options)];
    default:
      return unreachable(change);
  }
}

/** A node that is already drained needs no successor check. */
function drainChecks(nodeId: NodeId, view: GroupView): readonly Check[] {
  const known = voterCheck(nodeId, view);
  if (view.drained.includes(nodeId)) return [known];
  return [known, successorCheck(view, [nodeId, ...view.drained])];
}

/** Each voter in turn will be down, in addition to those that are down now. */
function restartChecks(view: GroupView): readonly Check[] {
  const { voters } = view.membership;
  const isLive = isWellIn(view);
  const without = voters.map((down) => arithmeticOf(voters, (id) => id !== down && isLive(id)));
  const undecided = without.filter((each) => !canDecide(each));
  return [
    quorumCheck('quorumBefore', [arithmeticOf(voters, isLive)], QUORUM_REMEDY),
    quorumCheck(
      'quorumDuring',
      undecided.length > 0 ? undecided : without.slice(0, 1),
      worded('bringAllVotersBack'),
    ),
  ];
}

function voterCheck(nodeId: NodeId, view: GroupView): Check {
  return check('nodeKnown', view.membership.voters.includes(nodeId), {
    subject: nodeId,
    observed: isKnown(view, nodeId)
      ? worded('isLearner', { nodeId })
      : worded('isNoMember', { nodeId }),
    limit: worded('needsVoter', { nodeIds: view.membership.voters.join(', ') }),
    remedy: worded('onlyVotersLead'),
  });
}

function liveCheck(member: MemberView | null, nodeId: NodeId): Check {
  const isLive = member?.isActive === true;
  return check('targetLive', isLive, {
    subject: nodeId,
    observed: isLive
      ? worded('isHeard', { nodeId })
      : worded('silentBecause', {
          nodeId,
          why: member === null ? verbatim('') : silenceOf(member),
        }),
    limit: worded('needsAnswer'),
    remedy: worded('checkProcess'),
  });
}

function transferChecks(to: NodeId, view: GroupView): readonly Check[] {
  const member = memberOf(view, to);
  const isDrained = view.drained.includes(to);
  const lagBytes = member?.lagBytes ?? 0;
  const isFit =
    member !== null && canLead(member) && (member.isSelf || lagBytes <= HANDOVER_LAG_BYTES_MAX);
  return [
    voterCheck(to, view),
    check('transferTarget', isFit && !isDrained, {
      subject: to,
      observed: isDrained
        ? worded('isDrained', { nodeId: to })
        : member === null
          ? worded('isNoMember', { nodeId: to })
          : standingOf(member),
      limit: worded('needsFitTarget', { size: sizeText(HANDOVER_LAG_BYTES_MAX) }),
      remedy: isDrained ? verbatim(`mq-raft undrain ${to}`) : worded('chooseOtherTarget'),
    }),
  ];
}

function standingOf({ nodeId, isActive, isBuilding, isDiskStalled, lagBytes }: MemberView): Worded {
  if (isActive && isBuilding) return worded('isBuilding', { nodeId });
  const values = { nodeId, size: sizeText(lagBytes) };
  const standing = isActive ? worded('heardAndLacks', values) : worded('silentAndLacks', values);
  return isDiskStalled ? worded('andDiskStalled', { standing }) : standing;
}

function levelChecks(level: number, view: GroupView): readonly Check[] {
  const unable = view.members.filter(({ health }) => (health?.featureLevelMax ?? 0) < level);
  return [
    check('featureLevel', unable.length === 0 && level >= view.featureLevel, {
      subject: unable[0]?.nodeId ?? null,
      observed:
        unable.length === 0
          ? worded('allSupportLevel', { level, featureLevel: view.featureLevel })
          : joined(
              'clauses',
              unable.map(({ nodeId, health, ...member }) =>
                health === null
                  ? worded('noAnswerBecause', { nodeId, why: silenceOf(member) })
                  : worded('supports', { nodeId, level: health.featureLevelMax }),
              ),
            ),
      limit: worded('needsLevelEverywhere', { level }),
      remedy: worded('upgradeThose'),
    }),
  ];
}

function unlockChecks(view: GroupView, options: ChangeOptions): readonly Check[] {
  const { lock } = view;
  const isOwn = lock === null || lock.owner === options.actor;
  return [
    check('operatorLock', isOwn || options.steal, {
      observed:
        lock === null
          ? worded('lockUnheld')
          : worded('lockHeld', { action: lock.action, owner: lock.owner }),
      limit: worded('needsOwnOperation', { actor: options.actor }),
      remedy: lock && worded('askOwner', { owner: lock.owner }),
    }),
  ];
}
