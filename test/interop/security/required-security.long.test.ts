/** No node is laxer than its group requires: not a new one, a restarted one, or a restored one. */

import { deepEqual, doesNotMatch, equal, match, ok, rejects } from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { createSecureContext } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Client, Metadata } from '@grpc/grpc-js';
import { tlsChannelCredentials } from '../../../src/io/node/tls/tls-channel.ts';
import { serviceDefinition } from '../../../src/protocol/schema.ts';
import { type Credentials, signedHeaders } from '../../../src/protocol/security/signature.ts';
import { APP, CLUSTER_KEY, OPERATOR_HEADERS } from '../helpers/access-scene.ts';
import { openSender, writeCertificates } from '../helpers/secured-sender.ts';
import { type NodePlan, TestCluster, waitFor } from '../helpers/test-cluster.ts';

const run = promisify(execFile);
const cli = fileURLToPath(new URL('../../../src/bin/mq-raft.js', import.meta.url));
const WHO_ARE_YOU = /give your client an access key/;
const NO_KEY = /serves nobody.*needs access-key-file/s;

async function sceneOf(t: TestContext, nodeCount: 1 | 3) {
  const cluster = await TestCluster.plan({ nodeCount, httpHeaders: OPERATOR_HEADERS });
  t.after(() => cluster.close());
  const cwd = dirname(cluster.node('n1').directory);
  writeFileSync(join(cwd, 'access.key'), CLUSTER_KEY);
  writeFileSync(join(cwd, 'secret'), APP.secret);
  const { flags, ca } = writeCertificates(cwd);
  const anonymous = async (words: string, at: NodePlan, timeout = '8s') => {
    const args = [cli, ...words.split(' '), '--endpoints', at.raft, '--timeout', timeout];
    return (await run(process.execPath, args, { cwd })).stdout;
  };
  const mqRaft = (words: string, at = cluster.node('n1')) =>
    anonymous(`${words} --credentials access.key`, at, '30s');
  const send = (node: NodePlan, isTls: boolean, credentials: Credentials | null) =>
    Promise.all(
      (['grpc', 'remoting'] as const).map((port) => {
        const tls = isTls ? { ca } : null;
        const sender = openSender(port, node[port], { topic: 'payroll', tls, credentials });
        return sender.send().catch(String).finally(sender.close);
      }),
    );
  const isRefusedEverywhere = async (node: NodePlan, isTls: boolean, why: RegExp) => {
    for (const refusal of await send(node, isTls, null)) match(refusal ?? 'stored', why);
    for (const path of ['/metrics', '/api/topics']) {
      const response = await fetch(`http://${node.http}${path}`);
      equal(response.status, 401, path);
      match(await response.text(), why);
    }
    const commands = ['send payroll x', 'user add mallory --super', 'events --stale'];
    await Promise.all(
      commands.map(async (words) => {
        const failure = await anonymous(`${words}${isTls ? ' --ca ca.crt' : ''}`, node).catch(
          String,
        );
        match(failure.replace(/\s+/g, ' '), why, words);
      }),
    );
  };
  /** @returns how the new node is started */
  const add = async (nodeId: string, more = '') => {
    const { raft } = await cluster.addNode(nodeId);
    const printed = await mqRaft(`add ${nodeId} --addr ${raft} --no-wait -o json${more}`);
    const [, token = ''] = /"token":"([^"]+)"/.exec(printed) ?? [];
    return (args: readonly string[]) => {
      cluster.brokerArgs = args;
      return cluster.startNodeWith(nodeId, ['--join', cluster.node('n1').raft, `--token=${token}`]);
    };
  };
  const key = ['--access-key-file', join(cwd, 'access.key')];
  const tls = [...flags, '--tls-client-auth', 'optional'];
  return { cluster, ca, cwd, key, tls, mqRaft, send, isRefusedEverywhere, add };
}

/** The ports to which a RocketMQ 5 client is sent. */
async function routedPorts(node: NodePlan, ca: string): Promise<string> {
  const context = () => createSecureContext({ ca });
  const client = new Client(node.grpc, tlsChannelCredentials({ context, onPlainText: null }));
  const { path, requestSerialize, responseDeserialize } = serviceDefinition(
    'apache.rocketmq.v2.MessagingService',
  )['queryRoute']!;
  const metadata = Metadata.fromHttp2Headers({
    'x-mq-client-id': 'test',
    ...signedHeaders(APP, Date.now()),
  });
  return new Promise<string>((resolve, reject) => {
    const request = { topic: { name: 'payroll' } };
    client.makeUnaryRequest(
      path,
      requestSerialize,
      responseDeserialize,
      request,
      metadata,
      (error, reply) =>
        error === null
          ? resolve(
              JSON.stringify(reply)
                .match(/(?<="port":)\d+/g)
                ?.join() ?? '',
            )
          : reject(error),
    );
  }).finally(() => client.close());
}

test('founded with require-security, joined and restored', { timeout: 300_000 }, async (t) => {
  const { cluster, cwd, key, mqRaft, isRefusedEverywhere, add } = await sceneOf(t, 1);
  await cluster.startNameServer();
  cluster.brokerArgs = [...key, '--access-mode', 'enforce', '--require-security'];
  await cluster.startNode('n1');
  await cluster.leader();

  const start = await add('n2');
  await rejects(start([]), /exited with/);
  await waitFor('the reason', async () => /needs access-key-file/.exec(cluster.logOf('n2')));
  await start(key);
  await isRefusedEverywhere(cluster.node('n2'), false, WHO_ARE_YOU);
  await waitFor('the requirement in the log', async () =>
    /access-mode enforce/.exec(await mqRaft('cluster require')),
  );

  await mqRaft('backup copy');
  const restored = await cluster.addNode('m1');
  const members = `m1=${restored.raft}`;
  const restore = ['restore', 'copy', '--to', 'new', '--node', members, '--cluster-id', 'drill'];
  await run(process.execPath, [cli, ...restore], { cwd });
  cluster.brokerArgs = ['--dir', join(cwd, 'new/m1')];
  await cluster.startNodeWith('m1', [
    ...['--cluster-id', 'drill', '--group-id', 'broker-a', '--members', members],
    ...['--segment-size-bytes', String(4 * 2 ** 20)],
  ]);
  await isRefusedEverywhere(restored, false, NO_KEY);
});

test('raised in a running group, kept by every node, lowered', { timeout: 400_000 }, async (t) => {
  const { cluster, ca, key, tls, mqRaft, send, isRefusedEverywhere, add } = await sceneOf(t, 3);
  const [n1, n3] = [cluster.node('n1'), cluster.node('n3')];
  await cluster.startNameServer(tls);
  cluster.brokerArgs = [...key, ...tls];
  await Promise.all(cluster.nodes.map(({ nodeId }) => cluster.startNode(nodeId)));
  await cluster.leader();
  await mqRaft('user add app --super --secret-file secret');
  await mqRaft('topic create payroll');
  deepEqual(await send(n3, false, null), [null, null]);

  const all = '--access-mode enforce --tls-mode required --tls-client-auth nodes';
  match(
    await mqRaft(`cluster require ${all} --yes`),
    /the broker group requires access-mode enforce/,
  );
  await cluster.converged();
  for (const node of cluster.nodes) {
    await isRefusedEverywhere(node, true, WHO_ARE_YOU);
    for (const refusal of await send(node, false, APP)) ok(refusal !== null);
    deepEqual(await send(node, true, APP), [null, null]);
  }
  match(await mqRaft('status --ca ca.crt'), /requires +access-mode enforce, tls-mode required/);

  // The start line of the first releases: no mode, no key, no certificate.
  const start = await add('n4', ' --ca ca.crt');
  const bare = rejects(start([]), /exited with/);
  await cluster.said('n4', 'takes TLS only');
  for (const refusal of await send(cluster.node('n4'), false, null))
    match(refusal ?? '', /ECONNREFUSED/);
  await cluster.kill('n4');
  await bare;
  await start([...key, ...tls]);
  await isRefusedEverywhere(cluster.node('n4'), true, WHO_ARE_YOU);

  await cluster.kill('n3', 'SIGTERM');
  rmSync(join(n3.directory, 'derived'), { recursive: true });
  cluster.brokerArgs = tls;
  await cluster.startNode('n3');
  await isRefusedEverywhere(n3, true, NO_KEY);
  const ready = await fetch(`http://${n3.http}/readyz`);
  equal(ready.status, 503);
  match(await ready.text(), NO_KEY);
  match(cluster.logOf('n3'), /security\.cannot_comply/);
  await cluster.leader();
  deepEqual(await send(n1, true, APP), [null, null]);
  const ports = await routedPorts(n1, ca);
  deepEqual(
    [n1, n3].map(({ grpc }) => ports.includes(grpc.split(':')[1]!)),
    [true, false],
  );
  match(await mqRaft('status --ca ca.crt'), /n3: .*serves nobody/);
  const { groups } = JSON.parse(await mqRaft('status --ca ca.crt -o json'));
  equal(groups[0].required.tlsClientAuth, 'nodes');
  await rejects(mqRaft('check --ca ca.crt'), ({ stdout }: { stdout: string }) =>
    NO_KEY.test(stdout),
  );
  doesNotMatch(cluster.logOf('n3').split('cannot_comply').at(-1) ?? '', /namesrv\.reached/);

  const lower = 'cluster require --access-mode off --yes --ca ca.crt';
  await rejects(mqRaft(lower), /give --lower/);
  await mqRaft(`${lower} --lower`);
  await cluster.converged(['n1', 'n2']);
  deepEqual(await send(n1, true, null), [null, null]);
  match(cluster.logOf('n1'), /access\.operated.*accessMode=off mayLower=true.*"done"/);
});
