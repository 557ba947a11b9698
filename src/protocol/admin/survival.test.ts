import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { NodeId } from '../../base/units.ts';
import { bootstrapMembership, type Membership, type SiteKind } from '../../raft/membership.ts';
import { holdsMajority } from '../../raft/quorum.ts';
import { holdsTwoSites } from '../../raft/sites.ts';
import { FAILURE_DOMAINS, type FailureDomain } from '../requests/sites.ts';
import { type LossCost, survivalOf, survivalPhrase } from './survival.ts';

/** @param zones of the voters; the first letter of a zone is its region */
function placed(zones: readonly string[], commitsInTwo?: SiteKind): Membership {
  const founded = bootstrapMembership(
    zones.map((_, at) => ({ nodeId: NodeId(`n${at + 1}`), raftAddress: `n${at + 1}:1` })),
  );
  const members = founded.members.map((member, at) => {
    const zone = zones[at] ?? '';
    return zone === '' ? member : { ...member, zone, region: zone.charAt(0) };
  });
  return { ...founded, members, ...(commitsInTwo && { policy: { commitsInTwo } }) };
}

const LOSES = 'stops the broker group and can lose acknowledged messages';
const NEEDS_LIFT = 'loses nothing, but stops writes until `mq-raft site lift`';
const LAYOUTS = [
  ['a1 b1 c1', undefined, 'survives the loss of any one region'],
  ['a1 a1 b1 b1 c1', undefined, 'survives the loss of any one region'],
  ['a1 a1 a2 a2 b1', undefined, `survives the loss of any one zone; losing region a ${LOSES}`],
  ['a1 a1 b1', undefined, `survives the loss of any one node; losing region a ${LOSES}`],
  [
    'a1 a1 b1',
    'region',
    `losing region b ${NEEDS_LIFT}; losing region a loses nothing, but stops the broker group`,
  ],
  [
    'a1 a1 b1 b1',
    undefined,
    'survives the loss of any one node; losing region a or region b loses nothing, but stops the broker group',
  ],
  ['a1', undefined, `losing region a ${LOSES}`],
  ['a1 b1 ', undefined, 'survives the loss of any one node; the location of n3 is incomplete'],
] as const;

for (const [zones, rule, message] of LAYOUTS) {
  test(`voters in ${zones}${rule ? `, committing in two ${rule}s` : ''}: ${message}`, () => {
    equal(survivalPhrase(survivalOf(placed(zones.split(' '), rule))).message, message);
  });
}

/** Tries every set of voters that could hold an entry, with the Raft core's own commit rule. */
function costByTrying(membership: Membership, lost: readonly NodeId[]): LossCost | null {
  const { voters } = membership;
  const commits = (holders: readonly NodeId[]): boolean =>
    holdsMajority([voters], (id) => holders.includes(id)) &&
    holdsTwoSites(membership, (id) => holders.includes(id));
  const quorums = Array.from({ length: 2 ** voters.length }, (_, bits) =>
    voters.filter((_id, at) => (bits >> at) & 1),
  ).filter(commits);
  if (quorums.some((quorum) => quorum.every((id) => lost.includes(id)))) return 'losesMessages';
  if (quorums.some((quorum) => quorum.every((id) => !lost.includes(id)))) return null;
  return holdsMajority([voters], (id) => !lost.includes(id)) ? 'needsLift' : 'stops';
}

test('what a loss costs is what trying every quorum shows', () => {
  const zones = fc.array(fc.constantFrom('a1', 'a2', 'a3', 'b1', 'b2', 'c1'), {
    minLength: 1,
    maxLength: 7,
  });
  const rules = fc.constantFrom(undefined, 'zone', 'region');
  fc.assert(
    fc.property(zones, rules, (names, rule) => {
      const membership = placed(names, rule);
      const { risks, survives } = survivalOf(membership);
      const inside = (domain: FailureDomain, name: string | undefined) =>
        membership.members
          .filter((member) => member[domain === 'node' ? 'nodeId' : domain] === name)
          .map(({ nodeId }) => nodeId);
      const told = new Map(risks.map((risk) => [inside(risk.domain, risk.name).join(), risk.cost]));
      const harmless = FAILURE_DOMAINS.filter((domain) =>
        membership.members
          .map((member) => {
            const lost = inside(domain, member[domain === 'node' ? 'nodeId' : domain]);
            const cost = costByTrying(membership, lost);
            deepEqual(told.get(lost.join()) ?? null, cost);
            return cost;
          })
          .every((cost) => cost === null),
      );
      equal(survives, harmless.at(-1) ?? null);
      ok(survivalPhrase(survivalOf(membership)).message !== '');
    }),
    { numRuns: 500 },
  );
});
