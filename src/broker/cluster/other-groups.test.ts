import { deepEqual, equal, rejects } from 'node:assert/strict';
import { getMaxListeners } from 'node:events';
import { test } from 'node:test';
import { aGroupRoute, MemoryCluster, MemoryNameServer } from '../../../test/cli/memory-cluster.ts';
import { ManualClock } from '../../../test/memory/manual-clock.ts';
import { MqClient } from '../../client/mq-client.ts';
import { NodeDirectory } from '../../client/node-directory.ts';
import type { TopicRoute } from '../common/broker-api.ts';
import { OtherGroups } from './other-groups.ts';

const TOPIC = 'orders';

async function aView(isNameServerUp = true) {
  const clock = new ManualClock();
  const route: TopicRoute = { group: 'b', topic: null, nodes: [], hasLeader: true };
  const cluster = new MemoryCluster(() => {
    return { kind: 'answer', response: { kind: 'topicRoute', route } };
  });
  const nameServer = new MemoryNameServer('ns:1', [
    aGroupRoute(['n1'], { group: 'a' }),
    aGroupRoute(['m1'], { group: 'b' }),
    aGroupRoute(['x1'], { group: 'c', cluster: 'another' }),
  ]);
  const client = new MqClient({
    directory: new NodeDirectory({ nameServers: [nameServer], endpoints: [], clock }),
    connect: (address) => cluster.connect(address),
    clock,
    timeoutMs: 1_000,
  });
  const own = { clusterId: 'dev', groupId: 'a', hasNameServers: true };
  nameServer.isUp = isNameServerUp;
  const others = new OtherGroups({ ...own, client, clock });
  await others.start();
  return { clock, cluster, nameServer, others };
}

test('the other groups of the cluster are known, and stay so while the name servers are away', async () => {
  const { clock, nameServer, others } = await aView();
  deepEqual(others.names, ['b']);
  nameServer.isUp = false;
  await clock.advanceSettling(60_000);
  deepEqual(others.names, ['b']);
  others.close();
  equal(clock.timerCount, 0);
});

test('the groups are unknown until a name server has answered', async () => {
  const { nameServer, others } = await aView(false);
  equal(others.isKnown, false);
  equal(await others.refresh(), false);
  nameServer.isUp = true;
  equal(await others.refresh(), true);
  deepEqual([others.isKnown, others.names], [true, ['b']]);
  others.close();
});

test('a group is asked about a topic once in a while, and after a change', async () => {
  const { clock, cluster, others } = await aView();
  await Promise.all([others.routes(TOPIC), others.routes(TOPIC)]);
  await others.routes(TOPIC);
  equal(cluster.calls.length, 1);
  others.forget(TOPIC);
  await others.routes(TOPIC);
  await clock.advanceSettling(5_000);
  await others.routes(TOPIC);
  equal(cluster.calls.length, 3);
  others.close();
});

test('what a group had is remembered while it does not answer', async () => {
  const { clock, cluster, others } = await aView();
  await others.routes(TOPIC);
  cluster.down.add('m1:raft');
  await clock.advanceSettling(5_000);
  const asking = others.routes(TOPIC);
  await clock.advanceSettling(2_000);
  deepEqual(await asking, [{ group: 'b', topic: null, nodes: [], hasLeader: false }]);
  const context = {
    deadlineAtMonotonicMs: clock.monotonicMs(),
    signal: new AbortController().signal,
  };
  await rejects(others.ask('z', { kind: 'topicList' }, context), { code: 'timeout' });
  others.close();
});

test('calls to many groups can share a signal without a warning about a leak', async () => {
  const { clock, others } = await aView();
  const { signal } = new AbortController();
  const context = { deadlineAtMonotonicMs: clock.monotonicMs() + 1_000, signal };
  await others.ask('b', { kind: 'topicRoute', topic: TOPIC }, context);
  equal(getMaxListeners(signal), Number.POSITIVE_INFINITY);
  others.close();
});
