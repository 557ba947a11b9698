/** A key keeps its queue, and its messages are stored and consumed in the order in which they were sent. */
import { type Reader, type Send, SKEW_MS_MAX } from './facts.ts';
import { type Ledger, storedUntilMs } from './ledger.ts';

/** The longest time between the choice of a message for a consumer and its arrival. */
export const DELIVERY_MS_MAX = 10_000;

export function judgeOrder(ledger: Ledger): void {
  const keyed = ledger.sends.filter(({ key }) => key !== null);
  for (const later of keyed) {
    for (const earlier of keyed.filter((each) => precedes(ledger, each, later))) {
      judgePlaces(ledger, earlier, later);
      for (const reader of ledger.readers) {
        if (!isOvertaken(ledger, reader, earlier, later)) continue;
        const what = `${reader.name} got ${later.name} before it was done with ${earlier.name}; found`;
        ledger.violate('outOfOrder', what, later, reader, earlier);
      }
    }
  }
}

export function precedes(ledger: Ledger, earlier: Send, later: Send): boolean {
  return (
    earlier !== later &&
    earlier.topic === later.topic &&
    earlier.key?.name === later.key?.name &&
    (earlier.okMs ?? Infinity) <= later.firstTryMs &&
    !ledger.isDeleted(later.topic, earlier.firstTryMs, storedUntilMs(later))
  );
}

function judgePlaces(ledger: Ledger, earlier: Send, later: Send): void {
  const queueIds = [earlier, later].flatMap(({ places, receipt }) =>
    [...places, receipt].flatMap((each) => each?.queueId ?? []),
  );
  const both = `${earlier.name} and ${later.name}`;
  if (new Set(queueIds).size > 1)
    ledger.violate('keyMoved', `${both} are in queues ${queueIds}; found`, later, null, earlier);
  const [first = -1, second = Infinity] = [earlier, later].map(
    ({ receipt }) => receipt?.queueOffset,
  );
  if (first >= second)
    ledger.violate(
      'outOfOrder',
      `${both} got offsets ${first} and ${second}; found`,
      later,
      null,
      earlier,
    );
}

function isOvertaken(ledger: Ledger, reader: Reader, earlier: Send, later: Send): boolean {
  const { order } = reader;
  if (order === null || (order === 'messageGroups' && later.key?.by !== 'messageGroup'))
    return false;
  const { doneMs, letters, receivedMs } = ledger.accountOf(reader, earlier);
  const [laterMs] = ledger.accountOf(reader, later).receivedMs;
  // A message that never came is the subject of law.ts.
  const [cameMs] = receivedMs;
  if (laterMs === undefined || cameMs === undefined) return false;
  const diedMs = Math.min(...letters.map((each) => each.diedMs - SKEW_MS_MAX));
  const leftMs = order === 'offsets' ? cameMs : Math.min(doneMs, diedMs);
  if (leftMs <= laterMs) return false;
  // A decision may have taken or skipped the earlier one, or its dead letter before anybody saw it.
  return !ledger.decisions.some((each) => {
    if (each.kind === 'leftBehind' || each.untilMs < earlier.firstTryMs - DELIVERY_MS_MAX)
      return false;
    if ('group' in each && each.group !== reader.group) return false;
    if ('topic' in each && (each.topic ?? later.topic) !== later.topic) return false;
    return each.fromMs <= laterMs || leftMs === Infinity;
  });
}
