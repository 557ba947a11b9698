/**
 * Finds where the log continues after bytes that are no entry: at the next valid header that names its own offset.
 * Also reports the extent of the bytes on the way that are not zero.
 */
import type { LogIndex, Term } from '../../../base/units.ts';
import { decodeEntryHeader } from '../../../protocol/log/entry-codec.ts';
import { ENTRY_HEADER_SIZE_BYTES } from '../../../raft/entry.ts';
import { DISK_PAGE_SIZE_BYTES, SCAN_WINDOW_SIZE_BYTES } from '../limits.ts';
import { endOfNonZero, indexOfNonZero, placesOfMagic } from './byte-search.ts';
import type { SegmentReader } from './segment-reader.ts';

export interface SearchRequest {
  readonly reader: SegmentReader;
  /** The position at which the search starts; a multiple of 8. */
  readonly from: number;
  /** The entry found must have a higher index and no lower term. */
  readonly after: { readonly index: LogIndex; readonly term: Term };
  /** Called now and then with the position reached. */
  readonly onAdvance: (position: number) => void;
}

export interface SearchResult {
  /** Position of the entry; null: none up to the end of the segment. */
  readonly at: number | null;
  /** The extent of the non-zero or unreadable bytes before the entry; null if there are only zeros. */
  readonly nonZero: { readonly from: number; readonly to: number } | null;
}

export async function searchEntry(request: SearchRequest): Promise<SearchResult> {
  const { reader, from, onAdvance } = request;
  let nonZero: { readonly from: number; readonly to: number } | null = null;
  const widen = (first: number, end: number): void => {
    nonZero = { from: nonZero?.from ?? first, to: end };
  };
  let position = from;
  while (position < reader.sizeBytes) {
    onAdvance(position);
    const rest = reader.sizeBytes - position;
    const window = await loadWindow(reader, position, rest);
    if (window === null) {
      const lost = Math.min(rest, DISK_PAGE_SIZE_BYTES - (position % DISK_PAGE_SIZE_BYTES));
      widen(position, position + lost);
      position += lost;
      continue;
    }
    const first = indexOfNonZero(window.bytes.subarray(0, window.stepSizeBytes));
    if (first !== null) {
      const at = goodHeaderIn(request, window, position);
      if (at === null || at > first) {
        const end = at ?? window.stepSizeBytes;
        widen(position + first, position + endOfNonZero(window.bytes.subarray(0, end)));
      }
      if (at !== null) return { at: position + at, nonZero };
    }
    position += window.stepSizeBytes;
  }
  return { at: null, nonZero };
}

interface Window {
  readonly bytes: Uint8Array;
  /** A header that starts in the first `stepSizeBytes` lies wholly in the window, unless the segment ends. */
  readonly stepSizeBytes: number;
}

async function loadWindow(
  reader: SegmentReader,
  position: number,
  rest: number,
): Promise<Window | null> {
  for (const stepSizeBytes of [SCAN_WINDOW_SIZE_BYTES, DISK_PAGE_SIZE_BYTES]) {
    const inPage = stepSizeBytes - (position % DISK_PAGE_SIZE_BYTES);
    const sizeBytes = Math.min(rest, inPage + ENTRY_HEADER_SIZE_BYTES);
    if (await reader.load(position, sizeBytes)) {
      return { bytes: reader.bytes(position, sizeBytes), stepSizeBytes: Math.min(rest, inPage) };
    }
  }
  // Perhaps only the next page is unreadable.
  const inPage = Math.min(rest, DISK_PAGE_SIZE_BYTES - (position % DISK_PAGE_SIZE_BYTES));
  if (!(await reader.load(position, inPage))) return null;
  return { bytes: reader.bytes(position, inPage), stepSizeBytes: inPage };
}

function goodHeaderIn(
  { reader, after }: SearchRequest,
  { bytes, stepSizeBytes }: Window,
  position: number,
): number | null {
  for (const at of placesOfMagic(bytes)) {
    if (at >= stepSizeBytes) return null;
    const decoded = decodeEntryHeader(bytes, at);
    if (decoded.kind !== 'header') continue;
    const { desc } = decoded.header;
    if (desc.physicalOffset !== reader.startOffset + position + at) continue;
    if (desc.sizeBytes > reader.sizeBytes - position - at) continue;
    if (desc.index > after.index && desc.term >= after.term) return at;
  }
  return null;
}
