/** Filtering and paging of the page's lists, and asking each broker group for its part. */
import { partsOf } from '../../../../client/every-group.ts';
import { silentGroup } from '../../../../protocol/failure-reason.ts';
import { API_LIMITS } from '../limits.ts';
import type { ClusterSource, SilentGroup } from './page-sources.ts';

export function fits(name: string, find: string): boolean {
  return name.toLowerCase().includes(find.trim().toLowerCase());
}

export function pageOf<Row>(rows: readonly Row[], asked: string | undefined) {
  const wanted = Math.trunc(Number(asked ?? 0));
  const from = wanted > 0 && wanted < rows.length ? wanted : 0;
  return { rows: rows.slice(from, from + API_LIMITS.rowsMax), count: rows.length, from };
}

export function sumOf<Row>(rows: readonly Row[], of: (row: Row) => number): number {
  return rows.reduce((total, row) => total + of(row), 0);
}

/** Names each broker group once. */
export function allSilent(...lists: readonly (readonly SilentGroup[])[]): readonly SilentGroup[] {
  return [...new Map(lists.flat().map((each) => [each.group, each])).values()];
}

/** @throws BrokerError when no broker group answers */
export async function askEach<Part>(
  { groups }: ClusterSource,
  ask: (brokerGroup: string) => Promise<Part>,
): Promise<{ readonly parts: readonly Part[]; readonly silent: readonly SilentGroup[] }> {
  const silent: SilentGroup[] = [];
  const parts = await partsOf(groups, ask, (group, error) =>
    silent.push(silentGroup(group, error)),
  );
  return { parts, silent };
}
