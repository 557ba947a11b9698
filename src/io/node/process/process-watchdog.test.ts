import { equal, match, ok } from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type TestContext, test } from 'node:test';
import { whyNoContainers } from '../../../../test/interop/helpers/containers.ts';

const watchdog = JSON.stringify(new URL('./process-watchdog.js', import.meta.url).href);
const ending = JSON.stringify(new URL('./end-process.js', import.meta.url).href);
const judging = JSON.stringify(new URL('./stall-detector.js', import.meta.url).href);

interface Ended {
  readonly code: number | null;
  readonly signal: string | null;
  readonly stderr: string;
}

/** A process of its own that runs `script`, whose first line of output says that it is under way. */
async function start(t: TestContext, script: string, launcher: readonly string[] = []) {
  const [file, ...args] = [...launcher, process.execPath, '--input-type=module', '-e', script];
  const child = spawn(file!, args, { stdio: 'pipe' });
  t.after(() => child.kill('SIGKILL'));
  let stderr = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr += text;
  });
  const ended = once(child, 'close').then(([code, signal]): Ended => ({ code, signal, stderr }));
  await once(createInterface({ input: child.stdout }), 'line');
  return { child, ended };
}

/** Never ends by itself, and notes in its memory that a call of the disk hangs when it is told to. */
const watched = (limits: string, then: string): string => `
  import { startProcessWatchdog } from ${watchdog};
  import { DISK_CALLS } from ${judging};
  const { memory } = startProcessWatchdog(${limits});
  setInterval(() => {}, 1000);
  const hang = () => Atomics.add(new Int32Array(memory), DISK_CALLS, 1);
  console.log('up');
  ${then}`;

test('a process is ended with the code from its main thread while a worker hangs', async (t) => {
  const script = `
    import { Worker } from 'node:worker_threads';
    import { endProcess } from ${ending};
    const word = new Int32Array(new SharedArrayBuffer(4));
    const hang = \`const { workerData } = process.getBuiltinModule('node:worker_threads');
      for (;;) Atomics.wait(workerData, 0, 0);\`;
    new Worker(hang, { eval: true, workerData: word });
    // At 'online' a worker is still loading. It hangs once there is a waiter to wake.
    setInterval(() => Atomics.notify(word, 0) === 1 && endProcess(74), 1);
    console.log('up');`;
  const { ended } = await start(t, script);
  equal((await ended).code, 74);
});

const HANGS = [
  ['a loop', 'function spin() { for (;;); }', /spin/],
  [
    'a system call',
    "function spin() { process.getBuiltinModule('node:fs').readFileSync(0); }",
    /^in native code/,
  ],
] as const;

for (const [name, spin, cause] of HANGS) {
  test(`the watchdog ends an event loop that hangs in ${name}, and says where`, async (t) => {
    const then = `${spin} setTimeout(spin, 100);`;
    const { ended } = await start(t, watched('{ diskMsMax: 60000, mainMsMax: 1500 }', then));
    const { code, stderr } = await ended;
    equal(code, 70, stderr);
    match(stderr, /"level":"fatal".*the event loop has been blocked for 2000 ms/);
    match(JSON.parse(stderr).cause, cause);
  });
}

test('a module that NODE_OPTIONS preloads runs in no thread of the watchdog', async (t) => {
  const preload = "--import=data:text/javascript,(await(import('fs'))).writeSync(2,'preloaded;')";
  const script = watched(
    '{ diskMsMax: 60000, mainMsMax: 500 }',
    'setTimeout(() => { for (;;); }, 100);',
  );
  const { code, stderr } = await (await start(t, script, ['env', `NODE_OPTIONS=${preload}`])).ended;
  equal(code, 70, stderr);
  equal(stderr.match(/preloaded;/g)?.length, 1, stderr);
});

test('a hung call of the disk is ended by the watchdog while the event loop hangs too', async (t) => {
  const then = 'setTimeout(() => { hang(); for (;;); }, 100);';
  const { ended } = await start(t, watched('{ diskMsMax: 1000, mainMsMax: 60000 }', then));
  const { signal, stderr } = await ended;
  equal(signal, 'SIGKILL', stderr);
  match(stderr, /a write or sync has been pending for 2000 ms/);
});

test('an end that is announced and does not come is made to come', async (t) => {
  const script = `
    import { startProcessWatchdog } from ${watchdog};
    startProcessWatchdog({ diskMsMax: 60000 }).expectEnd();
    console.log('up');
    setTimeout(() => { for (;;); }, 100);`;
  const { ended } = await start(t, script);
  equal((await ended).signal, 'SIGKILL');
});

/** The kernel drops a SIGKILL that process 1 sends itself. /proc stays that of the host, where it has another id. */
const AS_PROCESS_1 = ['unshare', '--pid', '--fork', '--kill-child'];
const inContainer = { skip: whyNoContainers() ?? false, timeout: 60_000 };

test('process 1 of a container is ended although its thread pool hangs', inContainer, async (t) => {
  // Opening a pipe that nobody writes blocks a thread of the pool, for which an ordinary exit waits.
  const directory = mkdtempSync(join(tmpdir(), 'mq-raft-watchdog.'));
  t.after(() => rmSync(directory, { recursive: true }));
  const pipe = join(directory, 'pipe');
  execFileSync('mkfifo', [pipe]);
  const then = `(await import('node:fs')).open(${JSON.stringify(pipe)}, () => {});
    setTimeout(() => { hang(); for (;;) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0); }, 100);`;
  const script = watched('{ diskMsMax: 1000, mainMsMax: 60000 }', then);
  const { ended } = await start(t, script, AS_PROCESS_1);
  const { code, stderr } = await ended;
  equal(code, 137, stderr);
  match(stderr, /a write or sync has been pending/);
});

test('process 1 of a container can kill itself', inContainer, async (t) => {
  const script = `import { killProcess } from ${ending};
    process.stdout.write('up\\n', killProcess);`;
  const { ended } = await start(t, script, AS_PROCESS_1);
  const { code, stderr } = await ended;
  equal(code, 137, stderr);
});

test('a process that was stopped and continued is not taken for a hung one', async (t) => {
  // In a call all the time, but never in one for long: as a busy disk looks.
  const then = `hang(); setInterval(() => { hang(); hang(); }, 100);
    process.on('SIGTERM', () => process.exit(5));`;
  const { child, ended } = await start(t, watched('{ diskMsMax: 1000, mainMsMax: 1000 }', then));
  child.kill('SIGSTOP');
  // Longer than either limit; nothing in the process can be waited for meanwhile.
  await new Promise((resolve) => setTimeout(resolve, 2_500));
  child.kill('SIGCONT');
  await new Promise((resolve) => setTimeout(resolve, 1_500));
  child.kill('SIGTERM');
  const { code, stderr } = await ended;
  equal(code, 5, stderr);
  equal(stderr, '');
});

test('a watched process ends when it has nothing to do', async (t) => {
  const script = `
    import { startProcessWatchdog } from ${watchdog};
    const { close } = startProcessWatchdog({ diskMsMax: 1000 });
    close();
    close();
    console.log('up');`;
  const { ended } = await start(t, script);
  const { code, stderr } = await ended;
  ok(code === 0, stderr);
});
