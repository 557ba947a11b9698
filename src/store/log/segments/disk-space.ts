/**
 * Decides when clients may no longer grow the log, so that the remaining space suffices for everything else (H10):
 * Raft's own entries, deliveries, acknowledgements, the next segment and derived state.
 *
 * The guard samples the file system periodically, never in the write path. Space used by other programs counts too.
 */
import { GIB, MIB } from '../../../base/sizes.ts';
import type { Clock, Timer } from '../../../io/clock.ts';
import { type Disk, DiskError } from '../../../io/disk.ts';
import type { RoomLevel, RoomReport } from '../../../protocol/broker-api.ts';

/**
 * Space that a new segment must leave for derived state and the small files of a start. A commit of derived state
 * takes a few MiB at most.
 */
export const KEEP_FREE_SIZE_BYTES = 16 * MIB;
/** Interval between samples of the free space. It grows while the disk could not get low before the next sample. */
export const ROOM_SAMPLE_MS = 500;
export const ROOM_SAMPLE_MS_MAX = 5_000;
/** About 4 GiB a second: what all writers of a fast disk can take together. */
const FILL_BYTES_PER_MS_MAX = 4 * MIB;

/** The reserved share of the disk: as in other brokers, and enough for hours of acknowledgements. */
const RESERVE_SHARE = 0.05;
/** Caps the reserve on a large disk. */
const RESERVE_SHARE_SIZE_BYTES_MAX = 5 * GIB;
/** Caps the reserve on a small disk, as a share of it. */
const RESERVE_SHARE_MAX = 0.15;
/** The next segment, and one that is being prepared when the figure is taken. */
const RESERVE_SEGMENT_COUNT = 2;
/** A warning is given when the free space is below this multiple of the reserve. */
const LOW_RESERVE_COUNT = 2;
/** Hysteresis: a level is left only at this multiple of its threshold, because space is used in whole segments. */
const LEAVE_FACTOR = 1.1;

/** Brokers that share a disk have one reserve, with room for the next segments of all. */
export function defaultReserveBytes(
  totalBytes: number,
  segmentSizeBytes: number,
  otherSegmentsBytes = 0,
): number {
  const needBytes =
    RESERVE_SEGMENT_COUNT * (segmentSizeBytes + otherSegmentsBytes) + KEEP_FREE_SIZE_BYTES;
  const shareBytes = Math.min(totalBytes * RESERVE_SHARE, RESERVE_SHARE_SIZE_BYTES_MAX);
  const wantedBytes = Math.min(Math.max(needBytes, shareBytes), totalBytes * RESERVE_SHARE_MAX);
  // The reserve must hold at least one more segment.
  return Math.ceil(Math.max(wantedBytes, segmentSizeBytes + KEEP_FREE_SIZE_BYTES));
}

export function nextLevel(level: RoomLevel, freeBytes: number, reserveBytes: number): RoomLevel {
  const lowBytes = LOW_RESERVE_COUNT * reserveBytes;
  const isFull = freeBytes < reserveBytes * (level === 'full' ? LEAVE_FACTOR : 1);
  if (isFull) return 'full';
  return freeBytes < lowBytes * (level === 'ok' ? 1 : LEAVE_FACTOR) ? 'low' : 'ok';
}

/** A node with two disks reports that of its log, unless the other is at a worse level. */
export function scarcerRoom(log: RoomReport, derived: RoomReport): RoomReport {
  return derived.level === 'ok' || derived.level === log.level || log.level === 'full'
    ? log
    : derived;
}

export type RoomEvent =
  | { readonly kind: 'roomChanged'; readonly from: RoomLevel; readonly room: RoomReport }
  /** Sampling failed, and the last value stays in force. Reported once until a sample succeeds. */
  | { readonly kind: 'roomUnknown'; readonly error: DiskError };

export interface DiskSpaceOptions {
  readonly disk: Disk;
  /** The directory must exist. */
  readonly directory: string;
  readonly clock: Clock;
  readonly segmentSizeBytes: number;
  /** Names the file system in the reports. */
  readonly device?: string;
  /** One segment of each other broker on this file system. Default: there is none. */
  readonly otherSegmentsBytes?: () => number;
  /** null derives the reserve from the size of the disk. */
  readonly reserveBytes: number | null;
  readonly onEvent: (event: RoomEvent) => void;
}

export class DiskSpaceGuard {
  readonly #options: DiskSpaceOptions;
  #room: RoomReport;
  #timer: Timer | null = null;
  #isUnknown = false;
  #isClosed = false;

  private constructor(options: DiskSpaceOptions, room: RoomReport) {
    this.#options = options;
    this.#room = room;
  }

  /** Takes the first sample before it resolves. @throws DiskError */
  static async start(options: DiskSpaceOptions): Promise<DiskSpaceGuard> {
    const { totalBytes, freeBytes } = await options.disk.room(options.directory);
    const guard = new DiskSpaceGuard(options, {
      level: 'ok',
      totalBytes,
      freeBytes,
      reserveBytes: 0,
    });
    guard.#take(totalBytes, freeBytes);
    guard.#pollLater();
    return guard;
  }

  get room(): RoomReport {
    return this.#room;
  }

  /** Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #pollLater(): void {
    if (this.#isClosed) return;
    const { freeBytes, reserveBytes } = this.#room;
    const safeMs = (freeBytes - LOW_RESERVE_COUNT * reserveBytes) / FILL_BYTES_PER_MS_MAX;
    const delayMs = Math.min(Math.max(ROOM_SAMPLE_MS, Math.floor(safeMs)), ROOM_SAMPLE_MS_MAX);
    this.#timer = this.#options.clock.setTimer(delayMs, () => void this.#poll(), 'periodic');
  }

  /** Called by the timer. The next sample is scheduled only after this one. */
  async #poll(): Promise<void> {
    const { disk, directory, onEvent } = this.#options;
    try {
      const { totalBytes, freeBytes } = await disk.room(directory);
      this.#isUnknown = false;
      if (!this.#isClosed) this.#take(totalBytes, freeBytes);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      if (!this.#isUnknown && !this.#isClosed) onEvent({ kind: 'roomUnknown', error });
      this.#isUnknown = true;
    }
    this.#pollLater();
  }

  #take(totalBytes: number, freeBytes: number): void {
    const { device, otherSegmentsBytes, reserveBytes: given, segmentSizeBytes } = this.#options;
    const reserveBytes =
      given ?? defaultReserveBytes(totalBytes, segmentSizeBytes, otherSegmentsBytes?.());
    const from = this.#room.level;
    const level = nextLevel(from, freeBytes, reserveBytes);
    this.#room = { level, totalBytes, freeBytes, reserveBytes, ...(device && { device }) };
    if (level !== from) this.#options.onEvent({ kind: 'roomChanged', from, room: this.#room });
  }
}
