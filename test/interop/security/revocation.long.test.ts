/** Certificates are revoked in two broker groups under load, with a node down and a change of leader halfway. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { CertificateIdentity } from '../../../src/io/certificate-identity.ts';
import { createAuthority, issueCertificate } from '../../../src/io/x509.ts';
import { aCrl, NO_OPENSSL } from '../../openssl-crl.ts';
import { APP, CLUSTER_KEY } from '../helpers/access-scene.ts';
import { aWorkingDirectory, CommandProcess } from '../helpers/dev-process.ts';
import { openSender } from '../helpers/secured-sender.ts';
import { type NodePlan, TestCluster, waitFor } from '../helpers/test-cluster.ts';

const SEND_PAUSE_MS = 20;
const REVOCATION_MS_MAX = 120_000;
const VALIDITY = { validFromMs: 0, validToMs: Date.UTC(2100, 0) };
const HOLDERS: readonly CertificateIdentity[] = [
  ...['a1', 'a2', 'a3', 'b1', 'stolen'].map((name) => ({ role: 'node', name }) as const),
  { role: 'namesrv', name: 'namesrv' },
  { role: 'user', name: 'admin' },
  { role: 'user', name: 'app' },
  { role: 'node', name: 'listed' },
];

async function openScene(t: TestContext) {
  const cwd = aWorkingDirectory(t);
  const pathOf = (name: string) => join(cwd, `${name}.pem`);
  const authority = createAuthority(VALIDITY);
  writeFileSync(pathOf('ca'), authority.cert);
  writeFileSync(pathOf('key'), CLUSTER_KEY);
  for (const identity of HOLDERS) {
    const hosts = identity.role === 'user' ? [] : ['127.0.0.1'];
    const { cert, key } = issueCertificate(authority, { ...VALIDITY, identity, hosts });
    writeFileSync(pathOf(identity.name), cert + key);
  }
  const publishCrl = aCrl(cwd, authority);
  const flagsOf = (name: string) => [
    ...['--tls-crl', join(cwd, 'ca.crl')],
    ...['--tls-cert', pathOf(name), '--tls-key', pathOf(name), '--tls-ca', pathOf('ca')],
    ...['--tls-mode', 'required', '--tls-client-auth', 'nodes', '--access-key-file', pathOf('key')],
  ];
  const common = { brokerArgs: ['--access-mode', 'enforce'], argsOf: flagsOf };
  const a = await TestCluster.plan({ ...common, nodePrefix: 'a' });
  t.after(() => a.close());
  const joined = { nodeCount: 1, nameServer: a.nameServer } as const;
  const b = await TestCluster.plan({ ...common, ...joined, nodePrefix: 'b', groupId: 'broker-b' });
  t.after(() => b.close());
  const ofThief = { ...common, ...joined, groupId: 'broker-c', argsOf: () => flagsOf('stolen') };
  const thief = await TestCluster.plan(ofThief);
  t.after(() => thief.close());
  const attempt = (words: string, as = 'admin') =>
    new CommandProcess(t, cwd, [
      ...words.split(' '),
      ...['--namesrv', a.nameServer, '--ca', pathOf('ca'), '--credentials', pathOf(as)],
      ...['--timeout', '30s'],
    ]).end();
  const run = async (words: string, as = 'admin') => {
    const { code, stdout, stderr } = await attempt(words, as);
    if (code !== 0) throw new Error(`${words}: ${stdout}${stderr}`);
    return stdout;
  };
  await a.startNameServer(flagsOf('namesrv'));
  await Promise.all(a.nodes.map(({ nodeId }) => a.startNode(nodeId)));
  await run('user add admin --super', 'key');
  writeFileSync(join(cwd, 'app.secret'), APP.secret);
  await run('user add app --super --secret-file app.secret');
  await b.startNode('b1');
  const listed = async () => JSON.parse(await run('cert list -o json'));
  await waitFor(
    'the record of all members',
    async () => (await listed()).members.length === 4 || null,
    REVOCATION_MS_MAX,
  );
  await run('topic create orders');
  /** With the certificate of this name, or else with the secret of the application. */
  const senderAt = (node: NodePlan, name?: string) => {
    const own =
      name === undefined
        ? {}
        : { cert: readFileSync(pathOf(name)), key: readFileSync(pathOf(name)) };
    const credentials = name === undefined ? APP : null;
    const tls = { ca: authority.cert, ...own };
    const sender = openSender('grpc', node.grpc, { topic: 'orders', tls, credentials });
    t.after(() => sender.close());
    return () => sender.send().catch(String);
  };
  return { a, b, thief, publishCrl, attempt, listed, run, senderAt };
}

test('a revoked certificate opens nothing, and nobody else is disturbed', {
  skip: NO_OPENSSL,
}, async (t) => {
  const { a, b, thief, publishCrl, attempt, listed, run, senderAt } = await openScene(t);
  const { leader } = JSON.parse(await run('status -o json')).groups[0];
  const [down = '', other = ''] = a.nodes.map(({ nodeId }) => nodeId).filter((id) => id !== leader);
  const serving = [a.node(leader), a.node(other), b.node('b1')];
  const holders = [down, 'app', 'stolen', 'listed'];
  const senders = new Map(holders.map((name) => [name, serving.map((at) => senderAt(at, name))]));
  const outcomesOf = (name: string) => Promise.all(senders.get(name)!.map((send) => send()));
  const isOut = async (name: string) => (await outcomesOf(name)).every((why) => why !== null);
  for (const name of holders) deepEqual(await outcomesOf(name), [null, null, null], name);

  for (const name of [down, 'b1', 'namesrv'])
    match((await attempt(`cert revoke ${name}.pem`)).stderr, /uses this certificate/);
  match((await attempt('cert revoke admin.pem')).stderr, /This command uses that certificate/);
  await a.kill(down);
  match((await attempt(`cert revoke ${down}.pem`)).stderr, /uses this certificate/);

  let isOver = false;
  t.after(() => {
    isOver = true;
  });
  const outcomes = new Set<string | null>();
  const load = serving.map(async (node) => {
    for (const send = senderAt(node); !isOver; await delay(SEND_PAUSE_MS))
      outcomes.add(await send());
  });
  await run('cert revoke app.pem --dry-run');
  deepEqual(await outcomesOf('app'), [null, null, null]);
  for (const name of ['app', 'stolen']) {
    const { stdout, stderr } = await attempt(`cert revoke ${name}.pem`);
    equal(stdout, `revoked the certificate ${name}\n`);
    match(stderr, new RegExp(`no answer from broker-a/${down}\\.`));
    await waitFor(`the refusal of ${name}`, async () => (await isOut(name)) || null);
  }
  publishCrl('listed.pem');
  await waitFor('the refusal by the CRL', async () => (await isOut('listed')) || null);
  // It has the cluster key too.
  await thief.startNode('n1');
  const refused = /CERT_REVOKED.*namesrv.registration_refused/s;
  await waitFor('the name server', async () => refused.test(a.logOf('namesrv')) || null);
  await thief.kill('n1');

  await run(
    `member remove ${down} --broker-group broker-a --yes --force-below-3 --allow-less-tolerance --allow-even`,
  );
  await run(`transfer ${other} --broker-group broker-a`);
  await waitFor('the revocation', async () => (await isOut(down)) || null, REVOCATION_MS_MAX);
  isOver = true;
  await Promise.all(load);
  deepEqual([...outcomes], [null]);
  deepEqual(
    (await listed()).revoked.map(({ name }: { name: string }) => name),
    ['app', 'stolen', `broker-a/${down}`],
  );
  match(await run('events --broker-group broker-a'), /admin\s+cert revoke app/);

  await b.kill('b1');
  await b.startNode('b1');
  const send = senderAt(b.node('b1'));
  await waitFor('a send after a restart', async () => (await send()) === null || null);
  for (const name of [down, 'listed'])
    match((await senderAt(b.node('b1'), name)()) ?? '', /Authentication is required/);
});
