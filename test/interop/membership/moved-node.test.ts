/** A node that calls its peers from an address at which they do not look for it, as a clone or a moved machine does. */
import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import type { Answer } from '../../grpc/raw-client.ts';
import { owning } from '../helpers/owner.ts';
import { rawClient, sendRaw } from '../helpers/raw-calls.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const TOPIC = 'moved';

interface Route extends Answer {
  readonly messageQueues: readonly {
    readonly broker: { readonly endpoints: { readonly addresses: readonly { port: number }[] } };
  }[];
}

test('a node that its peers cannot call is in no route: it hears no leader, so polls would hang there', () =>
  owning(async (owner) => {
    const cluster = await TestCluster.start();
    owner.after(() => cluster.close());
    const leader = cluster.node(await cluster.leader());
    const [moved, staying] = cluster.nodes.filter((node) => node !== leader);
    const client = rawClient(owner, leader.grpc);
    await sendRaw(client, TOPIC, 'first');
    await cluster.kill(moved!.nodeId);
    const admissionCount = () =>
      cluster
        .logOf(leader.nodeId)
        .split('\n')
        .filter((line) => line.includes(`"peer":"${moved!.nodeId}","direction":"inbound"`))
        .filter((line) => line.includes('"event":"peer.up"')).length;
    const countBefore = admissionCount();
    await cluster.startDouble('moved', moved!.nodeId, moved!.directory);
    await waitFor(
      'the leader to admit its stream',
      async () => admissionCount() > countBefore || null,
    );

    const { messageQueues } = await client.call<Route>('queryRoute', { topic: { name: TOPIC } });
    const ports = messageQueues.flatMap(({ broker }) =>
      broker.endpoints.addresses.map(({ port }) => port),
    );
    const want = [leader, staying!].map(({ grpc }) => Number(grpc.split(':')[1]));
    deepEqual(new Set(ports), new Set(want));
  }));
