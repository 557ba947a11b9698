/** Topics as text and as JSON. */

import { HOUR_MS } from '../../base/durations.ts';
import { sizeText } from '../../base/size-text.ts';
import type { Located } from '../../client/every-group.ts';
import type { TopicDescription } from '../../protocol/broker-api.ts';
import { EVERY_TYPE, messageTypeName } from '../../protocol/message/message-types.ts';
import type { DiscardPlan } from '../../protocol/requests/discards.ts';
import { messageCountIn } from '../../protocol/requests/fixed-queues.ts';
import { messageCountOf } from '../../protocol/requests/topics.ts';
import {
  TOPIC_SETTING_LIST,
  WORDED_TOPIC_SETTINGS,
  type WordedTopicSetting,
} from '../../protocol/topic-settings.ts';
import { planJson } from '../output/discards.ts';
import { jsonLine } from '../output/json.ts';
import {
  type Column,
  cell,
  fittingTable,
  groupCell,
  groupColumn,
  type Paint,
  plural,
  tableLines,
  wrap,
} from '../output/text.ts';

const LINE_COLUMNS = 80;

const PERMISSION_READ = 4;
const PERMISSION_WRITE = 2;

const LIST_COLUMNS: readonly Column[] = [
  { title: 'topic', align: 'left' },
  { title: 'queues', align: 'right' },
  { title: 'messages', align: 'right' },
  { title: 'permission', align: 'left' },
  { title: 'accepts', align: 'left' },
  { title: 'created', align: 'left' },
];

const QUEUE_COLUMNS: readonly Column[] = [
  { title: 'queue', align: 'right' },
  { title: 'first', align: 'right' },
  { title: 'next', align: 'right' },
  { title: 'messages', align: 'right' },
];

const PRIORITY_COLUMN: Column = { title: 'priority', align: 'right' };

export function topicListText(
  topics: readonly TopicDescription[],
  width: number,
  paint: Paint,
): string {
  const rows = topics.map((topic) => [
    cell(topic.topic),
    cell(topic.queueCount),
    cell(messageCountOf(topic)),
    cell(permissionText(topic.permission)),
    cell(typesText(topic)),
    cell(timeText(topic.createdAtMs)),
  ]);
  const dispensable = ['created', 'accepts', 'permission'];
  return `${fittingTable(LIST_COLUMNS, rows, { dispensable }, width, paint).join('\n')}\n`;
}

export function topicText(topic: TopicDescription, paint: Paint): string {
  const queues = located(topic);
  const hasPriorities = queues.some(({ priority }) => priority !== undefined);
  const rows = queues.map((queue) => [
    ...groupCell(queue),
    cell(queue.queueId),
    cell(queue.minOffset),
    cell(queue.nextOffset),
    cell(messageCountIn(queue)),
    ...(hasPriorities ? [cell(queue.priority ?? '-')] : []),
  ]);
  const priorities = hasPriorities ? [PRIORITY_COLUMN] : [];
  const columns = [...groupColumn(queues), ...QUEUE_COLUMNS, ...priorities];
  const facts = [
    `topic ${paint(topic.topic, 'bold')}`,
    plural(topic.queueCount, topic.isFixed === true ? 'fixed queue' : 'queue'),
    plural(messageCountOf(topic), 'message'),
    ...(topic.sizeBytes ? [`about ${sizeText(topic.sizeBytes)}`] : []),
    permissionText(topic.permission),
  ];
  const retention = retentionText(topic);
  const kept = retention === null ? '' : `, kept ${retention}`;
  const accepts = `, accepts ${typesText(topic)}`;
  const expiry = topic.liteExpiryMs === undefined ? '' : `, ${liteExpiryText(topic)}`;
  const settings = `created ${timeText(topic.createdAtMs)}${accepts}${kept}${expiry}${declaredText(topic)}`;
  const created = wrap(settings, LINE_COLUMNS).map((line) => paint(line, 'dim'));
  const activity = [ratesText(topic), waitingText(topic)].filter((line) => line !== null);
  const head = [facts.join(', '), ...created, ...activity];
  return `${[...head, '', ...tableLines(columns, rows, paint)].join('\n')}\n`;
}

/** Returns null if there is no traffic, or if the node is too old to count it. */
function ratesText(topic: TopicDescription): string | null {
  const { storedPerMinute = 0, deliveredPerMinute = 0 } = topic;
  if (storedPerMinute + deliveredPerMinute === 0) return null;
  const stored = `${storedPerMinute} stored (${sizeText(topic.storedBytesPerMinute ?? 0)})`;
  const delivered = `${deliveredPerMinute} delivered (${sizeText(topic.deliveredBytesPerMinute ?? 0)})`;
  return `per minute: ${stored}, ${delivered}`;
}

function waitingText({ delayedCount = 0, nextDeliveryAtMs }: TopicDescription): string | null {
  if (nextDeliveryAtMs === undefined) return null;
  const verb = delayedCount === 1 ? 'waits for its' : 'wait for their';
  return `${plural(delayedCount, 'message')} ${verb} time, the next until ${timeText(nextDeliveryAtMs)}`;
}

/** `every type`, or `fifo, delay`. */
export function typesText({ messageTypes }: TopicDescription): string {
  const isEvery = EVERY_TYPE.every((type) => messageTypes.includes(type));
  return isEvery ? 'every type' : messageTypes.map(messageTypeName).join(', ');
}

const TIME_UNITS_MS = { day: 24 * HOUR_MS, hour: HOUR_MS, minute: 60_000, second: 1_000 };

/** null if the topic has no retention of its own. */
export function retentionText({
  minRetentionMs,
  maxRetentionMs = 0,
}: TopicDescription): string | null {
  if (maxRetentionMs === 0)
    return minRetentionMs === 0 ? null : `at least ${ageText(minRetentionMs)}`;
  if (minRetentionMs === 0) return `at most ${ageText(maxRetentionMs)}`;
  if (minRetentionMs === maxRetentionMs) return `for ${ageText(maxRetentionMs)}`;
  return `between ${ageText(minRetentionMs)} and ${ageText(maxRetentionMs)}`;
}

/** Formats an age in the largest unit that needs no fraction. */
function ageText(ageMs: number): string {
  const [unit, unitMs] = Object.entries(TIME_UNITS_MS).find(([, ms]) => ageMs % ms === 0) ?? [
    'millisecond',
    1,
  ];
  return plural(ageMs / unitMs, unit);
}

export function settingText(topic: TopicDescription, setting: WordedTopicSetting): string {
  if (setting.name === 'keepsUnconsumed' && topic.keepsOwed)
    return 'keeps what its consumer groups are owed';
  if (setting.form === 'switch') return topic[setting.name] ? setting.onText : setting.offText;
  const valueMs = topic[setting.name];
  return valueMs === undefined ? setting.offText : setting.onText(ageText(valueMs));
}

/** The declared settings that differ from their default, each after a comma. */
export function declaredText(topic: TopicDescription): string {
  const enabled = WORDED_TOPIC_SETTINGS.filter(({ name }) =>
    name === 'keepsUnconsumed' ? !topic.keepsOwed : topic[name],
  );
  return enabled.map((setting) => `, ${settingText(topic, setting)}`).join('');
}

export function liteExpiryText({ liteExpiryMs }: TopicDescription): string {
  if (liteExpiryMs === undefined) return 'expires no lite topic that has a subscriber';
  const minutes = Math.round(liteExpiryMs / (HOUR_MS / 60));
  return `expires a lite topic after ${plural(minutes, 'minute')} without a message`;
}

/** Yields one line of JSON, in pieces that end between topics. */
export async function* topicListJson(
  pages: AsyncIterable<readonly TopicDescription[]>,
): AsyncGenerator<string> {
  const empty = jsonLine({ kind: 'topicList', topics: [] });
  const cut = empty.lastIndexOf(']');
  let isFirst = true;
  for await (const topics of pages) {
    if (topics.length === 0) continue;
    const items = topics.map((topic) => JSON.stringify(topicObject(topic))).join(',');
    yield (isFirst ? empty.slice(0, cut) : ',') + items;
    isFirst = false;
  }
  yield isFirst ? empty : empty.slice(cut);
}

export function topicJson(topic: TopicDescription, created?: boolean): string {
  const fact = created === undefined ? {} : { created };
  return jsonLine({ kind: 'topic', ...fact, topic: topicObject(topic) });
}

/** What is deleted with a topic. */
export function contentText(topic: TopicDescription): string {
  const { delayedCount = 0 } = topic;
  const waiting = delayedCount === 0 ? '' : `, and ${delayedCount} that are not yet due`;
  return `${plural(messageCountOf(topic), 'message')} in ${plural(topic.queueCount, 'queue')}${waiting}`;
}

export function topicDeletedJson(
  topic: TopicDescription,
  isDryRun: boolean,
  plan?: DiscardPlan,
): string {
  return jsonLine({
    kind: 'topicDeleted',
    isDryRun,
    topic: topicObject(topic),
    discards: planJson(plan),
  });
}

export function topicPreviewJson(preview: {
  readonly before: TopicDescription;
  readonly topic: TopicDescription;
  readonly expiredCount: number;
}): string {
  return jsonLine({
    kind: 'topic',
    isDryRun: true,
    before: topicObject(preview.before),
    topic: topicObject(preview.topic),
    expiredCount: String(preview.expiredCount),
  });
}

const SWITCHES = WORDED_TOPIC_SETTINGS.filter(({ form }) => form === 'switch');
const OPTIONAL_NUMBERS = [
  'maxRetentionMs',
  'liteExpiryMs',
  ...TOPIC_SETTING_LIST.flatMap(({ form, name }) => (form === 'duration' ? name : [])),
  'sizeBytes',
  'storedPerMinute',
  'storedBytesPerMinute',
  'deliveredPerMinute',
  'deliveredBytesPerMinute',
] as const;

function topicObject(topic: TopicDescription): object {
  return {
    name: topic.topic,
    queueCount: topic.queueCount,
    isFixed: topic.isFixed,
    permission: permissionText(topic.permission),
    messageTypes: topic.messageTypes.map(messageTypeName),
    createdAt: timeText(topic.createdAtMs),
    minRetentionMs: String(topic.minRetentionMs),
    ...Object.fromEntries(SWITCHES.map(({ name, option }) => [option, topic[name] === true])),
    keepsOwed: topic.keepsOwed === true || topic.keepsUnconsumed === true,
    messageCount: String(messageCountOf(topic)),
    ...Object.fromEntries(OPTIONAL_NUMBERS.map((name) => [name, topic[name]?.toString()])),
    delayedCount: String(topic.delayedCount ?? 0),
    nextDeliveryAt: topic.nextDeliveryAtMs === undefined ? null : timeText(topic.nextDeliveryAtMs),
    queues: located(topic).map(
      ({ queueId, minOffset, nextOffset, priority, brokerGroup, fixed }) => ({
        queueId,
        brokerGroup,
        storedIn: fixed?.holders,
        firstOffset: String(minOffset),
        nextOffset: String(nextOffset),
        ...(priority !== undefined && { priority }),
      }),
    ),
  };
}

function located({ queues }: TopicDescription) {
  return queues as readonly Located<(typeof queues)[number]>[];
}

export function permissionText(permission: number): string {
  const read = permission & PERMISSION_READ ? 'read' : '';
  const write = permission & PERMISSION_WRITE ? 'write' : '';
  return [read, write].filter((word) => word !== '').join('+') || 'none';
}

function timeText(atMs: number): string {
  return new Date(atMs).toISOString();
}
