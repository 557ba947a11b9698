/** The sites of a broker group as text and as JSON, for `status` and `site show`. */

import type { SitesStatus } from '../../client/sites-status.ts';
import { covers, survivalPhrase } from '../../protocol/admin/survival.ts';
import {
  isLocated,
  liftPhrase,
  locationFlags,
  locationPhrase,
  policyPhrase,
} from '../../protocol/requests/sites.ts';
import { labelled } from './log-words.ts';
import { type Paint, printable } from './text.ts';

const LABEL_AT = 12;

export function sitesLines(
  sites: SitesStatus,
  group: string,
  columns: number,
  paint: Paint,
): readonly string[] {
  const lines = (label: string, text: string) =>
    labelled(`  ${label}`, printable(text), LABEL_AT, columns);
  const declared = policyPhrase(sites.policy)?.message ?? '';
  return [
    ...lines(
      'sites',
      sites.members.some(isLocated)
        ? survivalPhrase(sites.survival).message
        : 'no location is recorded yet',
    ),
    ...(declared === '' ? [] : lines('declared', declared)),
    ...siteErrorsOf(sites, group).flatMap(([label, text]) =>
      lines(label, text).map((line) => paint(line, 'bad')),
    ),
  ];
}

export function siteErrorsOf({ members, policy, stall, survival }: SitesStatus, group: string) {
  const { lifted, survives = null } = policy;
  const errors: (readonly [label: string, text: string])[] = [];
  if (stall !== undefined) errors.push(['stopped', stall]);
  if (lifted !== undefined) {
    const again = `mq-raft site set --commit-in-two ${lifted.rule} --broker-group ${group}`;
    errors.push(['lifted', `${liftPhrase(lifted).message}. To set it again: ${again}`]);
  }
  if (!covers(survival.survives, survives)) {
    errors.push(['broken', `these voters do not survive the loss of any one ${survives}`]);
  }
  for (const { claims, ...member } of members) {
    if (claims === null) continue;
    const { nodeId } = member;
    const facts = `${nodeId} is recorded in ${locationPhrase(member).message}, but its settings say ${locationPhrase(claims).message}`;
    const locate = `mq-raft site locate ${nodeId} ${locationFlags(claims)} --broker-group ${group}`;
    errors.push(['differs', `${facts}. Correct them, or: ${locate}`]);
  }
  return errors;
}

export function sitesJson(sites: SitesStatus | null): object | null {
  if (sites === null) return null;
  const { configIndex, incarnation, members, policy, stall, survival, voters } = sites;
  const { lifted, standbyLagMaxMessages: lagMax } = policy;
  return {
    configIndex: String(configIndex),
    members: members.map(({ nodeId, region, zone, isStandby, claims }) => ({
      nodeId,
      region: region ?? null,
      zone: zone ?? null,
      isVoter: voters.includes(nodeId),
      isStandby,
      claims: claims && { region: claims.region ?? null, zone: claims.zone ?? null },
    })),
    policy: {
      survives: policy.survives ?? null,
      commitsInTwo: policy.commitsInTwo ?? null,
      leaderZones: policy.leaderZones,
      standbyLagMax: lagMax === undefined ? null : String(lagMax),
      lifted:
        lifted === undefined
          ? null
          : { rule: lifted.rule, actor: lifted.actor, at: new Date(lifted.atMs).toISOString() },
    },
    incarnation:
      incarnation === undefined
        ? null
        : { ...incarnation, forkIndex: String(incarnation.forkIndex) },
    survival: { ...survival, sentence: survivalPhrase(survival).message },
    stall: stall ?? null,
  };
}
