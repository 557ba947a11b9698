/**
 * The messages of each message group in their order. Consume queue units say the order key of a message; the key
 * index, which forgets messages with the log, leads from one message of a group to the next one of its queue.
 */
import { QueueOffset } from '../../../../base/units.ts';
import { indexedKey, prefixEnd, readU64Key, TABLE, u32Key, u64Key } from '../../kv/key-codec.ts';
import type { Overlay } from '../../kv/overlay.ts';
import type { ConsumeQueues } from './consume-queues.ts';

/** No word of KEYS begins with this byte, because the byte ends a property. */
export const ORDER_MARK_BYTE = 2;
const MARK = String.fromCharCode(ORDER_MARK_BYTE);

export interface QueueName {
  readonly topicNumber: number;
  readonly queueId: number;
}

export interface OrderedMessage {
  readonly queueId: number;
  readonly queueOffset: QueueOffset;
  readonly orderKey: number;
}

/** The extra key under which an ordered message is indexed. */
export function orderIndexKey({ queueId, queueOffset, orderKey }: OrderedMessage): string {
  return indexedKey(MARK + u32Key(queueId) + u32Key(orderKey) + u64Key(queueOffset));
}

export class MessageOrder {
  readonly #overlay: Overlay;
  readonly #queues: ConsumeQueues;

  constructor(overlay: Overlay, queues: ConsumeQueues) {
    this.#overlay = overlay;
    this.#queues = queues;
  }

  /** The message's order key; 0 without a message group, and outside the queue. */
  keyAt({ topicNumber, queueId }: QueueName, at: QueueOffset): number {
    return this.#queues.orderKey(topicNumber, queueId, at);
  }

  /** The offsets in a range of the messages with the order key. The range's end is exclusive. */
  *offsets(
    { topicNumber, queueId }: QueueName,
    orderKey: number,
    from: QueueOffset,
    to: QueueOffset,
  ): Generator<QueueOffset> {
    const keyOf = (queueOffset: QueueOffset): string => {
      const key = orderIndexKey({ queueId, queueOffset, orderKey });
      return TABLE.key + u32Key(topicNumber) + key;
    };
    const first = keyOf(from);
    const offsetAt = first.length - OFFSET_SIZE_BYTES;
    for (const { key } of this.#overlay.range(first, prefixEnd(first.slice(0, offsetAt)))) {
      const queueOffset = QueueOffset(readU64Key(key, offsetAt));
      if (queueOffset >= to) return;
      yield queueOffset;
    }
  }
}

const OFFSET_SIZE_BYTES = 8;
