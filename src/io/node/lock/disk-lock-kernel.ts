/**
 * flock(2) on the directory itself. It is visible in all namespaces of the machine, does not depend on a removable
 * file, and is released however the process ends.
 *
 * Node cannot call flock, but the lock belongs to the open file and not to the process: the program `flock`
 * (util-linux, busybox) inherits our descriptor, locks it, and exits. ADR-1 lists the alternatives.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type FileHandle, open, statfs } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { attempting, codeOf } from '../disk-errors.ts';

/** `unavailable`: no such program, or a file system that keeps no locks. */
export type KernelLock =
  | { readonly kind: 'held'; readonly handle: FileHandle }
  | { readonly kind: 'busy' | 'unavailable' };

/** A probe (`shared`) holds the lock briefly, so a busy lock is tried again. */
const ATTEMPTS_MAX = 3;
const ATTEMPT_PAUSE_MS = 30;
/** The directory's descriptor in the child: the first after the three standard ones. */
const CHILD_FD = 3;
const BUSY_EXIT_CODE = 1;

/** statfs(2) types of local file systems, whose users are all visible to this kernel. */
const LOCAL_FILE_SYSTEMS: ReadonlySet<number> = new Set([
  0xef53, // ext2, ext3, ext4
  0x58465342, // xfs
  0x9123683e, // btrfs
  0xca451a4e, // bcachefs
  0x2fc12fc1, // zfs
  0xf2f52010, // f2fs
  0x01021994, // tmpfs
  0x794c7630, // overlayfs
]);

export async function takeKernelLock(
  directory: string,
  mode: 'exclusive' | 'shared',
): Promise<KernelLock> {
  const handle = await attempting('open', directory, () => open(directory, 'r'));
  let outcome: KernelLock['kind'] = 'busy';
  try {
    for (let attempts = 0; outcome === 'busy' && attempts < ATTEMPTS_MAX; attempts++) {
      if (attempts > 0) await delay(ATTEMPT_PAUSE_MS);
      outcome = await flock(handle, mode);
    }
    return outcome === 'held' ? { kind: 'held', handle } : { kind: outcome };
  } finally {
    if (outcome !== 'held') await handle.close();
  }
}

/** Whether no other machine can use the directory. */
export async function isLocal(directory: string): Promise<boolean> {
  const { type } = await attempting('look at', directory, () => statfs(directory));
  return process.platform === 'linux' && LOCAL_FILE_SYSTEMS.has(type);
}

async function flock(
  handle: FileHandle,
  mode: 'exclusive' | 'shared',
): Promise<KernelLock['kind']> {
  const args = ['-n', mode === 'exclusive' ? '-x' : '-s', String(CHILD_FD)];
  const child = spawn('flock', args, { stdio: ['ignore', 'ignore', 'pipe', handle.fd] });
  let complaint = '';
  child.stderr?.on('data', (chunk: Buffer) => {
    complaint += chunk;
  });
  try {
    const [code] = await once(child, 'close');
    if (code === 0) return 'held';
    // The `flock` of busybox exits with 1 for every failure, but prints nothing only when the lock is busy.
    return code === BUSY_EXIT_CODE && complaint === '' ? 'busy' : 'unavailable';
  } catch (error) {
    // The program is missing, or no process can be started.
    if (codeOf(error) === 'UNKNOWN') throw error;
    return 'unavailable';
  }
}
