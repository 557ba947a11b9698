/**
 * A part of `check`. If the voters' region is lost, clients and operators find the standbys only through a name server
 * in the standbys' region.
 */

import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import type { NodeHealth } from '../../../../protocol/admin/admin-report.ts';
import { type Worded, worded } from '../../../../protocol/failures/reasons.ts';
import { regionsOfNameServer } from '../../../../protocol/name-server-list.ts';
import type { Member } from '../../../../raft/membership.ts';
import { checkOf } from './check-builder.ts';

/** One check for each region that has standbys. */
export function standbyNameServerChecks(
  members: readonly Member[],
  healths: readonly NodeHealth[],
): readonly Check[] {
  const reporting = healths.filter(({ nameServers }) => nameServers !== undefined);
  const regions = members.flatMap(({ isStandby, region }) => (isStandby && region) || []);
  if (reporting.length === 0) return [];
  return [...new Set(regions)].map((region) => {
    const [verdict, observed] = verdictOn(region, members, reporting);
    return checkOf('standbyNameServer', verdict, {
      observed,
      limit: worded('needsNameServerIn', { region }),
      remedy: worded('addNameServer'),
    });
  });
}

function verdictOn(
  region: string,
  members: readonly Member[],
  healths: readonly NodeHealth[],
): readonly [Check['verdict'], Worded] {
  const all = healths.flatMap(({ nameServers }) => nameServers?.all ?? []);
  const addressesWhere = (is: (regions: readonly string[]) => boolean) => [
    ...new Set(all.filter((at) => is(regionsOfNameServer(at, members))).map((at) => at.address)),
  ];
  const there = addressesWhere((regions) => regions.includes(region));
  if (there.length === 0) {
    const addresses = addressesWhere((regions) => regions.length === 0).join(', ');
    return addresses === ''
      ? ['failed', worded('noNameServerIn', { region })]
      : ['warning', worded('nameServersUnlocated', { addresses })];
  }
  const lacking = healths.filter(
    ({ nameServers }) => !nameServers?.all.some((at) => at.isReached && there.includes(at.address)),
  );
  const values = { addresses: there.join(', '), region };
  if (lacking.length === 0) return ['ok', worded('allRegisteredAt', values)];
  const nodeIds = lacking.map(({ nodeId }) => nodeId).join(', ');
  return ['failed', worded('notRegisteredAt', { ...values, nodeIds })];
}
