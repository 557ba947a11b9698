/**
 * For each acknowledged message and each reader exactly one holds: it is still to be consumed, it was consumed, it is a dead
 * letter, or a named decision took it. Where the order of a send and a decision is not known, the broker may choose.
 */

import { isSuperseded } from './bundles.ts';
import {
  chosenFromMs,
  hasEvent,
  isAt,
  keptCopiesOf,
  lettersOf,
  movesOf,
  removalOf,
} from './copies.ts';
import type { LOSSES, NOT_OWED } from './excuses.ts';
import type { Copy, Interval, Reader, Send } from './facts.ts';
import { heardFromMs } from './known.ts';
import type { Ledger } from './ledger.ts';
import { isDeadSince, judgeLetters } from './letters.ts';
import { excuseOfReset, lastOpening, resetsBefore } from './openings.ts';
import { isRetry, storedEqualsOf } from './repeats.ts';
import { isLeftAtStart } from './starts.ts';
import { type Debt, hasTaken, mayTake } from './takers.ts';
import { lagReportsOf } from './undone.ts';

/** Besides these, the check for lost messages accepts nothing. */
export type Fate = 'open' | 'consumed' | 'dead' | keyof typeof LOSSES | keyof typeof NOT_OWED;

/** A slow listener, the delay of a retry and a failover: so long a message may be in no queue. */
const UNQUEUED_MS_MAX = 25_000;

export interface Entry extends Debt {
  readonly fate: Fate;
}

export function entriesOf(ledger: Ledger): readonly Entry[] {
  const answered = ledger.sends.filter(({ okMs }) => okMs !== null);
  // The OK of a recognised retry is a promise about the try that was stored.
  const retried = answered.flatMap((send) =>
    isRetry(ledger, send) ? storedEqualsOf(ledger, send) : [],
  );
  return [...new Set([...answered, ...retried])].flatMap((send) =>
    ledger.readers
      .filter((reader) => reader.topics.includes(send.topic) && reader.isLite === send.isLite)
      .map((reader) => ({ reader, send, fate: verdictOf(ledger, reader, send) })),
  );
}

function verdictOf(ledger: Ledger, reader: Reader, send: Send): Fate {
  if (isRetry(ledger, send)) return 'retry';
  const owed = lastOpening(ledger, reader, send);
  const fate = fateOf(ledger, reader, send, owed);
  if (fate !== 'open') return fate;
  const lostBy = send.lostBy ?? ledger.accountOf(reader, send).lostBy ?? lossOfBundle(ledger, send);
  if (lostBy !== undefined) return lostBy;
  return isLeftAtStart(ledger, reader, send, { ...owed, untilMs: Infinity }) ? 'start' : fate;
}

/** A part that is in no queue is lost with its bundle. */
function lossOfBundle(ledger: Ledger, part: Send): Send['lostBy'] {
  const { bundle } = part;
  if (bundle === undefined || keptCopiesOf(part).length > 0) return undefined;
  return bundle.lostBy ?? (isSuperseded(ledger, bundle) ? 'lostWithGroup' : undefined);
}

function fateOf(ledger: Ledger, reader: Reader, send: Send, owed: Interval): Fate {
  if (!reader.accepts(send)) return 'filter';
  if (send.transaction?.outcome === 'rollback') return 'rollback';
  const debt = { reader, send };
  const end = endSince(ledger, debt, owed);
  if (end !== null) return end;
  const isRecalled = send.recall !== null && send.copies.some((copy) => hasEvent(copy, 'recall'));
  if (isRecalled && keptCopiesOf(send).length === 0) return 'recall';
  const passed = takerOfPassed(ledger, debt, owed);
  if (passed !== null) return passed;
  const owedCopies = owedCopiesOf(send).filter((copy) => !isStoredAgain(debt, copy));
  const copies = withoutFinished(ledger, debt, withoutRemoved(owedCopies, owed.fromMs));
  const takers = copies.map((copy) => takerOf(ledger, debt, owed, copy));
  const isSettled = (copy: Copy, at: number) =>
    takers[at] !== null || isSettledApart(ledger, debt, copy);
  return (copies.every(isSettled) && takers.find((each) => each !== null)) || 'open';
}

/** A reset or a replay may bring back only some of several copies. Each other one is owed since its own opening. */
function isSettledApart(ledger: Ledger, debt: Debt, copy: Copy): boolean {
  const owed = lastOpening(ledger, debt.reader, debt.send, copy);
  const fate =
    endSince(ledger, debt, owed) ??
    takerOfPassed(ledger, debt, owed) ??
    takerOf(ledger, debt, owed, copy);
  return (
    fate !== null || isLeftAtStart(ledger, debt.reader, debt.send, { ...owed, untilMs: Infinity })
  );
}

function endSince(ledger: Ledger, debt: Debt, { fromMs }: Interval): Fate | null {
  const { consumedMs } = ledger.accountOf(debt.reader, debt.send);
  if (consumedMs.some((atMs) => atMs >= fromMs)) return 'consumed';
  return isDeadSince(ledger, debt, fromMs) ? 'dead' : null;
}

/** The reader may have passed the message on to its retry topic or its dead letters. */
function takerOfPassed(ledger: Ledger, debt: Debt, owed: Interval): Fate | null {
  const { receivedMs } = ledger.accountOf(debt.reader, debt.send);
  // A retry that is still held also stands for a later failure of the same record.
  const hasWaited = ({ events, isHeld }: Copy) =>
    isHeld && receivedMs.some((ms) => ms >= owed.fromMs && events.every(({ atMs }) => atMs >= ms));
  const passed = debt.send.copies.findLast(
    (copy) =>
      copy.group === debt.reader.group &&
      (copy.storedMs >= owed.fromMs || hasWaited(copy)) &&
      !hasEvent(copy, 'siteLoss'),
  );
  return passed === undefined ? null : takerOf(ledger, debt, owed, passed);
}

function takerOf(ledger: Ledger, debt: Debt, owed: Interval, copy: Copy): Fate | null {
  const missedMs = missedFromMs(ledger, debt.reader, debt.send, owed);
  const taker = ledger.decisions.find(
    (each) =>
      each !== owed &&
      each.untilMs >= owed.fromMs &&
      each.fromMs <= missedMs &&
      mayTake(ledger, each, debt, copy) &&
      hasTaken(ledger, each, { ...debt, owed }, copy),
  );
  return taker?.kind === 'unsubscription' ? null : (taker?.kind ?? null);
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

/** After a disaster, a broker group passes on what a conversion has left behind, and skips its own copy. The new one is owed instead. */
function isStoredAgain({ reader, send }: Debt, copy: Copy): boolean {
  const { brokerGroup, storedMs } = copy;
  const hold = send.copies.find(
    (each) => each.isOutbound && each.brokerGroup === brokerGroup && each.storedMs > storedMs,
  );
  return (
    hold !== undefined &&
    movesOf(copy, reader).some(({ atMs, kind }) => kind === 'skip' && atMs >= hold.storedMs) &&
    keptCopiesOf(send).some((each) => each.passedBy === brokerGroup)
  );
}

/** A reset brings back only the copies that are still there. If there is none, it owes what it has promised. */
function withoutRemoved(copies: readonly Copy[], untilMs: number): readonly Copy[] {
  const left = copies.filter(
    (copy) => removalOf(copy, untilMs) === undefined && (copy.groupLostMs ?? Infinity) > untilMs,
  );
  return left.length > 0 ? left : copies;
}

/** A copy that was consumed or has died stays so until the log gives it out again. */
function withoutFinished(
  ledger: Ledger,
  { reader, send }: Debt,
  copies: readonly Copy[],
): readonly Copy[] {
  const { consumedMs, deliveries } = ledger.accountOf(reader, send);
  const consumed = deliveries.filter(({ receivedMs }) => consumedMs.includes(receivedMs));
  const letters = lettersOf(send, reader).filter((each) => !hasEvent(each, 'siteLoss'));
  const isFinished = (copy: Copy): boolean => {
    const endsMs = [
      ...consumed.filter(({ place }) => isAt(place, copy)).map(chosenFromMs),
      ...letters.filter(({ source }) => isAt(source, copy)).map(({ storedMs }) => storedMs),
    ];
    const returns = [
      ...copy.handOuts.filter(({ group }) => group === reader.group),
      ...movesOf(copy, reader).filter(({ kind }) => kind === 'rewind'),
    ];
    return endsMs.some((endMs) => returns.every(({ atMs }) => atMs <= endMs));
  };
  return copies.every(isFinished) ? copies : copies.filter((copy) => !isFinished(copy));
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
  const queuedMs =
    Math.max(owed.untilMs, dueMs, heldUntilMs, backFromMs(reader, send), ...receivedMs) +
    UNQUEUED_MS_MAX;
  const report = lagReportsOf(ledger, reader.group).find(
    ({ fromMs, lags, untilMs }) =>
      fromMs > queuedMs &&
      [...lags.values()].every((lag) => lag === 0) &&
      send.copies.every((copy) => heardFromMs(ledger, { reader, send }, copy, untilMs) < fromMs),
  );
  return report?.untilMs ?? Infinity;
}

/** After the loss of a copy, the message may be in no queue until `site reconcile` has stored it again. */
function backFromMs({ group }: Reader, { copies }: Send): number {
  const own = copies.filter((copy) => (copy.group ?? group) === group);
  const lostMs = own.flatMap(({ events }) =>
    events.flatMap(({ atMs, kind }) => (kind === 'siteLoss' ? atMs : [])),
  );
  return lostMs.length === 0 ? 0 : Math.max(...lostMs, ...own.map(({ storedMs }) => storedMs));
}

export function isMissed(ledger: Ledger, { reader, send }: Entry): boolean {
  return missedFromMs(ledger, reader, send, lastOpening(ledger, reader, send)) < Infinity;
}

/** @param listedMs when the last complete listing of dead letters began */
export function judgeMessages(ledger: Ledger, listedMs: number): void {
  for (const { fate, reader, send } of entriesOf(ledger)) {
    const isKept = fate === 'open' || fate === 'consumed' || fate === 'dead';
    ledger.judges('every message is accounted for', isKept ? null : fate);
    if (fate === 'open')
      ledger.violate('unaccounted', `${reader.name} lacks ${send.name}`, send, reader);
    for (const reset of resetsBefore(ledger, reader, send))
      ledger.judges('a reset brings a message back', excuseOfReset(ledger, reset, send));
    judgeLetters(ledger, { reader, send }, listedMs);
  }
}
