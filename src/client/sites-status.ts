/** What the nodes of a broker group say about its sites, put together. Needs no leader. */
import { type Survival, survivalOf } from '../protocol/admin/survival.ts';
import { contradicts, type Location, type SitesReport } from '../protocol/requests/sites.ts';
import type { GroupStatus } from './cluster-status.ts';

export interface SitesStatus extends Omit<SitesReport, 'own' | 'members'> {
  readonly members: readonly SiteMember[];
  readonly survival: Survival;
}

export type SiteMember = SitesReport['members'][number] & {
  /** The node's own settings, if they contradict the recorded location. */
  readonly claims: Location | null;
};

/** Uses the report of the node with the most advanced log. @returns null if no node knows of a location or a policy */
export function sitesStatusOf({ nodes }: GroupStatus): SitesStatus | null {
  const reports = nodes.flatMap(({ report }) => (report?.sites === undefined ? [] : [report]));
  const [best] = reports.toSorted(
    (a, b) =>
      b.term - a.term ||
      Number(b.role === 'leader') - Number(a.role === 'leader') ||
      b.lastIndex - a.lastIndex,
  );
  if (best?.sites === undefined) return null;
  const { own: _, ...sites } = best.sites;
  const members = sites.members.map((member) => {
    const own = reports.find(({ nodeId }) => nodeId === member.nodeId)?.sites?.own ?? {};
    return { ...member, claims: contradicts(member, own) ? own : null };
  });
  return { ...sites, members, survival: survivalOf(sites) };
}
