/** Sends that got the answer of an equal one. */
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

function equalsOf({ sends }: Ledger, { token, topic }: Send): readonly Send[] {
  return sends.filter((each) => each.token === token && each.topic === topic);
}

export function storedEqualsOf(ledger: Ledger, send: Send): readonly Send[] {
  return equalsOf(ledger, send).filter(({ copies }) => copies.length > 0);
}
