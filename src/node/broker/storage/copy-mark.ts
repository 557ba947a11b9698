/**
 * Tells whether a data directory is a copy. Its file `inode` holds that file's own inode number and birth time. Both
 * survive a restart, a rename and a new mount; a copy has others.
 *
 * Each start and each stop makes a new file, so a copy is also noticed if it was written over the original's files.
 * A directory without the file is trusted: it is new, restored, from before 0.7.0, or an operator has removed the file.
 */
import { stat } from 'node:fs/promises';
import type { Clock } from '../../../io/clock.ts';
import { type Disk, DiskError } from '../../../io/disk.ts';
import { PeriodicTask } from '../../../io/periodic-task.ts';
import type { DirectoryTrust } from '../../../replica/copy-guard.ts';
import { LogPaths } from '../../../store/log/segments/log-paths.ts';
import { readOrEmpty } from '../../../store/log/startup/store-directory.ts';
import type { Logger } from '../../process/logger.ts';
import { copyAdvice } from '../abstention.ts';

/** How often a copy looks whether the operator has removed the file. */
const CONFIRMATION_POLL_MS = 1_000;

export interface CopyMarkOptions {
  readonly disk: Disk;
  readonly directory: string;
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
}

export class CopyMark implements DirectoryTrust {
  readonly #options: CopyMarkOptions;
  readonly #path: string;
  readonly #poll: PeriodicTask;
  #isCopy = false;
  /** Renewals run one after the other. `close` awaits the last. */
  #renewed: Promise<void> = Promise.resolve();

  private constructor(options: CopyMarkOptions) {
    this.#options = options;
    this.#path = new LogPaths(options.directory).inode;
    this.#poll = new PeriodicTask(options.clock, async () => {
      if ((await options.disk.sizeOf(this.#path)) === null) this.#trust('confirmed');
      return CONFIRMATION_POLL_MS;
    });
  }

  /** Requires the directory's lock. */
  static async open(options: CopyMarkOptions): Promise<CopyMark> {
    const { directory, disk, logger } = options;
    const mark = new CopyMark(options);
    const path = mark.#path;
    const recorded = Buffer.from(await readOrEmpty(disk, path)).toString();
    mark.#isCopy = recorded !== '' && recorded !== (await identityOf(path));
    if (mark.#isCopy) {
      logger.warn({ event: 'directory.copied', directory }, copyAdvice(directory, 'all voters'));
      mark.#poll.start(CONFIRMATION_POLL_MS);
    } else await mark.#renew();
    return mark;
  }

  get isCopy(): boolean {
    return this.#isCopy;
  }

  onCaughtUp(): void {
    this.#trust('caughtUp');
  }

  /** Call it while the directory is still locked. */
  async close(): Promise<void> {
    this.#poll.stop();
    await this.#renewed;
    if (!this.#isCopy) await this.#renew();
  }

  #trust(why: 'caughtUp' | 'confirmed'): void {
    if (!this.#isCopy) return;
    this.#isCopy = false;
    this.#poll.stop();
    this.#renewed = this.#renew().then(() =>
      this.#options.logger.info({ event: 'directory.trusted', why }, 'This node votes again'),
    );
  }

  /** A full disk must not keep a node from starting or stopping. The old file then stays. */
  async #renew(): Promise<void> {
    const { disk, logger } = this.#options;
    const part = `${this.#path}.part`;
    try {
      await disk.remove(part);
      await disk.writeAt(part, 0, Buffer.from('\n'));
      await disk.writeAt(part, 0, Buffer.from(await identityOf(part)));
      await disk.publish(part, this.#path);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      logger.warn({ event: 'directory.unmarked', why: error.message }, 'Cannot renew a mark');
    }
  }
}

/** The birth time is 0 on a file system that has none. */
async function identityOf(path: string): Promise<string> {
  const { ino, birthtimeNs } = await stat(path, { bigint: true });
  return `${ino} ${birthtimeNs}\n`;
}
