import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { openBroker } from '../../../test/broker/broker-fixture.ts';
import { ClusterTerminal } from '../../../test/cli/cluster-terminal.ts';
import { MemoryTerminal, reportOf } from '../../../test/cli/memory-environment.ts';

function aTerminal(): MemoryTerminal {
  const terminal = new MemoryTerminal((_, address) => reportOf(address));
  terminal.inputs.set('conf/broker.conf', [
    Buffer.from('dLegerSelfId=n1\nbroker'),
    Buffer.from('Name=b'),
  ]);
  return terminal;
}

test('config import writes the configuration of a node, and never over another file', async () => {
  const terminal = aTerminal();
  equal(await terminal.run('config', 'import', 'conf/broker.conf'), 0);
  match(terminal.files.get('n1.yaml') ?? '', /^# brokerName\ngroup-id: b$/m);
  equal(await terminal.run('config', 'import', 'conf/broker.conf'), 4);
  match(terminal.stderr.text, /n1\.yaml already exists/);
  equal(await terminal.run('config', 'import', 'conf/broker.conf', '--overwrite'), 0);
  equal(await terminal.run('config', 'validate', 'n1.yaml'), 0);
});

test('config import --dry-run writes nothing', async () => {
  const terminal = aTerminal();
  equal(await terminal.run('config', 'import', 'conf/broker.conf', '--dry-run'), 0);
  match(terminal.stdout.text, /^node-id: n1$/m);
  equal(terminal.files.size, 0);
});

test('config import says what is wrong with a file that is none', async () => {
  const terminal = aTerminal();
  terminal.inputs.set('log', [Buffer.alloc(300_000, 'a')]);
  terminal.inputs.set('empty', [Buffer.from('# nothing\n')]);
  equal(await terminal.run('config', 'import', 'log'), 4);
  equal(await terminal.run('config', 'import', 'empty'), 4);
  equal(await terminal.run('config', 'import', 'gone'), 1);
  match(terminal.stderr.text, /log is larger than 256 KiB[\s\S]*has no settings[\s\S]*ENOENT/);
});

async function imported(contents: string | Buffer, ...flags: string[]) {
  const terminal = aTerminal();
  terminal.inputs.set('in', [Buffer.from(contents)]);
  const exit = await terminal.run('config', 'import', 'in', '--out', 'out.yaml', ...flags);
  const told = (terminal.stdout.text + terminal.stderr.text).replace(/\s+/g, ' ');
  return { terminal, exit, told, text: terminal.files.get('out.yaml') ?? '' };
}

test('a name without an equal here is refused, until the operator chooses one', async () => {
  const gbk = Buffer.concat([Buffer.from('brokerName='), Buffer.from('d6a7b8b6', 'hex')]);
  for (const [file, want] of [
    ['brokerClusterName=支付', /line 1: brokerClusterName has '支' \(U\+652F\).* --cluster-id/],
    [gbk, /brokerName has .* --group-id/],
    [`brokerName=${'a'.repeat(65)}`, /brokerName has 65 characters/],
  ] as const) {
    const { exit, told, terminal } = await imported(file);
    deepEqual([exit, terminal.files.size], [4, 0]);
    match(told, want);
  }
  match(
    (await imported('brokerClusterName=支付', '--cluster-id', 'pay')).text,
    /^cluster-id: pay$/m,
  );
  equal((await imported('brokerName=b', '--group-id', '支付')).exit, 2);
});

test('a value that is not taken as it stands is marked with the cause', async () => {
  for (const [file, setting, want] of [
    ['brokerName=broker-a  # main', /^group-id: broker-a$/m, /! brokerName .*without the comment/],
    ['aclEnable="true"', /^access-mode: enforce$/m, /! aclEnable .*without the quotes/],
    ['brokerName=pay.eu', /^group-id: pay-eu$/m, /! brokerName .*renamed from 'pay.eu'/],
    ['brokerName=a\nbrokerName=b', /^group-id: b$/m, /line 1 has a different value/],
    ['fileReservedTime=1 # hours', /^(?![\s\S]*retention)/, /comment in its line/],
    ['autoCreateTopicEnable=yes', /^auto-create-topics: false$/m, /neither true nor false/],
    ['aclEnable=yes', /^(?![\s\S]*access-mode)/, /! aclEnable .*neither true nor false/],
    ['aclEnable=true # since May', /^access-mode: enforce$/m, /! aclEnable/],
    ['brokerId=0\nbrokerName＝b', /^group-id: broker-a$/m, /full-width equals sign/],
    ['dLegerSelfId=n9\ndLegerPeers=n0-10.0.0.1:40911', /^node-id: n9$/m, /fix before starting/],
    [
      Buffer.from('# é\nbrokerName=b\nnamesrvAddr=hé:1', 'latin1'),
      /^group-id: b$/m,
      /! namesrvAddr .*not UTF-8/,
    ],
    [Buffer.from('\ufeffbrokerName=b\r\n', 'utf16le'), /^group-id: b$/m, /taken over/],
  ] as const) {
    const { exit, told, text } = await imported(file);
    equal(exit, 0, told);
    match(text, setting);
    match(told, want);
  }
});

test('a replica of another broker founds no broker group of its own', async () => {
  for (const file of ['brokerId=1', 'brokerRole = SLAVE', 'enableControllerMode=true']) {
    const { exit, told, terminal } = await imported(`brokerName=b\n${file}`);
    deepEqual([exit, terminal.files.size], [4, 0]);
    match(told, /line 2: .*--members/);
  }
  equal((await imported('brokerId=1\ndLegerSelfId=n1\ndLegerPeers=n1-h:1')).exit, 0);
});

test('a master and its slave become one broker group with --members', async () => {
  const members = ['--members', 'n0=10.0.0.1:10912,n1=10.0.0.2:10913'];
  for (const [file, want] of [
    ['brokerId=0', /^node-id: n0$[\s\S]*^raft: 0.0.0.0:10912$/m],
    ['brokerId=1\nbrokerRole=SLAVE', /^node-id: n1$[\s\S]*^raft: 0.0.0.0:10913$/m],
  ] as const) {
    const { text } = await imported(file, ...members);
    match(text, want);
    match(text, /^members:\n {2}n0: 10.0.0.1:10912\n {2}n1: 10.0.0.2:10913$/m);
  }
  equal((await imported('brokerId=2', ...members)).exit, 4);
  equal((await imported('brokerId=1', '--members', 'n1')).exit, 2);
});

test('a file of another kind is refused', async () => {
  for (const file of ['{"rocketMQClusterName": "a"}', 'accessKey: a\nsecretKey: b', 'toString=1']) {
    const { exit, told, terminal } = await imported(file);
    deepEqual([exit, terminal.files.size], [4, 0]);
    match(told, /has no setting of RocketMQ/);
  }
});

test('the import does not choose an open mode for a broker that other machines reach', async () => {
  const { text, told } = await imported('brokerIP1=10.0.0.5');
  doesNotMatch(text, /^access-mode/m);
  match(told, /starts only with an access-mode/);
});

test('a broker that checked its callers goes on checking them', async () => {
  for (const word of ['aclEnable', 'authenticationEnabled', 'authorizationEnabled']) {
    const { terminal, text, told } = await imported(`${word}=TRUE`);
    match(text, /^access-mode: enforce\n[\s\S]*^access-key-file: /m);
    match(told, /access control is enforced/);
    equal(await terminal.run('config', 'validate', 'out.yaml'), 0);
  }
  doesNotMatch((await imported('aclEnable=false')).text, /access-/);
});

const PLAIN_ACL = `globalWhiteRemoteAddresses:
  - 10.10.103.*
accounts:
  - accessKey: billing
    secretKey: 01234567
    whiteRemoteAddress:
    admin: false
    defaultTopicPerm: SUB
    defaultGroupPerm: SUB
    topicPerms:
      - payroll=DENY
      - orders=PUB|SUB
      - audit = PUB
      - pay*=PUB
    groupPerms:
      # a comment
      - hr=DENY
      - senders=PUB
  - accessKey: nothing
    secretKey: "secret # two"
    topicPerms: null
  - { accessKey: operator, secretKey: secret-three, whiteRemoteAddress: 192.168.1.*, admin: true }
  - { accessKey: limited, secretKey: secret-four, admin: true, topicPerms: [orders=SUB] }
dataVersion:
  - { counter: 3, timestamp: 1700000000000 }
`;

test('the users of a plain_acl.yml, applied, may do what they could in RocketMQ', async () => {
  const broker = await openBroker();
  const terminal = new ClusterTerminal(broker);
  terminal.inputs.set('plain_acl.yml', [Buffer.from(PLAIN_ACL)]);
  equal(await terminal.run('config', 'import', 'plain_acl.yml', '--out', '/etc/users.yaml'), 0);
  match(terminal.stderr.text, /whitelist 10\.10\.103\.\* is left out/);
  match(terminal.stderr.text, /operator: the whitelist 192/);
  match(terminal.stderr.text, /billing: 'pay\*' is left out/);
  const text = terminal.files.get('/etc/users.yaml') ?? '';
  doesNotMatch(text + terminal.stdout.text + terminal.stderr.text, /01234567|secret-three/);
  equal(terminal.files.get('/etc/users.secrets/billing.secret'), '01234567\n');
  equal(terminal.files.get('/etc/users.secrets/nothing.secret'), 'secret # two\n');
  terminal.inputs.set('/etc/users.yaml', [Buffer.from(text)]);
  equal(await terminal.run('definitions', 'apply', '/etc/users.yaml'), 0, terminal.stderr.text);
  for (const [user, resource, name, want] of [
    ['billing', 'topic', 'other', 'sub'],
    ['billing', 'topic', 'payments', 'sub'],
    ['billing', 'topic', 'payroll', ''],
    ['billing', 'topic', 'orders', 'pub sub'],
    ['billing', 'topic', 'audit', 'pub'],
    ['billing', 'group', 'other', 'sub'],
    ['billing', 'group', 'hr', ''],
    ['billing', 'group', 'senders', ''],
    ['nothing', 'topic', 'orders', ''],
    ['operator', 'topic', 'payroll', 'pub sub delete'],
    ['limited', 'topic', 'orders', 'sub delete'],
    ['limited', 'topic', 'payroll', 'delete'],
  ] as const) {
    const allowed = [];
    for (const action of ['pub', 'sub', 'delete']) {
      const words = ['--user', user, `--${resource}`, name, '--action', action];
      if ((await terminal.run('acl', 'explain', ...words)) === 0) allowed.push(action);
    }
    equal(allowed.join(' '), want, `${user} on ${resource} ${name}`);
  }
});

test('a plain_acl.yml is read however it was saved, and a dry run writes nothing', async () => {
  const { text: want } = await imported(PLAIN_ACL);
  for (const file of [
    PLAIN_ACL.replaceAll('\n', '\r'),
    Buffer.from(`\ufeff${PLAIN_ACL.replaceAll('\n', '\r\n')}`, 'utf16le'),
  ])
    equal((await imported(file)).text, want);
  for (const output of ['table', 'json']) {
    const { terminal, told } = await imported(PLAIN_ACL, '--dry-run', '-o', output);
    equal(terminal.files.size, 0);
    match(told, /out\.secrets\/billing\.secret/);
    doesNotMatch(told, /01234567/);
  }
});

test('what is not understood in a plain_acl.yml refuses all of it', async () => {
  for (const [from, to, want] of [
    ['payroll=DENY', 'payroll=Denied', /topicPerms > item 1: 'Denied' is not DENY/],
    ['payroll=DENY', 'payroll', /must be NAME=PERMISSION/],
    ['groupPerms', 'groupPerm', /did you mean groupPerms/],
    ['admin: false', 'admin: maybe', /admin: must be true or false/],
    ['accessKey: nothing', 'accessKey: billing', /billing is listed twice/],
    ['accessKey: nothing', 'accessKey: 支付', /item 2 > accessKey: must be/],
    ['    secretKey: 01234567\n', '', /secretKey: is missing/],
    ['admin: false', 'admin:\u00a0false', /line 7: it has a no-break space/],
  ] as const) {
    const { exit, told, terminal } = await imported(PLAIN_ACL.replace(from, to));
    deepEqual([exit, terminal.files.size], [4, 0], to);
    match(told, want);
  }
});
