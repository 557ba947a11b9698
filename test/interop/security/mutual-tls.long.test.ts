/** A cluster secured as docs/tls.md describes, with certificates from `mq-raft cert`. The tests build on each other. */
import { doesNotMatch, equal, match, ok, rejects } from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { CLUSTER_KEY, OPERATOR_HEADERS } from '../helpers/access-scene.ts';
import { openSender } from '../helpers/secured-sender.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const run = promisify(execFile);
const cli = fileURLToPath(new URL('../../../src/bin/mq-raft.js', import.meta.url));
const NODES = ['n1', 'n2', 'n3'];
const CA = 'mq-raft-ca/ca.crt';
const pemOf = (name: string): string => `mq-raft-ca/issued/${name}.pem`;

suite('a cluster with mutual TLS', { timeout: 500_000 }, () => {
  const cwd = mkdtempSync(join(tmpdir(), 'mq-raft-mtls-'));
  let cluster: TestCluster;

  async function mqRaft(words: string, credentials = 'access.key'): Promise<string> {
    const common = [
      '--namesrv',
      cluster.nameServer,
      '--ca',
      CA,
      '--timeout',
      '30s',
      '--credentials',
      credentials,
    ];
    return (await run(process.execPath, [cli, ...words.split(' '), ...common], { cwd })).stdout;
  }

  function flagsOf(name: string, clientAuth: string): readonly string[] {
    const pem = join(cwd, pemOf(name));
    return [
      ...['--tls-cert', pem, '--tls-key', pem, '--tls-ca', join(cwd, CA), '--tls-mode', 'required'],
      ...['--tls-client-auth', clientAuth, '--access-key-file', join(cwd, 'access.key')],
    ];
  }

  function start(nodeId: string, clientAuth: string, name = nodeId): Promise<void> {
    cluster.brokerArgs = [...flagsOf(name, clientAuth), '--access-mode', 'enforce'];
    return cluster.startNode(nodeId);
  }

  function tlsOf(path: string | null) {
    const pem = path === null ? null : readFileSync(join(cwd, path));
    return { ca: readFileSync(join(cwd, CA)), ...(pem !== null && { cert: pem, key: pem }) };
  }

  function metricsStatus(path: string | null): Promise<number | undefined> {
    return new Promise((resolve, reject) => {
      const url = `https://${cluster.node('n1').http}/metrics`;
      get(url, { ...tlsOf(path), agent: false }, (response) =>
        resolve(response.resume().statusCode),
      ).on('error', reject);
    });
  }

  /** Every send must succeed until all servers have logged the event `count` times. */
  async function sendUntil(event: string, count: number): Promise<void> {
    const hasLogged = (name: string) => cluster.logOf(name).split(event).length > count;
    await waitFor(
      event,
      async () => {
        await mqRaft('send orders hello');
        return [...NODES, 'namesrv'].every(hasLogged) || null;
      },
      90_000,
    );
  }

  before(async () => {
    cluster = await TestCluster.plan({ httpHeaders: OPERATOR_HEADERS });
    writeFileSync(join(cwd, 'access.key'), CLUSTER_KEY);
    await mqRaft('cert init');
    for (const name of [...NODES, 'ns --role namesrv'])
      await mqRaft(`cert issue ${name} --host 127.0.0.1`);
    await mqRaft('cert issue alice --role user');
    await cluster.startNameServer(flagsOf('ns', 'nodes'));
    // n3 is one step behind in the migration.
    await Promise.all([start('n1', 'nodes'), start('n2', 'nodes'), start('n3', 'optional')]);
    await cluster.leader();
    await mqRaft('user add alice');
    await mqRaft('acl allow --user alice --topic orders --action pub');
    await mqRaft('acl allow --user alice --cluster --action get');
  });

  after(async () => {
    await cluster?.close();
    rmSync(cwd, { recursive: true, force: true });
  });

  test('private keys are readable only by their owner', () => {
    for (const path of [pemOf('n1'), 'mq-raft-ca/authority.pem'])
      equal(statSync(join(cwd, path)).mode & 0o777, 0o600);
  });

  test('a certificate and a token give the command line the permissions of their user', async () => {
    const token = await mqRaft('user token alice');
    writeFileSync(join(cwd, 'token'), token);
    for (const credentials of [pemOf('alice'), 'token']) {
      await mqRaft('send orders hello', credentials);
      await rejects(mqRaft('send salaries hello', credentials), /"alice" may not/);
    }
    await mqRaft('transfer --dry-run');
    const audit = await mqRaft('audit list');
    match(audit, /refused +alice from 127\.0\.0\.1/);
    match(audit, /%cluster-key from 127\.0\.0\.1\n +userToken user=alice/);
    match(audit, /transfer.*: dry run/);
    for (const secret of [token.trim(), CLUSTER_KEY])
      ok(!NODES.some((id) => cluster.logOf(id).includes(secret)));
  });

  test('a certificate identifies its user on the gRPC, classic and HTTP ports', async () => {
    for (const port of ['grpc', 'remoting'] as const) {
      const send = async (path: string | null, topic: string) => {
        const sender = openSender(port, cluster.node('n2')[port], {
          tls: tlsOf(path),
          credentials: null,
          topic,
        });
        return sender.send().finally(() => sender.close());
      };
      equal(await send(pemOf('alice'), 'orders'), null);
      match((await send(pemOf('alice'), 'salaries')) ?? '', /alice.* may not/);
      match((await send(null, 'orders')) ?? '', /give your client an access key/);
    }
    equal(await metricsStatus(pemOf('alice')), 200);
    equal(await metricsStatus(null), 401);
  });

  test('backup and verify need no node certificate', async () => {
    await mqRaft('verify');
    await mqRaft('backup backup');
    match(await mqRaft('audit list --find backup'), /operated +%cluster-key/);
  });

  test('a broker with the cluster key but no node certificate is kept out', async () => {
    await cluster.kill('n3', 'SIGTERM');
    await rejects(start('n3', 'nodes', 'ns'), /exited with 78/);
    await start('n3', 'off', 'ns');
    for (const name of ['namesrv', 'n1']) {
      await waitFor(`a refusal by ${name}`, async () =>
        cluster.logOf(name).match(/node certificate/),
      );
    }
    await cluster.kill('n3');
    await start('n3', 'nodes');
  });

  test('the authority is replaced without a failed send, which revokes old certificates', async () => {
    copyFileSync(join(cwd, pemOf('alice')), join(cwd, 'old.pem'));
    await mqRaft('cert rotate');
    await sendUntil('tls.authorities_changed', 1);
    await mqRaft('cert renew --all');
    await sendUntil('tls.certificate_changed', 1);
    equal(await metricsStatus('old.pem'), 200);
    await mqRaft('cert rotate --finish');
    await sendUntil('tls.authorities_changed', 2);
    equal(await metricsStatus('old.pem'), 401);
    await cluster.kill(await cluster.leader());
    await mqRaft('send orders hello', pemOf('alice'));
  });

  test('no server has logged a warning of Node.js, such as one about too many listeners', () => {
    for (const name of [...NODES, 'namesrv']) doesNotMatch(cluster.logOf(name), /process\.warning/);
  });
});
