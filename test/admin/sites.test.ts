/** Locations, declarations, leader zones and the rule of two sites, on real replicas. */

import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { ADMIN_RETRY_MS, LEADER_ZONES } from '../../src/broker/group/admin/limits.ts';
import { leaderStandingOf } from '../../src/broker/group/admin/spread/leader-standing.ts';
import { failuresSurvived } from '../../src/client/failures-survived.ts';
import { failureText } from '../../src/page/format.ts';
import { zh } from '../../src/page/words.ts';
import type { AdminRequest } from '../../src/protocol/admin/admin.ts';
import type { Check } from '../../src/protocol/admin/admin-plan.ts';
import type { PolicyChange } from '../../src/protocol/requests/sites.ts';
import { stallOf } from '../../src/replica/two-site-stall.ts';
import { AdminGroup, addressOf, n } from './admin-group.ts';

const set = (change: PolicyChange): AdminRequest => ({ kind: 'setSites', ...change });
const LIFT = { kind: 'lift' } as const;
const OF_SITES: readonly Check['id'][] = [
  'survives',
  'twoSites',
  'leaderZones',
  'sameLocation',
  'standbyLag',
];
const SETTLE_MS = 5_000;

/** The first letter of a zone is its region. */
const at = (zone: string) => ({ zone, region: zone.charAt(0) });

async function inZones(t: TestContext, zones: string) {
  const names = zones.split(' ');
  const admins = await AdminGroup.started({ size: names.length }, (each) => {
    for (const [i, zone] of names.entries()) each.facts.set(n(i + 1), at(zone));
  });
  t.after(() => admins.stopAll());
  const { group } = admins;
  const leading = () =>
    [...group.running.values()].find(({ replica }) => replica.status().role === 'leader');
  const membership = () => leading()!.replica.status().membership.membership;
  await group.pass(SETTLE_MS);
  return {
    admins,
    group,
    membership,
    recorded: () => membership().members.map(({ zone }) => zone),
    stall: () =>
      leading() === undefined ? null : (stallOf(leading()!.replica.status())?.message ?? null),
    lead: (to: number) => admins.change({ kind: 'transfer', to: n(to) }),
    leads: (...any: number[]) =>
      group.until(`one of ${any} leads`, () => any.some((i) => group.serving?.nodeId === n(i))),
    /** The checks about sites that are not ok. */
    errors: async () => {
      const answer = await admins.ask({ kind: 'check' });
      ok(answer.kind === 'check');
      const bad = answer.report.checks.filter(
        ({ id, verdict }) => OF_SITES.includes(id) && verdict !== 'ok',
      );
      return bad.map(({ id, verdict }) => `${id} ${verdict}`);
    },
    trail: async () => {
      const answer = await admins.ask({ kind: 'events', afterSequence: 0, countMax: 100 });
      ok(answer.kind === 'events');
      return answer.report.events.map(({ actor, action, phase }) => `${actor}: ${action} ${phase}`);
    },
  };
}

test('locations are recorded, and a later setting is shown but not taken', async (t) => {
  const { admins, group, recorded, errors } = await inZones(t, 'a1 b1 c1');
  deepEqual(recorded(), ['a1', 'b1', 'c1']);

  await admins.stop(n(3));
  admins.facts.set(n(3), at('a1'));
  await admins.start(n(3));
  await group.pass(SETTLE_MS);
  deepEqual(recorded(), ['a1', 'b1', 'c1']);
  deepEqual(await errors(), ['sameLocation warning']);

  await admins.change(set({ survives: 'zone' }));
  const locate = { kind: 'locate', nodeId: n(3), ...at('a1') } as const;
  deepEqual(await admins.refused(locate), ['survives']);
  await admins.change(locate, { allow: ['lessSurvival'] });
  deepEqual(recorded(), ['a1', 'b1', 'a1']);
  deepEqual(await errors(), ['survives failed']);
});

test('a declaration is planned, checked, recorded in the trail, and can be repeated', async (t) => {
  const { admins, membership, trail } = await inZones(t, 'a1 a1 a2 a2 b1');
  deepEqual(await admins.refused(set({ survives: 'region' })), ['survives']);
  deepEqual(await admins.refused(set({ leaders: { zones: ['a3'] } })), ['leaderZones']);
  deepEqual(await admins.refused(set({ standbyLagMaxMessages: 9 })), ['nodeKnown']);
  equal((await admins.ask(set({ survives: 'zone' }), { dryRun: true })).kind, 'planned');
  equal(membership().policy, undefined);

  equal((await admins.change(set({ survives: 'zone' }))).state, 'done');
  equal((await admins.change(set({ survives: 'zone' }))).state, 'alreadySo');
  // Region b has one voter, whose loss would then stop writes.
  deepEqual(await admins.refused(set({ commitsInTwo: 'region' })), ['survives']);
  await admins.change(set({ commitsInTwo: 'zone' }));
  deepEqual(membership().policy, { survives: 'zone', commitsInTwo: 'zone' });
  ok((await trail()).includes('alice: site set --survives zone done'));
  await admins.change(set({ survives: 'off', commitsInTwo: 'off' }));
  equal(membership().policy, undefined);
});

test('names that could not be stored are refused', async (t) => {
  const { admins } = await inZones(t, 'a1 b1 c1');
  const odd: readonly AdminRequest[] = [
    set({ leaders: { zones: ['a1', 'a1'] } }),
    set({ leaders: { zones: ['a 1'] } }),
    { kind: 'locate', nodeId: n(1) },
    { kind: 'locate', nodeId: n(1), zone: '' },
    { kind: 'locate', nodeId: n(1), region: 'x'.repeat(65) },
  ];
  for (const request of odd) {
    const reply = await admins.call(request);
    equal(reply.kind === 'failure' && reply.code, 'badRequest', JSON.stringify(request));
  }
  deepEqual(await admins.refused({ kind: 'locate', nodeId: n(9), zone: 'a1' }), ['nodeKnown']);
});

test('a replacement in the wrong zone is refused once its location is known', async (t) => {
  const { admins, membership, lead, group } = await inZones(t, 'a1 b1 c1');
  await lead(1);
  await admins.change(set({ survives: 'zone' }));
  await admins.stop(n(3));
  await group.pass(SETTLE_MS);
  const names = { oldNodeId: n(3), newNodeId: n(4), raftAddress: addressOf(n(4)) };
  const replace = { kind: 'replace', ...names } as const;
  const { ticket } = await admins.change(replace);
  admins.facts.set(n(4), at('a1'));
  await admins.join(ticket!);
  await admins.caughtUp(n(4));
  deepEqual(await admins.refused(replace), ['survives']);
  equal((await admins.wait(replace, { allow: ['lessSurvival'] })).state, 'done');
  deepEqual(membership().voters, [n(1), n(2), n(4)]);
  deepEqual(membership().policy, { survives: 'zone' });
});

test('a replacement that names no location inherits region and zone', async (t) => {
  const { admins, membership, lead } = await inZones(t, 'a1 b1 c1');
  await lead(1);
  const names = { oldNodeId: n(3), newNodeId: n(4), raftAddress: addressOf(n(4)) };
  const [replace, how] = [{ kind: 'replace', ...names }, { allow: ['planned'] }] as const;
  const { ticket } = await admins.change(replace, how);
  deepEqual([ticket?.region, ticket?.zone], ['c', 'c1']);
  await admins.join(ticket!);
  equal((await admins.wait(replace, how)).state, 'done');
  const { region, zone } = membership().members.find(({ nodeId }) => nodeId === n(4))!;
  deepEqual({ region, zone }, at('c1'));
});

test('the leader goes to the best zone that is up, and returns when a better one is back', async (t) => {
  const { admins, group, lead, leads } = await inZones(t, 'a1 a1 a2 a2 b1');
  await lead(5);
  await admins.change(set({ leaders: { zones: ['a1', 'a2'] } }));
  await leads(1, 2);

  for (const i of [1, 2]) await admins.stop(n(i));
  await group.leader();
  await lead(5);
  await leads(3, 4);

  for (const i of [1, 2]) await admins.start(n(i));
  await group.pass(LEADER_ZONES.fitMsMin / 2);
  ok([n(3), n(4)].includes(group.serving!.nodeId), 'not at once');
  await leads(1, 2);

  const { replica, nodeId } = group.serving!;
  await group.pass(SETTLE_MS);
  const { successors } = leaderStandingOf(replica, group.clock.wallMs() + 7_200_000, true);
  const inZone = [n(1), n(2)].filter((id) => id !== nodeId);
  deepEqual(
    successors.map((each) => each.nodeId),
    inZone,
    'spreading stays in the zone',
  );
});

test('leadership does not return to a drained node', async (t) => {
  const { admins, group, leads } = await inZones(t, 'a1 b1 c1');
  await admins.change(set({ leaders: { zones: ['a1', 'c1'] } }));
  await leads(1);
  await admins.wait({ kind: 'drain', nodeId: n(1) });
  await leads(3);
  const term = group.serving!.replica.term();
  await group.pass(LEADER_ZONES.fitMsMin + SETTLE_MS);
  equal(group.serving?.replica.term(), term);
  await admins.change({ kind: 'undrain', nodeId: n(1) });
  await leads(1);
});

for (const isLeaderLost of [true, false]) {
  const how = isLeaderLost ? 'a new leader that never served' : 'the same leader';
  test(`without its second site a group waits for a lift, under ${how}`, async (t) => {
    const { admins, group, lead, membership, stall, trail, errors } = await inZones(t, 'a1 a1 b1');
    await admins.change(set({ commitsInTwo: 'region' }));
    await lead(isLeaderLost ? 3 : 1);
    const members = await admins.ask({ kind: 'members' });
    equal(members.kind === 'members' && failuresSurvived(members.report), 0);
    const restart = await admins.ask({ kind: 'rollingRestart' }, { dryRun: true });
    ok(restart.kind === 'planned');
    equal(restart.checks.find(({ id }) => id === 'twoSites')?.verdict, 'failed');

    await admins.kill(n(3));
    await group.until('the leader misses the site', () => stall() !== null);
    equal(group.serving === null, isLeaderLost);
    match(stall() ?? '', /no voter in b answers.*mq-raft site lift --broker-group g$/);
    deepEqual(await errors(), ['twoSites failed']);
    deepEqual(await admins.refused(set({ commitsInTwo: 'off' })), ['twoSites']);

    const beforeMs = group.clock.wallMs();
    equal((await admins.change(LIFT, { actor: 'bob' }, { at: n(2) })).state, 'done');
    const { lifted, commitsInTwo } = membership().policy ?? {};
    deepEqual([lifted?.rule, lifted?.actor, commitsInTwo], ['region', 'bob', undefined]);
    ok(lifted!.atMs >= beforeMs);
    equal((await admins.change(LIFT)).state, 'alreadySo');
    ok((await trail()).includes('bob: site lift done'));
    deepEqual(await errors(), ['twoSites warning']);
    deepEqual(await admins.refused(set({ commitsInTwo: 'region' })), ['twoSites']);

    await admins.start(n(3));
    await admins.caughtUp(n(3));
    deepEqual(await errors(), ['twoSites warning']);
    await admins.change(set({ commitsInTwo: 'region' }));
    deepEqual(membership().policy, { commitsInTwo: 'region' });
    deepEqual(await errors(), []);
  });
}

test('a lift passes a change that waits for the lost site', async (t) => {
  const { admins, group, lead, membership, stall } = await inZones(t, 'a1 a1 b1');
  await admins.change(set({ commitsInTwo: 'zone' }));
  await lead(1);
  await admins.kill(n(3));
  const adding = admins.call({ kind: 'add', nodeId: n(4), raftAddress: addressOf(n(4)) });
  await group.until('the leader misses the site', () => stall() !== null);
  equal((await admins.change(LIFT)).state, 'done');
  equal((await adding).kind, 'answer');
  deepEqual(membership().learners, [n(4)]);
});

test('a member without a leader does not hold a lift, which it has authorized on its last rules', async (t) => {
  const { admins, group } = await inZones(t, 'a1 a1 b1');
  await admins.kill(n(2));
  await admins.kill(n(3));
  await group.until('no leader is left', () => group.node(n(1)).replica.leader() === null);
  const beforeMs = group.clock.wallMs();
  const reply = await admins.call(LIFT, {}, { at: n(1) });
  equal(reply.kind === 'failure' && reply.code, 'timeout');
  ok(group.clock.wallMs() - beforeMs < ADMIN_RETRY_MS);
});

test('checks, steps, outcomes and events have reasons', async (t) => {
  const { admins } = await inZones(t, 'a1 b1 c1');
  const chinese = (reason: Check['observedReason']) =>
    failureText({ message: 'Other words.', reason }, zh);
  const checked = await admins.ask({ kind: 'check' });
  ok(checked.kind === 'check');
  for (const { observedReason, limitReason } of checked.report.checks)
    for (const reason of [observedReason, limitReason]) ok(chinese(reason) !== 'Other words.');
  const { plan, reason } = await admins.change(set({ survives: 'zone' }));
  equal(chinese(plan.steps[0]?.reason), '声明：须能承受一个可用区故障（此前：无）');
  equal(chinese(reason), '已声明：须能承受一个可用区故障');
  const trail = await admins.ask({ kind: 'events', afterSequence: 0, countMax: 100 });
  ok(trail.kind === 'events');
  deepEqual(trail.report.events.at(-1)?.reason, reason);
});
