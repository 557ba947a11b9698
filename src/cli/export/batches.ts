/** Turns stored messages into sends to RocketMQ. Pure. */
import type { SentBatch, SentMessage } from '../../client/rocketmq/writes.ts';
import {
  compressionOf,
  EXPANDED_SIZE_BYTES_MAX,
  expandBody,
} from '../../protocol/compression/compressed-body.ts';
import { MESSAGE_PROPERTY } from '../../protocol/message/message-properties.ts';
import { isBodyCompressed, type StoredMessage } from '../../protocol/message/message-record.ts';
import { exportMarkOf, MIGRATION_PROPERTY } from '../../protocol/message/migration-marks.ts';
import { SEND_FLAG } from '../../protocol/remoting/requests.ts';
import { groupOfRetryTopic } from '../../protocol/reserved-topics.ts';

/** Sends to one queue go one after the other, to keep their order, so batches decide the rate. */
const BATCH_COUNT_MAX = 256;
/** This limit is far below RocketMQ's `maxMessageSize`, which applies to a whole batch. */
const BATCH_SIZE_BYTES_MAX = 256 * 1024;
/** RocketMQ gives a batch one born time, so a message's born time may change by this much. */
const BORN_SLACK_MS = 1_000;
/** RocketMQ's default limit. A larger body stays compressed, which only gRPC consumers can read. */
const PLAIN_SIZE_BYTES_MAX = Math.min(4 * 1024 * 1024, EXPANDED_SIZE_BYTES_MAX);

/**
 * Properties that only mq-raft reads, or that would make RocketMQ delay the message, hold it as a transaction or change
 * its queue.
 */
const DROPPED = [
  MESSAGE_PROPERTY.delayLevel,
  MESSAGE_PROPERTY.delayMs,
  MESSAGE_PROPERTY.deliverAtMs,
  MESSAGE_PROPERTY.transactional,
  MESSAGE_PROPERTY.producerGroup,
  MESSAGE_PROPERTY.priority,
  MESSAGE_PROPERTY.cluster,
  MESSAGE_PROPERTY.messageType,
  MESSAGE_PROPERTY.liteTopic,
  MESSAGE_PROPERTY.liteOrderKey,
  MESSAGE_PROPERTY.sender,
  MESSAGE_PROPERTY.addressee,
  MESSAGE_PROPERTY.death,
  MESSAGE_PROPERTY.descent,
];

export interface Batch extends SentBatch {
  readonly messages: [SentMessage, ...SentMessage[]];
  /** The offsets that the messages have here. */
  readonly offsets: number[];
}

/** @param noteOf the note for the mark of the message at an offset */
export function* batchesOf(
  messages: readonly StoredMessage[],
  noteOf: (offset: number) => string,
): Generator<Batch> {
  let batch: Batch | null = null;
  let sizeBytes = 0;
  for (const stored of messages) {
    const message = readable(stored);
    const { queueOffset, sysFlag, bornTimestampMs, reconsumeTimes } = message;
    let ownBytes = message.body.length;
    for (const [name, value] of message.properties) ownBytes += name.length + value.length;
    sizeBytes += ownBytes;
    if (batch !== null && sizeBytes <= BATCH_SIZE_BYTES_MAX && mayJoin(batch, message)) {
      batch.messages.push(sentOf(message, batch.bornTimestampMs, noteOf(queueOffset)));
      batch.offsets.push(queueOffset);
      continue;
    }
    if (batch !== null) yield batch;
    const sent = sentOf(message, bornTimestampMs, noteOf(queueOffset));
    batch = { sysFlag, bornTimestampMs, reconsumeTimes, messages: [sent], offsets: [queueOffset] };
    sizeBytes = ownBytes;
  }
  if (batch !== null) yield batch;
}

function mayJoin(batch: Batch, message: StoredMessage): boolean {
  // RocketMQ refuses a batch of retries.
  if (batch.messages.length === BATCH_COUNT_MAX || groupOfRetryTopic(message.topic) !== null)
    return false;
  if (batch.sysFlag !== message.sysFlag || batch.reconsumeTimes !== message.reconsumeTimes)
    return false;
  return Math.abs(batch.bornTimestampMs - message.bornTimestampMs) <= BORN_SLACK_MS;
}

/** RocketMQ passes a body on as it is, and its classic consumers cannot read gzip. */
function readable(message: StoredMessage): StoredMessage {
  const isGzip = isBodyCompressed(message) && compressionOf(message.body) === 'gzip';
  const plain = isGzip ? expandBody(message.body, PLAIN_SIZE_BYTES_MAX) : null;
  if (plain !== null) return { ...message, body: plain, sysFlag: 0 };
  const sysFlag = message.sysFlag & (SEND_FLAG.compressed | SEND_FLAG.compressionType);
  return sysFlag === message.sysFlag ? message : { ...message, sysFlag };
}

function sentOf(message: StoredMessage, bornTimestampMs: number, note: string): SentMessage {
  const { topic, flag, body } = message;
  const properties = new Map(message.properties);
  for (const name of DROPPED) properties.delete(name);
  if (bornTimestampMs !== message.bornTimestampMs)
    properties.set(MESSAGE_PROPERTY.bornTimestampMs, String(message.bornTimestampMs));
  properties.set(MIGRATION_PROPERTY, exportMarkOf({ topic, bornTimestampMs }, note));
  return { flag, body, properties };
}
