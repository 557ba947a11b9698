/** Sends that got the answer of an equal one. */
import type { Send } from './facts.ts';
import type { Ledger } from './ledger.ts';

/** Whether the send got the answer of an equal one that is stored, and has no copy of its own */
export function isRetry(ledger: Ledger, send: Send): boolean {
  if (!send.mayBeRepetition || send.copies.length > 0) return false;
  const originals = storedEqualsOf(ledger, send).flatMap(({ copies }) =>
    copies.filter(({ role }) => role === 'original'),
  );
  if (originals.length === 0) return false;
  const triesStored = new Set(originals.map(({ bornMs }) => bornMs));
  const okCount = equalsOf(ledger, send).filter(({ okMs }) => okMs !== null).length;
  return triesStored.size >= okCount;
}

function equalsOf({ sends }: Ledger, { token, topic }: Send): readonly Send[] {
  return sends.filter((each) => each.token === token && each.topic === topic);
}

export function storedEqualsOf(ledger: Ledger, send: Send): readonly Send[] {
  return equalsOf(ledger, send).filter(({ copies }) => copies.length > 0);
}
