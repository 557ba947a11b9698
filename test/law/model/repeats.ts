/** Sends that got the answer of an equal one. */
import { hasEvent } from './copies.ts';
import type { Send } from './facts.ts';
import type { Ledger } from './ledger.ts';

/** @returns null unless the send got the answer of an equal one that is stored, and has no copy of its own */
export function repeatFateOf(ledger: Ledger, send: Send): 'retry' | 'droppedRepeat' | null {
  if (!send.mayBeRepetition || send.copies.length > 0) return null;
  const originals = storedEqualsOf(ledger, send).flatMap(({ copies }) =>
    copies.filter(({ role }) => role === 'original'),
  );
  if (originals.length === 0) return null;
  const triesStored = new Set(originals.map(({ bornMs }) => bornMs));
  const okCount = equalsOf(ledger, send).filter(({ okMs }) => okMs !== null).length;
  if (triesStored.size >= okCount) return 'retry';
  return ledger.classicRepeats === 'drop' ? 'droppedRepeat' : null;
}

/** Whether `site reconcile` may take an object that was sent again on purpose for the retry of this lost send. */
export function mayPassForRetried(ledger: Ledger, send: Send): boolean {
  const isKept = ({ copies }: Send) =>
    copies.some((copy) => copy.role === 'original' && !hasEvent(copy, 'siteLoss'));
  if (ledger.classicRepeats === 'store' || send.port !== 'classic' || isKept(send)) return false;
  return equalsOf(ledger, send).some((each) => each.lastTryMs >= send.firstTryMs && isKept(each));
}

function equalsOf({ sends }: Ledger, { token, topic }: Send): readonly Send[] {
  return sends.filter((each) => each.token === token && each.topic === topic);
}

export function storedEqualsOf(ledger: Ledger, send: Send): readonly Send[] {
  return equalsOf(ledger, send).filter(({ copies }) => copies.length > 0);
}
