/**
 * Ends the polls of one consumer group and topic that have stopped at a message which they must not skip (`STOPPED`). One at a
 * time is enough: its client's next poll moves the queue on for all.
 */

import { advance } from '../../../../base/units.ts';
import { STOPPED } from '../../../common/limits/consume.ts';
import type { GroupContext } from '../../core/context.ts';
import type { Poll } from './poll.ts';
import type { QueueView } from './queue-survey.ts';

export interface StoppedPoll {
  readonly poll: Poll;
  readonly views: readonly QueueView[];
}

/** Invariant: `#endAtMs` is set exactly if the last call of `onRound` had a stopped poll. */
export class StoppedPolls {
  readonly #context: GroupContext;
  readonly #topic: string;
  /** Monotonic time at which the next poll ends; null while none has stopped. */
  #endAtMs: number | null = null;

  constructor(context: GroupContext, topic: string) {
    this.#context = context;
    this.#topic = topic;
  }

  /**
   * @param oldest of the polls that have stopped in a round which has nothing else to do
   * @returns the time until the next round
   */
  onRound(oldest: StoppedPoll | null): number {
    if (oldest === null) {
      this.#endAtMs = null;
      return Number.POSITIVE_INFINITY;
    }
    const nowMs = this.#context.clock.monotonicMs();
    this.#endAtMs ??= nowMs + STOPPED.waitMsMax;
    if (nowMs >= this.#endAtMs || this.#isBeforeMatch(oldest)) {
      this.#endAtMs = nowMs + STOPPED.waitMsMax;
      oldest.poll.deliver([]);
    }
    return this.#endAtMs - nowMs;
  }

  /**
   * Whether the client should poll again. A poll that goes round the broker groups does not wait in its first round, and
   * would be repeated for every unwanted message.
   */
  isWorthRepeating(stopped: StoppedPoll): boolean {
    return stopped.poll.mayWait || this.#isBeforeMatch(stopped);
  }

  #isBeforeMatch({ poll, views }: StoppedPoll): boolean {
    return views.some((view) => this.#mayHaveMatch(poll, view));
  }

  #mayHaveMatch({ matcher }: Poll, { end, hasWaiting, nextOffset, queueId }: QueueView): boolean {
    if (hasWaiting || end - nextOffset > STOPPED.lookAheadMax) return true;
    for (let at = nextOffset; at < end; at = advance(at, 1)) {
      const unit = this.#context.state.queueUnit(this.#topic, queueId, at);
      if (unit !== null && matcher.glance(unit) !== false) return true;
    }
    return false;
  }
}
