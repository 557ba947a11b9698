/** Sums up what a survey says about the export. Pure. */
import {
  evenEndOf,
  type GroupSurvey,
  importsInto,
  partsByTopic,
  type QueuePart,
} from '../../client/stored-queues.ts';
import { groupOfRetryTopic, isLiteHome } from '../../protocol/reserved-topics.ts';
import type { ExportState, Waiting } from './advice.ts';
import { progressOf } from './progress.ts';

/** Whether the topic's messages are copied. */
type IsExported = (topic: string) => boolean;

export function sum(counts: readonly number[]): number {
  return counts.reduce((total, count) => total + count, 0);
}

export function countsOf(
  surveys: readonly GroupSurvey[],
  isExported: IsExported,
): Pick<ExportState, 'behindCount' | 'lostCount' | 'repeatedCount'> {
  const parts = [...partsByTopic(surveys)].flatMap(([topic, all]) =>
    isExported(topic) ? all : [],
  );
  const progresses = parts.flatMap((part) => progressOf(part) ?? []);
  return {
    behindCount: sum(parts.map(behindCountOf)),
    lostCount: sum(progresses.map(({ lostCount }) => lostCount)),
    repeatedCount: sum(progresses.map(({ repeatedCount }) => repeatedCount)),
  };
}

export function behindCountOf(part: QueuePart): number {
  const { exported, min, next } = part.queue;
  const from = exported?.next ?? min;
  const imported = importsInto(part).map((row) => evenEndOf(row) - Math.max(row.first, from));
  return next - from - sum(imported.map((count) => Math.max(0, count)));
}

export function waitingOf(
  surveys: readonly GroupSurvey[],
  isExported: IsExported,
): readonly Waiting[] {
  const all = [...partsByTopic(surveys)].flatMap(([topic, parts]): readonly Waiting[] => {
    const topics = [...new Set(parts.map((part) => part.topic))];
    const isRetry = groupOfRetryTopic(topic) !== null;
    // Nobody misses traces, or the retries of a deleted group.
    const isMissed = !isExported(topic) && !isRetry && !topic.startsWith('RMQ_SYS_');
    const stayCount = sum(parts.map(isLiteHome(topic) ? unconsumedCountOf : storedCountOf));
    const delayedCount = sum(topics.map((each) => each.delayedCount));
    return [
      { kind: isRetry ? 'retry' : 'delayed', topic, count: delayedCount },
      { kind: 'transaction', topic, count: sum(topics.map((each) => each.transactionCount)) },
      { kind: 'notExported', topic, count: isMissed ? stayCount : 0 },
    ];
  });
  return all.filter(({ count }) => count > 0).sort((a, b) => (a.topic < b.topic ? -1 : 1));
}

function storedCountOf({ queue }: QueuePart): number {
  return queue.next - queue.min;
}

/** The unconsumed count of the group that has the most messages left. */
function unconsumedCountOf(part: QueuePart): number {
  const { groups, next } = part.queue;
  if (groups.length === 0) return storedCountOf(part);
  return Math.max(...groups.map((each) => next - each.next + each.openCount));
}
