/** Messages as applications write and read them, and their form on the wire. */
import { EXPANDED_SIZE_BYTES_MAX, expandBody } from '../../protocol/compression/compressed-body.ts';
import { ENCODING, MESSAGE_TYPE } from '../../protocol/grpc-v2/enums.ts';
import { msToWireTime, wireTimeToMs } from '../../protocol/grpc-v2/time.ts';
import type { WireMessage } from '../../protocol/grpc-v2/types.ts';

export interface NewMessage {
  readonly topic: string;
  /** Text is sent as UTF-8. */
  readonly body: Uint8Array | string;
  readonly tag?: string;
  /** To find it by. */
  readonly keys?: readonly string[];
  readonly properties?: Readonly<Record<string, string>>;
  /** Messages of one group are consumed one after the other. */
  readonly messageGroup?: string;
  /** Not before. */
  readonly deliverAt?: Date;
  /** The highest comes first. */
  readonly priority?: number;
}

export interface Receipt {
  readonly messageId: string;
  /** Takes back a message that waits for its time. */
  readonly recallHandle: string | null;
}

export interface Subscription {
  readonly topic: string;
  readonly group: string;
  /** `paid`, `paid || refunded`. Default: every message. */
  readonly tag?: string;
  /** Instead of a tag: `amount > 100 AND region = 'eu'`. */
  readonly sql?: string;
}

export interface ReceiveOptions extends Subscription {
  /** Default: 32, the maximum. */
  readonly count?: number;
  /** Until a message comes. Default: 5 s. */
  readonly waitMs?: number;
  /** A message that is not acknowledged by then comes again. Default: 60 s. */
  readonly invisibleMs?: number;
  readonly signal?: AbortSignal;
}

export interface ReceivedMessage extends MessageContent {
  /** 1 when it comes for the first time. */
  readonly attempt: number;
  /** The group is done with it. */
  ack(): Promise<void>;
  /** It comes again after this time from now on; also to go on working on it. */
  comeAgainAfter(ms: number): Promise<void>;
}

/** What a message says of itself. */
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
    userProperties: properties,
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
  // What cannot be expanded is handed on as it came.
  const body = (isCompressed ? expandBody(rest.body, EXPANDED_SIZE_BYTES_MAX) : null) ?? rest.body;
  const born = system?.bornTimestamp ?? null;
  return {
    id: system?.messageId ?? '',
    topic: topic?.name ?? '',
    // A view of what came with it, which nobody else keeps.
    body: Buffer.from(body.buffer, body.byteOffset, body.byteLength),
    tag: system?.tag ?? null,
    keys: system?.keys ?? [],
    properties: { ...userProperties },
    messageGroup: system?.messageGroup ?? null,
    priority: system?.priority ?? null,
    sentAt: new Date((born === null ? null : wireTimeToMs(born)) ?? 0),
  };
}
