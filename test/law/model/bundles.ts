/**
 * A bundle is stored wholly or not at all. To the other checks it is a send to a topic without readers, and each part is a send
 * that shares its tries and its answer.
 */
import { keptCopiesOf, queuedCopiesOf, removalOf } from './copies.ts';
import type { Copy, Send } from './facts.ts';
import type { Ledger } from './ledger.ts';

export const SHARED_BUNDLES = '%BUNDLE%';
export const OWN_BUNDLES = '%BUNDLE%shop';
/** It has a period. */
export const KEYED_BUNDLES = '%BUNDLE%steps';

const WHOLE = 'a bundle is stored wholly or not at all';

export function judgeBundles(ledger: Ledger): void {
  const bundles = ledger.sends.filter(({ parts }) => parts !== undefined);
  for (const bundle of bundles) {
    ledger.judges(WHOLE, null);
    for (const bornMs of bundle.triedMs.keys()) judgeTry(ledger, bundle, bornMs);
    for (const part of bundle.parts!) judgeArrival(ledger, bundle, part);
  }
  const stored = bundles.filter(
    (each) => each.onceKey !== undefined && keptCopiesOf(each).length > 0,
  );
  for (const bundle of stored) {
    ledger.judges('a key is stored once', null);
    const [first] = stored.filter(({ onceKey }) => onceKey === bundle.onceKey);
    if (first !== bundle)
      ledger.violate('twice', `key ${bundle.onceKey} has two bundles`, bundle, null, first);
  }
  for (const bundle of bundles.filter((each) => isSuperseded(ledger, each))) {
    const lostMs = Math.max(
      ...bundle.copies.flatMap(({ events }) => events.map(({ atMs }) => atMs)),
    );
    const resent = bundle.parts!.find(({ copies: [first, ...others] }) =>
      others.some(
        (copy) =>
          copy.role === 'original' &&
          copy.brokerGroup === first?.brokerGroup &&
          copy.storedMs > lostMs &&
          isLost(first),
      ),
    );
    if (resent)
      ledger.violate(
        'twice',
        `${resent.name} is of a bundle whose key was used again`,
        resent,
        null,
        bundle,
      );
  }
}

/** A disaster has taken the bundle with its key, and another bundle has that since. */
export function isSuperseded({ sends }: Ledger, bundle: Send): boolean {
  const { copies, onceKey } = bundle;
  const isRival = (other: Send) =>
    other !== bundle && other.onceKey === onceKey && keptCopiesOf(other).length > 0;
  return onceKey !== undefined && copies.length > 0 && copies.every(isLost) && sends.some(isRival);
}

/** The entry that decides a try has all its parts, and no other entry has a first copy of one. */
function judgeTry(ledger: Ledger, bundle: Send, bornMs: number): void {
  // The witness sees only committed entries. `site reconcile` stores what the cluster lacks of an uncommitted one.
  if ([bundle, ...bundle.parts!].some((each) => each.uncommittedBornMs?.includes(bornMs))) return;
  const firstOf = ({ copies }: Send, isAny: boolean) =>
    copies.find((copy) => copy.bornMs === bornMs && (isAny || !copy.isHeld || copy.isOutbound));
  const decision = firstOf(bundle, false);
  for (const part of bundle.parts!) {
    const first = firstOf(part, true);
    if (first?.brokerGroup === decision?.brokerGroup && first?.entryIndex === decision?.entryIndex)
      continue;
    const what = `${part.name} is in entry ${first?.entryIndex}, and its bundle in ${decision?.entryIndex}; found`;
    ledger.violate('partial', what, part, null, bundle);
  }
}

/** A part is in its queue before the OK. Without an OK it arrives too. */
function judgeArrival(ledger: Ledger, bundle: Send, part: Send): void {
  const { copies, dueMs } = part;
  const isTaken = (untilMs: number) =>
    copies.some((copy) => removalOf(copy, untilMs) !== undefined);
  const hasArrived = (untilMs: number) =>
    queuedCopiesOf(part).some(({ storedMs }) => storedMs <= untilMs) ||
    (dueMs !== null &&
      copies.some(({ isOutbound, storedMs }) => !isOutbound && storedMs <= untilMs));
  const { okMs, transaction } = bundle;
  const untilMs = transaction === null ? (okMs ?? Infinity) : Infinity;
  if ((untilMs === Infinity && copies.length === 0) || hasArrived(untilMs) || isTaken(untilMs))
    return;
  // A broker group that was lost as a whole keeps its copies in the record of the witness.
  if (copies.some(({ groupLostMs = Infinity }) => groupLostMs < untilMs)) return;
  ledger.violate(
    'partial',
    `${part.name} was in no queue by ${untilMs} ms; found`,
    part,
    null,
    bundle,
  );
}

function isLost({ events, groupLostMs }: Copy): boolean {
  return groupLostMs !== undefined || events.some(({ kind }) => kind === 'siteLoss');
}
