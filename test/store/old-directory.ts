/** The directory that a node of a lost site leaves, made from the entries of a replica in memory. */
import { KIB } from '../../src/base/sizes.ts';
import { NodeId, Term } from '../../src/base/units.ts';
import type { StoredEntry } from '../../src/store/log/commit-log.ts';
import type { MemoryDisk } from '../memory/memory-disk.ts';
import { openTestLog, persisted } from './log-fixture.ts';

const SIZE_STEP_BYTES = 64 * KIB;

export interface OldDirectory {
  readonly directory: string;
  readonly clusterId: string;
  readonly groupId: string;
  readonly nodeId: string;
  readonly entries: readonly StoredEntry[];
}

/** Such a replica knows no segments, so one holds everything. */
export async function writeOldDirectory(disk: MemoryDisk, old: OldDirectory): Promise<void> {
  const { directory, clusterId, groupId, entries } = old;
  const last = entries.at(-1)?.desc;
  const end = (last?.physicalOffset ?? 0) + (last?.sizeBytes ?? 0);
  const segmentSizeBytes = (Math.ceil(end / SIZE_STEP_BYTES) + 1) * SIZE_STEP_BYTES;
  const identity = { clusterId, groupId, nodeId: NodeId(old.nodeId), segmentSizeBytes };
  const log = await openTestLog(disk, { directory, identity });
  await persisted(log, { hardState: { term: last?.term ?? Term(1), votedFor: null }, entries });
  await log.close();
}
