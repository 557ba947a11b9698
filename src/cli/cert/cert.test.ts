import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { basename, dirname, resolve } from 'node:path';
import { test } from 'node:test';
import { answered, MemoryTerminal, reportOf } from '../../../test/cli/memory-environment.ts';
import { aHealth, aMembersReport } from '../../../test/cli/memory-group.ts';
import { Company } from '../../../test/tls/company.ts';
import { NodeId } from '../../base/units.ts';
import { fingerprintOf } from '../../io/certificate-chain.ts';

const N1 = 'mq-raft-ca/issued/n1.pem';
const CA = 'mq-raft-ca/ca.crt';

async function anAuthority() {
  const revoked: { fingerprint: string; name: string; atMs: number }[] = [];
  const terminal = new MemoryTerminal(({ kind }) => {
    if (kind === 'certificateList') return answered({ kind, revoked, members: [] });
    return kind === 'topicList' ? answered({ kind, topics: [] }) : reportOf('n1');
  });
  const report = aMembersReport({ removed: [NodeId('n9')] });
  terminal.cluster.answerAdmin = ({ request: { kind } }) => ({
    kind: 'answer',
    response:
      kind === 'members' ? { kind, report } : { kind: 'health', health: aHealth(NodeId('n1')) },
  });
  const { files } = terminal;
  // The fixture keeps user files apart from its disk.
  terminal.disk.list = async (folder) =>
    [...files.keys()].filter((path) => dirname(path) === folder).map((path) => basename(path));
  const cert = async (exit: number, ...args: readonly string[]): Promise<string> => {
    if (files.has(CA)) files.set(resolve(CA), files.get(CA) ?? '');
    terminal.stdout.text = '';
    terminal.stderr.text = '';
    equal(await terminal.run('cert', ...args), exit, terminal.stderr.text);
    return exit === 0 ? terminal.stdout.text : terminal.stderr.text;
  };
  await cert(0, 'init');
  await cert(0, 'issue', 'n1', '--host', 'MQ1.example.com:10912, 10.0.0.1', '--host', '[::1]:1');
  const read = (path: string) => new X509Certificate(files.get(path) ?? '');
  return { cert, files, read, revoked, terminal };
}

test('an issued certificate has its identity and hosts, and is signed by the authority', async () => {
  const { cert, read } = await anAuthority();
  ok(read(N1).checkIssued(read(CA)));
  ok(read(N1).verify(read(CA).publicKey));
  ok(
    read(N1).checkHost('mq1.example.com') &&
      read(N1).checkIP('10.0.0.1') &&
      read(N1).checkIP('::1'),
  );
  match(await cert(0, 'show'), /node +n1\n +hosts +mq1.example.com, 10.0.0.1.*\n.*\n.*in 365 days/);
  const { certificates } = JSON.parse(
    await cert(0, 'issue', 'alice', '--role', 'user', '-o', 'json'),
  );
  deepEqual([certificates[0].role, certificates[0].name], ['user', 'alice']);
  deepEqual(
    read(certificates[0].path).keyUsage,
    ['1.3.6.1.5.5.7.3.2'],
    'client authentication only',
  );
});

test('a rotation cannot finish while a certificate of the old authority is left', async () => {
  const { cert, files, read } = await anAuthority();
  const old = read(N1);
  await cert(0, 'rotate');
  equal(files.get(CA)?.match(/BEGIN/g)?.length, 2);
  match(await cert(4, 'rotate'), /already in progress/);
  match(await cert(4, 'rotate', '--finish'), /n1\.pem/);
  await cert(0, 'renew', '--all', '--ca', CA);
  await cert(0, 'rotate', '--finish');
  equal(files.get(CA)?.match(/BEGIN/g)?.length, 1);
  ok(read(N1).verify(read(CA).publicKey));
  notEqual(read(N1).issuer, old.issuer);
  deepEqual([read(N1).subjectAltName, read(N1).validTo], [old.subjectAltName, old.validTo]);
});

test('--all renews nothing for a revoked person or a removed node, and a rotation ends without them', async () => {
  const { cert, read, revoked, terminal } = await anAuthority();
  const printOf = (name: string) => fingerprintOf(read(`mq-raft-ca/issued/${name}.pem`));
  await cert(0, 'issue', 'n9', '--host', '10.0.0.9');
  for (const name of ['gone', 'careless']) {
    await cert(0, 'issue', name, '--role', 'user');
    revoked.push({ fingerprint: printOf(name), name, atMs: 1 });
  }
  // Only the exposed key of this one is revoked.
  await cert(0, 'renew', 'careless');
  await cert(0, 'rotate');
  const names = ['n1', 'careless', 'gone', 'n9'];
  const before = names.map(printOf);
  await cert(0, 'renew', '--all', '--ca', CA);
  deepEqual(
    names.filter((name, at) => printOf(name) !== before[at]),
    ['n1', 'careless'],
  );
  match(terminal.stderr.text, /not renewed: gone is revoked.*not renewed: n9 was removed/s);
  await cert(0, 'rotate', '--finish');
});

test('--all renews nothing unless the cluster of the authority says who is revoked', async () => {
  const { cert, files, terminal } = await anAuthority();
  const before = new Map(files);
  match(await cert(4, 'renew', '--all'), /name the certificates/);
  terminal.nameServers[0]!.isUp = false;
  match(await cert(4, 'renew', '--all', '--ca', CA), /name the certificates/);
  deepEqual(files, before);
  await cert(0, 'renew', 'n1');
});

test('the folders of machines follow a renewal and a rotation', async () => {
  const { cert, files, terminal } = await anAuthority();
  terminal.disk.list = async (folder) => [
    ...new Set(
      [...files.keys()].flatMap((path) =>
        path.startsWith(`${folder}/`) ? path.slice(folder.length + 1).split('/', 1) : [],
      ),
    ),
  ];
  const init = 'init --production --cluster-id pay --out /pay --voters n1=a:10912 --namesrv a:9876';
  equal(await terminal.run(...init.split(' ')), 0, terminal.stderr.text);
  for (const words of ['renew n1', 'rotate', 'renew n1 ns-a admin', 'rotate --finish']) {
    await cert(0, ...words.split(' '), '--dir', '/pay/ca');
    for (const path of ['issued/n1.pem', 'issued/ns-a.pem', 'ca.crt'])
      equal(files.get(`/pay/mq-raft-n1/${basename(path)}`), files.get(`/pay/ca/${path}`), words);
  }
  ok(!files.has('/pay/mq-raft-n1/admin.pem'));
});

test('mistakes are explained and overwrite nothing', async () => {
  const { cert, files } = await anAuthority();
  files.set('junk', 'hello');
  files.set('cut', '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----');
  const before = new Map(files);
  for (const [exit, words, message] of [
    [4, 'init', /already exists/],
    [4, 'issue n1 --host a', /cert renew n1/],
    [2, 'issue n2', /needs --host/],
    [2, 'issue ../n2 --host a', /not a valid name/],
    [2, 'issue n2 --host 0.0.0.0', /can connect to/],
    [2, 'issue n2 --host 10.0.0.256', /can connect to/],
    [2, 'issue n2 --host a --valid-for 90', /with a unit/],
    [3, 'issue n2 --host a --dir elsewhere', /cert init/],
    [3, 'renew n1 n9', /no certificate n9/],
    [2, 'renew', /--all/],
    [2, 'show junk', /no PEM certificate/],
    [2, 'show cut', /damaged/],
  ] as const) {
    match(await cert(exit, ...words.split(' ')), message);
  }
  deepEqual(files, before);
});

test('a certificate is shown to expire with its intermediate', async (t) => {
  const company = new Company();
  t.after(() => company.remove());
  const short = company.authority('Short', company.authority('Root', null), { days: 5 });
  const { cert, files } = await anAuthority();
  files.set('n1.pem', company.node('n1', short).cert + short.cert);
  const [leaf, issuer] = JSON.parse(await cert(0, 'show', 'n1.pem', '-o', 'json')).certificates;
  deepEqual([leaf.expiresAt, leaf.expiresWith], [issuer.expiresAt, 'Short']);
  match(await cert(0, 'show', 'n1.pem'), /with its authority Short/);
});
