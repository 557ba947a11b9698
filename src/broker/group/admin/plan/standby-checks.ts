/** The checks of changes that add, remove or promote standbys (docs/operations/standby.md). */
import type { AdminChange } from '../../../../protocol/admin/admin.ts';
import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import { SITES_LEVEL } from '../../../../protocol/requests/sites.ts';
import { isVoter } from '../../../../raft/membership.ts';
import { SITE_NAME, SITE_NAME_RULE } from '../../../../raft/sites.ts';
import { standbysOf } from '../../../../raft/standbys.ts';
import { type GroupView, isWellIn } from '../view/group-view.ts';
import { check } from './check-builder.ts';
import type { Course } from './desired-membership.ts';

type Newcomer = Pick<Extract<AdminChange, { kind: 'add' }>, 'isStandby' | 'region' | 'zone'>;

/** None for a node that is added without a location. */
export function locationChecks(newcomer: Newcomer, view: GroupView): readonly Check[] {
  const { isStandby, region, zone } = newcomer;
  const names = [region, zone].filter((name) => name !== undefined);
  if (names.length === 0 && !isStandby) return [];
  const isValid = names.every((name) => SITE_NAME.test(name));
  return [
    check('featureLevel', view.featureLevel >= SITES_LEVEL, {
      observed: `level ${view.featureLevel} is in force`,
      limit: `level ${SITES_LEVEL}, for a standby or a location`,
      remedy: 'upgrade all members first; see `mq-raft features`',
    }),
    check('locationValid', isValid, {
      observed: isValid ? names.join(', ') || 'no location' : 'a name is empty, too long or odd',
      limit: SITE_NAME_RULE,
      remedy: 'choose another name',
    }),
    ...(isStandby && isValid ? [otherRegionCheck(region, view)] : []),
  ];
}

function otherRegionCheck(region: string | undefined, { membership }: GroupView): Check {
  const neighbour = membership.members.find(
    (member) => member.region === region && isVoter(membership, member.nodeId),
  );
  const seen = neighbour ? `${neighbour.nodeId} votes in ${region}` : `no voter is in ${region}`;
  return check('standbyRegion', region !== undefined && neighbour === undefined, {
    observed: region === undefined ? 'no region' : seen,
    limit: 'a standby is in a region without voters',
    remedy: 'name its region with --region',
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
      observed: regions.length === 0 ? 'no standby' : `standbys are in ${regions.join(', ')}`,
      limit: `standbys in ${region}`,
      remedy: `add them: mq-raft member add ID --addr HOST:PORT --as-standby --region ${region}`,
    }),
    check('wayBack', unplaced.length === 0, {
      subject: unplaced[0] ?? null,
      observed: `${unplaced.join(', ') || 'no voter'} without a region`,
      limit: 'every voter has a region, so that the switch-over can be reversed',
      remedy: 'restart them with the setting region',
    }),
  ];
}

/** Without a standby the bound on the loss would end in silence. */
export function lastStandbyChecks(course: Course, { membership }: GroupView): readonly Check[] {
  const countMax = membership.policy?.standbyLagMaxMessages;
  const goers = [...course.leavers, ...course.joiners];
  const standbys = standbysOf(membership);
  const staying = standbys.filter(({ nodeId }) => !goers.includes(nodeId));
  if (countMax === undefined || staying.length === standbys.length) return [];
  const leftCount = staying.length + course.demoted.length;
  return [
    check('lastStandby', leftCount > 0, {
      observed: `${leftCount} standbys afterwards`,
      limit: `one, because the loss is bounded to ${countMax} messages`,
      remedy: 'add another one first, or end the bound: mq-raft site set --standby-lag-max off',
    }),
  ];
}

/** Judged before the first voter is drained: the standbys have restarted by then. */
export function restartStandbyChecks(view: GroupView): readonly Check[] {
  const { drained, membership } = view;
  const countMax = membership.policy?.standbyLagMaxMessages;
  if (countMax === undefined || drained.length > 0) return [];
  const well = standbysOf(membership)
    .map(({ nodeId }) => nodeId)
    .filter(isWellIn(view));
  return [
    check('lastStandby', well.length !== 1, {
      observed: `healthy standbys: ${well.join(', ') || 'none'}`,
      limit: `a second one while the first restarts, or sends stop after ${countMax} messages`,
      remedy: 'add another one first, or end the bound: mq-raft site set --standby-lag-max off',
    }),
  ];
}
