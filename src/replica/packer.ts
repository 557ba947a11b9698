/** Makes entries of the queued proposals. pack-scheduler.ts decides when. */
import { assert } from '../base/assert.ts';
import { unclearedBytes, viewOf, writeU64 } from '../base/bytes.ts';
import { crc32 } from '../base/crc32.ts';
import { KIB } from '../base/sizes.ts';
import { advance, type PhysicalOffset } from '../base/units.ts';
import { PHYSICAL_OFFSET_AT } from '../protocol/message/message-record.ts';
import type { Proposal, ProposeResult } from '../raft/effects.ts';
import { ENTRY_HEADER_SIZE_BYTES, type EntryDesc, entrySizeBytes } from '../raft/entry.ts';
import type { RaftCore } from '../raft/raft-core.ts';
import { SERIAL_ENTRY_COUNT } from './limits.ts';
import type { Batch, Proposals } from './proposals.ts';

/** Up to this size, clearing a whole entry costs less than clearing its two ends. */
const CLEARED_SIZE_BYTES_MAX = 16 * KIB;

/**
 * Makes one entry of the proposals of a batch, at the place the core has given it.
 * The entry holds the records of all proposals, each message record with its physical offset. Its
 * header is still missing. The proposals' own bytes stay as they are, so a batch may be packed again elsewhere.
 *
 * @param entryOffset where the header of the entry will start
 */
function packEntry(batch: Batch, entryOffset: PhysicalOffset): Uint8Array {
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

function payloadOf(entry: Uint8Array, payloadSizeBytes: number): Uint8Array {
  return entry.subarray(ENTRY_HEADER_SIZE_BYTES, ENTRY_HEADER_SIZE_BYTES + payloadSizeBytes);
}

export interface PackerOptions {
  readonly core: RaftCore;
  readonly proposals: Proposals;
  readonly mayServe: () => boolean;
  /** Leadership is being handed over: queued proposals wait until it ends. */
  readonly isTransferring: () => boolean;
  /** Whether the log takes another write now. */
  readonly logIsFree: () => boolean;
  /** Steps the core with an entry that has no header yet; its answer comes to `onResult` before this returns. */
  readonly propose: (proposal: Proposal, entry: Uint8Array) => void;
  readonly onAppended: (entry: EntryDesc) => void;
}

export class Packer {
  readonly #options: PackerOptions;
  #batchInCore: Batch | null = null;
  entryCount = 0;
  recordCount = 0;
  payloadSizeBytes = 0;
  /** How many of the latest entries in a row had a single record. */
  #loneEntryCount = 0;

  constructor(options: PackerOptions) {
    this.#options = options;
  }

  /** Whether records arrive one at a time, so that waiting for others would gain nothing. */
  get isSerial(): boolean {
    return this.#loneEntryCount >= SERIAL_ENTRY_COUNT && this.#options.proposals.openCount === 0;
  }

  pack(): void {
    const { proposals, mayServe, logIsFree, isTransferring } = this.#options;
    while (proposals.queuedCount > 0 && mayServe() && logIsFree() && !isTransferring()) {
      if (!this.#propose(proposals.takeBatch())) return;
    }
  }

  onResult(result: ProposeResult): void {
    const { proposals, mayServe } = this.#options;
    if (result.result === 'overwritten') {
      proposals.onOverwritten(result.tag);
      return;
    }
    const batch = this.#batchInCore;
    assert(batch?.tag === result.tag, 'the core answers the proposal of this step');
    this.#batchInCore = null;
    if (result.result === 'rejected') {
      // No room: this batch and all later ones wait, because later queue offsets follow earlier ones.
      proposals.putBack(batch);
      if (!mayServe()) proposals.rejectQueued();
      return;
    }
    proposals.onAppended(batch, result.index, result.term);
    this.entryCount++;
    this.payloadSizeBytes += batch.payloadSizeBytes;
    const countBefore = this.recordCount;
    for (const { recordCount } of batch.proposals) this.recordCount += recordCount;
    this.#loneEntryCount = this.recordCount === countBefore + 1 ? this.#loneEntryCount + 1 : 0;
  }

  /** @returns false when the core has no room now */
  #propose(batch: Batch): boolean {
    const { core, proposals } = this.#options;
    const { tag, payloadSizeBytes } = batch;
    const placement = core.placementFor(payloadSizeBytes);
    if (placement === null) {
      proposals.putBack(batch);
      return false;
    }
    const bytes = packEntry(batch, placement.physicalOffset);
    this.#batchInCore = batch;
    const payloadCrc = crc32(payloadOf(bytes, payloadSizeBytes));
    this.#options.propose({ tag, type: 'data', payloadSizeBytes, payloadCrc }, bytes);
    assert(this.#batchInCore === null, 'the core answers a proposal in its step');
    const entry = core.entryAt(placement.index);
    if (entry === null) return false;
    assert(
      entry.physicalOffset === placement.physicalOffset,
      'the entry lies where its records say',
      () => ({ entry, placement }),
    );
    this.#options.onAppended(entry);
    return true;
  }
}
