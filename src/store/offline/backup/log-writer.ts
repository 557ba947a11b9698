/**
 * Writes the entries from a node into the segment files of a backup, in the store's format. Each entry must follow
 * the one before. A segment gets its final name when it is complete and durable.
 */
import { assert } from '../../../base/assert.ts';
import { CorruptionError } from '../../../base/errors.ts';
import type { PhysicalOffset } from '../../../base/units.ts';
import type { Disk } from '../../../io/disk.ts';
import {
  decodeEntryHeader,
  payloadProblem,
  storedSizeBytes,
} from '../../../protocol/log/entry-codec.ts';
import { SEGMENT_HEADER_SIZE_BYTES } from '../../../raft/entry.ts';
import type { Tip } from '../../log/commit-log.ts';
import { segmentStartOf } from '../../log/segments/log-paths.ts';
import { follows, tipOf } from '../../log/startup/region.ts';
import type { BackupIdentity } from './backup-facts.ts';
import { type BackupPaths, partOf } from './backup-paths.ts';
import { headerAfter, type WalkedPiece } from './verify-log.ts';

export interface SegmentFiles {
  write(piece: WalkedPiece): Promise<void>;
  /** Called when the segment is complete. */
  end(start: PhysicalOffset): Promise<void>;
}

export function segmentFilesIn(
  disk: Pick<Disk, 'writeAt' | 'publish'>,
  paths: BackupPaths,
): SegmentFiles {
  return {
    write: ({ start, position, bytes }) =>
      disk.writeAt(partOf(paths.segment(start)), position, bytes),
    end: (start) => disk.publish(partOf(paths.segment(start)), paths.segment(start)),
  };
}

/** The entry at `at`, which must be whole and follow the tip. @throws CorruptionError */
export function entryAfter(tip: Tip, bytes: Uint8Array, at: number, segmentSizeBytes: number) {
  const refusal = (why: string) => new CorruptionError(`Received entry ${tip.index + 1}${why}`);
  const decoded = decodeEntryHeader(bytes, at);
  if (decoded.kind !== 'header') throw refusal(`: ${decoded.kind}`);
  const { desc, headerCrc } = decoded.header;
  const entry = bytes.subarray(at, at + storedSizeBytes(desc));
  if (!follows(tip, decoded.header, entry, segmentSizeBytes))
    throw refusal(' does not continue the copied log');
  if (entry.length < storedSizeBytes(desc)) throw refusal(' is cut off');
  const problem = payloadProblem(entry, desc);
  if (problem !== null) throw refusal(`: ${problem}`);
  return { desc, bytes: entry, tip: tipOf(desc, headerCrc) };
}

export interface LogWriterOptions {
  readonly files: SegmentFiles;
  readonly identity: BackupIdentity;
  /** The last entry already written. */
  readonly tip: Tip;
}

/** Consecutive bytes of one segment. */
interface Run {
  readonly start: PhysicalOffset;
  readonly position: number;
  readonly from: number;
  to: number;
}

const ZERO = new Uint8Array(1);

export class BackupLogWriter {
  readonly #options: LogWriterOptions;
  #tip: Tip;
  #run: Run | null = null;

  constructor(options: LogWriterOptions) {
    this.#options = options;
    this.#tip = options.tip;
  }

  get tip(): Tip {
    return this.#tip;
  }

  /**
   * @param bytes consecutive stored entries
   * @throws CorruptionError at the first entry that does not follow; those before it are written
   */
  async append(bytes: Uint8Array): Promise<void> {
    const { identity } = this.#options;
    const { segmentSizeBytes } = identity;
    for (let at = 0; at < bytes.length;) {
      const { desc, bytes: entry, tip } = entryAfter(this.#tip, bytes, at, segmentSizeBytes);
      const start = segmentStartOf(desc.physicalOffset, segmentSizeBytes);
      const position = desc.physicalOffset - start;
      if (position === SEGMENT_HEADER_SIZE_BYTES) {
        await this.#write(start, 0, headerAfter(this.#tip, identity, start));
      }
      this.#run ??= { start, position, from: at, to: at };
      at += entry.length;
      this.#run.to = at;
      this.#tip = tip;
      if (this.#tip.end % segmentSizeBytes === 0) await this.#endSegment(bytes, start);
    }
    await this.#flush(bytes);
  }

  /** Finishes the last segment at its current length. */
  async end(): Promise<void> {
    const { segmentSizeBytes } = this.#options.identity;
    if (this.#tip.end % segmentSizeBytes === 0) return;
    await this.#options.files.end(segmentStartOf(this.#tip.end, segmentSizeBytes));
  }

  async #endSegment(bytes: Uint8Array, start: PhysicalOffset): Promise<void> {
    const { segmentSizeBytes } = this.#options.identity;
    const run = this.#run;
    assert(run !== null, 'a segment ends with an entry');
    const writtenTo = run.position + run.to - run.from;
    await this.#flush(bytes);
    // A filler's zeros reach to the end of the segment; writing the last one gives the file its length.
    if (writtenTo < segmentSizeBytes) await this.#write(start, segmentSizeBytes - 1, ZERO);
    await this.#options.files.end(start);
  }

  async #flush(bytes: Uint8Array): Promise<void> {
    const run = this.#run;
    if (run === null) return;
    this.#run = null;
    await this.#write(run.start, run.position, bytes.subarray(run.from, run.to));
  }

  #write(start: PhysicalOffset, position: number, bytes: Uint8Array): Promise<void> {
    return this.#options.files.write({ start, position, bytes });
  }
}
