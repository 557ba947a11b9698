/** Standbys in the membership: how they are added, where they are named, and how a group switches over to them. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import type { NodeId } from '../../src/base/units.ts';
import { liveNodesOf } from '../../src/broker/cluster/live-nodes.ts';
import { startRegistration } from '../../src/broker/cluster/registration.ts';
import type { NameServer } from '../../src/client/name-server-client.ts';
import { NO_OPTIONS } from '../../src/protocol/admin/admin.ts';
import { isJoint } from '../../src/raft/membership.ts';
import { standbysOf } from '../../src/raft/standbys.ts';
import { ids, outgoing, receiveRequest } from '../broker/broker-fixture.ts';
import { n } from './admin-group.ts';
import { addStandby, MAIN, openStandbyScene, type StandbyScene, WEST } from './standby-scene.ts';

const switchTo = (region: string) => ({ kind: 'switchOver', region }) as const;

async function rolesOf({ membership }: StandbyScene) {
  const now = await membership();
  return { voters: now.voters, standbys: standbysOf(now).map(({ nodeId }) => nodeId) };
}

test('a standby is a learner that stays one, and its ticket names its region', async () => {
  const scene = await openStandbyScene([n(4)]);
  const { admins, group } = scene;
  const { ticket, sentence } = await admins.change({ ...addStandby(n(5)), zone: 'west-b' });
  match(sentence, /^n5 is a standby/);
  deepEqual([ticket?.region, ticket?.zone], ['west', 'west-b']);
  const again = await admins.change({ kind: 'add', nodeId: n(5), raftAddress: '' });
  equal(again.ticket?.region, 'west');
  await admins.kill(n(1));
  await group.pass(40_000);
  deepEqual(await rolesOf(scene), { voters: MAIN, standbys: [n(4), n(5)] });
  await scene.close();
});

test('a standby needs a valid region without voters', async () => {
  const { admins, close } = await openStandbyScene([]);
  const { region: _, ...nowhere } = addStandby(n(4));
  deepEqual(await admins.refused(nowhere), ['standbyRegion']);
  deepEqual(await admins.refused(addStandby(n(4), 'main')), ['standbyRegion']);
  deepEqual(await admins.refused(addStandby(n(4), 'far away')), ['locationValid']);
  await admins.change({ ...nowhere, isStandby: false });
  deepEqual(await admins.refused(addStandby(n(4))), ['nodeIdUnused']);
  await close();
});

test('a switch-over swaps the roles, keeps offsets and handles, and can be reversed', async () => {
  const scene = await openStandbyScene();
  const { admins, group, serve } = scene;
  const send = async (messageId: string) => {
    const sent = await serve({ kind: 'send', messages: [outgoing({ messageId })], clientId: 'c' });
    ok(sent.kind === 'sent');
    return sent.receipts[0];
  };
  const receipt = await send('a');
  const received = await serve(receiveRequest({ invisibleMs: 600_000 }));
  ok(received.kind === 'received');

  const planned = await admins.ask(switchTo('west'), { dryRun: true });
  ok(planned.kind === 'planned');
  deepEqual(
    planned.checks.filter(({ verdict }) => verdict === 'failed'),
    [],
  );
  deepEqual(await rolesOf(scene), { voters: MAIN, standbys: WEST });
  const done = await admins.wait(switchTo('west'), { ifPlan: planned.plan.hash });
  deepEqual([done.state, done.sentence], ['done', 'region west votes and leads, asked by alice']);
  deepEqual(await rolesOf(scene), { voters: WEST, standbys: MAIN });
  const leader = await group.leader();
  ok(WEST.includes(leader.nodeId));
  equal(leader.replica.state.admin.lock, null);
  equal((await admins.change(switchTo('west'))).state, 'alreadySo');

  deepEqual(await send('a'), { ...receipt, duplicate: true });
  await send('b');
  const next = await serve(receiveRequest({ invisibleMs: 600_000, attemptId: 'second' }));
  ok(next.kind === 'received');
  deepEqual(ids(next.messages), ['b']);

  equal((await admins.wait(switchTo('main'))).state, 'done');
  deepEqual(await rolesOf(scene), { voters: MAIN, standbys: WEST });
  const { group: consumerGroup, topic } = receiveRequest();
  const handles = [...received.messages, ...next.messages].map(({ handle }) => handle);
  const acked = await serve({ kind: 'ack', group: consumerGroup, topic, handles });
  ok(acked.kind === 'acked');
  deepEqual(acked.outcomes, ['ok', 'ok']);
  await scene.close();
});

test('a switch-over is refused without a whole region of standbys, or without a way back', async () => {
  const scene = await openStandbyScene();
  const { admins, group } = scene;
  deepEqual(await admins.refused(switchTo('east')), ['standbyRegion']);
  equal((await admins.call(switchTo('a b'))).kind, 'failure');
  await admins.kill(n(6));
  await group.pass(3_000);
  ok((await admins.refused(switchTo('west'))).includes('targetLive'));
  await admins.change({ kind: 'remove', nodeIds: [n(6)] });
  deepEqual(await admins.refused(switchTo('west')), ['faultTolerance', 'oddVoters', 'threeVoters']);
  const { region: _, ...member } = (await scene.membership()).members[0]!;
  await group.change({ kind: 'describe', member });
  deepEqual(await admins.refused(switchTo('west')), ['wayBack']);
  deepEqual(await rolesOf(scene), { voters: MAIN, standbys: [n(4), n(5)] });
  await scene.close();
});

test('the same request resumes a switch-over whose leader died at any moment', async () => {
  const phases = new Set<string>();
  for (let turnCount = 0; turnCount < 14; turnCount++) {
    const scene = await openStandbyScene();
    const { admins, group } = scene;
    const { nodeId, replica } = await group.leader();
    const options = { ...NO_OPTIONS, actor: 'alice' };
    const call = { remainingMs: 1_000, hops: 0, stale: false, options, request: switchTo('west') };
    const asking = admins.admins.get(nodeId)!.answer(call, new AbortController().signal);
    for (let turn = 0; turn < turnCount; turn++) await group.turn();
    const { membership } = replica.status().membership;
    phases.add(isJoint(membership) ? 'joint' : membership.voters.join());
    await admins.kill(nodeId);
    await group.outcomeOf(asking);
    await admins.wait(switchTo('west'));
    await admins.start(nodeId);
    await group.allApplied();
    deepEqual(await rolesOf(scene), { voters: WEST, standbys: MAIN });
    equal((await group.leader()).replica.state.admin.lock, null);
    await scene.close();
  }
  deepEqual([...phases], [MAIN.join(), 'joint', WEST.join()]);
});

test('routes of both protocols name the voters only, also after a switch-over', async () => {
  const { admins, group, cutRegions, close } = await openStandbyScene();
  const classic = new Set<NodeId>();
  const nameServer: Pick<NameServer, 'address' | 'register' | 'unregister' | 'close'> = {
    address: 'names',
    register: async ({ nodeId, classic: port }) => {
      classic[port === undefined ? 'delete' : 'add'](nodeId);
      return { kind: 'recorded' };
    },
    unregister: async () => true,
    close: () => {},
  };
  const registrations = [...group.running.values()].map(({ replica }) =>
    startRegistration({
      replica,
      clock: group.clock,
      addresses: { raft: '', grpc: '', http: '' },
      nameServers: ['names'],
      classic: { address: 'a:1' },
      connect: () => nameServer as NameServer,
    }),
  );
  const routeAt = (nodeId: NodeId) =>
    liveNodesOf(group.node(nodeId).replica, { grpcAddress: 'own:1', isLeaving: false })
      .map((node) => node.nodeId)
      .sort();
  for (const [region, voters] of [
    ['west', WEST],
    ['main', MAIN],
  ] as const) {
    await admins.wait(switchTo(region));
    await group.allApplied();
    for (const nodeId of [...MAIN, ...WEST]) deepEqual(routeAt(nodeId), voters);
    deepEqual([...classic].sort(), voters);
  }
  cutRegions();
  await group.pass(100);
  deepEqual(routeAt(n(4)), [n(4)], 'a route is never empty');
  await Promise.all(registrations.map((each) => each.close()));
  await close();
});

test('the last standby stays while the loss is bounded', async () => {
  const scene = await openStandbyScene([n(4), n(5)]);
  const { admins, group } = scene;
  await group.change({ kind: 'setPolicy', policy: { standbyLagMaxMessages: 10 } });
  await admins.change({ kind: 'promote', nodeIds: [n(4)] }, { allow: ['evenVoters'] });
  deepEqual(await rolesOf(scene), { voters: [...MAIN, n(4)], standbys: [n(5)] });
  deepEqual(await admins.refused({ kind: 'remove', nodeIds: [n(5)] }), ['lastStandby']);
  deepEqual(await admins.refused({ kind: 'promote', nodeIds: [n(5)] }), ['lastStandby']);
  await scene.close();
});
