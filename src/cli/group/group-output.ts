/** The result of an offset reset, as text and as JSON. */
import type { Located } from '../../client/every-group.ts';
import type { QueueReset } from '../../protocol/broker-api.ts';
import { jsonLine } from '../output/json.ts';
import {
  type Column,
  cell,
  groupCell,
  groupColumn,
  type Paint,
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
];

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
  ]);
  const lines = [
    `consumer group ${consumerGroup} ${verb} in topic ${topic}`,
    '',
    ...tableLines([...groupColumn(queues), ...COLUMNS], rows, paint),
  ];
  return `${lines.join('\n')}\n`;
}

export function resetJson({ group: consumerGroup, topic, queues, isDryRun }: OffsetReset): string {
  return jsonLine({
    kind: 'offsetReset',
    group: consumerGroup,
    topic,
    isDryRun,
    queues: queues.map(({ queueId, from, to, brokerGroup }) => {
      return { queueId, from: String(from), to: String(to), brokerGroup };
    }),
  });
}
