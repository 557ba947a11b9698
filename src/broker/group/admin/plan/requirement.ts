/**
 * The security settings that the group requires of every node: the step and the checks of a change, and the report of
 * `check`.
 */

import type { AdminChange } from '../../../../protocol/admin/admin.ts';
import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import type { NodeHealth } from '../../../../protocol/admin/admin-report.ts';
import { joined, verbatim, type Worded, worded } from '../../../../protocol/failures/reasons.ts';
import {
  ASPECTS,
  inForce,
  isStricter,
  NOTHING_REQUIRED,
  type Requirement,
  SETTING_OF,
  type Security,
  type SecurityReport,
  securityText,
  shortfallOf,
} from '../../../../protocol/requests/security.ts';
import { type GroupView, isWell, type MemberView } from '../view/group-view.ts';
import { check, checkOf, perNode, silenceOf } from './check-builder.ts';

export type RequireChange = Extract<AdminChange, { kind: 'require' }>;

/**
 * Keeps what the change does not name. The version exceeds every version that members know, even from before a
 * recovery.
 */
export function requirementAfter(change: RequireChange, view: GroupView): Requirement {
  const now = view.required ?? NOTHING_REQUIRED;
  const known = [view.required, ...view.members.map(({ health }) => health?.security?.required)];
  return {
    accessMode: change.accessMode ?? now.accessMode,
    tlsMode: change.tlsMode ?? now.tlsMode,
    tlsClientAuth: change.tlsClientAuth ?? now.tlsClientAuth,
    version: 1 + Math.max(...known.map((each) => each?.version ?? 0)),
  };
}

export function requireStep(change: RequireChange, view: GroupView) {
  const after = securityText(requirementAfter(change, view));
  const before = view.required === null ? worded('nothing') : verbatim(securityText(view.required));
  const isDone =
    after === before.message && !view.members.some((member) => knowsNewer(member, view));
  const sentence = worded('requireSecurity', { after, before });
  return { kind: 'require', sentence, isDone } as const;
}

function knowsNewer({ health }: MemberView, { required }: GroupView): boolean {
  return (health?.security?.required?.version ?? 0) > (required?.version ?? 0);
}

export function requireChecks(change: RequireChange, view: GroupView): readonly Check[] {
  const [before, after] = [view.required ?? NOTHING_REQUIRED, requirementAfter(change, view)];
  const lowered = ASPECTS.filter((aspect) => isStricter(aspect, before, after));
  const checks = [
    check('notLowered', lowered.length === 0 || change.mayLower, {
      observed:
        lowered.length === 0
          ? worded('nothingLowered')
          : joined(
              'items',
              lowered.map((each) =>
                worded('requirementFalls', {
                  setting: SETTING_OF[each],
                  before: before[each],
                  after: after[each],
                }),
              ),
            ),
      limit: worded('needsExplicitLowering'),
      remedy: worded('giveLower'),
    }),
  ];
  if (!ASPECTS.some((aspect) => isStricter(aspect, after, before))) return checks;
  // A learner that has not joined yet is checked when it joins.
  const members = view.members.filter((one) => one.isSelf || one.isMet || one.storeUuid !== null);
  const leader = members.find(({ isSelf }) => isSelf)?.health?.security;
  const isNewlyEnforced =
    after.accessMode === 'enforce' && (leader && inForce(leader).accessMode) !== 'enforce';
  return [
    ...checks,
    ...members.map((member) => {
      const obstacle = obstacleOf(member, after, leader, view);
      return check('canComply', obstacle === null, {
        subject: member.nodeId,
        observed: perNode([member], () => obstacle ?? worded('canComply')),
        limit: worded('needsKeyAndCertificates'),
        remedy: worded('restartWithCredentials'),
      });
    }),
    ...(isNewlyEnforced ? [superUserCheck(view)] : []),
  ];
}

/** A member that is down or far behind would serve by the old requirement until it has caught up. */
function obstacleOf(
  member: MemberView,
  wanted: Security,
  leader: SecurityReport | undefined,
  { retired, members }: GroupView,
): Worded | null {
  if (member.health === null) return worded('noAnswerWith', { why: silenceOf(member) });
  const { security } = member.health;
  if (security === undefined) return worded('programTooOld');
  const shortfall = shortfallOf(security, wanted);
  if (shortfall !== null) return verbatim(shortfall);
  if (wanted.accessMode !== 'off' && leader?.keyId !== '' && security.keyId !== leader?.keyId)
    return worded('hasOtherClusterKey');
  const isGone = (address: string): boolean =>
    retired.some(({ raftAddress }) => raftAddress === address) &&
    !members.some(({ raftAddress }) => raftAddress === address);
  const plainTo = security.plainTo.filter((address) => !isGone(address));
  const needsTls = wanted.tlsMode === 'required' || wanted.tlsClientAuth === 'nodes';
  if (needsTls && security.certificate?.problem !== undefined)
    return verbatim(security.certificate.problem);
  if (needsTls && plainTo.length > 0) return worded('tlsFails', { addresses: plainTo.join(', ') });
  return isWell(member) ? null : worded('notCaughtUp');
}

function superUserCheck({ hasSuperUser }: GroupView): Check {
  return check('superUser', hasSuperUser, {
    observed: hasSuperUser ? worded('superUserEnabled') : worded('noSuperUser'),
    limit: worded('needsAdministrator'),
    remedy: worded('addSuperUser'),
  });
}

/** Runs in `check`, with or without a requirement. Nodes that do not report their security settings are left out. */
export function sameSecurityCheck(healths: readonly NodeHealth[]): Check {
  const nodesBySettings = new Map<string, { said: Worded; ids: NodeHealth['nodeId'][] }>();
  for (const { nodeId, security } of healths) {
    if (security === undefined) continue;
    const key =
      security.keyId === ''
        ? worded('withoutClusterKey')
        : worded('clusterKey', { keyId: security.keyId });
    const certificate = security.hasCertificate ? verbatim('tls-cert') : worded('noCertificate');
    const said = joined('items', [verbatim(securityText(security.settings)), certificate, key]);
    const ids = nodesBySettings.get(said.message)?.ids ?? [];
    nodesBySettings.set(said.message, { said, ids: [...ids, nodeId] });
  }
  const kinds = [...nodesBySettings.values()].sort((a, b) => a.ids.length - b.ids.length);
  const lines = kinds.map(({ said, ids }) =>
    worded('labelled', { label: ids.join(', '), detail: said }),
  );
  return checkOf('sameSecurity', kinds.length > 1 ? 'warning' : 'ok', {
    subject: kinds.length > 1 ? (kinds[0]?.ids[0] ?? null) : null,
    observed: lines.length === 0 ? worded('notKnown') : joined('clauses', lines),
    limit: worded('needsSameSecurity'),
    remedy: worded('alignSecurity'),
  });
}
