/** Lag tells the truth: it counts at least what certainly waits, and nothing once all is consumed. */
import type { LagReport, Reader, Send } from './facts.ts';
import { knownFromMs } from './law.ts';
import type { Ledger } from './ledger.ts';
import { DELIVERY_MS_MAX } from './order.ts';

export function judgeLag(ledger: Ledger): void {
  for (const reader of ledger.readers) {
    const reports = ledger.lagReports.filter(({ group }) => group === reader.group);
    const empty = reader.isBroadcasting ? reports : reports.slice(-1);
    for (const [topic, lag] of empty.flatMap(({ lags }) => [...lags])) {
      if (lag > 0)
        ledger.violate('lagLeft', `${reader.group} has lag ${lag} in ${topic}`, null, reader);
    }
    if (reader.isBroadcasting || reader.isLite) continue;
    for (const topic of reader.topics)
      reports.some((each) => isTooLow(ledger, reader, topic, each));
  }
}

function isTooLow(ledger: Ledger, reader: Reader, topic: string, report: LagReport): boolean {
  if (knownFromMs(ledger, reader, topic, report.untilMs) >= report.fromMs) return false;
  const waiting = ledger.sends.filter(
    (send) => send.topic === topic && waited(ledger, reader, send, report),
  );
  const lag = report.lags.get(topic) ?? 0;
  if (lag >= waiting.length) return false;
  const what = `${reader.group} had lag ${lag} in ${topic} at ${report.fromMs} ms while ${waiting.map(({ name }) => name)} waited; found`;
  ledger.violate('lagTooLow', what, waiting[0] ?? null, reader);
  return true;
}

/** It was in its queue before the report, and came for the first time after it, with no decision that could bring it back. */
function waited(ledger: Ledger, reader: Reader, send: Send, report: LagReport): boolean {
  if ((send.okMs ?? Infinity) >= report.fromMs) return false;
  // The OK was for this try, and no other one was stored.
  if (send.firstTryMs !== send.lastTryMs || send.mayBeRepetition) return false;
  if (send.dueMs !== null || send.transaction !== null) return false;
  const { receivedMs, replays } = ledger.accountOf(reader, send);
  const [firstMs = 0] = receivedMs;
  if (firstMs <= report.untilMs) return false;
  // It may go while it is on its way.
  const sinceMs = Math.min(report.fromMs, firstMs - DELIVERY_MS_MAX);
  const isMoved = ledger.decisions.some((each) => {
    if (each.untilMs < sinceMs || each.fromMs > firstMs) return false;
    if ('group' in each) return each.group === reader.group;
    return each.kind !== 'sizeLimit' && firstMs - report.fromMs < DELIVERY_MS_MAX;
  });
  return !isMoved && replays.every(({ fromMs }) => fromMs > firstMs);
}
