/** A consumer that tells its zone reads at the follower there. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { NodeId, QueueOffset } from '../../src/base/units.ts';
import { FOLLOWER_READS } from '../../src/broker/common/limits/pull.ts';
import { messageIdOf } from '../../src/protocol/message/message-record.ts';
import { bootstrapMembership, type Member } from '../../src/raft/membership.ts';
import type { PeerStatus } from '../../src/replica/replica.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { LEADER, messagesIn, openFollowerScene, pullAt, sendNumbered } from './follower-scene.ts';

const FOLLOWER = NodeId('n3');
const NEAR = { zone: 'near', waitMs: 2_000 };

/** The consumer has read the only message at the leader. */
async function inZones(ofFollower: Partial<Member> = {}, tags: readonly string[] = []) {
  const scene = await openFollowerScene();
  const { leader, replica } = scene;
  const ids = [leader.replica.nodeId, LEADER, FOLLOWER];
  const founded = bootstrapMembership(ids.map((nodeId) => ({ nodeId, raftAddress: 'n:1' })));
  const members = founded.members.map((member) =>
    member.nodeId === FOLLOWER
      ? { ...member, zone: 'near', ...ofFollower }
      : { ...member, zone: 'far' },
  );
  for (const each of [leader.replica, replica]) each.membership = { ...founded, members };
  await sendNumbered(leader, 1);
  for (const from of [0, 0]) await leader.serve(pullAt(from, { filter: { tags } }), 'pulled');
  scene.catchUp();
  scene.asked.length = 0;
  const placeFor = async (zone: string) =>
    (await leader.serve(pullAt(0, { zone }), 'pulled')).nextPullAt;
  return { ...scene, placeFor };
}

test('the leader sends a consumer to its zone only if that has a current follower that serves', async () => {
  const { leader, placeFor } = await inZones();
  equal(await placeFor('near'), 'follower');
  equal(await placeFor('far'), undefined);
  equal(await placeFor('elsewhere'), undefined);
  leader.replica.connected.delete(FOLLOWER);
  equal(await placeFor('near'), undefined);
  equal(await (await inZones({ isStandby: true })).placeFor('near'), undefined);
});

test('a consumer returns to the leader when its follower lags, stalls or must not serve the pull', async () => {
  const { leader, placeFor } = await inZones();
  const status = leader.replica.status.bind(leader.replica);
  const placeWith = (changes: Partial<PeerStatus>) => {
    leader.replica.status = () => ({
      ...status(),
      peers: status().peers.map((peer) =>
        peer.nodeId === FOLLOWER ? { ...peer, ...changes } : peer,
      ),
    });
    return placeFor('near');
  };
  equal(await placeWith({ lagBytes: FOLLOWER_READS.zoneLagBytesMax + 1 }), undefined);
  equal(await placeWith({ isDiskStalled: true }), undefined);
  equal(await placeWith({ lagBytes: FOLLOWER_READS.zoneLagBytesMax }), 'follower');
  const pinned = await leader.serve(pullAt(0, { zone: 'near', allowsFollower: false }), 'pulled');
  equal(pinned.nextPullAt, undefined);
});

test('at the end of the queue the follower waits for the next message, and serves it', async () => {
  const { asked, call, catchUp, clock, leader } = await inZones();
  await sendNumbered(leader, 1, 'b');
  clock.setTimer(FOLLOWER_READS.zoneWaitMsMax / 2, catchUp);
  const pulled = await call(pullAt(1, NEAR));
  deepEqual(messagesIn(pulled).map(messageIdOf), ['b0']);
  equal(pulled.nextPullAt, 'follower');
  deepEqual(asked, ['pullPermit']);
});

test('the follower does not skip a message that has come during the wait, since the filter may have changed', async () => {
  const { call, catchUp, clock, leader } = await inZones({}, ['other']);
  await sendNumbered(leader, 1, 'b');
  clock.setTimer(FOLLOWER_READS.zoneWaitMsMax / 2, catchUp);
  const pull = pullAt(1, { ...NEAR, filter: { tags: ['other'] } });
  deepEqual([(await call(pull)).nextOffset, (await call(pull)).nextOffset], [1, 2]);
});

test('a message that does not reach the follower in time comes from the leader, as does the end', async () => {
  const { asked, call, leader } = await inZones();
  await sendNumbered(leader, 1, 'b');
  deepEqual(messagesIn(await call(pullAt(1, NEAR))).map(messageIdOf), ['b0']);
  const end = await call(pullAt(2, { ...NEAR, waitMs: 0 }));
  deepEqual([end.outcome, end.nextPullAt], ['nothingNew', 'follower']);
  deepEqual(asked, ['pull', 'pull']);
});

test('a reset that the follower has not applied still reaches the consumer', async () => {
  const { call, catchUp, leader } = await inZones();
  await sendNumbered(leader, 1, 'b');
  catchUp();
  const queue = { group: GROUP, topic: TOPIC, queueId: 0 };
  await leader.serve({ kind: 'offsetPut', ...queue, queueOffset: QueueOffset(1) }, 'offsetKept');
  const reset = { ...queue, to: { kind: 'earliest' }, dryRun: false } as const;
  await leader.serve({ kind: 'resetOffset', ...reset }, 'offsetReset');
  const pulled = await call(pullAt(1, NEAR));
  deepEqual([pulled.outcome, pulled.nextOffset], ['moved', 0]);
});
