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
import { HANDOVER_LAG_BYTES_MAX } from '../../../../raft/limits.ts';
import { isStandby, MEMBER_COUNT_MAX } from '../../../../raft/membership.ts';
import { ADDRESS_LENGTH_MAX } from '../limits.ts';
import { type GroupView, isWell, isWellIn, type MemberView, memberOf } from '../view/group-view.ts';
import {
  check,
  checkOf,
  commonChecks,
  quorumCheck,
  repairCheck,
  settledChecks,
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
import { targetChecks } from './target-checks.ts';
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
  return checks;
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

const QUORUM_REMEDY = 'bring voters back first: nothing can be committed without a majority';

function knownCheck(nodeId: NodeId, view: GroupView): Check {
  const { members, removed } = view.membership;
  const isGone = removed.includes(nodeId);
  return check('nodeKnown', isKnown(view, nodeId), {
    subject: nodeId,
    observed: isKnown(view, nodeId)
      ? `${nodeId} is a member`
      : isGone
        ? `${nodeId} was removed once`
        : `${nodeId} is not a member`,
    limit: `a member: ${members.map((member) => member.nodeId).join(', ')}`,
    remedy: isGone ? 'nothing is left to do for it' : 'see `mq-raft members` for the names',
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
    observed: isSame ? `${oldNodeId} would replace itself` : `${oldNodeId} is a learner`,
    limit: 'a voter, and another node in its place',
    remedy: isSame
      ? 'choose a new id: a wiped directory has forgotten what it promised under the old one'
      : `use \`mq-raft remove ${oldNodeId}\` and \`mq-raft add ${newNodeId}\`${isStandby(view.membership, oldNodeId) ? ' with --as-standby' : ''}`,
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
        ? `${nodeId} was a member once, and was removed`
        : isMember
          ? `${nodeId} is a member already, at another address or in another role`
          : `${nodeId} was never used`,
      limit: 'a node id is used once, for ever',
      remedy: isUsed
        ? 'choose a new id: a wiped directory has forgotten what it promised under the old one'
        : `see \`mq-raft members\`; to take ${nodeId} out use \`mq-raft remove ${nodeId}\``,
    }),
    check('addressValid', isValid, {
      subject: nodeId,
      observed: raftAddress === '' ? 'no address' : raftAddress.slice(0, ADDRESS_LENGTH_MAX),
      limit: 'host:port of its peer port',
      remedy: 'give it with --addr, as the other members will reach it',
    }),
    checkOf(
      'addressUnused',
      owner !== undefined ? 'failed' : former === undefined ? 'ok' : 'warning',
      {
        subject: owner?.nodeId ?? former?.nodeId ?? null,
        observed:
          owner !== undefined
            ? `${raftAddress} is that of ${owner.nodeId}`
            : former === undefined
              ? `nobody else is at ${raftAddress}`
              : `${raftAddress} was that of ${former.nodeId}, which was removed`,
        limit: 'one member at an address',
        remedy:
          owner === undefined
            ? `check that the old process of ${former?.nodeId ?? 'the node'} does not run there any more`
            : 'choose another port, or remove that member first',
      },
    ),
    check('memberCountMax', membership.members.length < MEMBER_COUNT_MAX, {
      observed: `${membership.members.length} members`,
      limit: `at most ${MEMBER_COUNT_MAX}, including joining and leaving nodes`,
      remedy: 'remove one first',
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
        ? `no other voter is live, caught up and not drained (others: ${others.join(', ') || 'none'})`
        : `${successor} can lead`,
    limit: 'one other voter that is live, caught up and not drained',
    remedy: 'bring one back, or undrain one',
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
      'bring every voter back first; a group of one or two cannot be restarted without a pause',
    ),
  ];
}

function voterCheck(nodeId: NodeId, view: GroupView): Check {
  return check('nodeKnown', view.membership.voters.includes(nodeId), {
    subject: nodeId,
    observed: isKnown(view, nodeId) ? `${nodeId} is a learner` : `${nodeId} is not a member`,
    limit: `a voter: ${view.membership.voters.join(', ')}`,
    remedy: 'only voters lead',
  });
}

function liveCheck(member: MemberView | null, nodeId: NodeId): Check {
  const isLive = member?.isActive === true;
  return check('targetLive', isLive, {
    subject: nodeId,
    observed: isLive ? `${nodeId} is heard` : `${nodeId} is silent: ${member?.silence ?? ''}`,
    limit: 'answers within an election timeout',
    remedy: 'check that its process runs and can be reached',
  });
}

function transferChecks(to: NodeId, view: GroupView): readonly Check[] {
  const member = memberOf(view, to);
  const isDrained = view.drained.includes(to);
  const lagBytes = member?.lagBytes ?? 0;
  const isFit =
    member !== null && isWell(member) && (member.isSelf || lagBytes <= HANDOVER_LAG_BYTES_MAX);
  return [
    voterCheck(to, view),
    check('transferTarget', isFit && !isDrained, {
      subject: to,
      observed: isDrained
        ? `${to} is drained`
        : member === null
          ? `${to} is not a member`
          : `${to} is ${member.isActive ? 'heard' : 'silent'}, lacks ${sizeText(lagBytes)}` +
            (member.isDiskStalled ? ', its disk is stalled' : ''),
      limit: `answering, at most ${sizeText(HANDOVER_LAG_BYTES_MAX)} behind, disk healthy, not drained`,
      remedy: isDrained
        ? `mq-raft undrain ${to}`
        : 'choose another one, or wait until it is healthy',
    }),
  ];
}

function levelChecks(level: number, view: GroupView): readonly Check[] {
  const unable = view.members.filter(({ health }) => (health?.featureLevelMax ?? 0) < level);
  return [
    check('featureLevel', unable.length === 0 && level >= view.featureLevel, {
      subject: unable[0]?.nodeId ?? null,
      observed:
        unable.length === 0
          ? `all support level ${level}, level ${view.featureLevel} is in force`
          : unable
              .map(({ nodeId, health, silence }) =>
                health === null
                  ? `${nodeId} does not answer (${silence})`
                  : `${nodeId} supports ${health.featureLevelMax}`,
              )
              .join('; '),
      limit: `every member supports level ${level}, and a level never falls`,
      remedy: 'upgrade those members first; see `mq-raft features`',
    }),
  ];
}

function unlockChecks(view: GroupView, options: ChangeOptions): readonly Check[] {
  const { lock } = view;
  const isOwn = lock === null || lock.owner === options.actor;
  return [
    check('operatorLock', isOwn || options.steal, {
      observed: lock === null ? 'nobody holds it' : `"${lock.action}" by ${lock.owner}`,
      limit: `an operation of ${options.actor}`,
      remedy: `ask ${lock?.owner ?? 'its owner'}, or use --steal`,
    }),
  ];
}
