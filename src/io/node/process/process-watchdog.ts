/**
 * A watchdog thread (H11). It ends the process when a system call of the disk thread or the event loop stalls for too
 * long: with an exit code if possible, and by SIGKILL if threads hang on the disk. The event loop detects most disk
 * stalls earlier (replica/disk-watchdog.ts). This thread is for when the loop hangs too, for example on a database page
 * of a stalled disk.
 *
 * A process that was stopped and continued does not count as hung: see stall-detector.ts.
 */
import { url as inspectorUrl } from 'node:inspector';
import { Worker } from 'node:worker_threads';
import { repeatShared } from '../shared-wake-ups.ts';
import { THREAD_OPTIONS } from '../thread-options.ts';
import type { WatchPlan } from './process-watchdog-thread.ts';
import { ENDING, MAIN_BEATS, WATCH_WORDS } from './stall-detector.ts';

const POLL_EVERY_MS = 1_000;
/** Enough for a start that reads a large database. No other work blocks the event loop for seconds. */
const MAIN_MS_MAX = 30_000;

export interface ProcessWatchdog {
  /** Shared memory in which the watched disk counts its calls. */
  readonly memory: SharedArrayBuffer;
  /** Announces an exit, so that the watchdog kills the process if the exit hangs. */
  expectEnd(): void;
  /** Idempotent. */
  close(): void;
}

export function startProcessWatchdog(limits: {
  readonly diskMsMax: number;
  readonly mainMsMax?: number;
}): ProcessWatchdog {
  const memory = new SharedArrayBuffer(WATCH_WORDS * Int32Array.BYTES_PER_ELEMENT);
  const words = new Int32Array(memory);
  const plan: WatchPlan = {
    memory,
    pollEveryMs: POLL_EVERY_MS,
    diskMsMax: limits.diskMsMax,
    // A debugger may pause the event loop indefinitely.
    mainMsMax: inspectorUrl() === undefined ? (limits.mainMsMax ?? MAIN_MS_MAX) : null,
  };
  const worker = new Worker(new URL('./process-watchdog-thread.js', import.meta.url), {
    ...THREAD_OPTIONS,
    workerData: plan,
    // The thread holds only a timer and two numbers.
    resourceLimits: { maxOldGenerationSizeMb: 16, maxYoungGenerationSizeMb: 2 },
  });
  worker.unref();
  const stopBeats = repeatShared(POLL_EVERY_MS, () => Atomics.add(words, MAIN_BEATS, 1));
  return {
    memory,
    expectEnd: () => void Atomics.store(words, ENDING, 1),
    close: () => {
      stopBeats();
      void worker.terminate();
    },
  };
}
