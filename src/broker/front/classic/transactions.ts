/**
 * Transactions of RocketMQ 4 producers. A decision carries the transaction id from the send but not always the topic, so the
 * id includes the topic.
 */

import { PhysicalOffset, QueueOffset } from '../../../base/units.ts';
import { encodeMessageRecord } from '../../../protocol/message/message-record.ts';
import { RESPONSE_CODE as CODE, REQUEST_CODE } from '../../../protocol/remoting/codes.ts';
import { readExt } from '../../../protocol/remoting/ext-fields.ts';
import { END_TRANSACTION, TRANSACTION } from '../../../protocol/remoting/requests.ts';
import { ask, type SendReceipt, type TransactionCheckRequest } from '../../common/broker-api.ts';
import { storedMessageOf } from '../../common/message-contents.ts';
import { recordProblemOf } from '../../common/request-bounds.ts';
import type { AccessGate } from '../access/access-gate.ts';
import type { ProducerSource } from '../sessions/producer-streams.ts';
import { OK, Refusal } from './answer.ts';
import type { LocalMembers } from './clients/local-members.ts';
import { type Handler, mayPublish, type Peer, within } from './environment.ts';
import { REMOTING_LIMITS as LIMITS } from './limits.ts';
import { placeId } from './place-id.ts';

/** Cannot occur in a topic name. */
const TOPIC_END = '/';

export function transactionIdOf(topic: string, receipt: SendReceipt): string {
  const { messageId, recallHandle } = receipt;
  return recallHandle === undefined ? messageId : `${topic}${TOPIC_END}${recallHandle}`;
}

export const endTransaction: Handler = async ({ fields }, peer, environment) => {
  const header = readExt(END_TRANSACTION, fields);
  const isCommit = header.decision === TRANSACTION.commit;
  // The producer does not know yet: it is asked again later.
  if (!isCommit && header.decision !== TRANSACTION.rollback) return OK;
  const [topic, transactionId] = header.transactionId.split(TOPIC_END);
  if (topic === undefined || transactionId === undefined) {
    throw new Refusal(CODE.invalidParameter, 'The transaction id does not come from a send.');
  }
  const decision = isCommit ? 'commit' : 'rollback';
  const request = { kind: 'transactionEnd', topic, transactionId, decision } as const;
  await ask(environment.gateway, request, within(environment, peer, LIMITS.callMs));
  return OK;
};

/** Any member of the producer group that may send to the topic can answer a transaction check. */
export class ClassicProducers implements ProducerSource {
  readonly #members: LocalMembers;
  readonly #access: AccessGate;
  readonly #storeHost: string;
  #turn = 0;

  constructor(members: LocalMembers, access: AccessGate, storeHost: string) {
    this.#access = access;
    this.#members = members;
    this.#storeHost = storeHost;
  }

  producersOf(): null {
    return null;
  }

  groups(): readonly string[] {
    return [...this.#members.peers].flatMap(({ heartbeat }) => [
      ...(heartbeat?.producerGroups ?? []),
    ]);
  }

  check({ message, transactionId }: TransactionCheckRequest): boolean {
    const { messageId, producerGroup, storeTimestampMs, topic } = message;
    if (producerGroup === undefined) return false;
    const isOne = (peer: Peer) =>
      peer.heartbeat?.producerGroups.has(producerGroup) === true &&
      mayPublish(this.#access, peer, topic, 'checkTransactionState');
    const producers = [...this.#members.peers].filter(isOne);
    const producer = producers[this.#turn++ % producers.length];
    if (producer === undefined) return false;
    const place = { queueId: 0, queueOffset: QueueOffset(0), storeTimestampMs };
    const stored = storedMessageOf(message, null, place, this.#storeHost);
    if (recordProblemOf(stored) !== null) return false;
    const record = encodeMessageRecord(stored);
    const fields = {
      topic,
      msgId: messageId,
      transactionId: `${topic}${TOPIC_END}${transactionId}`,
      tranStateTableOffset: 0,
      commitLogOffset: 0,
      offsetMsgId: placeId({ physicalOffset: PhysicalOffset(0) }, this.#storeHost),
    };
    producer.notify(REQUEST_CODE.checkTransactionState, fields, record);
    return true;
  }
}
