import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { advertisedAddresses, BROKER_SETTINGS, brokerProblems } from './broker-settings.ts';
import { parseCommandLine } from './command-line.ts';
import { parseConfigFile } from './config-file.ts';
import { NAMESRV_SETTINGS } from './namesrv-settings.ts';
import { nearestWord } from './nearest-word.ts';
import { problemText } from './problem.ts';
import { type Sources, settle } from './resolve-settings.ts';
import { type ServerSettings, settingText, variableOf } from './setting.ts';

const FILE = `# a comment
node-id: n1
cluster-id: test
group-id: broker-a
members:
  n1: one:10912
  n2: two:10912
dir: /data
`;

function settled(file: string, sources: Partial<Sources> = {}) {
  const parsed = parseConfigFile('b.yaml', file);
  const outcome = settle(BROKER_SETTINGS, { flags: {}, variables: {}, file: parsed, ...sources });
  if (outcome.kind === 'refused') throw new Error(outcome.problems.map(problemText).join('\n'));
  return outcome;
}

function refused(file: string, sources: Partial<Sources> = {}): readonly string[] {
  const parsed = parseConfigFile('b.yaml', file);
  const outcome = settle(BROKER_SETTINGS, { flags: {}, variables: {}, file: parsed, ...sources });
  return outcome.kind === 'refused' ? outcome.problems.map(problemText) : [];
}

test('the flag counts before the variable, the variable before the file, the file before the default', () => {
  const key = 'segment-size-bytes';
  const name = variableOf(BROKER_SETTINGS, key);
  const file = `${FILE}${key}: 131072\n`;
  const variables = { [name]: '262144' };
  const flags = { [key]: '524288' };
  const all = settled(file, { flags, variables });
  equal(all.values[key], 524_288);
  deepEqual(all.origins.get(key), { kind: 'flag' });
  const two = settled(file, { variables });
  equal(two.values[key], 262_144);
  deepEqual(two.origins.get(key), { kind: 'variable', name });
  const one = settled(file);
  equal(one.values[key], 131_072);
  deepEqual(one.origins.get(key), { kind: 'file', path: 'b.yaml', line: 9 });
  const none = settled(FILE);
  equal(none.values[key], 1024 ** 3);
  deepEqual(none.origins.get(key), { kind: 'default' });
});

test('an empty variable is not set', () => {
  equal(settled(FILE, { variables: { MQ_RAFT_BROKER_GRPC: '' } }).values.grpc, '127.0.0.1:8081');
});

test('all problems are told at once, each with its place', () => {
  const file = `${FILE}segmnet-size-bytes: 1\nretention-hours: soon\ngrpc: a.name:8081\n`;
  deepEqual(refused(file, { variables: { MQ_RAFT_BROKER_RAFT: 'x' } }), [
    'b.yaml:9: segmnet-size-bytes is not a setting (did you mean segment-size-bytes?)',
    'b.yaml:11: grpc: must be ip:port, not a host name, not "a.name:8081"',
    'MQ_RAFT_BROKER_RAFT: raft: must be host:port, not "x"',
    'b.yaml:10: retention-hours: must be a number of hours, not "soon"',
  ]);
});

test('a value is judged even where another source overrides it', () => {
  const [only] = refused(`${FILE}http: nowhere\n`, { flags: { http: '127.0.0.1:1' } });
  match(only ?? '', /^b\.yaml:9: http: must be host:port/);
});

test('what must be given and is not, is named with the ways to give it', () => {
  const problems = refused('node-id: n1\n');
  equal(problems.length, 1);
  match(problems[0] ?? '', /^dir: it must be given: .*--dir .*, MQ_RAFT_BROKER_/);
});

const badFiles: readonly (readonly [string, string, RegExp])[] = [
  ['a key twice', `${FILE}dir: /other\n`, /^b\.yaml:9: not valid YAML: Map keys must be unique/],
  ['no map', '- a\n- b\n', /^b\.yaml:1: it must be a map/],
  ['broken YAML', 'node-id: "n1\n', /^b\.yaml:\d: not valid YAML/],
  ['a member without address', FILE.replace('one:10912', ''), /members, number 1 raftAddress/],
  [
    'members as a number',
    FILE.replace(/members:\n.*\n.*\n/, 'members: 7\n'),
    /^b\.yaml:5: members:/,
  ],
  ['a port too high', FILE.replace('one:10912', 'one:70000'), /must have a port up to 65535/],
];
for (const [what, file, want] of badFiles) {
  test(`a file with ${what} is refused with its line`, () => {
    ok(
      refused(file).some((text) => want.test(text)),
      refused(file).join('\n'),
    );
  });
}

test('an empty file sets nothing', () => {
  deepEqual(parseConfigFile('b.yaml', '# nothing\n').entries, []);
});

test('lists and members may be written short or as YAML', () => {
  const long = settled(`${FILE}namesrv:\n  - a:1\n  - b:2\n`);
  const short = settled(
    `${FILE.replace(/members:\n.*\n.*\n/, 'members: n1=one:10912,n2=two:10912\n')}namesrv: a:1;b:2\n`,
  );
  deepEqual(short.values, long.values);
});

test('members may be a list, of words or of maps', () => {
  const members = /members:\n.*\n.*\n/;
  const lists = [
    'members:\n  - n1=one:10912\n  - n2=two:10912\n',
    'members:\n  - n1: one:10912\n  - n2: two:10912\n',
    'members:\n  - {nodeId: n1, raftAddress: "one:10912"}\n  - {nodeId: n2, raftAddress: "two:10912"}\n',
  ];
  for (const list of lists) {
    deepEqual(settled(FILE.replace(members, list)).values, settled(FILE).values);
  }
});

test('quantities may be quoted and have a unit, and a path may begin with the home directory', () => {
  const file = FILE.replace(/^dir:.*$/m, 'dir: ~/data/n1');
  const { values } = settled(
    `${file}retention-hours: "72"\ndisk-reserve-bytes: 2 GiB\nsegment-size-bytes: "64MiB"\nsupervised: "true"\n`,
    { variables: { HOME: '/home/alice', MQ_RAFT_BROKER_SCRUB_PERIOD_HOURS: '2d' } },
  );
  equal(values.dir, '/home/alice/data/n1');
  equal(values['retention-hours'], 72);
  equal(values['disk-reserve-bytes'], 2 * 1024 ** 3);
  equal(values['segment-size-bytes'], 64 * 1024 ** 2);
  equal(values['scrub-period-hours'], 48);
  equal(values.supervised, true);
});

test('an obsolete setting is accepted from each source, with one note', () => {
  const said = 'fronts is no longer needed, and has no effect';
  const variables = { MQ_RAFT_BROKER_FRONTS: '2' };
  const file = `${FILE}\nfronts: 3\n`;
  deepEqual(settled(FILE).notes, []);
  deepEqual(settled(file, { variables }).notes, [`MQ_RAFT_BROKER_FRONTS: ${said}`]);
  match(settled(file).notes.join('\n'), new RegExp(`^\\S+:\\d+: ${said}$`));
});

test('a feature level that is no longer served is accepted, with one note', () => {
  const notesAt = (level: string) =>
    settled(FILE, { variables: { MQ_RAFT_BROKER_FEATURE_LEVEL: level } }).notes;
  deepEqual(['auto', '6', '7'].flatMap(notesAt), []);
  deepEqual(notesAt('1'), [
    'MQ_RAFT_BROKER_FEATURE_LEVEL: feature-level 1 counts as 6, the lowest that this version serves',
  ]);
});

test('a variable that is no setting is a note; those of Kubernetes are nobody’s mistake', () => {
  const variables = {
    MQ_RAFT_BROKER_GRCP: 'x',
    MQ_RAFT_BROKER_SERVICE_HOST: '10.1.1.1',
    MQ_RAFT_BROKER_PORT_8081_TCP: 'tcp://10.1.1.1:8081',
    MQ_RAFT_BROKER_CONFIG: 'b.yaml',
  };
  deepEqual(settled(FILE, { variables }).notes, [
    'MQ_RAFT_BROKER_GRCP is not a setting and has no effect: did you mean MQ_RAFT_BROKER_GRPC?',
  ]);
});

test('what is shown of a value can be given again as a flag', () => {
  const { values } = settled(FILE);
  const flags = Object.fromEntries(
    Object.entries(values)
      .filter(([, value]) => value !== null)
      .map(([key, value]) => [key, settingText(value)]),
  );
  const again = settle(BROKER_SETTINGS, { flags, variables: {}, file: null });
  ok(again.kind === 'settled');
  deepEqual(again.values, values);
});

test('every example in the tables is a legal value', () => {
  for (const server of [BROKER_SETTINGS, NAMESRV_SETTINGS] as readonly ServerSettings[]) {
    for (const [key, line] of Object.entries(server.table)) {
      const outcome = settle(server, { flags: { [key]: line.example }, variables: {}, file: null });
      const own = outcome.kind === 'refused' ? outcome.problems : [];
      deepEqual(own.filter(({ where }) => where === `--${key}`).map(problemText), []);
    }
  }
});

test('settings that contradict one another are told', () => {
  const { values } = settled(FILE.replace('node-id: n1', 'node-id: n7'));
  match(
    brokerProblems(values).map(problemText).join(),
    /members: n1, n2 do not include this node, n7/,
  );
});

test('who listens everywhere advertises the host that the members know', () => {
  const everywhere = { grpc: '0.0.0.0:8081', raft: '0.0.0.0:1', http: '0.0.0.0:9910' };
  deepEqual(advertisedAddresses(settled(FILE, { flags: everywhere }).values), {
    grpc: 'one:8081',
    raft: 'one:10912',
    http: 'one:9910',
  });
  const told = { ...everywhere, 'advertise-grpc': 'outside:80' };
  equal(advertisedAddresses(settled(FILE, { flags: told }).values).grpc, 'outside:80');
  const here = settled(FILE, { flags: { grpc: '10.0.0.9:8081' } });
  equal(advertisedAddresses(here.values).grpc, '10.0.0.9:8081');
});

test('nobody is told to connect to every address', () => {
  const { values } = settled(FILE, { flags: { 'advertise-http': '0.0.0.0:1' } });
  match(
    brokerProblems(values).map(problemText).join(),
    /not an address that others can connect to/,
  );
});

const lines: readonly (readonly [string, readonly string[], RegExp])[] = [
  ['a misspelt flag', ['--gprc', 'x'], /--gprc: there is no such flag \(did you mean --grpc\?\)/],
  ['a flag without its value', ['--dir'], /argument missing/],
  ['a stray word', ['broker.yaml'], /'broker.yaml' is not the value of any flag/],
];
for (const [what, argv, want] of lines) {
  test(`the command line refuses ${what}`, () => {
    const outcome = parseCommandLine(BROKER_SETTINGS, argv, {});
    ok(outcome.kind === 'refused');
    match(outcome.problems.map(problemText).join('\n'), want);
  });
}

test('the command line takes switches with and without a value, and finds the file', () => {
  const argv = ['--auto-create-topics', '--supervised', 'false', '--config', 'b.yaml'];
  deepEqual(parseCommandLine(BROKER_SETTINGS, argv, {}), {
    kind: 'flags',
    flags: { 'auto-create-topics': true, supervised: 'false' },
    configPath: 'b.yaml',
  });
  const byVariable = parseCommandLine(BROKER_SETTINGS, [], { MQ_RAFT_BROKER_CONFIG: 'c.yaml' });
  deepEqual(byVariable, { kind: 'flags', flags: {}, configPath: 'c.yaml' });
});

test('--help names every setting', () => {
  const outcome = parseCommandLine(BROKER_SETTINGS, ['--help'], {});
  ok(outcome.kind === 'help');
  for (const key of Object.keys(BROKER_SETTINGS.table))
    match(outcome.text, new RegExp(`--${key} `));
});

test('a word is its own nearest, however its parts are joined', () => {
  const keys = Object.keys(BROKER_SETTINGS.table);
  fc.assert(
    fc.property(fc.constantFrom(...keys), fc.constantFrom('_', '', '.'), (key, joint) => {
      equal(nearestWord(key.replaceAll('-', joint), keys), key);
    }),
  );
  equal(nearestWord('frobnicate', keys), null);
});

test('two swapped letters still find the word, also a short one', () => {
  const keys = Object.keys(BROKER_SETTINGS.table);
  deepEqual(
    ['dri', 'gprc', 'nmaesrv', 'x'.repeat(100_000)].map((word) => nearestWord(word, keys)),
    ['dir', 'grpc', 'namesrv', null],
  );
});

test('a file means the same with any line ends, and a name of digits stays as written', () => {
  for (const end of ['\r', '\r\n']) deepEqual(settled(FILE.replaceAll('\n', end)), settled(FILE));
  equal(settled(FILE.replace('cluster-id: test', 'cluster-id: 007')).values['cluster-id'], '007');
  equal(settled(`${FILE}stop-grace-seconds: 1M`).values['stop-grace-seconds'], 60);
});

test('a line that looks right is refused with the cause', () => {
  for (const [line, want] of [
    ['retention-hours: 6M', /months or minutes/],
    ['delayed-messages-max: 100.000', /write 100000 or 100/],
    ['retention-hours: 25.000', /write 25000 or 25/],
    ['log-level:\u00a0warn', /^b\.yaml:9: it has a no-break space/],
    ['log-level: “warn”', /a typographic quote/],
    ['access-key-file: !env KEY', /b\.yaml:9: .*Unresolved tag/],
    ['admin-from: *all', /b\.yaml:9: .*Unresolved alias/],
  ] as const)
    match(refused(`${FILE}${line}\n`).join('\n'), want);
  match(refused(FILE, { flags: { 'log-level': 'warn\u200b' } }).join(), /an invisible character/);
});

test('a path that is probably not meant is taken, with a note', () => {
  for (const [path, want] of [
    ['/data\u00a0# fast disk', /b\.yaml:8: the path of dir has a no-break space/],
    ['$HOME/data', /has \$HOME, which is not expanded/],
    ['/data/\ufffd', /not UTF-8/],
  ] as const)
    match(settled(FILE.replace('/data', () => path)).notes.join(), want);
  deepEqual(settled(FILE.replace('/data', '/数据/支付')).notes, []);
});

test('a file that is not YAML is not also said to lack its settings', () => {
  const problems = refused(FILE.replace('  n2', '\tn2')).join('\n');
  match(problems, /Tabs are not allowed/);
  ok(!problems.includes('must be given'), problems);
});
