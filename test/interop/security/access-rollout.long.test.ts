/** Access control is enabled in a running cluster, in the order of docs/access.md. */

import { equal, match } from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { accessReports } from '../../../src/client/access-reports.ts';
import { setNodeSigner } from '../../../src/io/node-channel.ts';
import {
  type Credentials,
  clusterKeysOf,
  signedHeaders,
} from '../../../src/protocol/security/signature.ts';
import { aMessage } from '../../page/shop.ts';
import { APP, CLUSTER_KEY, OPERATOR_HEADERS, REFUSED } from '../helpers/access-scene.ts';
import { clientOf } from '../helpers/audit.ts';
import { openSender } from '../helpers/secured-sender.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

test('off, observe, enforce: the group serves at every step', { timeout: 400_000 }, async (t) => {
  const cluster = await TestCluster.start({ httpHeaders: OPERATOR_HEADERS });
  t.after(() => cluster.close());
  const keyPath = join(cluster.node('n1').directory, '../access.key');
  writeFileSync(keyPath, CLUSTER_KEY);
  const send = (nodeId: string, credentials: Credentials | null) => {
    const sender = openSender('grpc', cluster.node(nodeId).grpc, {
      topic: 'orders',
      tls: null,
      credentials,
    });
    return sender.send().finally(() => sender.close());
  };
  const rollOut = async (mode: string, credentials: Credentials | null): Promise<void> => {
    cluster.brokerArgs = ['--access-mode', mode, '--access-key-file', keyPath];
    for (const { nodeId } of cluster.nodes) {
      await cluster.kill(nodeId, 'SIGTERM');
      const other = nodeId === 'n1' ? 'n2' : 'n1';
      await waitFor(
        `a send without ${nodeId}`,
        async () => (await send(other, credentials)) === null || null,
      );
      await cluster.startNode(nodeId);
    }
    await cluster.leader();
  };
  const anonymous = clientOf(cluster);
  t.after(() => anonymous.close());
  await anonymous.send([aMessage('later', 'x', { deliverAtMs: Date.now() + 3_600_000 })]);
  await rollOut('observe', null);

  await cluster.kill('namesrv', 'SIGTERM');
  await cluster.startNameServer(['--access-key-file', keyPath]);
  await waitFor(
    'signed registrations',
    async () =>
      (cluster.logOf('namesrv').split('process.stopping')[1] ?? '').split('node_joined').length >
        3 || null,
    90_000,
  );
  setNodeSigner(() => signedHeaders(clusterKeysOf(CLUSTER_KEY).operator, Date.now()));
  const client = clientOf(cluster);
  t.after(() => client.close());
  await client.userChange({ ...APP, mayCreate: true, isSuper: true });
  match(JSON.stringify(await accessReports(client)), /SendMessage/);

  await rollOut('enforce', APP);
  equal(await send('n1', APP), null);
  match((await send('n1', null)) ?? '', REFUSED);
});
