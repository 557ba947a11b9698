/**
 * Records failed writes and syncs of a data directory (H2), for the next start and for operators. Each failure is one
 * JSON line, written both inside the directory and beside it, which may be another file system. Either copy is enough.
 *
 * A restart after a failure is safe, because the start rewrites data that may not have reached the disk. After three
 * failures within an hour, starts are refused until an operator deletes both files.
 */
import { closeSync, fsyncSync, openSync, readFileSync, writeSync } from 'node:fs';
import { resolve } from 'node:path';
import { FatalError } from '../../../base/errors.ts';
import { DiskError, isOutOfSpace } from '../../../io/disk.ts';

/** Failures within the window after which the disk is not trusted any more. */
const FAILURE_COUNT_MAX = 3;
const WINDOW_MS = 60 * 60 * 1000;
/** Only the most recent failures are read. */
const REMEMBERED_MAX = 32;
const FILE_NAME = 'DISK_FAILED';

/** Errors that do not indicate a faulty disk. */
const NON_DISK_CODES: readonly string[] = ['EACCES', 'EPERM', 'ENOENT', 'EMFILE', 'ENFILE'];
/** The operations of DiskError that write. */
const WRITING_OPERATIONS: readonly string[] = ['write', 'sync', 'prepare', 'rename', 'remove'];

export interface DiskFailure {
  readonly atMs: number;
  readonly operation: string;
  readonly path: string;
  /** The system's error code, such as EIO. */
  readonly code: string;
  readonly pid: number;
}

/** The paths of the two failure files: one in the directory, and one beside it. */
export function failurePathsOf(directory: string): readonly [string, string] {
  const path = resolve(directory);
  return [`${path}/${FILE_NAME}`, `${path}.${FILE_NAME}`];
}

/** null unless the error is a write or sync that failed because of the disk. */
export function diskFailureOf(error: unknown, atMs: number): DiskFailure | null {
  const cause = error instanceof FatalError && error.reason === 'diskFailed' ? error.cause : null;
  if (!(cause instanceof DiskError) || isOutOfSpace(cause)) return null;
  const { operation, path, code } = cause;
  if (!WRITING_OPERATIONS.includes(operation) || NON_DISK_CODES.includes(code)) return null;
  return { atMs, operation, path, code, pid: process.pid };
}

/** @returns the reason for each copy that could not be written */
export function noteDiskFailure(directory: string, failure: DiskFailure): readonly string[] {
  const { atMs, ...facts } = failure;
  const line = `${JSON.stringify({ time: new Date(atMs).toISOString(), ...facts })}\n`;
  const problems: string[] = [];
  for (const path of failurePathsOf(directory)) {
    try {
      const file = openSync(path, 'a');
      try {
        writeSync(file, line);
        fsyncSync(file);
      } finally {
        closeSync(file);
      }
    } catch (error) {
      // A disk that has just failed may fail this write too. That is why there are two copies.
      if (!isSystemError(error)) throw error;
      problems.push(`${path}: ${error.code}`);
    }
  }
  return problems;
}

/** Returns the failures, oldest first. Unreadable files are skipped, because opening the store reports such a fault. */
export function readDiskFailures(directory: string): readonly DiskFailure[] {
  const failures = new Map<string, DiskFailure>();
  for (const path of failurePathsOf(directory)) {
    for (const line of linesOf(path)) {
      const failure = failureIn(line);
      if (failure !== null) failures.set(`${failure.atMs} ${failure.pid}`, failure);
    }
  }
  return [...failures.values()].sort((a, b) => a.atMs - b.atMs).slice(-REMEMBERED_MAX);
}

/** @throws FatalError diskDistrusted */
export function requireTrust(directory: string, failures: readonly DiskFailure[]): void {
  const last = failures.findLast((failure, place) => {
    const first = failures[place - FAILURE_COUNT_MAX + 1];
    return first !== undefined && failure.atMs - first.atMs <= WINDOW_MS;
  });
  if (last === undefined) return;
  throw new FatalError(
    'diskDistrusted',
    `The disk of ${directory} failed ${FAILURE_COUNT_MAX} times within an hour, last at ${new Date(last.atMs).toISOString()} (${last.operation} ${last.path}: ${last.code}), so ` +
      'this node stays down; its peers have all acknowledged messages. Check the disk ' +
      `and the kernel log, and replace what is broken. Then delete ${failurePathsOf(directory).join(' and ')}, and start the ` +
      'node again',
  );
}

function linesOf(path: string): readonly string[] {
  try {
    return readFileSync(path, 'utf8')
      .split('\n')
      .slice(-REMEMBERED_MAX - 1);
  } catch (error) {
    if (!isSystemError(error)) throw error;
    return [];
  }
}

/** null for a torn or malformed line. */
function failureIn(line: string): DiskFailure | null {
  let value: unknown;
  try {
    value = JSON.parse(line);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return null;
  }
  if (typeof value !== 'object' || value === null) return null;
  const { time, operation, path, code, pid } = value as Partial<Record<string, unknown>>;
  const atMs = typeof time === 'string' ? Date.parse(time) : Number.NaN;
  if (!Number.isFinite(atMs) || typeof pid !== 'number') return null;
  return { atMs, operation: String(operation), path: String(path), code: String(code), pid };
}

function isSystemError(error: unknown): error is NodeJS.ErrnoException {
  return error instanceof Error && 'errno' in error && 'code' in error;
}
