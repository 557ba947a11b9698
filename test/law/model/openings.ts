/** Since when a reader is owed a message: a reset or a replay gives it anew. */

import { isAt, keptCopiesOf, lettersOf, removalOf } from './copies.ts';
import type { Excuse } from './excuses.ts';
import type { Copy, CopyEvent, Decision, Interval, Place, Reader, Send } from './facts.ts';
import type { Ledger } from './ledger.ts';
import { isDeletedBy } from './takers.ts';
import { mayBeUndone } from './undone.ts';

/**
 * The send, or the last replay or reset that gave the message to the reader anew.
 * @param copy leaves out those that gave only other copies
 */
export function lastOpening(ledger: Ledger, reader: Reader, send: Send, copy?: Copy): Interval {
  const isOfOthers = (isGiven: (each: Copy) => boolean) =>
    copy !== undefined && !isGiven(copy) && keptCopiesOf(send).some(isGiven);
  // The letter of a retry does not name the original.
  const mayHaveDied = (each: Copy) =>
    lettersOf(send, reader).some(
      ({ bornMs, source }) => isAt(source, each) || bornMs === each.bornMs,
    );
  const sent = { fromMs: send.firstTryMs, untilMs: send.lastTryMs };
  const resets = resetsBefore(ledger, reader, send).filter(
    (reset) =>
      excuseOfReset(ledger, reset, send) === null &&
      !isOfOthers((each) => isReachedBy(reset, each) || rewindsOf(each, reset).length > 0),
  );
  const replays = ledger
    .accountOf(reader, send)
    .replays.filter(
      (each) => each.isDone && !mayBeUndone(ledger, each) && !isOfOthers(mayHaveDied),
    );
  return [...resets, ...replays].reduce<Interval>((a, b) => (b.untilMs > a.fromMs ? b : a), sent);
}

type Reset = Extract<Decision, { kind: 'reset' }>;

/** Those that have answered with an offset at or before the message. */
export function resetsBefore({ decisions }: Ledger, reader: Reader, send: Send): readonly Reset[] {
  return decisions
    .filter((each) => each.kind === 'reset')
    .filter(
      (each) =>
        each.group === reader.group &&
        each.topic === send.topic &&
        send.places.some((place) => isReachedBy(each, place)) &&
        !isOnlySkip(each, send),
    );
}

/**
 * A skip moves nobody back (ADR-36). The answer must show a move forward, and the message's own log no rewind. Another
 * broker group's part of the reset does not know how far the consumer group has come.
 */
function isOnlySkip(reset: Reset, send: Send): boolean {
  const backward = { ...reset, to: reset.to.filter(({ isForward }) => isForward !== true) };
  return (
    !send.places.some((place) => isReachedBy(backward, place)) &&
    send.copies.every((copy) => rewindsOf(copy, reset).every(({ isElsewhere }) => isElsewhere))
  );
}

/** @returns why the reset does not bring the message back. The reader is then owed what it was owed before. */
export function excuseOfReset(ledger: Ledger, reset: Reset, send: Send): Excuse | null {
  if (ledger.decisions.some((each) => isDeletedBy(each, send) && each.fromMs <= reset.untilMs))
    return 'topicDeletion';
  if (mayBeUndone(ledger, reset)) return 'decisionLost';
  if (isRemovedBefore(ledger, reset, send)) return 'goneBeforeReset';
  const isLeft = (copy: Copy) => ledger.leavingOf(send, copy, reset.untilMs) !== undefined;
  return keptCopiesOf(send).some(isLeft) ? 'goneBeforeReset' : null;
}

function isReachedBy({ to }: Reset, { brokerGroup, queueId, queueOffset }: Place): boolean {
  return to.some(
    (each) =>
      (each.brokerGroup ?? brokerGroup) === brokerGroup &&
      each.queueId === queueId &&
      each.queueOffset <= queueOffset,
  );
}

/** The answer of a reset may name an offset at or before a removed message: if it went during the command, or lies in a gap. */
function isRemovedBefore(ledger: Ledger, reset: Reset, send: Send): boolean {
  const own = keptCopiesOf(send).filter((copy) => isReachedBy(reset, copy));
  // A log rewinds only what it still has.
  const isGone = (copy: Copy) =>
    removalOf(copy, reset.untilMs) !== undefined &&
    rewindsOf(copy, reset).every(
      (each) => each.isElsewhere === true || each.undoneMs !== undefined,
    );
  if (own.length === 0 || !own.every(isGone)) return false;
  const hasJustGone = ({ events }: Copy) =>
    events.some((each) => each.group === null && isDuring(reset, each));
  return (
    own.some(hasJustGone) ||
    send.places.every((at) => !isReachedBy(reset, at) || isInGap(ledger, reset, send, at))
  );
}

function rewindsOf({ events }: Copy, reset: Reset): readonly CopyEvent[] {
  return events.filter(
    (each) => each.kind === 'rewind' && each.group === reset.group && isDuring(reset, each),
  );
}

function isDuring({ fromMs, untilMs }: Interval, { atMs }: CopyEvent): boolean {
  return fromMs <= atMs && atMs <= untilMs;
}

/**
 * A fixed queue has a gap when one broker group has removed its span, and another still has an earlier one. Any queue has
 * one after a message that retention has carried forward.
 */
function isInGap(ledger: Ledger, reset: Reset, send: Send, place: Place): boolean {
  const isRewound = (copy: Copy) => rewindsOf(copy, reset).length > 0;
  // A failover may have undone a removal.
  const isLeft = (copy: Copy) => removalOf(copy, reset.fromMs) === undefined || isRewound(copy);
  const own = keptCopiesOf(send);
  const isFixed = ledger.fixingOf(send.topic, reset.fromMs, reset.untilMs) !== undefined;
  const isEarlier = (other: Place) =>
    other.queueId === place.queueId && other.queueOffset < place.queueOffset;
  // For a converted topic, the answer names only the broker group of the last span. The log shows the other spans.
  return ledger.sends.some((other) => {
    if (other.topic !== send.topic) return false;
    const isReached = other.places.some((at) => isEarlier(at) && isReachedBy(reset, at));
    return keptCopiesOf(other).some(
      (copy) =>
        // A reset can also name an offset within the gap.
        (isReached || (isEarlier(copy) && (isFixed || isRewound(copy) || copy.isCarried))) &&
        isLeft(copy) &&
        (copy.isCarried || own.every(({ brokerGroup }) => brokerGroup !== copy.brokerGroup)),
    );
  });
}
