/** An idle group sleeps through most ticks, and reacts no later for it. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { ELECTION_TIMEOUT_TICKS_MAX, IDLE_HEARTBEAT_TICKS } from '../../src/raft/limits.ts';
import { RaftCore } from '../../src/raft/raft-core.ts';
import { DISK_STALLED_MS, TICK_MS } from '../../src/replica/limits.ts';
import { messageProposal, ReplicaGroup, type RunningNode } from './replica-group.ts';

const HEARTBEAT_MS = IDLE_HEARTBEAT_TICKS * TICK_MS;
const ELECTION_TIMEOUT_MS_MAX = ELECTION_TIMEOUT_TICKS_MAX * TICK_MS;

async function idleGroup(seed = 1): Promise<ReplicaGroup> {
  const group = await ReplicaGroup.started({ seed });
  await group.createTopic();
  await group.pinned();
  await group.pass(ELECTION_TIMEOUT_MS_MAX + HEARTBEAT_MS);
  return group;
}

test("only the leader's timer wakes an idle group, once for each heartbeat", async (t) => {
  const group = await idleGroup();
  const setTimer = group.clock.setTimer.bind(group.clock);
  let firedCount = 0;
  t.mock.method(group.clock, 'setTimer', (delayMs: number, onFire: () => void) =>
    setTimer(delayMs, () => {
      firedCount++;
      onFire();
    }),
  );
  await group.pass(HEARTBEAT_MS);
  const counts = () => {
    const metrics = [...group.running.values()].map(({ replica }) => replica.metrics());
    const frameCount = metrics.reduce((sum, { peers }) => sum + peers.framesSent, 0);
    return [firedCount, frameCount, ...metrics.map(({ tickDelays }) => tickDelays.count)];
  };
  const before = counts();
  const beatCount = 20;
  await group.pass(beatCount * HEARTBEAT_MS);
  const tickCount = beatCount * IDLE_HEARTBEAT_TICKS;
  deepEqual(
    counts().map((count, at) => count - before[at]!),
    [beatCount, 4 * beatCount, tickCount, tickCount, tickCount],
  );
  await group.stopAll();
});

type Fault = (group: ReplicaGroup, leader: RunningNode) => unknown;

const FAULTS: Record<string, Fault> = {
  'the leader is killed': (group, leader) => group.kill(leader.nodeId),
  'all frames are lost': (group) => {
    group.network.post = () => {};
  },
  "the leader's disk hangs": async (group, leader) => {
    leader.log.holding = true;
    leader.log.pendingMs = 1;
    void leader.replica.propose(messageProposal(0));
    await group.pass(HEARTBEAT_MS);
    leader.log.pendingMs = DISK_STALLED_MS + 1;
  },
};

/** When each node changed its role or its leader, after a fault at the given time. */
async function reactionsTo(fault: Fault, afterMs: number): Promise<readonly string[]> {
  const group = await idleGroup(afterMs);
  const leader = await group.leader();
  const changes: string[] = [];
  for (const { nodeId, replica } of group.running.values()) {
    replica.onRoleChange(({ role, leader }) =>
      changes.push(`${group.clock.monotonicMs()} ms: ${nodeId} is ${role}, ${leader} leads`),
    );
  }
  await group.pass(afterMs);
  await fault(group, leader);
  await group.pass(3_000);
  return changes.toSorted();
}

function neverSleep(t: TestContext) {
  return t.mock.getter(RaftCore.prototype, 'ticksUntilDue', () => 1);
}

for (const [name, fault] of Object.entries(FAULTS)) {
  test(`when ${name}, every node reacts at the same time as without sleeping`, async (t) => {
    for (const afterMs of [10, 210, 460]) {
      const sleeping = await reactionsTo(fault, afterMs);
      const awake = neverSleep(t);
      ok(sleeping.length > 0);
      equal(sleeping.join('\n'), (await reactionsTo(fault, afterMs)).join('\n'));
      awake.mock.restore();
    }
  });
}
