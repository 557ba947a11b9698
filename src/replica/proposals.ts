/**
 * Proposals from the call to the outcome: queued, then packed with others into one entry, then open
 * until that entry is applied or its place is taken by another.
 *
 * Invariants:
 * - Proposals are placed in the order of the calls. A refusal for lack of room happens before the
 *   queue, never in it: later proposals may count on the queue offsets of earlier ones.
 * - Each proposal gets exactly one outcome, and `rejected` only when it surely is not in the log (H29).
 */

import { assert } from '../base/assert.ts';
import { InFlightMap } from '../base/in-flight-map.ts';
import { type LogIndex, Term } from '../base/units.ts';
import { levelOfRecords } from '../protocol/log/records.ts';
import type { CommittedEntry, RecordResult } from '../store/state/derived-state.ts';
import {
  PACKED_SIZE_BYTES_MAX,
  PROPOSAL_SIZE_BYTES_MAX,
  QUEUED_COUNT_MAX,
  QUEUED_SIZE_BYTES_MAX,
} from './limits.ts';
import { type PendingProposal, ProposalQueue } from './proposal-queue.ts';
import type { ProposeOutcome, RecordsProposal, RefusalReason } from './replica.ts';

/** The proposals that share one entry. */
export interface Batch {
  readonly tag: number;
  readonly proposals: readonly PendingProposal[];
  readonly payloadSizeBytes: number;
}

interface OpenBatch extends Batch {
  readonly index: LogIndex;
  readonly term: Term;
}

export class Proposals {
  readonly #proposalSizeBytesMax: number;
  readonly #levelInForce: () => number;
  readonly #queue = new ProposalQueue();
  readonly #openByTag = new InFlightMap<number, OpenBatch>();
  readonly #openByIndex = new InFlightMap<LogIndex, OpenBatch>();
  #nextTag = 1;
  #appliedTerm = Term(0);

  /**
   * @param payloadSizeBytesMax the largest payload of an entry in this log
   * @param levelInForce feature level that every member supports: nothing above it goes into the log (H31)
   */
  constructor(payloadSizeBytesMax: number, levelInForce: () => number) {
    this.#levelInForce = levelInForce;
    this.#proposalSizeBytesMax = Math.min(PROPOSAL_SIZE_BYTES_MAX, payloadSizeBytesMax);
  }

  get queuedCount(): number {
    return this.#queue.count;
  }

  get queuedSizeBytes(): number {
    return this.#queue.sizeBytes;
  }

  get openCount(): number {
    return this.#openByTag.size;
  }

  /** @returns why the proposal is refused; null if it is queued, and `resolve` will receive the outcome */
  enqueue(
    proposal: RecordsProposal,
    resolve: (outcome: ProposeOutcome) => void,
  ): RefusalReason | null {
    const refused = this.#refusalOf(proposal);
    if (refused !== null) return refused;
    const { count: recordCount, level } = levelOfRecords(proposal.records);
    assert(recordCount > 0, 'a proposal has records');
    if (level > this.#levelInForce()) return 'levelTooLow';
    this.#queue.push({ proposal, recordCount, resolve });
    return null;
  }

  #refusalOf(proposal: RecordsProposal): RefusalReason | null {
    const sizeBytes = proposal.records.length;
    if (sizeBytes > this.#proposalSizeBytesMax) return 'tooLarge';
    if (this.#queue.count >= QUEUED_COUNT_MAX) return 'busy';
    return this.#queue.sizeBytes + sizeBytes > QUEUED_SIZE_BYTES_MAX ? 'busy' : null;
  }

  /** Takes what fits in one entry from the queue, at least one proposal. */
  takeBatch(): Batch {
    const sizeBytesMax = Math.min(PACKED_SIZE_BYTES_MAX, this.#proposalSizeBytesMax);
    const proposals = this.#queue.take(sizeBytesMax);
    let payloadSizeBytes = 0;
    for (const { proposal } of proposals) payloadSizeBytes += proposal.records.length;
    return { tag: this.#nextTag++, proposals, payloadSizeBytes };
  }

  /** The core had no room; the batch goes back to the front of the queue. */
  putBack(batch: Batch): void {
    this.#queue.putBack(batch.proposals);
  }

  /** From here on the outcome is open. */
  onAppended(batch: Batch, index: LogIndex, term: Term): void {
    const stale = this.#openByIndex.get(index);
    // Our log has replaced the old entry, and we cannot know whether it was committed.
    if (stale) assert(stale.term < term, 'a place is given twice in different terms only');
    const { tag, proposals, payloadSizeBytes } = batch;
    const open = { index, term, tag, proposals, payloadSizeBytes };
    this.#openByTag.set(tag, open);
    this.#openByIndex.set(index, open);
  }

  onApplied(entry: CommittedEntry, results: readonly RecordResult[]): void {
    this.#onTermApplied(entry.term);
    const open = this.#openByIndex.get(entry.index);
    if (open === undefined) return;
    assert(open.term === entry.term, 'what is left of an older term is settled', () => ({
      index: entry.index,
      terms: [open.term, entry.term],
    }));
    this.#forget(open);
    let at = 0;
    for (const { recordCount, resolve } of open.proposals) {
      const slice = results.slice(at, at + recordCount);
      at += recordCount;
      resolve({ kind: 'applied', index: entry.index, term: entry.term, results: slice });
    }
    assert(at === results.length, 'each record of an entry has one result', () => ({
      index: entry.index,
      records: at,
      results: results.length,
    }));
  }

  onOverwritten(tag: number): void {
    const open = this.#openByTag.get(tag);
    if (open !== undefined) this.#settle(open, { kind: 'rejected', why: 'notLeader' });
  }

  /** Nothing in the queue has ever been in the log. */
  rejectQueued(): void {
    for (const pending of this.#queue.takeAll()) {
      pending.resolve({ kind: 'rejected', why: 'notLeader' });
    }
  }

  openTags(): readonly number[] {
    return [...this.#openByTag.keys()];
  }

  /** We stop waiting for the outcomes that are still open. */
  giveUp(tags: readonly number[]): void {
    for (const tag of tags) {
      const open = this.#openByTag.get(tag);
      if (open !== undefined) this.#settle(open, { kind: 'unknown' });
    }
  }

  /**
   * Entries are applied in order, so open batches lie at or after the one being applied. Terms never decrease along a
   * log, and every later leader has this entry, so nothing of an older term will be committed after it. Such batches
   * are settled at once; otherwise the broker's queues, which wait for one outcome before the next proposal, would
   * stall.
   */
  #onTermApplied(term: Term): void {
    if (term === this.#appliedTerm) return;
    this.#appliedTerm = term;
    for (const open of this.#openByTag.values()) {
      if (open.term < term) this.#settle(open, { kind: 'rejected', why: 'notLeader' });
    }
  }

  #settle(open: OpenBatch, outcome: ProposeOutcome): void {
    this.#forget(open);
    for (const { resolve } of open.proposals) resolve(outcome);
  }

  #forget(open: OpenBatch): void {
    this.#openByTag.delete(open.tag);
    if (this.#openByIndex.get(open.index) === open) this.#openByIndex.delete(open.index);
  }
}
