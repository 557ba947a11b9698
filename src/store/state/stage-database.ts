/**
 * Brings a snapshot into a database of its own, beside the current one, which goes on being used. Nothing
 * counts before `activate`; what a crash leaves behind is ignored, and freed by the next staging.
 */
import type { Disk } from '../../io/disk.ts';
import { DerivedDirectory } from './derived-directory.ts';
import { LmdbKvStore } from './kv/lmdb-kv-store.ts';
import { type InstallSource, installSnapshot } from './snapshot/install-snapshot.ts';
import type { SnapshotHeader } from './snapshot/snapshot-format.ts';
import type { TableSet } from './tables/define-table.ts';

export interface StagedDatabase {
  readonly number: number;
  readonly header: SnapshotHeader;
  /** Makes the next start open this database. The change is durable when this resolves. Idempotent. */
  activate(): Promise<void>;
  /** Deletes the staged database. */
  discard(): Promise<void>;
}

/**
 * The staged database is complete and durable when this resolves.
 * @throws CorruptionError when the source is damaged; the staged files are then removed
 */
export async function stageDatabase(
  disk: Disk,
  replicaDirectory: string,
  source: InstallSource,
  tables?: TableSet,
): Promise<StagedDatabase> {
  const directory = new DerivedDirectory(disk, replicaDirectory);
  await directory.create();
  await directory.discardStaged();
  const number = await directory.next();
  await directory.markStaged(number);
  const path = directory.pathOf(number);
  await disk.makeDirectory(path);
  const store = new LmdbKvStore(path, { durableCommits: true, disk });
  let header: SnapshotHeader | null = null;
  try {
    header = await installSnapshot(store, source, tables);
  } finally {
    await store.close();
    if (header === null) await directory.discard(number);
  }
  // LMDB does not promise to sync its directory.
  await disk.syncDirectory(path);
  return {
    number,
    header,
    activate: () => directory.activate(number),
    discard: () => directory.discard(number),
  };
}
