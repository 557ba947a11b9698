/** The offsets of a fixed queue are dense, and each is given once, whichever broker groups store them. */
import type { Fixing, Send } from './facts.ts';
import { type Ledger, storedUntilMs } from './ledger.ts';

/** By queue, then by offset. */
type Queues = Map<number, Map<number, Send>>;

export function judgeFixedQueues(ledger: Ledger): void {
  for (const fixing of ledger.fixings) {
    const sends = ledger.sends.filter(({ isLite, topic }) => topic === fixing.topic && !isLite);
    const isInside = (send: Send) =>
      ledger.fixingOf(send.topic, send.firstTryMs, storedUntilMs(send)) === fixing;
    const queues: Queues = new Map();
    let unseenCount = 0;
    for (const send of sends) {
      const seenCount = isInside(send) ? enter(ledger, queues, send) : 0;
      if (!mayBeInside(ledger, fixing, send)) continue;
      const copiesMax =
        send.isSingle && send.transaction === null && !isTaken(ledger, send)
          ? 1
          : send.asked.length;
      unseenCount += Math.max(0, copiesMax - seenCount);
    }
    // Offsets jump at a fail-over, and the lost ones stay empty.
    if (ledger.hasLostSite) continue;
    const gaps = [...queues].flatMap(([queueId, offsets]) => {
      const first = fixing.isNew ? 0 : Math.min(...offsets.keys());
      return Array.from({ length: Math.max(...offsets.keys()) - first }, (_, at) => first + at)
        .filter((offset) => !offsets.has(offset))
        .map((offset) => `${queueId}/${offset}`);
    });
    if (gaps.length <= unseenCount) continue;
    const what = `${fixing.topic} has nothing at ${gaps.slice(0, 20)}, and only ${unseenCount} messages were not seen; found`;
    ledger.violate('offsetGap', what, null, null);
  }
}

/** @returns at how many offsets it is known */
function enter(ledger: Ledger, queues: Queues, send: Send): number {
  const { dueMs, mayBeRepetition, places, receipt, transaction } = send;
  const isToldTruly = dueMs === null && transaction === null && !mayBeRepetition;
  const known = new Set<string>();
  for (const { queueId, queueOffset } of [
    ...places,
    ...(isToldTruly && receipt ? [receipt] : []),
  ]) {
    if (queueId === null) continue;
    const offsets = queues.get(queueId) ?? new Map<number, Send>();
    const other = offsets.get(queueOffset) ?? send;
    queues.set(queueId, offsets.set(queueOffset, send));
    known.add(`${queueId}/${queueOffset}`);
    if (other === send) continue;
    const what = `${other.name} and ${send.name} are at ${queueOffset} in queue ${queueId}; found`;
    ledger.violate('offsetTwice', what, send, null, other);
  }
  return known.size;
}

/** A held message that was sent before a conversion comes into its queue after it. */
function mayBeInside(ledger: Ledger, fixing: Fixing, send: Send): boolean {
  const isHeld = send.dueMs !== null || send.transaction !== null;
  if (storedUntilMs(send) < fixing.fromMs) return isHeld && !fixing.isNew;
  return !ledger.decisions.some(
    (each) =>
      each.kind === 'topicDeletion' &&
      each.topic === send.topic &&
      each.fromMs >= fixing.untilMs &&
      each.untilMs < send.firstTryMs,
  );
}

/** Then its retry is a new message. */
function isTaken(ledger: Ledger, send: Send): boolean {
  return ledger.decisions.some(
    (each) =>
      !('group' in each) && each.untilMs >= send.firstTryMs && each.fromMs <= storedUntilMs(send),
  );
}
