/**
 * The file LOCK on a real disk, for disk-lock-claim.ts. It is written under a temporary name and published by `link` or
 * `rename`, so it is always complete.
 */
import { randomBytes } from 'node:crypto';
import {
  type FileHandle,
  link,
  open,
  readdir,
  rename,
  rm,
  rmdir,
  stat,
  unlink,
} from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { attempting, codeOf } from '../disk-errors.ts';
import type { LockPlace } from './disk-lock-claim.ts';
import type { LockGuard } from './disk-lock-guard.ts';
import { LOCK_NAME, type Owner, presenceOf, readOwner } from './disk-lock-owner.ts';

/** A directory that c32f520 creates while it removes a stale LOCK. A process killed meanwhile leaves it behind. */
const TAKEOVER_NAME = 'LOCK.takeover';
/** Temporary names of LOCK. */
const UNFINISHED_PATTERN = /^LOCK\.\d+\.[0-9a-f]+$/;

export interface LockFilePlan {
  readonly directory: string;
  readonly self: Owner;
  /** This process holds the kernel's lock on a local file system; see {@link presenceOf}. */
  readonly isAlone: boolean;
  /** The file system may serve cached attributes; see {@link LockGuard}. */
  readonly isRemote: boolean;
}

export class LockFile implements LockPlace {
  readonly guard: LockGuard;
  readonly #plan: LockFilePlan;
  readonly #ownPath: string;
  /** Open while we own the directory, for `touch` and to pin the inode for {@link LockGuard}. */
  readonly #handle: FileHandle;

  private constructor(plan: LockFilePlan, ownPath: string, handle: FileHandle, file: bigint) {
    const { directory, isRemote } = plan;
    this.#plan = plan;
    this.#ownPath = ownPath;
    this.#handle = handle;
    this.guard = { directory, path: join(directory, LOCK_NAME), file, isRemote };
  }

  static async make(plan: LockFilePlan): Promise<LockFile> {
    const name = `${LOCK_NAME}.${process.pid}.${randomBytes(8).toString('hex')}`;
    const ownPath = join(plan.directory, name);
    return attempting('write', ownPath, async () => {
      const handle = await open(ownPath, 'wx');
      try {
        await handle.writeFile(`${JSON.stringify(plan.self)}\n`);
        return new LockFile(plan, ownPath, handle, (await handle.stat({ bigint: true })).ino);
      } catch (error) {
        await handle.close();
        await rm(ownPath, { force: true });
        throw error;
      }
    });
  }

  async create(): Promise<boolean> {
    try {
      await link(this.#ownPath, this.guard.path);
    } catch (error) {
      if (codeOf(error) === 'EEXIST') return false;
      throw error;
    }
    await unlink(this.#ownPath);
    return true;
  }

  replace(): Promise<void> {
    return rename(this.#ownPath, this.guard.path);
  }

  async look(): ReturnType<LockPlace['look']> {
    const { directory, self, isAlone } = this.#plan;
    const file = (await statAnew(this.guard.path))?.ino ?? null;
    if (file === null) return null;
    return { presence: await presenceOf(await readOwner(directory), self, isAlone), file };
  }

  async isOurs(): Promise<boolean> {
    return (await statAnew(this.guard.path))?.ino === this.guard.file;
  }

  signs(): Promise<string> {
    return signsOfLife(this.#plan.directory);
  }

  wait(ms: number): Promise<void> {
    return delay(ms);
  }

  async touch(): Promise<void> {
    const now = new Date();
    await this.#handle.utimes(now, now);
  }

  /** Removes the temporary files of killed processes. */
  async removeLeftovers(): Promise<void> {
    const { directory, isAlone } = this.#plan;
    await unlessGone(() => rmdir(join(directory, TAKEOVER_NAME)));
    // Another process may be about to publish its temporary file.
    if (!isAlone) return;
    for (const name of await readdir(directory)) {
      if (UNFINISHED_PATTERN.test(name)) await unlessGone(() => unlink(join(directory, name)));
    }
  }

  async remove(): Promise<void> {
    const { path } = this.guard;
    await attempting('release', path, async () => {
      try {
        if (await this.isOurs()) await unlessGone(() => unlink(path));
      } finally {
        await this.close();
      }
    });
  }

  async close(): Promise<void> {
    await this.#handle.close();
    await rm(this.#ownPath, { force: true });
  }
}

/** Text that changes when an owner touches its LOCK, or when anybody writes a file next to it. */
export async function signsOfLife(directory: string): Promise<string> {
  const lock = await statAnew(join(directory, LOCK_NAME));
  const signs = [`${lock?.ino} ${lock?.mtimeNs}`];
  for (const name of (await readdir(directory)).sort()) {
    // Files of competing newcomers are no sign of an owner.
    if (name.startsWith(LOCK_NAME)) continue;
    const found = await unlessGone(() => stat(join(directory, name), { bigint: true }));
    signs.push(`${name} ${found?.size} ${found?.mtimeNs}`);
  }
  return signs.join('\n');
}

/** Opening a file makes a network file system refresh its attributes. */
async function statAnew(
  path: string,
): Promise<{ readonly ino: bigint; readonly mtimeNs: bigint } | null> {
  return unlessGone(async () => {
    await using handle = await open(path, 'r');
    return handle.stat({ bigint: true });
  });
}

async function unlessGone<T>(work: () => Promise<T>): Promise<T | null> {
  try {
    return await work();
  } catch (error) {
    if (codeOf(error) !== 'ENOENT') throw error;
    return null;
  }
}
