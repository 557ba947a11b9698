/** Retry policy and progress of consumer groups, as text and as JSON. */

import type { Located } from '../../client/every-group.ts';
import type { GroupDescription } from '../../protocol/broker-api.ts';
import type { DiscardPlan } from '../../protocol/requests/discards.ts';
import { hasOwnLetters } from '../../protocol/unreplayed.ts';
import { planJson } from '../output/discards.ts';
import { jsonLine } from '../output/json.ts';
import {
  type Cell,
  type Column,
  cell,
  fittingTable,
  type Paint,
  plural,
  timeText,
} from '../output/text.ts';

const LIST_COLUMNS: readonly Column[] = [
  { title: 'group', align: 'left' },
  { title: 'attempts', align: 'right' },
  { title: 'backoff', align: 'left' },
  { title: 'dead letters', align: 'right' },
  { title: 'replayed', align: 'right' },
];

export function groupListText(
  groups: readonly GroupDescription[],
  width: number,
  paint: Paint,
): string {
  const rows = groups.map((group) => [
    nameCell(group),
    cell(group.maxAttempts),
    cell(backoffText(group)),
    cell(letterCount(group)),
    cell(group.deadLetters?.replayedCount ?? 0),
  ]);
  return `${fittingTable(LIST_COLUMNS, rows, { dispensable: ['backoff', 'attempts'] }, width, paint).join('\n')}\n`;
}

export function nameCell({ group, isPartlyPaused, isPaused }: GroupDescription): Cell {
  return isPaused
    ? cell(`${group} (${isPartlyPaused ? 'partly ' : ''}paused)`, 'bad')
    : cell(group);
}

function pauseText({ group, isPartlyPaused }: GroupDescription): string {
  return `${isPartlyPaused ? 'in some broker groups, ' : ''}until: mq-raft group resume ${group}`;
}

export function policyLines(group: GroupDescription, paint: Paint): readonly string[] {
  const { maxAttempts, deadLetterTopic, deadLetters } = group;
  const grave = deadLetterTopic ?? 'its dead-letter topic';
  const label = (text: string): string => paint(`  ${text.padEnd('dead letters'.length)}  `, 'dim');
  const lines = [
    ...(group.isPaused ? [`${label('paused')}${paint(pauseText(group), 'bad')}`] : []),
    `${label('attempts')}${maxAttempts}, then to ${grave}`,
    `${label('backoff')}${backoffText(group)}`,
    ...(group.holdsOrder ? [`${label('order')}a dead letter holds its message group`] : []),
    ...(group.isWildcard ? [`${label('lite topics')}all, without subscribing`] : []),
    ...(liteModelOf(group) === 'exclusive' ? [`${label('lite topics')}one consumer each`] : []),
  ];
  if (deadLetters === null) return lines;
  const { replayedCount, lastAtMs } = deadLetters;
  const last = `the last one ${timeText(lastAtMs)}`;
  return [
    ...lines,
    `${label('dead letters')}${letterCount(group)}, ${replayedCount} replayed, ${last}`,
  ];
}

/** What is deleted with a group. Dead letters in a custom topic are kept. */
export function ownText(group: GroupDescription): string {
  const topicCount = new Set(group.queues.map(({ topic }) => topic)).size;
  const letters = hasOwnLetters(group) ? (group.deadLetters?.messageCount ?? 0) : 0;
  return `offsets in ${plural(topicCount, 'topic')} and ${plural(letters, 'dead letter')}`;
}

/** Names a custom dead-letter topic, because other groups may share it. */
export function letterCount(group: GroupDescription): string {
  const { deadLetterTopic, deadLetters } = group;
  const count = String(deadLetters?.messageCount ?? 0);
  return hasOwnLetters(group) || deadLetters === null ? count : `${count} in ${deadLetterTopic}`;
}

export function liteModelOf({
  isExclusive,
  isWildcard,
}: Pick<GroupDescription, 'isExclusive' | 'isWildcard'>) {
  if (isWildcard) return 'wildcard';
  return isExclusive ? 'exclusive' : 'shared';
}

export function backoffText({ retry }: GroupDescription): string {
  if (retry === null) return '1s to 2h, as RocketMQ';
  const { firstMs, lastMs, delaysMs } = retry;
  if (delaysMs !== undefined) return delaysMs.map(delayText).join();
  if (firstMs === lastMs) return `${delayText(firstMs)} each time`;
  return `${delayText(firstMs)}, doubled up to ${delayText(lastMs)}`;
}

const MS_PER_UNIT = { h: 3_600_000, m: 60_000, s: 1_000 } as const;

/** In the form that options accept: `90s`, `2h`. */
function delayText(ms: number): string {
  for (const [unit, each] of Object.entries(MS_PER_UNIT)) {
    if (ms % each === 0) return `${ms / each}${unit}`;
  }
  return `${ms}ms`;
}

export function groupListJson(groups: readonly GroupDescription[]): string {
  return jsonLine({ kind: 'groupList', groups: groups.map(groupObject) });
}

export function groupDeletedJson(
  group: GroupDescription,
  isDryRun: boolean,
  plan?: DiscardPlan,
): string {
  return jsonLine({
    kind: 'groupDeleted',
    isDryRun,
    group: groupObject(group),
    discards: planJson(plan),
  });
}

export function groupJson(
  group: GroupDescription,
  facts: { readonly created?: boolean; readonly isDryRun: boolean },
): string {
  const queues = group.queues.map(queueObject);
  return jsonLine({ kind: 'group', ...facts, group: { ...groupObject(group), queues } });
}

export function queueObject(queue: Located<GroupDescription['queues'][number]>): object {
  return {
    ...queue,
    nextOffset: String(queue.nextOffset),
    consumerOffset: String(queue.consumerOffset),
    lag: String(queue.lag),
    suspectCount: queue.suspectCount ?? 0,
  };
}

export function groupObject(group: GroupDescription): object {
  const { retry, deadLetters } = group;
  return {
    name: group.group,
    maxAttempts: group.maxAttempts,
    backoff: retry && { firstMs: retry.firstMs, lastMs: retry.lastMs, delaysMs: retry.delaysMs },
    deadLetterTopic: group.deadLetterTopic,
    liteModel: liteModelOf(group),
    onDeadLetter: group.holdsOrder ? 'hold' : 'continue',
    isPaused: group.isPaused === true,
    isPartlyPaused: group.isPartlyPaused === true,
    deadLetterCount: String(deadLetters?.messageCount ?? 0),
    replayedCount: String(deadLetters?.replayedCount ?? 0),
    lastDeadLetterAt: deadLetters === null ? null : new Date(deadLetters.lastAtMs).toISOString(),
    createdAt: new Date(group.createdAtMs).toISOString(),
  };
}
