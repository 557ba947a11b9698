/** The last check before an entry is written: its bytes match its description, and it continues the log. */
import { assert } from '../../../base/assert.ts';
import type { PhysicalOffset } from '../../../base/units.ts';
import {
  chainCrcOf,
  decodeEntryHeader,
  type EntryHeader,
  payloadProblem,
} from '../../../protocol/log/entry-codec.ts';
import type { StoredEntry } from '../commit-log.ts';

export function checkAppended(
  { desc, bytes }: StoredEntry,
  place: PhysicalOffset,
  prevHeaderCrc: number,
): EntryHeader {
  const decoded = decodeEntryHeader(bytes);
  assert(decoded.kind === 'header', 'an entry has a good header', () => ({ kind: decoded.kind }));
  const { header } = decoded;
  assert(header.desc.physicalOffset === place, 'an entry follows the log', () => ({
    desc,
    place,
  }));
  assert(header.desc.index === desc.index, 'header and descriptor agree on the index');
  assert(header.desc.term === desc.term, 'header and descriptor agree on the term');
  assert(header.desc.sizeBytes === desc.sizeBytes, 'header and descriptor agree on the size');
  // Memory rots too (H9): a bit that flipped since the checksum was made must not be promised.
  assert(payloadProblem(bytes, header.desc) === null, 'an entry is written as it was made', () => ({
    index: desc.index,
  }));
  assert(
    header.chainCrc === chainCrcOf(bytes, prevHeaderCrc),
    'an entry chains to the one before it',
    () => ({ index: desc.index }),
  );
  return header;
}
