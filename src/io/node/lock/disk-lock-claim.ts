/**
 * How a process becomes the owner of a directory, with or without an existing LOCK. The process may crash after any
 * step, and the next one can continue from what is left.
 *
 * A process that holds the kernel's lock on a local file system (`isAlone`) has no rival. Otherwise two rules apply.
 * Both rely on observed changes and never compare clocks:
 *
 * 1. The owner touches LOCK every {@link BEAT_EVERY_MS}. A newcomer that cannot tell whether the owner is alive watches
 *    the directory for {@link WATCH_MS}; any change means that it is.
 * 2. If several newcomers take over at once, the last to write its LOCK wins: each checks again after {@link SETTLE_MS}
 *    (Fischer's algorithm).
 *
 * A process that stalls for longer than that between two steps can take the directory from its new owner, and a
 * newcomer can take it from an owner that stalled for longer than WATCH_MS. The loser notices before it acknowledges
 * anything: see disk-lock-guard.ts.
 */
import type { Presence } from './disk-lock-owner.ts';

export const BEAT_EVERY_MS = 2_000;
/**
 * Longer than the watchdog lets an event loop stall (process-watchdog.ts), and than network file systems cache
 * attributes (NFS: 3 to 30 s, sshfs: 20 s).
 */
export const WATCH_MS = 34_000;
export const SETTLE_MS = 1_000;
/** LOCK may appear and disappear while other processes start and stop. */
const ATTEMPTS_MAX = 10;

export interface LockPlace {
  /** Creates our LOCK. @returns false if one exists */
  create(): Promise<boolean>;
  /** Replaces the existing LOCK with ours. */
  replace(): Promise<void>;
  /** The state of LOCK's owner, and its inode; null if there is no LOCK. */
  look(): Promise<{ readonly presence: Presence; readonly file: bigint } | null>;
  isOurs(): Promise<boolean>;
  /** A fingerprint that changes when LOCK or any other file in the directory is touched. */
  signs(): Promise<string>;
  wait(ms: number): Promise<void>;
}

/** @returns whether the directory is ours */
export async function claim(place: LockPlace, isAlone: boolean): Promise<boolean> {
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    if (await place.create()) return true;
    const found = await place.look();
    if (found === null) continue;
    if (found.presence === 'alive') return false;
    if (found.presence === 'unknown' && !(await isDeserted(place))) return false;
    if ((await place.look())?.file !== found.file) return false;
    await place.replace();
    if (isAlone) return true;
    await place.wait(SETTLE_MS);
    return place.isOurs();
  }
  return false;
}

async function isDeserted(place: LockPlace): Promise<boolean> {
  const before = await place.signs();
  for (let watchedMs = 0; watchedMs < WATCH_MS; watchedMs += BEAT_EVERY_MS) {
    await place.wait(BEAT_EVERY_MS);
    if ((await place.signs()) !== before) return false;
  }
  return true;
}
