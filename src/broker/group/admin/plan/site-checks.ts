/** Whether the voters keep what the group has declared about its sites: for changes, and for `check`. */
import type { NodeId } from '../../../../base/units.ts';
import type { ChangeOptions } from '../../../../protocol/admin/admin.ts';
import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import { covers, sitesOf, survivalOf, survivalText } from '../../../../protocol/admin/survival.ts';
import {
  contradicts,
  isLocated,
  liftText,
  locationFlags,
  locationOf,
  locationText,
  SITES_LEVEL,
} from '../../../../protocol/requests/sites.ts';
import type { Membership } from '../../../../raft/membership.ts';
import { type GroupView, isWellIn, memberOf } from '../view/group-view.ts';
import { priorityOf } from '../view/leader-priority.ts';
import { check, checkOf, settledChecks } from './check-builder.ts';
import { membershipAfter, type SiteChange } from './site-change.ts';

type Allowing = Pick<ChangeOptions, 'allow'>;

/** For a change of voters. A new voter counts as live, and one that has not joined yet is judged when it has. */
export function siteChecks(
  votersAfter: readonly NodeId[],
  view: GroupView,
  options: Allowing,
): readonly Check[] {
  const { membership } = view;
  const isWell = isWellIn(view);
  const isNew = (id: NodeId) => !membership.voters.includes(id);
  const after = { ...membership, voters: votersAfter };
  const checks = [
    ...survivalChecks(after, membership, options),
    ...ruleChecks(after, (id) => isNew(id) || isWell(id)),
  ];
  const unplaced = votersAfter.filter((id) => {
    const member = membership.members.find(({ nodeId }) => nodeId === id);
    const hasJoined = (member?.storeUuid ?? null) !== null || memberOf(view, id)?.isMet === true;
    return isNew(id) && !hasJoined && !isLocated(member ?? {});
  });
  if (unplaced.length === 0) return checks;
  const remedy = `this is checked again when the location of ${unplaced.join(', ')} is known`;
  return checks.map((one) => (one.verdict === 'ok' ? one : { ...one, verdict: 'warning', remedy }));
}

/** For `site set` and `site locate`. */
export function siteChangeChecks(
  change: Exclude<SiteChange, { kind: 'lift' }>,
  view: GroupView,
  options: Allowing,
): readonly Check[] {
  const after = membershipAfter(change, view.membership);
  return [
    check('featureLevel', view.featureLevel >= SITES_LEVEL, {
      observed: `level ${view.featureLevel} is in force`,
      limit: `level ${SITES_LEVEL}`,
      remedy: 'finish the upgrade: see `mq-raft features`',
    }),
    ...settledChecks(view, false),
    ...survivalChecks(after, view.membership, options),
    ...ruleChecks(after, isWellIn(view)),
    ...(change.kind === 'setSites' ? namedChecks(change, after) : []),
  ];
}

/** For `check`. @returns nothing if the group knows nothing of sites */
export function siteHealthChecks(view: GroupView, stall: string | null): readonly Check[] {
  const { membership } = view;
  const { members, policy } = membership;
  if (policy === undefined && !members.some(isLocated)) return [];
  const survival = survivalOf(membership);
  const declared = policy?.survives ?? null;
  return [
    check('survives', covers(survival.survives, declared), {
      observed: survivalText(survival),
      limit:
        declared === null ? 'nothing is declared' : `survives any one ${declared}, as declared`,
      remedy: 'move voters with `mq-raft replace`, or declare less with `mq-raft site set`',
    }),
    ...(stall === null ? ruleChecks(membership, isWellIn(view)) : [stallCheck(stall)]),
    ...liftChecks(membership),
    ...locationChecks(view),
    ...leaderChecks(view.self, membership),
  ];
}

export function stallCheck(stall: string): Check {
  return check('twoSites', false, {
    observed: stall,
    limit: 'voters in two sites answer',
    remedy: 'bring the other site back, or run `mq-raft site lift`',
  });
}

/** Under the rule of two sites, a voter that is alone in its site cannot restart without a pause. */
export function restartSiteChecks(view: GroupView): readonly Check[] {
  const isWell = isWellIn(view);
  const without = view.membership.voters.flatMap((down) =>
    ruleChecks(view.membership, (id) => id !== down && isWell(id)),
  );
  const remedy = 'add a voter to the smaller site, or run `mq-raft site lift` for the restart';
  const failed = without.find(({ verdict }) => verdict === 'failed');
  return failed === undefined ? without.slice(0, 1) : [{ ...failed, remedy }];
}

/** Only a warning: the leader may have reasons to be elsewhere, and moves back by itself. */
export function leaderChecks(leader: NodeId, membership: Membership): readonly Check[] {
  const { leaderZones } = membership.policy ?? {};
  if (leaderZones === undefined) return [];
  const better = membership.voters.filter(
    (id) => priorityOf(membership, id) > priorityOf(membership, leader),
  );
  return [
    checkOf('leaderZones', better.length === 0 ? 'ok' : 'warning', {
      observed: `${better.join(', ') || 'no voter'} ${better.length > 1 ? 'are' : 'is'} preferred to ${leader}`,
      limit: `a leader in ${leaderZones.join(', then ')}`,
      remedy: 'leadership moves there by itself once such a voter is healthy and not drained',
    }),
  ];
}

/** A change may leave an unmet declaration unmet, if it makes nothing worse. */
function survivalChecks(after: Membership, now: Membership, { allow }: Allowing): readonly Check[] {
  const declared = after.policy?.survives;
  if (declared === undefined) return [];
  const survival = survivalOf(after);
  const isNoWorse =
    covers(now.policy?.survives ?? null, declared) &&
    covers(survival.survives, survivalOf(now).survives);
  const isAccepted = isNoWorse || allow.includes('lessSurvival');
  const verdict = covers(survival.survives, declared) ? 'ok' : isAccepted ? 'warning' : 'failed';
  return [
    checkOf('survives', verdict, {
      observed: `afterwards: ${survivalText(survival)}`,
      limit: `survives the loss of any one ${declared}, as declared`,
      remedy: 'place the voters differently, or accept it with --allow lessSurvival',
    }),
  ];
}

/** Cannot be waived: the group would commit nothing, or count a voter whose site nobody knows. */
function ruleChecks(
  { members, policy, voters: ids }: Membership,
  isLive: (nodeId: NodeId) => boolean,
): readonly Check[] {
  const rule = policy?.commitsInTwo;
  if (rule === undefined) return [];
  const located = members.filter((one) => ids.includes(one.nodeId) && one[rule] !== undefined);
  const unlocated = ids.filter((id) => !located.some(({ nodeId }) => nodeId === id));
  const live = sitesOf(
    located.filter(({ nodeId }) => isLive(nodeId)),
    rule,
  );
  return [
    check('twoSites', unlocated.length === 0 && live.length >= 2, {
      observed:
        unlocated.length > 0
          ? `no ${rule} is recorded for ${unlocated.join(', ')}`
          : `healthy voters are in ${live.join(', ') || `no ${rule}`}`,
      limit: `every voter has a ${rule}, and two ${rule}s have healthy voters`,
      remedy:
        unlocated.length > 0
          ? `mq-raft site locate ${unlocated[0]} --${rule} NAME`
          : `bring back or add a voter in another ${rule} first`,
    }),
  ];
}

/** What a policy names must exist, so that a typing error is not stored. */
function namedChecks(
  { leaders, standbyLagMaxMessages = 0 }: Extract<SiteChange, { kind: 'setSites' }>,
  { members }: Membership,
): readonly Check[] {
  const zones = sitesOf(members, 'zone');
  const unknown = leaders?.zones.filter((zone) => !zones.includes(zone)) ?? [];
  const ofZones = check('leaderZones', unknown.length === 0, {
    observed: unknown.length === 0 ? 'each has a member' : `no member is in ${unknown.join(', ')}`,
    limit: `zones of members: ${zones.join(', ') || 'none is recorded'}`,
    remedy: 'see `mq-raft site show` for the names',
  });
  const standbyCount = members.filter(({ isStandby }) => isStandby === true).length;
  const ofStandby = check('nodeKnown', standbyCount > 0, {
    observed: `${standbyCount} standby members`,
    limit: 'a standby member, or every send would be refused',
    remedy: 'add one first: `mq-raft member add --as-standby`',
  });
  return [...(leaders ? [ofZones] : []), ...(standbyLagMaxMessages > 0 ? [ofStandby] : [])];
}

function liftChecks({ policy }: Membership): readonly Check[] {
  if (policy?.lifted === undefined) return [];
  const { rule } = policy.lifted;
  return [
    checkOf('twoSites', 'warning', {
      observed: liftText(policy.lifted),
      limit: `every write is stored in two ${rule}s`,
      remedy: `when both are back: mq-raft site set --commit-in-two ${rule}`,
    }),
  ];
}

function locationChecks(view: GroupView): readonly Check[] {
  return view.membership.members.flatMap((member) => {
    const { nodeId } = member;
    const claims = locationOf(memberOf(view, nodeId)?.health ?? {});
    if (!contradicts(member, claims)) return [];
    return checkOf('sameLocation', 'warning', {
      subject: nodeId,
      observed: `its settings say ${locationText(claims)}`,
      limit: `${locationText(member)}, as recorded`,
      remedy: `correct its settings, or: mq-raft site locate ${nodeId} ${locationFlags(claims)}`,
    });
  });
}
