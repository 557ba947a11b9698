/** Batches of held messages: what the leader reads and writes again at once, between live sends. */
import type { Hold } from '../../../../store/state/tables/holds/hold-table.ts';
import { HOLDS } from '../../../common/limits/produce.ts';

/** The first holds that fit in one entry; at least one. */
export function firstEntryOf<T extends Pick<Hold, 'sizeBytes'>>(holds: readonly T[]): readonly T[] {
  let sizeBytes = 0;
  return holds.filter((hold, at) => {
    sizeBytes += hold.sizeBytes;
    return at === 0 || sizeBytes <= HOLDS.batchSizeBytesMax;
  });
}

export function sizeBytesOf(holds: readonly Pick<Hold, 'sizeBytes'>[]): number {
  return holds.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
}

/** Like `Promise.all`, but rejects only when all have settled: holds stay locked until every outcome is known. */
export async function allOutcomes<T>(promises: readonly Promise<T>[]): Promise<readonly T[]> {
  await Promise.allSettled(promises);
  return Promise.all(promises);
}
