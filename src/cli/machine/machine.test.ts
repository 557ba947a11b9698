import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { HOSTS, SharedMachines } from '../../../test/cli/shared-machines.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';

const [FIRST, SECOND, THIRD] = HOSTS;
const BY_MACHINE = ['--command', 'restart {host}'];

function fitsOneScreen(text: string): void {
  const lines = text.trimEnd().split('\n');
  ok(lines.length <= 23 && lines.every(({ length }) => length <= 80), text);
}

function findingsIn(text: string): readonly string[] {
  return [...text.matchAll(/^ {2}(?:FAILED|review) +(.*)/gm)].map(([, title]) => title!);
}

test('the status of ten broker groups fits one screen, and its JSON keeps every node', async () => {
  const cluster = new SharedMachines(10);
  const { exit, text } = await cluster.run('status');
  equal(exit, CLI_EXIT.ok);
  fitsOneScreen(text);
  match(text, /^survives the loss of any one machine$/m);
  match(text, /^ {2}10\.0\.0\.1 +10 +4 +16 .* ready$/m);
  const { groups, machines } = JSON.parse((await cluster.run('status', '-o', 'json')).text);
  deepEqual([groups.length, groups[9].nodes.length, machines[0].disks.length], [10, 3, 1]);
  match((await cluster.run('status', '--nodes')).text, /^ {2}j3 +follower/m);
});

test('a dead machine and a full disk are one line each at the top of the status', async () => {
  const cluster = new SharedMachines(10);
  cluster.dead.add(THIRD);
  cluster.full.add(FIRST);
  const { text } = await cluster.run('status');
  fitsOneScreen(text);
  const [, dead, full] = text.split('\n');
  equal(dead, '! 10.0.0.3 does not answer, with 10 brokers');
  match(full ?? '', /^! a disk of 10\.0\.0\.1 is full/);
  equal(text.match(/^!/gm)?.length, 2);
  match(text, /^the loss of 10\.0\.0\.1 or 10\.0\.0\.2 stops 10 broker groups$/m);
});

test('a broker group without a leader comes before all else, and no survival is claimed', async () => {
  const cluster = new SharedMachines(4);
  cluster.dead.add(THIRD).add('b1');
  const { exit, text } = await cluster.run('status');
  equal(exit, CLI_EXIT.unhealthy);
  match(text, /^.*\n! broker-b: no leader/);
  doesNotMatch(text, /loss of/);
});

for (const [what, spoil, findings] of [
  ['nothing', () => {}, []],
  ['a dead machine', ({ dead }) => dead.add(THIRD), ['machineAnswers of 10.0.0.3']],
  ['a full disk', ({ full }) => full.add(SECOND), ['diskRoom of 10.0.0.2']],
  ['a slow disk', ({ slow }) => slow.add(SECOND), ['syncTime of 10.0.0.2']],
  [
    'one dead broker',
    ({ dead }) => dead.add('c2'),
    ['machineLoss', 'quorumMargin of broker-c', 'membersAnswer of c2 in broker-c'],
  ],
  [
    'small machines',
    (cluster) => Object.assign(cluster, { coreCount: 8 }),
    ['machineSize of 10.0.0.1, 10.0.0.2, 10.0.0.3'],
  ],
] satisfies [string, (cluster: SharedMachines) => unknown, string[]][]) {
  test(`the check of ten broker groups with ${what} has ${findings.length} findings`, async () => {
    const cluster = new SharedMachines(10);
    spoil(cluster);
    const { exit, text } = await cluster.run('check');
    deepEqual(findingsIn(text), findings, text);
    equal(exit, text.includes('FAILED') ? CLI_EXIT.unhealthy : CLI_EXIT.ok);
    const objects = (await cluster.run('check', '-o', 'json')).text.trim().split('\n');
    const last = JSON.parse(objects.at(-1) ?? '');
    deepEqual(
      [objects.length, last.brokerGroup, last.checks[0].id],
      [10, 'broker-j', 'quorumMargin'],
    );
    ok(last.machineChecks.length > 0);
  });
}

test('the check shows the broker groups that answer, and names a silent one', async () => {
  const cluster = new SharedMachines(2);
  for (const { nodeId } of cluster.of('broker-b')) cluster.dead.add(nodeId);
  const { exit, text, said } = await cluster.run('check', '--timeout', '2s');
  equal(exit, CLI_EXIT.unknown);
  match(text, /^CHECKS [1-9]\d*\//m);
  match(said, /^(.* \.\.\.\n)*error: .*: incomplete, without broker group broker-b\n/);
});

for (const groupCount of [1, 3]) {
  test(`status and check of ${groupCount} broker groups show a drain`, async () => {
    const cluster = new SharedMachines(groupCount);
    cluster.nodes[2]!.drainedAtMs = 0;
    match((await cluster.run('status')).text, /a3 .*drained$/m);
    const [{ nodes }] = JSON.parse((await cluster.run('status', '-o', 'json')).text).groups;
    deepEqual([nodes[1].isDrained, nodes[2].isDrained], [false, true]);
    const { exit, text } = await cluster.run('check');
    deepEqual([exit, findingsIn(text)], [CLI_EXIT.ok, ['nobodyDrained of broker-a']]);
  });
}

test('two voters of a lone broker group on one machine are a finding', async () => {
  const cluster = new SharedMachines(1, [FIRST, FIRST, THIRD]);
  match(
    (await cluster.run('check')).text,
    /review +machineLoss\n.*the loss of 10\.0\.0\.1 stops broker-a/,
  );
  const { exit, said } = await cluster.run('rolling-restart', ...BY_MACHINE);
  deepEqual([exit, cluster.commands], [CLI_EXIT.refused, []]);
  match(said, /give a command with \{node\}/);
});

test('machine drain and undrain cover all brokers at once, and can be repeated', async () => {
  const cluster = new SharedMachines(4);
  equal((await cluster.run('machine', 'drain', THIRD, '--dry-run')).exit, CLI_EXIT.ok);
  deepEqual(cluster.drained, []);
  for (let round = 0; round < 2; round++)
    match((await cluster.run('machine', 'drain', THIRD)).text, /is drained, with 4 voters/);
  deepEqual(cluster.drained, ['a3', 'b3', 'c3', 'd3']);
  equal(new Set(cluster.on(THIRD).map(({ drainedAtMs }) => drainedAtMs)).size, 1);
  match((await cluster.run('status')).text, /^ {2}10\.0\.0\.3 +4 +0 .* drained$/m);
  const { text } = await cluster.run('machine', 'undrain', THIRD, '-o', 'json');
  deepEqual([JSON.parse(text).nodes.length, cluster.drained], [4, []]);
  equal((await cluster.run('machine', 'drain', '10.0.0.9')).exit, CLI_EXIT.notFound);
});

for (const words of [['drain'], ['restart', ...BY_MACHINE]]) {
  test(`machine ${words[0]} changes no broker group if one needs the machine`, async () => {
    const cluster = new SharedMachines(4);
    cluster.dead.add('d1');
    const { exit, said } = await cluster.run('machine', ...words, THIRD);
    deepEqual([exit, cluster.drained, cluster.commands], [CLI_EXIT.refused, [], []]);
    match(said, /broker-d/);
  });
}

test('machine restart takes a drained machine, and leaves it undrained', async () => {
  const cluster = new SharedMachines(4);
  await cluster.run('machine', 'drain', SECOND);
  equal((await cluster.run('machine', 'restart', THIRD, ...BY_MACHINE)).exit, CLI_EXIT.refused);
  const { exit, said } = await cluster.run('machine', 'restart', SECOND, ...BY_MACHINE);
  deepEqual([exit, cluster.commands, cluster.drained], [0, [`restart ${SECOND}`], []], said);
});

test('a rolling restart goes machine by machine, and resumes after an interruption', async () => {
  const cluster = new SharedMachines(4);
  cluster.terminal.onCommand = (words) => {
    deepEqual(
      cluster.drained,
      cluster.on(words[1]!).map(({ nodeId }) => nodeId),
    );
    return cluster.restart(words) ?? (cluster.commands.length === 2 ? 'ssh has ended' : null);
  };
  const { exit, said } = await cluster.run('rolling-restart', ...BY_MACHINE);
  equal(exit, CLI_EXIT.failure, said);
  await cluster.terminal.clock.advanceSettling(5_000);
  const since = /--since (\S+)/.exec(said)?.[1] ?? '';
  const again = await cluster.run('rolling-restart', ...BY_MACHINE, '--since', since, '-o', 'json');
  deepEqual(
    cluster.commands,
    [SECOND, THIRD, FIRST].map((host) => `restart ${host}`),
  );
  deepEqual([again.exit, cluster.drained], [CLI_EXIT.ok, []]);
  const last = JSON.parse(again.text.trim().split('\n').at(-1) ?? '');
  deepEqual([last.brokerGroup, last.restarted[0].nodeId], ['broker-d', 'd1']);
});

test('a command for single brokers runs for each, still machine by machine', async () => {
  const cluster = new SharedMachines(2);
  equal((await cluster.run('rolling-restart', '--command', 'restart {host} {node}')).exit, 0);
  deepEqual(
    cluster.commands.map((text) => text.slice(-2)),
    ['a3', 'b3', 'a2', 'b2', 'a1', 'b1'],
  );
});

for (const flags of [[], ['--broker-group', 'broker-a']]) {
  test(`a machine waits for a broker elsewhere that fails during its drain ${flags.join(' ')}`, async () => {
    const cluster = new SharedMachines(4);
    const { clock } = cluster.terminal;
    clock.setTimer(1_500, () => cluster.dead.add('d1'));
    clock.setTimer(12_000, () => cluster.dead.clear());
    const { exit, said } = await cluster.run('rolling-restart', ...BY_MACHINE, ...flags);
    deepEqual([exit, cluster.commands.length], [CLI_EXIT.ok, 3], said);
    match(said, /broker-d: without d2, 2 of \{d1,d2,d3\} must be live/);
  });
}
