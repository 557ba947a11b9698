/** Counts the dead letters that have not been replayed. */
import type { GroupDescription } from './broker-api.ts';

/** Otherwise the counts are those of a topic that other consumer groups may share. */
export function hasOwnLetters({
  group,
  deadLetterTopic,
}: Pick<GroupDescription, 'group' | 'deadLetterTopic'>): boolean {
  return deadLetterTopic === null || deadLetterTopic === `%DLQ%${group}`;
}

export function unreplayedOf({ deadLetters }: Pick<GroupDescription, 'deadLetters'>): number {
  return deadLetters === null ? 0 : deadLetters.messageCount - deadLetters.replayedCount;
}
