/**
 * Fails a run that never returns to its timeline, which therefore cannot count its events. A thread watches the CPU time
 * of the process, so a busy or paused machine raises no alarm.
 */
import { writeSync } from 'node:fs';
import { parentPort, Worker } from 'node:worker_threads';
import { endProcess } from '../../src/io/node/process/end-process.ts';

/** Ten times what the dearest run takes. */
const RUN_CPU_MS_MAX = 600_000;
const CHECK_PERIOD_MS = 200;
const STDOUT = 1;

interface Watch {
  readonly failure: string;
  readonly untilCpuMs: number;
}

/** Serves all runs of the process, and ends with it. */
let watcher: Worker | undefined;

if (parentPort !== null) {
  let watch: Watch | null = null;
  parentPort.on('message', (next: Watch | null) => {
    watch = next;
  });
  setInterval(() => {
    if (watch === null || cpuMs() < watch.untilCpuMs) return;
    writeSync(STDOUT, `${watch.failure}\n`);
    endProcess(1);
  }, CHECK_PERIOD_MS);
}

/** Prints `failure` and ends the process with exit code 1 if `run` takes too much CPU time. One run at a time. */
export async function unlessEndless<Result>(
  run: () => Promise<Result>,
  failure: string,
  cpuMsMax = RUN_CPU_MS_MAX,
): Promise<Result> {
  watcher ??= new Worker(new URL(import.meta.url), { execArgv: [] });
  watcher.unref();
  watcher.postMessage({ failure, untilCpuMs: cpuMs() + cpuMsMax } satisfies Watch);
  try {
    return await run();
  } finally {
    watcher.postMessage(null);
  }
}

function cpuMs(): number {
  const { system, user } = process.cpuUsage();
  return (user + system) / 1_000;
}
