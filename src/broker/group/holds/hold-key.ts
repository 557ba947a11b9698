/** One decision at a time about one held message (consume/message-locks.ts). */
import type { PhysicalOffset } from '../../../base/units.ts';

export function holdKey({
  topic,
  holdId,
}: {
  readonly topic: string;
  readonly holdId: PhysicalOffset;
}): string {
  // Locks of deliveries begin with the name of a group, and have two blanks more.
  return `${topic} ${holdId}`;
}
