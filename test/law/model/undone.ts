/**
 * What a failover or a restore may have taken back of that which clients heard. The checks ask when they judge, because an
 * answer from the lost log may arrive after the loss. What it took back of a copy is in the copy's own events.
 */
import type { Interval, LagReport } from './facts.ts';
import type { Ledger } from './ledger.ts';

export const OUTLIVES = 'a decision, poll or report outlives a failover';

/** Whether the lost part of a log may have answered this request. */
export function mayBeUndone({ siteLosses }: Ledger, { fromMs, untilMs }: Interval): boolean {
  return siteLosses.some((loss) => loss.fromMs <= untilMs && fromMs <= loss.untilMs);
}

export function lagReportsOf(ledger: Ledger, group: string): readonly LagReport[] {
  return ledger.lagReports.filter((each) => each.group === group && !mayBeUndone(ledger, each));
}

export function countUndone(ledger: Ledger): void {
  const { lagReports, polls, readers, sends, siteLosses } = ledger;
  if (siteLosses.length === 0) return;
  const replays = readers
    .flatMap((reader) => sends.flatMap((send) => ledger.accountOf(reader, send).replays))
    .filter(({ isDone }) => isDone);
  for (const each of [...polls, ...lagReports, ...replays])
    ledger.judges(OUTLIVES, mayBeUndone(ledger, each) ? 'decisionLost' : null);
}
