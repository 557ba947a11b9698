/** An account for people: one column for the topic, and one for each consumer group. */
import { countText } from '../../base/count-text.ts';
import { dateOf, groupPeriodOf, type Period, topicPeriodOf } from '../../client/account-figures.ts';
import type { ClusterAccount } from '../../client/cluster-account.ts';
import {
  ACCOUNT_TERMS,
  type GroupAccount,
  type GroupCounts,
  type GroupNote,
  type TopicCounts,
  type TopicNote,
} from '../../protocol/requests/account.ts';
import {
  type Cell,
  type Column,
  cell,
  type Paint,
  rightColumns,
  tableLines,
  timeText,
  widthOf,
  wrap,
} from '../output/text.ts';

/** `rare`: left out while it is 0 in every column. */
type Row<Counts> = readonly [
  label: string,
  of: keyof Counts | ((period: Period<Counts>) => number),
  rare?: 'rare',
];

const OPENING = [
  'opening balance',
  ({ openingBalance }: Period<unknown>) => openingBalance,
] as const;
const CLOSING = [
  '= closing balance',
  ({ closingBalance }: Period<unknown>) => closingBalance,
] as const;

const TOPIC_ROWS: readonly Row<TopicCounts>[] = [
  ['+ stored', 'stored'],
  ['- gone before the counting', 'before', 'rare'],
  ['- purged', 'purged'],
  ['- expired', 'expired'],
  ['= in its queues', 'retained'],
  ['not stored: delayed', 'delayed'],
  ['not stored: undecided', 'undecided'],
  ['not stored: rolled back', 'rolledBack'],
  ['not stored: recalled', 'recalled'],
  ['not stored: discarded', 'discarded', 'rare'],
  ['not stored: repeats of a key', 'repeats', 'rare'],
  ['not stored: conflicts of a key', 'conflicts', 'rare'],
];

const STORED_ROWS: readonly Row<GroupCounts>[] = [
  ['    again, by a replay', 'replayed', 'rare'],
  ['    again, by a reset back', 'rewound', 'rare'],
];
const ENDED_ROWS: readonly Row<GroupCounts>[] = [
  ['acknowledged', 'acknowledged'],
  ['    by an offset only', 'byOffset', 'rare'],
  ['dead letters', 'dead'],
  ['filtered out', 'filteredOut'],
  ['skipped', 'skipped'],
  ['    before its start', 'atStart', 'rare'],
  ['purged', 'purged'],
  ['expired', 'expired'],
];
const ASIDE_ROWS: readonly Row<GroupCounts>[] = [
  ['not counted: before it began', 'before', 'rare'],
  ['copies sent back for a retry', 'sentBack', 'rare'],
  ['copies sent back as dead letters', 'sentBackDead', 'rare'],
];

const GROUP_ROWS: readonly Row<GroupCounts>[] = [
  ['stored', 'stored'],
  ...STORED_ROWS,
  ...signed('+', [...ENDED_ROWS, ['waiting', 'waiting'], ['in flight', 'inFlight']]),
  ['= accounted for', ({ figures }) => ACCOUNT_TERMS.reduce((sum, term) => sum + figures[term], 0)],
  ...ASIDE_ROWS,
];
const GROUP_DAY_ROWS: readonly Row<GroupCounts>[] = [
  OPENING,
  ['+ stored', 'stored'],
  ...STORED_ROWS,
  ...signed('-', ENDED_ROWS),
  CLOSING,
  ['    waiting', 'waiting'],
  ['    in flight', 'inFlight'],
  ...ASIDE_ROWS,
];

const TOPIC_NOTES: Readonly<Record<TopicNote, string>> = {
  upgrade: 'Counting began with an upgrade, after the topic was created.',
  failOver: 'Messages lost in a site failover are not counted: see `mq-raft site reconcile`.',
  dayOpen: 'The day has not ended, so its closing balance can still change.',
};

const GROUP_NOTES: Readonly<Record<GroupNote, string>> = {
  pulls:
    'pull consumers report only an offset. Messages before it count as acknowledged, even if filtered out or sent back.',
  broadcasts: 'broadcasting members keep their own offsets, so nothing is counted.',
  upgrade: 'consumed before the counting began with an upgrade. Those messages are not counted.',
  notBegun: 'has not subscribed to this topic, and is shown as if it began now.',
  beganLater: 'began after the first message. The earlier ones count as skipped.',
  deleted: 'deleted, with the offsets kept.',
};

/** @param missing the broker groups that did not answer */
export function accountText(
  account: ClusterAccount,
  missing: readonly string[],
  width: number,
  paint: Paint,
): string {
  const { day, groups, positions, topic } = account;
  const period = day === null ? '' : ` on ${dateOf(day)} (${account.timeZone ?? 'UTC'})`;
  const topicRows = day === null ? TOPIC_ROWS : [OPENING, ...TOPIC_ROWS];
  const ofTopic = {
    title: 'messages',
    period: topicPeriodOf(account),
    balanced: account.isTopicBalanced,
  };
  const ofGroups = groups.map((each) => ({
    ...each,
    title: each.group,
    period: groupPeriodOf(each),
  }));
  const notes = notesOf(account).flatMap((note) => wrap(note, width));
  const blocks = [
    [
      `account of topic ${paint(topic, 'bold')}${period}`,
      ...positions.map(({ atMs, brokerGroup, logIndex }) =>
        paint(`read ${timeText(atMs)} UTC, at entry ${logIndex} of ${brokerGroup}`, 'dim'),
      ),
      ...missing.map((name) => paint(`INCOMPLETE: without broker group ${name}`, 'bad')),
    ],
    ...tablesOf('topic', topicRows, [ofTopic], { width, paint }),
    ...tablesOf('consumer group', day === null ? GROUP_ROWS : GROUP_DAY_ROWS, ofGroups, {
      width,
      paint,
    }),
    ...(notes.length === 0 ? [] : [notes]),
  ];
  return `${blocks.map((lines) => lines.join('\n')).join('\n\n')}\n`;
}

interface Subject<Counts> {
  readonly title: string;
  readonly period: Period<Counts>;
  readonly balanced: boolean;
}

/** As many tables as it takes to stay within the width. */
function tablesOf<Counts extends Readonly<Record<keyof Counts, number>>>(
  heading: string,
  allRows: readonly Row<Counts>[],
  subjects: readonly Subject<Counts>[],
  { paint, width }: { readonly width: number; readonly paint: Paint },
): readonly (readonly string[])[] {
  const figureOf = ([, of]: Row<Counts>, { period }: Subject<Counts>): number =>
    typeof of === 'function' ? of(period) : period.figures[of];
  const tableOf = (
    some: readonly Subject<Counts>[],
  ): [readonly Column[], readonly (readonly Cell[])[]] => {
    const rows = allRows.filter(
      (row) => row[2] !== 'rare' || some.some((each) => figureOf(row, each) !== 0),
    );
    const verdicts = some.map(({ balanced }) =>
      balanced ? cell('yes', 'good') : cell('NO', 'bad'),
    );
    return [
      [{ title: heading, align: 'left' }, ...rightColumns(...some.map(({ title }) => title))],
      [
        ...rows.map((row) => [
          cell(row[0]),
          ...some.map((each) => cell(countText(figureOf(row, each)))),
        ]),
        [cell('balanced'), ...verdicts],
      ],
    ];
  };
  const tables: Subject<Counts>[][] = [];
  for (const subject of subjects) {
    const last = tables.at(-1);
    if (last !== undefined && widthOf(...tableOf([...last, subject])) <= width) last.push(subject);
    else tables.push([subject]);
  }
  return tables.map((some) => tableLines(...tableOf(some), paint));
}

function signed(sign: string, rows: readonly Row<GroupCounts>[]): readonly Row<GroupCounts>[] {
  return rows.map(([label, ...rest]) => [
    label.startsWith(' ') ? label : `${sign} ${label}`,
    ...rest,
  ]);
}

function notesOf({ groups, lost = [], notes, retired }: ClusterAccount): readonly string[] {
  const ofGroups = Object.entries(GROUP_NOTES).flatMap(([note, text]) => {
    const names = groups.filter((each) => hasNote(each, note)).map(({ group }) => group);
    return names.length === 0 ? [] : [`${names.join(', ')}: ${text}`];
  });
  return [
    ...notes.map((note) => TOPIC_NOTES[note]),
    ...(retired.length === 0
      ? []
      : [`The counts of retired broker groups are missing: ${retired.join(', ')}.`]),
    ...lost.map(
      (name) =>
        `${name} was declared lost. Its counts are the last known ones, and its remaining messages count as purged.`,
    ),
    ...ofGroups,
  ];
}

function hasNote({ notes }: GroupAccount, note: string): boolean {
  return notes.some((each) => each === note);
}
