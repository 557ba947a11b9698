/** The contents of a message, as sent and as delivered. */
import { field, flag, message, text, u32, u64, type ValueOf } from '../wire/record-fields.ts';
import { body, isGzip, listOf, optional, orNull, properties } from './call-fields.ts';

const replyAddress = {
  clientId: field(1, text),
  correlationId: field(2, text),
  ttlMs: field(3, u64),
  clusterName: field(4, text),
};

/** Shared by sends and deliveries. A new field needs a number above those of `delivered`. */
export const contents = {
  topic: field(1, text),
  /** The producer's library assigns the id. Producers that are started alike give equal ids to different messages. */
  messageId: field(2, text),
  body: field(3, body),
  /** `gzip` stands for any compression; the first bytes of the body identify the format. */
  bodyEncoding: field(4, isGzip),
  tag: field(5, orNull(text)),
  keys: field(6, listOf(text)),
  userProperties: field(7, properties),
  bornTimestampMs: field(8, u64),
  /** `ip:port`; an IPv4 or IPv6 literal. */
  bornHost: field(9, text),
  traceContext: field(10, orNull(text)),
  /** Messages of the same message group are consumed in order. */
  messageGroup: field(20, optional(text), { since: 2 }),
  /** The earliest delivery time. */
  deliverAtMs: field(21, optional(u64), { since: 2 }),
  /** One of RocketMQ's 18 levels, from 1. Takes precedence over `deliverAtMs`. */
  delayLevel: field(22, optional(u32), { since: 2 }),
  /** The message was sent in a transaction. */
  isTransactional: field(25, optional(flag), { since: 2 }),
  /** The time from the send to the first transaction check. Absent: the broker's setting. */
  firstCheckAfterMs: field(26, optional(u64), { since: 2 }),
  /** Set in transactions of RocketMQ 4 clients: any producer of this group can answer a check. */
  producerGroup: field(28, optional(text), { since: 2 }),
  /** The producer waits for a reply, which classic consumers send to this address. */
  replyTo: field(27, optional(message(replyAddress)), { since: 2 }),
  /** A delay from the send, unchanged by retries. It ranks after `delayLevel` and before `deliverAtMs`. */
  delayMs: field(29, optional(u64), { since: 2 }),
  /** The user's flag in classic clients. Absent: 0. */
  userFlag: field(30, optional(u32), { since: 2 }),
  /** Consumers get the highest priority first. Absent counts as 0. */
  priority: field(31, optional(u32), { since: 2 }),
  /** Only subscribers of this lite topic get the message. */
  liteTopic: field(32, optional(text), { since: 2 }),
  /** RocketMQ 4 consumers may record a trace of the message. */
  isTraced: field(36, optional(flag)),
  /** Properties with reserved names, such as the buyer id, that only clients of RocketMQ 4 set and see. */
  classicProperties: field(45, optional(properties)),
};

export type MessageContents = ValueOf<typeof contents>;
/** A message as a producer gives it. */
export type OutgoingMessage = MessageContents;
