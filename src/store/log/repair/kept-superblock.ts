/** The superblock of a log under repair. Each change is durable before anything relies on it. */
import type { Term } from '../../../base/units.ts';
import type { Superblock } from '../segments/superblock.ts';

export class KeptSuperblock {
  #current: Superblock;
  readonly #write: (superblock: Superblock) => Promise<void>;

  /** @param write durable when it resolves */
  constructor(superblock: Superblock, write: (superblock: Superblock) => Promise<void>) {
    this.#current = superblock;
    this.#write = write;
  }

  get current(): Superblock {
    return this.#current;
  }

  /** A term must be durable before its first entry (H7). */
  async learnTerm(term: Term): Promise<void> {
    if (term <= this.#current.hardState.term) return;
    await this.#replace({ hardState: { term, votedFor: null } });
  }

  /** Drops a clean end that refers to entries which were never committed, or have been removed. */
  async forgetCleanEnd(): Promise<void> {
    if (this.#current.cleanEnd === null) return;
    await this.#replace({ cleanEnd: null });
  }

  async #replace(change: Partial<Pick<Superblock, 'hardState' | 'cleanEnd'>>): Promise<void> {
    this.#current = { ...this.#current, ...change, sequence: this.#current.sequence + 1 };
    await this.#write(this.#current);
  }
}
