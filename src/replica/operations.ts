/**
 * Tracks leadership transfers, membership changes and the phases of a failover, so that each gets exactly one
 * outcome. The core answers at once, except for an accepted transfer and for a phase that waits for the disk.
 */

import type { LogIndex, NodeId } from '../base/units.ts';
import type {
  ChangeResult,
  FailOverResult,
  Force,
  Input,
  TransferResult,
} from '../raft/effects.ts';
import type { MembershipStep } from '../raft/membership.ts';
import type { ChangeOutcome, FenceOutcome, ForceOutcome, TransferOutcome } from './replica.ts';

export class Operations {
  readonly #feed: (input: Input) => void;
  readonly #transfers = new Map<number, (outcome: TransferOutcome) => void>();
  readonly #changes = new Map<number, (outcome: ChangeOutcome) => void>();
  readonly #fences = new Map<number, (outcome: FenceOutcome) => void>();
  readonly #forces = new Map<number, (outcome: ForceOutcome) => void>();
  #nextTag = 1;
  #closed = false;

  /** @param feed gives an input to the core; the answer comes through the methods below */
  constructor(feed: (input: Input) => void) {
    this.#feed = feed;
  }

  transfer(to: NodeId): Promise<TransferOutcome> {
    if (this.#closed) return Promise.resolve({ kind: 'refused', why: 'notLeader' });
    const tag = this.#nextTag++;
    return new Promise((resolve) => {
      this.#transfers.set(tag, resolve);
      this.#feed({ kind: 'transfer', tag, to });
    });
  }

  change(steps: readonly MembershipStep[], ifMembershipIndex: LogIndex): Promise<ChangeOutcome> {
    if (this.#closed) return Promise.resolve(NOT_LEADER);
    const tag = this.#nextTag++;
    return new Promise((resolve) => {
      this.#changes.set(tag, resolve);
      this.#feed({ kind: 'changeMembership', tag, steps, ifMembershipIndex });
    });
  }

  fence(number: number): Promise<FenceOutcome> {
    if (this.#closed) return Promise.resolve(CLOSED);
    const tag = this.#nextTag++;
    return new Promise((resolve) => {
      this.#fences.set(tag, resolve);
      this.#feed({ kind: 'fence', tag, number });
    });
  }

  force(force: Force): Promise<ForceOutcome> {
    if (this.#closed) return Promise.resolve(CLOSED);
    const tag = this.#nextTag++;
    return new Promise((resolve) => {
      this.#forces.set(tag, resolve);
      this.#feed({ kind: 'force', tag, ...force });
    });
  }

  onFailOverResult(result: FailOverResult): void {
    if (result.kind === 'fenceResult') this.#fences.get(result.tag)?.(result.outcome);
    else this.#forces.get(result.tag)?.(result.outcome);
    this.#fences.delete(result.tag);
    this.#forces.delete(result.tag);
  }

  onTransferResult(result: TransferResult): void {
    const resolve = this.#transfers.get(result.tag);
    this.#transfers.delete(result.tag);
    resolve?.(
      result.result === 'refused' ? { kind: 'refused', why: result.why } : { kind: result.result },
    );
  }

  onChangeResult(result: ChangeResult): void {
    const resolve = this.#changes.get(result.tag);
    this.#changes.delete(result.tag);
    resolve?.(
      result.result === 'refused'
        ? { kind: 'refused', problems: result.problems }
        : { kind: 'accepted', index: result.index, term: result.term },
    );
  }

  close(): void {
    this.#closed = true;
    for (const resolve of this.#transfers.values()) resolve({ kind: 'unknown' });
    // Only changes that the core has not seen are still open.
    for (const resolve of this.#changes.values()) resolve(NOT_LEADER);
    this.#transfers.clear();
    this.#changes.clear();
    for (const waiting of [this.#fences, this.#forces]) {
      for (const resolve of waiting.values()) resolve(CLOSED);
      waiting.clear();
    }
  }
}

const CLOSED = { kind: 'refused', why: 'closed' } as const;
const NOT_LEADER: ChangeOutcome = { kind: 'refused', problems: [{ kind: 'notLeader' }] };
