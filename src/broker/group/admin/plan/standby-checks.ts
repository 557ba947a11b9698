/** The checks of changes that add, remove or promote standbys (docs/operations/standby.md). */

import type { AdminChange } from '../../../../protocol/admin/admin.ts';
import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import { namesOr, worded } from '../../../../protocol/failures/reasons.ts';
import { isVoter } from '../../../../raft/membership.ts';
import { SITE_NAME } from '../../../../raft/sites.ts';
import { standbysOf } from '../../../../raft/standbys.ts';
import { type GroupView, isWellIn } from '../view/group-view.ts';
import { check } from './check-builder.ts';
import type { Course } from './desired-membership.ts';

type Newcomer = Pick<Extract<AdminChange, { kind: 'add' }>, 'isStandby' | 'region' | 'zone'>;

/** Returns no checks for a node that is added without a location. */
export function locationChecks(newcomer: Newcomer, view: GroupView): readonly Check[] {
  const { isStandby, region, zone } = newcomer;
  const names = [region, zone].filter((name) => name !== undefined);
  if (names.length === 0 && !isStandby) return [];
  const isValid = names.every((name) => SITE_NAME.test(name));
  return [
    check('locationValid', isValid, {
      observed: isValid ? namesOr(names, 'noLocation') : worded('siteNameInvalid'),
      limit: worded('siteNameRule'),
      remedy: worded('chooseOtherName'),
    }),
    ...(isStandby && isValid ? [otherRegionCheck(region, view)] : []),
  ];
}

function otherRegionCheck(region: string | undefined, { membership }: GroupView): Check {
  const neighbour = membership.members.find(
    (member) => member.region === region && isVoter(membership, member.nodeId),
  );
  const seen = (region: string) =>
    neighbour
      ? worded('votesIn', { nodeId: neighbour.nodeId, region })
      : worded('noVoterIn', { region });
  return check('standbyRegion', region !== undefined && neighbour === undefined, {
    observed: region === undefined ? worded('noRegion') : seen(region),
    limit: worded('needsOtherRegion'),
    remedy: worded('nameRegion'),
  });
}

export function switchOverChecks(region: string, course: Course, view: GroupView): Check[] {
  const { membership } = view;
  const regions = [...new Set(standbysOf(membership).flatMap((member) => member.region ?? []))];
  const unplaced = membership.members
    .filter((member) => member.region === undefined && course.demoted.includes(member.nodeId))
    .map(({ nodeId }) => nodeId);
  return [
    check('standbyRegion', regions.includes(region), {
      observed:
        regions.length === 0
          ? worded('noStandby')
          : worded('standbysAreIn', { regions: regions.join(', ') }),
      limit: worded('needsStandbysIn', { region }),
      remedy: worded('addStandbys', { region }),
    }),
    check('wayBack', unplaced.length === 0, {
      subject: unplaced[0] ?? null,
      observed: worded('withoutRegion', { nodeIds: namesOr(unplaced, 'noVoter') }),
      limit: worded('needsWayBack'),
      remedy: worded('restartWithRegion'),
    }),
  ];
}

/** Without a standby, the bound on the loss would silently stop applying. */
export function lastStandbyChecks(course: Course, { membership }: GroupView): readonly Check[] {
  const countMax = membership.policy?.standbyLagMaxMessages;
  const goers = [...course.leavers, ...course.joiners];
  const standbys = standbysOf(membership);
  const staying = standbys.filter(({ nodeId }) => !goers.includes(nodeId));
  if (countMax === undefined || staying.length === standbys.length) return [];
  const leftCount = staying.length + course.demoted.length;
  return [
    check('lastStandby', leftCount > 0, {
      observed: worded('standbysAfterwards', { count: leftCount }),
      limit: worded('needsOneStandby', { countMax }),
      remedy: worded('addStandbyOrEndBound'),
    }),
  ];
}

/** These checks run before the first voter is drained: the standbys have restarted by then. */
export function restartStandbyChecks(view: GroupView): readonly Check[] {
  const { drained, membership } = view;
  const countMax = membership.policy?.standbyLagMaxMessages;
  if (countMax === undefined || drained.length > 0) return [];
  const well = standbysOf(membership)
    .map(({ nodeId }) => nodeId)
    .filter(isWellIn(view));
  return [
    check('lastStandby', well.length !== 1, {
      observed: worded('healthyStandbys', { nodeIds: namesOr(well, 'none') }),
      limit: worded('needsSecondStandby', { countMax }),
      remedy: worded('addStandbyOrEndBound'),
    }),
  ];
}
