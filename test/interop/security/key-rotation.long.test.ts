/** The cluster key of two broker groups is replaced under load, with a node down and the command killed halfway. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { type Credentials, clusterKeysOf } from '../../../src/protocol/security/signature.ts';
import { APP, CLUSTER_KEY } from '../helpers/access-scene.ts';
import { aWorkingDirectory, CommandProcess } from '../helpers/dev-process.ts';
import { openSender, writeCertificates } from '../helpers/secured-sender.ts';
import { type NodePlan, TestCluster, waitFor } from '../helpers/test-cluster.ts';

const SEND_PAUSE_MS = 10;
const OLD = clusterKeysOf(CLUSTER_KEY);
const SERVERS = ['a1', 'a2', 'a3', 'b1', 'namesrv', 'archiver'];

/** Every server has a key file of its own. The operator's is `access.key`. */
async function openScene(t: TestContext, clientAuth: 'nodes' | 'off') {
  const cwd = aWorkingDirectory(t);
  const keyOf = (name: string) => join(cwd, `${name}.key`);
  for (const name of [...SERVERS, 'access', 'stolen']) writeFileSync(keyOf(name), CLUSTER_KEY);
  const { flags, ca, caPath } = writeCertificates(cwd);
  const flagsOf = (name: string) => [
    ...[...flags, '--tls-mode', 'required', '--tls-client-auth', clientAuth],
    ...['--access-key-file', keyOf(name)],
  ];
  const common = { brokerArgs: ['--access-mode', 'enforce'], argsOf: flagsOf };
  const a = await TestCluster.plan({ ...common, nodePrefix: 'a' });
  t.after(() => a.close());
  const ofB = { nodeCount: 1, nodePrefix: 'b', groupId: 'broker-b' } as const;
  const b = await TestCluster.plan({ ...common, ...ofB, nameServer: a.nameServer });
  t.after(() => b.close());
  const start = (words: string, key = 'access') =>
    new CommandProcess(t, cwd, [
      ...words.split(' '),
      ...['--namesrv', a.nameServer, '--ca', caPath, '--credentials', keyOf(key)],
      ...['--timeout', '30s'],
    ]);
  const run = async (words: string) => {
    const { code, stdout, stderr } = await start(words).end();
    if (code !== 0) throw new Error(`${words}: ${stdout}${stderr}`);
    return stdout;
  };
  await a.startNameServer(flagsOf('namesrv'));
  await Promise.all(a.nodes.map(({ nodeId }) => a.startNode(nodeId)));
  writeFileSync(join(cwd, 'app.secret'), APP.secret);
  await run('user add app --secret-file app.secret');
  await run('acl allow --user app --topic orders --action pub');
  await b.startNode('b1');
  await waitFor('the second broker group', async () =>
    /broker-b\/b1 +\w+ +1 +1\b/.test((await start('key show').end()).stdout) ? true : null,
  );
  await run('topic create orders');
  const senderAt = (node: NodePlan, port: 'grpc' | 'remoting', credentials: Credentials) => {
    const sender = openSender(port, node[port], { topic: 'orders', tls: { ca }, credentials });
    t.after(() => sender.close());
    return sender;
  };
  const copyTo = (names: readonly string[]) => {
    for (const name of names) copyFileSync(keyOf('access'), keyOf(name));
  };
  return { caPath, flagsOf, cwd, a, b, start, run, senderAt, copyTo, keyOf };
}

type Scene = Awaited<ReturnType<typeof openScene>>;

/** No send is repeated. @returns what ends the load, and gives every refusal */
function startLoad(t: TestContext, { senderAt }: Scene, nodes: readonly NodePlan[]) {
  const refusals: string[] = [];
  let [isOver, count] = [false, 0];
  t.after(() => {
    isOver = true;
  });
  const loops = nodes.flatMap((node) =>
    (['grpc', 'remoting'] as const).map(async (port) => {
      const sender = senderAt(node, port, APP);
      for (; !isOver; count++) {
        const refusal = await sender.send().catch(String);
        if (refusal !== null) refusals.push(`${node.nodeId} ${port}: ${refusal}`);
        await delay(SEND_PAUSE_MS);
      }
    }),
  );
  return async () => {
    isOver = true;
    await Promise.all(loops);
    t.diagnostic(`${count} sends`);
    return refusals;
  };
}

async function rotateWithFailures(scene: Scene, down: string): Promise<string> {
  const { a, start, copyTo } = scene;
  const rotate = 'key rotate --key-file access.key';
  await a.kill(down);
  const first = start(`${rotate} --yes`);
  await first.written('stderr', /Copy access\.key over/);
  copyTo(SERVERS.filter((name) => name !== down));
  await first.written('stderr', new RegExp(`waiting for broker-a/${down}: does not answer\n`));
  await a.startNode(down);
  await first.written('stderr', new RegExp(`waiting for broker-a/${down}: lacks the new key\n`));
  copyTo([down]);
  await first.written('stderr', /step 2 of 3[\s\S]*Copy access\.key over/);
  copyTo(['a1', 'b1']);
  first.kill('SIGKILL');
  await first.end();
  match((await start('check --broker-group broker-a').end()).stdout, /accepts the keys/);

  const second = start(rotate);
  await second.written('stderr', /step 2 of 3[\s\S]*Copy access\.key over/);
  copyTo(SERVERS.filter((name) => name !== 'archiver'));
  await second.written('stderr', /waiting for the archiver: still uses the old key\n/);
  copyTo(['archiver']);
  await second.written('stderr', /step 3 of 3[\s\S]*Copy access\.key over/);
  copyTo(SERVERS.filter((name) => name !== 'namesrv'));
  await second.written('stderr', /waiting for name server \S+ still accepts the old key\n/);
  copyTo(['namesrv']);
  const { code, stdout, stderr } = await second.end();
  equal(code, 0, stderr);
  return stdout;
}

/** The copy runs with the new key, and its backup has the secrets under the old one. */
async function restoreFromBefore(t: TestContext, scene: Scene): Promise<void> {
  const { caPath, cwd, flagsOf, keyOf, senderAt } = scene;
  const copy = await TestCluster.plan({
    nodeCount: 1,
    nodePrefix: 'm',
    directoryOf: (nodeId) => join(cwd, 'copy', nodeId),
    brokerArgs: ['--access-mode', 'enforce'],
    argsOf: () => flagsOf('access'),
  });
  t.after(() => copy.close());
  const node = copy.node('m1');
  const run = (words: string) => new CommandProcess(t, cwd, words.split(' ')).end();
  const restored = await run(`restore before --to copy --node m1=${node.raft} --cluster-id drill`);
  equal(restored.code, 0, restored.stderr);
  await copy.startNameServer(flagsOf('namesrv'));
  await copy.startRenamed('m1', 'drill');
  const target = `--endpoints ${node.raft} --ca ${caPath} --credentials ${keyOf('access')}`;
  const isUnopened = async () =>
    /no key opens 1 secret/.test((await run(`key show ${target}`)).stdout);
  await waitFor('the secret that no key opens', async () => (await isUnopened()) || null);
  const sender = senderAt(node, 'grpc', APP);
  ok((await sender.send()) !== null);
  const resealed = await run(`key reseal access.key.before-2 ${target}`);
  equal(resealed.code, 0, resealed.stderr);
  await waitFor('a send after the reseal', async () => (await sender.send()) === null || null);
  match((await senderAt(node, 'grpc', OLD.operator).send()) ?? '', /different cluster key/);
}

for (const clientAuth of ['nodes', 'off'] as const) {
  const how = clientAuth === 'nodes' ? 'certificates' : 'the key';
  test(`no send fails in a rotation, with nodes that know each other by ${how}`, async (t) => {
    const scene = await openScene(t, clientAuth);
    const { a, b, cwd, keyOf, run, senderAt, start } = scene;
    const { leader } = JSON.parse(await run('status -o json')).groups[0];
    const down = leader === 'a3' ? 'a2' : 'a3';
    writeFileSync(keyOf('token'), await run('user token app'));
    const archiver = start('archive run archive --signing-key signing.key', 'archiver');
    await archiver.written('stderr', /Entries can expire/);
    const stop = startLoad(
      t,
      scene,
      [...a.nodes, ...b.nodes].filter((at) => at.nodeId !== down),
    );
    const thief = senderAt(b.node('b1'), 'grpc', OLD.operator);
    equal(await thief.send(), null);
    await run('backup before --broker-group broker-a');

    match(await rotateWithFailures(scene, down), /key reseal access\.key\.before-2/);

    match((await thief.send()) ?? '', /different cluster key/);
    for (const node of [...a.nodes, ...b.nodes]) {
      for (const port of ['grpc', 'remoting'] as const) {
        equal(await senderAt(node, port, APP).send(), null);
        for (const credentials of [OLD.node, OLD.operator])
          match((await senderAt(node, port, credentials).send()) ?? '', /different cluster key/);
      }
    }
    match((await start('user list', 'stolen').end()).stderr, /different cluster key/);
    match((await start('send orders hello', 'token').end()).stderr, /token/);
    match(await run('key show'), /(broker-\w\/\w\d +\w{8} +2 +1\n.*){4}/s);
    match(
      (await start('check --broker-group broker-a -o json').end()).stdout,
      /generation 2, age in days: 0/,
    );
    deepEqual(await stop(), []);
    ok(archiver.isRunning, archiver.stderr);
    const [{ key }] = JSON.parse(readFileSync(join(cwd, 'access.key'), 'utf8')).clusterKeys;
    for (const { nodeId } of a.nodes) ok(!a.logOf(nodeId).includes(key));

    await b.kill('b1');
    await b.startNode('b1');
    const restarted = senderAt(b.node('b1'), 'grpc', APP);
    await waitFor('a send after a restart', async () => (await restarted.send()) === null || null);
    await restoreFromBefore(t, scene);
  });
}
