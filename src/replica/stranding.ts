/**
 * A node is *stranded* when its leader contradicts an entry that it knows to be committed. Raft excludes that, so another
 * voter has forgotten what it acknowledged: its disk was rolled back. This log may now be the only copy of those entries.
 *
 * The node then ignores all messages, also after a restart, so that neither a cut nor a snapshot changes its log. The leader
 * learns of it from its health report.
 */
import { LogIndex, Term } from '../base/units.ts';
import type { EntryId } from '../raft/entry.ts';
import { incarnationOf } from '../raft/incarnation.ts';
import type { Message } from '../raft/messages.ts';
import type { RaftCore } from '../raft/raft-core.ts';

export interface StrandingNote {
  /** An earlier process has written the note. */
  readonly isWritten: boolean;
  write(): void;
}

type Core = Pick<RaftCore, 'commitIndex' | 'term' | 'termAt'>;

/** Whether no log can have both entries, because terms never fall along a log. */
export function contradicts(a: EntryId, b: EntryId): boolean {
  return a.term < b.term ? a.index >= b.index : a.term > b.term && a.index <= b.index;
}

export class Stranding {
  readonly #core: Core;
  readonly #note: StrandingNote | undefined;
  #isStranded: boolean;

  constructor(core: Core, note: StrandingNote | undefined) {
    this.#core = core;
    this.#note = note;
    this.#isStranded = note?.isWritten === true;
  }

  get isStranded(): boolean {
    return this.#isStranded;
  }

  admits(message: Message): boolean {
    if (message.kind === 'installSnapshot') this.#compare(message.term, message.snapshot.last);
    if (message.kind === 'appendRequest') {
      this.#compare(message.term, message.prev);
      for (const entry of message.entries) this.#compare(message.term, entry);
    }
    return !this.#isStranded;
  }

  /** @param entries of the log of the leader of `term`, which offers a snapshot in their place */
  admitsOffer(term: Term, entries: readonly EntryId[]): boolean {
    for (const entry of entries) this.#compare(term, entry);
    return !this.#isStranded;
  }

  /** The leader's entry `prev` has our term and other contents: after a rollback, a term can have two leaders. */
  onChainBroken(message: Message, prev: EntryId): void {
    if (prev.index <= this.#core.commitIndex) this.#strand(message.term);
  }

  #compare(leaderTerm: Term, theirs: EntryId): void {
    const core = this.#core;
    const index = LogIndex(Math.min(theirs.index, core.commitIndex));
    const term = core.termAt(index);
    // In place of a compacted entry, the last committed one is compared.
    const ours =
      typeof term === 'number'
        ? { index, term }
        : { index: core.commitIndex, term: Term(Number(core.termAt(core.commitIndex))) };
    if (contradicts(theirs, ours)) this.#strand(leaderTerm);
  }

  /** A deposed leader proves nothing, and a later incarnation has its own rules (raft/fail-over.ts). */
  #strand(term: Term): void {
    const own = this.#core.term;
    if (this.#isStranded || term < own || incarnationOf(term) !== incarnationOf(own)) return;
    this.#isStranded = true;
    this.#note?.write();
  }
}
