import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { open } from 'node:fs/promises';
import { Session } from 'node:inspector/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { after, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { openCountOf } from '../../../../test/open-files.ts';
import { FatalError } from '../../../base/errors.ts';
import { lockDirectory } from './disk-lock.ts';
import { ownerHere } from './disk-lock-owner.ts';
import { flock } from './flock.ts';

const root = mkdtempSync(join(tmpdir(), 'mq-raft-lock-'));
const children: ChildProcess[] = [];
let directoryCount = 0;
after(() => {
  for (const child of children) child.kill('SIGKILL');
  rmSync(root, { recursive: true });
});

function newDirectory(): string {
  const directory = join(root, String(++directoryCount));
  mkdirSync(directory);
  return directory;
}

/** Another process that locks the directory, says how that went, and stays. */
async function lockElsewhere(directory: string): Promise<{ child: ChildProcess; said: string }> {
  const module = new URL('./disk-lock.js', import.meta.url).href;
  const script = `
    import { lockDirectory } from ${JSON.stringify(module)};
    try {
      await lockDirectory(${JSON.stringify(directory)});
      console.log('locked');
    } catch (error) {
      console.log(error.reason + ': ' + error.message);
    }
    setInterval(() => {}, 1000);`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  children.push(child);
  const [said] = await once(createInterface({ input: child.stdout! }), 'line');
  return { child, said };
}

async function killed(child: ChildProcess): Promise<void> {
  const exit = once(child, 'exit');
  child.kill('SIGKILL');
  await exit;
}

test('a directory that another process has is refused, naming the process and the directory', async () => {
  const directory = newDirectory();
  const { child, said } = await lockElsewhere(directory);
  assert.equal(said, 'locked');
  await assert.rejects(lockDirectory(directory), (error) => {
    assert.ok(error instanceof FatalError);
    assert.equal(error.reason, 'directoryLocked');
    const { since } = JSON.parse(readFileSync(join(directory, 'LOCK'), 'utf8'));
    const who = `process ${child.pid} (since ${since})`;
    assert.equal(error.message, `Cannot lock ${directory}: ${who} is using it`);
    return true;
  });
  await killed(child);
  const lock = await lockDirectory(directory);
  assert.equal(JSON.parse(readFileSync(join(directory, 'LOCK'), 'utf8')).pid, process.pid);
  await lock.release();
  assert.deepEqual(readdirSync(directory), []);
});

test('of several processes that find the lock of a dead one, exactly one wins', async () => {
  const directory = newDirectory();
  const first = await lockElsewhere(directory);
  assert.equal(first.said, 'locked');
  await killed(first.child);
  const racers = await Promise.all([1, 2, 3, 4].map(() => lockElsewhere(directory)));
  const winners = racers.filter(({ said }) => said === 'locked');
  assert.equal(winners.length, 1, racers.map(({ said }) => said).join('; '));
  for (const { said } of racers) assert.match(said, /^(locked|directoryLocked: )/);
});

for (const [name, whose] of [
  ['.', 'the directory, as 0.6.0 takes it,'],
  ['LOCK', 'the file, as another machine sees it,'],
] as const) {
  test(`a lock on ${whose} excludes and is excluded`, async () => {
    const directory = newDirectory();
    const path = join(directory, name);
    const lock = await lockDirectory(directory);
    {
      await using file = await open(path, 'r');
      assert.equal(await flock(file, 'exclusive'), 'EAGAIN');
    }
    await lock.release();
    writeFileSync(join(directory, 'LOCK'), 'of the other');
    await using file = await open(path, 'r');
    assert.equal(await flock(file, 'exclusive'), null);
    await assert.rejects(lockDirectory(directory), { reason: 'directoryLocked' });
    assert.equal(readFileSync(join(directory, 'LOCK'), 'utf8'), 'of the other');
  });
}

test('a running process that LOCK names keeps the directory, even without the lock of the kernel', async () => {
  const directory = newDirectory();
  writeFileSync(join(directory, 'LOCK'), JSON.stringify(await ownerHere()));
  await assert.rejects(lockDirectory(directory), { reason: 'directoryLocked' });
});

test('a file system without locks is refused', async () => {
  const directory = newDirectory();
  await assert.rejects(
    lockDirectory(directory, async () => 'ENOLCK'),
    { reason: 'badConfiguration', message: /has no working locks \(flock failed with ENOLCK\)/ },
  );
  assert.equal(openCountOf(directory), 0);
});

test('a child process does not inherit the lock', async () => {
  const directory = newDirectory();
  const lock = await lockDirectory(directory);
  const child = spawn('cat');
  children.push(child);
  await once(child, 'spawn');
  await lock.release();
  await (await lockDirectory(directory)).release();
  assert.equal(child.exitCode, null);
});

test('the lock of a process that has ended and was not collected is taken over', async () => {
  // `cat` never collects the child that it inherits from the shell.
  const parent = spawn('sh', ['-c', 'cat <&3 >/dev/null & echo $!; exec cat'], {
    stdio: ['pipe', 'pipe', 'inherit', 'pipe'],
  });
  children.push(parent);
  const lines = createInterface({ input: parent.stdout! });
  const pid = Number((await once(lines, 'line'))[0]);
  parent.stdin!.write('the shell is gone\n');
  await once(lines, 'line');
  process.kill(pid, 'SIGKILL');
  const fields = () => readFileSync(`/proc/${pid}/stat`, 'utf8').split(' ');
  while (fields()[2] !== 'Z') await setImmediate();
  const directory = newDirectory();
  const bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
  writeFileSync(join(directory, 'LOCK'), JSON.stringify({ pid, bootId, startTime: fields()[21] }));
  await (await lockDirectory(directory)).release();
});

const stale = [
  { name: 'a process of another boot', text: '{"pid":1,"bootId":"other","startTime":"1"}' },
  { name: 'a process id in use by a younger process', text: '' },
  { name: 'nobody, being empty after a power cut', text: '' },
  { name: 'nobody, being cut off', text: '{"pid":12' },
];

for (const { name, text } of stale) {
  test(`a lock file of ${name} is taken over`, async () => {
    const directory = newDirectory();
    const bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
    const younger = JSON.stringify({ pid: process.pid, bootId, startTime: '1' });
    writeFileSync(join(directory, 'LOCK'), name.includes('younger') ? younger : text);
    const lock = await lockDirectory(directory);
    await lock.release();
  });
}

test('what killed processes of earlier releases left does no harm', async () => {
  const directory = newDirectory();
  writeFileSync(join(directory, 'LOCK'), '');
  writeFileSync(join(directory, 'LOCK.17.0123456789abcdef'), '');
  mkdirSync(join(directory, 'LOCK.takeover'));
  const lock = await lockDirectory(directory);
  assert.equal(JSON.parse(readFileSync(join(directory, 'LOCK'), 'utf8')).pid, process.pid);
  await lock.release();
});

test('a lock that its caller has dropped is held all the same', async () => {
  const directory = newDirectory();
  const dropped = new WeakRef(await lockDirectory(directory));
  await setImmediate();
  // The collection itself does not keep the process alive.
  const alive = setInterval(() => {}, 10);
  const session = new Session();
  session.connect();
  await session.post('HeapProfiler.collectGarbage');
  await setImmediate();
  session.disconnect();
  clearInterval(alive);
  assert.equal(openCountOf(directory), 1);
  await dropped.deref()?.release();
  assert.equal(openCountOf(directory), 0);
});

test('a release that fails still closes its files', async () => {
  const directory = newDirectory();
  const lock = await lockDirectory(directory);
  const [path, moved] = [join(directory, 'LOCK'), join(directory, 'moved')];
  renameSync(path, moved);
  symlinkSync(path, path);
  await assert.rejects(lock.release(), { code: 'ELOOP' });
  assert.deepEqual([directory, moved].map(openCountOf), [0, 0]);
});

test('nothing is acknowledged once another process has put its LOCK there', async () => {
  const directory = newDirectory();
  const module = new URL('../disk/node-disk.js', import.meta.url).href;
  const script = `
    import { renameSync, writeFileSync } from 'node:fs';
    import { NodeDisk } from ${JSON.stringify(module)};
    process.on('unhandledRejection', (error) => {
      console.log(error.reason);
      process.exit();
    });
    const directory = ${JSON.stringify(directory)};
    const disk = new NodeDisk();
    await disk.lock(directory);
    await disk.writeFile(directory + '/log', new Uint8Array(10));
    const writer = disk.openLogWriter({ onFail: console.log, onSync: () => {} });
    const file = writer.open(directory + '/log');
    const write = (onDone) => {
      const writes = [{ file, position: 0, bytes: new Uint8Array(10) }];
      writer.submit({ writes, sync: 'group', note: null, onDone });
    };
    write(() => {
      console.log('acknowledged');
      writeFileSync(directory + '/other', '{"pid":1,"bootId":"x","startTime":"1"}');
      renameSync(directory + '/other', directory + '/LOCK');
      write(() => console.log('acknowledged again'));
    });`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  children.push(child);
  const said = (await child.stdout.toArray()).join('');
  assert.equal(said, 'acknowledged\ndirectoryLocked\n');
});
