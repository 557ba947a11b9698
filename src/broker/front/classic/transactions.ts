/**
 * Transactions of RocketMQ 4 producers. Most decisions carry the transaction id from the send but not the topic, so the
 * id includes the topic. The C++ client sends no id, only the offset of the half message.
 */

import { PhysicalOffset, QueueOffset } from '../../../base/units.ts';
import { formatHoldHandle, parseHoldHandle } from '../../../protocol/message/hold-handle.ts';
import { TRANSACTION_ID_PROPERTY } from '../../../protocol/message/message-properties.ts';
import {
  decodeMessageRecord,
  encodeMessageRecord,
  messageIdOf,
} from '../../../protocol/message/message-record.ts';
import { numberedHandle } from '../../../protocol/message/named-handle.ts';
import { storedMessageOf } from '../../../protocol/message-contents.ts';
import { RESPONSE_CODE as CODE, REQUEST_CODE } from '../../../protocol/remoting/codes.ts';
import { type ExtValues, readExt } from '../../../protocol/remoting/ext-fields.ts';
import { END_TRANSACTION, HALF_MESSAGE, TRANSACTION } from '../../../protocol/remoting/requests.ts';
import {
  ask,
  type CallContext,
  type SendReceipt,
  type TransactionCheckRequest,
  type TransactionEndRequest,
} from '../../common/broker-api.ts';
import { quoted } from '../../common/names.ts';
import { recordProblemOf } from '../../common/request-bounds.ts';
import type { AccessGate } from '../access/access-gate.ts';
import type { ProducerSource } from '../sessions/producer-streams.ts';
import { OK, Refusal } from './answer.ts';
import type { LocalMembers } from './clients/local-members.ts';
import { type Environment, type Handler, mayPublish, outlivingPeer } from './environment.ts';
import { REMOTING_LIMITS as LIMITS } from './limits.ts';
import { placeId } from './place-id.ts';

/** This character cannot occur in a topic name. */
const TOPIC_END = '/';

export function transactionIdOf(topic: string, receipt: SendReceipt): string {
  const { messageId, recallHandle } = receipt;
  return recallHandle === undefined ? messageId : `${topic}${TOPIC_END}${recallHandle}`;
}

export const endTransaction: Handler = async ({ fields }, _peer, environment) => {
  const header = readExt(END_TRANSACTION, fields);
  const isCommit = header.decision === TRANSACTION.commit;
  // The producer does not know yet: it is asked again later.
  if (!isCommit && header.decision !== TRANSACTION.rollback) return OK;
  const context = outlivingPeer(environment, LIMITS.decisionMs);
  const [topic = '', transactionId] = header.transactionId.split(TOPIC_END);
  const transaction =
    transactionId === undefined
      ? await transactionAt(readExt(HALF_MESSAGE, fields), environment, context)
      : { topic, transactionId };
  const decision = isCommit ? 'commit' : 'rollback';
  await ask(environment.gateway, { kind: 'transactionEnd', ...transaction, decision }, context);
  return OK;
};

/** The caller's permission is checked with the decision, for the topic that is found here. */
async function transactionAt(
  { place, queueOffset, messageId }: ExtValues<typeof HALF_MESSAGE>,
  { nodeGateway }: Environment,
  context: CallContext,
): Promise<Pick<TransactionEndRequest, 'topic' | 'transactionId' | 'isByOffsetAlone'>> {
  const request = { kind: 'findByPlace', ...place, isHeld: true } as const;
  const { records } = await ask(nodeGateway, request, context);
  const half = records.length === 0 ? null : decodeMessageRecord(records);
  const storedId = half === null ? null : messageIdOf(half);
  // The receipt of a half message has queue offset 0. Old clients give their messages no id.
  const isNamed = queueOffset === 0 && (messageId === '' || messageId === storedId);
  if (half === null || storedId === null || !isNamed) {
    const why = `No half message with the id "${quoted(messageId)}" is at ${place.physicalOffset} in the log.`;
    throw new Refusal(CODE.invalidParameter, why);
  }
  const { topic } = half;
  const handle = formatHoldHandle({
    topic,
    shownOffset: place.physicalOffset,
    messageId: storedId,
  });
  const transactionId = numberedHandle(handle, place.groupNumber ?? 0);
  return { topic, transactionId, ...(messageId === '' && { isByOffsetAlone: true }) };
}

/** Any member of the producer group that may send to the topic can answer a transaction check. */
export class ClassicProducers implements ProducerSource {
  readonly #members: LocalMembers;
  readonly #access: AccessGate;
  readonly #storeHost: string;

  constructor(members: LocalMembers, access: AccessGate, storeHost: string) {
    this.#access = access;
    this.#members = members;
    this.#storeHost = storeHost;
  }

  producersOf(): null {
    return null;
  }

  groups(): readonly string[] {
    return [...this.#members.producers.keys()];
  }

  check({ message, transactionId }: TransactionCheckRequest): boolean {
    const { messageId, producerGroup, storeTimestampMs, topic } = message;
    if (producerGroup === undefined) return false;
    const producer = this.#members.producers.nextRoundRobin(producerGroup, (peer) =>
      mayPublish(this.#access, peer, topic, 'checkTransactionState'),
    );
    if (producer === null) return false;
    const place = { queueId: 0, queueOffset: QueueOffset(0), storeTimestampMs };
    // A message from an earlier transaction carries that transaction's id, and the Go client would answer with it.
    const { [TRANSACTION_ID_PROPERTY]: _, ...userProperties } = message.userProperties;
    const stored = storedMessageOf({ ...message, userProperties }, null, place, this.#storeHost);
    if (recordProblemOf(stored) !== null) return false;
    const record = encodeMessageRecord(stored);
    // The handle of another broker group has its name, and is not parsed: its offset means nothing here.
    const shownOffset = parseHoldHandle(topic, transactionId)?.shownOffset ?? 0;
    const fields = {
      topic,
      msgId: messageId,
      transactionId: `${topic}${TOPIC_END}${transactionId}`,
      tranStateTableOffset: 0,
      commitLogOffset: 0,
      offsetMsgId: placeId({ physicalOffset: PhysicalOffset(shownOffset) }, this.#storeHost),
    };
    return producer.notify(REQUEST_CODE.checkTransactionState, fields, record);
  }
}
