/** The consumer groups of a topic. */
import type { Topic } from '../topics/topic-table.ts';

interface Sources {
  readonly topicAccounts: { get(topicNumber: number): object | null };
  readonly groupAccounts: { namesOf(topicNumber: number): Iterable<string> };
  readonly consumerOffsets: { groupsOf(topicNumber: number): readonly string[] };
  readonly subscribers: { groupsOf(topic: string): readonly string[] };
}

/** The groups with an offset in the topic or a subscription to it, unordered. A deleted group may have kept its offsets. */
export function groupsOfTopic(tables: Sources, { number, config }: Topic): Set<string> {
  // A group has one account, but a row of progress for each queue.
  const isCounted = tables.topicAccounts.get(number) !== null;
  const groups = new Set(
    isCounted ? tables.groupAccounts.namesOf(number) : tables.consumerOffsets.groupsOf(number),
  );
  for (const group of tables.subscribers.groupsOf(config.topic)) groups.add(group);
  return groups;
}
