/** Counts the dead letters that have not been replayed. */
import type { GroupDescription } from './broker-api.ts';

export function unreplayedOf({ deadLetters }: Pick<GroupDescription, 'deadLetters'>): number {
  return deadLetters === null ? 0 : deadLetters.messageCount - deadLetters.replayedCount;
}
