/**
 * For each acknowledged message and each reader exactly one holds: it is still to be consumed, it was consumed, it is a dead
 * letter, or a named decision took it. Where the order of a send and a decision is not known, the broker may choose.
 */
import { type Decision, type Reader, type Send, SKEW_MS_MAX, type Span } from './facts.ts';
import { isKept } from './keeping.ts';
import type { Ledger } from './ledger.ts';

export const FATES = [
  ...['open', 'consumed', 'dead', 'filter', 'rollback', 'recall'],
  ...['reset', 'purge', 'topicDeletion', 'groupDeletion', 'expiry', 'sizeLimit', 'leftBehind'],
] as const;
export type Fate = (typeof FATES)[number];

/** A slow listener, the delay of a retry and a fail-over: so long a message may be in no queue. */
const UNQUEUED_MS_MAX = 25_000;

/** A call that fails, a pause, and the next call. */
const TELLING_MS = 4_000;

const SAME_DEATH_MS_MAX = 60_000 + SKEW_MS_MAX;

export interface Entry {
  readonly reader: Reader;
  readonly send: Send;
  readonly fate: Fate;
}

export function entriesOf(ledger: Ledger): readonly Entry[] {
  return ledger.sends
    .filter(isPromised)
    .flatMap((send) =>
      ledger.readers
        .filter((reader) => reader.topics.includes(send.topic) && reader.isLite === send.isLite)
        .map((reader) => ({ reader, send, fate: fateOf(ledger, reader, send) })),
    );
}

function isPromised({ okMs, mayBeRepetition, places }: Send): boolean {
  return okMs !== null && (!mayBeRepetition || places.length > 0);
}

function fateOf(ledger: Ledger, reader: Reader, send: Send): Fate {
  if (!reader.accepts(send)) return 'filter';
  if (send.transaction?.outcome === 'rollback') return 'rollback';
  const { acknowledged, consumedMs, letters, receivedMs } = ledger.accountOf(reader, send);
  const owed = lastOpening(ledger, reader, send);
  if (consumedMs.some((atMs) => atMs >= owed.fromMs)) return 'consumed';
  // A POP handle names the attempt, and a reset counts from 1 again: a slow listener may acknowledge the new delivery.
  const againMs = receivedMs.find((atMs) => atMs >= owed.fromMs) ?? Infinity;
  if (acknowledged !== null && acknowledged.atMs > againMs) return 'consumed';
  if (letters.some(({ diedMs }) => diedMs >= owed.fromMs)) return 'dead';
  if (keepsItsLetter(ledger, reader, send, owed)) return 'dead';
  if (send.recall !== null && send.places.length === 0) return 'recall';
  const missedMs = missedFromMs(ledger, reader, send, owed);
  const inTime = ledger.decisions.filter(
    (each) => each !== owed && each.untilMs >= owed.fromMs && each.fromMs <= missedMs,
  );
  return (
    inTime.find((each) => takes(ledger, each, reader, send))?.kind ??
    (isOutOfReach(ledger, send, owed) ? 'leftBehind' : 'open')
  );
}

/** A reset does not bring back what a conversion or a retirement leaves behind. A replay has to say so. */
function isOutOfReach(ledger: Ledger, send: Send, owed: Span): boolean {
  const isReopened = owed.fromMs > send.firstTryMs && 'kind' in owed;
  return ledger.decisions.some(
    (each) =>
      each.kind === 'leftBehind' &&
      (each.topic ?? send.topic) === send.topic &&
      isReopened &&
      send.firstTryMs <= each.untilMs &&
      each.fromMs <= owed.untilMs,
  );
}

/** A new leader knows no resets, so a message that dies again within a minute stays the dead letter that it is. */
function keepsItsLetter(ledger: Ledger, reader: Reader, send: Send, owed: Span): boolean {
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
function missedFromMs(ledger: Ledger, reader: Reader, send: Send, owed: Span): number {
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

/** The send, or the last replay or reset that gave the message to the reader anew. */
function lastOpening(ledger: Ledger, reader: Reader, send: Send): Span {
  const sent = { fromMs: send.firstTryMs, untilMs: send.lastTryMs };
  const resets = ledger.decisions.filter(
    (each) =>
      each.kind === 'reset' &&
      each.group === reader.group &&
      each.topic === send.topic &&
      !ledger.decisions.some((other) => isDeletedBy(other, send) && other.fromMs <= each.untilMs) &&
      send.places.some(({ brokerGroup, queueId, queueOffset }) =>
        each.to.some(
          (to) =>
            (to.brokerGroup ?? brokerGroup) === brokerGroup &&
            to.queueId === queueId &&
            to.queueOffset <= queueOffset,
        ),
      ),
  );
  const replays = ledger.accountOf(reader, send).replays.filter(({ isDone }) => isDone);
  return [...resets, ...replays].reduce<Span>((a, b) => (b.untilMs > a.fromMs ? b : a), sent);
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
      const isSpared =
        isKept(ledger, send, oldMs, decision.untilMs) && holdsBack(ledger, reader, send);
      return oldMs <= decision.untilMs && !isSpared;
    }
    case 'sizeLimit':
      return wasInQueue && !holdsBack(ledger, reader, send);
    case 'leftBehind':
      // It waits for every consumer group that has polled the topic.
      return (
        wasInQueue &&
        (reader.isBroadcasting ||
          knownFromMs(ledger, reader, send.topic, decision.untilMs) >= decision.fromMs)
      );
  }
}

/** It cannot have been in a queue before. */
function queuedFromMs({ dueMs, firstTryMs, transaction }: Send): number {
  return Math.max(firstTryMs, (dueMs ?? 0) - SKEW_MS_MAX, transaction?.atMs ?? 0);
}

/** The size limit spares what a group that polls has not consumed, and all of a topic that nobody has polled. */
function holdsBack(ledger: Ledger, reader: Reader, send: Send): boolean {
  if (reader.isBroadcasting) return false;
  const isDeletedSince = (each: Decision) =>
    each.kind === 'groupDeletion' && each.group === reader.group && each.untilMs >= send.firstTryMs;
  if (ledger.decisions.some(isDeletedSince)) return false;
  const knownMs = knownFromMs(ledger, reader, send.topic, send.firstTryMs);
  return (
    knownMs <= send.firstTryMs ||
    !ledger.polls.some(
      (poll) => poll.topic === send.topic && poll.reader !== reader && poll.fromMs < knownMs,
    )
  );
}

/** From when the broker knows for certain that the reader reads the topic, as both are at the given time. */
export function knownFromMs(ledger: Ledger, reader: Reader, topic: string, atMs: number): number {
  const deletions = ledger.decisions.filter(
    (each) =>
      each.fromMs <= atMs &&
      ((each.kind === 'topicDeletion' && each.topic === topic) ||
        (each.kind === 'groupDeletion' && each.group === reader.group)),
  );
  const madeMs = Math.max(-1, ...deletions.map(({ untilMs }) => untilMs));
  const first = ledger.polls.find(
    (poll) => poll.reader === reader && poll.topic === topic && poll.fromMs > madeMs,
  );
  return first === undefined ? Infinity : toldFromMs(ledger, first.untilMs);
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
  for (const { reader, send, fate } of entriesOf(ledger)) {
    if (fate === 'open')
      ledger.violate('unaccounted', `${reader.name} lacks ${send.name}`, send, reader);
    for (const { isGivenUp, isReplayed, lastSeenMs } of ledger.accountOf(reader, send).letters) {
      const takesLetter = (each: Decision) =>
        each.untilMs >= lastSeenMs &&
        ((each.kind === 'groupDeletion' && each.withTopics && each.group === reader.group) ||
          (['sizeLimit', 'leftBehind'].includes(each.kind) && isReplayed) ||
          (each.kind === 'expiry' && isReplayed && ledger.keptFromMs.has(send.topic)) ||
          (each.kind === 'expiry' && each.topic === null && takes(ledger, each, reader, send)));
      if (lastSeenMs >= listedMs || isGivenUp || ledger.decisions.some(takesLetter)) continue;
      const what = `the letter of ${reader.name} for ${send.name}, last seen at ${lastSeenMs} ms, is gone`;
      ledger.violate('letterLost', what, send, reader);
    }
  }
}
