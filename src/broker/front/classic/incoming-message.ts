/** Decodes a message from a classic client, which sends nearly all but the body as one text of properties. */

import { randomUUID } from 'node:crypto';
import { SECOND_MS } from '../../../base/durations.ts';
import {
  LMQ_PROPERTY,
  MESSAGE_PROPERTY,
  parseProperties,
  splitKeys,
  TRANSACTION_ID_PROPERTY,
} from '../../../protocol/message/message-properties.ts';
import {
  CLASSIC_PROPERTIES,
  compressionFlagsOf,
  RESERVED_PROPERTIES,
} from '../../../protocol/message-contents.ts';
import { RESPONSE_CODE as CODE } from '../../../protocol/remoting/codes.ts';
import { SEND_FLAG, type SendHeader, TRANSACTION } from '../../../protocol/remoting/requests.ts';
import type { OutgoingMessage } from '../../common/broker-api.ts';
import { groupOfRetryTopic, LMQ_PREFIX, quoted } from '../../common/names.ts';
import { Refusal } from './answer.ts';

const INT_MAX = 2 ** 31 - 1;
const FIRST_CHECK_PROPERTY = 'CHECK_IMMUNITY_TIME_IN_SECONDS';

export interface SentMessage {
  readonly flag: number;
  readonly body: Uint8Array;
  readonly properties: string;
}

export interface Origin {
  readonly bornHost: string;
  readonly clusterName: string;
}

/** The reserved properties of a normal message. */
const USUAL_PROPERTIES: ReadonlySet<string> = new Set([
  MESSAGE_PROPERTY.uniqueKey,
  MESSAGE_PROPERTY.keys,
  MESSAGE_PROPERTY.tags,
  'WAIT',
]);
const NO_PROPERTIES = Object.freeze({});

/** @throws Refusal */
export function incomingMessage(
  { topic, sysFlag, bornTimestampMs }: SendHeader,
  { flag, body, properties: text }: SentMessage,
  { bornHost, clusterName }: Origin,
): OutgoingMessage {
  const properties = parseProperties(text);
  if (properties === null) {
    throw new Refusal(CODE.messageIllegal, 'A property of the message has no name.');
  }
  const own: [string, string][] = [];
  let isUsual = flag === 0 && (sysFlag & SEND_FLAG.transaction) === 0;
  properties.forEach((value, name) => {
    if (USUAL_PROPERTIES.has(name)) return;
    isUsual = false;
    if (!RESERVED_PROPERTIES.has(name)) own.push([name, value]);
  });
  const message: OutgoingMessage = {
    topic,
    // Old clients send no id.
    messageId: properties.get(MESSAGE_PROPERTY.uniqueKey) || randomUUID(),
    body,
    bodyEncoding: isCompressed(sysFlag, body) ? 'gzip' : 'identity',
    tag: properties.get(MESSAGE_PROPERTY.tags) || null,
    keys: splitKeys(properties.get(MESSAGE_PROPERTY.keys) ?? ''),
    userProperties: own.length === 0 ? NO_PROPERTIES : Object.fromEntries(own),
    bornTimestampMs,
    bornHost,
    traceContext: properties.get(MESSAGE_PROPERTY.traceContext) ?? null,
    isTraced: true,
  };
  if (isUsual) return message;
  // A consumer must be able to give back whatever it has received.
  if (groupOfRetryTopic(topic) === null) refuseLightQueues(properties);
  const classic = [...properties].filter(([name]) => CLASSIC_PROPERTIES.has(name));
  const priority = numberIn(properties, MESSAGE_PROPERTY.priority, INT_MAX);
  return Object.assign(message, {
    // The flag is signed on the wire and in the log, and unsigned in requests.
    ...(flag !== 0 && { userFlag: flag >>> 0 }),
    ...delayOf(properties),
    ...transactionOf(sysFlag, properties),
    ...replyToOf(properties, clusterName),
    ...(priority !== null && { priority }),
    ...(classic.length > 0 && { classicProperties: Object.fromEntries(classic) }),
  });
}

function refuseLightQueues(properties: ReadonlyMap<string, string>): void {
  if (properties.get(LMQ_PROPERTY)?.includes(LMQ_PREFIX) !== true) return;
  throw new Refusal(
    CODE.messageIllegal,
    `There are no light message queues (LMQ), so those in "${LMQ_PROPERTY}" would get nothing. Use tags or lite topics.`,
  );
}

function replyToOf(
  properties: ReadonlyMap<string, string>,
  clusterName: string,
): Pick<OutgoingMessage, 'replyTo'> {
  const clientId = properties.get('REPLY_TO_CLIENT');
  const correlationId = properties.get('CORRELATION_ID');
  if (clientId === undefined || correlationId === undefined) return {};
  const ttlMs = numberIn(properties, 'TTL') ?? 0;
  return { replyTo: { clientId, correlationId, ttlMs, clusterName } };
}

function transactionOf(
  sysFlag: number,
  properties: ReadonlyMap<string, string>,
): Pick<OutgoingMessage, 'firstCheckAfterMs' | 'isTransactional' | 'producerGroup'> {
  if ((sysFlag & SEND_FLAG.transaction) !== TRANSACTION.prepared) return {};
  // A committed message that a consumer sends on (delivered-properties.ts).
  const wasReceived =
    properties.has(TRANSACTION_ID_PROPERTY) || properties.has(MESSAGE_PROPERTY.cluster);
  if (wasReceived && !properties.has(MESSAGE_PROPERTY.producerGroup)) return {};
  // RocketMQ uses its default for -1 and for anything that is not a number.
  const isChosen = /^\+?\d+$/.test(properties.get(FIRST_CHECK_PROPERTY) ?? '');
  const firstCheckSeconds = isChosen ? numberIn(properties, FIRST_CHECK_PROPERTY, INT_MAX) : null;
  return {
    isTransactional: true,
    producerGroup: properties.get('PGROUP') ?? '',
    ...(firstCheckSeconds !== null && { firstCheckAfterMs: firstCheckSeconds * SECOND_MS }),
  };
}

/** The first property that is present decides, as in RocketMQ. */
function delayOf(
  properties: ReadonlyMap<string, string>,
): Pick<OutgoingMessage, 'delayLevel' | 'delayMs' | 'deliverAtMs'> {
  const level = numberIn(properties, 'DELAY', INT_MAX) ?? 0;
  if (level > 0) return { delayLevel: level };
  const seconds = numberIn(properties, 'TIMER_DELAY_SEC', INT_MAX);
  const delayMs = seconds === null ? numberIn(properties, 'TIMER_DELAY_MS') : seconds * SECOND_MS;
  if (delayMs !== null) return { delayMs };
  const deliverAtMs =
    numberIn(properties, 'TIMER_DELIVER_MS') ?? numberIn(properties, '__STARTDELIVERTIME');
  return deliverAtMs === null ? {} : { deliverAtMs };
}

/** A negative number counts as 0, which means no delay level, or a time in the past. */
function numberIn(
  properties: ReadonlyMap<string, string>,
  name: string,
  max = Number.MAX_SAFE_INTEGER,
): number | null {
  const text = properties.get(name);
  if (text === undefined) return null;
  const value = Number(text);
  if (/^[+-]?\d+$/.test(text) && value <= max) return Math.max(0, value);
  throw new Refusal(
    CODE.messageIllegal,
    `The property "${name}" is not a number from 0 to ${max}: "${quoted(text)}".`,
  );
}

/** Checks that the flags agree with the body, because later only its first bytes identify the compression. */
function isCompressed(sysFlag: number, body: Uint8Array): boolean {
  if ((sysFlag & SEND_FLAG.compressed) === 0) return false;
  const type = sysFlag & SEND_FLAG.compressionType;
  const isOther = type !== 0 && type !== SEND_FLAG.zlib;
  if (!isOther || type === (compressionFlagsOf(body) & SEND_FLAG.compressionType)) return true;
  throw new Refusal(CODE.messageIllegal, 'The compression of the body does not match its flags.');
}
