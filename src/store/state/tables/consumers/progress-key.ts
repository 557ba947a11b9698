/** The part that the keys of a group's progress and deliveries share: topic number, group, queue id. */
import { readU32Key, textKey, textOf, u32Key } from '../../kv/key-codec.ts';

/** Names one queue as one group sees it. */
export interface ProgressKey {
  readonly group: string;
  readonly topicNumber: number;
  readonly queueId: number;
}

export const QUEUE_ID_SIZE_BYTES = 4;
/** The group's name follows the topic number and the name's length. */
const GROUP_AT = 4 + 2;

const RECENT_COUNT = 16;
/** Recent keys by queue id. Acknowledgements alternate among a few queues, and each new string would have to be hashed again. */
const recent = new Array<(ProgressKey & { readonly suffix: string }) | null>(RECENT_COUNT).fill(
  null,
);

export function suffixOf({ group, topicNumber, queueId }: ProgressKey): string {
  const known = recent[queueId % RECENT_COUNT];
  if (known?.queueId === queueId && known.topicNumber === topicNumber && known.group === group)
    return known.suffix;
  const suffix = u32Key(topicNumber) + textKey(group) + u32Key(queueId);
  recent[queueId % RECENT_COUNT] = { group, topicNumber, queueId, suffix };
  return suffix;
}

export function keyOf(suffix: string): ProgressKey {
  const queueIdAt = suffix.length - QUEUE_ID_SIZE_BYTES;
  return {
    topicNumber: readU32Key(suffix, 0),
    group: textOf(suffix.slice(GROUP_AT, queueIdAt)),
    queueId: readU32Key(suffix, queueIdAt),
  };
}
