/**
 * Keeps the order of overlapping calls with sends when they have to be tried again, as after a failover. Each call waits
 * for a leader and pauses by itself, so a later one could otherwise be the first to reach the next leader.
 */
import type { Term } from '../../base/units.ts';

/** The place of one call among those in progress. */
export interface SendTurn {
  before: SendTurn | null;
  after: SendTurn | null;
  /** The term of the leader that the call was sent to; null while the call waits. */
  term: Term | null;
  /** Ends the call's wait. The call continues in a later microtask. */
  wake: (() => void) | null;
}

export class SendRetryOrder {
  #last: SendTurn | null = null;

  enter(): SendTurn {
    const turn: SendTurn = { before: this.#last, after: null, term: null, wake: null };
    if (this.#last !== null) this.#last.after = turn;
    this.#last = turn;
    return turn;
  }

  /** @returns whether the call may go to this term's leader, which it must then do at once */
  tryBegin(turn: SendTurn, term: Term): boolean {
    if (turn.before !== null && turn.before.term !== term) return false;
    turn.term = term;
    turn.after?.wake?.();
    return true;
  }

  leave({ before, after }: SendTurn): void {
    if (before !== null) before.after = after;
    if (after === null) this.#last = before;
    else after.before = before;
    after?.wake?.();
  }
}
