/** A key keeps its queue, and its messages are stored and consumed in the order in which they were sent. */
import { keptCopiesOf, lettersOf, queuedCopiesOf, takingsOf } from './copies.ts';
import type { Copy, CopyEvent, Reader, Send, SpanRelease } from './facts.ts';
import { type Ledger, storedUntilMs } from './ledger.ts';
import { isLeftAtStart } from './starts.ts';

const STORED = 'a key is stored in order';
const CONSUMED = 'a key is consumed in order';

export function judgeOrder(ledger: Ledger): void {
  for (const send of ledger.sends) judgePipelined(ledger, send);
  const keyed = ledger.sends.filter((send) => {
    if (send.key?.by !== 'selector') return send.key !== null;
    // A selector has chosen its queue once, also if the application then sends the object to a new topic of that name.
    if (!ledger.isDeleted(send.topic, send.firstTryMs, storedUntilMs(send))) return true;
    return queuedCopiesOf(send).length > 0 && ledger.judges(STORED, 'topicMadeAnew');
  });
  for (const later of keyed) {
    const before = keyed.filter((each) => precedes(each, later));
    if (before.length === 0 || queuedCopiesOf(later).length === 0) continue;
    const earlier = before.filter((each) => !isDeletedBetween(ledger, each, later));
    if (earlier.length === 0) {
      ledger.judges(STORED, 'topicMadeAnew');
      continue;
    }
    // The number of queues that its key was hashed to may have been lost too.
    const moved = earlier.filter(
      (each) =>
        (each.isLate || later.isLate) &&
        (queueIdsOf(each, later).size > 1 || hasNewOrderHome(ledger, each, later)),
    );
    const kept = earlier.filter((each) => !moved.includes(each));
    const judged = kept.filter((each) => !isMovedByLoss(ledger, each, later));
    const rehomed = judged.length < kept.length ? 'orderHomeLost' : null;
    ledger.judges(STORED, moved.length > 0 ? 'resent' : rehomed);
    for (const each of judged) judgePlaces(ledger, each, later);
  }
  for (const earlier of keyed) {
    const later = keyed.filter((each) => precedes(earlier, each));
    for (const reader of ledger.readers) judgeConsumption(ledger, reader, earlier, later);
  }
}

/** Concerns the sends that both got their OK. */
function judgePipelined(ledger: Ledger, later: Send): void {
  const earlier = later.pipelinedAfter;
  if (earlier === undefined || earlier.okMs === null || later.okMs === null) return;
  const [[first], [second]] = [queuedCopiesOf(earlier), queuedCopiesOf(later)];
  // A message without a copy is the subject of law.ts.
  if (first === undefined || second === undefined) return;
  const isApart = first.brokerGroup !== second.brokerGroup || first.queueId !== second.queueId;
  const isRemade = isDeletedBy(first, second.storedMs);
  // A restore gives the offset of a lost copy again.
  const isLost = first.events.some(
    ({ atMs, kind }) => kind === 'siteLoss' && atMs <= second.storedMs,
  );
  const moved = isApart ? 'passedToOtherQueue' : isLost ? 'lostWithSite' : null;
  const excuse = isRemade ? 'topicMadeAnew' : moved;
  if (!ledger.judges('a connection is stored in order', excuse)) return;
  if (first.queueOffset < second.queueOffset) return;
  const what = `${earlier.name} and ${later.name} are at ${first.queueOffset} and ${second.queueOffset}; found`;
  ledger.violate('outOfOrder', what, later, null, earlier);
}

/** Both have one key and one topic, and the first had its OK before the second was sent. */
function precedes(earlier: Send, later: Send): boolean {
  if (earlier === later || earlier.topic !== later.topic || earlier.key?.name !== later.key?.name)
    return false;
  if (earlier.okMs === null || earlier.okMs > later.firstTryMs) return false;
  // If the log shows each copy deleted before the later message had one, they are in two topics that only share a name.
  const [copies, [first]] = [queuedCopiesOf(earlier), queuedCopiesOf(later)];
  if (copies.length === 0 || first === undefined) return true;
  return !copies.every((copy) => isDeletedBy(copy, first.storedMs));
}

function isDeletedBy({ events }: Copy, untilMs: number): boolean {
  return events.some(({ atMs, kind }) => kind === 'topicDeletion' && atMs <= untilMs);
}

/** Whether a deletion may have put some of their copies into two topics of one name. */
function isDeletedBetween(ledger: Ledger, earlier: Send, later: Send): boolean {
  const lastMs = Math.max(...queuedCopiesOf(later).map(({ storedMs }) => storedMs));
  if (queuedCopiesOf(earlier).some((copy) => isDeletedBy(copy, lastMs))) return true;
  // A broker group that has retired applies no deletion to its copies.
  const groups = new Set(queuedCopiesOf(later).map(({ brokerGroup }) => brokerGroup));
  const isElsewhere = queuedCopiesOf(earlier).every(({ brokerGroup }) => !groups.has(brokerGroup));
  return isElsewhere && ledger.isDeleted(earlier.topic, earlier.okMs ?? lastMs, lastMs);
}

/**
 * Whether their message group had one queue in a broker group that was lost while the topic was spread, and has had one
 * other since. The next order home hashes it to the queues that the topic has by then.
 */
function isMovedByLoss(ledger: Ledger, earlier: Send, later: Send): boolean {
  if (later.key?.by !== 'messageGroup' || queueIdsOf(earlier, later).size < 2) return false;
  const copies = [earlier, later].flatMap(queuedCopiesOf);
  const hasOneQueue = (some: readonly Copy[]) =>
    new Set(some.map(({ queueId }) => queueId)).size === 1;
  return ledger.lostGroups.some(({ lostMs, name }) => {
    if (ledger.fixingOf(later.topic, lostMs, lostMs) !== undefined) return false;
    const there = copies.filter(({ brokerGroup }) => brokerGroup === name);
    const others = copies.filter(({ brokerGroup }) => brokerGroup !== name);
    const areLater = others.every(({ storedMs }) => storedMs >= lostMs);
    return areLater && hasOneQueue(there) && hasOneQueue(others);
  });
}

/** A failover that loses all ordered messages of a spread topic loses its order home. The next one has offsets of its own. */
function hasNewOrderHome(ledger: Ledger, earlier: Send, later: Send): boolean {
  const [[lost], [next]] = [queuedCopiesOf(earlier), queuedCopiesOf(later)];
  if (later.key?.by !== 'messageGroup' || lost === undefined || next === undefined) return false;
  return (
    lost.brokerGroup !== next.brokerGroup &&
    lost.events.some(({ atMs, kind }) => kind === 'siteLoss' && atMs <= next.storedMs) &&
    ledger.fixingOf(later.topic, lost.storedMs, lost.storedMs) === undefined
  );
}

/**
 * Whether a failover has lost the conversion under which a selector's queue had moved between the two. The topic is spread
 * again, so they are resent into the queues of two broker groups.
 */
function isSplitByLoss(ledger: Ledger, earlier: Send, later: Send, cameMs: number): boolean {
  const areApart = (copiesOf: typeof keptCopiesOf) =>
    new Set([earlier, later].flatMap((each) => copiesOf(each)[0]?.brokerGroup ?? [])).size > 1;
  const resentMs = keptCopiesOf(later)[0]?.storedMs ?? Infinity;
  return (
    later.key?.by === 'selector' &&
    later.isLate &&
    resentMs <= cameMs &&
    areApart(queuedCopiesOf) &&
    areApart(keptCopiesOf) &&
    ledger.fixingOf(later.topic, resentMs, resentMs) === undefined
  );
}

function queueIdsOf(...sends: readonly Send[]): ReadonlySet<number> {
  return new Set(
    sends.flatMap(({ places, receipt }) =>
      [...places, receipt].flatMap((each) => each?.queueId ?? []),
    ),
  );
}

function judgePlaces(ledger: Ledger, earlier: Send, later: Send): void {
  const queueIds = [...queueIdsOf(earlier, later)];
  const both = `${earlier.name} and ${later.name}`;
  if (queueIds.length > 1)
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

function judgeConsumption(
  ledger: Ledger,
  reader: Reader,
  earlier: Send,
  all: readonly Send[],
): void {
  const { order } = reader;
  // Nothing is promised to these.
  if (order === null || (order === 'messageGroups' && earlier.key?.by !== 'messageGroup')) return;
  const cameMs = (send: Send) => ledger.accountOf(reader, send).receivedMs[0] ?? Infinity;
  // One that is lost with a site and sent again takes a new place in the order.
  const lostMs = Math.min(
    ...earlier.copies.flatMap(({ events, role }) =>
      events.flatMap(({ atMs, kind }) => (kind === 'siteLoss' && role === 'original' ? atMs : [])),
    ),
  );
  const keptFromMs = keptCopiesOf(earlier)[0]?.storedMs ?? Infinity;
  // A later one may have come from a copy that was lost afterwards.
  const isBehind = (send: Send) => {
    const isLost = ({ atMs, kind }: CopyEvent) => kind === 'siteLoss' && atMs < cameMs(send);
    const copy = queuedCopiesOf(send).find(({ events }) => !events.some(isLost));
    return (copy?.storedMs ?? Infinity) > keptFromMs;
  };
  const came = all.filter((each) => cameMs(each) < Infinity);
  // A message that never came is the subject of law.ts.
  if (came.length === 0 || cameMs(earlier) === Infinity) return;
  const inTopic = came.filter((each) => !isDeletedBetween(ledger, earlier, each));
  const [later] = inTopic
    .filter((each) => cameMs(each) < lostMs || isBehind(each))
    .filter(
      (each) =>
        !isSplitByLoss(ledger, earlier, each, cameMs(each)) || ledger.judges(CONSUMED, 'resent'),
    )
    .sort((a, b) => cameMs(a) - cameMs(b));
  if (later === undefined) {
    ledger.judges(CONSUMED, inTopic.length === 0 ? 'topicMadeAnew' : 'resent');
    return;
  }
  const isOvertaken = finishedMs(ledger, reader, earlier) > cameMs(later);
  const isTaken = (cameMs(later) < lostMs ? queuedCopiesOf : keptCopiesOf)(earlier).some(
    (copy) => takingsOf(ledger, { reader, send: earlier }, copy, cameMs(later)).length > 0,
  );
  // The former owner of a fixed queue may log a start long after the member has made it.
  const isLeft =
    cameMs(earlier) > cameMs(later) &&
    isLeftAtStart(ledger, reader, earlier, { fromMs: 0, untilMs: cameMs(later) });
  const isBack = isOvertaken && isReleasedWhileTaken(ledger, reader, earlier, later);
  const passed = isLeft ? 'start' : isBack ? 'takingUndone' : null;
  const excuse = isOvertaken && isTaken ? 'takenUnfinished' : passed;
  if (!ledger.judges(CONSUMED, excuse) || !isOvertaken) return;
  const what = `${reader.name} got ${later.name} before it was done with ${earlier.name}; found`;
  ledger.violate('outOfOrder', what, later, reader, earlier);
}

/** Whether the later message's broker group released its span while a decision, since undone, had taken the earlier one. */
function isReleasedWhileTaken(ledger: Ledger, reader: Reader, earlier: Send, later: Send): boolean {
  const [cameMs = Infinity] = ledger.accountOf(reader, later).receivedMs;
  const isAt = (copy: Copy, { brokerGroup, queueId }: SpanRelease) =>
    copy.brokerGroup === brokerGroup && copy.queueId === queueId;
  const isUndoneAfter = (copy: Copy, atMs: number) =>
    takingsOf(ledger, { reader, send: earlier }, copy, atMs).some(
      ({ undoneMs }) => undoneMs !== undefined,
    );
  return ledger.spanReleases.some(
    (each) =>
      each.group === reader.group &&
      each.topic === later.topic &&
      each.atMs <= cameMs &&
      queuedCopiesOf(later).some((copy) => isAt(copy, each)) &&
      keptCopiesOf(earlier).some((copy) => !isAt(copy, each) && isUndoneAfter(copy, each.atMs)),
  );
}

/** From when the message no longer holds back the later ones. */
function finishedMs(ledger: Ledger, reader: Reader, send: Send): number {
  const { doneMs, receivedMs } = ledger.accountOf(reader, send);
  if (reader.order === 'offsets') return receivedMs[0]!;
  return Math.min(doneMs, ...lettersOf(send, reader).map(({ storedMs }) => storedMs));
}
