/**
 * What the loss of one node, zone or region costs a broker group, if all other voters work.
 *
 * A set of voters can commit if it is a majority and, under the rule of two sites, spans two. The group goes on if the
 * remaining voters can commit. It can lose acknowledged messages if the lost voters could commit alone.
 */

import { majorityOf } from '../../raft/quorum.ts';
import { joined, type Worded, worded } from '../failures/reasons.ts';
import {
  FAILURE_DOMAINS,
  type FailureDomain,
  type Location,
  type SiteKind,
} from '../requests/sites.ts';

export interface Layout {
  readonly voters: readonly string[];
  readonly members: readonly (Location & { readonly nodeId: string })[];
  readonly policy?: { readonly commitsInTwo?: SiteKind | undefined } | undefined;
}

/** `needsLift`: a majority remains, in one site. `stops`: no majority remains, but every message does. */
const LOSS_COSTS = ['needsLift', 'stops', 'losesMessages'] as const;
export type LossCost = (typeof LOSS_COSTS)[number];

export interface Risk {
  readonly domain: FailureDomain;
  readonly name: string;
  readonly cost: LossCost;
}

export interface Survival {
  /** Any one domain of this kind, or of a smaller kind, can be lost at no cost. null: not even one node. */
  readonly survives: FailureDomain | null;
  /** The losses that cost something. Where a zone and a region have the same voters, the region is named. */
  readonly risks: readonly Risk[];
  /** Voters that lack a zone or a region which others have. Nothing is promised about that kind. */
  readonly unlocated: readonly string[];
}

type Voter = Layout['members'][number];

export function survivalOf({ voters: ids, members, policy }: Layout): Survival {
  const voters = ids.map((nodeId) => members.find((one) => one.nodeId === nodeId) ?? { nodeId });
  const risks = new Map<string, Risk>();
  const unlocated = new Set<string>();
  let survives: FailureDomain | null = null;
  for (const domain of FAILURE_DOMAINS) {
    const names = new Set(voters.flatMap((voter) => nameIn(domain, voter) ?? []));
    if (names.size === 0) continue;
    for (const voter of voters)
      if (nameIn(domain, voter) === undefined) unlocated.add(voter.nodeId);
    for (const name of [...names].sort()) {
      const lost = voters.filter((voter) => nameIn(domain, voter) === name);
      const cost = costOf(lost, voters, policy?.commitsInTwo);
      if (cost !== null) risks.set(lost.map(({ nodeId }) => nodeId).join(), { domain, name, cost });
    }
    if (risks.size === 0 && unlocated.size === 0) survives = domain;
  }
  return { survives, risks: [...risks.values()], unlocated: [...unlocated] };
}

/** Whether surviving `survived` includes surviving `wanted`. */
export function covers(survived: FailureDomain | null, wanted: FailureDomain | null): boolean {
  const rank = (domain: FailureDomain | null) => [null, ...FAILURE_DOMAINS].indexOf(domain);
  return rank(survived) >= rank(wanted);
}

/** The zones or regions of these members, in ascending order. */
export function sitesOf(members: readonly Location[], kind: SiteKind): readonly string[] {
  return [...new Set(members.flatMap((member) => member[kind] ?? []))].sort();
}

function nameIn(domain: FailureDomain, voter: Voter): string | undefined {
  return domain === 'node' ? voter.nodeId : voter[domain];
}

function costOf(
  lost: readonly Voter[],
  voters: readonly Voter[],
  rule: SiteKind | undefined,
): LossCost | null {
  const isMajority = (some: readonly Voter[]) => some.length >= majorityOf(voters.length);
  const canCommit = (some: readonly Voter[]) =>
    isMajority(some) && (rule === undefined || sitesOf(some, rule).length >= 2);
  const left = voters.filter((voter) => !lost.includes(voter));
  if (canCommit(left)) return null;
  if (canCommit(lost)) return 'losesMessages';
  return isMajority(left) ? 'needsLift' : 'stops';
}

const COST_PHRASES = {
  needsLift: 'lossNeedsLift',
  stops: 'lossStops',
  losesMessages: 'lossLosesMessages',
} as const;
const DOMAIN_PHRASES = { node: 'namedNode', zone: 'namedZone', region: 'namedRegion' } as const;

/** One sentence, without its full stop. */
export function survivalPhrase({ survives, risks, unlocated }: Survival): Worded {
  const clauses = LOSS_COSTS.flatMap((cost) => {
    const names = risks
      .filter((risk) => risk.cost === cost)
      .map(({ domain, name }) => worded(DOMAIN_PHRASES[domain], { name }));
    return names.length === 0
      ? []
      : worded(COST_PHRASES[cost], { lost: joined('alternatives', names) });
  });
  return joined('clauses', [
    ...(survives === null ? [] : [worded('survivesAny', { domain: worded(survives) })]),
    ...clauses,
    ...(unlocated.length === 0
      ? []
      : [worded('locationIncomplete', { nodeIds: unlocated.join(', ') })]),
  ]);
}
