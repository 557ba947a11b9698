/** A purge, planned or done, as text and as JSON. */
import type { Located } from '../../client/every-group.ts';
import type { PurgePlan } from '../../protocol/broker-api.ts';
import { jsonLine } from '../output/json.ts';
import {
  type Column,
  cell,
  groupCell,
  groupColumn,
  type Paint,
  plural,
  tableLines,
} from '../output/text.ts';
import { ARCHIVE_CONFIG_DIRECTORY } from '../production/units.ts';

export interface Purge {
  readonly topic: string;
  readonly plans: readonly Located<PurgePlan>[];
  readonly withDelayed: boolean;
  readonly isDryRun: boolean;
  readonly undoCommands?: readonly string[];
}

const COLUMNS: readonly Column[] = [
  { title: 'consumer group', align: 'left' },
  { title: 'unconsumed', align: 'right' },
  { title: 'of which in flight', align: 'right' },
];

export function purgeText(purge: Purge, paint: Paint): string {
  const { messageCount, delayedCount, keptDelayedCount, openTransactionCount } = totalsOf(purge);
  const some = (count: number, noun: string) => (count === 0 ? [] : [plural(count, noun)]);
  const removed = [plural(messageCount, 'message'), ...some(delayedCount, 'delayed message')];
  const kept = [
    ...some(keptDelayedCount, 'delayed message'),
    ...some(openTransactionCount, 'open transaction'),
  ];
  const verb = purge.isDryRun ? 'would purge' : 'purged';
  const lines = [`topic ${purge.topic}: ${verb} ${removed.join(' and ')}`];
  if (kept.length > 0) lines.push(`not purged: ${kept.join(', ')}`);
  const rows = purge.plans.flatMap((plan) =>
    plan.groups.map((loss) => [
      ...groupCell(plan),
      cell(loss.group),
      cell(loss.unconsumedCount),
      cell(loss.inFlightCount),
    ]),
  );
  const columns = [...groupColumn(purge.plans), ...COLUMNS];
  if (rows.length > 0) lines.push('', ...tableLines(columns, rows, paint));
  const { undoCommands = [] } = purge;
  const where = undoCommands[0]?.includes(ARCHIVE_CONFIG_DIRECTORY)
    ? ", run on the archiver's machine"
    : '';
  if (undoCommands.length > 0)
    lines.push('', `to undo it${where}:`, ...undoCommands.map((command) => `  ${command}`));
  return `${lines.join('\n')}\n`;
}

export function purgeJson(purge: Purge): string {
  const totals = Object.entries(totalsOf(purge)).map(([name, count]) => [name, String(count)]);
  return jsonLine({
    kind: 'topicPurged',
    topic: purge.topic,
    isDryRun: purge.isDryRun,
    ...Object.fromEntries(totals),
    undoCommands: purge.undoCommands?.length ? purge.undoCommands : undefined,
    groups: purge.plans.flatMap(({ brokerGroup, groups: consumerGroups }) =>
      consumerGroups.map(({ group: consumerGroup, unconsumedCount, inFlightCount }) => ({
        group: consumerGroup,
        brokerGroup,
        unconsumedCount: String(unconsumedCount),
        inFlightCount: String(inFlightCount),
      })),
    ),
  });
}

function totalsOf({ plans, withDelayed }: Purge) {
  const total = (name: Exclude<keyof PurgePlan, 'groups' | 'archive' | 'confirmed'>): number =>
    plans.reduce((sum, plan) => sum + plan[name], 0);
  return {
    messageCount: total('messageCount'),
    delayedCount: withDelayed ? total('delayedCount') : 0,
    keptDelayedCount: withDelayed ? 0 : total('delayedCount'),
    openTransactionCount: total('openTransactionCount'),
  };
}
