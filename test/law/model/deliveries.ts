/** Deliveries that must not happen. An acknowledged copy does not come again, and does not become a dead letter. */
import { chosenFromMs, isAt, lettersOf, movesOf, queuedCopiesOf } from './copies.ts';
import type { Excuse } from './excuses.ts';
import type { Delivery, Reader, Send } from './facts.ts';
import type { Ledger } from './ledger.ts';

export function judgeAcknowledged(ledger: Ledger): void {
  for (const reader of ledger.readers.filter(({ acknowledgesEach }) => acknowledgesEach)) {
    for (const send of ledger.sends) {
      const { deliveries } = ledger.accountOf(reader, send);
      const acknowledged = deliveries.filter(({ acknowledgedMs }) => acknowledgedMs !== null);
      if (acknowledged.length === 0) continue;
      const excuses = acknowledged.flatMap((each) => judgeAfter(ledger, reader, send, each));
      ledger.judges('an acknowledgement is final', excuses[0] ?? null);
    }
  }
}

/** @returns the excuses of the deliveries and deaths that have followed the acknowledgement */
function judgeAfter(ledger: Ledger, reader: Reader, send: Send, done: Delivery): readonly Excuse[] {
  const again = ledger
    .accountOf(reader, send)
    .deliveries.filter(({ place }) => isAt(place, done.place))
    .map((each) => ({ kind: 'again' as const, fromMs: chosenFromMs(each), atMs: each.receivedMs }));
  const deaths = lettersOf(send, reader)
    .filter(({ source }) => isAt(source, done.place))
    .map(({ storedMs }) => ({ kind: 'deadAndDone' as const, fromMs: storedMs, atMs: storedMs }));
  return [...again, ...deaths].flatMap(({ atMs, fromMs, kind }) => {
    if (fromMs <= done.acknowledgedMs!) return [];
    const excuse = reopeningOf(ledger, done, atMs);
    if (excuse !== null) return excuse;
    const what = `${reader.name} ${kind === 'again' ? 'got' : 'lost'} ${send.name} at ${atMs} ms; found`;
    ledger.violate(kind, what, send, reader);
    return [];
  });
}

/** @returns what has given the place of that delivery to the reader anew, until that time */
function reopeningOf(ledger: Ledger, delivery: Delivery, untilMs: number): Excuse | null {
  const { place, reader, send } = delivery;
  const fromMs = chosenFromMs(delivery);
  const isBetween = (atMs: number) => atMs >= fromMs && atMs <= untilMs;
  const copies = queuedCopiesOf(send).filter((copy) => isAt(copy, place));
  if (copies.slice(1).some(({ storedMs }) => isBetween(storedMs))) return 'firstCopyRemoved';
  const isRewound = copies
    .flatMap((copy) => movesOf(copy, reader))
    .some(
      ({ atMs, kind }) =>
        kind === 'rewind' &&
        isBetween(atMs) &&
        ledger.decisions.some(
          (each) => 'group' in each && each.group === reader.group && each.fromMs <= atMs,
        ),
    );
  if (isRewound) return 'rewound';
  // An OK from the lost site may arrive after the loss. One from the survivors is final.
  const isUndone = ledger.siteLosses.some(
    (loss) =>
      copies.some(({ brokerGroup }) => loss.brokerGroups.includes(brokerGroup)) &&
      loss.fromMs <= delivery.acknowledgedMs! &&
      delivery.acknowledgingMs! <= loss.untilMs &&
      loss.untilMs <= untilMs,
  );
  if (isUndone) return 'endUndone';
  const { replays } = ledger.accountOf(reader, send);
  return replays.some((each) => each.untilMs >= fromMs && each.fromMs <= untilMs)
    ? 'replayed'
    : null;
}

/** A node without a leader serves pulls from its last state, which may lack the pause. */
export function isFromLeaderlessNode({ leaderlessPulls }: Ledger, delivery: Delivery): boolean {
  const { askedMs, place, reader, receivedMs, send } = delivery;
  return leaderlessPulls.some(
    (pull) =>
      !pull.knewPause &&
      pull.group === reader.group &&
      pull.topic === send.topic &&
      pull.brokerGroup === place?.brokerGroup &&
      pull.queueId === place.queueId &&
      pull.queueOffset <= place.queueOffset &&
      place.queueOffset < pull.nextOffset &&
      askedMs <= pull.atMs &&
      pull.atMs <= receivedMs,
  );
}
