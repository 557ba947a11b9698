/**
 * The watchdog's thread (process-watchdog.ts). It must never block, so it touches only /proc and standard error. It
 * writes asynchronously, because standard error may be a file on the disk that hangs.
 */
import { readFileSync, write } from 'node:fs';
import { Worker, workerData } from 'node:worker_threads';
import { unreachable } from '../../../base/assert.ts';
import { EXIT_CODE, type FatalReason } from '../../../base/errors.ts';
import { killProcess } from './end-process.ts';
import { STDERR, withoutWaiting } from './line-output.ts';
import { mainThreadStack } from './main-thread-stack.ts';
import {
  DISK_CALLS,
  ENDING,
  MAIN_BEATS,
  type Stall,
  StallDetector,
  type StallLimits,
} from './stall-detector.ts';

export interface WatchPlan extends StallLimits {
  readonly memory: SharedArrayBuffer;
  readonly pollEveryMs: number;
}

/** Time allowed for writing the fatal log line. */
const FATAL_LINE_MS_MAX = 250;
/** Time allowed for an exit with a code, which may first write a note or start a thread on a busy machine. */
const END_MS_MAX = 5_000;

/** Field 3 of /proc/self/stat. It follows the name, which may contain any character. */
const STATE_PATTERN = /^.*\) (\w) /s;

const standardError = withoutWaiting(STDERR);
const plan = workerData as WatchPlan;
const words = new Int32Array(plan.memory);
const detector = new StallDetector(plan);
let endingMs = 0;
const timer = setInterval(look, plan.pollEveryMs);

function look(): void {
  if (Atomics.load(words, ENDING) !== 0) {
    endingMs += plan.pollEveryMs;
    if (endingMs > END_MS_MAX) killProcess();
    return;
  }
  const diskCalls = Atomics.load(words, DISK_CALLS);
  const mainBeats = Atomics.load(words, MAIN_BEATS);
  const isMainHeld = detector.isMainQuiet(mainBeats) && mainThreadState() === 'D';
  const stall = detector.look({ diskCalls, mainBeats, isMainHeld, sinceLastMs: plan.pollEveryMs });
  if (stall === null) return;
  clearInterval(timer);
  if (stall.kind !== 'main') reportAndEnd(stall, null);
  // A failure to read the stack must not keep the process alive.
  else
    void whereMainThreadIs()
      .catch(String)
      .then((cause) => reportAndEnd(stall, cause));
}

async function whereMainThreadIs(): Promise<string> {
  return (await mainThreadStack()) ?? `in native code, thread state ${mainThreadState()}`;
}

function reportAndEnd(stall: Stall, cause: string | null): void {
  const reason = stall.kind === 'main' ? 'invariantBroken' : 'diskFailed';
  const line = {
    level: 'fatal',
    time: new Date().toISOString(),
    event: 'process.fatal',
    kind: reason,
    msg: messageAbout(stall),
    cause,
  };
  // A failure to write this line cannot be reported.
  write(standardError, `${JSON.stringify(line)}\n`, () => undefined);
  setTimeout(() => end(reason), FATAL_LINE_MS_MAX);
}

function end(reason: FatalReason): void {
  if (reason === 'diskFailed') killProcess();
  const code = EXIT_CODE[reason];
  // The exit may hang too, so it runs in another thread.
  new Worker(new URL('./end-process-thread.js', import.meta.url), { workerData: code });
  setTimeout(killProcess, END_MS_MAX);
}

/** Reads /proc, which needs no disk. R is running, S is sleeping, and D is waiting for a device. */
function mainThreadState(): string {
  if (process.platform !== 'linux') return 'unknown';
  // The state of a process is that of its main thread. No pid in the path: /proc may be of another pid namespace.
  return STATE_PATTERN.exec(readFileSync('/proc/self/stat', 'utf8'))?.[1] ?? 'unknown';
}

function messageAbout({ kind, stuckMs }: Stall): string {
  switch (kind) {
    case 'diskCall':
      return `Cannot write the log: a write or sync has been pending for ${stuckMs} ms`;
    case 'mainHeld':
      return `Cannot continue: the event loop has been blocked by the disk for ${stuckMs} ms`;
    case 'main':
      return `Cannot continue: the event loop has been blocked for ${stuckMs} ms`;
    default:
      return unreachable(kind);
  }
}
