/** How a server process ends: on a stop signal, or with one sentence on standard error and a distinct exit code. */
import { EXIT_CODE, FatalError } from '../../base/errors.ts';
import { DiskError, STALLED } from '../../io/disk.ts';
import { endProcess, killProcess } from '../../io/node/process/end-process.ts';
import { type Logger, standardError } from './logger.ts';

const ORDERLY_END_MS_MAX = 5_000;

function exitCodeOf(error: unknown): number {
  if (error instanceof FatalError) return EXIT_CODE[error.reason];
  return EXIT_CODE.invariantBroken;
}

/** Runs before a fatal exit. @returns a note for the last log line, or null */
type ExitHook = (error: unknown) => string | null;

let exitHook: ExitHook = () => null;

/** Replaces any earlier hook. */
export function setExitHook(hook: ExitHook): void {
  exitHook = hook;
}

/**
 * Ends the process at once, without a clean shutdown: replies that wait for a failed disk must not be sent (hazard H2).
 * It does not wait for threads either, because one may hang on the disk (H11).
 */
export function exitWith(error: unknown): never {
  const isExpected = error instanceof FatalError;
  const text = error instanceof Error ? (isExpected ? error.message : error.stack) : String(error);
  const kind = error instanceof FatalError ? error.reason : 'invariantBroken';
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause.message : null;
  const line = { level: 'fatal', time: new Date().toISOString(), event: 'process.fatal', kind };
  const note = exitHook(error);
  standardError.end(`${JSON.stringify({ ...line, msg: text, cause, note })}\n`);
  if (isStall(error)) killProcess();
  if (error instanceof FatalError && error.reason === 'diskFailed') endProcess(exitCodeOf(error));
  process.exit(exitCodeOf(error));
}

/**
 * Ends the process after a fatal error of the replica. A node that was removed from its group has nothing left to
 * acknowledge, so it gets a bounded time to stop cleanly and notify name servers and clients.
 */
export function endWith(error: Error, logger: Logger, stop: () => Promise<void>): void {
  if (!(error instanceof FatalError) || error.reason !== 'removedFromGroup') exitWith(error);
  logger.error(
    { event: 'process.removed', msg: error.message },
    'Removed from the broker group: stopping',
  );
  const timer = setTimeout(() => exitWith(error), ORDERLY_END_MS_MAX);
  stop().then(() => {
    clearTimeout(timer);
    exitWith(error);
  }, exitWith);
}

/** Whether threads hang on the disk, in which case a normal exit would block. */
function isStall(error: unknown): boolean {
  return error instanceof Error && error.cause instanceof DiskError && error.cause.code === STALLED;
}

/** A bug anywhere must end the process, not leave it half alive. */
export function exitOnUncaught(): void {
  process.on('uncaughtException', exitWith);
  process.on('unhandledRejection', exitWith);
}

/**
 * Detects that a server process should stop: on SIGTERM, on SIGINT, or when its supervisor is gone.
 * Calls back once. A second signal ends the process at once.
 *
 * @param supervised standard input is a pipe from the supervisor, and its end means that the supervisor died
 */
export function onStopSignal(supervised: boolean, onStop: (why: string) => void): void {
  let hasStopped = false;
  const stop = (why: string): void => {
    if (hasStopped) return;
    hasStopped = true;
    onStop(why);
  };
  const onSignal = (signal: NodeJS.Signals): void => {
    if (hasStopped) process.exit(130);
    stop(signal);
  };
  process.on('SIGTERM', onSignal);
  process.on('SIGINT', onSignal);
  if (!supervised) return;
  process.stdin.resume();
  process.stdin.on('end', () => stop('supervisor gone'));
  process.stdin.on('error', () => stop('supervisor gone'));
}
