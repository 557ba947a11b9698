/** A start scans only the end of the log. So before a process ends for damage, it tells the log where to look. */
import { FatalError } from '../../base/errors.ts';
import { DiskError } from '../../io/disk.ts';
import type { CommitLog } from '../../store/log/commit-log.ts';
import { DamagedEntries } from '../../store/log/log-repairs.ts';

/** The damaged entries that an error reports, itself or as its cause. */
export function damageIn(error: unknown): DamagedEntries | null {
  if (error instanceof DamagedEntries) return error;
  return error instanceof Error && error.cause instanceof DamagedEntries ? error.cause : null;
}

/** @returns the error to end with, once the next start is sure to scan the damaged segment */
export async function exitForDamage(
  log: Pick<CommitLog, 'distrustIndex'>,
  damage: DamagedEntries,
): Promise<FatalError> {
  try {
    await log.distrustIndex(damage.physicalOffset);
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    return new FatalError('diskFailed', error.message, { cause: error });
  }
  const message =
    `Cannot continue with a damaged log: ${damage.message}. This node exits, and fetches the ` +
    'damaged entries from its peers at the next start';
  return new FatalError('logDamaged', message);
}
