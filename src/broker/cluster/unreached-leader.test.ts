import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { aGroupRoute, MemoryNameServer } from '../../../test/cli/memory-cluster.ts';
import { ManualClock } from '../../../test/memory/manual-clock.ts';
import { NodeDirectory } from '../../client/node-directory.ts';
import type { ReplicaStatus } from '../../replica/replica.ts';
import { OTHER_GROUPS } from '../common/limits/cluster.ts';
import { OtherGroups } from './other-groups.ts';
import { REGISTER_INTERVAL_MS } from './registration.ts';
import { REGISTRATION_AGE_MS_MAX, UnreachedLeader } from './unreached-leader.ts';

const SECOND_MS = 1_000;
const MASTER = { nodeId: 'n1', grpcAddress: 'n1:grpc', isLeaving: false };
const NOTICED_MS_MAX = REGISTER_INTERVAL_MS + 2 * OTHER_GROUPS.pollPeriodMs;
const LOSSES = { voter: { leader: null }, standby: { leader: 'n1', isLeaderSilent: true } };

/** The view of n3. The master registers at its interval, `phaseMs` into it at the start. */
async function aScene(phaseMs = 0, { master = 'n1', cluster = 'dev' } = {}) {
  const clock = new ManualClock();
  const nameServer = new MemoryNameServer('ns:1', []);
  const roleListeners: ((status: ReplicaStatus) => void)[] = [];
  let status = { nodeId: 'n3', leader: 'n1' } as ReplicaStatus;
  let silentMs = phaseMs;
  const unreached = new UnreachedLeader(
    { status: () => status, onRoleChange: (listener) => void roleListeners.push(listener) },
    clock,
  );
  const directory = new NodeDirectory({ nameServers: [nameServer], endpoints: [], clock });
  await new OtherGroups({
    clusterId: 'dev',
    groupId: 'broker-a',
    hasNameServers: true,
    client: { directory, askGroup: () => Promise.reject(new Error('unused')), close: () => {} },
    clock,
    onOwnGroup: (own, askedAtMs) => unreached.take(own, askedAtMs),
  }).start();
  const scene = {
    nameServer,
    isMasterAlive: true,
    find: () => unreached.find(),
    become: (changes: object) => {
      const { leader } = status;
      status = { nodeId: 'n3', ...changes } as ReplicaStatus;
      if (status.leader !== leader) for (const listener of roleListeners) listener(status);
    },
    pass: async (totalMs: number, eachSecond = () => {}) => {
      for (let passedMs = 0; passedMs < totalMs; passedMs += SECOND_MS) {
        silentMs += SECOND_MS;
        if (scene.isMasterAlive && silentMs >= REGISTER_INTERVAL_MS) silentMs = 0;
        const route = aGroupRoute([master], { cluster });
        const nodes = route.nodes.map((node) => ({ ...node, silentMs }));
        nameServer.routesNow = [{ ...route, nodes }];
        await clock.advanceSettling(SECOND_MS);
        eachSecond();
      }
    },
  };
  return scene;
}

for (const [role, loss] of Object.entries(LOSSES)) {
  test(`a cut-off ${role} names the living master without a gap, until it hears a leader again`, async () => {
    for (let phaseMs = 0; phaseMs < REGISTER_INTERVAL_MS; phaseMs += SECOND_MS) {
      const { become, find, pass } = await aScene(phaseMs);
      await pass(NOTICED_MS_MAX, () => equal(find(), null));
      become(loss);
      await pass(NOTICED_MS_MAX);
      await pass(3 * REGISTER_INTERVAL_MS, () => deepEqual(find(), MASTER));
      become({ leader: 'n1' });
      equal(find(), null);
    }
  });

  test(`a ${role} never names a master that died while it followed`, async () => {
    for (let phaseMs = 0; phaseMs < REGISTER_INTERVAL_MS; phaseMs += SECOND_MS) {
      const scene = await aScene(phaseMs);
      await scene.pass(NOTICED_MS_MAX);
      scene.isMasterAlive = false;
      scene.become(loss);
      await scene.pass(4 * REGISTER_INTERVAL_MS, () => equal(scene.find(), null));
    }
  });
}

for (const silent of ['master', 'name server']) {
  test(`the evidence expires when the ${silent} falls silent`, async () => {
    const scene = await aScene();
    scene.become(LOSSES.voter);
    await scene.pass(NOTICED_MS_MAX);
    deepEqual(scene.find(), MASTER);
    if (silent === 'master') scene.isMasterAlive = false;
    else scene.nameServer.isUp = false;
    await scene.pass(REGISTRATION_AGE_MS_MAX + SECOND_MS);
    equal(scene.find(), null);
  });
}

test('neither the node itself nor the master of a restored cluster counts', async () => {
  for (const listed of [{ master: 'n3' }, { cluster: 'dev-restored' }]) {
    const { become, find, pass } = await aScene(0, listed);
    become(LOSSES.voter);
    await pass(2 * NOTICED_MS_MAX, () => equal(find(), null));
  }
});
