/**
 * The content of LOCK, which names the owning process, and whether that process is alive. The owner may be in another
 * pid namespace (container) or on another host, where its pid means nothing.
 *
 * The first three fields are those of c32f520, which reads no others.
 */
import { readFile, readlink } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { codeOf } from '../disk-errors.ts';

export const LOCK_NAME = 'LOCK';
const BOOT_ID_PATH = '/proc/sys/kernel/random/boot_id';
/** Field 22 of /proc/<pid>/stat, counted from 1; the name in field 2 may hold spaces. */
const START_TIME_FIELD = 22;
const THREAD_COUNT_FIELD = 20;
const FIELDS_UP_TO_NAME = 2;

export interface Owner {
  readonly pid: number;
  /** Empty if the system does not report it. */
  readonly bootId: string;
  /** The process's start time in clock ticks after boot; empty if the system does not report it. */
  readonly startTime: string;
  /** Such as `pid:[4026531836]`; empty on systems without namespaces; null if LOCK lacks the field. */
  readonly pidNamespace: string | null;
  readonly host: string | null;
  /** ISO 8601, by the clock of the owner. */
  readonly since: string | null;
  /** Whether the owner also has the lock of the kernel (disk-lock-kernel.ts). */
  readonly hasKernelLock: boolean | null;
}

export async function ownerHere(hasKernelLock: boolean): Promise<Owner> {
  return {
    pid: process.pid,
    bootId: (await readIfThere(BOOT_ID_PATH))?.trim() ?? '',
    startTime: (await readStartTime(process.pid)) ?? '',
    pidNamespace: await readPidNamespace(),
    host: hostname(),
    since: new Date().toISOString(),
    hasKernelLock,
  };
}

/** @returns null if LOCK is missing or cannot be parsed */
export async function readOwner(directory: string): Promise<Owner | null> {
  try {
    const value: unknown = JSON.parse(await readFile(join(directory, LOCK_NAME), 'utf8'));
    if (typeof value !== 'object' || value === null) return null;
    const fields = value as Partial<Record<keyof Owner, unknown>>;
    const { pid, bootId, startTime, hasKernelLock } = fields;
    if (typeof pid !== 'number' || !Number.isInteger(pid) || pid <= 0) return null;
    return {
      pid,
      bootId: String(bootId ?? ''),
      startTime: String(startTime ?? ''),
      pidNamespace: textOf(fields.pidNamespace),
      host: textOf(fields.host),
      since: textOf(fields.since),
      hasKernelLock: typeof hasKernelLock === 'boolean' ? hasKernelLock : null,
    };
  } catch (error) {
    if (error instanceof SyntaxError || codeOf(error) === 'ENOENT') return null;
    throw error;
  }
}

function textOf(value: unknown): string | null {
  return typeof value === 'string' ? value : null;
}

/** `unknown`: the directory must be watched to find out. */
export type Presence = 'alive' | 'gone' | 'unknown';

/** @param isAlone `self` holds the kernel's lock on a local file system, so no earlier holder of that lock is alive */
export async function presenceOf(
  owner: Owner | null,
  self: Owner,
  isAlone: boolean,
): Promise<Presence> {
  // LOCK is published atomically, so only a power cut leaves an unreadable one.
  if (owner === null) return isAlone ? 'gone' : 'unknown';
  if (couldSee(owner, self)) {
    if (await isRunning(owner)) {
      // Without a start time, the pid may have been reused by another process.
      const isCertain = owner.startTime !== '' || owner.pidNamespace === null;
      return isCertain ? 'alive' : 'unknown';
    }
    if (owner.pidNamespace !== null || self.pidNamespace === '') return 'gone';
  }
  // c32f520 takes no kernel lock, so such an owner in another container is invisible from here.
  return isAlone && owner.hasKernelLock !== false ? 'gone' : 'unknown';
}

/** Whether the owner's pid would be visible to `self`. */
function couldSee(owner: Owner, self: Owner): boolean {
  if (owner.bootId !== self.bootId) return false;
  return owner.pidNamespace === null || owner.pidNamespace === self.pidNamespace;
}

async function isRunning(owner: Owner): Promise<boolean> {
  if (owner.startTime !== '') return (await readStartTime(owner.pid)) === owner.startTime;
  try {
    process.kill(owner.pid, 0);
    return true;
  } catch (error) {
    if (codeOf(error) === 'ESRCH') return false;
    if (codeOf(error) === 'EPERM') return true;
    throw error;
  }
}

/** The subject of a message that continues with "is using it". */
export function nameOf(owner: Owner, self: Owner): string {
  const { pid, host, since, pidNamespace } = owner;
  const isElsewhere = host !== null && host !== self.host;
  const details = [
    isElsewhere ? `on host ${host}` : null,
    couldSee(owner, self) ? null : `in pid namespace ${pidNamespace ?? 'unknown'}, not ours`,
    since === null ? null : `since ${since}`,
  ].filter((each) => each !== null);
  return details.length === 0 ? `process ${pid}` : `process ${pid} (${details.join(', ')})`;
}

async function readPidNamespace(): Promise<string> {
  try {
    return await readlink('/proc/self/ns/pid');
  } catch (error) {
    if (codeOf(error) === 'UNKNOWN') throw error;
    return '';
  }
}

/** @returns null if there is no such process, or no /proc. A zombie process counts as absent. */
async function readStartTime(pid: number): Promise<string | null> {
  const text = await readIfThere(`/proc/${pid}/stat`);
  if (text === null) return null;
  const afterName = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const fieldAt = (number: number) => afterName[number - FIELDS_UP_TO_NAME - 1];
  // The first thread can be a zombie while another one still writes.
  if (afterName[0] === 'Z' && fieldAt(THREAD_COUNT_FIELD) === '1') return null;
  return fieldAt(START_TIME_FIELD) ?? null;
}

async function readIfThere(path: string): Promise<string | null> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    // ESRCH: the process ended between opening and reading its file.
    if (codeOf(error) === 'ENOENT' || codeOf(error) === 'ESRCH') return null;
    throw error;
  }
}
