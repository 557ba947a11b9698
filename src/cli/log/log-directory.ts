/** Opens the store that an offline command reads, and checks that no process writes to it meanwhile. */
import { DiskError } from '../../io/disk.ts';
import { generationOf } from '../../store/log/segments/log-paths.ts';
import { CliError } from '../invocation/cli-error.ts';
import type { LockHolder } from '../invocation/environment.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';

export interface StoreDirectory {
  /** The path, without a trailing slash. */
  readonly directory: string;
  /** @throws CliError if a process has opened the store since, so that what was read may be inconsistent */
  readonly stillUnused: () => Promise<void>;
}

/** Strips trailing slashes. */
export function directoryOf(name: string): string {
  return name.replace(/(?<=.)\/+$/, '');
}

export async function openStoreDirectory(
  { environment, note }: Invocation,
  name: string,
  isLive: boolean,
  /** The advice to give if a process uses the directory. */
  todo = 'stop the broker, or read while it runs with --live',
): Promise<StoreDirectory> {
  const directory = directoryOf(name);
  const { stores } = environment;
  try {
    if (!(await isStore(stores.disk, directory))) throw await noStore(stores.disk, directory);
    const holder = await stores.lockHolder(directory);
    if (holder === null) return { directory, stillUnused };
    if (!isLive) throw inUse(directory, holder, 'is in use', todo);
    note(`${whoText(holder)} uses ${directory}: its newest entries may be half written`);
    return { directory, stillUnused: async () => {} };
  } catch (error) {
    throw explainReadError(error, directory);
  }

  async function stillUnused(): Promise<void> {
    const holder = await stores.lockHolder(directory);
    if (holder !== null) throw inUse(directory, holder, 'was opened while it was read', todo);
  }
}

type StoreDisk = Invocation['environment']['stores']['disk'];

async function isStore(disk: StoreDisk, directory: string): Promise<boolean> {
  if ((await disk.sizeOf(`${directory}/superblock`)) !== null) return true;
  for (const name of await disk.list(directory)) {
    if (generationOf(name) === null) continue;
    const names = await disk.list(`${directory}/${name}`);
    if (names.some((each) => each.endsWith('.seg'))) return true;
  }
  return false;
}

const HINTS_MAX = 5;

/** Lists the stores in subdirectories, because users often give a cluster's directory instead of a node's. */
async function noStore(disk: StoreDisk, directory: string): Promise<CliError> {
  const names = await disk.list(directory);
  const stores: string[] = [];
  for (const each of names) {
    if (stores.length === HINTS_MAX) break;
    if (await isStoreBelow(disk, `${directory}/${each}`)) stores.push(`${directory}/${each}`);
  }
  const isEmpty = names.length === 0;
  return new CliError({
    exit: CLI_EXIT.notFound,
    what: `${directory} holds no commit log`,
    why: isEmpty ? 'it is empty or missing' : 'neither superblock nor data/*.seg is in it',
    todo:
      stores.length > 0
        ? `give the directory of one node: ${stores.join(', ')}`
        : 'give the --dir of the broker',
  });
}

/** Accepts any directory entry, including files and unreadable paths. */
async function isStoreBelow(disk: StoreDisk, path: string): Promise<boolean> {
  try {
    return await isStore(disk, path);
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    return false;
  }
}

function inUse(directory: string, holder: LockHolder, what: string, todo: string): CliError {
  return new CliError({
    exit: CLI_EXIT.refused,
    what: `${directory} ${what}`,
    why: `${whoText(holder)} holds its lock`,
    todo,
  });
}

function whoText({ pid }: LockHolder): string {
  return pid === null ? 'a process' : `process ${pid}`;
}

/** Turns a read failure into a CliError; returns other errors unchanged. */
export function explainReadError(error: unknown, directory: string): unknown {
  if (!(error instanceof DiskError)) return error;
  const isDenied = error.code === 'EACCES' || error.code === 'EPERM';
  return new CliError(
    {
      exit: CLI_EXIT.failure,
      what: `${directory} cannot be read`,
      why: error.message,
      todo: isDenied ? 'run it as the user that runs the broker' : null,
    },
    { cause: error },
  );
}
