/**
 * The records of a send in the logs, and what became of each. They are evidence only: a decision excuses a message if it may
 * take the message and has taken this copy. Nothing that a log says is an excuse by itself.
 */
import {
  type Advance,
  ANSWER_MS_MAX,
  type Copy,
  type CopyEvent,
  type Decision,
  type Delivery,
  type Place,
  type Reader,
  type Send,
} from './facts.ts';

const REMOVALS: readonly CopyEvent['kind'][] = [
  'purge',
  'expiry',
  'sizeLimit',
  'topicDeletion',
  'recall',
  'siteLoss',
];

/** Those in a queue of the send's own topic. */
export function queuedCopiesOf({ copies }: Send): readonly Copy[] {
  return copies.filter(({ isHeld, role }) => role === 'original' && !isHeld);
}

/** The retries that take an offset in the send's own topic. */
export function addressedCopiesOf({ copies }: Send): readonly Copy[] {
  return copies.filter(({ isAddressed, isHeld }) => isAddressed && !isHeld);
}

/** The queued copies without those that were lost with a site by then. */
export function keptCopiesOf(send: Send, untilMs = Infinity): readonly Copy[] {
  const isLoss = ({ atMs, kind }: CopyEvent) => kind === 'siteLoss' && atMs <= untilMs;
  return queuedCopiesOf(send).filter(({ events }) => !events.some(isLoss));
}

export function lettersOf({ copies }: Send, reader: Reader): readonly Copy[] {
  return copies.filter(({ group, role }) => role === 'letter' && group === reader.group);
}

export function isAt(a: Place | null, b: Place | null): boolean {
  return (
    a !== null &&
    a.brokerGroup === b?.brokerGroup &&
    a.queueId === b.queueId &&
    a.queueOffset === b.queueOffset
  );
}

/** Where the copy is that a consumer has seen at this place. */
export function placeOfSeen(send: Send, seen: Place): Place {
  const copies = queuedCopiesOf(send);
  if (copies.some((copy) => isAt(copy, seen))) return seen;
  const passed = copies.find(
    (copy) => copy.passedBy !== undefined && isAt({ ...copy, brokerGroup: copy.passedBy }, seen),
  );
  return passed === undefined ? seen : { ...seen, brokerGroup: passed.brokerGroup };
}

/** Whether it has happened by then, and no failover or restore has undone it by then. */
export function isInForce({ atMs, undoneMs }: CopyEvent, untilMs: number): boolean {
  return atMs <= untilMs && (undoneMs === undefined || untilMs < undoneMs);
}

export function hasEvent({ events }: Copy, kind: CopyEvent['kind']): boolean {
  return events.some((each) => each.kind === kind && isInForce(each, Infinity));
}

/** A failover or a restore has lost the entry of its recall, and holds the message again. */
export function isRecallUndone({ copies }: Send): boolean {
  return copies.some(({ events }) =>
    events.some(({ kind, undoneMs }) => kind === 'recall' && undoneMs !== undefined),
  );
}

/**
 * The broker group has passed the held try on, and got it back after that time. The other one has survived and takes it
 * no second time, so the earlier hold no longer stands for the message.
 * @param isUnseen the record in question was not committed, so the witness lacks it
 */
export function hasReturnedSince(
  { copies }: Send,
  { bornMs, brokerGroup }: Pick<Copy, 'bornMs' | 'brokerGroup'>,
  fromMs: number,
  isUnseen = false,
): boolean {
  const own = copies.filter((copy) => copy.role === 'original' && copy.bornMs === bornMs);
  const awayAt = own.findIndex(
    // `site reconcile` holds it anew if the other one had lost it.
    (copy) =>
      copy.isHeld &&
      (copy.passedBy === brokerGroup || (copy.isOutbound && copy.brokerGroup !== brokerGroup)) &&
      !hasEvent(copy, 'siteLoss'),
  );
  const isBack = (copy: Copy) => copy.brokerGroup === brokerGroup && copy.storedMs >= fromMs;
  return awayAt >= 0 && (isUnseen || own.slice(awayAt + 1).some(isBack));
}

/** Also those that were undone. */
export function removalsOf({ events }: Copy): readonly CopyEvent[] {
  return events.filter(({ kind }) => REMOVALS.includes(kind));
}

export function removalOf(copy: Copy, untilMs = Infinity): CopyEvent | undefined {
  return removalsOf(copy).find((each) => isInForce(each, untilMs));
}

export function wasRemovedSince(copy: Copy, fromMs: number): boolean {
  return removalsOf(copy).some(({ undoneMs = Infinity }) => undoneMs >= fromMs);
}

/** What has moved the reader's group past the copy, or back before it. */
export function movesOf({ events }: Copy, { group }: Reader): readonly CopyEvent[] {
  return events.filter((each) => each.group === group);
}

/**
 * The removals, and the moves of the reader's group past the copy, that keep the copy from the reader at that time. One that
 * was undone counts only if a member was moved over the copy while it was in force, since members keep their positions; or
 * if a reset has then answered with a later offset, to which the surviving broker groups still move them.
 */
export function takingsOf(
  {
    advances,
    decisions,
  }: { readonly advances: readonly Advance[]; readonly decisions: readonly Decision[] },
  { reader, send }: { readonly reader: Reader; readonly send: Send },
  copy: Copy,
  untilMs = Infinity,
): readonly CopyEvent[] {
  const topic = copy.role === 'retry' && !copy.isAddressed ? `%RETRY%${copy.group}` : send.topic;
  // Routes name the home of a fixed queue, so an advance does not tell which broker group it is about.
  const isOver = (each: Advance) =>
    each.reader === reader &&
    each.topic === topic &&
    each.queueId === copy.queueId &&
    each.fromOffset <= copy.queueOffset &&
    copy.queueOffset < each.toOffset;
  // For a converted topic, the answer names only the broker group of the last span. The log shows the other spans.
  const isSkippedSince = ({ fromMs }: Decision) =>
    movesOf(copy, reader).some(({ atMs, kind }) => kind === 'skip' && atMs >= fromMs);
  const isResetOver = (each: Decision) =>
    each.kind === 'reset' &&
    each.group === reader.group &&
    each.topic === topic &&
    each.to.some(
      ({ brokerGroup = copy.brokerGroup, queueId, queueOffset }) =>
        (brokerGroup === copy.brokerGroup || isSkippedSince(each)) &&
        queueId === copy.queueId &&
        copy.queueOffset < queueOffset,
    );
  const passes = () => [...advances.filter(isOver), ...decisions.filter(isResetOver)];
  const isPassed = ({ atMs, undoneMs = Infinity }: CopyEvent) =>
    atMs <= untilMs &&
    !copy.isHeld &&
    copy.role !== 'letter' &&
    passes().some((each) => atMs <= each.untilMs && each.fromMs <= undoneMs);
  const moves = movesOf(copy, reader).filter(({ kind }) => kind !== 'rewind');
  return [...removalsOf(copy), ...moves].filter(
    (each) => isInForce(each, untilMs) || isPassed(each),
  );
}

/** The leader has not chosen the message for this delivery before. */
export function chosenFromMs({ askedMs, place, reader, receivedMs, send }: Delivery): number {
  const fromMs = Math.max(askedMs, receivedMs - ANSWER_MS_MAX);
  const times = queuedCopiesOf(send)
    .flatMap((copy) => (isAt(copy, place) ? copy.handOuts : []))
    .flatMap(({ atMs, group }) => (group === reader.group && atMs <= receivedMs ? atMs : []));
  // A push consumer that asks again under the same id gets what was chosen for its earlier request.
  return times.find((atMs) => atMs >= fromMs) ?? times.at(-1) ?? fromMs;
}
