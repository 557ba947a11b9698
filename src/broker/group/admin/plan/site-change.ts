/** What `site set`, `site locate` and `site lift` make of the membership. Each is one config entry. */

import type { AdminChange } from '../../../../protocol/admin/admin.ts';
import { adminError } from '../../../../protocol/failures/errors.ts';
import { joined, verbatim, type Worded, worded } from '../../../../protocol/failures/reasons.ts';
import {
  liftPhrase,
  locationFlags,
  locationOf,
  locationPhrase,
  policyFlags,
  policyPhrase,
} from '../../../../protocol/requests/sites.ts';
import type { Membership, MembershipStep, SitePolicy } from '../../../../raft/membership.ts';
import { describesSame } from '../../../../raft/membership-change.ts';
import { problemOfPolicy, SITE_NAME, withPolicy } from '../../../../raft/sites.ts';
import type { GroupView } from '../view/group-view.ts';

export type SiteChange = Extract<AdminChange, { kind: 'setSites' | 'locate' | 'lift' }>;
type SetSites = Extract<SiteChange, { kind: 'setSites' }>;

/** The actor and time of a lifting. A plan needs neither. */
export type Signature = Omit<NonNullable<SitePolicy['lifted']>, 'rule'>;
const UNSIGNED: Signature = { actor: '', atMs: 0 };

export function isSiteChange(change: AdminChange): change is SiteChange {
  return change.kind === 'setSites' || change.kind === 'locate' || change.kind === 'lift';
}

/** @throws AdminError if a name or a list could not be stored */
export function checkSiteNames(change: SiteChange): void {
  if (change.kind === 'setSites') {
    const problem = problemOfPolicy(policyAfter(change, {}));
    if (problem !== null) throw adminError('sitePolicy', { problem: verbatim(problem) });
  }
  if (change.kind !== 'locate') return;
  const names = [change.region, change.zone].filter((name) => name !== undefined);
  if (names.length > 0 && names.every((name) => SITE_NAME.test(name))) return;
  throw adminError('siteName');
}

export function siteAction(change: SiteChange): string {
  if (change.kind === 'lift') return 'site lift';
  return change.kind === 'locate'
    ? `site locate ${change.nodeId} ${locationFlags(change)}`
    : `site set ${policyFlags(change)}`;
}

export function membershipAfter(
  change: SiteChange,
  now: Membership,
  signature = UNSIGNED,
): Membership {
  if (change.kind === 'locate') {
    const members = now.members.map((member) =>
      member.nodeId === change.nodeId ? { ...member, ...locationOf(change) } : member,
    );
    return { ...now, members };
  }
  if (change.kind === 'setSites') return withPolicy(now, policyAfter(change, now.policy ?? {}));
  const { commitsInTwo: rule, ...rest } = now.policy ?? {};
  return rule === undefined ? now : withPolicy(now, { ...rest, lifted: { rule, ...signature } });
}

/** The steps that lead to `after`, for the Raft core. */
export function siteSteps(change: SiteChange, after: Membership): readonly MembershipStep[] {
  if (change.kind !== 'locate') return [{ kind: 'setPolicy', policy: after.policy ?? {} }];
  return after.members
    .filter(({ nodeId }) => nodeId === change.nodeId)
    .map((member) => ({ kind: 'describe', member }));
}

export function siteDraft(change: SiteChange, { membership, isCommitted }: GroupView) {
  const isKnown =
    change.kind !== 'locate' || membership.members.some(({ nodeId }) => nodeId === change.nodeId);
  const isSame = describesSame(membership, membershipAfter(change, membership));
  const sentence = messageAbout(change, membership);
  return { kind: 'sites', sentence, isDone: isKnown && isSame && isCommitted } as const;
}

/** What holds once the change is made. */
export function siteOutcome(change: SiteChange, after: Membership): Worded {
  const { lifted } = after.policy ?? {};
  if (change.kind === 'locate')
    return worded('isLocatedIn', {
      nodeId: change.nodeId,
      location: placeOf(change.nodeId, after),
    });
  if (change.kind === 'lift' && lifted !== undefined) return liftPhrase(lifted);
  return worded('declared', { policy: policyPhrase(after.policy ?? {}) ?? worded('nothing') });
}

function messageAbout(change: SiteChange, now: Membership): Worded {
  const after = membershipAfter(change, now);
  const { commitsInTwo: rule, lifted } = now.policy ?? {};
  if (change.kind === 'lift') {
    const site = worded(rule ?? lifted?.rule ?? 'site');
    return worded('liftRule', { site });
  }
  if (change.kind === 'locate') {
    const [to, from] = [placeOf(change.nodeId, after), placeOf(change.nodeId, now)];
    return worded('recordLocation', { nodeId: change.nodeId, to, from });
  }
  const declared = ({ policy }: Membership) => policyPhrase(policy ?? {}) ?? worded('nothing');
  const from = joined('clauses', [
    declared(now),
    ...(lifted === undefined ? [] : [liftPhrase(lifted)]),
  ]);
  return worded('declare', { to: declared(after), from });
}

function placeOf(nodeId: string, { members }: Membership): Worded {
  return locationPhrase(members.find((member) => member.nodeId === nodeId) ?? {});
}

/** Keeps what the change does not name. Naming the rule of two sites ends a lift. */
function policyAfter(change: SetSites, now: SitePolicy): SitePolicy {
  const survives = change.survives ?? now.survives ?? 'off';
  const commitsInTwo = change.commitsInTwo ?? now.commitsInTwo ?? 'off';
  const lagMax = change.standbyLagMaxMessages ?? now.standbyLagMaxMessages ?? 0;
  const lifted = change.commitsInTwo === undefined ? now.lifted : undefined;
  return {
    ...(survives !== 'off' && { survives }),
    ...(commitsInTwo !== 'off' && { commitsInTwo }),
    leaderZones: change.leaders?.zones ?? now.leaderZones ?? [],
    ...(lagMax > 0 && { standbyLagMaxMessages: lagMax }),
    ...(lifted !== undefined && { lifted }),
  };
}
