/** A part of one segment between known tips: the unit in which an open log is checked and repaired. */
import { advance, LogIndex, type PhysicalOffset } from '../../../base/units.ts';
import { SEGMENT_HEADER_SIZE_BYTES } from '../../../raft/entry.ts';
import type { Tip } from '../commit-log.ts';
import type { KnownChain } from '../known-chain.ts';
import type { LogRange } from '../log-on-disk.ts';
import { type LogPaths, segmentStartOf } from '../segments/log-paths.ts';
import { encodeSegmentHeader, type LogNames, segmentHeaderAfter } from '../segments/segment.ts';
import type { FoundEntry } from '../walk/examine-entry.ts';
import { LogWalker } from '../walk/log-walker.ts';

export interface StretchParts {
  readonly chain: KnownChain;
  /** A function, because an installed snapshot changes the paths (H18). */
  readonly paths: () => LogPaths;
  readonly identity: LogNames;
}

export interface Stretch {
  readonly names: LogNames;
  readonly path: string;
  readonly segment: PhysicalOffset;
  /** Byte position in the segment. */
  readonly position: number;
  readonly sizeBytes: number;
  /** The expected segment header; empty unless the stretch starts a segment. */
  readonly head: Uint8Array;
  readonly before: Tip;
  /** The known tips inside the stretch, ascending; `last` is among them. */
  readonly tips: readonly Tip[];
  readonly last: Tip;
}

export interface Problem {
  /** Byte position in the segment. */
  readonly position: number;
  readonly index: LogIndex;
  readonly found: string;
}

export interface Assessment {
  /** The problems found, ordered by position; empty if there are none. */
  readonly problems: readonly Problem[];
  /** Every entry of the stretch, if there is no problem. */
  readonly entries: readonly Uint8Array[];
}

/**
 * The stretch that holds entry `from`. It ends with the first tip at or after `to`, or at about `sizeBytesMax`.
 * @returns null if the entry is not in the log, or not durable
 */
export async function stretchOf(
  { chain, paths, identity }: StretchParts,
  from: LogIndex,
  to: LogIndex,
  sizeBytesMax: number,
): Promise<Stretch | null> {
  const [before, ...tips] = await tipsOf(chain, { from, to, sizeBytesMax }, identity);
  const last = tips.at(-1);
  if (before === undefined || last === undefined) return null;
  const segment = segmentStartOf(before.end, identity.segmentSizeBytes);
  const head =
    before.end === segment
      ? encodeSegmentHeader(segmentHeaderAfter(before, identity, segment))
      : new Uint8Array(0);
  const place = { path: paths().segment(segment), segment, position: before.end - segment };
  return { names: identity, ...place, sizeBytes: last.end - before.end, head, before, tips, last };
}

/** The tip before entry `from`, and the tips of its stretch. */
async function tipsOf(
  chain: KnownChain,
  { from, to, sizeBytesMax }: { from: LogIndex; to: LogIndex; sizeBytesMax: number },
  { segmentSizeBytes }: LogNames,
): Promise<readonly Tip[]> {
  const tips: Tip[] = [];
  // The loop ends when the chain has no further tip.
  for (let next = from; ;) {
    const more = await chain.tipsFrom(next);
    const reached = tips.at(-1);
    if (reached !== undefined && !chain.holds(reached)) return [];
    for (const tip of more) {
      if (reached !== undefined && tip.index <= reached.index) continue;
      if (tips.length > 1 && tip.end - (tips[0]?.end ?? 0) > sizeBytesMax) return tips;
      tips.push(tip);
      if (tips.length > 1 && (tip.index >= to || tip.end % segmentSizeBytes === 0)) return tips;
    }
    const last = tips.at(-1);
    if (last === undefined || last === reached) return tips;
    next = advance(last.index, 1);
  }
}

/**
 * The smallest stretch that covers the durable bytes of a range, as far as they lie in the segment of its first byte.
 * @returns null if that byte is not in the log, or not durable
 */
export async function stretchOver(
  parts: StretchParts,
  from: PhysicalOffset,
  sizeBytes: number,
): Promise<Stretch | null> {
  const { chain } = parts;
  const extent = chain.segments().findLast(({ startOffset }) => startOffset <= from);
  if (extent === undefined || from >= extent.startOffset + extent.sizeBytes) return null;
  /** The last entry whose preceding known tip ends at or before the offset. */
  const indexAt = async (offset: number): Promise<LogIndex> => {
    let [low, high] = [extent.firstIndex, extent.lastIndex];
    while (low < high) {
      const middle = LogIndex(Math.ceil((low + high) / 2));
      const [before] = await chain.tipsFrom(middle);
      if (before !== undefined && before.end <= offset) low = middle;
      else high = advance(middle, -1);
    }
    return low;
  };
  return stretchOf(parts, await indexAt(from), await indexAt(from + sizeBytes - 1), Infinity);
}

export function rangeOf({ before, last }: Stretch): LogRange {
  return { from: before.end, to: last.end };
}

/** A walker over the bytes of the stretch, at its first entry. */
function walkerOver(stretch: Stretch, bytes: Uint8Array): LogWalker {
  const { names, path, segment, position, before } = stretch;
  const walker = new LogWalker(names, before);
  walker.open({
    path,
    startOffset: segment,
    sizeBytes: names.segmentSizeBytes,
    read: async (from, sizeBytes) => bytes.subarray(from - position, from - position + sizeBytes),
  });
  walker.moveTo(Math.max(position, SEGMENT_HEADER_SIZE_BYTES), before);
  return walker;
}

/** Compares bytes that were read with the chain. */
export async function assess(stretch: Stretch, bytes: Uint8Array): Promise<Assessment> {
  const { segment, position, head, before } = stretch;
  const index = advance(before.index, 1);
  if (bytes.length < stretch.sizeBytes) {
    const found = `the end of the file, ${stretch.sizeBytes - bytes.length} bytes too early`;
    return { problems: [{ position: position + bytes.length, index, found }], entries: [] };
  }
  const problems: Problem[] = [];
  const differsAt = head.findIndex((byte, at) => bytes[at] !== byte);
  if (differsAt >= 0)
    problems.push({ position: differsAt, index, found: 'a different segment header' });
  const entries: Uint8Array[] = [];
  const walker = walkerOver(stretch, bytes);
  for (const tip of stretch.tips) {
    const first = { position: walker.position, index: advance(walker.before.index, 1) };
    while (walker.before.index < tip.index) {
      const here = { position: walker.position, index: advance(walker.before.index, 1) };
      const finding = await walker.look();
      if (finding.kind !== 'entry') {
        const why = finding.kind === 'noEntry' ? finding.problem : finding.kind;
        problems.push({ ...here, found: `bytes that are not entry ${here.index} (${why})` });
        break;
      }
      const { desc, headerCrc } = finding.header;
      if (finding.misfit !== null || (desc.index === tip.index && headerCrc !== tip.headerCrc)) {
        // A stale entry may chain to its predecessor, so every entry since the last tip is suspect.
        problems.push({ ...first, found: `another entry, ${desc.index}` });
        break;
      }
      const problem = problemIn(finding, here.position);
      if (problem === null) entries.push(finding.bytes);
      else problems.push(problem);
      walker.pass(finding);
    }
    // The tip, not the disk, says where the next entry lies, so damage hides nothing behind it.
    walker.moveTo(tip.end - segment, tip);
  }
  return { problems: problems.sort((a, b) => a.position - b.position), entries };
}

function problemIn({ header, damage }: FoundEntry, position: number): Problem | null {
  if (damage === null) return null;
  const { index } = header.desc;
  if (damage.kind === 'badFiller') {
    return { position: damage.position, index, found: 'a non-zero byte after a filler' };
  }
  return { position, index, found: `bytes that are not entry ${index} (${damage.kind})` };
}
