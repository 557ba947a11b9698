/**
 * A skipped message often comes after all, through another member or a later step. So a small world looks for the first
 * sign of a skip, and then lets the worst happen. This only chooses a schedule; the law alone judges.
 */
import { QueueOffset } from '../../../src/base/units.ts';
import type { Stage } from '../features/feature.ts';
import { keptCopiesOf } from '../model/copies.ts';
import type { Copy, Reader, Send } from '../model/facts.ts';
import type { Ledger } from '../model/ledger.ts';
import type { BrokerGroup } from '../world/broker-group.ts';

const RESTART_MS = 100;

/** The members die when a log has just moved their consumer group past a message that nobody has finished. */
export function killAtTheWorstMoment(stage: Stage): void {
  const group = stage.groups[0]!;
  const met = new Set<Copy>();
  // Its members start from their own files, whatever a log says.
  if (group.reader.isBroadcasting) return;
  stage.cluster.onCommit.add((brokers) => {
    const passed = stage.ledger.sends.flatMap((send) =>
      keptCopiesOf(send).filter((copy) => !met.has(copy) && isPassed(stage, brokers, send, copy)),
    );
    const running = group.seats.filter(({ program }) => program !== null);
    for (const copy of passed) met.add(copy);
    if (passed.length === 0 || running.length === 0) return;
    stage.saw('death at the worst moment');
    for (const seat of running) group.stop(seat);
    stage.timeline.setTimer(RESTART_MS, () => {
      if (!group.isClosed) for (const seat of running) group.start(seat);
    });
  });
}

function isPassed({ groups, ledger }: Stage, { options }: BrokerGroup, send: Send, copy: Copy) {
  const [{ reader }, { state }] = [groups[0]!, options.log];
  const owedMs = copy.brokerGroup === options.name ? owedFromMs(reader, send, copy) : null;
  if (owedMs === null || state.topic(send.topic) === null) return false;
  const isFinished =
    ledger.accountOf(reader, send).consumedMs.some((atMs) => atMs >= owedMs) ||
    send.copies.some(({ role, storedMs }) => role !== 'original' && storedMs >= owedMs);
  const local = state.shownQueue(send.topic, copy.queueId).local(QueueOffset(copy.queueOffset));
  return (
    !isFinished && state.progress(reader.group, send.topic, copy.queueId).consumerOffset > local
  );
}

/** Whether a pulling member has had a message of a queue, and never an earlier one that it is owed. */
export function hasGap(ledger: Ledger): boolean {
  return ledger.readers.some((reader) => {
    const places = (send: Send) =>
      ledger
        .accountOf(reader, send)
        .deliveries.flatMap(({ place, receivedMs }) =>
          place === null ? [] : { ...place, receivedMs },
        );
    const received = ledger.sends.flatMap(places);
    const isOvertaken = (copy: Copy) =>
      received.some(
        ({ brokerGroup, queueId, queueOffset, receivedMs }) =>
          brokerGroup === copy.brokerGroup &&
          queueId === copy.queueId &&
          queueOffset > copy.queueOffset &&
          receivedMs > copy.storedMs,
      );
    const isMissed = (send: Send) =>
      places(send).length === 0 &&
      keptCopiesOf(send).some(
        (copy) => owedFromMs(reader, send, copy) !== null && isOvertaken(copy),
      );
    return reader.order === 'offsets' && ledger.sends.some(isMissed);
  });
}

/** @returns null: a filter, a start setting or a decision may have taken the copy */
function owedFromMs(reader: Reader, send: Send, { events }: Copy): number | null {
  const last = events.findLast(({ kind }) => kind !== 'start' || reader.start !== undefined);
  const isOwed = !send.isLite && reader.accepts(send) && (last?.kind ?? 'rewind') === 'rewind';
  return isOwed ? (last?.atMs ?? 0) : null;
}
