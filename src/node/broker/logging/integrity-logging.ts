/** Log lines for the repair at startup, the scrubber, checkpoints and backups. */

import { unreachable } from '../../../base/assert.ts';
import type { BackupServiceEvent } from '../../../replica/backup/backup-source.ts';
import type { CheckpointEvent } from '../../../replica/consistency-check/checkpoint-verifier.ts';
import type { DamageEvent } from '../../../replica/damage-response.ts';
import type { RepairEvent } from '../../../replica/repair/repair-log.ts';
import type { RepairServiceEvent } from '../../../replica/repair/repair-service.ts';
import type { ScrubEvent } from '../../../store/log/scrub/scrubber.ts';
import type { Logger } from '../../process/logger.ts';

/** Events of a log repair at start-up. */
export function logRepairEvent(logger: Logger, event: RepairEvent): void {
  const { kind, ...fields } = event;
  switch (kind) {
    case 'repairStarted':
      logger.error({ event: 'repair.started', ...fields }, 'The log is damaged: under repair');
      return;
    case 'repairProgress':
      logger.info({ event: 'repair.entries_fetched', ...fields }, 'Restored missing entries');
      return;
    case 'repairContradicted':
      logger.warn(
        { event: 'repair.entries_void', ...fields },
        'The broker group has committed entries that conflict with this log',
      );
      return;
    case 'repairCutInFront':
      logger.warn(
        { event: 'repair.log_begins_later', ...fields },
        'The broker group has deleted the missing entries: this log now starts later, like those of the other members',
      );
      return;
    case 'repairGivenUp':
      logger.warn(
        { event: 'repair.tail_cut', ...fields },
        'No member has the entries: truncated as a torn write',
      );
      return;
    case 'repairWaits':
      logger.warn(
        { event: 'repair.waiting', ...fields },
        event.kind === 'repairWaits' && event.needsSnapshot
          ? 'The broker group has deleted the missing entries: this node needs a snapshot'
          : 'No member can supply the missing entries yet: retrying',
      );
      return;
    case 'repairDone':
      logger.info({ event: 'repair.done', ...fields }, 'The log is repaired');
      return;
    default:
      unreachable(kind);
  }
}

/** Events of serving other nodes' repairs. */
export function logRepairServiceEvent(logger: Logger, event: RepairServiceEvent): void {
  const { kind, ...fields } = event;
  switch (kind) {
    case 'repairServed':
      logger.info(
        { event: 'repair.entries_given', ...fields },
        'Sent entries to repair another node',
      );
      return;
    case 'repairRefused':
      logger.warn({ event: 'repair.refused', ...fields }, 'Refused a repair request');
      return;
    case 'repairSourceRotten':
      logger.error({ event: 'repair.source_rotten', ...fields }, 'This log is damaged, too');
      return;
    default:
      unreachable(kind);
  }
}

export type IntegrityEvent = ScrubEvent | DamageEvent | CheckpointEvent;

export function logIntegrityEvent(logger: Logger, event: IntegrityEvent): void {
  const { kind, ...fields } = event;
  switch (kind) {
    case 'scrubFound':
      logger.error({ event: 'scrub.damage_found', ...fields }, 'The log on disk is damaged');
      return;
    case 'scrubReadFlaky':
      logger.warn(
        { event: 'scrub.read_flaky', ...fields },
        'A read failed its check but succeeded when repeated: check cables, memory and the controller',
      );
      return;
    case 'scrubNotSaved':
      logger.warn({ event: 'scrub.not_saved', ...fields }, "Cannot save the scrubber's progress");
      return;
    case 'scrubPassed':
      logger.info(
        { event: 'scrub.passed', ...fields },
        'The scrubber finished a pass over the log',
      );
      return;
    case 'damageKept':
      logger.error(
        { event: 'scrub.damage_kept', ...fields },
        'The log on disk is damaged, but this node keeps running because the broker group needs it',
      );
      return;
    case 'handingOver':
      logger.warn(
        { event: 'scrub.handing_over', ...fields },
        'Transferring leadership before exiting',
      );
      return;
    case 'checkpointAgreed':
      logger.info({ event: 'checkpoint.agreed', ...fields }, 'The checkpoint matches');
      return;
    case 'stateDiverged':
      logger.error(
        { event: 'state.diverged', ...fields },
        'This replica differs from the checkpoint of the leader',
      );
      return;
    case 'othersDiffer':
      logger.error(
        { event: 'state.others_differ', ...fields },
        'Other replicas differ from this one',
      );
      return;
    default:
      unreachable(kind);
  }
}

export function logBackupEvent(logger: Logger, event: BackupServiceEvent): void {
  const { kind, ...fields } = event;
  switch (kind) {
    case 'backupBegun':
      logger.info({ event: 'backup.begun', ...fields }, 'A backup is taken from this node');
      return;
    case 'backupGiven':
      logger.info({ event: 'backup.given', ...fields }, 'A backup has finished reading');
      return;
    case 'backupPinEnded':
      logger.warn(
        { event: 'backup.pin_ended', ...fields },
        'The log is no longer pinned for a backup',
      );
      return;
    case 'backupSourceRotten':
      logger.error(
        { event: 'backup.source_rotten', ...fields },
        'Found damage in the local log or snapshot; the backup continues from another node',
      );
      return;
    default:
      unreachable(kind);
  }
}
