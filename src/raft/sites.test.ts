import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { Bench, benchConfig, benchMember, benchMembership } from '../../test/raft-bench/bench.ts';
import { LogIndex, NodeId } from '../base/units.ts';
import { logOrigin, skipSegmentHeader } from './entry.ts';
import { firstTermOf } from './incarnation.ts';
import type { Member, Membership, MembershipStep, SitePolicy } from './membership.ts';
import { applySteps, describesSame, leaveJoint } from './membership-change.ts';
import { RaftCore } from './raft-core.ts';
import { twoSiteIndex, usesSites } from './sites.ts';

const [n1, n2, n3, n4] = [NodeId('n1'), NodeId('n2'), NodeId('n3'), NodeId('n4')];

const described = (id: NodeId, changes: Partial<Member>): MembershipStep => ({
  kind: 'describe',
  member: benchMember(id, changes),
});
const policy = (value: SitePolicy): MembershipStep => ({ kind: 'setPolicy', policy: value });
const standby: MembershipStep = {
  kind: 'addLearner',
  member: benchMember(n4, { zone: 'c', isStandby: true }),
};

function changed(before: Membership, ...steps: readonly MembershipStep[]): Membership {
  const outcome = applySteps(before, steps);
  ok(outcome.kind === 'ok', JSON.stringify(outcome));
  return outcome.membership;
}

const plain = benchMembership([n1, n2, n3]);
/** n2 has no zone. */
const ruled = changed(
  plain,
  described(n1, { zone: 'a' }),
  described(n3, { zone: 'b' }),
  standby,
  policy({ commitsInTwo: 'zone' }),
);

const REFUSALS: readonly (readonly [string, readonly MembershipStep[], RegExp])[] = [
  ['a standby that votes', [{ kind: 'promote', nodeId: n4 }], /standby and a voter/],
  ['a voter that is a standby', [described(n2, { isStandby: true })], /standby and a voter/],
  ['the demotion of a learner', [{ kind: 'demote', nodeId: n4 }], /n4 is not a voter/],
  ['the demotion of a whole site', [{ kind: 'demote', nodeId: n3 }], /voters in two zones/],
  ['a move that leaves one site', [described(n3, { zone: 'a' })], /voters in two zones/],
  ['a rule about unknown regions', [policy({ commitsInTwo: 'region' })], /voters in two regions/],
  ['two policies', [policy({}), policy({})], /about the policy already/],
  ['a zone that is no word', [described(n2, { zone: 'a b' })], /the zone is not/],
  ['a leader zone twice', [policy({ leaderZones: ['a', 'a'] })], /named twice/],
  ['a lag of zero', [policy({ standbyLagMaxMessages: 0 })], /not a positive number/],
];

for (const [name, steps, reason] of REFUSALS) {
  test(`${name} is refused`, () => match(JSON.stringify(applySteps(ruled, steps)), reason));
}

test('a demoted voter stays a member, and only its joint phase needs the format of sites', () => {
  const joint = changed(plain, { kind: 'demote', nodeId: n3 });
  const after = leaveJoint(joint);
  deepEqual(after, { ...plain, voters: [n1, n2], learners: [n3] });
  deepEqual([plain, joint, after].map(usesSites), [false, true, false]);
});

test('a policy that says nothing is none, and one that differs is seen', () => {
  deepEqual(changed(plain, policy({ leaderZones: [] })), plain);
  equal(describesSame(ruled, changed(ruled, policy({ commitsInTwo: 'zone' }))), true);
  equal(describesSame(ruled, changed(ruled, policy({}))), false);
});

test('neither a standby nor a voter without a zone is a second site', () => {
  equal(
    twoSiteIndex(ruled, (id) => LogIndex(id === n3 ? 4 : 9)),
    4,
  );
  equal(
    twoSiteIndex(plain, () => LogIndex(9)),
    null,
  );
});

function benchWithStandby(): Bench {
  const bench = new Bench({ nodeCount: 3, spareCount: 1, config: { handoverLagBytesMax: 256 } });
  bench.elect(n1);
  bench.change(n1, standby);
  bench.run(5);
  return bench;
}

test('a standby is promoted while a window of entries is on its way to it', () => {
  const bench = benchWithStandby();
  bench.propose(n1, 900);
  bench.change(n1, { kind: 'promote', nodeId: n4 }, described(n4, {}));
  equal(bench.effectsOf(n1, 'changeResult').at(-1)?.result, 'accepted');
});

test('a silent standby does not keep leadership from a preferred voter', () => {
  const bench = benchWithStandby();
  bench.crash(n4);
  bench.change(n1, described(n2, { priority: 1 }));
  bench.run(2 * benchConfig(n1).preferenceTicks);
  equal(bench.leader(), n2);
});

test('a voter that has only the filler before the forced membership does not campaign', () => {
  const config = benchConfig(n1);
  const base = logOrigin(benchMembership([n1]));
  const term = firstTermOf(1);
  const zero = LogIndex(0);
  const start = {
    hardState: { term, votedFor: null },
    base,
    commitIndex: zero,
    appliedIndex: zero,
  };
  const physicalOffset = skipSegmentHeader(base.endOffset, config.segmentSizeBytes);
  const size = {
    sizeBytes: config.segmentSizeBytes - physicalOffset,
    payloadSizeBytes: 0,
    payloadCrc: 0,
  };
  const entries = [{ index: LogIndex(1), term, type: 'filler', physicalOffset, ...size }] as const;
  const core = new RaftCore(
    config,
    { ...start, entries, memberships: [], hasTornTail: false },
    { nextU32: () => 0 },
  );
  for (let i = 0; i < config.electionTimeoutTicksMax; i++)
    deepEqual(core.step({ kind: 'tick' }), []);
});
