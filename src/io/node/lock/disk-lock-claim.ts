/**
 * How one process becomes the owner of a directory that has a LOCK or none. The steps are small, each may be
 * the last of its process, and whatever is left behind the next process can work with.
 *
 * Whoever has the directory from the kernel (`isAlone`) has no rival. Where the kernel cannot say so, two
 * things stand in for it, and both count what was seen, never what a clock says:
 *
 * 1. An owner touches LOCK every {@link BEAT_EVERY_MS}. A newcomer that cannot tell whether it lives looks on
 *    for {@link WATCH_MS}, and whatever changes in the directory meanwhile is life.
 * 2. Of newcomers that take over together the last one to put its own LOCK there wins: each looks again
 *    after {@link SETTLE_MS} (Fischer's algorithm). A process that was held up for longer than that between two
 *    steps can take the directory from its new owner, as a newcomer can take it from an owner that was stopped
 *    for longer than WATCH_MS. Either finds out before it promises anything: see disk-lock-guard.ts.
 */
import type { Presence } from './disk-lock-owner.ts';

export const BEAT_EVERY_MS = 2_000;
/**
 * Longer than an event loop may stand still before its process is ended (process-watchdog.ts), and than
 * network file systems remember what a file was like (NFS: 3 to 30 s, sshfs: 20 s).
 */
export const WATCH_MS = 34_000;
export const SETTLE_MS = 1_000;
/** LOCK comes and goes while others start and stop. */
const ATTEMPTS_MAX = 10;

export interface LockPlace {
  /** Puts our LOCK where there is none. @returns false when there is one */
  create(): Promise<boolean>;
  /** Puts our LOCK in the place of what is there. */
  replace(): Promise<void>;
  /** What LOCK says now, and which file it is; null: there is none. */
  look(): Promise<{ readonly presence: Presence; readonly file: bigint } | null>;
  isOurs(): Promise<boolean>;
  /** Differs from what it was whenever an owner has touched LOCK, or anybody anything else, since. */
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
