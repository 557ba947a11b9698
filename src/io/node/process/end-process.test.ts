/** Ends are counted, because a race with other threads does not show at every end. */
import { deepEqual } from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { extent } from '../../../../test/extent.ts';

const writing = JSON.stringify(new URL('../disk/disk-log-writer.js', import.meta.url).href);
const ending = JSON.stringify(new URL('./end-process.js', import.meta.url).href);

const DISK_FAILED = 74;
/** An exit that runs destructors beside loading threads crashes in four ends of five. */
const ENDS = extent(2, 40);
const AT_ONCE = 2;

/** Its disk thread fails, and it ends itself when it hears so, as a broker does. */
const diskFails = `
  const { NodeLogWriter } = await import(${writing});
  const writer = new NodeLogWriter({ onFail: () => endProcess(${DISK_FAILED}), onSync: () => {} }, { watch: null, guards: [] });
  const file = writer.open('/no/such/directory/file');
  const write = { file, position: 0, bytes: new Uint8Array(8) };
  writer.submit({ writes: [write], note: null, sync: 'together', onDone: () => {} });`;

/** Threads that load one built-in module after another, and so use Node's globals. */
const loading = `
  const load = \`
    const { builtinModules } = process.getBuiltinModule('node:module');
    process.getBuiltinModule('node:worker_threads').parentPort.postMessage('loading');
    for (const name of builtinModules.filter((each) => /^[a-s]/.test(each))) process.getBuiltinModule(name);\`;
  const threads = Array.from({ length: 4 }, () => new Worker(load, { eval: true, execArgv: [] }));
  const isLoading = Promise.any(threads.map((thread) => once(thread, 'message')));`;

const endsWhileLoading = `${loading}
  await isLoading;
  endProcess(${DISK_FAILED});`;

/** As the watchdog does: the event loop hangs, and a thread ends the process. */
const threadEndsWhileLoading = `
  const end = \`
    const { parentPort, workerData } = process.getBuiltinModule('node:worker_threads');
    import(${ending}).then(({ endProcess }) => {
      parentPort.postMessage('ready');
      Atomics.wait(workerData, 0, 0);
      endProcess(${DISK_FAILED});
    });\`;
  const go = new Int32Array(new SharedArrayBuffer(4));
  await once(new Worker(end, { eval: true, execArgv: [], workerData: go }), 'message');
  ${loading}
  await isLoading;
  Atomics.store(go, 0, 1);
  Atomics.notify(go, 0);
  for (;;);`;

async function endOf(body: string): Promise<number | string> {
  const script = `
    import { once } from 'node:events';
    import { Worker } from 'node:worker_threads';
    import { endProcess } from ${ending};
    ${body}`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
    stdio: 'ignore',
    timeout: 60_000,
    killSignal: 'SIGKILL',
  });
  const [code, signal] = await once(child, 'close');
  return code ?? signal;
}

for (const [when, body] of [
  ['after its disk thread has failed', diskFails],
  ['while threads are loading', endsWhileLoading],
  ['from a thread, while the event loop hangs and threads are loading', threadEndsWhileLoading],
] as const) {
  test(`a process ends with its exit code ${when}`, async () => {
    const ends: (number | string)[] = [];
    let left = ENDS;
    const lane = async (): Promise<void> => {
      while (left-- > 0) ends.push(await endOf(body));
    };
    await Promise.all(Array.from({ length: AT_ONCE }, lane));
    deepEqual(ends, Array(ENDS).fill(DISK_FAILED));
  });
}
