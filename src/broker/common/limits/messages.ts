/** Limits of messages and their bodies. */

import { KIB, MIB } from '../../../base/sizes.ts';
import { CLUSTER_SETTINGS } from '../../../protocol/cluster-settings.ts';

/** Limits of a message. Numbers without a comment are RocketMQ's. */
export const MESSAGE_LIMITS = {
  /** The default in a new cluster. */
  bodySizeBytesMax: CLUSTER_SETTINGS['body-size-bytes-max'].standard,
  /** A batch is stored in one turn, and must not outlast an election timeout. RocketMQ's batch example sends 13,500. */
  messagesPerSendMax: 16_384,
  /** One proposal, with room for the records' headers. Also the largest body that can be set. */
  sendSizeBytesMax: 6 * MIB,
  messageIdLengthMax: 128,
  messageGroupSizeBytesMax: 63,
  /** RocketMQ's longest time until the first check of a transaction. */
  firstCheckMsMax: 60 * 60 * 1_000,
  /** All texts of the producer, with their separators. The broker adds up to 3.7 KiB; a record holds 32 KiB. */
  separatedSizeBytesMax: 28_800,
  /** All properties of a record that no producer sent. Retries and dead letters add some, up to the format's 32 KiB. */
  storedPropertiesSizeBytesMax: 30 * KIB,
  /** A producer group, or a part of a reply address. */
  clientTextSizeBytesMax: 256,
} as const;

/** Narrower limits for gRPC producers, as in RocketMQ's proxy. */
export const GRPC_MESSAGE_LIMITS = {
  messagesPerSendMax: 1024,
  propertyCountMax: 128,
  /** Keys, values, tag and message keys together, in UTF-8. */
  propertiesSizeBytesMax: 16 * KIB,
  traceContextSizeBytesMax: 4 * KIB,
} as const;

/** Limits of one import request. */
export const IMPORT_LIMITS = {
  messagesMax: 1_024,
  /** The name of a source broker is part of a database key. */
  sourceLengthMax: 256,
} as const;

/** Bounds of expanding compressed bodies. */
export const EXPANDING = {
  /** Several official gRPC clients read no message above 4 MiB, with its envelope. A larger body goes out as gzip to those that expand it. */
  grpcBodySizeBytesMax: 4 * MIB - 64 * KIB,
  /** After this, an answer is sent with the bodies that are ready, so that other requests are served. */
  answerMsMax: 100,
  /** A body that needs more CPU time counts as invalid: the largest valid one needs a fifth. */
  bodyCpuMsMax: 1_000,
  /** Compressed bodies that wait for the thread. */
  waitingSizeBytesMax: 128 * MIB,
} as const;
