/**
 * The account of a topic lies within what applications did and heard. The bounds meet where no answer was lost, no message
 * was stored twice, and no decision has touched a message.
 */

import {
  addressedCopiesOf,
  chosenFromMs,
  hasEvent,
  isAt,
  lettersOf,
  movesOf,
  queuedCopiesOf,
  removalOf,
  takingsOf,
} from './copies.ts';
import type { Excuse } from './excuses.ts';
import type { Copy, CopyEvent, Interval, Place, Reader, Send } from './facts.ts';
import { endsReading } from './facts.ts';
import { firstPollOf } from './known.ts';
import type { Ledger } from './ledger.ts';

type Counts<Name extends string> = Readonly<Record<Name, number>>;
type OfTopic = Counts<'stored' | 'rolledBack' | 'recalled' | 'purged' | 'expired'>;
type OfGroup = Counts<
  | 'acknowledged'
  | 'byOffset'
  | 'dead'
  | 'filteredOut'
  | 'skipped'
  | 'atStart'
  | 'purged'
  | 'expired'
  | 'replayed'
  | 'rewound'
>;
type Bounds = readonly [name: string, count: number, min: number, max: number];

/** The lower bounds come from the sends that are certainly in the counts, and the upper ones from all that may be. */
interface Sends {
  readonly sure: readonly Send[];
  readonly all: readonly Send[];
}

export function judgeAccount(
  ledger: Ledger,
  topic: string,
  counts: OfTopic,
  countsOf: (group: string) => OfGroup,
): void {
  const judge = (whose: string, reader: Reader | null, bounds: readonly Bounds[]): void => {
    for (const [name, count, min, max] of bounds) {
      if (count >= min && count <= max) continue;
      const what = `${whose} has ${name} ${count}, not ${min} to ${max}`;
      ledger.violate('miscounted', what, null, reader);
    }
  };
  // The counts of a topic begin again when it is deleted.
  const all = ledger.sends.filter(
    (send) =>
      send.topic === topic &&
      [...originalsOf(send), ...addressedCopiesOf(send)].some((copy) => !isOfFormerTopic(copy)),
  );
  const sure = all.filter((send) => ledger.judges('the account of a topic', doubtAbout(send)));
  judge(topic, null, boundsOfTopic({ sure, all }, counts));
  const plain = (sends: readonly Send[]) => sends.filter(({ isLite }) => !isLite);
  for (const reader of ledger.readers) {
    if (!reader.topics.includes(topic) || reader.isBroadcasting || reader.isLite) continue;
    const [sends, own] = [{ sure: plain(sure), all: plain(all) }, countsOf(reader.group)];
    judge(`${reader.group} in ${topic}`, reader, [
      ...boundsOfLosses(ledger, reader, sends.all, own),
      ...(reader.acknowledgesEach ? boundsOfConsumption(ledger, reader, sends, own) : []),
    ]);
  }
}

function doubtAbout(send: Send): Excuse | null {
  return originalsOf(send).some(isOfFormerTopic) ? 'topicDeletion' : null;
}

function boundsOfTopic({ all, sure }: Sends, counts: OfTopic): readonly Bounds[] {
  // One try may rightly be stored twice, which duplicates.ts judges.
  const tries = (sends: readonly Send[]) =>
    total(sends, (send) =>
      Math.max(
        countedCopiesOf(send).length,
        send.asked.length +
          addressedCopiesOf(send).length +
          originalsOf(send).filter((copy) => copy.isLostWithGroup).length,
      ),
    );
  const isKept = (send: Send) => originalsOf(send).some((copy) => !hasEvent(copy, 'siteLoss'));
  const isRolledBack = (send: Send) =>
    send.transaction?.outcome === 'rollback' && send.okMs !== null && isKept(send);
  return [
    ['stored', counts.stored, total(sure, ({ places }) => Math.min(1, places.length)), tries(all)],
    [
      'recalled',
      counts.recalled,
      sure.filter((send) => send.recall === 'done' && isKept(send)).length,
      all.filter(({ recall }) => recall !== null).length,
    ],
    [
      'rolledBack',
      counts.rolledBack,
      sure.filter(isRolledBack).length,
      tries(all.filter(({ transaction }) => transaction !== null)),
    ],
    ...boundsOfRemovals(all, counts),
  ];
}

/** removals.ts asks for a decision behind each of these events. */
function boundsOfRemovals(all: readonly Send[], counts: Counts<'purged' | 'expired'>): Bounds[] {
  const countOf = (...kinds: readonly CopyEvent['kind'][]) =>
    all.flatMap(countedCopiesOf).filter((copy) => kinds.some((kind) => hasEvent(copy, kind)))
      .length;
  return [
    ['purged', counts.purged, 0, countOf('purge')],
    ['expired', counts.expired, 0, countOf('expiry', 'sizeLimit')],
  ];
}

function boundsOfLosses(
  ledger: Ledger,
  reader: Reader,
  all: readonly Send[],
  counts: OfGroup,
): readonly Bounds[] {
  const isReset = ({ atMs, kind }: CopyEvent) =>
    kind === 'skip' &&
    ledger.decisions.some(
      (each) => each.kind === 'reset' && each.group === reader.group && each.fromMs <= atMs,
    );
  const skips = all
    .flatMap(countedCopiesOf)
    .flatMap((copy) => movesOf(copy, reader).filter(isReset));
  return [
    ['skipped', counts.skipped - counts.atStart, 0, skips.length],
    ...boundsOfRemovals(all, counts),
  ];
}

function boundsOfConsumption(
  ledger: Ledger,
  reader: Reader,
  { all, sure }: Sends,
  counts: OfGroup,
): readonly Bounds[] {
  const accounts = all.map((send) => ledger.accountOf(reader, send));
  const settled = { acknowledged: 0, dead: 0 };
  for (const send of sure) {
    const ends = endsOf(ledger, reader, send);
    const excuses = ends.map((end) => excuseOf(ledger, reader, send.topic, end));
    const end = ends[excuses.lastIndexOf(null)];
    if (ends.length > 0) ledger.judges('the account of a consumer group', end ? null : excuses[0]!);
    if (end !== undefined) settled[end.kind]++;
  }
  const rejected = (sends: readonly Send[]) =>
    sends.flatMap((send) =>
      countedCopiesOf(send)
        .filter(({ group }) => (group === null ? !reader.accepts(send) : group !== reader.group))
        .map((copy) => ({ send, copy })),
    );
  const passed = rejected(sure).filter(({ copy, send }) => {
    const isTaken =
      takingsOf(ledger, { reader, send }, copy).length > 0 ||
      ledger.leavingOf(send, copy) !== undefined;
    const unknown = isUnknownToNewTopic(ledger, reader, send) ? 'topicDeletion' : null;
    const forgotten = isForgotten(ledger, reader, send.topic, copy.storedMs)
      ? 'groupDeletion'
      : unknown;
    return ledger.judges('the account of a filter', isTaken ? 'takenUnfinished' : forgotten);
  });
  // A broker group that rejoins stores again what a conversion has left unfinished, and moves the offset past it.
  const rejoinedCount = total(
    all,
    (send) =>
      countedCopiesOf(send).filter(
        (copy) =>
          ledger.leavingOf(send, copy) !== undefined &&
          lossesOf(ledger, [copy]).length > 0 &&
          movesOf(copy, reader).some(({ kind }) => kind === 'skip'),
      ).length,
  );
  // The broker replays a letter that is removed while it holds.
  const lostHoldCount = all
    .flatMap((send) => lettersOf(send, reader))
    .filter((letter) => letter.mustHold && removalOf(letter) !== undefined).length;
  const rewindsOf = (copy: Copy) =>
    movesOf(copy, reader).filter(({ kind }) => kind === 'rewind').length;
  return [
    [
      'acknowledged',
      counts.acknowledged,
      settled.acknowledged,
      total(accounts, ({ consumedMs }) => consumedMs.length) + rejoinedCount,
    ],
    ['byOffset', counts.byOffset, 0, rejoinedCount],
    ['dead', counts.dead, settled.dead, total(all, (send) => lettersOf(send, reader).length)],
    [
      'filteredOut',
      counts.filteredOut,
      passed.length,
      total(rejected(all), ({ copy }) => 1 + rewindsOf(copy)),
    ],
    [
      'replayed',
      counts.replayed,
      0,
      total(accounts, ({ replays }) => replays.length) + lostHoldCount,
    ],
    ['rewound', counts.rewound, 0, total(all.flatMap(countedCopiesOf), rewindsOf)],
  ];
}

/** The subscription went with the deleted topic, and the run has ended before the reader, after a fault, has polled the new one. */
function isUnknownToNewTopic(ledger: Ledger, reader: Reader, { firstTryMs, topic }: Send): boolean {
  const hasPolled = firstPollOf(ledger, reader, topic, ledger.nowMs()) !== undefined;
  return !hasPolled && ledger.faults.length > 0 && ledger.isDeleted(topic, 0, firstTryMs);
}

/** From when the leader chose a copy for a consumer until it was acknowledged or died. */
interface End extends Interval {
  readonly kind: 'acknowledged' | 'dead';
  readonly copies: readonly Copy[];
}

function endsOf(ledger: Ledger, reader: Reader, send: Send): readonly End[] {
  const copiesAt = (place: Place | null) =>
    queuedCopiesOf(send).filter((copy) => isAt(copy, place));
  const letters = lettersOf(send, reader);
  const acknowledged = ledger.accountOf(reader, send).deliveries.flatMap((each): End[] => {
    const { acknowledgedMs: untilMs, place } = each;
    if (untilMs === null) return [];
    const fromMs = chosenFromMs(each);
    // The acknowledgement of a delivery that has died gets an OK, and changes nothing.
    const hasDied = letters.some(
      ({ source, storedMs }) => isAt(source, place) && storedMs > fromMs && storedMs <= untilMs,
    );
    return hasDied ? [] : [{ kind: 'acknowledged', copies: copiesAt(place), fromMs, untilMs }];
  });
  const dead = letters.map(({ mustHold, source, storedMs }): End => {
    const copies = copiesAt(source);
    const chosen = copies
      .flatMap(({ handOuts }) => handOuts)
      .findLast(({ atMs, group }) => group === reader.group && atMs < storedMs);
    // A letter that holds counts only when its hold ends.
    const untilMs = mustHold ? ledger.nowMs() : storedMs;
    return { kind: 'dead', copies, fromMs: chosen?.atMs ?? 0, untilMs };
  });
  // An end without copies is that of a retry. The account counts it under the retry topic, not under this one.
  return [...acknowledged, ...dead].filter(({ copies }) => copies.length > 0);
}

function lossesOf({ siteLosses }: Ledger, copies: readonly Copy[]): readonly Interval[] {
  return siteLosses.filter(({ brokerGroups }) =>
    copies.some(({ brokerGroup }) => brokerGroups.includes(brokerGroup)),
  );
}

/** An acknowledgement also gets an OK, and a letter is also written, if a decision has just ended the delivery. */
function excuseOf(
  ledger: Ledger,
  reader: Reader,
  topic: string,
  { copies, fromMs, untilMs }: End,
): Excuse | null {
  if (isForgotten(ledger, reader, topic, fromMs)) return 'groupDeletion';
  if (lossesOf(ledger, copies).some((loss) => loss.fromMs <= untilMs && fromMs <= loss.untilMs))
    return 'endUndone';
  const isEnded = copies.some(
    (copy) =>
      removalOf(copy, untilMs) !== undefined ||
      movesOf(copy, reader).some(({ atMs }) => atMs >= fromMs && atMs <= untilMs),
  );
  return isEnded ? 'takenUnfinished' : null;
}

/** The counts of a consumer group begin again when it is deleted or unsubscribed. */
function isForgotten(
  { decisions }: Ledger,
  { group }: Reader,
  topic: string,
  atMs: number,
): boolean {
  return decisions.some((each) => endsReading(each, group, topic) && each.untilMs >= atMs);
}

/** A failover takes a copy out of the counts. A lost broker group keeps its own, and the heir counts the message again. */
function countedCopiesOf(send: Send): readonly Copy[] {
  return [...queuedCopiesOf(send), ...addressedCopiesOf(send)].filter(
    (copy) => copy.isLostWithGroup || !hasEvent(copy, 'siteLoss'),
  );
}

function originalsOf({ copies }: Send): readonly Copy[] {
  return copies.filter(({ role }) => role === 'original');
}

function isOfFormerTopic(copy: Copy): boolean {
  return hasEvent(copy, 'topicDeletion');
}

function total<Item>(items: readonly Item[], countOf: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + countOf(item), 0);
}
