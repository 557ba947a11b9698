/** What the text, the JSON and the CSV of an account have in common. */

import { DAY_MS } from '../base/durations.ts';
import { dayText } from '../base/parse-day.ts';
import type { GroupCounts, TopicCounts } from '../protocol/requests/account.ts';

/** The counts that describe the current state. All others are totals. */
const BALANCES = ['waiting', 'inFlight', 'retained', 'delayed', 'undecided'];

/** Without a day, the period covers all the time since counting began, and its opening balance is 0. */
export interface Period<Counts> {
  readonly openingBalance: number;
  readonly closingBalance: number;
  /** How much each total rose in the period. Balances are those at the end of the period. */
  readonly figures: Counts;
}

interface Counted<Counts> {
  readonly counts: Counts;
  readonly opening: Counts | null;
}

export function groupPeriodOf(account: Counted<GroupCounts>): Period<GroupCounts> {
  return periodOf(account, ({ inFlight, waiting }) => waiting + inFlight);
}

export function topicPeriodOf(account: Counted<TopicCounts>): Period<TopicCounts> {
  return periodOf(account, ({ retained }) => retained);
}

function periodOf<Counts extends Readonly<Record<string, number>>>(
  { counts, opening }: Counted<Counts>,
  balanceOf: (counts: Counts) => number,
): Period<Counts> {
  const entries = Object.entries(counts).map(([name, count]) => [
    name,
    BALANCES.includes(name) ? count : count - (opening?.[name] ?? 0),
  ]);
  return {
    openingBalance: opening === null ? 0 : balanceOf(opening),
    closingBalance: balanceOf(counts),
    // `entries` has the same keys as `counts`.
    figures: Object.fromEntries(entries) as Counts,
  };
}

export function movementsOf({ figures }: Period<Readonly<Record<string, number>>>): object {
  return Object.fromEntries(Object.entries(figures).filter(([name]) => !BALANCES.includes(name)));
}

export function dateOf(day: number | null): string | null {
  return day === null ? null : dayText(day * DAY_MS);
}
