/** Notices when a disk without the log fails or stalls (H11). The log's own writes say nothing about that disk. */
import type { Clock } from '../../../io/clock.ts';
import { type Disk, DiskError, isOutOfSpace, STALLED } from '../../../io/disk.ts';
import { PeriodicTask } from '../../../io/periodic-task.ts';
import { DISK_FAILED_MS } from '../../../replica/limits.ts';

export const PROBE_PERIOD_MS = 5_000;
/** Running out of file descriptors is not a disk fault. */
const HARMLESS_CODES: readonly string[] = ['EMFILE', 'ENFILE'];

export function startDiskProbe(
  disk: Pick<Disk, 'writeFile'>,
  clock: Clock,
  path: string,
  onFailure: (error: DiskError) => void,
): PeriodicTask {
  // Counted in periods, so that a suspended process does not blame the disk. null: no write is pending.
  let waitedMs: number | null = null;
  const write = async (): Promise<void> => {
    waitedMs = 0;
    try {
      await disk.writeFile(path, new Uint8Array(0));
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      const isHarmless: boolean = HARMLESS_CODES.includes(error.code) || isOutOfSpace(error);
      if (!isHarmless) onFailure(error);
    }
    waitedMs = null;
  };
  const task = new PeriodicTask(clock, () => {
    if (waitedMs === null) void write();
    else waitedMs += PROBE_PERIOD_MS;
    if ((waitedMs ?? 0) < DISK_FAILED_MS) return PROBE_PERIOD_MS;
    onFailure(new DiskError('write', path, STALLED));
    return null;
  });
  task.start(PROBE_PERIOD_MS);
  return task;
}
