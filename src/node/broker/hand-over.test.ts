import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../test/memory/manual-clock.ts';
import { NodeId } from '../../base/units.ts';
import { withDefaults } from '../../protocol/cluster-settings.ts';
import { handOver, stopGraceOf } from './hand-over.ts';

const GRACE_MS = 10_000;

function setUp({
  isDrained = false,
  seconds = null as number | null,
  userCount = 1,
  sentAtMs = [] as number[],
  nodeIds = ['n1', 'n2'],
} = {}) {
  const clock = new ManualClock();
  const steps: string[] = [];
  const node = { userCount, isOver: false };
  void handOver({
    clock,
    ...stopGraceOf(seconds),
    remoting: { use: () => ({ clientCount: 0, sentAtMs }) },
    admin: { stepAside: async () => void steps.push('steps aside') },
    gateway: {
      beginStopping: () => void steps.push('leaves the routes'),
      local: {
        topic: () => null,
        group: () => null,
        liveNodes: () =>
          nodeIds.map((id) => ({ nodeId: NodeId(id), grpcAddress: 'a:1', isLeaving: false })),
        isLeaving: () => isDrained,
        hasLeader: () => true,
        settings: () => withDefaults({}),
      },
    },
    messaging: { departure: () => ({ state: 'leaving', userCount: node.userCount }) },
  }).then(() => {
    node.isOver = true;
  });
  return { clock, steps, node };
}

test('it hands over, leaves the routes, and stays until its clients are elsewhere', async () => {
  const { clock, steps, node } = setUp();
  await clock.advanceSettling(5_000);
  deepEqual(steps, ['leaves the routes', 'steps aside']);
  equal(node.isOver, false);
  node.userCount = 0;
  await clock.advanceSettling(100);
  equal(node.isOver, true);
  equal(clock.timerCount, 0);
});

test('it stays no longer than its grace', async () => {
  const { clock, node } = setUp();
  await clock.advanceSettling(GRACE_MS - 1);
  equal(node.isOver, false);
  await clock.advanceSettling(100);
  equal(node.isOver, true);
});

for (const [name, options, stayMs] of [
  ['until their routes are new', {}, 35_000],
  ['no longer than a grace that is set', { seconds: 5 }, 5_000],
  ['only while they send, if there is no other node', { nodeIds: ['n1'], userCount: 1 }, GRACE_MS],
] satisfies [string, Parameters<typeof setUp>[0], number][]) {
  test(`it stays for classic producers ${name}`, async () => {
    const { clock, node } = setUp({ userCount: 0, sentAtMs: [0], ...options });
    await clock.advanceSettling(stayMs - 1);
    equal(node.isOver, false);
    await clock.advanceSettling(100);
    equal(node.isOver, true);
  });
}

for (const [name, options, steps] of [
  ['without clients', { userCount: 0 }, ['leaves the routes', 'steps aside']],
  ['once it was drained', { isDrained: true }, ['leaves the routes', 'steps aside']],
  ['without a grace, and then nothing is handed over', { seconds: 0 }, ['leaves the routes']],
] as const) {
  test(`it goes at once ${name}`, async () => {
    const scene = setUp(options);
    await scene.clock.advanceSettling(0);
    equal(scene.node.isOver, true);
    deepEqual(scene.steps, steps);
  });
}
