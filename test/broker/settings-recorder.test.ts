/** A cluster that kept its settings in files records the most generous value of any member. */
import { deepEqual, equal } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { NodeId } from '../../src/base/units.ts';
import type { BrokerGroups } from '../../src/broker/common/broker-groups.ts';
import { SETTINGS_RECORDING } from '../../src/broker/group/admin/limits.ts';
import { SettingsRecorder } from '../../src/broker/group/admin/settings/settings-recorder.ts';
import type { Answers } from '../../src/broker/group/admin/view/survey.ts';
import { type OwnSettings, rowsOfValues } from '../../src/protocol/cluster-settings.ts';
import { bootstrapMembership } from '../../src/raft/membership.ts';
import { withOverrides } from '../stack/planted/with-overrides.ts';
import { type BrokerGroup, Groups } from './groups-fixture.ts';

const SETTLE_MS = 6_000;
const NODES = ['n1', 'n2'].map(NodeId);

/** Two broker groups. Each has a leader with these settings, and a follower. */
async function openScene(t: TestContext, leaders: readonly [OwnSettings, OwnSettings]) {
  const groups = new Groups();
  for (const [at, name] of ['broker-a', 'broker-b'].entries()) {
    const group = await groups.add(t, name, { joinsCatalogue: true, ownSettings: leaders[at]! });
    await groups.clock.advanceSettling(SETTLE_MS);
    if (at === 0) await group.send({});
  }
  const hooks = { beforePut: async () => {} };
  const brokerGroups = {
    groups: groups.all.map(({ groupId }) => groupId),
    ask: async (name, request) => {
      if (request.kind === 'settingPut') await hooks.beforePut();
      return groups.named(name).call(request);
    },
  } as BrokerGroups;
  /** @param follower its settings; null while it is down */
  const recorderOf = ({ broker, replica }: BrokerGroup, follower: () => OwnSettings | null) => {
    const membership = bootstrapMembership(NODES.map((id) => ({ nodeId: id, raftAddress: id })));
    const status = () => {
      const own = replica.status();
      return { ...own, membership: { ...own.membership, membership } };
    };
    const answers = async () => {
      const values = follower();
      const lists = [broker.settings.unrecorded(), values && rowsOfValues(values)];
      const healths = lists.map((settings) => settings && { unrecorded: { settings } });
      return new Map(NODES.map((id, at) => [id, { health: healths[at] }])) as unknown as Answers;
    };
    return new SettingsRecorder({
      replica: withOverrides(replica, { status }),
      clock: groups.clock,
      observer: { answers },
      brokerGroups,
      settings: broker.settings,
    });
  };
  const recorded = async (key: keyof OwnSettings) => {
    await groups.clock.advanceSettling(SETTLE_MS);
    return groups.all.map(({ broker }) => broker.settings.recorded[key]);
  };
  const [a, b] = groups.all as [BrokerGroup, BrokerGroup];
  return { a, b, clock: groups.clock, hooks, recorded, recorderOf };
}

test('the longest retention of any member is recorded, once every leader has heard its members', async (t) => {
  const { a, b, recorded, recorderOf } = await openScene(t, [
    { 'retention-hours': 72, 'retention-bytes': 5_000_000_000 },
    { 'retention-hours': 100, 'auto-create-topics': true },
  ]);
  const atA = recorderOf(a, () => ({ 'retention-hours': 24 }));
  const atB = recorderOf(b, () => ({ 'retention-hours': 2_160 }));
  await atA.run();
  deepEqual(await recorded('retention-hours'), [undefined, undefined]);
  await atB.run();
  deepEqual(await recorded('retention-hours'), [2_160, 2_160]);
  deepEqual(await recorded('retention-bytes'), [0, 0]);
  deepEqual(await recorded('auto-create-topics'), [true, true]);
  deepEqual(await recorded('body-size-bytes-max'), [4_128_768, 4_128_768]);
  deepEqual([atA.delayMs(), atB.delayMs()], [null, null]);
});

test('a member that is down is awaited for ten minutes', async (t) => {
  for (const [returns, hours] of [
    [true, 0],
    [false, 100],
  ] as const) {
    const scene = await openScene(t, [{ 'retention-hours': 72 }, { 'retention-hours': 100 }]);
    let follower: OwnSettings | null = null;
    const atA = scene.recorderOf(scene.a, () => follower);
    await scene.recorderOf(scene.b, () => ({})).run();
    await atA.run();
    deepEqual(await scene.recorded('retention-hours'), [undefined, undefined]);
    if (returns) follower = { 'retention-hours': 0 };
    else await scene.clock.advanceSettling(SETTINGS_RECORDING.memberWaitMs);
    await atA.run();
    deepEqual(await scene.recorded('retention-hours'), [hours, hours]);
  }
});

test('a value that an operator sets at the same time stays', async (t) => {
  const { a, b, hooks, recorded, recorderOf } = await openScene(t, [{}, {}]);
  await recorderOf(a, () => ({})).run();
  let putCount = 0;
  hooks.beforePut = async () => {
    if (putCount++ > 0) return;
    await a.call({ kind: 'settingPut', key: 'retention-hours', value: '720', isDryRun: false });
  };
  await recorderOf(b, () => ({})).run();
  equal(putCount > 1, true);
  deepEqual(await recorded('retention-hours'), [720, 720]);
});
