/** An account for programs and for spreadsheets. Its counts are JSON numbers. */
import type { ClusterAccount } from '../../client/cluster-account.ts';
import type { GroupAccount, GroupCounts, TopicCounts } from '../../protocol/requests/account.ts';
import { type CsvValue, csvText } from '../output/csv.ts';
import { jsonLine } from '../output/json.ts';
import { dateOf, groupPeriodOf, movementsOf, type Period, topicPeriodOf } from './figures.ts';

/** @param missing the broker groups that did not answer */
export function accountJson(account: ClusterAccount, missing: readonly string[]): string {
  const { balanced, counts, day, groups, notes, opening, positions, retired, topic } = account;
  return jsonLine({
    kind: 'account',
    topic,
    day: dateOf(day),
    balanced,
    ...counts,
    ...(opening !== null && dayJson(opening, topicPeriodOf(account))),
    notes,
    groups: groups.map(groupJson),
    brokerGroups: positions.map(({ atMs, brokerGroup, logIndex }) => {
      return { brokerGroup, logIndex: String(logIndex), readAt: new Date(atMs).toISOString() };
    }),
    missingBrokerGroups: missing,
    retiredBrokerGroups: retired,
  });
}

function groupJson(account: GroupAccount): object {
  const { balanced, counts, group, notes, opening } = account;
  const ofDay = opening !== null && dayJson(opening, groupPeriodOf(account));
  return { group, ...counts, balanced, ...ofDay, notes };
}

function dayJson(opening: object, period: Period<GroupCounts> | Period<TopicCounts>): object {
  const { closingBalance, openingBalance } = period;
  return { openingBalance, movements: movementsOf(period), closingBalance, opening };
}

const ENDED = ['acknowledged', 'dead', 'filteredOut', 'skipped', 'purged', 'expired'] as const;
const DETAILS = [
  ...(['waiting', 'inFlight', 'replayed', 'rewound', 'byOffset', 'before'] as const),
  ...(['delayed', 'undecided', 'rolledBack', 'recalled', 'discarded'] as const),
];

/** The first row is the topic's, and has no group. In each, opening + stored - what ended = closing. */
export function accountCsv(account: ClusterAccount, missing: readonly string[]): string {
  const { day, groups, isTopicBalanced, retired, topic } = account;
  const ofAll = [
    ...account.notes,
    ...missing.map((name) => `missing:${name}`),
    ...retired.map((name) => `retired:${name}`),
  ];
  const rowOf = (
    { balanced, group, notes }: Pick<GroupAccount, 'balanced' | 'group' | 'notes'>,
    { closingBalance, figures, openingBalance }: Period<Partial<GroupCounts & TopicCounts>>,
  ): readonly CsvValue[] => [
    ...[dateOf(day), topic, group, openingBalance, figures.stored ?? 0],
    ...ENDED.map((name) => figures[name] ?? null),
    closingBalance,
    ...DETAILS.map((name) => figures[name] ?? null),
    ...[balanced, [...new Set([...ofAll, ...notes])].join(' ')],
  ];
  const ofTopic = topicPeriodOf(account);
  const { before, stored } = ofTopic.figures;
  return csvText([
    [
      'day',
      'topic',
      'group',
      'opening',
      'stored',
      ...ENDED,
      'closing',
      ...DETAILS,
      'balanced',
      'notes',
    ],
    rowOf(
      { group: '', balanced: isTopicBalanced, notes: [] },
      { ...ofTopic, figures: { ...ofTopic.figures, stored: stored - before } },
    ),
    ...groups.map((each) => rowOf(each, groupPeriodOf(each))),
  ]);
}
