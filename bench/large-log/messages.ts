/** The messages of a large log. Message n goes to queue n modulo 20,000, and its id and key follow from n. */
import { viewOf, writeU64 } from '../../src/base/bytes.ts';
import { PhysicalOffset, QueueOffset } from '../../src/base/units.ts';
import {
  BORN_TIMESTAMP_AT,
  encodeMessageRecord,
  messageLayoutAt,
  PHYSICAL_OFFSET_AT,
  QUEUE_ID_AT,
  QUEUE_OFFSET_AT,
  SYS_FLAG,
} from '../../src/protocol/message/message-record.ts';
import { ONCE_PROPERTY } from '../../src/protocol/message/once-key.ts';

export const TOPIC_COUNT = 1_250;
export const QUEUES_PER_TOPIC = 16;
export const QUEUE_COUNT = TOPIC_COUNT * QUEUES_PER_TOPIC;
export const TOPICS = Array.from(
  { length: TOPIC_COUNT },
  (_, number) => `t${String(number).padStart(4, '0')}`,
);

export interface Shape {
  /** Messages take turns among the first queues. */
  readonly queueCount: number;
  /** The key of each is a once key. */
  readonly isKeyed: boolean;
}
export const ALL_QUEUES: Shape = { queueCount: QUEUE_COUNT, isKeyed: false };
export const ONE_KEYED_TOPIC: Shape = { queueCount: QUEUES_PER_TOPIC, isKeyed: true };

const DIGIT_COUNT = 8;
const HEX_DIGITS = Buffer.from('0123456789abcdef');
/** With the digits, an id is as long as that of a classic Java client. */
const ID_PREFIX = 'F111'.repeat(6);

export function topicOf(number: number): string {
  return TOPICS[Math.floor((number % QUEUE_COUNT) / QUEUES_PER_TOPIC)]!; // by modulo
}

export function keyOf(number: number): string {
  return number.toString(16).padStart(DIGIT_COUNT, '0');
}

/** Copies one record for each topic and changes its numbers, which is several times faster than encoding. */
export class MessageWriter {
  readonly sizeBytes: number;
  readonly #templates: readonly Uint8Array[];
  readonly #storeTimestampAt: number;
  readonly #idDigitsAt: number;
  readonly #keyAt: number;
  readonly #queueCount: number;
  #bytes: Uint8Array = new Uint8Array(0);
  #view = viewOf(this.#bytes);

  constructor(bodySizeBytes: number, { isKeyed, queueCount } = ALL_QUEUES) {
    this.#queueCount = queueCount;
    const body = Buffer.alloc(bodySizeBytes, 'm');
    this.#templates = TOPICS.map((topic) => templateOf(topic, body, isKeyed));
    const first = Buffer.from(this.#templates[0]!); // there are topics
    this.sizeBytes = first.length;
    this.#storeTimestampAt = messageLayoutAt(viewOf(first), 0).storeTimestampAt;
    this.#idDigitsAt = first.indexOf(ID_PREFIX) + ID_PREFIX.length;
    this.#keyAt = first.lastIndexOf(keyOf(0));
  }

  write(
    bytes: Uint8Array,
    at: number,
    message: Record<'number' | 'queueOffset' | 'physicalOffset' | 'atMs', number>,
  ): void {
    if (bytes !== this.#bytes) [this.#bytes, this.#view] = [bytes, viewOf(bytes)];
    const view = this.#view;
    const { number } = message;
    bytes.set(this.#templates[Math.floor((number % this.#queueCount) / QUEUES_PER_TOPIC)]!, at); // by modulo
    view.setUint32(at + QUEUE_ID_AT, number % QUEUES_PER_TOPIC);
    writeU64(view, at + QUEUE_OFFSET_AT, message.queueOffset);
    writeU64(view, at + PHYSICAL_OFFSET_AT, message.physicalOffset);
    writeU64(view, at + BORN_TIMESTAMP_AT, message.atMs);
    writeU64(view, at + this.#storeTimestampAt, message.atMs);
    for (let i = 0; i < DIGIT_COUNT; i++) {
      const digit = HEX_DIGITS[(number >>> (4 * (DIGIT_COUNT - 1 - i))) & 0xf]!; // by the mask
      bytes[at + this.#idDigitsAt + i] = digit;
      bytes[at + this.#keyAt + i] = digit;
    }
  }
}

function templateOf(topic: string, body: Uint8Array, isKeyed: boolean): Uint8Array {
  return encodeMessageRecord({
    topic,
    queueId: 0,
    queueOffset: QueueOffset(0),
    physicalOffset: PhysicalOffset(0),
    flag: 0,
    sysFlag: isKeyed ? SYS_FLAG.keyed : 0,
    bornTimestampMs: 0,
    bornHost: '127.0.0.1:1234',
    storeTimestampMs: 0,
    storeHost: '127.0.0.1:10911',
    reconsumeTimes: 0,
    body,
    properties: new Map([
      ['UNIQ_KEY', ID_PREFIX + keyOf(0)],
      [isKeyed ? ONCE_PROPERTY.stored : 'KEYS', keyOf(0)],
    ]),
  });
}
