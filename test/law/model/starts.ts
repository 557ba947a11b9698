/** What a reader may pass when it starts. */

import { keptCopiesOf, movesOf } from './copies.ts';
import {
  type Copy,
  type CopyEvent,
  endsReading,
  type Interval,
  type Reader,
  type Send,
  SKEW_MS_MAX,
  type Start,
} from './facts.ts';
import { knownFromMs } from './known.ts';
import type { Ledger } from './ledger.ts';
import type { Debt } from './takers.ts';

/** Whether a start was allowed to pass the message, and had done so by the end of that time. */
export function isLeftAtStart(ledger: Ledger, reader: Reader, send: Send, owed: Interval): boolean {
  const isPassed = (copy: Copy) => isPassedAtStart(ledger, { reader, send }, copy, owed.untilMs);
  return (
    isBeforeStart(ledger, reader, send, owed) && keptCopiesOf(send, owed.untilMs).some(isPassed)
  );
}

/**
 * A start setting may pass only what was stored before the broker knew the reader, or knew it anew. So may the offset file of a
 * broadcasting member whose group was deleted.
 */
export function isBeforeStart(ledger: Ledger, reader: Reader, send: Send, owed: Interval): boolean {
  const { fromMs, untilMs } = owed;
  const copies = keptCopiesOf(send, untilMs);
  const hasSetting = reader.start !== undefined;
  if (!(hasSetting || reader.isBroadcasting) || copies.length === 0) return false;
  const deletionsMs = ledger.decisions.flatMap((each) =>
    endsReading(each, reader.group, send.topic) && each.fromMs <= untilMs ? each.untilMs : [],
  );
  const startsMs = [...(hasSetting ? [0] : []), ...deletionsMs].map((atMs) =>
    knownFromMs(ledger, reader, send.topic, atMs),
  );
  const storedMs = Math.max(fromMs, Math.min(...copies.map((copy) => copy.storedMs)));
  return startsMs.some((startMs) => storedMs <= startMs + SKEW_MS_MAX);
}

/** A member began beyond the copy, and the copy's log did not have the subscription when it stored it. */
function isPassedAtStart(
  { decisions, starts, subscriptions }: Ledger,
  { reader, send }: Debt,
  copy: Copy,
  byMs: number,
): boolean {
  // The offsets of a reset are told to other broker groups as a subscription, even before the first heartbeat.
  const isResetBy = (atMs: number) =>
    decisions.some(
      (each) =>
        each.kind === 'reset' &&
        each.group === reader.group &&
        each.topic === send.topic &&
        each.fromMs <= atMs,
    );
  const isSubscribed = subscriptions.some(
    ({ brokerGroup, firstMemberMs = Infinity, fromMs, group, topic, untilMs }) =>
      brokerGroup === copy.brokerGroup &&
      group === reader.group &&
      topic === send.topic &&
      (isResetBy(fromMs) ? firstMemberMs : fromMs) + SKEW_MS_MAX < copy.storedMs &&
      untilMs === Infinity,
  );
  // The log has the subscription of a broadcasting group, and not that of each member.
  if (isSubscribed && !reader.isBroadcasting) return false;
  // Routes name the home of a fixed queue, so a start does not tell which broker group it is about.
  const isBeyond = (start: Start) =>
    start.atMs <= byMs &&
    start.reader === reader &&
    start.topic === send.topic &&
    start.queueId === copy.queueId &&
    start.queueOffset > copy.queueOffset;
  const isLogged = ({ atMs, kind }: CopyEvent) => kind === 'start' && atMs <= byMs;
  return starts.some(isBeyond) || movesOf(copy, reader).some(isLogged);
}
