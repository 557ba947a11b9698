/**
 * Checks before LMDB opens a file: the package ends the whole process, by a
 * segmentation fault, whenever opening fails (lmdb 3.5), and LMDB itself trusts every page it maps.
 *
 * So the header is looked at first, and each attempt to open leaves a mark until it has succeeded. A
 * directory whose last attempts never came to an end is not tried again: no crash at every start.
 *
 * A damaged page can also end a running process, by a signal that leaves no trace. So the pages are checked:
 * those of a small database always, those of a large one only in a crash loop.
 */
import type { TaskProgress } from '../../../base/task-progress.ts';
import type { Clock } from '../../../io/clock.ts';
import type { Disk } from '../../../io/disk.ts';
import {
  ALWAYS_CHECKED_SIZE_BYTES_MAX,
  CRASH_LOOP_RUN_COUNT,
  CRASH_LOOP_WINDOW_MS_MIN,
  ROW_SCRUB,
} from '../limits.ts';
import { hasSignature, META_SIZE_BYTES } from './lmdb-format.ts';
import { checkPages } from './page-check.ts';

/** A kill during start-up may interrupt one attempt, hardly two in a row. */
const OPEN_ATTEMPTS_MAX = 2;

const META_PAGE_COUNT = 2;
const PAGE_SIZE_BYTES_MIN = 4096;
/** In the file: LMDB's pointer and node header take 10 bytes, and the key and checksum the rest. */
const ROW_SIZE_BYTES_MIN = 16;

export class DatabaseGuard {
  readonly #disk: Disk;
  readonly #dataPath: string;
  readonly #markPath: string;
  readonly #runsPath: string;
  readonly #clock: Pick<Clock, 'wallMs'> | null;

  /**
   * @param directory the directory of the LMDB environment
   * @param clock null: crash loops are not noticed
   */
  constructor(disk: Disk, directory: string, clock: Pick<Clock, 'wallMs'> | null) {
    this.#disk = disk;
    this.#clock = clock;
    this.#dataPath = `${directory}/data.mdb`;
    this.#markPath = `${directory}.opening`;
    this.#runsPath = `${directory}.unclosed`;
  }

  /** @returns why the database must not be opened, or null after noting that it is being opened. */
  async begin(onProgress?: (progress: TaskProgress) => void): Promise<string | null> {
    const damage = await this.#damage(onProgress);
    if (damage !== null) return damage;
    const attemptCount = (await this.#disk.sizeOf(this.#markPath)) ?? 0;
    if (attemptCount >= OPEN_ATTEMPTS_MAX) return 'the last attempts to open it did not finish';
    // The file's size is the count, so no content can be misread.
    await this.#disk.writeFile(this.#markPath, new Uint8Array(attemptCount + 1));
    return null;
  }

  /** Notes that the attempt to open has ended, with or without success. */
  async end(): Promise<void> {
    await this.#disk.remove(this.#markPath);
  }

  /** Records an orderly close. */
  async closed(): Promise<void> {
    if ((await this.#disk.sizeOf(this.#runsPath)) !== null) await this.#disk.remove(this.#runsPath);
  }

  async #damage(onProgress?: (progress: TaskProgress) => void): Promise<string | null> {
    const sizeBytes = await this.#disk.sizeOf(this.#dataPath);
    // An empty file is what a crash leaves when the environment had just been created.
    if (sizeBytes === null || sizeBytes === 0) return null;
    if (sizeBytes < META_PAGE_COUNT * PAGE_SIZE_BYTES_MIN)
      return `the file has only ${sizeBytes} bytes`;
    const header = await this.#disk.read(this.#dataPath, 0, META_SIZE_BYTES);
    if (!hasSignature(header)) return 'the file is not an LMDB database';
    const isChecked =
      sizeBytes <= ALWAYS_CHECKED_SIZE_BYTES_MAX ||
      (await this.#countRun(crashLoopWindowMs(sizeBytes)));
    if (!isChecked) return null;
    return checkPages({ disk: this.#disk, path: this.#dataPath, sizeBytes, onProgress });
  }

  /**
   * The count starts again before the check, not after it: a supervisor that kills a slow start must not cause
   * another one.
   * @returns whether this run follows a crash loop
   */
  async #countRun(windowMs: number): Promise<boolean> {
    if (this.#clock === null) return false;
    const nowMs = this.#clock.wallMs();
    const sizeBytes = (await this.#disk.sizeOf(this.#runsPath)) ?? 0;
    const noted = sizeBytes === 0 ? [] : await this.#disk.read(this.#runsPath, 0, sizeBytes);
    const startsMs = Buffer.from(noted).toString().split('\n').map(Number.parseFloat);
    const recentMs = startsMs.filter((atMs) => Math.abs(nowMs - atMs) <= windowMs);
    const isLoop = recentMs.length >= CRASH_LOOP_RUN_COUNT;
    const keptMs = isLoop ? [nowMs] : [...recentMs, nowMs];
    await this.#disk.writeFile(this.#runsPath, Buffer.from(keptMs.join('\n')));
    return isLoop;
  }
}

/** The scrubber begins at the first row in every run, so a run may last a whole pass before it meets the damaged page. */
function crashLoopWindowMs(sizeBytes: number): number {
  const stepCountMax = sizeBytes / ROW_SIZE_BYTES_MIN / ROW_SCRUB.stepRowsMax;
  return CRASH_LOOP_WINDOW_MS_MIN + CRASH_LOOP_RUN_COUNT * stepCountMax * ROW_SCRUB.stepPauseMs;
}
