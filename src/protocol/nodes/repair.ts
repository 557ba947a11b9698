/**
 * How a replica fetches lost entries. They travel as they are on disk, and the caller checks them against its own
 * log (store/log/repair/), so a frame needs no checksum.
 */
import { LogIndex } from '../../base/units.ts';
import type { EntryDesc, EntryId } from '../../raft/entry.ts';
import { decodeEntryHeader, storedSizeBytes } from '../log/entry-codec.ts';
import { body, orNull, term } from '../requests/call-fields.ts';
import { field, flag, logIndex, text, u32, u64 } from '../wire/record-fields.ts';
import {
  requireEntryRange,
  requireValid,
  shortText,
  streaming,
  type ValueIn,
  wireMessage,
} from './define-method.ts';

export type RepairRead = ValueIn<typeof read>;

export interface RepairHead {
  readonly nodeId: string;
  readonly storeUuid: string;
  readonly committed: EntryId;
  readonly sizeBytes: number;
  readonly isUnderRepair: boolean;
  readonly firstIndex: LogIndex;
}

export type RepairFrame =
  | { readonly kind: 'head'; readonly head: RepairHead }
  | { readonly kind: 'entries'; readonly bytes: Uint8Array };

const read = wireMessage({
  clusterId: field(1, shortText),
  groupId: field(2, shortText),
  nodeId: field(3, shortText),
  segmentSizeBytes: field(4, u64),
  firstIndex: field(5, u64),
  lastIndex: field(6, u64),
  fromEnd: field(7, flag),
  sizeBytesMax: field(8, u32),
}).checked(requireEntryRange);

const repairHead = wireMessage({
  nodeId: field(1, text),
  storeUuid: field(2, text),
  index: field(3, logIndex),
  term: field(4, term),
  sizeBytes: field(5, u32),
  isUnderRepair: field(6, flag),
  /** 0: the node keeps everything. */
  firstIndex: field(7, logIndex),
}).mapped<RepairHead>(
  (head) => ({ ...head, index: head.committed.index, term: head.committed.term }),
  ({ index, term, firstIndex, ...head }) => ({
    ...head,
    committed: { index, term },
    firstIndex: LogIndex(Math.max(1, firstIndex)),
  }),
);

const frame = wireMessage({
  head: field(1, orNull(repairHead)),
  entries: field(2, orNull(body)),
}).mapped<RepairFrame>(
  (each) =>
    each.kind === 'head' ? { head: each.head, entries: null } : { head: null, entries: each.bytes },
  ({ head, entries }) => {
    if (entries !== null) {
      // Not copied: the entries fill nearly all of the frame's own buffer.
      const bytes = new Uint8Array(entries.buffer, entries.byteOffset, entries.length);
      return { kind: 'entries', bytes };
    }
    requireValid(head !== null, 'A repair frame is empty');
    return { kind: 'head', head };
  },
);

export const REPAIR_METHODS = { read: streaming('/mqraft.Repair/Read', read, frame) };

/** Splits a response into entries without checking their payloads. @returns the entries, or what is wrong */
export function splitEntries(
  bytes: Uint8Array,
): readonly { readonly desc: EntryDesc; readonly bytes: Uint8Array }[] | string {
  const entries: { desc: EntryDesc; bytes: Uint8Array }[] = [];
  for (let at = 0; at < bytes.length;) {
    const decoded = decodeEntryHeader(bytes, at);
    if (decoded.kind !== 'header') return `it sent an invalid entry: ${decoded.kind}`;
    const { desc } = decoded.header;
    const end = at + storedSizeBytes(desc);
    if (end > bytes.length) return `entry ${desc.index} is cut off`;
    entries.push({ desc, bytes: bytes.subarray(at, end) });
    at = end;
  }
  return entries;
}
