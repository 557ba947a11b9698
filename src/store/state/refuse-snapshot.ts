/** A snapshot that contradicts its format, or the log behind it, is damaged. */
import { CorruptionError } from '../../base/errors.ts';

export function refuseUnless(condition: boolean, what: string): asserts condition {
  if (!condition) throw new CorruptionError(`Snapshot: ${what}`);
}
