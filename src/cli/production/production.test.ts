import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { test } from 'node:test';
import { aChanged, aMembersReport, aTicket, MemoryGroup } from '../../../test/cli/memory-group.ts';
import { NodeId } from '../../base/units.ts';
import { BROKER_SETTINGS, brokerProblems } from '../../config/broker-settings.ts';
import { parseCommandLine } from '../../config/command-line.ts';
import { parseConfigFile } from '../../config/config-file.ts';
import { NAMESRV_SETTINGS } from '../../config/namesrv-settings.ts';
import { settle } from '../../config/resolve-settings.ts';
import { archiveCommand } from './archiver-machine.ts';
import { protectionOfBackup, securityFlags } from './security-flags.ts';
import {
  archiverUnit,
  BROKERS_TARGET_UNIT,
  brokerUnit,
  NAME_SERVER_UNIT,
  STATE_DIRECTORY,
} from './units.ts';

const VOTERS = 'n1=10.0.0.1:10912,n2=mq2.example:10912,n3=[fd00::3]:10912';
const PAY = ['init', '--production', '--cluster-id', 'pay'];
const UNNAMED = [...PAY, '--out', '/pay'];
const INIT = [...UNNAMED, '--voters', VOTERS];
const NAMESRV = ['--namesrv', '10.0.0.1:9876,10.0.0.9:9876'];
const ADD = ['add', 'n4', '--addr', '10.0.0.4:10912', '--ca', '/pay/ca/ca.crt'];

async function aFounded(): Promise<MemoryGroup> {
  const group = new MemoryGroup({
    changes: [aChanged({ ticket: { ...aTicket, clusterId: 'pay', token: 'T'.repeat(32) } })],
  });
  const report = aMembersReport({ removed: [NodeId('n0')] });
  group.answerQuestion = ({ kind }) => (kind === 'members' ? { kind, report } : null);
  equal(await group.run(...INIT, ...NAMESRV), 0, group.terminal.stderr.text);
  return group;
}

function sourcesOf({ terminal }: MemoryGroup, path: string) {
  return { flags: {}, variables: {}, file: parseConfigFile(path, terminal.files.get(path) ?? '') };
}

/** Also asserts that it is secure, and that its folder has the files that it names. */
function brokerIn(group: MemoryGroup, folder: string) {
  const settled = settle(BROKER_SETTINGS, sourcesOf(group, `${folder}/broker.yaml`));
  ok(settled.kind === 'settled', JSON.stringify(settled));
  const { values } = settled;
  deepEqual(brokerProblems(values), []);
  deepEqual(
    [
      values['access-mode'],
      values['tls-mode'],
      values['tls-client-auth'],
      values['require-security'],
    ],
    ['enforce', 'required', 'nodes', true],
  );
  const { files } = group.terminal;
  const inFolder = (path: string | null) => files.get(path?.replace('/etc/mq-raft', folder) ?? '');
  equal(inFolder(values['access-key-file']), files.get('/pay/access.key'));
  const authority = new X509Certificate(inFolder(values['tls-ca']) ?? '');
  ok(new X509Certificate(inFolder(values['tls-cert']) ?? '').verify(authority.publicKey));
  return values;
}

test('deploy/systemd has the units that the machine folders start from', () => {
  equal(readFileSync('deploy/systemd/mq-raft-broker.service', 'utf8'), brokerUnit(STATE_DIRECTORY));
  equal(readFileSync('deploy/systemd/mq-raft-namesrv.service', 'utf8'), NAME_SERVER_UNIT);
  equal(readFileSync('deploy/systemd/mq-raft-brokers.target', 'utf8'), BROKERS_TARGET_UNIT);
  const archiver = archiverUnit('s3://records/payments', ['10.0.0.1:9876', '10.0.0.2:9876']);
  equal(readFileSync('deploy/systemd/mq-raft-archive.service', 'utf8'), archiver);
});

test('init --production writes a secure folder for each machine, and a context', async () => {
  const group = await aFounded();
  const { files, stdout } = group.terminal;
  for (const id of ['n1', 'n2', 'n3']) equal(brokerIn(group, `/pay/mq-raft-${id}`)['node-id'], id);
  equal(brokerIn(group, '/pay/mq-raft-n1')['keep-unconsumed'], true);
  const { grpc, http, raft } = brokerIn(group, '/pay/mq-raft-n3');
  deepEqual([grpc, raft, http], ['[::]:8081', '[::]:10912', '[::]:9910']);
  const nameServers = [...files.keys()].filter((path) => path.endsWith('namesrv.yaml'));
  deepEqual(nameServers, ['/pay/mq-raft-n1/namesrv.yaml', '/pay/mq-raft-ns-10.0.0.9/namesrv.yaml']);
  for (const path of nameServers) {
    const settled = settle(NAMESRV_SETTINGS, sourcesOf(group, path));
    ok(settled.kind === 'settled' && settled.values['access-key-file'] !== null);
    equal(settled.values['tls-mode'], 'required');
  }
  match(stdout.text, /scp -rp \/pay\/mq-raft-n3 '\[fd00::3\]:' && ssh fd00::3 /);
  ok(!stdout.text.includes(files.get('/pay/access.key')?.trim() ?? ''));
  const { contexts } = JSON.parse(files.get('/home/alice/.config/mq-raft/contexts.json') ?? '');
  equal(contexts.pay.credentials, '/pay/ca/issued/admin.pem');
});

test('init --groups gives the brokers of a machine their own ports and units, and one line', async () => {
  const group = new MemoryGroup();
  equal(await group.run(...INIT, ...NAMESRV, '--groups', '3'), 0, group.terminal.stderr.text);
  const { files, stdout } = group.terminal;
  const { grpc, http, raft, remoting, dir, members } = brokerIn(group, '/pay/mq-raft-n3-c');
  deepEqual(
    [grpc, raft, http, remoting, dir, members[0]?.raftAddress],
    [
      '[::]:14303',
      '[::]:14103',
      '[::]:14203',
      '[::]:14430',
      '/var/lib/mq-raft/n3-c',
      '10.0.0.1:14103',
    ],
  );
  match(files.get('/pay/mq-raft-n3-c/mq-raft-broker-3.service') ?? '', /\/broker-3\.yaml\n/);
  deepEqual(stdout.text.match(/(?<=&& ssh )\S+( 'for n in [^;]*)?/g), [
    "10.0.0.1 'for n in n1 n1-b n1-c",
    "mq2.example 'for n in n2 n2-b n2-c",
    "fd00::3 'for n in n3 n3-b n3-c",
    '10.0.0.9',
  ]);
  doesNotMatch(stdout.text, /--endpoints .*14102/);
});

test('a second init keeps the key and the authority, and replaces nothing unasked', async () => {
  const group = await aFounded();
  const before = new Map(group.terminal.files);
  equal(await group.run(...INIT, ...NAMESRV), 4);
  equal(await group.run(...INIT, ...NAMESRV, '--overwrite'), 0);
  deepEqual(group.terminal.files, before);
  equal(await group.run(...PAY, ...NAMESRV, '--voters', VOTERS, '--out', '/other'), 4);
  match(group.terminal.stderr.text, /context pay is for another cluster/);
});

test('a further group needs its own name, and gets no folder for name servers that run', async () => {
  const group = await aFounded();
  const { files, stdout } = group.terminal;
  const before = new Map(files);
  const voters = ['--voters', 'b1=10.0.0.7:10912,b2=10.0.0.8:10912,b3=10.0.0.9:10912'];
  equal(await group.run(...UNNAMED, ...NAMESRV, ...voters), 4);
  deepEqual(files, before);
  const from = stdout.text.length;
  equal(await group.run(...UNNAMED, ...NAMESRV, ...voters, '--group-id', 'b'), 0);
  equal(brokerIn(group, '/pay/mq-raft-b1')['group-id'], 'b');
  const printed = stdout.text.slice(from);
  deepEqual(
    printed.match(/(?<=scp -rp )\S+/g),
    ['b1', 'b2', 'b3'].map((id) => `/pay/mq-raft-${id}`),
  );
  doesNotMatch(printed, /name server|user add/);
});

for (const [what, args, exit] of [
  ['a dry run', [...NAMESRV, '--dry-run'], 0],
  ['no name server', [], 2],
  ['two voters on a machine', [...NAMESRV, '--voters', 'a=h:1,b=h:2,c=i:1'], 2],
  ['a host that nobody can reach', [...NAMESRV, '--voters', 'a=0.0.0.0:1'], 2],
  ['a host with shell syntax', [...NAMESRV, '--voters', 'a=$(id):1'], 2],
  ['a host like an option', [...NAMESRV, '--voters', 'a=-v:1'], 2],
  ['a node named like the administrator', [...NAMESRV, '--voters', 'admin=h:1'], 2],
  ['a relative data directory', [...NAMESRV, '--data-dir', 'data'], 2],
  ['a data directory of the system', [...NAMESRV, '--data-dir', '/home/mq'], 2],
  ['--admin-from', [...NAMESRV, '--admin-from', 'brokers'], 2],
] as const) {
  test(`init --production writes nothing for ${what}`, async () => {
    const group = new MemoryGroup();
    const hasVoters = args.some((word) => word === '--voters');
    equal(await group.run(...(hasVoters ? UNNAMED : INIT), ...args), exit);
    equal(group.terminal.files.size, 0);
  });
}

test('add writes the folder of the new machine, and shows no token', async () => {
  const group = await aFounded();
  equal(await group.run(...ADD), 0, group.terminal.stderr.text);
  const values = brokerIn(group, '/pay/mq-raft-n4');
  deepEqual([values.token, values.namesrv], ['T'.repeat(32), ['10.0.0.1:9876', '10.0.0.9:9876']]);
  equal(values['keep-unconsumed'], null, 'it follows its group');
  doesNotMatch(
    group.terminal.files.get('/pay/mq-raft-n4/broker.yaml') ?? 'retention-hours',
    /retention-hours/,
  );
  match(group.terminal.stdout.text, /scp -rp \/pay\/mq-raft-n4 10\.0\.0\.4: && ssh/);
  doesNotMatch(group.terminal.stdout.text, /TTT|mq-raft-broker/);
  match(group.terminal.stderr.text, /mq-raft promote n4 .*--ca \/pay\/ca\/ca\.crt/);
});

test('the install script takes the place of a removed node, and of no other', async (t) => {
  const group = await aFounded();
  await group.run(...ADD);
  const read = (name: string) => group.terminal.files.get(`/pay/mq-raft-n4/${name}`) ?? '';
  const folder = mkdtempSync(`${tmpdir()}/mq-raft-install-`);
  t.after(() => rmSync(folder, { recursive: true }));
  // What follows the guards would change this machine.
  const [guards = '', rest = ''] = read('install.sh').split('\nid mq-raft');
  match(rest, /systemctl stop mq-raft-broker/);
  writeFileSync(
    `${folder}/install.sh`,
    guards.replace(/^etc=.*/m, 'etc=./etc').replace(/-v mq-raft\S*/, '-v sh'),
  );
  writeFileSync(`${folder}/broker.yaml`, read('broker.yaml'));
  mkdirSync(`${folder}/etc`);
  const exitOver = (nodeId: string, groupId = 'broker-a') => {
    writeFileSync(
      `${folder}/etc/broker.yaml`,
      `node-id: ${nodeId}\ncluster-id: pay\ngroup-id: ${groupId}\n`,
    );
    return spawnSync('sh', [`${folder}/install.sh`]).status;
  };
  deepEqual(
    [exitOver('n0'), exitOver('n4'), exitOver('n1'), exitOver('n0', 'broker-b')],
    [0, 0, 1, 1],
  );
});

test('add changes nothing if it could not write the folder', async () => {
  const group = await aFounded();
  equal(await group.run('add', 'n1', ...ADD.slice(2)), 4);
  equal(await group.run(...ADD, '--cluster-dir', '/elsewhere'), 2);
  equal(group.changes.length, 0);
});

test('a command for the archive has what it needs on the machine that can read the archive', async () => {
  const environment = (await aFounded()).terminal.environment();
  const reach = {
    environment,
    caPath: '/pay/ca/ca.crt',
    nameServers: ['h:9876'],
    targetFlags: ' --context pay',
  };
  const lineFor = (url: string) =>
    archiveCommand(reach, ['archive'], { url, keyFile: '/etc/mq-raft-archive/archive.key' });
  match(
    lineFor('/srv/archive'),
    /^sudo mq-raft .* --namesrv h:9876 --ca \/etc\S+ --credentials \/etc\S+$/,
  );
  equal(lineFor('s3://records'), 'mq-raft archive --key-file /pay/archive.key --context pay');
});

const STRICT = { accessMode: 'enforce', tlsMode: 'required', tlsClientAuth: 'nodes' } as const;

test('without the directory, add prints a line as strict as the leader runs', async () => {
  const security = {
    settings: { accessMode: 'observe', tlsMode: 'permissive', tlsClientAuth: 'optional' } as const,
    required: { ...STRICT, version: 1 },
    keyId: 'k',
    hasCertificate: true,
    isNodeCertificate: true,
    plainTo: [],
  };
  const ticket = { ...aTicket, token: 'T'.repeat(32), security };
  const group = new MemoryGroup({ changes: [aChanged({ ticket })] });
  equal(await group.run(...ADD), 0);
  const { text } = group.terminal.stdout;
  const words = /--node-id[\s\S]*--dir \S+/.exec(text)?.[0].split(/[\s\\]+/) ?? [];
  const line = parseCommandLine(BROKER_SETTINGS, words, {});
  ok(line.kind === 'flags');
  const settled = settle(BROKER_SETTINGS, { flags: line.flags, variables: {}, file: null });
  ok(settled.kind === 'settled');
  deepEqual(brokerProblems(settled.values), []);
  const {
    'access-mode': accessMode,
    'tls-mode': tlsMode,
    'tls-client-auth': tlsClientAuth,
  } = settled.values;
  deepEqual({ accessMode, tlsMode, tlsClientAuth }, STRICT);
  match(text, /n4\.pem, from: mq-raft cert issue n4 --host 10\.0\.0\.4\n/);
});

test('the line for a new node on loopback opens no port to other machines', async () => {
  const ticket = { ...aTicket, raftAddress: '127.0.0.1:10942' };
  const group = new MemoryGroup({ changes: [aChanged({ ticket })] });
  equal(await group.run(...ADD), 0);
  match(group.terminal.stdout.text, /--raft 127\.0\.0\.1:10942 /);
});

test('a restored node is as strict as its backup requires, and enforces if it has users', () => {
  const flagsOf = (backup: Parameters<typeof protectionOfBackup>[0]) =>
    securityFlags(protectionOfBackup(backup), 'm1').join(' ');
  equal(flagsOf({ required: null, hasUsers: false }), '');
  match(
    flagsOf({ required: null, hasUsers: true }),
    /^--access-mode enforce --access-key-file \S+$/,
  );
  match(
    flagsOf({ required: { ...STRICT, version: 1 }, hasUsers: false }),
    /enforce .* --tls-mode required --tls-client-auth nodes .*m1\.pem/,
  );
});
