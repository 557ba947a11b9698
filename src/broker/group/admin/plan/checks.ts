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
import { joined, verbatim, type Worded, worded } from '../../../../protocol/failures/reasons.ts';
import { HANDOVER_LAG_BYTES_MAX } from '../../../../raft/limits.ts';
import {
  canLead,
  type GroupView,
  isWellIn,
  type MemberView,
  memberOf,
} from '../view/group-view.ts';
import { check, commonChecks, quorumCheck, silenceOf, unmovedChecks } from './check-builder.ts';
import { type DesiredMembership, isDesiredMembership, isKnown } from './desired-membership.ts';
import {
  knownCheck,
  membershipChecks,
  QUORUM_REMEDY,
  successorCheck,
} from './membership-checks.ts';
import { arithmeticOf, canDecide } from './quorum-arithmetic.ts';
import { requireChecks } from './requirement.ts';
import { unrecordedRetentionChecks } from './settings-check.ts';
import { leaderChecks, restartSiteChecks, siteChangeChecks } from './site-checks.ts';
import { restartStandbyChecks } from './standby-checks.ts';

export function checksOf(
  change: AdminChange,
  view: GroupView,
  options: ChangeOptions,
  plan: Plan,
  operationId: string,
): readonly Check[] {
  // A lift waits for no other change, because that change may be waiting for the lift.
  if (change.kind === 'lift') return unmovedChecks(view, options, plan);
  const common = change.kind === 'unlock' ? [] : commonChecks(view, options, plan, operationId);
  if (isDesiredMembership(change)) return [...common, ...membershipChecks(change, view, options)];
  return [...common, ...otherChecks(change, view, options)];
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
      return [];
    case 'resume':
      return unrecordedRetentionChecks(view);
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
