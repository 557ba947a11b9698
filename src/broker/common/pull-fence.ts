/**
 * Decides whether a pull member's position in a queue counts. Pure; test/broker/fence-search.test.ts searches it.
 *
 * A member keeps its position in memory, and its requests do not say where that came from. So after the epoch has been
 * raised (consumers/pull-epochs.ts), a member has to enter it by pulling at or before the consumer group's offset.
 * Only a member that is known to be new may enter elsewhere (group/messaging/pull/newcomers.ts).
 *
 * Invariant: no save passes a message that is unconsumed in a broker group whose epoch the member has not entered.
 */

/**
 * - `inside`: the member has entered the epoch, or there is nothing to enter.
 * - `byConnection`: it has entered before its client id was known.
 * - `outside`: it has not entered.
 * - `selfPlaced`: it has not entered, but no member has ever saved an offset. Such programs keep their offsets elsewhere.
 *   It is served without entering, so its first save is still fenced.
 */
export type Standing = 'inside' | 'byConnection' | 'outside' | 'selfPlaced';

/** What one broker group knows. Offsets are local. */
export interface FenceFacts {
  readonly standing: Standing;
  /** The target of a reset that no member has taken up yet. */
  readonly resetTo: number | null;
  /** null: the consumer group has none, so its first member chooses. */
  readonly groupOffset: number | null;
  /**
   * - `none`: the queue has never moved, and this broker group decides alone.
   * - `passed`: the earlier spans are known to be finished, or have been checked for this pull.
   * - `unchecked`: they may have unconsumed messages.
   */
  readonly chain: 'none' | 'passed' | 'unchecked';
}

export type Verdict =
  /** Serve the pull, or write the save. */
  | { readonly kind: 'accept' }
  /** Record the member's entry, end a pending reset, and serve the pull. */
  | { readonly kind: 'enter' }
  | { readonly kind: 'move'; readonly to: number }
  /** Only the whole chain of spans tells where the member belongs (`firstFencedOffset`). */
  | { readonly kind: 'askChain' }
  /** Write nothing. `isAhead`: the save would pass unconsumed messages. */
  | { readonly kind: 'ignore'; readonly by: 'reset' | 'epoch'; readonly isAhead: boolean };

export function fenceVerdict(act: 'pull' | 'save', at: number, facts: FenceFacts): Verdict {
  const { chain, groupOffset, resetTo, standing } = facts;
  const isAhead = groupOffset !== null && at > groupOffset;
  if (act === 'save') {
    if (resetTo !== null)
      return at === resetTo ? ACCEPT : { kind: 'ignore', by: 'reset', isAhead: at > resetTo };
    const hasEntered = standing === 'inside' || standing === 'byConnection';
    if (hasEntered || groupOffset === null || at === groupOffset) return ACCEPT;
    return { kind: 'ignore', by: 'epoch', isAhead };
  }
  if (resetTo !== null) return at === resetTo ? ENTER : { kind: 'move', to: resetTo };
  if (standing === 'inside' || (standing === 'selfPlaced' && isAhead)) return ACCEPT;
  if (standing === 'byConnection') return ENTER;
  if (!isAhead) return chain === 'unchecked' ? ASK_CHAIN : ENTER;
  // A member that is moved saves its new position, which would pass what it still holds of an earlier span.
  return chain === 'none' ? { kind: 'move', to: groupOffset } : ASK_CHAIN;
}

const ACCEPT = { kind: 'accept' } as const;
const ENTER = { kind: 'enter' } as const;
const ASK_CHAIN = { kind: 'askChain' } as const;

export interface ArrivalFacts {
  /** A member has entered the epoch, and no reset is pending. */
  readonly isTakenUp: boolean;
  /** The member is proven to have had no position before the epoch. */
  readonly isNew: boolean;
  /** The position is past a message that was stored after the member could have had an old one. */
  readonly isPastLaterMessage: boolean;
  /** Members were served as `selfPlaced`, and may have carried an old position past such a message. */
  readonly hasSelfPlaced: boolean;
}

/** The first member always follows the reset. Otherwise a job that restarts from its checkpoint could never be reset. */
export function beginsWhereItAsks(facts: ArrivalFacts): boolean {
  return facts.isTakenUp && (facts.isNew || (facts.isPastLaterMessage && !facts.hasSelfPlaced));
}

/** A span of a fixed queue, with shown offsets. */
export interface FencedSpan {
  readonly consumerOffset: number;
  readonly end: number;
  readonly isMemberOutside?: boolean | undefined;
}

/** The first unconsumed offset that a member at `at` has passed without entering its epoch; null if there is none. */
export function firstFencedOffset(chain: readonly FencedSpan[], at: number): number | null {
  const passed = chain.find(
    ({ consumerOffset, end, isMemberOutside }) =>
      isMemberOutside === true && consumerOffset < Math.min(end, at),
  );
  return passed?.consumerOffset ?? null;
}
