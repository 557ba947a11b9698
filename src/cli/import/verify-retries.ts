/** What the comparison of queues cannot tell about retries: whether the right group gets them. */
import { importsInto, type QueuePart } from '../../client/stored-queues.ts';
import { type ImportPlan, sourceOf } from './plan.ts';
import { RETRY } from './retry-owners.ts';

export interface RetryCount {
  readonly group: string;
  readonly topic: string;
  readonly count: number;
}

/** Retries here that are another group's. Versions up to 0.4.0 chose the group by the name of the topic alone. */
export function foreignRetries(
  parts: ReadonlyMap<string, readonly QueuePart[]>,
  plan: ImportPlan,
): readonly RetryCount[] {
  return [...parts].flatMap(([topic, own]) => {
    if (!topic.startsWith(RETRY)) return [];
    const others = plan.topics.filter((each) => each.retriesOf !== null && each.topic !== topic);
    const theirs = new Set(
      others.flatMap(({ queues }) => queues.map((queue) => sourceOf(queue, topic))),
    );
    let count = 0;
    for (const part of own) {
      for (const { source, first, next } of importsInto(part))
        if (theirs.has(source)) count += Math.max(0, next - Math.max(first, part.queue.min));
    }
    return count === 0 ? [] : [{ group: topic.slice(RETRY.length), topic, count }];
  });
}
