/** How many nodes a group may lose now. */
import type { MembersReport } from '../protocol/admin/admin-report.ts';

/**
 * The margin of the weakest deciding set; negative if it has no majority. null: the answering node does not know which
 * members are live.
 */
export function failuresSurvived(report: MembersReport): number | null {
  const { members } = report;
  if (members.some(({ isLive }) => isLive === null)) return null;
  const isLive = (id: string): boolean =>
    members.some((member) => member.nodeId === id && member.isLive === true);
  const margins = decidingSets(report).map(
    (set) => set.filter(isLive).length - majority(set.length),
  );
  return Math.min(...margins);
}

export function decidingSets({ voters, outgoing }: MembersReport): readonly (readonly string[])[] {
  return [voters, ...(outgoing.length > 0 ? [outgoing] : [])];
}

export function majority(count: number): number {
  return Math.floor(count / 2) + 1;
}
