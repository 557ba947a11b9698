/**
 * A delivery that no application saw uses no attempt, so a first attempt need not be the first delivery. It may be out of
 * order only with evidence that this message was delivered to this group before.
 */
import type { Evidence } from '../history/evidence.ts';
import { isVerb, type OperationOf, type Place } from '../history/operation.ts';
import { INVISIBLE_MS, RECEIVE_BATCH } from '../limits.ts';

export type Poll = OperationOf<'receive'>;
export type Given = Poll['action']['deliveries'][number];
type Reason = keyof Repeats['counts'];

export class Repeats {
  readonly counts = {
    /** An earlier poll got the message, and its invisible time had passed. */
    expiredRepeats: 0,
    /** A log has a delivery of the message that no poll got. */
    loggedRepeats: 0,
    /** Retention has removed that part of the logs, and a poll lost an answer while the message waited. */
    presumedRepeats: 0,
  };
  readonly #evidence: Evidence;
  readonly #explained = new Set<Given>();
  /** How many repeats the lost answers of each poll have explained. */
  readonly #charges = new Map<Poll, number>();

  constructor(evidence: Evidence) {
    this.#evidence = evidence;
  }

  /** Counts each explained delivery once. */
  explains(poll: Poll, given: Given): boolean {
    if (this.#explained.has(given)) return true;
    const reason = this.#reasonFor(poll, given);
    if (reason === null) return false;
    this.#explained.add(given);
    this.counts[reason]++;
    return true;
  }

  #reasonFor(poll: Poll, given: Given): Reason | null {
    const { operations, places, replicas } = this.#evidence;
    const { group, topic } = poll.action;
    const isIt = ({ queueId, queueOffset }: Place) =>
      queueId === given.queueId && queueOffset === given.queueOffset;
    const polls = operations
      .filter(isVerb('receive'))
      .filter(({ action }) => action.group === group && action.topic === topic);
    const holders = polls.filter(({ action }) =>
      action.deliveries.some((each) => isIt(each) && each.attempt === 1),
    );
    const hasExpired = ({ startMs }: Poll) => startMs + INVISIBLE_MS <= poll.endMs;
    if (holders.some((each) => each.endMs < poll.startMs && !hasExpired(each))) return null;
    if (holders.some((each) => each !== poll && hasExpired(each))) return 'expiredRepeats';

    const logged = replicas
      .flatMap(({ firstAttempts = [] }) => firstAttempts)
      .filter((each) => each.group === group && each.topic === topic && isIt(each));
    if (logged.some(({ count }) => count > holders.length)) return 'loggedRepeats';
    // A log that has the message has all its deliveries too.
    if (places.some((each) => each.topic === topic && isIt(each))) return null;
    return this.#chargeLostAnswer(polls, given) ? 'presumedRepeats' : null;
  }

  #chargeLostAnswer(polls: readonly Poll[], { id, queueId, queueOffset }: Given): boolean {
    const sentMs = this.#evidence.operations
      .filter(isVerb('send'))
      .filter(({ action }) => action.messages.some((each) => each.id === id))
      .reduce((ms, { startMs }) => Math.min(ms, startMs), Infinity);
    const isPast = (each: Place) => each.queueId === queueId && each.queueOffset >= queueOffset;
    const passedMs = polls
      .filter(({ action }) => action.deliveries.some(isPast))
      .reduce((ms, { endMs }) => Math.min(ms, endMs), Infinity);
    const chargeOf = (poll: Poll) => this.#charges.get(poll) ?? 0;
    const loser = polls
      .filter(({ endMs, startMs }) => endMs >= sentMs && startMs <= passedMs)
      .find((each) => chargeOf(each) < (each.openTryCount ?? 0) * RECEIVE_BATCH);
    if (loser !== undefined) this.#charges.set(loser, chargeOf(loser) + 1);
    return loser !== undefined;
  }
}
