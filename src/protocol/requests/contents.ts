/** What a message says, on its way in and on its way out. */
import { field, flag, message, text, u32, u64, type ValueOf } from '../wire/record-fields.ts';
import { body, isGzip, listOf, optional, orNull, properties } from './call-fields.ts';

const replyAddress = {
  clientId: field(1, text),
  correlationId: field(2, text),
  ttlMs: field(3, u64),
  clusterName: field(4, text),
};

/** What producer and consumer see alike. A later one has a number above those of `delivered`. */
export const contents = {
  topic: field(1, text),
  /** Given by the producer's library. Producers that are started alike give equal ids to different messages. */
  messageId: field(2, text),
  body: field(3, body),
  /** `gzip`: compressed in any way; the first bytes of the body say in which. */
  bodyEncoding: field(4, isGzip),
  tag: field(5, orNull(text)),
  keys: field(6, listOf(text)),
  userProperties: field(7, properties),
  bornTimestampMs: field(8, u64),
  /** `ip:port`; an IPv4 or IPv6 literal. */
  bornHost: field(9, text),
  traceContext: field(10, orNull(text)),
  /** Messages with the same one are consumed in their order; left out: in any. */
  messageGroup: field(20, optional(text), { since: 2 }),
  /** Nobody gets it earlier. */
  deliverAtMs: field(21, optional(u64), { since: 2 }),
  /** Of RocketMQ's 18, the first is 1; comes before the time. */
  delayLevel: field(22, optional(u32), { since: 2 }),
  /** It waits for the decision of its producer, or was delivered by it. */
  isTransactional: field(25, optional(flag), { since: 2 }),
  /** So long after the send its producer is asked for the first time; left out: as the broker is set. */
  firstCheckAfterMs: field(26, optional(u64), { since: 2 }),
  /** Set in transactions of RocketMQ 4 clients: any producer of this group can answer a check. */
  producerGroup: field(28, optional(text), { since: 2 }),
  /** Its producer waits for a reply: consumers of RocketMQ 4 send it with these. */
  replyTo: field(27, optional(message(replyAddress)), { since: 2 }),
  /** So long after the send, however often it is sent; comes after the level, and before the time. */
  delayMs: field(29, optional(u64), { since: 2 }),
  /** A number of the user in clients of RocketMQ 4; left out: 0. */
  userFlag: field(30, optional(u32), { since: 2 }),
  /** Consumers get the highest first; left out: as with 0. */
  priority: field(31, optional(u32), { since: 2 }),
  /** Only who subscribes to it gets the message. */
  liteTopic: field(32, optional(text), { since: 2 }),
  /** Consumers of RocketMQ 4 may leave a trace of it. */
  isTraced: field(36, optional(flag)),
  /** Properties with reserved names, such as the buyer id, that only clients of RocketMQ 4 set and see. */
  classicProperties: field(45, optional(properties)),
};

export type MessageContents = ValueOf<typeof contents>;
/** A message as a producer gives it. */
export type OutgoingMessage = MessageContents;
