/** A dead letter stays until a named decision takes it. */
import { hasEvent, lettersOf, removalOf } from './copies.ts';
import type { Excuse } from './excuses.ts';
import type { Copy, Decision, Letter, Reader, Send } from './facts.ts';
import type { Ledger } from './ledger.ts';
import { type Debt, hasTaken, mayTake } from './takers.ts';

/** @param listedMs when the last complete listing of dead letters began */
export function judgeLetters(ledger: Ledger, { reader, send }: Debt, listedMs: number): void {
  for (const letter of ledger.accountOf(reader, send).letters) {
    const { isUnlisted, lastSeenMs } = letter;
    const copy = copyOfLetter(reader, send, letter);
    const isInLog = copy !== undefined && removalOf(copy) === undefined;
    const isThere = lastSeenMs >= listedMs || (isUnlisted === true && isInLog);
    const taker = isThere || !copy ? null : takerOfLetter(ledger, { reader, send }, letter, copy);
    if (!ledger.judges('a dead letter stays', taker) || isThere) continue;
    const what = `the letter of ${reader.name} for ${send.name}, last seen at ${lastSeenMs} ms, is gone`;
    ledger.violate('letterLost', what, send, reader);
  }
}

/**
 * `site reconcile` stores no dead letter that the broker group has, and that nobody has replayed.
 * @param fromMs when the run began that has just resent one
 */
export function judgeResentLetter(
  ledger: Ledger,
  send: Send,
  resent: Pick<Copy, 'bornMs' | 'death'>,
  fromMs: number,
): void {
  const equal = send.copies.filter(
    ({ bornMs, death, role }) =>
      role === 'letter' && bornMs === resent.bornMs && death === resent.death,
  );
  const kept = equal.filter((copy) => removalOf(copy) === undefined);
  const isReplayed = ledger.readers.some(
    (reader) => ledger.accountOf(reader, send).replays.length > 0,
  );
  // A lost log that has the letter twice, also once before the fork, had the message die twice.
  const lostMs = equal.flatMap(({ events }) =>
    events.flatMap(({ atMs, kind }) => (kind === 'siteLoss' ? atMs : [])),
  );
  const followsKept = (copy: Copy) =>
    hasEvent(copy, 'siteLoss') &&
    kept.some(
      ({ brokerGroup, storedMs }) => brokerGroup === copy.brokerGroup && storedMs < copy.storedMs,
    );
  // Delivered again after the loss, it may die while the run looks for its letter.
  const hasDiedMeanwhile =
    kept.length === 2 &&
    kept.every(({ storedMs }) => storedMs >= fromMs) &&
    ledger.readers
      .filter(({ group }) => group === kept[0]?.group)
      .flatMap((reader) => ledger.accountOf(reader, send).receivedMs)
      .some((ms) => ms > Math.max(0, ...lostMs));
  const hasDiedAgain =
    new Set(lostMs).size < lostMs.length || equal.some(followsKept) || hasDiedMeanwhile;
  if (
    !ledger.judges(
      'a lost letter is stored once',
      isReplayed ? 'replayed' : hasDiedAgain ? 'endUndone' : null,
    )
  )
    return;
  // A member's copy is stored in each broker group that may have its source, so the heir of a lost one may have its own.
  const groupLostMs = equal.some((copy) => copy.isLostWithGroup) ? Math.max(...lostMs) : 0;
  const isBeside = (later: Copy) =>
    later.storedMs >= fromMs &&
    kept
      .slice(0, kept.indexOf(later))
      .some(
        ({ brokerGroup, storedMs }) => brokerGroup === later.brokerGroup && storedMs >= groupLostMs,
      );
  if (kept.some(isBeside))
    ledger.violate('twice', `the letter of ${send.name} was sent again; found`, send, null);
}

/** A letter that was lost with a site settles nothing. The message is where the surviving logs have it. */
export function isDeadSince(ledger: Ledger, { reader, send }: Debt, fromMs: number): boolean {
  return ledger.accountOf(reader, send).letters.some((letter) => {
    const copy = copyOfLetter(reader, send, letter);
    return letter.diedMs >= fromMs && (copy === undefined || !hasEvent(copy, 'siteLoss'));
  });
}

function copyOfLetter(reader: Reader, send: Send, letter: Letter): Copy | undefined {
  const { brokerGroup, diedMs, letterOffset } = letter;
  // A dead-letter topic that is deleted and created again reuses its offsets.
  const distanceMs = ({ storedMs }: Copy) => Math.abs(storedMs - diedMs);
  return lettersOf(send, reader)
    .filter((each) => each.brokerGroup === brokerGroup && each.queueOffset === letterOffset)
    .toSorted((a, b) => distanceMs(a) - distanceMs(b))[0];
}

function takerOfLetter(
  ledger: Ledger,
  { reader, send }: Debt,
  { diedMs, isGivenUp, isReplayed, lastSeenMs }: Letter,
  copy: Copy,
): Excuse | null {
  if (isGivenUp && hasEvent(copy, 'purge')) return 'purge';
  // Its message is then owed again.
  if (hasEvent(copy, 'siteLoss')) return 'lostWithSite';
  const mayTakeLetter = (each: Decision) =>
    (each.kind === 'groupDeletion' && each.withTopics && each.group === reader.group) ||
    (['sizeLimit', 'leftBehind'].includes(each.kind) && isReplayed) ||
    (each.kind === 'expiry' &&
      isReplayed &&
      (each.topic === null || ledger.keptFromMs.has(send.topic))) ||
    (each.kind === 'expiry' &&
      each.topic === null &&
      mayTake(ledger, each, { reader, send }, copy));
  // A broker group that has retired lists its letters until it is stopped.
  const isRetirement = (each: Decision) => each.kind === 'leftBehind' && each.topic === null;
  const owed = { fromMs: diedMs, untilMs: diedMs };
  const taker = ledger.decisions.find(
    (each) =>
      (each.untilMs >= lastSeenMs || isRetirement(each)) &&
      mayTakeLetter(each) &&
      hasTaken(ledger, each, { reader, send, owed }, copy),
  );
  if (taker?.kind === 'unsubscription') return null;
  return taker?.kind === 'leftBehind' ? 'replayed' : (taker?.kind ?? null);
}
