/** What the comparison of queues cannot tell about retries: whether the right group gets them. */
import { importsInto, type QueuePart } from '../../client/stored-queues.ts';
import { MESSAGE_PROPERTY } from '../../protocol/message/message-properties.ts';
import { messageIdOf, type StoredMessage } from '../../protocol/message/message-record.ts';
import { type ImportPlan, sourceOf } from './plan.ts';
import { RETRY } from './retry-owners.ts';

/** Maximum retries whose originals are looked up. Further ones are reported as not read. */
const SOUGHT_MAX = 100_000;

export interface RetryCount {
  readonly group: string;
  readonly topic: string;
  readonly count: number;
}

/** A POP consumer gets the original of a retry again. Below feature level 5, a retry without one becomes a dead letter. */
export class Originals {
  unsoughtCount = 0;
  #count = 0;
  /** The groups that are owed a message, by its topic and id. */
  readonly #sought = new Map<string, Map<string, string[]>>();

  seek(retry: StoredMessage): void {
    if (++this.#count > SOUGHT_MAX) {
      this.unsoughtCount++;
      return;
    }
    const topic = retry.properties.get(MESSAGE_PROPERTY.retryTopic) ?? '';
    const [ids, id] = [
      this.#sought.get(topic) ?? new Map<string, string[]>(),
      messageIdOf(retry) ?? '',
    ];
    const group = retry.topic.slice(RETRY.length);
    this.#sought.set(topic, ids.set(id, [...(ids.get(id) ?? []), group]));
  }

  meet(message: StoredMessage): void {
    this.#sought.get(message.topic)?.delete(messageIdOf(message) ?? '');
  }

  /** @param isWhole whether all messages that the topic has ever had here were met */
  absent(isWhole: (topic: string) => boolean): readonly RetryCount[] {
    return [...this.#sought].flatMap(([topic, ids]) => {
      const counts = new Map<string, number>();
      for (const group of [...ids.values()].flat()) counts.set(group, (counts.get(group) ?? 0) + 1);
      return isWhole(topic) ? [...counts].map(([group, count]) => ({ group, topic, count })) : [];
    });
  }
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
