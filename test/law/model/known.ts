/** From when the broker knows that a reader reads a topic. */

import type { Copy, Reader, Send } from './facts.ts';
import { endsReading } from './facts.ts';
import type { Ledger } from './ledger.ts';
import { mayBeUndone } from './undone.ts';

/** A call that fails, a pause, and the next call. */
const TELLING_MS = 4_000;

/** From when the broker knows for certain that the reader reads the topic, as both are at the given time. */
export function knownFromMs(ledger: Ledger, reader: Reader, topic: string, atMs: number): number {
  const first = firstPollOf(ledger, reader, topic, atMs);
  return first === undefined ? Infinity : toldFromMs(ledger, first.untilMs);
}

/** The same for the broker group that has the copy. One that gets the topic later than the others has to be told anew. */
export function heardFromMs(
  ledger: Ledger,
  { reader, send }: { readonly reader: Reader; readonly send: Send },
  copy: Copy,
  atMs: number,
): number {
  const knownMs = knownFromMs(ledger, reader, send.topic, atMs);
  const { topicMadeMs } = copy;
  return topicMadeMs === undefined ? knownMs : Math.max(knownMs, toldFromMs(ledger, topicMadeMs));
}

export function firstPollOf(ledger: Ledger, reader: Reader, topic: string, atMs: number) {
  const deletions = ledger.decisions.filter(
    (each) =>
      each.fromMs <= atMs &&
      ((each.kind === 'topicDeletion' && each.topic === topic) ||
        endsReading(each, reader.group, topic)),
  );
  const madeMs = Math.max(-1, ...deletions.map(({ untilMs }) => untilMs));
  return ledger.polls.find(
    (poll) =>
      poll.reader === reader &&
      poll.topic === topic &&
      poll.fromMs > madeMs &&
      !mayBeUndone(ledger, poll),
  );
}

/** The broker group that was polled tells the others, which takes a while without a fault. */
function toldFromMs(
  { faults, hasSeveral, siteLosses, staleCopies }: Ledger,
  polledMs: number,
): number {
  if (!hasSeveral) return polledMs;
  const obstacles = [...faults.filter(({ host }) => host === null), ...staleCopies, ...siteLosses];
  return obstacles
    .sort((a, b) => a.fromMs - b.fromMs)
    .reduce(
      (atMs, { fromMs, untilMs }) => (fromMs <= atMs ? Math.max(atMs, untilMs + TELLING_MS) : atMs),
      polledMs + TELLING_MS,
    );
}
