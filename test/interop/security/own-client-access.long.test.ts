/** The client of this package, `backup` and `verify` against a cluster that enforces access control and requires TLS. */
import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { type ConnectOptions, connect } from '../../../src/bin/library.ts';
import { CLUSTER_KEY, OPERATOR_HEADERS } from '../helpers/access-scene.ts';
import { aWorkingDirectory, mqRaft } from '../helpers/dev-process.ts';
import { type Owner, owning } from '../helpers/owner.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const CA = 'mq-raft-ca/ca.crt';
const SECRET = 'secret of alice';

async function aSecuredCluster(owner: Owner) {
  const cwd = aWorkingDirectory(owner);
  const cluster = await TestCluster.plan({ httpHeaders: OPERATOR_HEADERS });
  owner.after(() => cluster.close());
  const run = (words: string, credentials = 'access.key', endpoint = cluster.node('n1').raft) => {
    const common = `--endpoints ${endpoint} --ca ${CA} --timeout 30s --credentials ${credentials}`;
    return mqRaft(owner, cwd, ...`${words} ${common}`.split(' '));
  };
  const must = async (words: string): Promise<string> => {
    const { code, stdout, stderr } = await run(words);
    if (code !== 0) throw new Error(stderr);
    return stdout;
  };
  writeFileSync(join(cwd, 'access.key'), CLUSTER_KEY);
  writeFileSync(join(cwd, 'alice.secret'), SECRET);
  writeFileSync(join(cwd, 'alice.yml'), `accessKey: alice\nsecretKey: ${SECRET}\n`);
  await must('cert init');
  await must('cert issue server --host 127.0.0.1');
  await must('cert issue alice --role user');
  const pem = join(cwd, 'mq-raft-ca/issued/server.pem');
  const flags = [
    ...['--tls-cert', pem, '--tls-key', pem, '--tls-ca', join(cwd, CA), '--tls-mode', 'required'],
    ...['--tls-client-auth', 'optional', '--access-key-file', join(cwd, 'access.key')],
  ];
  await cluster.startNameServer(flags);
  cluster.brokerArgs = [...flags, '--access-mode', 'enforce'];
  await Promise.all(cluster.nodes.map(({ nodeId }) => cluster.startNode(nodeId)));
  await cluster.leader();
  await must('user add alice --secret-file alice.secret');
  await must('topic create orders');
  await must('acl allow --user alice --topic orders --action pub,sub');
  await must('acl allow --user alice --group billing --action sub');
  return { cwd, cluster, run, must };
}

test('a cluster that enforces access control', { timeout: 400_000 }, (t) =>
  owning(async (owner) => {
    const { cwd, cluster, run, must } = await aSecuredCluster(owner);
    const connected = (options: ConnectOptions) => {
      const ca = readFileSync(join(cwd, CA));
      const mq = connect(cluster.node('n1').grpc, { ca, timeoutMs: 30_000, ...options });
      owner.after(() => mq.close());
      return mq;
    };

    await t.test(
      'a secret, a token and a certificate give the permissions of their user',
      async () => {
        for (const options of [
          { credentials: { accessKey: 'alice', secretKey: SECRET } },
          { credentials: { token: await must('user token alice') } },
          { cert: readFileSync(join(cwd, 'mq-raft-ca/issued/alice.pem')) },
        ]) {
          const mq = connected(options);
          const keys = 'K-77' as unknown as string[];
          equal(
            await mq.transaction({ topic: 'orders', body: 'paid', keys }, async () => true),
            true,
          );
          const [message] = await mq.receive({ topic: 'orders', group: 'billing', waitMs: 20_000 });
          deepEqual(message?.keys, ['K-77']);
          await message?.ack();
          await rejects(mq.send({ topic: 'payroll', body: 'x' }), { code: 40_300 });
        }
      },
    );

    await t.test('no credentials, or wrong ones, are refused', async () => {
      for (const options of [{}, { credentials: { accessKey: 'alice', secretKey: 'another' } }])
        await rejects(connected(options).send({ topic: 'orders', body: 'x' }), { code: 40_100 });
    });

    await t.test('commands exit with 4 without the permission', async () => {
      for (const words of ['backup refused', 'verify']) {
        const { code, stderr } = await run(words, 'alice.yml');
        equal(code, 4, stderr);
        match(stderr, /permission denied/);
      }
    });

    await t.test('a backup needs the address of a follower only', async () => {
      const leader = await cluster.leader();
      const follower = cluster.nodes.find(({ nodeId }) => nodeId !== leader)?.raft;
      const { code, stderr } = await run('backup taken', 'access.key', follower);
      equal(code, 0, stderr);
    });
  }),
);
