/** Makes one entry of the proposals of a batch, at the place the core has given it. */
import { assert } from '../base/assert.ts';
import { viewOf, writeU64 } from '../base/bytes.ts';
import { KIB } from '../base/sizes.ts';
import { unclearedBytes } from '../base/slab.ts';
import { advance, type PhysicalOffset } from '../base/units.ts';
import { PHYSICAL_OFFSET_AT } from '../protocol/message/message-record.ts';
import { ENTRY_HEADER_SIZE_BYTES, entrySizeBytes } from '../raft/entry.ts';
import type { Batch } from './proposals.ts';

/** Up to this size, clearing a whole entry costs less than clearing its two ends. */
const CLEARED_SIZE_BYTES_MAX = 16 * KIB;

/**
 * The records of all proposals, each message record with its physical offset, in the bytes of their entry, whose
 * header is still missing. The proposals' own bytes stay as they are, so a batch may be packed again elsewhere.
 *
 * @param entryOffset where the header of the entry will start
 */
export function packEntry(batch: Batch, entryOffset: PhysicalOffset): Uint8Array {
  const entry = emptyEntry(batch.payloadSizeBytes);
  const view = viewOf(entry);
  let at = ENTRY_HEADER_SIZE_BYTES;
  for (const { proposal } of batch.proposals) {
    entry.set(proposal.records, at);
    for (const recordAt of proposal.messageRecordAt) {
      const place = at + recordAt;
      writeU64(view, place + PHYSICAL_OFFSET_AT, advance(entryOffset, place));
    }
    at += proposal.records.length;
  }
  assert(at === ENTRY_HEADER_SIZE_BYTES + batch.payloadSizeBytes, 'the payload is filled');
  return entry;
}

/** All but the payload is zero. */
function emptyEntry(payloadSizeBytes: number): Uint8Array {
  const sizeBytes = entrySizeBytes(payloadSizeBytes);
  if (sizeBytes <= CLEARED_SIZE_BYTES_MAX) return new Uint8Array(sizeBytes);
  return unclearedBytes(sizeBytes)
    .fill(0, 0, ENTRY_HEADER_SIZE_BYTES)
    .fill(0, ENTRY_HEADER_SIZE_BYTES + payloadSizeBytes);
}

export function payloadOf(entry: Uint8Array, payloadSizeBytes: number): Uint8Array {
  return entry.subarray(ENTRY_HEADER_SIZE_BYTES, ENTRY_HEADER_SIZE_BYTES + payloadSizeBytes);
}
