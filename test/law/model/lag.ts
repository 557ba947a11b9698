/** Lag tells the truth: it counts at least what certainly waits, and nothing once all is consumed. */

import { keptCopiesOf, lettersOf, takingsOf } from './copies.ts';
import type { Copy, LagReport, Reader, Send } from './facts.ts';
import { endsReading } from './facts.ts';
import { firstPollOf, heardFromMs, knownFromMs } from './known.ts';
import type { Ledger } from './ledger.ts';
import { isBeforeStart } from './starts.ts';
import { lagReportsOf } from './undone.ts';

export function judgeLag(ledger: Ledger): void {
  for (const reader of ledger.readers) {
    const reports = lagReportsOf(ledger, reader.group);
    for (const report of reader.isBroadcasting ? reports : reports.slice(-1))
      for (const topic of report.lags.keys())
        judgeEmpty(ledger, reader, topic, report, report === reports.at(-1));
    // A broadcasting group shows no lag.
    if (reader.isBroadcasting) continue;
    for (const topic of reader.topics) judgeWaiting(ledger, reader, topic, reports);
  }
}

function judgeEmpty(
  ledger: Ledger,
  reader: Reader,
  topic: string,
  report: LagReport,
  isLast: boolean,
) {
  const { fromMs, lags, untilMs } = report;
  const lag = lags.get(topic) ?? 0;
  // A group that was deleted without its offsets may be taken for a clustering one until it has pulled again.
  const isForgotten =
    ledger.decisions.some(
      (each) => endsReading(each, reader.group, topic) && each.fromMs <= untilMs,
    ) &&
    (knownFromMs(ledger, reader, topic, untilMs) >= fromMs ||
      keepsOffsets(ledger, reader, topic, report));
  const excuse = lag > 0 && isForgotten && !isLast ? 'pollUntold' : null;
  if (ledger.judges('lag is 0 in the end, and for a broadcaster', excuse) && lag > 0)
    ledger.violate(
      'lagLeft',
      `${reader.group} has lag ${lag} in ${topic} at ${fromMs} ms; found`,
      null,
      reader,
    );
}

/** A broker group that has kept offsets of a broadcasting group believes only a pull of its own. */
function keepsOffsets(ledger: Ledger, reader: Reader, topic: string, report: LagReport): boolean {
  const standing = ledger.subscriptions.filter(
    (each) =>
      each.group === reader.group &&
      each.topic === topic &&
      each.fromMs <= report.fromMs &&
      each.untilMs > report.fromMs,
  );
  const latest = new Map(standing.map((each) => [each.brokerGroup, each.isBroadcasting === true]));
  return reader.isBroadcasting && new Set(latest.values()).size > 1;
}

function judgeWaiting(ledger: Ledger, reader: Reader, topic: string, all: readonly LagReport[]) {
  const sends = ledger.sends.filter(
    (send) => send.topic === topic && send.isLite === reader.isLite && reader.accepts(send),
  );
  // Lite topics are stored beside the topic that clients name.
  const stored = reader.isLite ? `%LITE%${topic}` : topic;
  for (const report of all) {
    const { fromMs, lags, untilMs } = report;
    // A group has no lag in a topic that it has not polled.
    const isPolled = (firstPollOf(ledger, reader, topic, untilMs)?.untilMs ?? Infinity) < fromMs;
    const isTold = (copy: Copy) =>
      ledger.subscriptions.some(
        (each) =>
          [each.brokerGroup, each.group, each.topic].join() ===
            [copy.brokerGroup, reader.group, stored].join() &&
          each.fromMs < fromMs &&
          each.untilMs > untilMs,
      );
    const lag = lags.get(stored) ?? 0;
    const queued = sends
      .map((send) => ({ send, copies: waitingCopiesOf(ledger, reader, send, report) }))
      .filter(({ copies }) => copies.length > 0);
    const waiting = queued.flatMap(({ copies, send }) => {
      const isHeard = (copy: Copy) => heardFromMs(ledger, { reader, send }, copy, untilMs) < fromMs;
      const untold =
        isPolled && (copies.some(isHeard) || copies.some(isTold)) ? null : 'pollUntold';
      const isPassed =
        untold === null &&
        lag < queued.length &&
        isBeforeStart(ledger, reader, send, { fromMs: 0, untilMs });
      return ledger.judges('lag counts what waits', isPassed ? 'start' : untold) ? send : [];
    });
    if (lag >= waiting.length) continue;
    const what = `${reader.group} had lag ${lag} in ${topic} at ${fromMs} ms while ${waiting.map(({ name }) => name)} waited; found`;
    ledger.violate('lagTooLow', what, waiting[0]!, reader);
    return;
  }
}

/** They were in their queues for all the time of the report, and had neither come nor died nor been skipped. */
function waitingCopiesOf(ledger: Ledger, reader: Reader, send: Send, report: LagReport) {
  const { fromMs, untilMs } = report;
  const [firstMs = Infinity] = ledger.accountOf(reader, send).receivedMs;
  if (firstMs <= untilMs || lettersOf(send, reader).some(({ storedMs }) => storedMs <= untilMs))
    return [];
  return keptCopiesOf(send).filter(
    (copy) =>
      copy.storedMs < fromMs &&
      takingsOf(ledger, { reader, send }, copy, untilMs).length === 0 &&
      ledger.leavingOf(send, copy, untilMs) === undefined,
  );
}
