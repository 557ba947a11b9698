/** What left a topic unconsumed, as text and JSON. */
import { countText } from '../../base/count-text.ts';
import { lossObject } from '../../client/account-csv.ts';
import { dateOf } from '../../client/account-figures.ts';
import type { AccountQuery, ClusterLoss, ClusterLosses } from '../../client/cluster-account.ts';
import type { LossCause } from '../../protocol/requests/account.ts';
import { jsonLine } from '../output/json.ts';
import {
  cell,
  leftColumns,
  type Paint,
  printable,
  rightColumns,
  tableLines,
  timeText,
} from '../output/text.ts';

const CAUSES: Readonly<Record<LossCause, string>> = {
  age: 'expired: retention-hours',
  size: 'expired: retention-bytes',
  topicAge: 'expired: --max-retention',
  purge: 'purged',
  disaster: 'purged: disaster recovery',
  reset: 'skipped: reset',
  start: 'skipped: began later',
  import: 'skipped: imported offset',
  groupDeleted: 'group deleted',
  topicDeleted: 'topic deleted',
  unsubscribed: 'group unsubscribed',
};

export function lossesText(
  losses: readonly ClusterLoss[],
  hasSeveral: boolean,
  paint: Paint,
): string {
  const columns = [
    ...leftColumns('time (UTC)', 'group'),
    ...rightColumns('messages'),
    ...leftColumns('cause', 'by', ...(hasSeveral ? ['broker group'] : []), 'queue', 'offsets'),
  ];
  const rows = losses.map((loss) => [
    cell(timeText(loss.firstAtMs)),
    cell(loss.group || '(none)'),
    cell(countText(loss.messageCount)),
    cell(causeText(loss)),
    cell(printable(loss.actor) || '-'),
    ...(hasSeveral ? [cell(loss.brokerGroup)] : []),
    cell(loss.isLite === true ? 'lite' : (loss.queueId ?? (loss.isOfLostGroup ? 'all' : 'held'))),
    cell(offsetsText(loss)),
  ]);
  return `${tableLines(columns, rows, paint).join('\n')}\n`;
}

function causeText({ cause, isOfLostGroup, madeGoodCount, messageCount }: ClusterLoss): string {
  if (isOfLostGroup) return 'purged: broker group lost';
  if (madeGoodCount === undefined) return CAUSES[cause];
  const part = madeGoodCount < messageCount ? `${countText(madeGoodCount)} ` : '';
  return `${CAUSES[cause]}, ${part}made good`;
}

function offsetsText({ fromOffset, queueId, toOffset }: ClusterLoss): string {
  if (queueId === null) return '-';
  return toOffset - fromOffset > 1 ? `${fromOffset} to ${toOffset - 1}` : String(fromOffset);
}

export function lossesJson(
  { day, topic }: AccountQuery,
  { droppedUntilMs, losses, omittedCount }: ClusterLosses,
  missing: readonly string[],
): string {
  return jsonLine({
    kind: 'losses',
    topic,
    day: dateOf(day),
    losses: losses.map(lossObject),
    omittedCount,
    droppedUntilTime: droppedUntilMs === null ? null : new Date(droppedUntilMs).toISOString(),
    missingBrokerGroups: missing,
  });
}
