/** The base file of a store in any state, and which log it says is there. */
import { MEMBERSHIP_SIZE_BYTES_MAX } from '../../../protocol/log/membership-codec.ts';
import type { Tip } from '../../log/commit-log.ts';
import { type BaseRecord, baseCopies, tipOfBase } from '../../log/segments/log-base.ts';
import type { LogPaths } from '../../log/segments/log-paths.ts';
import { assessBase, baseEvidence, type FoundBase } from '../../log/startup/found-base.ts';
import { fileHead, type ReadDisk } from './read-disk.ts';

/** Enough for more than two copies with the largest possible membership. */
const BASE_SIZE_BYTES_MAX = 4 * MEMBERSHIP_SIZE_BYTES_MAX;

export interface BaseView {
  /** null: no such file. */
  readonly sizeBytes: number | null;
  /** A damaged copy is null. */
  readonly copies: readonly (BaseRecord | null)[];
  readonly found: FoundBase;
  readonly generations: readonly number[];
}

export async function viewBase(
  disk: ReadDisk,
  paths: LogPaths,
  storeUuid: string | null,
): Promise<BaseView> {
  const { sizeBytes, bytes: file } = await fileHead(disk, paths.base, BASE_SIZE_BYTES_MAX);
  const evidence = await baseEvidence(disk, paths);
  const found = assessBase({ file, storeUuid, ...evidence }, paths.base);
  return { sizeBytes, copies: baseCopies(file), found, generations: evidence.generations };
}

/** The base as a tip; null if it is unknown. */
export function beginOf({ found }: BaseView): Tip | null {
  return found.kind === 'base' ? tipOfBase(found.record.base) : null;
}

/** The generation to inspect: the newest one if the base is unreadable. */
export function generationIn({ found, generations }: BaseView): number {
  return found.kind === 'base' ? found.record.generation : Math.max(0, ...generations);
}
