/**
 * The directory of a local cluster: its record, its running supervisor, and wiping. Only files that `mq-raft dev`
 * creates are deleted, by name.
 */
import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import {
  DEV_RECORD_FILE,
  type DevRecord,
  formatDevRecord,
  parseDevRecord,
} from '../../cli/invocation/dev-record.ts';

const LOGS = 'logs';
const NODE_FOLDER = /^[ns][1-9]\d?$/;
/** Errors that another directory would avoid. */
const UNUSABLE = [
  'EACCES',
  'EPERM',
  'EROFS',
  'ENOTDIR',
  'EEXIST',
  'ENOENT',
  'ENAMETOOLONG',
  'ELOOP',
];

export class DevDirectory {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  /** Creates the directory if needed. @returns why it is unusable, or null */
  make(): string | null {
    try {
      mkdirSync(this.path, { recursive: true });
      accessSync(this.path, constants.R_OK | constants.W_OK | constants.X_OK);
      return null;
    } catch (error) {
      const { code = '', message } = error as NodeJS.ErrnoException;
      if (!UNUSABLE.includes(code)) throw error;
      return message;
    }
  }

  get logFolder(): string {
    return join(this.path, LOGS);
  }

  /** null: no cluster was here, or its record is unreadable. */
  record(): DevRecord | null {
    const path = join(this.path, DEV_RECORD_FILE);
    return existsSync(path) ? parseDevRecord(readFileSync(path, 'utf8')) : null;
  }

  /** Atomic, because commands may read it at any time. */
  save(record: DevRecord): void {
    mkdirSync(this.path, { recursive: true });
    const path = join(this.path, DEV_RECORD_FILE);
    writeFileSync(`${path}.new`, formatDevRecord(record));
    renameSync(`${path}.new`, path);
  }

  /** The nodes' folders. Their number fixes the size of the cluster. */
  nodeFolders(): readonly string[] {
    if (!existsSync(this.path)) return [];
    return readdirSync(this.path).filter((name) => NODE_FOLDER.test(name));
  }

  wipe(): void {
    for (const name of [...this.nodeFolders(), LOGS, DEV_RECORD_FILE]) {
      rmSync(join(this.path, name), { recursive: true, force: true });
    }
  }
}

/** The pid of the process that runs the cluster, or null. */
export function runningSupervisor(record: DevRecord | null): number | null {
  const pid = record?.pid ?? null;
  return pid !== null && runsCommand(pid, 'dev') ? pid : null;
}

/** Whether this is another process that still runs the command. */
export function runsCommand(pid: number, command: string): boolean {
  return pid !== process.pid && isAlive(pid) && !isSomethingElse(pid, command);
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    // EPERM: the process exists and belongs to another user.
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

/** After a crash the pid may have been reused by another program. Only Linux reveals that. */
function isSomethingElse(pid: number, command: string): boolean {
  const path = `/proc/${pid}/cmdline`;
  if (!existsSync(path)) return false;
  const words = readFileSync(path, 'utf8').split('\0');
  return !words.includes(command);
}
