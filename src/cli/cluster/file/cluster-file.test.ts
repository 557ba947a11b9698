/** Reading and writing a cluster file, and the commands that a difference becomes. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { nameServersInForce } from '../../../protocol/name-server-list.ts';
import { type ClusterFile, hostPartOf } from './cluster-file.ts';
import { driftOf } from './drift.ts';
import { describe, keptLine } from './export.ts';
import { clusterFileText } from './file-text.ts';
import { notesOf, survivalOf } from './machine-notes.ts';
import { commandOf } from './output.ts';
import { parseClusterFile } from './parse.ts';
import type { RunningGroup, Survey } from './survey.ts';

const FILE = `cluster: payments
machines:
  h1: { region: east, zone: e1 }
  h2: { region: east, zone: e2 }
  h3: { region: east, zone: e3 }
  h4: { region: east, zone: e3 }
  h5: { region: east, zone: e2 }
  fd00::6: { region: west }
name-servers: [h1, h2]
broker-groups:
  broker-a:
    voters: { n1: h1, n2: h2, n3: h3 }
`;

function read(text: string): ClusterFile {
  const parsed = parseClusterFile(text);
  ok('file' in parsed, JSON.stringify(parsed));
  return parsed.file;
}

function problemsOf(text: string): readonly string[] {
  const parsed = parseClusterFile(text);
  return 'file' in parsed ? [] : parsed.problems.map(({ line, what }) => `${line}: ${what}`);
}

/** A cluster that runs as the text says. */
function running(
  text: string,
  {
    learners = [] as string[],
    caughtUp = [] as string[],
    dead = '',
    removed = [] as string[],
  } = {},
): Survey {
  const file = read(text);
  const groups = file.groups.map(({ name, nodes, sites }) => {
    const members = nodes.map((node) => {
      const role = node.isStandby || learners.includes(node.nodeId) ? 'learner' : 'voter';
      return {
        ...node,
        zone: node.zone ?? '',
        role,
        isJoining: false,
        isLive: node.nodeId !== dead,
      };
    });
    const voters = members.filter(({ role }) => role === 'voter').map(({ nodeId }) => nodeId);
    return {
      name,
      report: { clusterId: file.cluster, members, voters, removed, lock: null, featureLevel: 6 },
      policy: { ...sites, leaderZones: sites.leaders?.zones ?? [] },
      caughtUp,
      nameServers: [file.nameServers],
      settings: file.settings.map((row) => ({ ...row, isRecorded: true })),
      topics: file.topics,
      hasJoined: true,
      registered: [],
      sizes: new Map(),
    } as unknown as RunningGroup;
  });
  const nameServers = file.nameServers.map(({ address }) => ({ address, isReachable: true }));
  return { groups, silent: new Map(), retired: new Map(), nameServers, absence: null };
}

function stepsOf(text: string, seen: Survey, prunes = false): readonly string[] {
  const { steps, problems, kept } = driftOf(read(text), seen, [], prunes);
  return [
    ...problems.map(({ line, what }) => `${line}: ${what}`),
    ...steps.map(
      (step) =>
        commandOf(step).replace(/^mq-raft | --broker-group broker-a/g, '') +
        (step.awaits === null ? '' : ' (later)'),
    ),
    ...kept.map((what) => `keeps ${what}`),
  ];
}

test('all mistakes are reported together, each with its line', () => {
  const text = FILE.replace('n2: h2', 'n2: h9')
    .replace('n3: h3', 'n3: h1')
    .replace('h4: { region: east', 'h4: { region: west');
  deepEqual(
    problemsOf(
      `${text}    standby: {}\nsettings:\n  retention-hours: soon\n  retension-bytes: 1\nsites: { survives: rack }\n`,
    ),
    [
      '6: zone e3 is in east too; zones in different regions need different names',
      '12: h9 is not listed under machines',
      '12: h1:10912 is used in line 12 too; a broker of another group can use h1:14102',
      '13: standby is not a key of broker-a; did you mean standbys?',
      '15: retention-hours must be a number of hours, for example 168',
      '16: retension-bytes is not a setting of the cluster; did you mean retention-bytes?',
      "17: survives must be node or zone or region or off, not 'rack'",
    ],
  );
  match(problemsOf('').join('\n'), /cluster is missing[\s\S]*|name-servers must list/);
  match(problemsOf(FILE.replace('[h1, h2]', '[h1, $(reboot)]')).join(), /^9: .* must be a machine/);
});

test('a file as people write it means the same', () => {
  const loose = `# ours\n${FILE}`
    .replace('[h1, h2]', 'h1:9876, h2')
    .replace('n1: h1', 'n1: "h1:10912"')
    .replaceAll('\n', '\r\n');
  deepEqual(
    stepsOf(
      `\ufeff${loose}settings: { retention-hours: 7d, keep-unconsumed: True }`,
      running(`${FILE}settings: { retention-hours: 168, keep-unconsumed: true }`),
    ),
    [],
  );
});

test('a merge of something that is no mapping is refused with its line', () => {
  for (const merge of ['<<:', '<<: text', '<<: [text]', '<<: *unknown', '!!merge : text'])
    match(problemsOf(`# ours\n${merge}\n${FILE}`).join(), /^2: .*<< must be followed by a mapping/);
});

test('no text makes the reader throw', () => {
  const piece = fc.constantFrom(
    ...FILE.split(/(?=[\s:])/),
    '[',
    ']',
    '&a',
    '*a',
    '<<',
    '- ',
    '? ',
    '__proto__',
    '~',
  );
  const mutated = fc.tuple(fc.nat(FILE.length), fc.nat(20), fc.array(piece, { maxLength: 4 }));
  fc.assert(
    fc.property(mutated, ([at, cutCount, pieces]) => {
      const parsed = parseClusterFile(
        FILE.slice(0, at) + pieces.join('') + FILE.slice(at + cutCount),
      );
      return (
        'file' in parsed ||
        (parsed.problems.length > 0 && parsed.problems.every(({ line }) => line >= 1))
      );
    }),
    { numRuns: 300 },
  );
});

test('an exported file shows no drift', () => {
  const text = `${FILE}    standbys: { "007": "[fd00::6]:7000" }\n    sites: { survives: zone, leader-zones: [e2, e1], standby-lag-max: 500 }\nsettings: { keep-unconsumed: false }`;
  const seen = running(text);
  const exported = clusterFileText(describe(seen.groups, []));
  deepEqual(stepsOf(exported, seen, true), []);
  deepEqual(read(exported).groups[0]?.sites, read(text).groups[0]?.sites);
  equal(read(exported).settings.length, 1);
});

test('an export keeps the data directory of the former file, however that was saved', () => {
  const line = 'data-dir: /srv/mq';
  for (const before of [`${FILE}${line}\n`, FILE + line, `${line}\r\n${FILE}`, `\uFEFF${line}\n`])
    equal(keptLine(before, 'data-dir'), `${line}\n`);
  equal(keptLine(FILE, 'data-dir'), '');
});

test('nothing is removed without --prune', () => {
  const more =
    `${FILE}    standbys: { s1: "fd00::6" }\n  broker-b:\n    voters: { b1: h4 }\n`.replace(
      '[h1, h2]',
      '[h1, h2, h3]',
    );
  deepEqual(stepsOf(FILE, running(more)), [
    'keeps name server h3:9876',
    'keeps node s1 of broker-a',
    'keeps broker group broker-b',
  ]);
  deepEqual(stepsOf(FILE, running(more), true), [
    'cluster settings set name-servers payments=h1:9876/east,h2:9876/east',
    'member remove s1',
    'cluster retire broker-b (later)',
  ]);
});

test('voters change only when the new ones have the log: within their zone, and the dead one first', () => {
  const five = FILE.replace('n3: h3', 'n3: h3, n4: h4, n5: h5');
  const wanted = FILE.replace('n2: h2, n3: h3', 'n4: h4, n5: h5');
  const learners = ['n4', 'n5'];
  deepEqual(stepsOf(five, running(five, { learners, caughtUp: ['n4'] })), [
    'member promote n4 n5 (later)',
  ]);
  deepEqual(stepsOf(five, running(five, { learners, caughtUp: learners })), [
    'member promote n4 n5',
  ]);
  deepEqual(stepsOf(wanted, running(five, { learners, caughtUp: learners, dead: 'n3' }), true), [
    'member replace n3 n4 --planned',
    'member replace n2 n5 --planned (later)',
  ]);
});

test('a file that reuses an id, moves a node or belongs to another cluster is refused', () => {
  match(
    stepsOf(FILE.replace('n3: h3', 'n3: h4'), running(FILE)).join(),
    /^12: n3 runs at h3:10912/,
  );
  match(
    stepsOf(FILE.replace('n3', 'n0'), running(FILE, { removed: ['n0'] }), true).join(),
    /^12: n0 was removed[^,]*,[^,]*,[^,]*$/,
  );
  match(
    stepsOf(FILE.replace('payments', 'drill'), running(FILE), true).join(),
    /^1: .* cluster payments, not drill$/,
  );
});

test('brokers are sent to other name servers only once those answer', () => {
  const seen = running(FILE);
  const text = FILE.replace('[h1, h2]', '[h3]');
  match(stepsOf(text, seen, true).join(), /payments=h3:9876\/east \(later\)$/);
  const nameServers = [{ address: 'h3:9876', isReachable: true }];
  match(stepsOf(text, { ...seen, nameServers }, true).join(), /payments=h3:9876\/east$/);
});

test('the recorded name servers bind neither a restored copy nor a node that has none', () => {
  const inForce = (own: string[], clusterId: string) =>
    nameServersInForce(own, 'payments=a:1/east,b:1', clusterId).map(({ address }) => address);
  deepEqual(inForce(['c:1'], 'payments'), ['a:1', 'b:1']);
  deepEqual(inForce(['c:1'], 'drill'), ['c:1']);
  deepEqual(inForce([], 'payments'), []);
  deepEqual(inForce(['b:1', 'c:1'], 'payments.2'), ['a:1', 'b:1', 'c:1']);
});

test('a listed topic is created or changed, and exported with its settings', () => {
  const withPeriod = (once: string) => `${FILE}topics:\n  pay: { once: ${once} }\n`;
  const seen = running(withPeriod('7d'));
  deepEqual(stepsOf(withPeriod('168h'), running(FILE)), ['topic create pay --once 7d']);
  deepEqual(stepsOf(withPeriod('off'), seen), ['topic set pay --once 0']);
  const kindsOf = (text: string) =>
    driftOf(read(text), seen, [], true).steps.map(({ kind }) => kind);
  deepEqual([FILE, ...['7d', '8d', '6d'].map(withPeriod)].map(kindsOf), [
    [],
    [],
    ['topic'],
    ['topicLoss'],
  ]);
  deepEqual(
    [...read(clusterFileText(describe(seen.groups, []))).topics],
    [['pay', { onceMs: 604_800_000 }]],
  );
  deepEqual(problemsOf(withPeriod('7')), [
    "14: once must be a duration from 1s to 3660d, or off, not '7'",
  ]);
});

test('the plan for a new broker group includes recording the regions of the name servers', () => {
  const seen = running(FILE);
  const nameServers = [read(FILE).nameServers.map(({ address }) => ({ address, region: '' }))];
  const unrecorded = { ...seen, groups: seen.groups.map((group) => ({ ...group, nameServers })) };
  deepEqual(stepsOf(FILE, unrecorded), []);
  match(
    stepsOf(`${FILE}  broker-b:\n    voters: { b1: h4 }\n`, unrecorded).join(),
    /set name-servers .*later/,
  );
});

const counted = (count: number | string, text = FILE) => `${text}    count: ${count}\n`;

test('a count derives broker groups, and a higher one changes none of them', () => {
  const { groups } = read(counted(64));
  const textOf = (at: number) =>
    `${groups[at]?.name} ${groups[at]?.nodes.map((n) => `${n.nodeId}=${n.raftAddress}/${n.zone}`)}`;
  deepEqual([0, 1, 26].map(textOf), [
    'broker-a n1=h1:10912/e1,n2=h2:10912/e2,n3=h3:10912/e3',
    'broker-b n1-b=h1:14102/e1,n2-b=h2:14102/e2,n3-b=h3:14102/e3',
    'broker-za n1-za=h1:14127/e1,n2-za=h2:14127/e2,n3-za=h3:14127/e3',
  ]);
  const names = groups.map(({ name }) => name);
  deepEqual(names.toSorted(), names);
  deepEqual(read(counted(4)).groups, groups.slice(0, 4));
  deepEqual(read(counted(1)), read(FILE));
  equal(read(counted(2, FILE.replace('broker-a', 'pay'))).groups[1]?.name, 'pay-b');
});

test('a count that is no number, or derives what the file uses, is refused', () => {
  for (const count of ['0', '65', '2.5', 'four', '[4]'])
    match(problemsOf(counted(count)).join(), /^13: count must be a number .* from 1 to 64/);
  const other = (name: string, address: string) => `  ${name}:\n    voters: { x: "${address}" }\n`;
  deepEqual(problemsOf(counted(3) + other('broker-c', 'h4')), [
    '14: broker-c is one of the broker groups that line 13 counts; put new broker groups into an entry with another name, such as more-a',
  ]);
  deepEqual(problemsOf(counted(3, FILE + other('other-a', 'h1:14105')) + other('last', 'h1')), [
    '17: h1:10912 is used in line 12 too; a broker of another group can use h1:14102',
  ]);
  deepEqual(
    problemsOf(counted(3, FILE.replace('  broker-a', `${other('x', 'h2:14103')}  broker-a`))),
    ['15: count needs h2:14103, which line 12 uses too'],
  );
  match(problemsOf(`${FILE}  count: 4\n`).join(), /^13: count belongs under the first/);
  equal(read(FILE.replace('broker-a', 'count')).groups[0]?.name, 'count');
});

test('more broker groups than a cluster can have are one problem, before any is derived', () => {
  const entries = (count: number) =>
    Array.from({ length: count }, (_, at) => `  g${at}-a: { count: 50, voters: { n: m${at} } }\n`);
  const text = (count: number) =>
    `cluster: c\nname-servers: h\nbroker-groups:\n${entries(count).join('')}`;
  equal(read(text(20)).groups.length, 1_000);
  deepEqual(problemsOf(text(2_000)), [
    '3: that makes 100000 broker groups; including retired ones, a cluster can have at most 1000',
  ]);
  match(JSON.stringify(parseClusterFile(text(20), ['old'])), /makes 1001 broker groups/);
  match(problemsOf(counted('9'.repeat(400))).join(), /^13: count must be .* 1 to 64, not '9+…9+'$/);
});

test('a value of the wrong form does not hide the other mistakes', () => {
  const text = FILE.replace('[h1, h2]', '{ a: b }').replace('n2: h2, n3: h3', 'n2: [], n3: h9');
  deepEqual(problemsOf(`${text}topics: { __proto__: 7d }\nsettings: { retention-hours: }`), [
    '9: name-servers must be a list',
    '9: name-servers must list 1 to 16 machines, usually two or three',
    '12: n2 must be a machine, as host or host:port',
    '12: h9 is not listed under machines',
    '13: __proto__ must have entries such as once: 7d',
    '14: retention-hours is missing; it must be one value, for example 168',
  ]);
});

test('an export counts the broker groups that fit, and lists the others', () => {
  const text = `${counted(3)}  broker-d:\n    voters: { n1-d: "h1:14104", n2-d: "h2:14104", x: "h4:14104" }\n`;
  const seen = running(text);
  const exported = clusterFileText(describe(seen.groups, []));
  match(exported, /broker-a:\n +count: 3\n(.*\n){4} {2}broker-d:\n +voters/);
  deepEqual(stepsOf(exported, seen, true), []);
});

test('one edit replaces a machine in all counted broker groups', () => {
  const seen = running(counted(2));
  deepEqual(stepsOf(counted(2).replace('n3: h3', 'n4: h4'), seen, true), [
    'member add n4 --addr h4:10912 --region east --zone e3',
    'member replace n3 n4 --planned (later)',
    'member add n4-b --addr h4:14102 --region east --zone e3 --broker-group broker-b',
    'member replace n3-b n4-b --planned --broker-group broker-b (later)',
  ]);
});

test('a count skips retired names, in the file and in its export', () => {
  const retired = ['broker-c', 'broker-d'];
  const parsed = parseClusterFile(counted(3), retired);
  ok('file' in parsed);
  deepEqual(
    parsed.file.groups.map(({ name, nodes }) => `${name} ${nodes[0]?.raftAddress}`),
    ['broker-a h1:10912', 'broker-b h1:14102', 'broker-e h1:14105'],
  );
  const text = clusterFileText(parsed.file, '', retired);
  deepEqual(text.match(/count: \d|broker-.:/g), ['broker-a:', 'count: 3']);
});

test('a lower count retires its last groups in turn, and the former count takes that back', () => {
  const seen = running(counted(4));
  deepEqual(stepsOf(counted(2), seen, true), [
    'cluster retire broker-c',
    'cluster retire broker-d (later)',
  ]);
  const groups = seen.groups.map((group, at) => ({ ...group, isLeaving: at === 3 }));
  deepEqual(stepsOf(counted(4), { ...seen, groups }), ['cluster retire broker-d --cancel']);
});

test('a retirement says how long the topics of its broker group make it last', () => {
  const seen = running(counted(4));
  const topic = { onceMs: 7 * 86_400_000, minRetentionMs: 0, queues: [] };
  const groups = seen.groups.map((group, at) => {
    const topics = new Map([['pay', { ...topic, unlistedCount: at === 3 ? 1 : 0 }]]);
    return { ...group, topics } as unknown as RunningGroup;
  });
  const [idle, owner] = driftOf(read(counted(2)), { ...seen, groups }, [], true).steps;
  match(idle?.remark ?? '', /^takes up to 10m /);
  match(owner?.remark ?? '', /^takes up to 7d for the idempotency window of topic pay/);
});

test('a machine is replaced before a retirement, also in the broker group that leaves', () => {
  const replaced = counted(1).replace('n3: h3', 'n4: h4');
  const steps = stepsOf(replaced, running(counted(2), { dead: 'n3-b' }), true);
  deepEqual(
    steps.map((step) => step.replace(/ --.*?( \(later\))?$/, '$1')),
    [
      'member add n4',
      'member replace n3 n4 (later)',
      'member add n4-b',
      'member replace n3-b n4-b (later)',
      'cluster retire broker-b (later)',
    ],
  );
  // A broker group that no count has derived is not moved to the machines of the first.
  const apart = `${FILE}  broker-b:\n    voters: { b1: h4 }\n`;
  deepEqual(stepsOf(FILE, running(apart), true), ['cluster retire broker-b']);
});

test('the brokers of retired groups get a line that stops them, unless another has their unit', () => {
  const nodesAt = (...all: string[]) =>
    all.map((raft) => ({ nodeId: 'x', raft, grpc: null, http: null }));
  const retired = new Map([
    ['broker-c', nodesAt('h1:14103', 'h2:14103')],
    ['broker-d', nodesAt('h1:14104')],
    ['old', nodesAt('h3:7000', 'h4:10912')],
  ]);
  deepEqual(notesOf(read(FILE), { ...running(FILE), retired }, true).stopLines, [
    'ssh h1 sudo systemctl disable --now mq-raft-broker-3 mq-raft-broker-4',
    'ssh h2 sudo systemctl disable --now mq-raft-broker-3',
    'ssh h4 sudo systemctl disable --now mq-raft-broker',
  ]);
});

test('a plan says whose loss is survived, and which machine is too small for the count', () => {
  equal(survivalOf(read(counted(4))), 'survives the loss of any one machine');
  equal(
    survivalOf(read(`${FILE.replace('[h1, h2]', '[h2]')}  solo:\n    voters: { s: h4 }\n`)),
    'the loss of h4 stops solo; that of any other machine is survived; without h2, it has no name server',
  );
  const seen = running(FILE);
  const sizes = new Map([['h1', { coreCount: 4, memoryBytes: 2 ** 36 }]]);
  const sized = { ...seen, groups: seen.groups.map((group) => ({ ...group, sizes })) };
  deepEqual(
    [4, 5].map((count) => notesOf(read(counted(count)), sized, true).warnings),
    [[], ['machine h1 is too small: its 5 brokers need 5 cores, and it has 4']],
  );
  sizes.set('h2', { coreCount: 4, memoryBytes: 2 ** 36 });
  deepEqual(notesOf(read(counted(5)), sized, true).warnings, [
    'each of h1, h2 is too small: its 5 brokers need 5 cores, and it has 4',
  ]);
});

test('a shared name serves one set of machines, and an export finds it', () => {
  const shared = '    shared-name: mq.example.com\n';
  const text = counted(2) + shared;
  match(
    problemsOf(`${text}  other:\n    voters: { x: h4 }\n${shared}`).join(),
    /^17: mq.example.com:8081 is used in line 14/,
  );
  match(problemsOf(FILE.replace('n2: h2', 'n2: h2:14102') + shared).join(), /the same port/);
  const seen = running(text);
  const advertising = (host: (raft: string) => string) => ({
    ...seen,
    groups: seen.groups.map((group, at) => ({
      ...group,
      registered: group.report.members.map(({ nodeId, raftAddress: raft }) => {
        return { nodeId, raft, grpc: `${host(raft)}:${[8081, 14302][at]}`, http: null };
      }),
    })),
  });
  const [named, unnamed] = [advertising(() => 'mq.example.com'), advertising(hostPartOf)];
  deepEqual(
    [named, unnamed].map(({ groups }) =>
      clusterFileText(describe(groups, [])).match(/count.*|shared.*/g),
    ),
    [['count: 2', 'shared-name: mq.example.com'], ['count: 2']],
  );
  deepEqual(notesOf(read(text), named, true).warnings, []);
  match(notesOf(read(text), unnamed, true).warnings.join(), /^n1, .*n3-b ran before shared-name/);
});
