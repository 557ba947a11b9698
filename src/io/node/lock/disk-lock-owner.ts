/**
 * The content of LOCK, which names the owning process. It may be in another pid namespace (container) or on another
 * host, where its pid means nothing.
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
}

export async function ownerHere(): Promise<Owner> {
  return {
    pid: process.pid,
    bootId: (await readIfThere(BOOT_ID_PATH))?.trim() ?? '',
    startTime: (await readStartTime(process.pid)) ?? '',
    pidNamespace: await readPidNamespace(),
    host: hostname(),
    since: new Date().toISOString(),
  };
}

/** @returns null if LOCK is missing or cannot be parsed */
export async function readOwner(directory: string): Promise<Owner | null> {
  const text = await readIfThere(join(directory, LOCK_NAME));
  if (text === null) return null;
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value !== 'object' || value === null) return null;
    const fields = value as Partial<Record<keyof Owner, unknown>>;
    const { pid, bootId, startTime } = fields;
    if (typeof pid !== 'number' || !Number.isInteger(pid) || pid <= 0) return null;
    return {
      pid,
      bootId: String(bootId ?? ''),
      startTime: String(startTime ?? ''),
      pidNamespace: textOf(fields.pidNamespace),
      host: textOf(fields.host),
      since: textOf(fields.since),
    };
  } catch (error) {
    if (error instanceof SyntaxError) return null;
    throw error;
  }
}

function textOf(value: unknown): string | null {
  return typeof value === 'string' ? value : null;
}

/** The start time tells the owner from a later process with its pid. */
export async function isRunningHere(owner: Owner | null): Promise<boolean> {
  if (owner === null) return false;
  return couldSee(owner, await ownerHere()) && (await readStartTime(owner.pid)) === owner.startTime;
}

/** Whether the owner's pid would be visible to `self`. */
function couldSee(owner: Owner, self: Owner): boolean {
  if (owner.bootId !== self.bootId) return false;
  return owner.pidNamespace === null || owner.pidNamespace === self.pidNamespace;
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
    if (['ENOENT', 'ENOTDIR', 'ESRCH'].includes(codeOf(error))) return null;
    throw error;
  }
}
