/** A follower whose copy lacks a topic does not decide alone which broker group stores a send. */
import { deepEqual } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { ClusterGateway } from '../../src/broker/cluster/cluster-gateway.ts';
import { ask } from '../../src/broker/common/broker-api.ts';
import { NEVER } from '../../src/broker/common/call-scope.ts';
import { outgoing } from './broker-fixture.ts';
import { openFollowerScene } from './follower-scene.ts';
import { Groups } from './groups-fixture.ts';

const PUT = { kind: 'topicPut', topic: 'refunds', queueCount: 1 } as const;
const SEND = { kind: 'send', messages: [outgoing({ topic: PUT.topic })], clientId: 'p1' } as const;

/** Another broker group has the topic. */
async function openScene(t: TestContext) {
  const scene = await openFollowerScene();
  const { clock, leader, replica } = scene;
  const other = await new Groups().add(t, 'broker-z');
  await other.serve(PUT, 'topicPut');
  const route = { group: other.groupId, topic: other.gateway.local.topic(PUT.topic) };
  const gateway = new ClusterGateway({
    own: scene.gateway,
    groupId: replica.status().groupId,
    clock,
    others: {
      names: [other.groupId],
      isKnown: true,
      ask: (_, request) => other.call(request),
      routes: async () => [{ ...route, nodes: [], hasLeader: true }],
      refresh: async () => true,
      forget: () => undefined,
      close: () => undefined,
    },
  });
  t.after(() => gateway.close());
  const send = () =>
    ask(gateway, SEND, { deadlineAtMonotonicMs: clock.monotonicMs() + 3_000, signal: NEVER });
  const counts = () => [leader, other].map(({ broker }) => broker.counters.sent);
  return { ...scene, send, counts };
}

test('a retry at a follower that is behind is recognised by its own leader', async (t) => {
  const { counts, leader, send } = await openScene(t);
  await leader.serve(PUT, 'topicPut');
  await leader.serve(SEND, 'sent');
  await send();
  deepEqual(counts(), [1, 0]);
});

test('a send is passed on if the leader lacks the topic too, and that is no refusal', async (t) => {
  const { counts, follower, leader, send } = await openScene(t);
  await send();
  const refused = [leader.broker, follower].map(({ counters }) => counters.rejected.topicNotFound);
  deepEqual([...counts(), ...refused], [0, 1, 0, 0]);
});

test('a node without a leader passes the send on', async (t) => {
  const { counts, loseLeader, send } = await openScene(t);
  await loseLeader();
  await send();
  deepEqual(counts(), [0, 1]);
});
