/**
 * A stored message as clients receive it. What was not sent stays absent: clients take an empty
 * message group for FIFO and any delivery timestamp for DELAY. The digest is mandatory, and MD5 in
 * upper case is the one spelling that all clients agree on.
 */
import { hash } from 'node:crypto';
import { DIGEST_TYPE, ENCODING, MESSAGE_TYPE } from '../../../protocol/grpc-v2/enums.ts';
import { msToWireTime } from '../../../protocol/grpc-v2/time.ts';
import type { Resource, WireMessage } from '../../../protocol/grpc-v2/types.ts';
import type { DeliveredMessage } from '../../common/broker-api.ts';
import { clientName, namespaceOf } from './resource-names.ts';

/**
 * @param subscribed the topic that the consumer asked for, and will name in its acknowledgement, even if the message came
 * from another topic
 */
export function toWireMessage(
  message: DeliveredMessage,
  subscribed: Resource | null,
  headerNamespace: string,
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
      bodyDigest: { type: DIGEST_TYPE.md5, checksum: md5Of(message.body) },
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

function md5Of(body: Uint8Array): string {
  return hash('md5', body).toUpperCase();
}
