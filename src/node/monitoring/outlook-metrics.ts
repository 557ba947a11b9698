/** Unconsumed messages that expire soon, and those that hold the log. Only the leader has them. */
import type { WholeOutlook } from '../../broker/group/messaging/retention/outlook-scan.ts';
import type { Backlog } from '../../protocol/requests/outlook.ts';
import type { MetricsText } from './metrics-text.ts';

/** @param seriesMax maximum series in a family; the most urgent come first */
export function writeOutlook(
  text: MetricsText,
  { expiring, holders }: WholeOutlook,
  seriesMax: number,
): void {
  const samplesOf = <Each extends Backlog>(all: readonly Each[], value: (each: Each) => number) =>
    all.slice(0, seriesMax).map((each) => {
      return { labels: { topic: each.topic, consumer_group: each.group }, value: value(each) };
    });
  text.gauge(
    'mqraft_expiring_messages',
    'Unconsumed messages and unread dead letters that retention removes within a day.',
    samplesOf(expiring, ({ messageCount }) => messageCount),
  );
  text.gauge(
    'mqraft_expiring_first_timestamp_seconds',
    'When the first of them may be removed, since 1970.',
    samplesOf(expiring, ({ firstAtMs }) => firstAtMs / 1_000),
  );
  text.gauge(
    'mqraft_large_backlog_messages',
    'A backlog that has waited a third of the retention time, and is too large to be carried forward after it.',
    samplesOf(
      holders.filter(({ isLooming }) => isLooming),
      ({ messageCount }) => messageCount,
    ),
  );
  text.gauge(
    'mqraft_held_log_bytes',
    'The log from the oldest message on that is past the retention, but kept because it is unconsumed.',
    samplesOf(
      holders.filter(({ isOverdue }) => isOverdue),
      ({ heldBytes }) => heldBytes,
    ),
  );
}
