/** A replacement inherits the location of the replaced member, unless it has its own. */
import { type Location, locationOf } from '../../../../protocol/requests/sites.ts';
import type { Membership } from '../../../../raft/membership.ts';

export function inheritedLocation(
  { members }: Membership,
  oldNodeId: string,
  own: Location,
): Location {
  const old = locationOf(members.find(({ nodeId }) => nodeId === oldNodeId) ?? {});
  // A zone lies in one region.
  const neighbour = members.find(({ zone }) => zone !== undefined && zone === own.zone);
  const region = own.region ?? neighbour?.region ?? old.region;
  return locationOf({ region, zone: own.zone ?? (region === old.region ? old.zone : undefined) });
}
