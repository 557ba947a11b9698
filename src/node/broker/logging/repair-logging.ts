/** The log lines of repairs while the broker runs. */
import { unreachable } from '../../../base/assert.ts';
import type { LiveRepairEvent } from '../../../replica/repair/live-repair.ts';
import type { Logger } from '../../process/logger.ts';

export function logLiveRepairEvent(logger: Logger, event: LiveRepairEvent): void {
  const { kind, ...fields } = event;
  switch (kind) {
    case 'readFoundDamage':
      logger.error({ event: 'repair.damage_read', ...fields }, 'A read found damage in the log');
      return;
    case 'logRestored':
      logger.warn(
        { event: 'repair.restored', ...fields },
        'Repaired the log in place: replace the disk if damage recurs',
      );
      return;
    case 'damageStays':
      logger.error(
        { event: 'repair.damage_stays', ...fields },
        'The damage cannot be repaired now. It is never served, and the repair is tried again',
      );
      return;
    default:
      unreachable(kind);
  }
}
