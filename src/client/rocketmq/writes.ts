/** What `mq-raft export` changes in a RocketMQ cluster, 4.9 or 5, as a producer and `mqadmin` would. */
import { classicPolicyOf, type RetryDelays } from '../../protocol/group-policy.ts';
import { formatProperties } from '../../protocol/message/message-properties.ts';
import type { StoredMessage } from '../../protocol/message/message-record.ts';
import { REQUEST_CODE, RESPONSE_CODE } from '../../protocol/remoting/codes.ts';
import type { Frame } from '../../protocol/remoting/frame.ts';
import { type ClassicConnection, SourceError } from './classic-connection.ts';
import { refusalOf } from './refusals.ts';
import type { SourceQueue } from './source-cluster.ts';

const PRODUCER_GROUP = 'mq-raft-export';
/** RocketMQ's template for new topics. Its requests require the name. */
const DEFAULT_TOPIC = 'TBW102';
/** Long, because a send that is stored after its timeout is a second copy. A new topic waits for the name servers. */
const TIMEOUT_MS = 30_000;
/** Stored, but not confirmed on disk or on a replica: FLUSH_DISK_TIMEOUT, SLAVE_NOT_AVAILABLE, FLUSH_SLAVE_TIMEOUT. */
const UNCONFIRMED_CODES: readonly number[] = [10, 11, 12];
/** RocketMQ would store a message that exceeds its retry limit as a dead letter. */
const RETRIES_UNLIMITED = 2 ** 31 - 1;
const READ_WRITE = 6;
const SIZE_REMEDY =
  'if it is too large there: mqadmin updateBrokerConfig -c CLUSTER -k maxMessageSize -v BYTES, and restart the brokers';

export type SentMessage = Pick<StoredMessage, 'flag' | 'body' | 'properties'>;

/** The messages of one request. RocketMQ gives them all the same values of the picked fields. */
export interface SentBatch
  extends Pick<StoredMessage, 'sysFlag' | 'bornTimestampMs' | 'reconsumeTimes'> {
  readonly messages: readonly [SentMessage, ...SentMessage[]];
}

export interface NewTopic {
  readonly topic: string;
  readonly queueCount: number;
  /** The value of RocketMQ 5's attribute `message.type`; null: none. */
  readonly messageType: string | null;
}

export interface NewGroup {
  readonly group: string;
  readonly retriesMax: number;
  readonly isOrdered: boolean;
  readonly isPaused: boolean;
  readonly retry?: RetryDelays | null;
}

/** Stores all messages or none. @returns the offset of the first, and RocketMQ's code @throws SourceError */
export async function sendBatch(
  connection: ClassicConnection,
  { topic, queueId }: SourceQueue,
  { sysFlag, bornTimestampMs, reconsumeTimes, messages }: SentBatch,
): Promise<{ readonly offset: number; readonly code: number }> {
  const [first] = messages;
  const isBatch = messages.length > 1;
  // The short field names of SendMessageRequestHeaderV2.
  const fields = {
    a: PRODUCER_GROUP,
    b: topic,
    c: DEFAULT_TOPIC,
    d: 1,
    e: queueId,
    f: sysFlag,
    g: bornTimestampMs,
    h: isBatch ? 0 : first.flag,
    i: formatProperties(isBatch ? new Map([['WAIT', 'true']]) : first.properties),
    j: reconsumeTimes,
    l: RETRIES_UNLIMITED,
    m: String(isBatch),
  };
  const code = isBatch ? REQUEST_CODE.sendBatchMessage : REQUEST_CODE.sendMessageV2;
  const body = isBatch ? Buffer.concat(messages.flatMap(batchItemOf)) : first.body;
  const answer = await connection.ask(code, fields, { body, timeoutMs: TIMEOUT_MS });
  const offset = Number(answer.fields.get('queueOffset') ?? Number.NaN);
  const isStored = answer.code === RESPONSE_CODE.success || UNCONFIRMED_CODES.includes(answer.code);
  if (isStored && Number.isSafeInteger(offset)) return { offset, code: answer.code };
  const refusal = refusalOf(connection.address, answer, topic);
  if (answer.code !== RESPONSE_CODE.messageIllegal) throw refusal;
  const which = `message ${first.properties.get('UNIQ_KEY')} of ${topic}`;
  throw new SourceError(`${which}: ${refusal.message}`, answer.code, SIZE_REMEDY);
}

/** RocketMQ MessageDecoder.encodeMessage: size, two unused words, flag, body and properties with their lengths. */
function batchItemOf({ flag, body, properties }: SentMessage): readonly Uint8Array[] {
  const text = Buffer.from(formatProperties(properties));
  const [head, length] = [Buffer.alloc(20), Buffer.alloc(2)];
  head.writeInt32BE(head.length + body.length + length.length + text.length, 0);
  head.writeInt32BE(flag, 12);
  head.writeInt32BE(body.length, 16);
  length.writeUInt16BE(text.length);
  return [head, body, length, text];
}

/** Call this only if the broker lacks the topic: it would replace an existing topic's settings. @throws SourceError */
export async function createTopic(
  connection: ClassicConnection,
  { topic, queueCount, messageType }: NewTopic,
): Promise<void> {
  const fields = {
    topic,
    defaultTopic: DEFAULT_TOPIC,
    readQueueNums: queueCount,
    writeQueueNums: queueCount,
    perm: READ_WRITE,
    topicFilterType: 'SINGLE_TAG',
    topicSysFlag: 0,
    order: 'false',
    ...(messageType !== null && { attributes: `+message.type=${messageType}` }),
  };
  const answer = await connection.ask(REQUEST_CODE.putTopic, fields, { timeoutMs: TIMEOUT_MS });
  // Some releases of version 5 do not know or allow every type.
  if (answer.code !== RESPONSE_CODE.success && messageType !== null)
    return createTopic(connection, { topic, queueCount, messageType: null });
  requireSuccess(connection, answer, `mqadmin updateTopic -c CLUSTER -t ${topic}`);
}

/** Call this only if the broker lacks the group. @throws SourceError */
export async function createGroup(
  connection: ClassicConnection,
  { group, retriesMax, isOrdered, isPaused, retry }: NewGroup,
): Promise<void> {
  const config = {
    groupName: group,
    retryMaxTimes: retriesMax,
    consumeMessageOrderly: isOrdered,
    consumeEnable: !isPaused,
    ...(retry && { groupRetryPolicy: classicPolicyOf(retry) }),
  };
  const options = { body: Buffer.from(JSON.stringify(config)), timeoutMs: TIMEOUT_MS };
  const answer = await connection.ask(REQUEST_CODE.putGroup, {}, options);
  requireSuccess(connection, answer, `mqadmin updateSubGroup -c CLUSTER -g ${group}`);
}

/** @throws SourceError */
export async function saveOffset(
  connection: ClassicConnection,
  { topic, queueId }: SourceQueue,
  group: string,
  offset: number,
): Promise<void> {
  const fields = { consumerGroup: group, topic, queueId, commitOffset: offset };
  const answer = await connection.ask(REQUEST_CODE.updateConsumerOffset, fields);
  if (answer.code !== RESPONSE_CODE.success) throw refusalOf(connection.address, answer, topic);
  // RocketMQ 5 keeps the offset of a reset that no consumer has taken up, and answers with success and a remark.
  if (/previously reset/.test(answer.remark ?? '')) {
    const what = `RocketMQ keeps the offset of ${group} in ${topic} to which it was reset there`;
    throw new SourceError(what, answer.code);
  }
}

/** Unless the broker is busy, a retry would get the same refusal, for example for a name that is too long. */
function requireSuccess({ address }: ClassicConnection, answer: Frame, command: string): void {
  if (answer.code === RESPONSE_CODE.success) return;
  const refusal = refusalOf(address, answer);
  if (refusal.remedy !== null || answer.code === RESPONSE_CODE.systemBusy) throw refusal;
  throw new SourceError(refusal.message, answer.code, `create it there yourself: ${command}`);
}
