/** The result of an offset reset, as text and as JSON. */
import type { Located } from '../../client/every-group.ts';
import type { QueueReset } from '../../protocol/broker-api.ts';
import { discardedCount } from '../../protocol/requests/discards.ts';
import { type ResetCounts, sumOfResets } from '../../protocol/requests/resets.ts';
import { discardsJson, discardsText } from '../output/discards.ts';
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

export interface OffsetReset {
  readonly group: string;
  readonly topic: string;
  readonly queues: readonly Located<QueueReset>[];
  readonly isDryRun: boolean;
}

const COLUMNS: readonly Column[] = [
  { title: 'queue', align: 'right' },
  { title: 'from', align: 'right' },
  { title: 'to', align: 'right' },
  { title: 'skipped', align: 'right' },
  { title: 'again', align: 'right' },
];

export function totalOf(queues: readonly QueueReset[]): ResetCounts {
  return sumOfResets(queues.flatMap(({ plan }) => plan ?? []));
}

export function resetText(
  { group: consumerGroup, topic, queues, isDryRun }: OffsetReset,
  paint: Paint,
): string {
  const verb = isDryRun ? 'would resume' : 'resumes';
  const rows = queues.map((queue) => [
    ...groupCell(queue),
    cell(queue.queueId),
    cell(queue.from),
    cell(queue.to),
    cell(discardedCount(totalOf([queue]))),
    cell(totalOf([queue]).againCount),
  ]);
  const total = totalOf(queues);
  const sums = [
    ...(discardedCount(total) > 0
      ? [`${isDryRun ? 'would skip' : 'skipped'} ${discardsText(total)}`]
      : []),
    ...(total.againCount > 0
      ? [
          `${isDryRun ? 'would deliver' : 'delivers'} ${plural(total.againCount, 'finished message')} again`,
        ]
      : []),
  ];
  const lines = [
    `consumer group ${consumerGroup} ${verb} in topic ${topic}`,
    '',
    ...tableLines([...groupColumn(queues), ...COLUMNS], rows, paint),
    ...(sums.length > 0 ? ['', ...sums] : []),
  ];
  return `${lines.join('\n')}\n`;
}

export function resetJson({ group: consumerGroup, topic, queues, isDryRun }: OffsetReset): string {
  return jsonLine({
    kind: 'offsetReset',
    group: consumerGroup,
    topic,
    isDryRun,
    queues: queues.map((queue) => {
      const [{ queueId, from, to, brokerGroup }, counts] = [queue, totalOf([queue])];
      return {
        queueId,
        from: String(from),
        to: String(to),
        brokerGroup,
        skippedCount: String(discardedCount(counts)),
        ...discardsJson(counts),
        againCount: String(counts.againCount),
      };
    }),
  });
}
