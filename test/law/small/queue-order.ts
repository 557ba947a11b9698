/**
 * The broker cannot tell which messages a classic producer has ordered by their queue, so pull consumers must get every
 * queue from front to back. This also shows a skip that a later check of the member's position has made good.
 */
import { isAt, keptCopiesOf } from '../model/copies.ts';
import type { Copy, Reader, Send } from '../model/facts.ts';
import type { Ledger } from '../model/ledger.ts';

interface First {
  readonly send: Send;
  readonly copy: Copy;
  readonly receivedMs: number;
}

export function judgeQueueOrder(ledger: Ledger): void {
  // Order is not promised across a disaster, and a group that begins anew may first pass what is there.
  if (
    ledger.siteLosses.length > 0 ||
    ledger.decisions.some(({ kind }) => kind === 'groupDeletion' || kind === 'unsubscription')
  )
    return;
  for (const reader of ledger.readers) {
    if (reader.order !== 'offsets' || reader.start !== undefined) continue;
    const firsts = ledger.sends.flatMap((send) => firstsOf(ledger, reader, send));
    for (const late of firsts) {
      const early = firsts.find((each) => overtakes(ledger, each, late));
      if (early === undefined) continue;
      const what = `${reader.name} got ${late.send.name} after ${early.send.name} of its queue; found`;
      ledger.violate('outOfOrder', what, late.send, reader, early.send);
    }
  }
}

/** The first delivery of each copy that no reset has skipped. */
function firstsOf(ledger: Ledger, reader: Reader, send: Send): readonly First[] {
  const { deliveries } = ledger.accountOf(reader, send);
  return keptCopiesOf(send).flatMap((copy) => {
    const first = deliveries.find(
      ({ place, receivedMs }) => isAt(place, copy) && receivedMs >= copy.storedMs,
    );
    const isSkipped = copy.events.some(({ kind }) => kind === 'skip');
    return first === undefined || isSkipped ? [] : { send, copy, receivedMs: first.receivedMs };
  });
}

function overtakes(ledger: Ledger, { copy, receivedMs, send }: First, other: First): boolean {
  return (
    receivedMs < other.receivedMs &&
    send.topic === other.send.topic &&
    isAt({ ...copy, queueOffset: other.copy.queueOffset }, other.copy) &&
    copy.queueOffset > other.copy.queueOffset &&
    copy.storedMs >= other.copy.storedMs &&
    !ledger.isDeleted(send.topic, other.copy.storedMs, copy.storedMs)
  );
}
