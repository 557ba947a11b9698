/** `group list` and `group describe`: lag and members, as text and as JSON. */

import {
  type GroupDetails,
  isRetryTopic,
  type Member,
  subscriptionConflicts,
} from '../../client/activity.ts';
import type { Located } from '../../client/every-group.ts';
import type { GroupDescription } from '../../protocol/broker-api.ts';
import type { GroupActivity, QueueHead } from '../../protocol/requests/activity.ts';
import { jsonLine } from '../output/json.ts';
import { lagText } from '../output/lag-text.ts';
import {
  ageText,
  cell,
  fittingTable,
  groupCell,
  groupColumn,
  leftColumns,
  type Paint,
  plural,
  printable,
  rightColumns,
  wrap,
} from '../output/text.ts';
import {
  backoffText,
  groupObject,
  letterCount,
  nameCell,
  policyLines,
  queueObject,
} from './group-policy-output.ts';
import { holdLines, holdsObject } from './holds-output.ts';

export interface ListedGroup {
  readonly description: GroupDescription;
  readonly activity: Omit<GroupActivity, 'group' | 'deliveredCount'>;
}

type Queue = Located<{ readonly topic: string; readonly queueId: number }>;

const LIST_COLUMNS = [
  ...leftColumns('group'),
  ...rightColumns('members', 'lag', 'oldest', 'in flight', 'dead letters', 'attempts'),
  ...leftColumns('backoff'),
];
const QUEUE_COLUMNS = [
  ...leftColumns('topic'),
  ...rightColumns('queue', 'next', 'in flight', 'lag', 'oldest'),
];
const LABEL_WIDTH = 16;

export function lagListText(
  consumerGroups: readonly ListedGroup[],
  columns: number,
  paint: Paint,
): string {
  const rows = consumerGroups.map(
    ({ description, activity: { inFlightCount, isFiltered, lag, lagMs, memberCount } }) => [
      nameCell(description),
      cell(memberCount, memberCount === 0 && lag > 0 ? 'bad' : 'plain'),
      cell(lagText(lag, isFiltered)),
      cell(lag === 0 ? '-' : ageText(lagMs)),
      cell(inFlightCount),
      cell(letterCount(description)),
      cell(description.maxAttempts),
      cell(backoffText(description)),
    ],
  );
  const dispensable = ['backoff', 'attempts', 'in flight', 'dead letters'];
  return `${fittingTable(LIST_COLUMNS, rows, { dispensable }, columns, paint).join('\n')}\n`;
}

export function lagListJson(listed: readonly ListedGroup[]): string {
  const consumerGroups = listed.map(
    ({ description, activity: { inFlightCount, lag, lagMs, memberCount } }) =>
      Object.assign(groupObject(description), {
        memberCount,
        lag: String(lag),
        lagMs,
        inFlightCount,
      }),
  );
  return jsonLine({ kind: 'groupList', groups: consumerGroups });
}

export function groupStateText(
  consumerGroup: GroupDescription,
  details: GroupDetails,
  columns: number,
  paint: Paint,
): string {
  const field = (label: string, text: string): readonly string[] =>
    wrap(printable(text), columns - LABEL_WIDTH).map(
      (line, i) => paint(`  ${i === 0 ? label : ''}`.padEnd(LABEL_WIDTH), 'dim') + line,
    );
  const { heads, members } = details;
  const [oldest] = heads;
  const [lag, suspectCount] = [sum(consumerGroup, 'lag'), sum(consumerGroup, 'suspectCount')];
  const sections = [
    [
      `consumer group ${paint(consumerGroup.group, 'bold')}, ${consumerGroup.isFiltered && lag > 0 ? 'up to ' : ''}${plural(lag, 'message')} to consume`,
      ...(oldest === undefined ? [] : field('oldest', headText(oldest))),
      ...field('members', `${connectedCount(members) || 'none'} connected`),
      ...(suspectCount === 0 ? [] : field('suspects', suspectsText(suspectCount))),
      ...policyLines(consumerGroup, paint),
    ],
    holdLines(consumerGroup, columns, paint),
    queueTable(consumerGroup, details, columns, paint),
    ...members.map((member) => [
      `member ${paint(printable(member.clientId), 'bold')}${member.isConnected ? '' : ', not connected'}`,
      ...memberFields(member).flatMap(([label, text]) => (text === '' ? [] : field(label, text))),
    ]),
    ...members.map(({ clientId, sharedBy }) =>
      sharedBy === undefined
        ? []
        : [
            paint(
              `warning: ${sharedBy.length} clients share one id, so they receive the same messages`,
              'bad',
            ),
            ...field('client id', clientId),
            ...field('used by', sharedBy.join(', ')),
            ...field('to do', 'give each client a unique instanceName'),
          ],
    ),
    ...subscriptionConflicts(members).map(({ topic, filters }) => [
      paint(`warning: subscriptions to ${printable(topic)} differ, so messages wait`, 'bad'),
      ...filters.flatMap(({ filter, clientIds }) => [
        ...field('filter', filter ?? '(not subscribed)'),
        ...field('  used by', clientIds.join(', ')),
      ]),
    ]),
  ];
  return `${sections
    .filter(({ length }) => length > 0)
    .map((lines) => lines.join('\n'))
    .join('\n\n')}\n`;
}

function suspectsText(count: number): string {
  return `${plural(count, 'message')} that a consumer held when it crashed; after further crashes, fewer come at a time`;
}

function headText(head: Located<QueueHead>): string {
  const holder = head.clientId === '' ? '' : `, attempt ${head.attempt} by ${head.clientId}`;
  return `${queueName(head)}@${head.queueOffset}, stored ${ageText(head.ageMs)} ago${holder}`;
}

function queueTable(
  consumerGroup: GroupDescription,
  details: GroupDetails,
  columns: number,
  paint: Paint,
): readonly string[] {
  if (consumerGroup.queues.length === 0) return [];
  const headOf = headFinder(details);
  const rows = consumerGroup.queues.map((queue) => {
    const head = headOf(queue);
    const facts = [
      queue.topic,
      queue.queueId,
      queue.nextOffset,
      queue.inFlightCount,
      lagText(queue.lag, consumerGroup.isFiltered),
    ];
    return [
      ...groupCell(queue),
      ...facts.map((fact) => cell(fact)),
      cell(head === undefined ? '-' : ageText(head.ageMs)),
    ];
  });
  const omissions = { dispensable: ['next', 'in flight'] };
  return fittingTable(
    [...groupColumn(consumerGroup.queues), ...QUEUE_COLUMNS],
    rows,
    omissions,
    columns,
    paint,
  );
}

function memberFields(member: Member): readonly (readonly [string, string])[] {
  const { address, inFlightCount, isBroadcasting, language, protocol, version } = member;
  const client = `${language} ${version} at ${address}, ${protocol}${isBroadcasting ? ', broadcasting' : ''}`;
  const subscriptions = member.subscriptions.filter(({ topic }) => !isRetryTopic(topic));
  const held = [
    ...(inFlightCount > 0 ? [plural(inFlightCount, 'unacknowledged message')] : []),
    ...member.queues
      .toSorted((a, b) => a.topic.localeCompare(b.topic) || a.queueId - b.queueId)
      .map(queueName),
  ];
  return [
    ['client', protocol === 'unknown' ? '' : client.trim()],
    ['subscribes', subscriptions.map(({ topic, filter }) => `${topic} (${filter})`).join(', ')],
    ['holds', held.join(', ') || 'nothing'],
  ];
}

export function groupStateJson(consumerGroup: GroupDescription, details: GroupDetails): string {
  const headOf = headFinder(details);
  const queues = consumerGroup.queues.map((queue) => ({
    ...queueObject(queue),
    lagMs: headOf(queue)?.ageMs ?? 0,
  }));
  const oldest = details.heads[0];
  return jsonLine({
    kind: 'group',
    group: {
      ...groupObject(consumerGroup),
      lag: String(sum(consumerGroup, 'lag')),
      lagMs: oldest?.ageMs ?? 0,
      inFlightCount: sum(consumerGroup, 'inFlightCount'),
      suspectCount: sum(consumerGroup, 'suspectCount'),
      ...holdsObject(consumerGroup),
      oldest:
        oldest === undefined
          ? null
          : {
              ...oldest,
              queueOffset: String(oldest.queueOffset),
              clientId: oldest.clientId || null,
            },
      queues,
      memberCount: connectedCount(details.members),
      members: details.members.map(memberObject),
      subscriptionConflicts: subscriptionConflicts(details.members),
    },
  });
}

function memberObject(member: Member): object {
  return {
    ...member,
    protocol: member.protocol === 'unknown' ? null : member.protocol,
    address: member.address || null,
    language: member.language || null,
    version: member.version || null,
  };
}

function headFinder(details: GroupDetails): (queue: Queue) => QueueHead | undefined {
  const heads = new Map(details.heads.map((head) => [queueName(head), head]));
  // The oldest message of a fixed queue may be in an earlier owner. Heads are sorted by age.
  const oldestOf = ({ queueId, topic }: Queue) =>
    details.heads.find((head) => head.topic === topic && head.queueId === queueId);
  return (queue) => ('fixed' in queue ? oldestOf(queue) : heads.get(queueName(queue)));
}

function queueName({ brokerGroup, queueId, topic }: Queue): string {
  return `${brokerGroup === undefined ? '' : `${brokerGroup}:`}${topic}/${queueId}`;
}

function connectedCount(members: readonly Member[]): number {
  return members.filter(({ isConnected }) => isConnected).length;
}

function sum(
  { queues }: GroupDescription,
  field: 'lag' | 'inFlightCount' | 'suspectCount',
): number {
  return queues.reduce((total, queue) => total + (queue[field] ?? 0), 0);
}
