/**
 * Completes the list of broker groups from the brokers' rosters, so that a command knows which groups it lacks even
 * when none of their nodes is registered. Pure.
 */
import { clusterNameOf } from '../base/cluster-name.ts';
import { Term } from '../base/units.ts';
import type { GroupRoute } from '../protocol/nodes/name-server.ts';
import type { GroupRegistrations } from './route-table.ts';

export function withRosters(said: readonly GroupRegistrations[]): readonly GroupRoute[] {
  const routes = new Map(said.map(({ route }) => [route.group, route]));
  for (const { route: teller, registrations } of said) {
    const newest = registrations.find((each) => each.topicsVersion === teller.topicsVersion);
    const cluster = clusterNameOf(teller.cluster);
    for (const { group, isRetired } of newest?.roster?.groups ?? []) {
      const route = routes.get(group) ?? absent(cluster, group);
      // A retirement is final, so one witness is enough.
      const isOver = isRetired && clusterNameOf(route.cluster) === cluster;
      routes.set(group, isOver && !route.isRetired ? { ...route, isRetired } : route);
    }
  }
  return [...routes.values()];
}

function absent(cluster: string, group: string): GroupRoute {
  return { cluster, group, master: null, claimTerm: Term(0), topicsVersion: 0, nodes: [] };
}
