/** The offsets of a fixed queue are dense, and each is given once, whichever broker groups store them. */
import { addressedCopiesOf, isAt, queuedCopiesOf } from './copies.ts';
import type { Copy, Place, Send } from './facts.ts';
import type { Ledger } from './ledger.ts';

/** docs/operations/disaster.md */
const JUMP = 10 ** 12;

const DENSE = 'the offsets of a fixed queue are dense and unique';

/** By queue, then by offset. */
type Queues = Map<number, Map<number, Send>>;

export function judgeFixedQueues(ledger: Ledger): void {
  for (const fixing of ledger.fixings) {
    const sends = ledger.sends.filter(({ isLite, topic }) => topic === fixing.topic && !isLite);
    const queues: Queues = new Map();
    for (const send of sends) {
      const isIn = (atMs: number) => ledger.fixingOf(send.topic, atMs, atMs) === fixing;
      const lastMs = send.okMs ?? send.copies.findLast(({ role }) => role === 'original')?.storedMs;
      if (lastMs === undefined) continue;
      const [isBegun, isEnded] = [isIn(send.firstTryMs), isIn(lastMs)];
      if (!isBegun && !isEnded) continue;
      const excuse = isBegun && isEnded ? null : 'queuesChanged';
      if (ledger.judges(DENSE, excuse)) enter(ledger, queues, send, isIn);
    }
    // After a failover, the next topic of that name may have offsets that this one has jumped over. It can
    // begin before the deletion is answered.
    const { fromMs: deletedMs = Infinity } =
      ledger.decisions.find(
        (each) =>
          each.kind === 'topicDeletion' &&
          each.topic === fixing.topic &&
          each.fromMs >= fixing.untilMs,
      ) ?? {};
    // So may a queue that the conversion has left behind.
    const isStray = (send: Send, copy: Copy) =>
      copy.queueOffset >= JUMP && isLeftByConversion(ledger, send, copy, deletedMs);
    const copies = sends
      .flatMap((send) =>
        [...queuedCopiesOf(send), ...addressedCopiesOf(send)].filter(
          (copy) => !isStray(send, copy),
        ),
      )
      .filter(({ storedMs }) => storedMs >= fixing.fromMs && storedMs <= deletedMs);
    for (const [queueId, seen] of queues) {
      const own = copies.filter((copy) => copy.queueId === queueId);
      const gap = firstGapOf(ledger, [...(fixing.isNew ? [-1] : []), ...seen.keys()], own);
      if (gap === null) continue;
      const what = `${fixing.topic} has nothing at ${queueId}/${gap}; found`;
      ledger.violate('offsetGap', what, null, null);
    }
  }
}

/** @param untilMs a later conversion concerns the next topic of that name */
function isLeftByConversion(ledger: Ledger, send: Send, copy: Copy, untilMs: number): boolean {
  const leaving = ledger.leavingOf(send, copy, untilMs);
  return leaving?.kind === 'leftBehind' && leaving.topic !== null;
}

/** @param seen the offsets that clients know; between them the logs must have a copy at each offset */
function firstGapOf(ledger: Ledger, seen: readonly number[], copies: readonly Copy[]) {
  const [min, max] = [Math.min(...seen), Math.max(...seen)];
  const offsets = new Set([...seen, ...copies.map(({ queueOffset }) => queueOffset)]);
  const storedMs = (offset: number) =>
    copies.find(({ queueOffset }) => queueOffset === offset)?.storedMs ?? -1;
  let before = min;
  for (const offset of [...offsets].filter((at) => at > min && at <= max).sort((a, b) => a - b)) {
    // Offsets jump at a failover, and when the queue later moves to a broker group that has had one.
    const isJump =
      Math.floor(offset / JUMP) > Math.floor(Math.max(before, 0) / JUMP) &&
      ledger.siteLosses.some(({ untilMs }) => untilMs <= storedMs(offset));
    const isGap = offset > before + 1;
    if (isGap && ledger.judges(DENSE, isJump ? 'offsetsJumped' : null)) return before + 1;
    before = offset;
  }
  return null;
}

function enter(ledger: Ledger, queues: Queues, send: Send, isIn: (atMs: number) => boolean): void {
  const { dueMs, mayBeRepetition, places, receipt, transaction } = send;
  const isToldTruly = dueMs === null && transaction === null && !mayBeRepetition;
  // A try that was overtaken can be stored long after the OK.
  const isInNextTopic = (place: Place) => {
    const copies = queuedCopiesOf(send).filter((copy) => isAt(place, copy));
    return copies.length > 0 && !copies.some(({ storedMs }) => isIn(storedMs));
  };
  for (const { queueId, queueOffset } of [
    ...places.filter((place) => !isInNextTopic(place) || ledger.judges(DENSE, 'queuesChanged')),
    ...(isToldTruly && receipt ? [receipt] : []),
  ]) {
    if (queueId === null) continue;
    const offsets = queues.get(queueId) ?? new Map<number, Send>();
    const other = offsets.get(queueOffset) ?? send;
    queues.set(queueId, offsets.set(queueOffset, send));
    if (other === send) continue;
    const what = `${other.name} and ${send.name} are at ${queueOffset} in queue ${queueId}; found`;
    ledger.violate('offsetTwice', what, send, null, other);
  }
}
