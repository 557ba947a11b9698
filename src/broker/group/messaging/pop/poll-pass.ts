/** One pass over the polls that wait at a dispatcher, oldest first. It takes several rounds if they are many. */

import { STEPS } from '../../../common/limits/consume.ts';
import type { Poll } from './poll.ts';
import type { StoppedPoll } from './stopped-polls.ts';

/** What the plans of a round have shown. */
export interface Findings {
  /** A poll was left waiting because of a suspect. */
  isWithholding: boolean;
  /** A message was left for a member with another filter, which may go away. */
  isLeaving: boolean;
  /** A poll could have taken more expired deliveries. */
  hasRoom: boolean;
  /** Expired deliveries have filled a poll. */
  isFilled: boolean;
  /** Something is to be delivered, skipped or read. */
  isBusy: boolean;
  /** The oldest poll that has stopped. */
  stopped: StoppedPoll | null;
}

export function noFindings(): Findings {
  const flags = { isWithholding: false, isLeaving: false, hasRoom: false, isFilled: false };
  return { ...flags, isBusy: false, stopped: null };
}

/** Invariant: a pass visits at most as many polls as were waiting when it began, so it always ends. */
export class PollPass {
  /** The findings of all rounds of this pass so far. */
  readonly findings = noFindings();
  /** The first round may be limited to the polls that are worth planning (idle-polls.ts). */
  isFirstRound = true;
  readonly #rest: Iterator<Poll, undefined>;
  /** The polls left to visit. Counted at the start, so that later polls cannot keep the pass from ending. */
  #restCount: number;
  /** Taken from the rest, and not planned yet. */
  #next: Poll[] = [];

  constructor(polls: ReadonlySet<Poll>) {
    this.#rest = polls.values();
    this.#restCount = polls.size;
  }

  get isOver(): boolean {
    return this.#next.length + this.#restCount === 0;
  }

  /** The polls of the next round, and the messages that they ask for. */
  next(countMax: number): { readonly polls: readonly Poll[]; readonly wantedCount: number } {
    const polls = this.#next;
    let wantedCount = polls.reduce((sum, poll) => sum + poll.countMax, 0);
    while (this.#restCount > 0 && polls.length < countMax && wantedCount < STEPS.wantedMax) {
      const poll = this.#rest.next().value;
      this.#restCount = poll === undefined ? 0 : this.#restCount - 1;
      if (poll !== undefined) polls.push(poll);
      wantedCount += poll?.countMax ?? 0;
    }
    return { polls, wantedCount };
  }

  /** @param count the polls that the round has planned; infinite if nothing is left for any other */
  advance(count: number, found: Findings): void {
    this.isFirstRound = false;
    this.#next = this.#next.slice(count);
    if (count === Infinity) this.#restCount = 0;
    const all = this.findings;
    all.isWithholding ||= found.isWithholding;
    all.isLeaving ||= found.isLeaving;
    all.hasRoom ||= found.hasRoom;
    all.isFilled ||= found.isFilled;
    all.isBusy ||= found.isBusy;
    all.stopped ??= found.stopped;
  }
}
