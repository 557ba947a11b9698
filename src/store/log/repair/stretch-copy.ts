/** Reads the intact parts of a damaged stretch, and plans the writes that restore it. */
import { type Disk, DiskError } from '../../../io/disk.ts';
import { decodeEntryHeader, storedSizeBytes } from '../../../protocol/log/entry-codec.ts';
import { DISK_PAGE_SIZE_BYTES as PAGE } from '../limits.ts';
import type { Stretch } from '../scrub/stretch.ts';
import { placesOfMagic } from '../walk/byte-search.ts';
import { type CheckedEntry, checkedAlone } from './offered-entries.ts';

export interface StretchCopy {
  /** The bytes of the whole stretch; zeros where nothing could be read. */
  readonly bytes: Uint8Array;
  /** The position in the segment up to which the file has bytes. */
  readonly end: number;
  /** Positions of the pages that fail with EIO. */
  readonly lostPages: ReadonlySet<number>;
}

/** Bytes at a position in the segment. */
export interface Piece {
  readonly position: number;
  readonly bytes: Uint8Array;
}

export async function copyOf(
  disk: Pick<Disk, 'read'>,
  { path, position, sizeBytes }: Stretch,
): Promise<StretchCopy> {
  const bytes = new Uint8Array(sizeBytes);
  const lostPages = new Set<number>();
  let end = position + sizeBytes;
  const isRead = async (from: number, to: number): Promise<boolean> => {
    try {
      const part = await disk.read(path, from, to - from);
      bytes.set(part, from - position);
      if (part.length < to - from) end = Math.min(end, from + part.length);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      if (error.code === 'EIO') return false;
      if (error.code !== 'ENOENT') throw error;
      end = position;
    }
    return true;
  };
  if (!(await isRead(position, end))) {
    for (let from = position; from < end; from = pageOf(from) + PAGE) {
      if (!(await isRead(from, Math.min(pageOf(from) + PAGE, end)))) lostPages.add(pageOf(from));
    }
  }
  return { bytes, end, lostPages };
}

/** The entries that lie at their own offset and have valid checksums, ascending. */
export function entriesIn(stretch: Stretch, { bytes }: StretchCopy): readonly CheckedEntry[] {
  const entries: CheckedEntry[] = [];
  let end = 0;
  for (const at of placesOfMagic(bytes)) {
    // A message body may hold bytes that look like an entry.
    if (at < end) continue;
    const decoded = decodeEntryHeader(bytes, at);
    if (decoded.kind !== 'header') continue;
    const { desc } = decoded.header;
    if (desc.physicalOffset !== stretch.before.end + at) continue;
    const stored = bytes.subarray(at, at + storedSizeBytes(desc));
    const entry = checkedAlone(stored, stretch.names.segmentSizeBytes);
    if (typeof entry === 'string') continue;
    entries.push(entry);
    end = at + stored.length;
  }
  return entries;
}

export interface Rewrite {
  /** The pieces to write, ascending; each is at most a page. */
  readonly pieces: readonly Piece[];
  /** Lost pages of which only a part is known. The system cannot write a part of a page that it cannot read. */
  readonly blockedPages: readonly number[];
}

/**
 * The pages in which a copy differs from the right bytes. Good bytes in such a page are written again unchanged, so a
 * torn write leaves them good.
 *
 * @param right ascending and not adjacent
 */
export function rewriteOf(
  { position: start }: Stretch,
  copies: readonly StretchCopy[],
  right: readonly Piece[],
): Rewrite {
  const pieces: Piece[] = [];
  const blockedPages: number[] = [];
  for (const run of right) {
    const runEnd = run.position + run.bytes.length;
    for (let from = run.position; from < runEnd; from = pageOf(from) + PAGE) {
      const page = pageOf(from);
      const to = Math.min(page + PAGE, runEnd);
      const bytes = run.bytes.subarray(from - run.position, to - run.position);
      const isLost = copies.some(({ lostPages }) => lostPages.has(page));
      const isWrong = (copy: StretchCopy): boolean =>
        copy.end < to || Buffer.compare(bytes, copy.bytes.subarray(from - start, to - start)) !== 0;
      if (isLost && bytes.length < PAGE) blockedPages.push(page);
      else if (isLost || copies.some(isWrong)) pieces.push({ position: from, bytes });
    }
  }
  return { pieces, blockedPages };
}

function pageOf(position: number): number {
  return position - (position % PAGE);
}
