/** The quorums of a change of voters: before, during and after the joint phase. */

import type { NodeId } from '../../../../base/units.ts';
import type { ChangeOptions } from '../../../../protocol/admin/admin.ts';
import type {
  Allowance,
  Check,
  CheckVerdict,
  QuorumArithmetic,
} from '../../../../protocol/admin/admin-plan.ts';
import { type Worded, worded } from '../../../../protocol/failures/reasons.ts';
import { type GroupView, isWell, isWellIn, memberOf } from '../view/group-view.ts';
import { checkOf, quorumCheck } from './check-builder.ts';
import type { Course, DesiredMembership } from './desired-membership.ts';
import { arithmeticOf, arithmeticPhrase } from './quorum-arithmetic.ts';

/** Fewer voters survive no failure. */
const VOTERS_MIN = 3;

/**
 * A new voter counts as down, since it may be the very machine that fails. By that rule a group of one voter could never
 * grow and no group could switch over, so in those cases the voter's observed state counts.
 */
function countsAsLive(course: Course, view: GroupView): (nodeId: NodeId) => boolean {
  const isLive = isWellIn(view);
  const isFirstGrowth = course.votersNow.length === 1 && course.leavers.length === 0;
  if (isFirstGrowth || course.demoted.length > 0) return isLive;
  return (nodeId) => !course.newcomers.includes(nodeId) && isLive(nodeId);
}

export function votersChecks(
  change: DesiredMembership,
  course: Course,
  view: GroupView,
  options: ChangeOptions,
): readonly Check[] {
  const isLive = countsAsLive(course, view);
  const before = arithmeticOf(course.votersNow, isWellIn(view));
  const during = arithmeticOf(course.votersAfter, isLive);
  const checks: Check[] = [
    quorumCheck('quorumDuring', [before, during], remedyFor(course, view)),
    quorumCheck('quorumAfter', [during], remedyFor(course, view)),
    toleranceCheck(course, view, options, before),
  ];
  if (course.votersAfter.length !== course.votersNow.length) {
    checks.push(...sizeChecks(course, options));
  }
  if (change.kind === 'replace') checks.push(oldNodeCheck(change.oldNodeId, view, options));
  return checks;
}

function remedyFor({ leavers, newcomers }: Course, view: GroupView): Worded {
  const down = view.members.filter((one) => !isWell(one) && !newcomers.includes(one.nodeId));
  const names = down.map(({ nodeId }) => nodeId);
  if (names.length > 0 && leavers.some((id) => !names.includes(id))) {
    return worded('mustBeBackFirst', { nodeIds: names.join(', ') });
  }
  return worded('moreVotersFirst');
}

/** Uses the observed state of the new voters: counting them as down would always lower the tolerance. */
function toleranceCheck(
  course: Course,
  view: GroupView,
  options: ChangeOptions,
  before: QuorumArithmetic,
): Check {
  const isLive = isWellIn(view);
  // A new voter that is still catching up counts as it will be afterwards.
  const after = arithmeticOf(
    course.votersAfter,
    (id) => course.newcomers.includes(id) || isLive(id),
  );
  const isLess = after.tolerates < before.tolerates;
  return checkOf('faultTolerance', verdictOf(isLess, 'lessTolerance', options), {
    observed: worded('beforeAndAfter', {
      before: arithmeticPhrase(before),
      after: arithmeticPhrase(after),
    }),
    limit: worded('needsSameTolerance'),
    remedy: worded('addVoterOrAllow'),
  });
}

function sizeChecks(course: Course, options: ChangeOptions): readonly Check[] {
  const [before, after] = [course.votersNow.length, course.votersAfter.length];
  const isEven = after % 2 === 0;
  const isFew = after < VOTERS_MIN && after < before;
  return [
    checkOf('oddVoters', verdictOf(isEven, 'evenVoters', options), {
      observed: worded('votersAfterwards', { count: after }),
      limit: worded('needsOddVoters'),
      remedy: worded('nameTwoOrAllow'),
    }),
    checkOf('threeVoters', verdictOf(isFew, 'belowThree', options), {
      observed: worded('votersAfterAndBefore', { after, before }),
      limit: worded('needsVoters', { count: VOTERS_MIN }),
      remedy: worded('replaceOrAllow'),
    }),
  ];
}

function oldNodeCheck(oldNodeId: NodeId, view: GroupView, options: ChangeOptions): Check {
  const member = memberOf(view, oldNodeId);
  const works = member !== null && isWell(member);
  return checkOf('oldNodeDown', verdictOf(works, 'planned', options), {
    subject: oldNodeId,
    observed: works
      ? worded('isLiveAndCaughtUp', { nodeId: oldNodeId })
      : worded('isDownOrBehind', { nodeId: oldNodeId }),
    limit: worded('needsPlannedReplacement'),
    remedy: worded('usePlanned'),
  });
}

function verdictOf(isRisk: boolean, allowance: Allowance, { allow }: ChangeOptions): CheckVerdict {
  if (!isRisk) return 'ok';
  return allow.includes(allowance) ? 'warning' : 'failed';
}
