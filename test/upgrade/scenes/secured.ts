/** Features of level 6: two brokers on one machine, a rotated cluster key and a revoked certificate, beside a backlog. */
import { deepEqual, match } from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { FrozenCluster } from '../frozen-cluster.ts';
import { releasedProgram } from '../released-program.ts';
import { CLASSIC_PORT, finishBacklog, leaveBacklog } from './backlog.ts';
import type { Scene, Stage } from './scene.ts';

const GROUPS = ['broker-a', 'broker-b'] as const;
const HOLDERS = [
  ['broker-a', 'node'],
  ['broker-b', 'node'],
  ['namesrv', 'namesrv'],
  ['alice', 'user'],
  ['stolen', 'user'],
] as const;
/** TLS goes by the real clock, and `mq-raft cert` gives ten years at most. */
const VALIDITY = { validFromMs: 0, validToMs: Date.UTC(2200, 0) };
const REFUSED = 4;
/** A leader records the certificates of its members about once a minute. */
const RECORD_TIMEOUT_MS = 120_000;

function flagsFor(
  mode: 'observe' | 'enforce',
  credentials = 'access.key',
): FrozenCluster['flagsOf'] {
  return (program) => {
    if (program === 'mq-raft') return `--ca ca.pem --credentials ${credentials}`;
    const server = `--tls-cert ${program}.pem --tls-key ${program}.pem --tls-ca ca.pem
      --tls-client-auth nodes --access-key-file access.key`;
    if (program === 'namesrv') return server;
    return `${server} --access-mode ${mode} ${program === 'broker-a' ? CLASSIC_PORT : '--remoting off'}`;
  };
}

export const SECURED: Scene = {
  title: 'two brokers on a machine, a rotated key and a revoked certificate',
  fixtureName: 'secured',
  since: 6,
  groups: GROUPS,
  // The clients of the backlog have no credentials.
  flagsOf: () => flagsFor('observe'),
  async make(stage) {
    const { cluster } = stage;
    await writeSecrets(stage);
    await cluster.start(...GROUPS);
    await cluster.until('catalogue show', /"phase":"following"/);
    await cluster.run('user add app --super --secret-file app.secret');
    for (const user of ['alice', 'stolen']) await cluster.run(`user add ${user} --super`);
    // All servers read the command's own file.
    await cluster.run('key rotate --key-file access.key --copy-with true --yes');
    await cluster.until('cert list', /"a1".*"b1"/, RECORD_TIMEOUT_MS);
    await cluster.run('cert revoke stolen.pem');
    await cluster.run('topic create ledger --fixed --queues 1');
    await cluster.run('topic move ledger --to broker-b --yes');
    await cluster.run('send ledger before');
    await leaveBacklog(stage, async (topic) => {
      await cluster.run(`topic create ${topic} --fixed --queues 1`);
      await cluster.run(`topic move ${topic} --to broker-a --yes`);
    });
    return cluster.answersTo(['cert list', 'user list', 'account ledger']);
  },
  async check(t, stage) {
    const { cluster } = stage;
    await t.test('its backlog is finished', () => finishBacklog(stage));
    await t.test('the other broker has its message', async () =>
      deepEqual(await cluster.bodiesOf('consume ledger --group audit --max 1'), ['before']),
    );
    await t.test('the old key and the revoked certificate open nothing', () => keepsOut(cluster));
    await t.test('its key is rotated again', () => rotatesAgain(cluster));
  },
};

async function writeSecrets({ cluster, release }: Stage): Promise<void> {
  const write = (name: string, text: string) =>
    writeFileSync(join(cluster.home, name), text, { mode: 0o600 });
  const x509 = await import(join(releasedProgram(release).binFolder, '../io/x509.js'));
  const authority = await x509.createAuthority(VALIDITY);
  write('ca.pem', authority.cert);
  for (const [name, role] of HOLDERS) {
    const hosts = role === 'user' ? [] : ['127.0.0.1'];
    const identity = { role, name };
    const { cert, key } = await x509.issueCertificate(authority, { ...VALIDITY, identity, hosts });
    write(`${name}.pem`, cert + key);
  }
  write('access.key', '0123456789abcdef'.repeat(4));
  write('app.secret', 'the secret of the application');
  write(
    'app.yaml',
    `accessKey: app\nsecretKey: ${readFileSync(join(cluster.home, 'app.secret'))}\n`,
  );
}

function sendAs(cluster: FrozenCluster, credentials: string, exitCode = 0): Promise<string> {
  cluster.flagsOf = flagsFor('enforce', credentials);
  return cluster.run('send ledger after', exitCode);
}

async function keepsOut(cluster: FrozenCluster): Promise<void> {
  await cluster.stop();
  cluster.flagsOf = flagsFor('enforce');
  await cluster.start(...GROUPS);
  for (const credentials of ['app.yaml', 'alice.pem']) await sendAs(cluster, credentials);
  for (const credentials of ['access.key.before-2', 'stolen.pem'])
    match(await sendAs(cluster, credentials, REFUSED), /refused/);
}

async function rotatesAgain(cluster: FrozenCluster): Promise<void> {
  cluster.flagsOf = flagsFor('enforce');
  await cluster.run('key rotate --key-file access.key --copy-with true --yes');
  await sendAs(cluster, 'app.yaml');
  await sendAs(cluster, 'access.key.before-3', REFUSED);
}
