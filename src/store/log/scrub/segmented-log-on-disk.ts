/**
 * Compares the log on the device with the entry table in memory: every byte of every durable entry, segment
 * headers, and the zeros of fillers. The table holds the header CRCs, so a stale entry with valid checksums is
 * found too (H5). Reads bypass the tail cache and, where the platform allows it, the page cache.
 *
 * Entries may be truncated meanwhile, which is not damage. So a stretch is judged only if the table is the same
 * after the read as before.
 */
import { advance, LogIndex, type PhysicalOffset } from '../../../base/units.ts';
import { type Disk, DiskError } from '../../../io/disk.ts';
import { verifyEntry } from '../../../protocol/log/entry-codec.ts';
import { SEGMENT_HEADER_SIZE_BYTES } from '../../../raft/entry.ts';
import type { StoreIdentity, Tip } from '../commit-log.ts';
import type { CheckOutcome, LogDamage, LogOnDisk, SegmentExtent } from '../log-on-disk.ts';
import type { EntryTable } from '../segments/entry-table.ts';
import { type LogPaths, segmentStartOf } from '../segments/log-paths.ts';
import { encodeSegmentHeader, type LogNames, segmentHeaderAfter } from '../segments/segment.ts';
import { LogWalker } from '../walk/log-walker.ts';
import { SCRUB_READ_ENTRIES_MAX } from './limits.ts';

export interface LogOnDiskParts {
  readonly disk: Pick<Disk, 'read' | 'readPastCache'>;
  /** A function, because an installed snapshot changes the paths (H18). */
  readonly paths: () => LogPaths;
  readonly identity: StoreIdentity;
  readonly table: EntryTable;
  readonly durableIndex: () => LogIndex;
}

/** What the table says of a stretch, before it is read. */
interface Stretch {
  readonly path: string;
  readonly segment: PhysicalOffset;
  readonly position: number;
  readonly sizeBytes: number;
  /** The expected segment header; empty unless the stretch starts a segment. */
  readonly head: Uint8Array;
  readonly before: Tip;
  readonly entries: readonly KnownEntry[];
}

interface KnownEntry {
  readonly tip: Tip;
  /** In the stretch. */
  readonly at: number;
  readonly storedSizeBytes: number;
}

interface Problem {
  /** In the stretch. */
  readonly at: number;
  readonly index: LogIndex;
  readonly found: string;
}

interface Look {
  /** Ordered by position; empty if all is good. */
  readonly problems: readonly Problem[];
  readonly entries: readonly Uint8Array[];
  readonly isFromDevice: boolean;
}

export class SegmentedLogOnDisk implements LogOnDisk {
  readonly #parts: LogOnDiskParts;

  constructor(parts: LogOnDiskParts) {
    this.#parts = parts;
  }

  segments(): readonly SegmentExtent[] {
    const { table, identity, durableIndex } = this.#parts;
    const { segmentSizeBytes } = identity;
    const durable = durableIndex();
    const extents: SegmentExtent[] = [];
    let firstIndex = table.firstIndex;
    while (firstIndex <= durable) {
      const startOffset = segmentStartOf(table.offsetOf(firstIndex), segmentSizeBytes);
      const next = table.indexAt(advance(startOffset, segmentSizeBytes - 1));
      const lastIndex = LogIndex(Math.min(next ?? durable, durable));
      const sizeBytes = table.endOf(lastIndex) - startOffset;
      extents.push({ startOffset, firstIndex, lastIndex, sizeBytes });
      firstIndex = advance(lastIndex, 1);
    }
    return extents;
  }

  async check(
    from: LogIndex,
    to: LogIndex,
    sizeBytesMax: number,
    reused?: Uint8Array,
  ): Promise<CheckOutcome> {
    const stretch = this.#stretchOf(from, to, sizeBytesMax);
    const last = stretch?.entries.at(-1);
    if (stretch === null || last === undefined) return { kind: 'gone' };
    const read = { lastIndex: last.tip.index, sizeBytes: stretch.sizeBytes };
    const first = await this.#look(stretch, 'device', reused);
    if (!this.#isCurrent(stretch)) return { kind: 'gone' };
    const { isFromDevice } = first;
    if (first.problems.length === 0) {
      return { kind: 'good', ...read, isFromDevice, wasFlaky: false, entries: first.entries };
    }
    const second = await this.#look(stretch, 'device');
    const remembered = await this.#look(stretch, 'system');
    if (!this.#isCurrent(stretch)) return { kind: 'gone' };
    if (second.problems.length === 0) {
      return { kind: 'good', ...read, isFromDevice, wasFlaky: true, entries: second.entries };
    }
    const { path, position } = stretch;
    const damages = second.problems.map(({ at, index, found }): LogDamage => {
      const isRemembered = !remembered.problems.some((problem) => problem.at === at);
      const extent = isRemembered ? 'device' : 'everywhere';
      return { extent, path, position: position + at, index, found };
    });
    return { kind: 'damaged', ...read, damages };
  }

  #stretchOf(from: LogIndex, to: LogIndex, sizeBytesMax: number): Stretch | null {
    const { table, identity, paths, durableIndex } = this.#parts;
    const end = Math.min(to, durableIndex(), from + SCRUB_READ_ENTRIES_MAX - 1);
    if (!table.has(from) || from > end) return null;
    const { segmentSizeBytes } = identity;
    const offset = table.offsetOf(from);
    const segment = segmentStartOf(offset, segmentSizeBytes);
    const isFirst = offset === segment + SEGMENT_HEADER_SIZE_BYTES;
    const start = isFirst ? segment : offset;
    const entries: KnownEntry[] = [];
    let sizeBytes = offset - start;
    for (let index = from; index <= end; index = advance(index, 1)) {
      const entrySizeBytes = table.sizeOf(index);
      const isOther = table.offsetOf(index) >= segment + segmentSizeBytes;
      if (isOther || (index > from && sizeBytes + entrySizeBytes > sizeBytesMax)) break;
      entries.push({
        tip: table.tipAt(index),
        at: sizeBytes,
        storedSizeBytes: table.storedSizeOf(index),
      });
      sizeBytes += entrySizeBytes;
    }
    const before = table.tipAt(advance(from, -1));
    const head = isFirst
      ? encodeSegmentHeader(segmentHeaderAfter(before, identity, segment))
      : new Uint8Array(0);
    const path = paths().segment(segment);
    const position = start - segment;
    return { path, segment, position, sizeBytes, head, before, entries };
  }

  #isCurrent({ entries }: Stretch): boolean {
    const { table } = this.#parts;
    // The chain covers what is before: when the last entry is the same, all of them are.
    const last = entries.at(-1)?.tip;
    return (
      last !== undefined &&
      table.has(last.index) &&
      table.headerCrcOf(last.index) === last.headerCrc
    );
  }

  async #look(stretch: Stretch, way: 'device' | 'system', reused?: Uint8Array): Promise<Look> {
    const { disk, identity } = this.#parts;
    const { path, position, sizeBytes } = stretch;
    try {
      const { bytes, isFromDevice } =
        way === 'device'
          ? await disk.readPastCache(path, position, sizeBytes, reused)
          : { bytes: await disk.read(path, position, sizeBytes), isFromDevice: false };
      return { ...(await judge(stretch, bytes, identity)), isFromDevice };
    } catch (error) {
      if (!(error instanceof DiskError) || !READ_TROUBLE.has(error.code)) throw error;
      const found = `nothing: the disk cannot read it (${error.code})`;
      const problems = [{ at: 0, index: advance(stretch.before.index, 1), found }];
      return { problems, entries: [], isFromDevice: way === 'device' };
    }
  }
}

/** The error codes for a lost sector and a lost file. */
const READ_TROUBLE: ReadonlySet<string> = new Set(['EIO', 'ENOENT']);

async function judge(
  stretch: Stretch,
  bytes: Uint8Array,
  names: LogNames,
): Promise<Pick<Look, 'problems' | 'entries'>> {
  const { path, segment, position, head, entries } = stretch;
  let { before } = stretch;
  const firstIndex = advance(before.index, 1);
  if (bytes.length < stretch.sizeBytes) {
    const found = `the end of the file, ${stretch.sizeBytes - bytes.length} bytes too early`;
    return { problems: [{ at: bytes.length, index: firstIndex, found }], entries: [] };
  }
  const problems: Problem[] = [];
  const differsAt = head.findIndex((byte, at) => bytes[at] !== byte);
  if (differsAt >= 0) {
    problems.push({ at: differsAt, index: firstIndex, found: 'another segment header' });
  }
  const good: Uint8Array[] = [];
  const walker = new LogWalker(names, before);
  walker.open({
    path,
    startOffset: segment,
    sizeBytes: names.segmentSizeBytes,
    read: async (from, sizeBytes) => bytes.subarray(from - position, from - position + sizeBytes),
  });
  for (const { tip, at, storedSizeBytes } of entries) {
    // The table, not the disk, says where each entry lies, so damage never hides the entries after it.
    walker.moveTo(position + at, before);
    before = tip;
    const { index } = tip;
    const finding = await walker.look();
    const isSame =
      finding.kind === 'entry' &&
      finding.header.headerCrc === tip.headerCrc &&
      finding.misfit === null;
    if (isSame && finding.damage === null) good.push(finding.bytes);
    else if (isSame && finding.damage?.kind === 'badFiller') {
      const found = 'a byte that is not zero behind a filler';
      problems.push({ at: finding.damage.position - position, index, found });
    } else {
      problems.push({ at, index, found: describe(bytes.subarray(at, at + storedSizeBytes), tip) });
    }
  }
  return { problems, entries: good };
}

/** Says what lies in the place of a known entry that failed its checks. */
function describe(stored: Uint8Array, { index, headerCrc }: Tip): string {
  const verified = verifyEntry(stored);
  if (verified.kind !== 'entry') return `bytes that are not entry ${index} (${verified.kind})`;
  const { header } = verified;
  if (header.headerCrc !== headerCrc) return `another entry, ${header.desc.index}`;
  return `entry ${index}, which does not follow the one before it`;
}
