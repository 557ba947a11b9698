/**
 * Keeps the order of overlapping calls with sends when they have to be tried again, as after a failover. Each call waits
 * for a leader and pauses by itself, so a later one could otherwise be the first to reach the next leader.
 */
import type { Term } from '../../base/units.ts';

/** The place of one call among those in progress. */
export interface SendTicket {
  before: SendTicket | null;
  after: SendTicket | null;
  /** The term of the leader that the call was sent to; null while the call waits. */
  term: Term | null;
  /** Ends the call's wait. The call continues in a later microtask. */
  wake: (() => void) | null;
}

/**
 * Invariant: the tickets form a list in order of arrival. A call goes to a term's leader only after its predecessor in
 * the list has.
 */
export class SendRetryOrder {
  #last: SendTicket | null = null;

  enter(): SendTicket {
    const ticket: SendTicket = { before: this.#last, after: null, term: null, wake: null };
    if (this.#last !== null) this.#last.after = ticket;
    this.#last = ticket;
    return ticket;
  }

  /** @returns whether the call may go to this term's leader, which it must then do at once */
  tryBegin(ticket: SendTicket, term: Term): boolean {
    if (ticket.before !== null && ticket.before.term !== term) return false;
    ticket.term = term;
    ticket.after?.wake?.();
    return true;
  }

  leave({ before, after }: SendTicket): void {
    if (before !== null) before.after = after;
    if (after === null) this.#last = before;
    else after.before = before;
    after?.wake?.();
  }
}
