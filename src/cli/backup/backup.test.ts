import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { aNodeReport } from '../../../test/cli/memory-cluster.ts';
import { answered, MemoryTerminal, reportOf } from '../../../test/cli/memory-environment.ts';
import { aBackupNode, type MemoryBackupNode } from '../../../test/store/backup-fixture.ts';
import { aGroupLog } from '../../../test/store/recovery-fixture.ts';
import { NodeId } from '../../base/units.ts';
import { BackupNodeFailure } from '../../protocol/nodes/backup.ts';
import { planRestore } from '../../store/offline/restore/restore-plan.ts';
import { manifestIn } from './backup-directory.ts';
import { restoreText } from './backup-output.ts';

const lastJson = (text: string) => JSON.parse(text.trimEnd().split('\n').at(-1) ?? '');
const MEMBERS = 'm1=10.0.0.1:10912,m2=10.0.0.2:10912,m3=10.0.0.3:10912';

async function aTerminal(): Promise<{ terminal: MemoryTerminal; node: MemoryBackupNode }> {
  const terminal = new MemoryTerminal((_, address) => reportOf(address));
  terminal.idDigits = 16;
  const node = await aBackupNode(aGroupLog(21));
  terminal.backupNode = () => node;
  return { terminal, node };
}

async function backedUp(): Promise<MemoryTerminal> {
  const { terminal } = await aTerminal();
  equal(await terminal.run('backup', '/b/'), 0, terminal.stderr.text);
  return terminal;
}

test('backup says what it holds, and that it was verified', async () => {
  const terminal = await backedUp();
  match(terminal.stderr.text, /^reading from n1, from entry 1 on$/m);
  match(terminal.stdout.text, /^of +broker group g1 of test-cluster, taken \d{4}-/m);
  match(terminal.stdout.text, /^log +entries 1 to \d+ with 21 messages$/m);
  match(terminal.stdout.text, /^state +1 topic and 0 consumer groups at entry \d+$/m);
  match(terminal.stdout.text, /^backup +\/b is complete and intact$/m);
});

test('backup and verify as JSON: 64-bit numbers are strings', async () => {
  const { terminal } = await aTerminal();
  equal(await terminal.run('backup', '/b', '-o', 'json'), 0);
  const line = lastJson(terminal.stdout.text);
  equal(line.kind, 'backup');
  equal(line.messageCount, '21');
  equal(typeof line.lastIndex, 'string');
  equal(await terminal.run('backup', 'verify', '/b', '-o', 'json'), 0);
  const verified = lastJson(terminal.stdout.text);
  deepEqual({ ...verified, kind: 'backup' }, line);
});

test('a directory that holds something is left alone', async () => {
  const terminal = await backedUp();
  equal(await terminal.run('backup', '/b'), 4);
  match(terminal.stderr.text, /\/b already holds a complete backup/);
  await terminal.writable.writeFile('/other/notes', new Uint8Array(1));
  equal(await terminal.run('backup', '/other'), 4);
  match(terminal.stderr.text, /\/other is not empty/);
});

test('without a leader nothing is begun; a node that goes away leaves what can be gone on with', async () => {
  const { terminal, node } = await aTerminal();
  node.isGone = true;
  equal(await terminal.run('backup', '/b'), 11);
  match(terminal.stderr.text, /no leader reported what has been acknowledged/);
  deepEqual(terminal.writable.paths, []);
  node.isGone = false;
  const { entries } = node;
  node.entries = async function* (pull, signal) {
    yield* entries({ ...pull, lastIndex: 5 }, signal);
    node.isGone = true;
    terminal.interruptNow();
  };
  equal(await terminal.run('backup', '/b'), 130);
  equal(await terminal.run('backup', 'verify', '/b'), 8);
  match(terminal.stderr.text, /it was interrupted/);
});

test('what was cut off is gone on with; with a damaged note it is begun anew', async () => {
  for (const isDamaged of [false, true]) {
    const { terminal, node } = await aTerminal();
    const { entries } = node;
    node.entries = async function* (pull, signal) {
      yield* entries({ ...pull, lastIndex: 5 }, signal);
      terminal.interruptNow();
      node.isGone = true;
    };
    equal(await terminal.run('backup', '/b'), 130);
    const { terminal: next } = await aTerminal();
    for (const path of terminal.writable.paths) {
      await next.writable.writeFile(path, terminal.writable.contentOf(path));
    }
    if (isDamaged) next.writable.rot('/b/UNFINISHED.json', 0, Uint8Array.of(0));
    equal(await next.run('backup', '/b'), 0, next.stderr.text);
    match(next.stderr.text, isDamaged ? /starting over/ : /resuming at entry 6$/m);
    equal(await next.run('backup', 'verify', '/b'), 0);
  }
});

test('backup --rate wants a rate; --node a node that is known', async () => {
  const { terminal } = await aTerminal();
  equal(await terminal.run('backup', '/b', '--rate', '1K'), 2);
  match(terminal.stderr.text, /at least 256K/);
  equal(await terminal.run('backup', '/b', '--node', 'n9'), 3);
  match(terminal.stderr.text, /no node n9 is known/);
  equal(await terminal.run('backup', '/b', '--node', 'n2', '--rate', '20M'), 0);
});

test('verify: 3 where there is none, 8 for one changed byte', async () => {
  const terminal = await backedUp();
  equal(await terminal.run('backup', 'verify', '/nothing'), 3);
  const path = terminal.writable.paths.find((each) => each.endsWith('.seg'))!;
  const content = terminal.writable.contentOf(path);
  terminal.writable.rot(path, 5_000, Uint8Array.of(content[5_000]! ^ 1));
  equal(await terminal.run('backup', 'verify', '/b'), 8);
  match(terminal.stderr.text, /\/b is damaged/);
  equal(await terminal.run('restore', '/b', '--to', '/new', '--node', MEMBERS), 8);
  const stores = terminal.writable.paths.filter((each) => each.endsWith('/superblock'));
  deepEqual(stores, []);
});

test('restore --dry-run says what would be different, and makes nothing', async () => {
  const terminal = await backedUp();
  const before = terminal.writable.paths;
  const args = ['restore', '/b', '--to', '/new', '--node', MEMBERS, '--dry-run'];
  equal(await terminal.run(...args), 0);
  match(terminal.stdout.text, /^cluster +test-cluster-\w{8} instead of test-cluster/m);
  match(
    terminal.stdout.text,
    /^removed +n1, n2, n3: these ids cannot be used in the new cluster$/m,
  );
  match(terminal.stdout.text, /^warning +new messages reuse the offsets after the backup/m);
  match(terminal.stdout.text, /^makes +\/new\/m1, \/new\/m2, \/new\/m3: /m);
  equal(await terminal.run(...args, '-o', 'json'), 0);
  const line = lastJson(terminal.stdout.text);
  equal(line.kind, 'restorePlan');
  equal(line.members.length, 3);
  match(line.warnings[0], /pull consumers are sent back, .* can skip them/);
  deepEqual(terminal.writable.paths, before);
});

test('restore keeps the aims of a group with sites, and names the rules and locations that it drops', async () => {
  const terminal = await backedUp();
  const manifest = await manifestIn(terminal.writable, '/b');
  const { index, membership: plain } = manifest.membership;
  const members = plain.members.map((member, at) => ({ ...member, zone: `z${at}` }));
  const membership = {
    ...plain,
    members,
    policy: { survives: 'zone', commitsInTwo: 'zone' },
  } as const;
  const choices = { clusterId: 'new', only: null, directory: '/to' };
  const verdict = planRestore(
    { ...manifest, membership: { index, membership } },
    { ...choices, members: [{ nodeId: 'm1', raftAddress: 'h:1' }] },
  );
  ok(verdict.kind === 'plan');
  deepEqual(verdict.plan.membership.policy, { survives: 'zone' });
  match(
    restoreText(verdict.plan, 500, null),
    /^sites +keeps --survives zone\ndropped +--commit-in-two zone; n1 in zone z0; /m,
  );
});

test('restore --admin-from adds the setting to every start line', async () => {
  for (const output of ['table', 'json']) {
    const terminal = await backedUp();
    const args = ['restore', '/b', '--to', '/new', '--node', MEMBERS, '-o', output];
    equal(await terminal.run(...args, '--admin-from', '10.9.0.0/24'), 0, terminal.stderr.text);
    equal(terminal.stdout.text.match(/ --admin-from brokers,10\.9\.0\.0\/24/g)?.length, 3);
  }
});

test('restore makes a directory for each member and prints the lines that start them', async () => {
  const terminal = await backedUp();
  const args = ['restore', '/b', '--to', '/new/', '--node', MEMBERS, '--cluster-id', 'payments-2'];
  equal(await terminal.run(...args), 0, terminal.stderr.text);
  const lines = terminal.stdout.text.split('\n').filter((each) => each.includes('mq-raft-broker'));
  equal(lines.length, 3);
  match(
    lines[0]!,
    /--node-id m1 --cluster-id payments-2 --group-id g1 --members m1=\S+,m2=\S+,m3=/,
  );
  match(lines[0]!, /--dir \/new\/m1 --raft 10\.0\.0\.1:10912/);
  match(lines[0]!, /--grpc 0\.0\.0\.0:8081 --http 0\.0\.0\.0:9910$/);
  match(terminal.stderr.text, /only from: brokers/);
  match(terminal.stderr.text, /Add --namesrv/);
  match(terminal.stderr.text, /Add the --access-mode of the old nodes/);
  equal(await terminal.run(...args), 4);
  match(terminal.stderr.text, /\/new\/m1 is not empty/);
});

test('members that are restored one by one are the same as those made at once', async () => {
  const terminal = await backedUp();
  const args = ['restore', '/b', '--node', MEMBERS, '--cluster-id', 'payments-2'];
  equal(await terminal.run(...args, '--to', '/once'), 0);
  for (const id of ['m1', 'm2', 'm3']) {
    equal(await terminal.run(...args, '--to', '/each', '--node-id', id), 0);
  }
  const files = terminal.writable.paths.filter((path) => path.startsWith('/once/'));
  for (const path of files) {
    const other = path.replace('/once/', '/each/');
    deepEqual(terminal.writable.contentOf(other), terminal.writable.contentOf(path), other);
  }
  const unnamed = ['restore', '/b', '--to', '/x', '--node', MEMBERS, '--node-id', 'm1'];
  equal(await terminal.run(...unnamed), 2);
  match(terminal.stderr.text, /give --cluster-id/);
});

test('restore refuses the id of the old cluster, its node ids, and members that are none', async () => {
  const terminal = await backedUp();
  const args = ['restore', '/b', '--to', '/new', '--node'];
  equal(await terminal.run(...args, 'n1=a:1,m2=b:1', '--cluster-id', 'test-cluster'), 4);
  match(terminal.stderr.text, /is the cluster that was backed up/);
  match(terminal.stderr.text, /n1 was a node of test-cluster/);
  equal(await terminal.run(...args, 'm1'), 2);
  equal(await terminal.run(...args, MEMBERS, '--node-id', 'm7', '--cluster-id', 'c'), 4);
});

function following(node: MemoryBackupNode): MemoryBackupNode {
  return {
    ...node,
    mark: async (signal) => ({ ...(await node.mark(signal)), committedIndex: null }),
  };
}

const forbid = () => Promise.reject(new BackupNodeFailure('forbidden', 'shop is no super user'));

test('backup without the permission is refused at once, also with --wait', async () => {
  for (const refusing of [['n1', 'n2', 'n3'], ['n1'], ['n3']]) {
    const { terminal, node } = await aTerminal();
    terminal.backupNode = (_, name) => {
      if (refusing.includes(name)) return { ...node, mark: forbid, begin: forbid };
      return name === 'n1' ? node : following(node);
    };
    equal(await terminal.run('backup', '/b', '--wait', '--node', 'n3'), 4, terminal.stderr.text);
    match(terminal.stderr.text, /permission denied\n.*shop is no super user/);
  }
});

test('backup --endpoints with a follower asks its leader for the mark, and reads from the follower', async () => {
  for (const [flags, source] of [
    [[], 'n2:1'],
    [['--node', 'n1'], 'n1'],
  ] as const) {
    const peers = [
      {
        nodeId: NodeId('n1'),
        connected: true,
        raftAddress: 'n1:raft',
        grpcAddress: null,
        httpAddress: null,
        matchIndex: null,
        lagBytes: null,
      },
    ];
    const terminal = new MemoryTerminal((_, address) =>
      address === 'n1:raft'
        ? reportOf(address)
        : answered({ kind: 'status', status: aNodeReport('n2', { peers }) }),
    );
    const node = await aBackupNode(aGroupLog(21));
    terminal.idDigits = 16;
    terminal.backupNode = (address, name) =>
      address === 'n1:raft' ? { ...node, name } : { ...following(node), name };
    equal(
      await terminal.run('backup', '/b', '--endpoints', 'n2:1', ...flags),
      0,
      terminal.stderr.text,
    );
    match(terminal.stderr.text, new RegExp(`^reading from ${source},`));
  }
});

test('restore names only the name servers of its flag, and says what is paused', async () => {
  const terminal = await backedUp();
  terminal.variables['MQ_RAFT_NAMESRV'] = '10.0.0.7:9876';
  equal(await terminal.run('restore', '/b', '--to', '/one', '--node', MEMBERS), 0);
  equal(terminal.stdout.text.includes('10.0.0.7'), false);
  match(terminal.stdout.text, /^paused +nothing is deleted by age or size, until: mq-raft resume/m);
  match(terminal.stdout.text, /\n {2}mq-raft resume --endpoints \S+\n$/);
  const flags = ['--paused', '--namesrv', '10.0.0.8:9876', '-o', 'json'];
  equal(await terminal.run('restore', '/b', '--to', '/two', '--node', MEMBERS, ...flags), 0);
  const { paused, start } = lastJson(terminal.stdout.text);
  deepEqual(paused, ['deletion', 'timers']);
  match(start[0], / --namesrv 10\.0\.0\.8:9876/);
});

test('members that were restored with and without --paused are strangers', async () => {
  const terminal = await backedUp();
  const args = ['restore', '/b', '--to', '/new', '--node', MEMBERS, '--cluster-id', 'c2'];
  const storeOf = async (...flags: readonly string[]) => {
    equal(await terminal.run(...args, '--dry-run', '-o', 'json', ...flags), 0);
    return lastJson(terminal.stdout.text).members[0].storeUuid;
  };
  notEqual(await storeOf(), await storeOf('--paused'));
});
