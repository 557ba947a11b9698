/**
 * Imports messages from a RocketMQ queue: unchanged, in order, each once. The rules for producers do not apply: a
 * message keeps its id, times and properties, and is not delayed again.
 */

import { CorruptionError } from '../../../../base/errors.ts';
import { PhysicalOffset, QueueOffset } from '../../../../base/units.ts';
import { CLUSTER_SETTINGS } from '../../../../protocol/cluster-settings.ts';
import {
  FIFO_TYPE,
  isPropertyText,
  MESSAGE_GROUP_PROPERTY,
  MESSAGE_PROPERTY,
} from '../../../../protocol/message/message-properties.ts';
import {
  decodeMessageRecord,
  type StoredMessage,
} from '../../../../protocol/message/message-record.ts';
import { MESSAGE_TYPES } from '../../../../protocol/message/message-types.ts';
import {
  importMarkOf,
  MIGRATION_PROPERTY,
  sourcePlaceOf,
} from '../../../../protocol/message/migration-marks.ts';
import { SEND_FLAG } from '../../../../protocol/remoting/requests.ts';
import { isFixed } from '../../../../protocol/topic-layout.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import {
  BrokerError,
  type ImportMessagesRequest,
  type ImportProgress,
} from '../../../common/broker-api.ts';
import { IMPORT_LIMITS } from '../../../common/limits/messages.ts';
import { groupOfRetryTopic } from '../../../common/names.ts';
import { recordProblemOf } from '../../../common/request-bounds.ts';
import type { GroupContext } from '../../core/context.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { readMessage } from '../../core/messages/message-reader.ts';
import { queueOf } from '../../core/messages/queues.ts';
import { progressOf } from '../../core/metadata/import-progress.ts';
import { requireSameItems } from '../../core/metadata/item-ids.ts';
import type { PutBack } from '../../messaging/put-back/put-back.ts';

/** A lower size limit applies only to producers. */
const STANDARD_SIZE_BYTES = CLUSTER_SETTINGS['body-size-bytes-max'].standard;

/** @returns whether they were stored; false if the import is not at the position that the request expects */
export function importMessages(
  context: GroupContext,
  putBack: PutBack,
  request: ImportMessagesRequest,
): Promise<boolean> {
  const { topic, source, sourceQueueId } = request;
  const key = `import ${topic} ${sourceQueueId} ${source}`;
  return context.locks.withLock(key, () => store(context, putBack, request));
}

async function store(
  context: GroupContext,
  putBack: PutBack,
  request: ImportMessagesRequest,
): Promise<boolean> {
  const { state, proposer, metadata, gate, settings } = context;
  const { topic, source, sourceQueueId, expected, sourceNext } = request;
  if (source.length > IMPORT_LIMITS.sourceLengthMax) {
    throw new BrokerError(
      'badRequest',
      `The name of the source has ${source.length} characters; the limit is ${IMPORT_LIMITS.sourceLengthMax}.`,
    );
  }
  if (!isPropertyText(source))
    throw new BrokerError('badRequest', 'The name of the source has a control character.');
  requireSameItems(context, request);
  const { messageTypes } = queueOf(state, request);
  requireOpen(context, request);
  const isOrdered = messageTypes.length === 1 && messageTypes[0] === MESSAGE_TYPES.fifo;
  const messages = messagesOf(request.records).map((each) => importedOf(each, topic, isOrdered));
  const sizeBytesMax = Math.max(settings.get('body-size-bytes-max'), STANDARD_SIZE_BYTES);
  for (const message of messages) checkStorable(message, sizeBytesMax);
  if (isOrdered && state.orderedQueueCount(topic) === null) await metadata.beginOrder(topic);
  const term = proposer.requireTerm();
  const known = progressOf(state, topic).find(
    (each) => each.source === source && each.sourceQueueId === sourceQueueId,
  );
  if (known !== undefined && known.sourceNext !== expected) return false;
  // A queue of RocketMQ stays in the queue in which its import began.
  const queueId = known?.queueId ?? request.queueId;
  gate.requireRoom();
  // RocketMQ lost messages that are here already: its offsets begin again before `expected`.
  const sourceFrom = Math.min(expected, sourceNext - messages.length);
  const advance: Command = {
    kind: 'importAdvance',
    topic,
    queueId,
    source,
    sourceQueueId,
    sourceFrom,
    sourceNext,
    count: messages.length,
  };
  const old = { term, notes: [commandRecord(advance)], keepsOrder: true };
  await context.standbys.within(messages.length, () => {
    // From here on a deletion waits for the append.
    requireSameItems(context, request);
    return putBack.append({ topic, queueId }, messages, old, (stored, at) => {
      const message = messages[at]!; // it is one of them
      const { queueOffset: sourceOffset, storeTimestampMs: sourceStoredAtMs } = message;
      const from = { source, sourceQueueId, sourceOffset, sourceStoredAtMs };
      message.properties.set(MIGRATION_PROPERTY, importMarkOf(stored, from));
      return stored;
    });
  });
  return true;
}

/**
 * Offsets of RocketMQ map to those of one broker group, so an import cannot follow a move. The move's plan says so.
 * @throws BrokerError busy: an import that keeps running goes on when the topic is back
 */
function requireOpen(
  { groupId, state }: GroupContext,
  { queueId, topic }: ImportMessagesRequest,
): void {
  const layout = state.layout(topic);
  const isOpen = isFixed(layout)
    ? layout.queues[queueId]?.open !== null
    : !layout?.placement.closed.includes(groupId);
  if (isOpen) return;
  const what = `Queue ${queueId} of "${topic}" is not open in broker group ${groupId}, which has the import.`;
  const remedy = `Move it there: mq-raft topic move ${topic} --to ${groupId}`;
  throw new BrokerError('busy', `${what} ${remedy}`);
}

/** Adds the last imported message of each queue, where that is still stored and RocketMQ is not known to have lost it. */
export async function withLastImported(
  { replica: { log, state } }: GroupContext,
  topic: string,
): Promise<readonly ImportProgress[]> {
  const all: ImportProgress[] = [];
  for (const row of progressOf(state, topic)) {
    const hasAny = row.next > row.first;
    const unit = hasAny ? state.queueUnit(topic, row.queueId, QueueOffset(row.next - 1)) : null;
    const message = unit && (await readMessage({ log, state }, unit));
    const from = message && sourcePlaceOf(message);
    const isLast =
      from?.source === row.source &&
      from.sourceQueueId === row.sourceQueueId &&
      from.sourceOffset < row.sourceNext;
    const last = isLast && { offset: from.sourceOffset, storedAtMs: from.sourceStoredAtMs };
    all.push({ ...row, ...(last && { last }) });
  }
  return all;
}

/** @throws BrokerError badRequest */
function messagesOf(records: Uint8Array): readonly StoredMessage[] {
  const messages: StoredMessage[] = [];
  const view = Buffer.from(records.buffer, records.byteOffset, records.length);
  try {
    for (let at = 0; at < records.length; at += view.readUInt32BE(at)) {
      if (messages.length === IMPORT_LIMITS.messagesMax) {
        throw new CorruptionError(`more than ${IMPORT_LIMITS.messagesMax} messages`);
      }
      messages.push(decodeMessageRecord(records, at));
    }
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    throw new BrokerError(
      'badRequest',
      `The messages to be imported cannot be read: ${error.message}.`,
    );
  }
  return messages;
}

/** @throws BrokerError bodyTooLarge, which tells the importer that it may leave this message out */
function checkStorable(message: StoredMessage, sizeBytesMax: number): void {
  const { body, queueOffset, topic } = message;
  const problem =
    body.length > sizeBytesMax
      ? `a body of ${body.length} bytes; the limit is ${sizeBytesMax}`
      : recordProblemOf(message);
  if (problem === null) return;
  throw new BrokerError(
    'bodyTooLarge',
    `The message at ${queueOffset} of "${topic}" has ${problem}.`,
  );
}

const COMPRESSION = SEND_FLAG.compressed | SEND_FLAG.compressionType;
/** Properties that have another meaning here than in RocketMQ, or that describe a delay that is over. */
const DROPPED = [
  MESSAGE_PROPERTY.sender,
  MESSAGE_PROPERTY.death,
  MESSAGE_PROPERTY.delayLevel,
  MESSAGE_PROPERTY.delayMs,
  MESSAGE_PROPERTY.deliverAtMs,
  MESSAGE_PROPERTY.descent,
  MESSAGE_PROPERTY.liteTopic,
  MESSAGE_PROPERTY.liteOrderKey,
];

type Imported = StoredMessage & { readonly properties: Map<string, string> };

function importedOf(message: StoredMessage, topic: string, isOrdered: boolean): Imported {
  const properties = new Map(message.properties);
  for (const name of DROPPED) properties.delete(name);
  if (isOrdered && properties.has(MESSAGE_GROUP_PROPERTY)) {
    properties.set(MESSAGE_PROPERTY.messageType, FIFO_TYPE);
  }
  // For a pop consumer group, RocketMQ 5 records the original topic only in the name of the retry topic.
  if (groupOfRetryTopic(topic) !== null && !properties.has(MESSAGE_PROPERTY.retryTopic)) {
    properties.set(MESSAGE_PROPERTY.retryTopic, message.topic.slice(topic.length + 1));
  }
  const origin = properties.get(MESSAGE_PROPERTY.retryTopic);
  const { deadLetterOriginTopic, deadLetterOriginMessageId, originMessageId } = MESSAGE_PROPERTY;
  // RocketMQ 4 records the original topic of a dead letter in the same property as that of a retry.
  if (topic.startsWith('%DLQ%') && origin !== undefined && !properties.has(deadLetterOriginTopic)) {
    properties.set(deadLetterOriginTopic, origin);
    properties.set(deadLetterOriginMessageId, properties.get(originMessageId) ?? '');
  }
  const sysFlag = message.sysFlag & COMPRESSION;
  return { ...message, topic, properties, sysFlag, physicalOffset: PhysicalOffset(0) };
}
