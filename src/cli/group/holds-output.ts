/** The message groups that dead letters hold, in `group describe`. */
import type { Located } from '../../client/every-group.ts';
import type { GroupDescription } from '../../protocol/broker-api.ts';
import { DEATH_TEXTS } from '../output/death-texts.ts';
import {
  cell,
  fittingTable,
  groupCell,
  groupColumn,
  leftColumns,
  type Paint,
  plural,
  printable,
  rightColumns,
  timeText,
} from '../output/text.ts';

type Hold = Located<NonNullable<GroupDescription['holds']>[number]>;

export function holdLines(
  { group, holdCount = 0, holds = [] }: GroupDescription,
  width: number,
  paint: Paint,
): readonly string[] {
  const [first]: readonly Hold[] = holds;
  if (first === undefined) return [];
  const columns = [
    ...groupColumn(holds),
    ...rightColumns('letter'),
    ...leftColumns('message group', 'message', 'since', 'why'),
  ];
  const rows = holds.map((hold) => [
    ...groupCell(hold),
    cell(hold.letterOffset),
    cell(printable(hold.messageGroup ?? '(the queue)')),
    cell(`${hold.topic}/${hold.queueId}@${hold.queueOffset}`),
    cell(timeText(hold.sinceMs)),
    cell(DEATH_TEXTS[hold.reason]),
  ]);
  const shown = holdCount > holds.length ? `, ${holds.length} shown` : '';
  const where = first.brokerGroup === undefined ? '' : ` --broker-group ${first.brokerGroup}`;
  const letter = `${group} ${first.letterOffset}${where}`;
  return [
    paint(`held by dead letters: ${plural(holdCount, 'message group')}${shown}`, 'bad'),
    ...fittingTable(columns, rows, { dispensable: ['since', 'message'] }, width, paint),
    `  to deliver again: mq-raft dlq replay ${letter}`,
    `  to go on without: mq-raft dlq discard ${letter}`,
  ];
}

export function holdsObject({ holdCount = 0, holds = [] }: GroupDescription): object {
  return {
    holdCount,
    holds: holds.map(({ letterOffset, queueOffset, sinceMs, ...hold }) => ({
      ...hold,
      queueOffset: String(queueOffset),
      letter: String(letterOffset),
      since: new Date(sinceMs).toISOString(),
    })),
  };
}
