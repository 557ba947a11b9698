/** A broker exits at once when its database is damaged or cannot commit, so that it does not stay ready. */
import { writeFileSync } from 'node:fs';
import { FatalError } from '../../../base/errors.ts';
import type { DerivedEvent } from '../../../store/state/open-derived-state.ts';
import { exitWith } from '../../process/exit.ts';
import type { Logger } from '../../process/logger.ts';
import { logDerivedEvent } from '../logging/broker-logging.ts';

export function onDerivedEvent(logger: Logger, event: DerivedEvent): void {
  logDerivedEvent(logger, event);
  if (event.kind === 'databaseDamaged') exitWith(condemned(event.error, event.markPath));
  if (event.kind !== 'commitFailed') return;
  const sentence = 'The database of derived state cannot be written';
  exitWith(new FatalError('diskFailed', sentence, { cause: event.error }));
}

/**
 * Writes the damage mark synchronously, so that no other exit comes first. If a power cut loses it, the damage is found
 * again.
 */
function condemned({ reason, message }: FatalError, markPath: string): FatalError {
  try {
    writeFileSync(markPath, message);
    return new FatalError(
      reason,
      `${message}. This node ends, and rebuilds it when it starts again`,
    );
  } catch (cause) {
    return new FatalError(reason, `${message}. Delete derived/ and start this node again`, {
      cause,
    });
  }
}
