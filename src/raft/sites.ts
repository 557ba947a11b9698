/**
 * What a membership says about sites, and the arithmetic of the two-site rule (ADR-26).
 *
 * Under the rule, each deciding set must hold an entry in two sites, besides holding it by a majority. A voter
 * without a location belongs to no site. Zone names are global: one name in two regions is one zone.
 */
import { LogIndex, type NodeId } from '../base/units.ts';
import { INCARNATION_MAX } from './incarnation.ts';
import {
  MEMBER_COUNT_MAX,
  type Member,
  type Membership,
  type SiteKind,
  type SitePolicy,
  type StatedLoss,
} from './membership.ts';

/** A region, a zone, or the id of an incarnation. */
export const SITE_NAME = /^[A-Za-z0-9_-]{1,64}$/;
const LIFT_ACTOR_LENGTH_MAX = 128;
export const LOSS_MESSAGE_LENGTH_MAX = 400;

export const SITE_NAME_RULE = '1 to 64 letters, digits, "_" or "-"';

/** Whether a program that knows nothing of sites would misread the membership. It then takes feature level 3. */
export function usesSites({ members, outgoing, learners, ...rest }: Membership): boolean {
  const isDemoting = learners.some((id) => outgoing.includes(id));
  return (rest.policy ?? rest.incarnation) !== undefined || members.some(isSited) || isDemoting;
}

/** The highest index that two sites of every set have reached; null: the membership has no such rule. */
export function twoSiteIndex(
  membership: Membership,
  reachedOf: (id: NodeId) => LogIndex,
): LogIndex | null {
  const kind = membership.policy?.commitsInTwo;
  if (kind === undefined) return null;
  const ofSet = (set: readonly NodeId[]): number => {
    const reached = new Map<string, number>();
    for (const { nodeId, [kind]: site } of membership.members) {
      if (site === undefined || !set.includes(nodeId)) continue;
      reached.set(site, Math.max(reached.get(site) ?? 0, reachedOf(nodeId)));
    }
    return [...reached.values()].sort((a, b) => b - a)[1] ?? 0;
  };
  const sets = [membership.voters, membership.outgoing].filter((set) => set.length > 0);
  return LogIndex(Math.min(...sets.map(ofSet)));
}

/** Whether the voters that `has` accepts satisfy the two-site rule; true if there is none. */
export function holdsTwoSites(membership: Membership, has: (id: NodeId) => boolean): boolean {
  return twoSiteIndex(membership, (id) => LogIndex(has(id) ? 1 : 0)) !== 0;
}

/** Whether `next` lifts the two-site rule, or asks for two zones where `current` asks for two regions. */
export function weakensRule(current?: SitePolicy, next?: SitePolicy): boolean {
  const strengthOf = (kind?: SiteKind) => [undefined, 'zone', 'region'].indexOf(kind);
  return strengthOf(next?.commitsInTwo) < strengthOf(current?.commitsInTwo);
}

/** Normalizes the policy: fields without effect are left out, and so is an empty policy. */
export function withPolicy(membership: Membership, asked: SitePolicy): Membership {
  const { policy: _, ...rest } = membership;
  const { survives, commitsInTwo, leaderZones = [], standbyLagMaxMessages, lifted } = asked;
  const policy: SitePolicy = {
    ...(survives !== undefined && { survives }),
    ...(commitsInTwo !== undefined && { commitsInTwo }),
    ...(leaderZones.length > 0 && { leaderZones }),
    ...(standbyLagMaxMessages !== undefined && { standbyLagMaxMessages }),
    ...(lifted !== undefined && {
      lifted: { rule: lifted.rule, actor: lifted.actor, atMs: lifted.atMs },
    }),
  };
  return Object.keys(policy).length === 0 ? rest : { ...rest, policy };
}

/**
 * Keeps only the aims of a policy, for a group that is restored or recovered with other members. The aims, which `check`
 * reports, are what it must survive and where it leads. The other rules would stop its writes until it has a second site.
 */
export function withAims(membership: Membership, before: SitePolicy = {}): Membership {
  const { commitsInTwo: _, standbyLagMaxMessages: __, lifted: ___, ...aims } = before;
  return withPolicy(membership, aims);
}

export function saysSameOfSites(a: Membership, b: Membership): boolean {
  const textOf = ({ policy = {}, incarnation }: Membership): string =>
    JSON.stringify([
      [policy.survives, policy.commitsInTwo, policy.leaderZones, policy.standbyLagMaxMessages],
      [policy.lifted?.rule, policy.lifted?.actor, policy.lifted?.atMs],
      [incarnation?.number, incarnation?.id, incarnation?.forkIndex],
    ]);
  return textOf(a) === textOf(b);
}

export function problemOfLocation({ region, zone }: Member): string | null {
  return problemOfName('region', region) ?? problemOfName('zone', zone);
}

export function problemOfPolicy(policy: SitePolicy): string | null {
  const { leaderZones = [], standbyLagMaxMessages = 1, lifted } = policy;
  if (leaderZones.length > MEMBER_COUNT_MAX) {
    return `it names ${leaderZones.length} leader zones, at most ${MEMBER_COUNT_MAX}`;
  }
  if (new Set(leaderZones).size < leaderZones.length) return 'a leader zone is named twice';
  if (!isWhole(standbyLagMaxMessages, 1)) return 'the lag of the standby is not a positive number';
  if (lifted !== undefined) {
    if (policy.commitsInTwo !== undefined) return 'the two-site rule is both set and lifted';
    if (!isWhole(lifted.atMs, 0)) return 'the time of the lifting is not a time';
    if (!isText(lifted.actor, LIFT_ACTOR_LENGTH_MAX)) {
      return `who lifted the rule is not a text of at most ${LIFT_ACTOR_LENGTH_MAX} characters`;
    }
  }
  return leaderZones.map((zone) => problemOfName('zone', zone)).find((it) => it !== null) ?? null;
}

/** Describes the problem if the voters cannot satisfy the two-site rule. Such a group could never commit. */
export function problemOfRule(membership: Membership): string | null {
  if (holdsTwoSites(membership, () => true)) return null;
  const kind = membership.policy?.commitsInTwo;
  return `entries must commit in two ${kind}s, which requires voters in two ${kind}s before and after a change`;
}

export function problemOfSites(membership: Membership): string | null {
  const { members, learners, policy, incarnation } = membership;
  const voting = members.find(({ nodeId, isStandby }) => isStandby && !learners.includes(nodeId));
  if (voting !== undefined) return `${voting.nodeId} is a standby and a voter`;
  if (policy !== undefined) {
    const isEmpty = withPolicy(membership, policy).policy === undefined;
    if (isEmpty || policy.leaderZones?.length === 0) return 'its policy has an empty part';
    const problem = problemOfPolicy(policy) ?? problemOfRule(membership);
    if (problem !== null) return problem;
  }
  if (incarnation === undefined) return null;
  const { number, id, loss } = incarnation;
  if (loss !== undefined && !isLoss(loss)) return 'its stated loss is not a count and a sentence';
  if (isWhole(number, 1) && number <= INCARNATION_MAX) return problemOfName('incarnation id', id);
  return `incarnation ${number} is not between 1 and ${INCARNATION_MAX}`;
}

function isLoss({ messagesMax = 0, sentence }: StatedLoss): boolean {
  return isWhole(messagesMax, 0) && sentence !== '' && isText(sentence, LOSS_MESSAGE_LENGTH_MAX);
}

/** A lone surrogate would be read back as another text. */
function isText(text: string, lengthMax: number): boolean {
  return text.length <= lengthMax && !/\p{Surrogate}/u.test(text);
}

function isSited({ region, zone, isStandby }: Member): boolean {
  return (region ?? zone ?? isStandby) !== undefined;
}

function problemOfName(what: string, name: string | undefined): string | null {
  return name === undefined || SITE_NAME.test(name) ? null : `the ${what} is not ${SITE_NAME_RULE}`;
}

function isWhole(value: number, min: number): boolean {
  return Number.isSafeInteger(value) && value >= min;
}
