/**
 * A database for something that is thrown away afterwards: `derived/scratch`, a name that no start takes for
 * one of a replica. The next use removes what a crashed process left.
 */
import type { Disk } from '../../io/disk.ts';
import type { KvStore } from './kv/kv-store.ts';
import { LmdbKvStore } from './kv/lmdb-kv-store.ts';

/** Runs `work` with an empty database, which `work` must not close. One call at a time per directory. */
export async function withScratchDatabase<T>(
  disk: Disk,
  replicaDirectory: string,
  work: (store: KvStore) => Promise<T>,
): Promise<T> {
  const path = `${replicaDirectory}/derived/scratch`;
  await disk.removeDirectory(path);
  await disk.makeDirectory(path);
  const store = new LmdbKvStore(path, { durableCommits: false, disk });
  try {
    return await work(store);
  } finally {
    await store.close();
    await disk.removeDirectory(path);
  }
}
