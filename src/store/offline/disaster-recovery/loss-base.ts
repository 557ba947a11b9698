/** The base of a log that begins behind a loss, and the one before it. */
import type { SnapshotDesc } from '../../../raft/entry.ts';
import type { LogBase } from '../../log/commit-log.ts';
import { decodeBaseFile, ORIGIN } from '../../log/segments/log-base.ts';

/** Plain values, as stored in a task. */
export interface NewBase {
  readonly desc: SnapshotDesc;
  readonly headerCrc: number;
  readonly generation: number;
  /** Notes with a lower sequence belong to the old log. */
  readonly firstNote: number;
}

/** @param file if it holds no valid base, the log is taken to start at its origin */
export function oldBaseOf(file: Uint8Array): LogBase {
  const decoded = decodeBaseFile(file);
  return decoded.kind === 'base' ? decoded.record.base : ORIGIN;
}
