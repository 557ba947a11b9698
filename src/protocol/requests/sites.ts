/** Where the members of a broker group run, and what the group has declared about its sites (ADR-26). */
import { joined, verbatim, type Worded, worded } from '../failures/reasons.ts';
import {
  field,
  flag,
  list,
  logIndex,
  message,
  nodeId,
  text,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { listOf, optional, word } from './call-fields.ts';

export { SITE_NAME } from '../../raft/sites.ts';

/** What can fail as a whole, smallest first. */
export const FAILURE_DOMAINS = ['node', 'zone', 'region'] as const;
export const SITE_KINDS = ['zone', 'region'] as const;

export const location = { region: field(1, optional(text)), zone: field(2, optional(text)) };

/** An operator has suspended `commitsInTwo`. */
const lift = {
  rule: field(1, word(SITE_KINDS)),
  actor: field(2, text),
  atMs: field(3, u64),
};

const policy = {
  survives: field(1, optional(word(FAILURE_DOMAINS))),
  commitsInTwo: field(2, optional(word(SITE_KINDS))),
  /** Best first. */
  leaderZones: field(3, listOf(text)),
  standbyLagMaxMessages: field(4, optional(u64)),
  lifted: field(5, optional(message(lift))),
};

/** Omitted fields keep their values. */
export const policyChange = {
  survives: field(1, optional(word([...FAILURE_DOMAINS, 'off']))),
  commitsInTwo: field(2, optional(word([...SITE_KINDS, 'off']))),
  /** An empty list removes the leader zones. */
  leaders: field(3, optional(message({ zones: field(1, listOf(text)) }))),
  /** 0 removes the bound. */
  standbyLagMaxMessages: field(4, optional(u64)),
};

const member = { ...location, nodeId: field(3, nodeId), isStandby: field(4, flag) };

const incarnation = {
  number: field(1, u64),
  id: field(2, text),
  forkIndex: field(3, logIndex),
};

/** Describes the membership in force at the node that answers. */
export const sitesReport = {
  configIndex: field(1, logIndex),
  voters: field(2, listOf(nodeId)),
  /** The old voters of a joint phase; else empty. */
  outgoing: field(3, listOf(nodeId)),
  members: field(4, list(member)),
  policy: field(5, message(policy)),
  /** Absent until the first failover. */
  incarnation: field(6, optional(message(incarnation))),
  /** The settings of the node that answers. */
  own: field(7, message(location)),
  /** Leader only: why the rule of two sites lets nothing commit now, and what to do. */
  stall: field(8, optional(text)),
};

export type FailureDomain = (typeof FAILURE_DOMAINS)[number];
export type SiteKind = (typeof SITE_KINDS)[number];
export type Location = ValueOf<typeof location>;
export type PolicyChange = ValueOf<typeof policyChange>;
export type Lift = ValueOf<typeof lift>;
export type SitesReport = ValueOf<typeof sitesReport>;

/** Only the parts that are set. Null and the empty text mean unset. */
export function locationOf(given: { readonly [K in SiteKind]?: string | null | undefined }): {
  readonly [K in SiteKind]?: string;
} {
  const { region, zone } = given;
  return { ...(region && { region }), ...(zone && { zone }) };
}

export function isLocated({ region, zone }: Location): boolean {
  return region !== undefined || zone !== undefined;
}

/** Compares only the parts that both locations have. */
export function contradicts(a: Location, b: Location): boolean {
  return SITE_KINDS.some(
    (kind) => a[kind] !== undefined && b[kind] !== undefined && a[kind] !== b[kind],
  );
}

/** `region east, zone east-1`. */
export function locationPhrase({ region, zone }: Location): Worded {
  const parts = [
    ...(region ? [worded('namedRegion', { name: region })] : []),
    ...(zone ? [worded('namedZone', { name: zone })] : []),
  ];
  return parts.length === 0 ? worded('noLocation') : joined('items', parts);
}

/** `--region east --zone east-1`. */
export function locationFlags({ region, zone }: Location): string {
  return [region && `--region ${region}`, zone && `--zone ${zone}`].filter(Boolean).join(' ');
}

export function liftPhrase({ rule, actor, atMs }: Lift): Worded {
  return worded('ruleLifted', { actor, site: worded(rule), time: new Date(atMs).toISOString() });
}

/** `commits in two zones; leaders in a, then b`; null if nothing is declared. */
export function policyPhrase(declared: Partial<SitesReport['policy']>): Worded | null {
  const { survives, commitsInTwo, leaderZones = [], standbyLagMaxMessages: lagMax } = declared;
  const clauses = [
    ...(survives === undefined ? [] : [worded('mustSurvive', { domain: worded(survives) })]),
    ...(commitsInTwo === undefined ? [] : [worded('commitsInTwo', { site: worded(commitsInTwo) })]),
    ...(leaderZones.length === 0
      ? []
      : [worded('leadersIn', { zones: joined('ranking', leaderZones.map(verbatim)) })]),
    ...(lagMax === undefined ? [] : [worded('standbyLacksAtMost', { count: lagMax })]),
  ];
  return clauses.length === 0 ? null : joined('clauses', clauses);
}

/** The change as the flags of `mq-raft site set`. */
export function policyFlags(change: PolicyChange): string {
  const { survives, commitsInTwo, leaders, standbyLagMaxMessages: lagMax } = change;
  return [
    ...(survives === undefined ? [] : [`--survives ${survives}`]),
    ...(commitsInTwo === undefined ? [] : [`--commit-in-two ${commitsInTwo}`]),
    ...(leaders === undefined ? [] : [`--leader-zones ${leaders.zones.join(',') || 'off'}`]),
    ...(lagMax === undefined ? [] : [`--standby-lag-max ${lagMax || 'off'}`]),
  ].join(' ');
}
