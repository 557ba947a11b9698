/** A node is cut off from its peers, but not from the clients that ask it for their routes. */
import { deepEqual } from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { signedHeaders } from '../../src/protocol/security/signature.ts';
import type { RouteAnswer } from '../grpc/requests.ts';
import { APP } from '../interop/helpers/access-scene.ts';
import { aWorkingDirectory } from '../interop/helpers/dev-process.ts';
import {
  checkOrder,
  KEYED_CATCH_UP_MS,
  KEYED_TOPICS,
  keyedPrograms,
} from '../interop/helpers/keyed-clients.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../interop/helpers/owner.ts';
import { rawClient } from '../interop/helpers/raw-calls.ts';
import { Cluster, until } from './harness/cluster.ts';
import { lookAtMachine } from './harness/machine.ts';
import { Slot } from './harness/slot.ts';
import { Recorder } from './history/recorder.ts';
import { HEAL_TIMEOUT_MS } from './limits.ts';
import { planOf } from './run.ts';
import { cell } from './smoke-cell.ts';
import { end, startKeyed } from './workloads/keyed.ts';

/** The only voter beyond the link between the sites. */
const FAR = 'n3';
const KEY_COUNT = 8;

const programs = await keyedPrograms();
const machine = await lookAtMachine();
const skip = typeof programs === 'string' ? programs : (machine.namespaces ?? false);

async function startTwoSites(owner: Owner): Promise<Cluster> {
  const slot = await Slot.claim();
  owner.after(() => slot.remove());
  const recorder = new Recorder(join(aWorkingDirectory(owner), 'run'));
  const plan = planOf(cell([], { workloads: ['sites'] }));
  const cluster = await Cluster.create({ plan, machine, slot, recorder });
  owner.after(() => cluster.stop().then(() => cluster.destroy()));
  await cluster.start();
  return cluster;
}

test('gRPC clients leave a cut-off node for the leader, and return afterwards', { skip }, () =>
  owning(async (owner) => {
    const cluster = await startTwoSites(owner);
    const { grpc } = cluster.network.forClients(FAR);
    const releases: (() => Promise<void>)[] = [];
    const clients = await startKeyed({ cluster, grpcEndpoints: [grpc] }, releases);
    for (const release of releases) owner.after(release);
    const { client } = clients.find(({ topic }) => topic === KEYED_TOPICS.grpc)!;
    const raw = rawClient(owner, grpc);
    const routedNodes = async () => {
      for (const [name, value] of Object.entries(signedHeaders(APP, Date.now()))) {
        raw.metadata.set(name, value);
      }
      const request = { topic: { name: KEYED_TOPICS.grpc } };
      const { messageQueues } = await raw.call<RouteAnswer>('queryRoute', request);
      return [...new Set(messageQueues.map(({ broker }) => broker?.name.split('-')[1]))].sort();
    };

    await cluster.siteLink!.cut();
    const named = await until('a route without the cut-off node', HEAL_TIMEOUT_MS, async () => {
      const nodes = await routedNodes();
      return nodes.includes(FAR) ? null : nodes;
    });
    deepEqual(named, [await cluster.untilLeader(HEAL_TIMEOUT_MS)]);

    const earlier = new Set(client.sent.keys());
    const hasEveryKey = () => {
      const later = client.received.filter(({ messageId }) => !earlier.has(messageId));
      const keys = new Set(later.map(({ way, body }) => `${way} ${body.split(' ')[0]}`));
      return keys.size === KEY_COUNT * new Set(client.received.map(({ way }) => way)).size;
    };
    await client.until('a new message of every key', hasEveryKey, KEYED_CATCH_UP_MS);

    await cluster.siteLink!.mend();
    const hasAllNodes = async () => (await routedNodes()).length === cluster.nodes.length || null;
    await until('a route with all nodes', HEAL_TIMEOUT_MS, hasAllNodes);
    await end(client);
    checkOrder(client);
  }, LONG_BODY_TIMEOUT_MS),
);
