/**
 * Disk health of a broker: records failures (H2), detects stalls from a watchdog thread (H11), and monitors free space
 * (H10).
 */

import { randomUUID } from 'node:crypto';
import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { FatalError } from '../../../base/errors.ts';
import type { Clock } from '../../../io/clock.ts';
import { type DirectoryLock, DiskError } from '../../../io/disk.ts';
import { BlockReserver } from '../../../io/node/disk/block-reserver.ts';
import { NodeDisk } from '../../../io/node/disk/node-disk.ts';
import {
  type ProcessWatchdog,
  startProcessWatchdog,
} from '../../../io/node/process/process-watchdog.ts';
import type { PeriodicTask } from '../../../io/periodic-task.ts';
import { DISK_FAILED_MS } from '../../../replica/limits.ts';
import type { StoreIdentity } from '../../../store/log/commit-log.ts';
import { DiskSpaceGuard, scarcerRoom } from '../../../store/log/segments/disk-space.ts';
import { linkDerived } from '../../../store/state/derived-link.ts';
import { exitWith, setExitHook } from '../../process/exit.ts';
import type { Logger } from '../../process/logger.ts';
import type { BrokerOptions } from '../broker-options.ts';
import { logRoomEvent } from '../logging/broker-logging.ts';
import type { MachineShare } from '../machine/machine-share.ts';
import { diskFailureOf, noteDiskFailure, readDiskFailures, requireTrust } from './disk-failures.ts';
import { startDiskProbe } from './disk-probe.ts';

/** The event loop checks the same limit and can report more detail, so it gets a head start. */
const WATCHDOG_MARGIN_MS = 1_500;

/** Call this before the directory is touched. @throws FatalError diskDistrusted */
export function startDiskCare(
  options: BrokerOptions,
  share: MachineShare,
  clock: Clock,
  logger: Logger,
): DiskCare {
  const { directory } = options;
  const failures = readDiskFailures(directory);
  const last = failures.at(-1);
  if (last !== undefined) {
    const { atMs, ...facts } = last;
    logger.warn(
      { event: 'store.disk_failed_before', count: failures.length, ...facts, at: new Date(atMs) },
      'This disk has failed before: rewriting the data that may not be durable',
    );
  }
  requireTrust(directory, failures);
  const watchdog = startProcessWatchdog({ diskMsMax: DISK_FAILED_MS + WATCHDOG_MARGIN_MS });
  setExitHook((error) => {
    watchdog.expectEnd();
    const failure = diskFailureOf(error, clock.wallMs());
    if (failure === null) return null;
    const problems = noteDiskFailure(directory, failure);
    return problems.length === 0 ? 'noted' : `not noted in ${problems.join(', ')}`;
  });
  return new DiskCare(watchdog, options, { share, clock, logger });
}

interface CareTools {
  readonly share: MachineShare;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface DerivedDisk {
  readonly directory: string;
  readonly guard: DiskSpaceGuard;
  /** A copy of the data directory links to the same folder. */
  readonly lock: DirectoryLock;
  readonly probe: PeriodicTask;
}

function fatalOf(error: unknown): FatalError {
  if (!(error instanceof DiskError)) throw error;
  return new FatalError('diskFailed', error.message, { cause: error });
}

/** Equal for all directories of one file system, in all containers of a machine. */
function deviceOf(directory: string): string {
  return String(statSync(directory, { bigint: true }).dev);
}

export class DiskCare {
  /** The disk for the log. The watchdog watches its calls. */
  readonly logDisk: NodeDisk;
  /** The disk for derived state and snapshots. Removing a snapshot in steps waits for the reads of a file that is kept open. */
  readonly stateDisk = new NodeDisk({ keepsFilesOpen: true });
  readonly #stopping = new AbortController();
  readonly #watchdog: ProcessWatchdog;
  readonly #directory: string;
  readonly #share: MachineShare;
  readonly #clock: Clock;
  readonly #logger: Logger;
  #guard: DiskSpaceGuard | null = null;
  /** null unless `derived-dir` is set. */
  #derived: DerivedDisk | null = null;

  constructor(
    watchdog: ProcessWatchdog,
    options: BrokerOptions,
    { share, clock, logger }: CareTools,
  ) {
    this.#share = share;
    this.#watchdog = watchdog;
    this.#directory = options.directory;
    this.#clock = clock;
    this.#logger = logger;
    this.logDisk = new NodeDisk({
      keepsFilesOpen: true,
      watch: watchdog.memory,
      cachesAllWrites: options.cachesAllWrites,
      reserver: new BlockReserver((why) =>
        logger.info({ event: 'log.fills_segments', why }, 'Filling every new segment with zeros'),
      ),
    });
  }

  /** The directory that contains `derived/`. */
  get derivedDirectory(): string {
    return this.#derived?.directory ?? this.#directory;
  }

  /** Call this once the log is open. @throws FatalError */
  async openDerivedDisk(options: BrokerOptions, identity: StoreIdentity): Promise<void> {
    const [disk, given] = [this.stateDisk, options.settings['derived-dir']];
    const parent = given === null ? null : resolve(given);
    const request = { directory: this.#directory, parent, identity, mintUuid: randomUUID };
    const directory = await linkDerived(disk, request).catch((error) =>
      Promise.reject(fatalOf(error)),
    );
    if (parent === null) return;
    const lock = await disk.lock(directory);
    const guard = await this.#startGuard(directory, { ...options, segmentSizeBytes: 0 });
    const probe = startDiskProbe(disk, this.#clock, `${directory}/probe`, (error) =>
      exitWith(fatalOf(error)),
    );
    this.#derived = { directory, guard, lock, probe };
  }

  /** The directory must exist. @throws FatalError if its free space cannot be read */
  async watchRoom(options: BrokerOptions) {
    const ofLog = await this.#startGuard(this.#directory, options);
    const ofDerived = this.#derived?.guard ?? ofLog;
    this.#guard = ofLog;
    this.#share.keepsLogOn(deviceOf(this.#directory));
    return {
      diskRoom: () => scarcerRoom(ofLog.room, ofDerived.room),
      derived: { directory: this.derivedDirectory, reserveBytes: ofDerived.room.reserveBytes },
    };
  }

  #startGuard(directory: string, options: BrokerOptions): Promise<DiskSpaceGuard> {
    const device = deviceOf(directory);
    return DiskSpaceGuard.start({
      device,
      otherSegmentsBytes: () => this.#share.otherSegmentsBytes(device),
      disk: new NodeDisk(),
      directory,
      clock: this.#clock,
      segmentSizeBytes: options.segmentSizeBytes,
      reserveBytes: options.diskReserveBytes,
      onEvent: (event) => logRoomEvent(this.#logger, event, directory),
    }).catch((error) => Promise.reject(fatalOf(error)));
  }

  /** Whether the log's disk is short of space; false before `watchRoom`. */
  get isRoomScarce(): boolean {
    return this.#guard !== null && this.#guard.room.level !== 'ok';
  }

  /** How a commit of derived state waits for room. */
  get roomWait(): { readonly clock: Clock; readonly stopping: AbortSignal } {
    return { clock: this.#clock, stopping: this.#stopping.signal };
  }

  /** Aborts the commits that wait for free space. */
  stopWaiting(): void {
    this.#stopping.abort();
    this.#guard?.close();
    this.#derived?.guard.close();
    this.#derived?.probe.stop();
  }

  async close(): Promise<void> {
    this.stopWaiting();
    await this.#derived?.lock.release();
    await Promise.all([this.logDisk.close(), this.stateDisk.close()]);
    this.#watchdog.close();
  }
}
