/** What a snapshot file is, without its rows. */
import { CorruptionError } from '../../../base/errors.ts';
import type { LogIndex, Term } from '../../../base/units.ts';
import type { Disk } from '../../../io/disk.ts';
import { SNAPSHOT_CHUNK_SIZE_BYTES } from '../limits.ts';
import type { LogStart } from '../meta-row.ts';
import {
  CHUNK_HEADER_SIZE_BYTES,
  checkedChunk,
  chunkSizeBytes,
  decodeSnapshotHeader,
} from './snapshot-format.ts';

export interface SnapshotInfo {
  /** S: the state after this entry. Every replica produces the same snapshot for one S. */
  readonly appliedIndex: LogIndex;
  readonly appliedTerm: Term;
  /** The entries from here to S are needed in addition to the snapshot. */
  readonly logStart: LogStart;
  /** SHA-256 of the stream in hex digits, as the last chunk records it. */
  readonly sha256: string;
  /** The number of chunks, including the last one. */
  readonly chunkCount: number;
}

export function isSameSnapshot(one: SnapshotInfo, other: SnapshotInfo): boolean {
  return (
    one.appliedIndex === other.appliedIndex &&
    one.appliedTerm === other.appliedTerm &&
    one.logStart.index === other.logStart.index &&
    one.logStart.offset === other.logStart.offset &&
    one.sha256 === other.sha256 &&
    one.chunkCount === other.chunkCount
  );
}

/**
 * Reads only the first and the last chunk; the others may be damaged.
 * @throws CorruptionError
 */
export async function readSnapshotInfo(
  disk: Pick<Disk, 'read' | 'sizeOf'>,
  path: string,
): Promise<SnapshotInfo> {
  const sizeBytes = (await disk.sizeOf(path)) ?? 0;
  const chunkCount = Math.floor(sizeBytes / SNAPSHOT_CHUNK_SIZE_BYTES) + 1;
  const first = checkedChunk(await readChunkAt(disk, path, 0), 0);
  const last = checkedChunk(await readChunkAt(disk, path, chunkCount - 1), chunkCount - 1);
  const found = first.kind === 'stream' ? decodeSnapshotHeader(first.body) : null;
  if (found === null || last.kind !== 'end') {
    throw new CorruptionError(`Snapshot: ${path} has no header, or no end`);
  }
  const { appliedIndex, appliedTerm, logStart } = found.header;
  const sha256 = Buffer.from(last.sha256).toString('hex');
  return { appliedIndex, appliedTerm, logStart, sha256, chunkCount };
}

/** Reads a chunk without verifying it: it may be damaged or short. */
export async function readChunkAt(
  disk: Pick<Disk, 'read'>,
  path: string,
  number: number,
): Promise<Uint8Array> {
  const position = number * SNAPSHOT_CHUNK_SIZE_BYTES;
  const head = await disk.read(path, position, CHUNK_HEADER_SIZE_BYTES);
  const sizeBytes = chunkSizeBytes(head);
  return sizeBytes === null ? head : disk.read(path, position, sizeBytes);
}
