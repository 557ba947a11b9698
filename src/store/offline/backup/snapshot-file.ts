/** The snapshot of derived state in a backup, as one file: written in chunks, read back, named when it is whole. */
import { createHash } from 'node:crypto';
import { CorruptionError } from '../../../base/errors.ts';
import type { Disk } from '../../../io/disk.ts';
import type { OfferedSnapshot } from '../../../protocol/nodes/snapshots.ts';
import { isZero } from '../../log/walk/byte-search.ts';
import { ApplyDigest } from '../../state/apply-digest.ts';
import { TABLE } from '../../state/kv/key-codec.ts';
import { SNAPSHOT_CHUNK_SIZE_BYTES } from '../../state/limits.ts';
import { readSnapshot } from '../../state/snapshot/read-snapshot.ts';
import { checkedChunk } from '../../state/snapshot/snapshot-format.ts';
import {
  isSameSnapshot,
  readChunkAt,
  readSnapshotInfo,
} from '../../state/snapshot/snapshot-info.ts';
import { type BackupPaths, partOf, snapshotName } from './backup-paths.ts';
import type { BackupSecurity } from './backup-security.ts';
import type { BackupFile } from './manifest.ts';

export interface CheckedSnapshot {
  readonly file: BackupFile;
  readonly stateDigest: string;
  readonly topicCount: number;
  readonly groupCount: number;
}

/**
 * Reads every byte.
 * @throws CorruptionError unless the file holds the expected snapshot, intact
 */
export async function checkSnapshot(
  disk: Pick<Disk, 'read' | 'sizeOf'>,
  path: string,
  snapshot: OfferedSnapshot,
  security?: BackupSecurity,
): Promise<CheckedSnapshot> {
  if ((await disk.sizeOf(path)) === null) throw new CorruptionError(`${path} is missing`);
  const info = await readSnapshotInfo(disk, path);
  if (!isSameSnapshot(info, snapshot)) {
    throw new CorruptionError(`${path} is not the expected snapshot`);
  }
  const hash = createHash('sha256');
  let sizeBytes = 0;
  const chunks = async function* () {
    for (let number = 0; number < snapshot.chunkCount; number++) {
      // Chunks start at multiples of the largest chunk size. The zeros between them are part of the file.
      const position = number * SNAPSHOT_CHUNK_SIZE_BYTES;
      const gap = await disk.read(path, sizeBytes, position - sizeBytes);
      if (!isZero(gap)) throw new CorruptionError(`${path}: expected zeros at ${sizeBytes}`);
      const chunk = await readChunkAt(disk, path, number);
      hash.update(gap);
      hash.update(chunk);
      sizeBytes = position + chunk.length;
      yield chunk;
    }
  };
  const summary = await summarizeSnapshot(chunks(), security);
  if (sizeBytes !== (await disk.sizeOf(path)))
    throw new CorruptionError(`${path} has the wrong size`);
  const file = { path: snapshotName(snapshot.appliedIndex), sizeBytes, sha256: hash.digest('hex') };
  return { file, ...summary };
}

/** Reads every row. @throws CorruptionError unless the chunks form a whole snapshot */
export async function summarizeSnapshot(
  chunks: AsyncIterable<Uint8Array>,
  security?: BackupSecurity,
): Promise<Omit<CheckedSnapshot, 'file'>> {
  let stateDigest = '';
  let topicCount = 0;
  let groupCount = 0;
  for await (const part of readSnapshot(chunks)) {
    if (part.kind === 'header') {
      const { high, low } = part.header.digest;
      stateDigest = new ApplyDigest(high, low).toString();
      continue;
    }
    const rows = part.rows.decode();
    for (const row of rows) security?.onRow(row);
    topicCount += rows.filter(({ key }) => key.startsWith(TABLE.topic)).length;
    groupCount += rows.filter(({ key }) => key.startsWith(TABLE.group)).length;
  }
  return { stateDigest, topicCount, groupCount };
}

export class SnapshotWriter {
  readonly #disk: Disk;
  readonly #path: string;
  readonly #snapshot: OfferedSnapshot;

  constructor(disk: Disk, paths: BackupPaths, snapshot: OfferedSnapshot) {
    this.#disk = disk;
    this.#path = paths.snapshot(snapshot.appliedIndex);
    this.#snapshot = snapshot;
  }

  /** Whether the complete file exists. */
  async isDone(): Promise<boolean> {
    return (await this.#disk.sizeOf(this.#path)) !== null;
  }

  /** The number of leading chunks that exist and pass their checks. */
  async chunksHere(): Promise<number> {
    const part = partOf(this.#path);
    if ((await this.#disk.sizeOf(part)) === null) return 0;
    for (let number = 0; number < this.#snapshot.chunkCount; number++) {
      try {
        checkedChunk(await readChunkAt(this.#disk, part, number), number);
      } catch (error) {
        if (!(error instanceof CorruptionError)) throw error;
        return number;
      }
    }
    return this.#snapshot.chunkCount;
  }

  /** @throws CorruptionError unless the bytes are the chunk with this number, intact */
  async write(number: number, chunk: Uint8Array): Promise<void> {
    checkedChunk(chunk, number);
    await this.#disk.writeAt(partOf(this.#path), number * SNAPSHOT_CHUNK_SIZE_BYTES, chunk);
  }

  /** @throws CorruptionError if the chunks do not form the snapshot; they are then removed */
  async finish(): Promise<void> {
    const part = partOf(this.#path);
    try {
      await checkSnapshot(this.#disk, part, this.#snapshot);
    } catch (error) {
      if (error instanceof CorruptionError) await this.#disk.remove(part);
      throw error;
    }
    await this.#disk.publish(part, this.#path);
  }
}
