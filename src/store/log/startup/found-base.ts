/**
 * Determines which log a directory holds, from its base file and its other files. Changes nothing: start-up acts on
 * the result (store-directory.ts), and inspection shows it.
 */
import { PhysicalOffset } from '../../../base/units.ts';
import type { Disk } from '../../../io/disk.ts';
import { type BaseRecord, decodeBaseFile, originRecord } from '../segments/log-base.ts';
import { generationOf, type LogPaths } from '../segments/log-paths.ts';
import { parseSegmentFileName } from '../segments/segment.ts';

export type FoundBase =
  | {
      readonly kind: 'base';
      readonly record: BaseRecord;
      /** One copy is damaged, or the whole file is but the log is complete without it. */
      readonly isDamaged: boolean;
    }
  /** `problem` is a clause for a message to the operator. */
  | { readonly kind: 'refuse'; readonly problem: string };

export interface BaseEvidence {
  /** The bytes of the base file; empty if there is no file. */
  readonly file: Uint8Array;
  /** The store uuid from the superblock; null accepts the base of any store. */
  readonly storeUuid: string | null;
  /** The generations whose data directories exist. */
  readonly generations: readonly number[];
  /** Whether the segment at offset 0 exists. */
  readonly hasFirstSegment: boolean;
}

/** @param path only used in messages */
export function assessBase(evidence: BaseEvidence, path: string): FoundBase {
  const { file, storeUuid, generations, hasFirstSegment } = evidence;
  const decoded = decodeBaseFile(file);
  if (decoded.kind === 'base') {
    const { record, damagedCopies } = decoded;
    if (storeUuid !== null && record.storeUuid !== storeUuid) {
      const problem = `${path} belongs to store ${record.storeUuid}, not to ${storeUuid}`;
      return { kind: 'refuse', problem };
    }
    return { kind: 'base', record, isDamaged: damagedCopies > 0 };
  }
  // Segments are removed oldest first, so if the first exists, none was removed.
  if (hasFirstSegment && generations.every((generation) => generation === 0)) {
    return { kind: 'base', record: originRecord(storeUuid ?? ''), isDamaged: true };
  }
  const state = file.length === 0 ? 'missing' : 'damaged in both copies';
  return { kind: 'refuse', problem: `${path} is ${state}, so the start of the log is unknown` };
}

/** Collects the evidence other than the file's bytes. */
export async function baseEvidence(
  disk: Pick<Disk, 'list' | 'sizeOf'>,
  paths: LogPaths,
): Promise<Pick<BaseEvidence, 'generations' | 'hasFirstSegment'>> {
  const names = await disk.list(paths.directory);
  const generations = names.map(generationOf).filter((generation) => generation !== null);
  const first = paths.at(0).segment(PhysicalOffset(0));
  return { generations, hasFirstSegment: (await disk.sizeOf(first)) !== null };
}

/** Start offsets, ascending. */
export async function segmentsIn(
  disk: Pick<Disk, 'list'>,
  paths: LogPaths,
): Promise<readonly PhysicalOffset[]> {
  const names = await disk.list(paths.data);
  return names.map(parseSegmentFileName).filter((start) => start !== null);
}
