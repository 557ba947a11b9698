/** Messages as applications write and read them, and their form on the wire. */
import { EXPANDED_SIZE_BYTES_MAX, expandBody } from '../../protocol/compression/compressed-body.ts';
import { ENCODING, MESSAGE_TYPE } from '../../protocol/grpc-v2/enums.ts';
import { msToWireTime, wireTimeToMs } from '../../protocol/grpc-v2/time.ts';
import type { WireMessage } from '../../protocol/grpc-v2/types.ts';
import { oncePropertiesOf } from '../../protocol/message/once-key.ts';

export interface NewMessage {
  readonly topic: string;
  /** Text is sent as UTF-8. */
  readonly body: Uint8Array | string;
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
  /** The earliest delivery time. */
  readonly deliverAt?: Date;
  /** Higher priorities are delivered first. */
  readonly priority?: number;
}

export interface Receipt {
  readonly messageId: string;
  /** The handle that recalls a delayed message. */
  readonly recallHandle: string | null;
}

export interface Subscription {
  readonly topic: string;
  readonly group: string;
  /** A tag filter, such as `paid` or `paid || refunded`. Default: every message. */
  readonly tag?: string;
  /** An SQL filter instead of a tag, such as `amount > 100 AND region = 'eu'`. */
  readonly sql?: string;
}

export interface ReceiveOptions extends Subscription {
  /** How many messages to receive at most. Default: 32, the maximum. */
  readonly count?: number;
  /** How long to wait for the first message. Default: 5 s. */
  readonly waitMs?: number;
  /** A message that is not acknowledged within this time is redelivered. Default: 60 s. */
  readonly invisibleMs?: number;
  readonly signal?: AbortSignal;
}

export interface ReceivedMessage extends MessageContent {
  /** The delivery attempt; 1 for the first delivery. */
  readonly attempt: number;
  /** Marks the message as consumed for this consumer group. */
  ack(): Promise<void>;
  /** Redelivers the message after this time. After `receive`, it also extends the time for processing it. */
  comeAgainAfter(ms: number): Promise<void>;
}

export interface MessageContent {
  readonly id: string;
  readonly topic: string;
  readonly body: Buffer;
  readonly tag: string | null;
  readonly keys: readonly string[];
  readonly properties: Readonly<Record<string, string>>;
  readonly messageGroup: string | null;
  readonly priority: number | null;
  readonly sentAt: Date;
}

export function wireMessageOf(
  { topic, body, properties = {}, ...rest }: NewMessage,
  messageId: string,
  isTransactional: boolean,
): object {
  const { tag, keys = [], messageGroup, deliverAt, priority } = rest;
  const system = {
    messageId,
    keys,
    bodyEncoding: ENCODING.identity,
    messageType: isTransactional ? MESSAGE_TYPE.transaction : typeOf(rest),
    ...(tag !== undefined && { tag }),
    ...(messageGroup !== undefined && { messageGroup }),
    ...(deliverAt !== undefined && { deliveryTimestamp: msToWireTime(deliverAt.getTime()) }),
    ...(priority !== undefined && { priority }),
  };
  const bytes = typeof body === 'string' ? Buffer.from(body) : body;
  return {
    topic: { name: topic },
    userProperties: { ...properties, ...oncePropertiesOf(rest.onceKey, rest.onceSince?.getTime()) },
    systemProperties: system,
    body: bytes,
  };
}

function typeOf({ messageGroup, deliverAt, priority }: Omit<NewMessage, 'topic' | 'body'>): number {
  if (messageGroup !== undefined) return MESSAGE_TYPE.fifo;
  if (deliverAt !== undefined) return MESSAGE_TYPE.delay;
  return priority === undefined ? MESSAGE_TYPE.normal : MESSAGE_TYPE.priority;
}

export function contentOf({ topic, userProperties, ...rest }: WireMessage): MessageContent {
  const system = rest.systemProperties;
  const isCompressed = system?.bodyEncoding === ENCODING.gzip;
  // A body that cannot be expanded is passed on unchanged.
  const body = (isCompressed ? expandBody(rest.body, EXPANDED_SIZE_BYTES_MAX) : null) ?? rest.body;
  const born = system?.bornTimestamp ?? null;
  return {
    id: system?.messageId ?? '',
    topic: topic?.name ?? '',
    // No copy is needed: nothing else keeps the received buffer.
    body: Buffer.from(body.buffer, body.byteOffset, body.byteLength),
    tag: system?.tag ?? null,
    keys: system?.keys ?? [],
    properties: { ...userProperties },
    messageGroup: system?.messageGroup ?? null,
    priority: system?.priority ?? null,
    sentAt: new Date((born === null ? null : wireTimeToMs(born)) ?? 0),
  };
}
