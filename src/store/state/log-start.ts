/** The start of the log that the broker group has agreed on. */
import type { LogIndex, PhysicalOffset } from '../../base/units.ts';

export interface LogStart {
  /** First entry that is kept. */
  readonly index: LogIndex;
  /** Where its header lies; 0 as long as nothing was ever removed. */
  readonly offset: PhysicalOffset;
}
