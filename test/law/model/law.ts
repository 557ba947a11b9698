/**
 * For each acknowledged message and each reader exactly one holds: it is still to be consumed, it was consumed, it is a dead
 * letter, or a named decision took it. Where the order of a send and a decision is not known, the broker may choose.
 */
import { hasEvent, isAt, keptCopiesOf, lettersOf, movesOf, removalOf } from './copies.ts';
import {
  ANSWER_MS_MAX,
  type Copy,
  type Decision,
  type Interval,
  type Letter,
  type Place,
  type Reader,
  type Send,
  SKEW_MS_MAX,
} from './facts.ts';
import { isKept } from './keeping.ts';
import type { Ledger } from './ledger.ts';

export const FATES = [
  ...['open', 'consumed', 'dead', 'filter', 'rollback', 'recall', 'start'],
  ...['reset', 'purge', 'topicDeletion', 'groupDeletion', 'expiry', 'sizeLimit', 'leftBehind'],
] as const;
export type Fate = (typeof FATES)[number];

/** A slow listener, the delay of a retry and a failover: so long a message may be in no queue. */
const UNQUEUED_MS_MAX = 25_000;

/** A call that fails, a pause, and the next call. */
const TELLING_MS = 4_000;

const SAME_DEATH_MS_MAX = 60_000 + SKEW_MS_MAX;

export interface Entry {
  readonly reader: Reader;
  readonly send: Send;
  /** null: the broker has promised nothing. */
  readonly fate: Fate | null;
  /** Why the law is content with less than it asks of other messages. */
  readonly excuse?: string;
}

export function entriesOf(ledger: Ledger): readonly Entry[] {
  return ledger.sends
    .filter(({ okMs }) => okMs !== null)
    .flatMap((send) =>
      ledger.readers
        .filter((reader) => reader.topics.includes(send.topic) && reader.isLite === send.isLite)
        .map((reader) => ({ reader, send, ...verdictOf(ledger, reader, send) })),
    );
}

function verdictOf(ledger: Ledger, reader: Reader, send: Send): Pick<Entry, 'fate' | 'excuse'> {
  if (send.mayBeRepetition && send.copies.length === 0) {
    if (ledger.classicRepeats === 'drop')
      return { fate: null, excuse: 'a repeat after a fault was taken for a retry' };
    if (hasCopyForEachOk(ledger, send))
      return { fate: null, excuse: 'a repeat got the copy of a try that had no OK' };
  }
  const owed = lastOpening(ledger, reader, send);
  const fate = fateOf(ledger, reader, send, owed);
  if (fate !== 'open') return { fate };
  if (isBeforeStart(ledger, reader, send, { ...owed, untilMs: Infinity }))
    return isPassedAtStart(reader, send)
      ? { fate: 'start' }
      : { fate: 'start', excuse: UNSEEN_START };
  if (isAcknowledgedLate(ledger, reader, send, owed))
    return { fate: 'consumed', excuse: 'a listener from before a reset acknowledged it after' };
  if (keepsItsLetter(ledger, reader, send, owed))
    return { fate: 'dead', excuse: 'it died again within a minute, under a new leader' };
  if (isOutOfReach(ledger, send, owed))
    return { fate: 'leftBehind', excuse: 'a reset does not reach where it was left behind' };
  return { fate };
}

function hasCopyForEachOk({ sends }: Ledger, { token, topic }: Send): boolean {
  const equals = sends.filter((each) => each.token === token && each.topic === topic);
  const originals = equals.flatMap(({ copies }) =>
    copies.filter(({ role }) => role === 'original'),
  );
  const triesStored = new Set(originals.map(({ bornMs }) => bornMs));
  return triesStored.size >= equals.filter(({ okMs }) => okMs !== null).length;
}

function fateOf(ledger: Ledger, reader: Reader, send: Send, owed: Interval): Fate {
  if (!reader.accepts(send)) return 'filter';
  if (send.transaction?.outcome === 'rollback') return 'rollback';
  const { consumedMs, letters } = ledger.accountOf(reader, send);
  if (consumedMs.some((atMs) => atMs >= owed.fromMs)) return 'consumed';
  if (letters.some(({ diedMs }) => diedMs >= owed.fromMs)) return 'dead';
  const copies = withoutDead(withoutRemoved(owedCopiesOf(send), owed.fromMs), reader, send);
  const isRecalled = send.recall !== null && send.copies.some((copy) => hasEvent(copy, 'recall'));
  if (isRecalled && keptCopiesOf(send).length === 0) return 'recall';
  const missedMs = missedFromMs(ledger, reader, send, owed);
  const allowed = ledger.decisions.filter(
    (each) => each !== owed && each.untilMs >= owed.fromMs && each.fromMs <= missedMs,
  );
  // The reader has passed the message on to its retry topic or its dead letters.
  const passed = send.copies.findLast(
    ({ group, storedMs }) => group === reader.group && storedMs >= owed.fromMs,
  );
  const takerOf = (copy: Copy) =>
    allowed.find(
      (each) =>
        takes(ledger, untilRemoval(each, copy), reader, send) &&
        hasTaken(ledger, each, { reader, send, owed }, copy),
    );
  const taker = passed === undefined ? undefined : takerOf(passed);
  const takers = copies.map(takerOf);
  return taker?.kind ?? (takers.includes(undefined) ? 'open' : (takers[0]?.kind ?? 'open'));
}

/** Those in a queue, or else the last held one. */
function owedCopiesOf(send: Send): readonly Copy[] {
  const queued = keptCopiesOf(send);
  if (queued.length > 0) return queued;
  const held = send.copies.filter(
    (copy) => copy.role === 'original' && !hasEvent(copy, 'siteLoss'),
  );
  return held.filter((copy) => held.findLast(({ bornMs }) => bornMs === copy.bornMs) === copy);
}

/** A reset brings back only the copies that are still there. If there is none, it owes what it has promised. */
function withoutRemoved(copies: readonly Copy[], untilMs: number): readonly Copy[] {
  const left = copies.filter((copy) => removalOf(copy, untilMs) === undefined);
  return left.length > 0 ? left : copies;
}

/** A replay brings back only one of several copies. The others stay dead letters, unless a reset brings them back. */
function withoutDead(copies: readonly Copy[], reader: Reader, send: Send): readonly Copy[] {
  const isDead = (copy: Copy): boolean => {
    const diedMs = lettersOf(send, reader).findLast(({ source }) => isAt(source, copy))?.storedMs;
    const isLater = ({ atMs }: { readonly atMs: number }) => atMs > (diedMs ?? 0);
    const isBack =
      copy.handOuts.some((each) => each.group === reader.group && isLater(each)) ||
      movesOf(copy, reader).some((each) => each.kind === 'rewind' && isLater(each));
    return diedMs !== undefined && !isBack;
  };
  return copies.every(isDead) ? copies : copies.filter((copy) => !isDead(copy));
}

/** Retention is in force for long, and what it may take is judged at the moment at which it took this copy. */
function untilRemoval(decision: Decision, { events }: Copy): Decision {
  if (decision.kind !== 'expiry' && decision.kind !== 'sizeLimit') return decision;
  const removal = events.findLast(
    ({ atMs, kind }) => kind === decision.kind && atMs >= decision.fromMs,
  );
  return { ...decision, untilMs: Math.min(decision.untilMs, removal?.atMs ?? Infinity) };
}

/** Whether the logs show that a decision of this kind has taken the copy from the reader. */
function hasTaken(
  ledger: Ledger,
  decision: Decision,
  { reader, send, owed }: Pick<Entry, 'reader' | 'send'> & { readonly owed: Interval },
  copy: Copy,
): boolean {
  if ('brokerGroup' in decision && decision.brokerGroup !== copy.brokerGroup) return false;
  switch (decision.kind) {
    case 'leftBehind':
      return ledger.leavingOf(send, copy) !== undefined;
    case 'reset':
      return movesOf(copy, reader).some(
        ({ atMs, kind }) => kind === 'skip' && atMs >= Math.max(owed.fromMs, decision.fromMs),
      );
    case 'groupDeletion':
      return copy.group === reader.group && hasEvent(copy, 'topicDeletion');
    default:
      return copy.events.some(
        ({ atMs, kind }) => kind === decision.kind && atMs >= decision.fromMs,
      );
  }
}

/**
 * A start setting may pass only what was stored before the broker knew the reader, or knew it anew. So may the offset file of a
 * broadcasting member whose group was deleted.
 */
export function isBeforeStart(ledger: Ledger, reader: Reader, send: Send, owed: Interval): boolean {
  const { fromMs, untilMs } = owed;
  const copies = keptCopiesOf(send);
  const hasSetting = reader.start !== undefined;
  if (!(hasSetting || reader.isBroadcasting) || copies.length === 0) return false;
  const deletionsMs = ledger.decisions.flatMap((each) =>
    each.kind === 'groupDeletion' && each.group === reader.group && each.fromMs <= untilMs
      ? each.untilMs
      : [],
  );
  const startsMs = [...(hasSetting ? [0] : []), ...deletionsMs].map((atMs) =>
    knownFromMs(ledger, reader, send.topic, atMs),
  );
  const storedMs = Math.max(fromMs, Math.min(...copies.map((copy) => copy.storedMs)));
  return startsMs.some((startMs) => storedMs <= startMs + SKEW_MS_MAX);
}

export const UNSEEN_START = 'it came before the first poll, and no log has that start';

function isPassedAtStart(reader: Reader, send: Send): boolean {
  return keptCopiesOf(send).some((copy) =>
    movesOf(copy, reader).some(({ kind }) => kind === 'start'),
  );
}

/** A POP handle names the attempt, and a reset counts from 1 again: a slow listener may acknowledge the new delivery. */
function isAcknowledgedLate(ledger: Ledger, reader: Reader, send: Send, owed: Interval): boolean {
  const { deliveries } = ledger.accountOf(reader, send);
  return deliveries.some(
    (again) =>
      again.receivedMs >= owed.fromMs &&
      deliveries.some(
        ({ acknowledgedMs, place }) =>
          isAt(place, again.place) && (acknowledgedMs ?? 0) > again.receivedMs,
      ),
  );
}

/** A reset does not bring back what a conversion or a retirement leaves behind. A replay has to say so. */
function isOutOfReach(ledger: Ledger, send: Send, owed: Interval): boolean {
  const isReopened = owed.fromMs > send.firstTryMs && 'kind' in owed;
  return (
    isReopened &&
    keptCopiesOf(send).some((copy) => ledger.leavingOf(send, copy, owed.untilMs) !== undefined)
  );
}

/** A new leader knows no resets, so a message that dies again within a minute stays the dead letter that it is. */
function keepsItsLetter(ledger: Ledger, reader: Reader, send: Send, owed: Interval): boolean {
  const { letters, receivedMs } = ledger.accountOf(reader, send);
  const againMs = receivedMs.at(-1) ?? 0;
  return (
    againMs > owed.fromMs &&
    ledger.electionsMs.some((atMs) => atMs > owed.fromMs && atMs < againMs + UNQUEUED_MS_MAX) &&
    letters.some(({ diedMs, isReplayed }) => !isReplayed && againMs - diedMs <= SAME_DEATH_MS_MAX)
  );
}

/**
 * The law holds at all times, so a decision excuses no loss that came before it.
 * @returns when the group first showed no lag although the message had to wait or be in flight
 */
function missedFromMs(ledger: Ledger, reader: Reader, send: Send, owed: Interval): number {
  const { heldUntilMs, receivedMs } = ledger.accountOf(reader, send);
  // Nobody knows when a check has committed it.
  const isUnsure = send.transaction !== null && receivedMs.length === 0;
  if (reader.isBroadcasting || reader.isLite || isUnsure) return Infinity;
  const dueMs = (send.dueMs ?? 0) + send.lastTryMs - send.firstTryMs;
  const queuedMs = Math.max(owed.untilMs, dueMs, heldUntilMs, ...receivedMs) + UNQUEUED_MS_MAX;
  const report = ledger.lagReports.find(
    ({ fromMs, group, lags, untilMs }) =>
      group === reader.group &&
      fromMs > queuedMs &&
      [...lags.values()].every((lag) => lag === 0) &&
      knownFromMs(ledger, reader, send.topic, untilMs) < fromMs,
  );
  return report?.untilMs ?? Infinity;
}

export function isMissed(ledger: Ledger, { reader, send }: Entry): boolean {
  return missedFromMs(ledger, reader, send, lastOpening(ledger, reader, send)) < Infinity;
}

/** The send, or the last replay or reset that gave the message to the reader anew. */
function lastOpening(ledger: Ledger, reader: Reader, send: Send): Interval {
  const sent = { fromMs: send.firstTryMs, untilMs: send.lastTryMs };
  const resets = ledger.decisions.filter(
    (each) =>
      each.kind === 'reset' &&
      each.group === reader.group &&
      each.topic === send.topic &&
      !ledger.decisions.some((other) => isDeletedBy(other, send) && other.fromMs <= each.untilMs) &&
      send.places.some((place) => isReachedBy(each, place) && !isInGap(ledger, each, send, place)),
  );
  const replays = ledger.accountOf(reader, send).replays.filter(({ isDone }) => isDone);
  return [...resets, ...replays].reduce<Interval>((a, b) => (b.untilMs > a.fromMs ? b : a), sent);
}

type Reset = Extract<Decision, { kind: 'reset' }>;

function isReachedBy({ to }: Reset, { brokerGroup, queueId, queueOffset }: Place): boolean {
  return to.some(
    (each) =>
      (each.brokerGroup ?? brokerGroup) === brokerGroup &&
      each.queueId === queueId &&
      each.queueOffset <= queueOffset,
  );
}

/** A fixed queue has a gap when one broker group has removed its span, and another still has an earlier one. */
function isInGap({ sends }: Ledger, reset: Reset, send: Send, place: Place): boolean {
  const isLeft = (copy: Copy) => removalOf(copy, reset.fromMs) === undefined;
  const own = keptCopiesOf(send);
  if (own.length === 0 || own.some(isLeft)) return false;
  const isEarlier = (other: Place) =>
    other.queueId === place.queueId &&
    other.queueOffset < place.queueOffset &&
    isReachedBy(reset, other);
  return sends.some(
    (other) =>
      other.topic === send.topic &&
      other.places.some(isEarlier) &&
      keptCopiesOf(other).some(
        (copy) => isLeft(copy) && own.every(({ brokerGroup }) => brokerGroup !== copy.brokerGroup),
      ),
  );
}

/** Its places may then be those of other messages, in the next topic of that name. */
function isDeletedBy(decision: Decision, send: Send): boolean {
  return (
    decision.kind === 'topicDeletion' &&
    decision.topic === send.topic &&
    send.firstTryMs <= decision.untilMs
  );
}

function takes(ledger: Ledger, decision: Decision, reader: Reader, send: Send): boolean {
  if ('topic' in decision && (decision.topic ?? send.topic) !== send.topic) return false;
  if ('group' in decision && decision.group !== reader.group) return false;
  const wasInQueue = queuedFromMs(send) <= decision.untilMs;
  switch (decision.kind) {
    case 'topicDeletion':
      return isDeletedBy(decision, send);
    case 'purge':
      return wasInQueue || (decision.withDelayed && send.dueMs !== null);
    case 'reset':
      return wasInQueue && queuedFromMs(send) <= decision.beforeMs + SKEW_MS_MAX;
    case 'groupDeletion':
      // Retries and dead letters go with its topics.
      return wasInQueue && decision.withTopics;
    case 'expiry': {
      const oldMs = queuedFromMs(send) + decision.ageMs - SKEW_MS_MAX;
      const { untilMs } = decision;
      const isKnown = knownFromMs(ledger, reader, send.topic, untilMs) <= send.firstTryMs;
      const isSpared =
        isKept(ledger, send, { fromMs: oldMs, untilMs }, isKnown) &&
        holdsBack(ledger, reader, send, untilMs);
      return oldMs <= decision.untilMs && !isSpared;
    }
    case 'sizeLimit':
      return wasInQueue && !holdsBack(ledger, reader, send, decision.untilMs);
    case 'leftBehind':
      // It waits for every consumer group and broadcasting member that has polled the topic.
      return (
        wasInQueue && knownFromMs(ledger, reader, send.topic, decision.untilMs) >= decision.fromMs
      );
  }
}

/** It cannot have been in a queue before. */
function queuedFromMs({ dueMs, firstTryMs, transaction }: Send): number {
  return Math.max(firstTryMs, (dueMs ?? 0) - SKEW_MS_MAX, transaction?.atMs ?? 0);
}

/** The size limit spares what a group that polls has not consumed, and all of a topic that nobody has polled. */
function holdsBack(ledger: Ledger, reader: Reader, send: Send, removedMs: number): boolean {
  if (reader.isBroadcasting) return false;
  const isDeletedSince = (each: Decision) =>
    each.kind === 'groupDeletion' &&
    each.group === reader.group &&
    each.untilMs >= send.firstTryMs &&
    each.fromMs <= removedMs;
  if (ledger.decisions.some(isDeletedSince)) return false;
  const knownMs = knownFromMs(ledger, reader, send.topic, send.firstTryMs);
  // The leader decides some time before its entry commits.
  if (knownMs <= Math.max(send.firstTryMs, removedMs - ANSWER_MS_MAX)) return true;
  const isPolled = ledger.polls.some(
    (poll) => poll.topic === send.topic && poll.reader !== reader && poll.fromMs < knownMs,
  );
  // The log also has the polls whose answer was lost.
  const isSubscribed = ledger.subscriptions.some(
    ({ fromMs, group, topic }) =>
      topic === send.topic && group !== reader.group && fromMs < Math.min(knownMs, removedMs),
  );
  return !isPolled && !isSubscribed;
}

/** From when the broker knows for certain that the reader reads the topic, as both are at the given time. */
export function knownFromMs(ledger: Ledger, reader: Reader, topic: string, atMs: number): number {
  const first = firstPollOf(ledger, reader, topic, atMs);
  return first === undefined ? Infinity : toldFromMs(ledger, first.untilMs);
}

export function firstPollOf(ledger: Ledger, reader: Reader, topic: string, atMs: number) {
  const deletions = ledger.decisions.filter(
    (each) =>
      each.fromMs <= atMs &&
      ((each.kind === 'topicDeletion' && each.topic === topic) ||
        (each.kind === 'groupDeletion' && each.group === reader.group)),
  );
  const madeMs = Math.max(-1, ...deletions.map(({ untilMs }) => untilMs));
  return ledger.polls.find(
    (poll) => poll.reader === reader && poll.topic === topic && poll.fromMs > madeMs,
  );
}

/** The broker group that was polled tells the others, which takes a while without a fault. */
function toldFromMs({ faults, hasSeveral, staleCopies }: Ledger, polledMs: number): number {
  if (!hasSeveral) return polledMs;
  const obstacles = [...faults.filter(({ host }) => host === null), ...staleCopies];
  return obstacles
    .sort((a, b) => a.fromMs - b.fromMs)
    .reduce(
      (atMs, { fromMs, untilMs }) => (fromMs <= atMs ? Math.max(atMs, untilMs + TELLING_MS) : atMs),
      polledMs + TELLING_MS,
    );
}

/** @param listedMs when the last complete listing of dead letters began */
export function judgeMessages(ledger: Ledger, listedMs: number): void {
  for (const { excuse = null, fate, reader, send } of entriesOf(ledger)) {
    if (ledger.judges('every message is accounted for', excuse) && fate === 'open')
      ledger.violate('unaccounted', `${reader.name} lacks ${send.name}`, send, reader);
    for (const letter of ledger.accountOf(reader, send).letters) {
      const { lastSeenMs } = letter;
      const excuse = letter.isUnlisted
        ? 'its group was refused its former dead-letter topic'
        : null;
      if (!ledger.judges('a dead letter stays', excuse)) continue;
      if (lastSeenMs >= listedMs || isLetterTaken(ledger, reader, send, letter)) continue;
      const what = `the letter of ${reader.name} for ${send.name}, last seen at ${lastSeenMs} ms, is gone`;
      ledger.violate('letterLost', what, send, reader);
    }
  }
}

function isLetterTaken(ledger: Ledger, reader: Reader, send: Send, letter: Letter): boolean {
  const { brokerGroup, diedMs, isReplayed, lastSeenMs, letterOffset } = letter;
  // A dead-letter topic that is deleted and created again reuses its offsets.
  const distanceMs = ({ storedMs }: Copy) => Math.abs(storedMs - diedMs);
  const [copy] = lettersOf(send, reader)
    .filter((each) => each.brokerGroup === brokerGroup && each.queueOffset === letterOffset)
    .toSorted((a, b) => distanceMs(a) - distanceMs(b));
  if (copy === undefined) return false;
  if (letter.isGivenUp && hasEvent(copy, 'purge')) return true;
  const mayTake = (each: Decision) =>
    (each.kind === 'groupDeletion' && each.withTopics && each.group === reader.group) ||
    (['sizeLimit', 'leftBehind'].includes(each.kind) && isReplayed) ||
    (each.kind === 'expiry' && isReplayed && ledger.keptFromMs.has(send.topic)) ||
    (each.kind === 'expiry' &&
      each.topic === null &&
      takes(ledger, untilRemoval(each, copy), reader, send));
  const owed = { fromMs: diedMs, untilMs: diedMs };
  // Its message is then owed again (sites/loss.ts).
  return (
    hasEvent(copy, 'siteLoss') ||
    ledger.decisions.some(
      (each) =>
        each.untilMs >= lastSeenMs &&
        mayTake(each) &&
        hasTaken(ledger, each, { reader, send, owed }, copy),
    )
  );
}
