/** Whether the voters keep what the group has declared about its sites: for changes, and for `check`. */

import type { NodeId } from '../../../../base/units.ts';
import type { ChangeOptions } from '../../../../protocol/admin/admin.ts';
import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import {
  covers,
  sitesOf,
  survivalOf,
  survivalPhrase,
} from '../../../../protocol/admin/survival.ts';
import {
  joined,
  namesOr,
  verbatim,
  type Worded,
  worded,
} from '../../../../protocol/failures/reasons.ts';
import {
  contradicts,
  isLocated,
  liftPhrase,
  locationFlags,
  locationOf,
  locationPhrase,
} from '../../../../protocol/requests/sites.ts';
import type { Membership } from '../../../../raft/membership.ts';
import { type GroupView, isWellIn, memberOf } from '../view/group-view.ts';
import { priorityOf } from '../view/leader-priority.ts';
import { check, checkOf, settledChecks, withRemedy } from './check-builder.ts';
import { membershipAfter, type SiteChange } from './site-change.ts';

type Allowing = Pick<ChangeOptions, 'allow'>;

/** Checks a change of voters. A new voter counts as live, and one that has not joined yet is checked once it has. */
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
  const remedy = worded('checkedOnceLocated', { nodeIds: unplaced.join(', ') });
  return checks.map((one) =>
    one.verdict === 'ok' ? one : withRemedy({ ...one, verdict: 'warning' }, remedy),
  );
}

/** Checks `site set` and `site locate`. */
export function siteChangeChecks(
  change: Exclude<SiteChange, { kind: 'lift' }>,
  view: GroupView,
  options: Allowing,
): readonly Check[] {
  const after = membershipAfter(change, view.membership);
  return [
    ...settledChecks(view, false),
    ...survivalChecks(after, view.membership, options),
    ...ruleChecks(after, isWellIn(view)),
    ...(change.kind === 'setSites' ? namedChecks(change, after) : []),
  ];
}

/** The site checks of `check`. @returns nothing if the group knows nothing of sites */
export function siteHealthChecks(view: GroupView, stall: Worded | null): readonly Check[] {
  const { membership } = view;
  const { members, policy } = membership;
  if (policy === undefined && !members.some(isLocated)) return [];
  const survival = survivalOf(membership);
  const declared = policy?.survives ?? null;
  return [
    check('survives', covers(survival.survives, declared), {
      observed: survivalPhrase(survival),
      limit:
        declared === null
          ? worded('nothingDeclared')
          : worded('needsSurvival', { domain: worded(declared) }),
      remedy: worded('moveVotersOrDeclareLess'),
    }),
    ...(stall === null ? ruleChecks(membership, isWellIn(view)) : [stallCheck(stall)]),
    ...liftChecks(membership),
    ...locationChecks(view),
    ...leaderChecks(view.self, membership),
  ];
}

export function stallCheck(stall: Worded): Check {
  return check('twoSites', false, {
    observed: stall,
    limit: worded('needsTwoSitesAnswering'),
    remedy: worded('bringSiteBack'),
  });
}

/** Under the rule of two sites, a voter that is alone in its site cannot restart without a pause. */
export function restartSiteChecks(view: GroupView): readonly Check[] {
  const isWell = isWellIn(view);
  const without = view.membership.voters.flatMap((down) =>
    ruleChecks(view.membership, (id) => id !== down && isWell(id)),
  );
  const remedy = worded('addVoterOrLift');
  const failed = without.find(({ verdict }) => verdict === 'failed');
  return failed === undefined ? without.slice(0, 1) : [withRemedy(failed, remedy)];
}

/** These checks only warn: the leader may have reasons to be elsewhere, and moves back by itself. */
export function leaderChecks(leader: NodeId, membership: Membership): readonly Check[] {
  const { leaderZones } = membership.policy ?? {};
  if (leaderZones === undefined) return [];
  const better = membership.voters.filter(
    (id) => priorityOf(membership, id) > priorityOf(membership, leader),
  );
  return [
    checkOf('leaderZones', better.length === 0 ? 'ok' : 'warning', {
      observed: worded(better.length > 1 ? 'arePreferred' : 'isPreferred', {
        better: namesOr(better, 'noVoter'),
        leader,
      }),
      limit: worded('needsLeaderIn', { zones: joined('ranking', leaderZones.map(verbatim)) }),
      remedy: worded('leadershipMovesBack'),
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
      observed: worded('afterwards', { survival: survivalPhrase(survival) }),
      limit: worded('needsSurvivalAfterwards', { domain: worded(declared) }),
      remedy: worded('placeVotersDifferently'),
    }),
  ];
}

/** These checks cannot be waived: the group would commit nothing, or count a voter whose site is unknown. */
function ruleChecks(
  { members, policy, voters: ids }: Membership,
  isLive: (nodeId: NodeId) => boolean,
): readonly Check[] {
  const rule = policy?.commitsInTwo;
  if (rule === undefined) return [];
  const site = worded(rule);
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
          ? worded('siteUnrecorded', { site, nodeIds: unlocated.join(', ') })
          : worded('healthyVotersIn', {
              sites: live.length === 0 ? worded('noSite', { site }) : verbatim(live.join(', ')),
            }),
      limit: worded('needsTwoHealthySites', { site }),
      remedy:
        unlocated.length > 0
          ? verbatim(`mq-raft site locate ${unlocated[0]} --${rule} NAME`)
          : worded('addVoterElsewhere', { site }),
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
    observed:
      unknown.length === 0
        ? worded('zonesHaveMembers')
        : worded('zonesWithoutMember', { zones: unknown.join(', ') }),
    limit: worded('needsZonesOfMembers', { zones: namesOr(zones, 'noneRecorded') }),
    remedy: worded('seeSites'),
  });
  const standbyCount = members.filter(({ isStandby }) => isStandby === true).length;
  const ofStandby = check('nodeKnown', standbyCount > 0, {
    observed: worded('standbyCount', { count: standbyCount }),
    limit: worded('needsStandby'),
    remedy: worded('addStandbyFirst'),
  });
  return [...(leaders ? [ofZones] : []), ...(standbyLagMaxMessages > 0 ? [ofStandby] : [])];
}

function liftChecks({ policy }: Membership): readonly Check[] {
  if (policy?.lifted === undefined) return [];
  const { rule } = policy.lifted;
  return [
    checkOf('twoSites', 'warning', {
      observed: liftPhrase(policy.lifted),
      limit: worded('needsWritesInTwo', { site: worded(rule) }),
      remedy: worded('setRuleAgain', { rule }),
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
      observed: worded('settingsSay', { location: locationPhrase(claims) }),
      limit: worded('needsRecordedLocation', { location: locationPhrase(member) }),
      remedy: worded('correctLocation', { nodeId, flags: locationFlags(claims) }),
    });
  });
}
