/**
 * A node is *stranded* when its leader contradicts an entry that it knows to be committed. Raft excludes that, so another
 * voter has forgotten what it acknowledged: its disk was rolled back. This log may now be the only copy of those entries.
 *
 * The node then ignores all messages, also after a restart, so that neither a cut nor a snapshot changes its log. The leader
 * learns of it from its health report.
 */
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
    if (message.kind === 'installSnapshot') this.#compare(message, message.snapshot.last);
    if (message.kind === 'appendRequest') {
      this.#compare(message, message.prev);
      for (const entry of message.entries) this.#compare(message, entry);
    }
    return !this.#isStranded;
  }

  /** The leader's entry `prev` has our term and other contents: after a rollback, a term can have two leaders. */
  onChainBroken(message: Message, prev: EntryId): void {
    if (prev.index <= this.#core.commitIndex) this.#strand(message);
  }

  #compare(message: Message, { index, term }: EntryId): void {
    const core = this.#core;
    if (index > core.commitIndex) return;
    const ours = core.termAt(index);
    // Terms never fall along a log.
    const isOther =
      ours === 'compacted' ? term > Number(core.termAt(core.commitIndex)) : ours !== term;
    if (isOther) this.#strand(message);
  }

  /** A deposed leader proves nothing, and a later incarnation has its own rules (raft/fail-over.ts). */
  #strand({ term }: Message): void {
    const own = this.#core.term;
    if (this.#isStranded || term < own || incarnationOf(term) !== incarnationOf(own)) return;
    this.#isStranded = true;
    this.#note?.write();
  }
}
