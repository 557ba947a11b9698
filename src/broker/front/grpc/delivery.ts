/**
 * A stored message as clients receive it. What was not sent stays absent: clients take an empty
 * message group for FIFO and any delivery timestamp for DELAY.
 */
import { hash } from 'node:crypto';
import { crc32 } from '../../../base/crc32.ts';
import { DIGEST_TYPE, ENCODING, MESSAGE_TYPE } from '../../../protocol/grpc-v2/enums.ts';
import { msToWireTime } from '../../../protocol/grpc-v2/time.ts';
import type { Resource, WireMessage } from '../../../protocol/grpc-v2/types.ts';
import type { DeliveredMessage } from '../../common/broker-api.ts';
import type { ClientSoftware } from './dialing.ts';
import { clientName, namespaceOf } from './resource-names.ts';

/**
 * @param subscribed the topic that the consumer asked for, and will name in its acknowledgement, even if the message came
 * from another topic
 */
export function toWireMessage(
  message: DeliveredMessage,
  subscribed: Resource | null,
  headerNamespace: string,
  software?: ClientSoftware,
): WireMessage {
  const { deadLetterOf: origin, deliverAtMs } = message;
  const namespace = namespaceOf(subscribed, headerNamespace);
  return {
    topic: subscribed,
    userProperties: message.userProperties,
    body: message.body,
    systemProperties: {
      tag: message.tag,
      keys: message.keys,
      messageId: message.messageId,
      bodyDigest: digestOf(message.body, software),
      bodyEncoding: message.bodyEncoding === 'gzip' ? ENCODING.gzip : ENCODING.identity,
      messageType: messageTypeOf(message),
      bornTimestamp: msToWireTime(message.bornTimestampMs),
      bornHost: message.bornHost,
      storeTimestamp: msToWireTime(message.storeTimestampMs),
      storeHost: message.storeHost,
      deliveryTimestamp: deliverAtMs === undefined ? null : msToWireTime(deliverAtMs),
      receiptHandle: message.handle,
      queueId: message.queueId,
      queueOffset: message.queueOffset,
      deliveryAttempt: message.attempt,
      messageGroup: message.messageGroup ?? null,
      traceContext: message.traceContext,
      orphanedTransactionRecoveryDuration: null,
      deadLetterQueue:
        origin === null
          ? null
          : { topic: clientName(origin.topic, namespace), messageId: origin.messageId },
      liteTopic: message.liteTopic ?? null,
      priority: message.priority ?? null,
    },
  };
}

function messageTypeOf(message: DeliveredMessage): number {
  const { deliverAtMs, isTransactional, liteTopic, messageGroup, priority } = message;
  if (isTransactional === true) return MESSAGE_TYPE.transaction;
  if (deliverAtMs !== undefined) return MESSAGE_TYPE.delay;
  if (messageGroup !== undefined) return MESSAGE_TYPE.fifo;
  if (liteTopic !== undefined) return MESSAGE_TYPE.lite;
  return priority === undefined ? MESSAGE_TYPE.normal : MESSAGE_TYPE.priority;
}

/**
 * The digest is mandatory. All clients agree on MD5 in upper case. CRC-32 is far cheaper, but they spell it in decimal, or in
 * hexadecimal with or without leading zeros. Every release of the Java client has had the same spelling.
 */
function digestOf(body: Uint8Array, software?: ClientSoftware) {
  if (software?.language !== 'JAVA' || !software.grpcLibrary.startsWith('grpc-java'))
    return { type: DIGEST_TYPE.md5, checksum: hash('md5', body).toUpperCase() };
  return { type: DIGEST_TYPE.crc32, checksum: hexOf(crc32(body)) };
}

/** `toString(16)` takes a number above 2^31 for a fraction, which costs more than the checksum. */
function hexOf(value: number): string {
  let digits = '';
  for (let rest = value; rest !== 0; rest >>>= 4) digits = '0123456789ABCDEF'[rest & 0xf] + digits;
  return digits || '0';
}
