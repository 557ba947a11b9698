import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { openBroker } from '../../test/broker/broker-fixture.ts';
import { ClusterTerminal } from '../../test/cli/cluster-terminal.ts';
import { MemoryTerminal, reportOf } from '../../test/cli/memory-environment.ts';

const aTerminal = () => new MemoryTerminal((_, address) => reportOf(address));

test('6M is refused wherever it could mean months', async () => {
  for (const line of [
    'topic set ledger --retention 6M',
    'topic set ledger --max-retention 6M',
    'topic set ledger --min-retention 6M',
    'topic set ledger --lite-expiry 6M',
    'topic purge ledger --before 6M',
    'send ledger hello --deliver 6M',
    'group reset-offset billing --topic ledger --to=-6M',
    'user token alice --valid-for 6M',
    'cert issue alice --valid-for 6M',
  ]) {
    const terminal = aTerminal();
    equal(await terminal.run(...line.split(' ')), 2, line);
    match(terminal.stderr.text, /M could mean months or minutes: write 186d or 6m/, line);
  }
  equal(await aTerminal().run('status', '--timeout', '6M'), 0);
});

test('a definitions file is refused with the cause, and changes nothing', async () => {
  const terminal = new ClusterTerminal(await openBroker());
  for (const [file, want] of [
    [
      'topics:\n  - { name: ledger, maxRetention: 6M }',
      /ledger > maxRetention: .*months or minutes/,
    ],
    ['quotas:\n  - { name: topic/a, sendMessages: 10.000 }', /write 10000 or 10/],
    ['topics:\n\u00a0\u00a0- name: a', /line 2: it has a no-break space \(U\+00A0\)/],
    ['topics:\n  - name:\u00a0a', /line 2: it has a no-break space/],
    ['topics:\n  - name：a', /line 2: it has a full-width colon/],
    ['```yaml\ntopics: []\n```', /line 1: it is a Markdown fence/],
    ['topics:\n  - name: !env TOPIC', /line 2: Unresolved tag: !env/],
    ['topics:\n  - name: *a', /line 2: Unresolved alias/],
    ['{"topics": [{"name": "a"}], "topics": []}', /"topics" twice/],
  ] as const) {
    terminal.inputs.set('mq.yaml', [Buffer.from(file)]);
    equal(await terminal.run('definitions', 'apply', 'mq.yaml'), 2, file);
    match(terminal.stderr.text, want);
  }
  terminal.inputs.set('mq.yaml', [
    Buffer.from('# “a”\u00a0\rtopics:\r  - name: a\r    queues: 2\r'),
  ]);
  equal(await terminal.run('definitions', 'apply', 'mq.yaml'), 0, terminal.stderr.text);
  match(terminal.stdout.text, /^1 to create/m);
});

test('a secret that is not UTF-8 is refused instead of being stored changed', async () => {
  const terminal = new ClusterTerminal(await openBroker());
  terminal.inputs.set('s', [Buffer.from('geheim-wört', 'latin1')]);
  equal(await terminal.run('user', 'add', 'shop', '--secret-file', 's'), 2);
  match(terminal.stderr.text, /s is not UTF-8 text/);
  terminal.files.set('/s', 'geheim-w\ufffdrt');
  terminal.inputs.set('mq.yaml', [Buffer.from('users: [{ name: shop, secretFile: /s }]')]);
  equal(await terminal.run('definitions', 'apply', 'mq.yaml'), 4);
  match(terminal.stderr.text, /\/s is not UTF-8 text/);
});

test('credentials that cannot be sent are refused with the cause', async () => {
  for (const [file, want] of [
    ['accessKey: 支付\nsecretKey: s', /accessKey in \/c has '支' \(U\+652F\)/],
    ['accessKey: shop\u200b\nsecretKey: s', /an invisible character \(U\+200B\)/],
    ['accessKey: shop\nsecretKey:', /no line gives secretKey a value/],
    ['accessKey：shop\nsecretKey：s', /a full-width colon/],
    ['{"accessKey":"shop","secretKey":"0123456789"}', /has no credentials/],
  ] as const) {
    const terminal = aTerminal();
    terminal.files.set('/c', file);
    equal(await terminal.run('status', '--credentials', '/c'), 2);
    match(terminal.stderr.text, want);
  }
  const terminal = aTerminal();
  terminal.variables = { MQ_RAFT_USER: 'jürgen', MQ_RAFT_SECRET: 's' };
  equal(await terminal.run('status'), 2);
  match(terminal.stderr.text, /MQ_RAFT_USER has 'ü'/);
});

test('credentials that are not used are named', async () => {
  const terminal = aTerminal();
  terminal.variables = { MQ_RAFT_USER: 'shop' };
  equal(await terminal.run('status'), 0);
  match(terminal.stderr.text, /MQ_RAFT_USER is ignored, because MQ_RAFT_SECRET is not set/);
  terminal.files.set('/c', 'accessKey: a\rsecretKey: s\raccessKey: b\r');
  equal(await terminal.run('status', '--credentials', '/c'), 0);
  deepEqual(terminal.credentials, { user: 'a', secret: 's' });
  match(terminal.stderr.text, /accessKey 2 times/);
});

test('MQ_RAFT_TLS never means plain text by accident', async () => {
  for (const [word, exit, isOn] of [
    ['TRUE', 0, true],
    ['yes', 0, true],
    ['off', 0, false],
    ['required', 2, false],
  ] as const) {
    const terminal = aTerminal();
    terminal.variables = { MQ_RAFT_TLS: word };
    deepEqual([await terminal.run('status'), terminal.tls !== null], [exit, isOn], word);
  }
});

test('an argument that only looks right is named', async () => {
  for (const [words, want] of [
    [['topic', 'create', 'a', '–queues', '4'], /argument 4 has a typographic dash/],
    [['status\u00a0-o', 'json'], /argument 1 has a no-break space/],
    [['status', '--namesrv', 'a:1，b:2'], /has a full-width comma/],
    [['status', '--namesrv', 'a:1 b'], /'b' is not host:port/],
    [['send', 'a', 'hello', '--count', '10.000'], /write 10000 or 10/],
  ] as const) {
    const terminal = aTerminal();
    equal(await terminal.run(...words), 2);
    match(terminal.stderr.text, want);
  }
});

test('a setting of a topic has the same words in an option and in a definitions file', async () => {
  const terminal = new ClusterTerminal(await openBroker());
  for (const [flag, key, text, exit] of [
    ['--max-retention', 'maxRetention', 'off', 0],
    ['--max-retention', 'maxRetention', 'None', 0],
    ['--max-retention', 'maxRetention', '30', 2],
    ['--max-retention', 'maxRetention', '99999d', 2],
    ['--type', 'types', 'any', 0],
    ['--type', 'types', 'FIFO+delay', 0],
    ['--type', 'types', 'fifo; delay', 0],
    ['--type', 'types', ',', 2],
  ] as const) {
    terminal.inputs.set('mq.yaml', [Buffer.from(`topics: [{ name: a, ${key}: "${text}" }]`)]);
    equal(await terminal.run('definitions', 'apply', 'mq.yaml'), exit, text);
    equal(await terminal.run('topic', 'set', 'a', flag, text), exit, text);
  }
});

test('every command that takes a place in a queue reads it alike', async () => {
  const terminal = new ClusterTerminal(await openBroker());
  await terminal.run('topic', 'create', 'a');
  await terminal.run('group', 'create', 'g');
  for (const text of ['Earliest', '2h', '2h ago', '-2h', '2026-01-01', 'soon']) {
    const exit = text === 'soon' ? 2 : 0;
    equal(await terminal.run('message', 'peek', 'a', `--from=${text}`), exit, text);
    const reset = ['group', 'reset-offset', 'g', '--topic', 'a', '--dry-run'];
    equal(await terminal.run(...reset, `--to=${text}`), exit, text);
  }
});
