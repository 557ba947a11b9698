/** How many nodes a group may lose now. */
import type { SiteKind } from '../protocol/requests/sites.ts';

/** The part of a `MembersReport` that decides who can commit. */
export interface Quorums {
  readonly voters: readonly string[];
  readonly outgoing: readonly string[];
  readonly commitsInTwo?: SiteKind | undefined;
  readonly members: readonly {
    readonly nodeId: string;
    readonly isLive: boolean | null;
    readonly zone?: string | null | undefined;
    readonly region?: string | undefined;
  }[];
}

/**
 * The margin of the weakest deciding set; negative if it cannot commit. null: the answering node does not know which
 * members are live.
 */
export function failuresSurvived(report: Quorums): number | null {
  const { members } = report;
  if (members.some(({ isLive }) => isLive === null)) return null;
  const isLive = (id: string): boolean =>
    members.some((member) => member.nodeId === id && member.isLive === true);
  const margins = decidingSets(report).map(
    (set) => set.filter(isLive).length - majority(set.length),
  );
  const { commitsInTwo: rule } = report;
  if (rule === undefined) return Math.min(...margins);
  // Writes stop when all live voters are in one site.
  const outsideLargest = decidingSets(report).map((set) => {
    const live = members.filter((one) => set.includes(one.nodeId) && one.isLive && one[rule]);
    const sizes = live.map((one) => live.filter((other) => other[rule] === one[rule]).length);
    return live.length - Math.max(0, ...sizes) - 1;
  });
  return Math.min(...margins, ...outsideLargest);
}

export function decidingSets({ voters, outgoing }: Quorums): readonly (readonly string[])[] {
  return [voters, ...(outgoing.length > 0 ? [outgoing] : [])];
}

export function majority(count: number): number {
  return Math.floor(count / 2) + 1;
}
