/** Messages as applications write and read them, and their form on the wire. */
import { EXPANDED_SIZE_BYTES_MAX, expandBody } from '../../protocol/compression/compressed-body.ts';
import { ENCODING, MESSAGE_TYPE } from '../../protocol/grpc-v2/enums.ts';
import { msToWireTime, wireTimeToMs } from '../../protocol/grpc-v2/time.ts';
import type { WireMessage, WireTime } from '../../protocol/grpc-v2/types.ts';
import { oncePropertiesOf } from '../../protocol/message/once-key.ts';
import type { BodyOf, Topic, ValueOf } from './typed-topics.ts';

export interface NewMessage<T extends Topic = string> {
  readonly topic: T;
  /** Text is sent as UTF-8, and the value for a typed topic as JSON. */
  readonly body: BodyOf<T>;
  readonly tag?: string;
  /** Keys by which the message can be found. */
  readonly keys?: readonly string[];
  readonly properties?: Readonly<Record<string, string>>;
  /** A topic that was set up with `--once` stores one message for this key within its period. */
  readonly onceKey?: string;
  /** When the key can first have been sent. The send is refused if the topic's keys do not reach back that far. */
  readonly onceSince?: Date;
  /** Messages of one message group are consumed in order. */
  readonly messageGroup?: string;
  /** Only the subscribers of this lite topic get the message, in order. */
  readonly liteTopic?: string;
  /** The earliest delivery time. */
  readonly deliverAt?: Date;
  /** Higher priorities are delivered first. */
  readonly priority?: number;
}

export interface Abortable {
  /** Ends the call, which then rejects with the reason of the signal. */
  readonly signal?: AbortSignal | undefined;
}

export interface Receipt {
  readonly topic: string;
  readonly messageId: string;
  /** The handle that recalls a delayed message. */
  readonly recallHandle: string | null;
  /** The message, or its once key, was stored before. This is the receipt of that time. */
  readonly isDuplicate: boolean;
  /** Where the message is. RocketMQ does not tell the parts that may be null. A delayed message has no place yet. */
  readonly queueOffset: number;
  readonly queueId: number | null;
  readonly physicalOffset: number | null;
  readonly brokerGroup: string | null;
}

export interface Subscription<T extends Topic = string> extends Abortable {
  readonly topic: T;
  readonly group: string;
  /** A tag filter, such as `paid` or `paid || refunded`. Default: every message. */
  readonly tag?: string;
  /** An SQL filter instead of a tag, such as `amount > 100 AND region = 'eu'`. */
  readonly sql?: string;
}

export interface ReceiveOptions<T extends Topic = string> extends Subscription<T> {
  /** How many messages to receive at most. Default: 32. */
  readonly count?: number;
  /** How long to wait for the first message. Default: 5 s. */
  readonly waitMs?: number;
  /** A message that is not acknowledged within this time is redelivered. Default: 60 s. */
  readonly invisibleMs?: number;
}

export interface ConsumeOptions<T extends Topic = string> extends Omit<Subscription<T>, 'topic'> {
  readonly topic: T | readonly T[];
  /** Handlers that run at the same time. Default: 16, and 1 for batches. */
  readonly concurrency?: number;
  /** Receives the messages of these lite topics, instead of the topic's own. */
  readonly liteTopics?: readonly string[];
}

export interface ReceivedMessage<T extends Topic = string> extends MessageContent {
  /** What the schema of a typed topic has made of the body. */
  readonly value: ValueOf<T>;
  /** The delivery attempt; 1 for the first delivery. */
  readonly attempt: number;
  readonly queueId: number;
  readonly queueOffset: number;
  readonly storedAt: Date;
  /** For a dead letter: the message that it was. */
  readonly deadLetterOf: { readonly topic: string; readonly id: string } | null;
  /** Marks the message as consumed for this consumer group. */
  ack(): Promise<void>;
  /** Redelivers the message after this time. After `receive`, it also extends the time for processing it. */
  comeAgainAfter(ms: number): Promise<void>;
  /** Makes the message a dead letter now, whatever attempts it has left. */
  deadLetter(why?: unknown): Promise<void>;
}

export interface MessageContent {
  readonly id: string;
  readonly topic: string;
  readonly body: Buffer;
  readonly tag: string | null;
  readonly keys: readonly string[];
  readonly properties: Readonly<Record<string, string>>;
  readonly messageGroup: string | null;
  readonly liteTopic: string | null;
  readonly priority: number | null;
  readonly sentAt: Date;
}

export function wireMessageOf(
  message: NewMessage,
  messageId: string,
  messageType: number,
  nowMs: number,
): object {
  const { body, deliverAt, onceKey, onceSince, properties } = message;
  const hasOnce = onceKey !== undefined || onceSince !== undefined;
  return {
    topic: { name: message.topic },
    userProperties: hasOnce
      ? { ...properties, ...oncePropertiesOf(onceKey, onceSince?.getTime()) }
      : properties,
    systemProperties: {
      messageId,
      messageType,
      bodyEncoding: ENCODING.identity,
      bornTimestamp: msToWireTime(nowMs),
      keys: message.keys,
      tag: message.tag,
      messageGroup: message.messageGroup,
      liteTopic: message.liteTopic,
      priority: message.priority,
      deliveryTimestamp: deliverAt && msToWireTime(deliverAt.getTime()),
    },
    body: typeof body === 'string' ? Buffer.from(body) : body,
  };
}

export function typeOf({ messageGroup, liteTopic, deliverAt, priority }: NewMessage): number {
  if (messageGroup !== undefined) return MESSAGE_TYPE.fifo;
  if (liteTopic !== undefined) return MESSAGE_TYPE.lite;
  if (deliverAt !== undefined) return MESSAGE_TYPE.delay;
  return priority === undefined ? MESSAGE_TYPE.normal : MESSAGE_TYPE.priority;
}

export function contentOf({
  topic,
  userProperties,
  body: sent,
  systemProperties: system,
}: WireMessage): MessageContent {
  const isCompressed = system?.bodyEncoding === ENCODING.gzip;
  // A body that cannot be expanded is passed on unchanged.
  const body = (isCompressed ? expandBody(sent, EXPANDED_SIZE_BYTES_MAX) : null) ?? sent;
  return {
    id: system?.messageId ?? '',
    topic: topic?.name ?? '',
    // No copy is needed: nothing else keeps the received buffer.
    body: Buffer.from(body.buffer, body.byteOffset, body.byteLength),
    tag: system?.tag ?? null,
    keys: system?.keys ?? [],
    properties: { ...userProperties },
    messageGroup: system?.messageGroup ?? null,
    liteTopic: system?.liteTopic ?? null,
    priority: system?.priority ?? null,
    sentAt: dateOf(system?.bornTimestamp),
  };
}

export function dateOf(time: WireTime | null | undefined): Date {
  return new Date((time && wireTimeToMs(time)) ?? 0);
}
