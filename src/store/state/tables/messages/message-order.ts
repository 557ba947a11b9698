/**
 * The messages of each message group in their order. Consume queue units say the order key of a message; the key
 * index, which forgets messages with the log, leads from one message of a group to the next one of its queue.
 */
import { ByteBuilder } from '../../../../base/byte-builder.ts';
import { QueueOffset } from '../../../../base/units.ts';
import { indexedKey, prefixEnd, readU64Key, TABLE } from '../../kv/key-codec.ts';
import type { Overlay } from '../../kv/overlay.ts';
import type { Queues } from './queues.ts';

/** No word of KEYS begins with this byte, because the byte ends a property. */
export const ORDER_MARK_BYTE = 2;
/** A queue id, an order key and a queue offset follow the mark. */
const NUMBERS_SIZE_BYTES = 16;
const KEY_START = indexedKey(
  String.fromCharCode(ORDER_MARK_BYTE).padEnd(1 + NUMBERS_SIZE_BYTES),
).slice(0, -NUMBERS_SIZE_BYTES);

export interface QueueName {
  readonly topicNumber: number;
  readonly queueId: number;
}

export interface OrderedMessage {
  readonly queueId: number;
  readonly queueOffset: QueueOffset;
  readonly orderKey: number;
}

/** Appends the extra key under which an ordered message is indexed, as `indexedKey` (key-codec.ts) would encode it. */
export function writeOrderKey(target: ByteBuilder, message: OrderedMessage): ByteBuilder {
  target.binary(KEY_START).u32(message.queueId).u32(message.orderKey);
  return target.u64(message.queueOffset);
}

export class MessageOrder {
  readonly #overlay: Overlay;
  readonly #queues: Queues;
  readonly #key = new ByteBuilder();

  constructor(overlay: Overlay, queues: Queues) {
    this.#overlay = overlay;
    this.#queues = queues;
  }

  /** The message's order key; 0 without a message group, and outside the queue. */
  keyAt({ topicNumber, queueId }: QueueName, at: QueueOffset): number {
    return this.#queues.orderKey(topicNumber, queueId, at);
  }

  /** The offsets in [from, to) that are no gap. */
  count({ topicNumber, queueId }: QueueName, from: number, to: number): number {
    return this.#queues.count(topicNumber, queueId, from, to);
  }

  gapCount({ topicNumber, queueId }: QueueName, from: number, to: number): number {
    return this.#queues.gapCount(topicNumber, queueId, from, to);
  }

  /** The offsets in a range of the messages with the order key. The range's end is exclusive. */
  *offsets(
    { topicNumber, queueId }: QueueName,
    orderKey: number,
    from: QueueOffset,
    to: QueueOffset,
  ): Generator<QueueOffset> {
    const carried = this.#queues.carried.of(topicNumber, queueId);
    // The index may have dead rows before the first offset of the consume queue.
    const indexedFrom =
      carried === null ? from : this.#queues.dense.range(topicNumber, queueId).min;
    if (carried !== null) yield* carried.inOrder(orderKey, from, Math.min(to, indexedFrom));
    const queueOffset = QueueOffset(Math.max(from, indexedFrom));
    const start = this.#key.clear().binary(TABLE.key).u32(topicNumber);
    const first = writeOrderKey(start, { queueId, queueOffset, orderKey }).toString();
    const offsetAt = first.length - OFFSET_SIZE_BYTES;
    for (const { key } of this.#overlay.range(first, prefixEnd(first.slice(0, offsetAt)))) {
      const at = QueueOffset(readU64Key(key, offsetAt));
      if (at >= to) return;
      yield at;
    }
  }
}

const OFFSET_SIZE_BYTES = 8;
