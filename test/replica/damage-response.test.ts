/** Damage that only a start can repair: when a replica ends, hands over first, or stays. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CorruptionError, type FatalError } from '../../src/base/errors.ts';
import { type NodeId, PhysicalOffset } from '../../src/base/units.ts';
import { type DamageEvent, DamageResponse } from '../../src/replica/damage-response.ts';
import { DamagedEntries } from '../../src/store/log/log-repairs.ts';
import { ReplicaGroup, type RunningNode } from './replica-group.ts';

const DAMAGE = new DamagedEntries(new CorruptionError('x.seg is missing'), PhysicalOffset(4096));

function responding({ replica }: RunningNode, group: ReplicaGroup) {
  const events: DamageEvent[] = [];
  const ends: FatalError[] = [];
  const response = new DamageResponse({
    replica,
    clock: group.clock,
    onEvent: (event) => events.push(event),
    onFatal: (error) => ends.push(error),
  });
  return { response, events, ends };
}

async function followerOf(group: ReplicaGroup): Promise<RunningNode> {
  const leader = await group.leader();
  const id = group.nodeIds.find((nodeId) => nodeId !== leader.nodeId);
  assert.ok(id !== undefined);
  return group.node(id);
}

test('a follower ends at once, with exit code 76 and the next start looks there', async (t) => {
  const group = await ReplicaGroup.started();
  await group.pinned();
  const follower = await followerOf(group);
  const distrust = t.mock.method(follower.replica.log, 'distrustIndex');
  const { response, events, ends } = responding(follower, group);
  response.endWhenSpared(DAMAGE);
  await group.until('the end', () => ends.length === 1);
  assert.equal(ends[0]?.reason, 'logDamaged');
  assert.match(ends[0]?.message ?? '', /x\.seg is missing\. This node exits/);
  assert.deepEqual(
    distrust.mock.calls.map((call) => call.arguments),
    [[4096]],
  );
  assert.deepEqual(events, []);
  response.endWhenSpared(DAMAGE);
  await group.pass(100);
  assert.equal(ends.length, 1, 'it ends once');
  await group.stopAll();
});

test('a leader hands over before it ends', async () => {
  const group = await ReplicaGroup.started();
  await group.pinned();
  const leader = await group.leader();
  const { response, events, ends } = responding(leader, group);
  response.endWhenSpared(DAMAGE);
  await group.until('the end', () => ends.length === 1);
  assert.deepEqual(
    events.map(({ kind }) => kind),
    ['handingOver'],
  );
  assert.notEqual(leader.replica.status().role, 'leader', 'it leads no more when it ends');
  await group.stopAll();
});

test('who makes the majority stays until another one is back', async () => {
  const group = await ReplicaGroup.started();
  await group.pinned();
  const follower = await followerOf(group);
  const leader = await group.leader();
  const third = group.nodeIds.find((id) => id !== leader.nodeId && id !== follower.nodeId);
  await group.stop(third as NodeId);
  await group.until('it is missed', () => {
    const { peers } = follower.replica.status();
    return peers.some(({ nodeId, connected }) => nodeId === third && !connected);
  });
  const { response, events, ends } = responding(follower, group);
  response.endWhenSpared(DAMAGE);
  await group.pass(20_000);
  assert.deepEqual(ends, []);
  assert.deepEqual(
    events.map((event) => (event.kind === 'damageKept' ? event.why : event.kind)),
    ['the broker group would lose its quorum without this node'],
  );
  await group.start(third as NodeId);
  await group.until('the end', () => ends.length === 1);
  await group.stopAll();
});

test('the only voter stays, and says so', async () => {
  const group = await ReplicaGroup.started({ size: 1 });
  const leader = await group.leader();
  const { response, events, ends } = responding(leader, group);
  response.endWhenSpared(DAMAGE);
  await group.pass(20_000);
  assert.deepEqual(ends, []);
  assert.equal(events.length, 1);
  response.stop();
  await group.stopAll();
});
