/** The part that the keys of a group's progress and deliveries share: topic number, group, queue id. */
import { readU32Key, textKey, textOf, u32Key } from '../../derived/key-codec.ts';

/** Names one queue as one group sees it. */
export interface ProgressKey {
  readonly group: string;
  readonly topicNumber: number;
  readonly queueId: number;
}

export const QUEUE_ID_SIZE_BYTES = 4;
/** Behind the topic number and the length of the group. */
const GROUP_AT = 4 + 2;

/** Acknowledgements come in runs for one queue, and each new string would have to be hashed again. */
let last: (ProgressKey & { readonly suffix: string }) | null = null;

export function suffixOf({ group, topicNumber, queueId }: ProgressKey): string {
  if (last?.queueId !== queueId || last.topicNumber !== topicNumber || last.group !== group) {
    const suffix = u32Key(topicNumber) + textKey(group) + u32Key(queueId);
    last = { group, topicNumber, queueId, suffix };
  }
  return last.suffix;
}

export function keyOf(suffix: string): ProgressKey {
  const queueIdAt = suffix.length - QUEUE_ID_SIZE_BYTES;
  return {
    topicNumber: readU32Key(suffix, 0),
    group: textOf(suffix.slice(GROUP_AT, queueIdAt)),
    queueId: readU32Key(suffix, queueIdAt),
  };
}
