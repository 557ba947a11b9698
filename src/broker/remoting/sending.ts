/** Producers send a message, or several in one body. */
import { decodeBatchBody } from '../../protocol/remoting/batch-body.ts';
import { REQUEST_CODE } from '../../protocol/remoting/codes.ts';
import type { Frame } from '../../protocol/remoting/frame.ts';
import {
  readSendHeader,
  SEND_V1,
  SEND_V2,
  type SendHeader,
} from '../../protocol/remoting/requests.ts';
import { ask, type OutgoingMessage, type SendReceipt, type SendRequest } from '../broker-api.ts';
import { MESSAGE_LIMITS } from '../limits.ts';
import { REGION } from '../message-contents.ts';
import { type Answer, OK } from './answer.ts';
import { type Handler, within } from './environment.ts';
import { incomingMessage, type Origin } from './incoming-message.ts';
import { REMOTING_LIMITS as LIMITS } from './limits.ts';
import { placeId } from './place-id.ts';
import { classicRecallHandle } from './recalling.ts';
import { isRetryTopic, sendCopyBack } from './retrying.ts';
import { transactionIdOf } from './transactions.ts';

export const sendMessage: Handler = (frame, peer, environment) => {
  const header = readSendHeader(
    frame.code === REQUEST_CODE.sendMessage ? SEND_V1 : SEND_V2,
    frame.fields,
  );
  const origin = { bornHost: peer.address, clusterName: environment.clusterName };
  const messages = messagesIn(frame, header, origin);
  const { topic } = header;
  if (isRetryTopic(topic)) return sendCopyBack(header, messages, peer, environment);
  const clientId = clientIdOf(header.producerGroup, peer.address);
  const queueId = header.queueId >= 0 ? header.queueId : undefined;
  const request: SendRequest = { kind: 'send', messages, clientId, queueId };
  const context = within(environment, peer, LIMITS.sendMs);
  // Not `await`: it would keep every local variable alive, and the collector copies whatever is in flight.
  return ask(environment.gateway, request, context).then(({ receipts }) => {
    const answer = answerOf(topic, receipts, environment.storeHost);
    const handle = receipts[0]?.recallHandle;
    if (handle === undefined || messages[0]?.isTransactional === true) return answer;
    const recallHandle = classicRecallHandle(topic, environment.brokerName, handle);
    return { ...answer, fields: { ...answer.fields, recallHandle } };
  });
};

function messagesIn(
  { code, body }: Frame,
  header: SendHeader,
  origin: Origin,
): readonly OutgoingMessage[] {
  const { flag, isBatch, properties } = header;
  if (code !== REQUEST_CODE.sendBatchMessage && !isBatch)
    return [incomingMessage(header, { flag, properties, body }, origin)];
  const batch = decodeBatchBody(body, MESSAGE_LIMITS.messagesPerSendMax);
  return batch.map((sent) => incomingMessage(header, sent, origin));
}

/** Sends come in runs from one producer, and the leader finds a string that it has seen before much sooner. */
let last = { producerGroup: '', address: '', sender: ' ' };

/**
 * The same for each attempt, whatever connection and node it takes: a client says who it is in its heartbeat only, which
 * comes later.
 */
export function clientIdOf(producerGroup: string, address: string): string {
  if (last.producerGroup !== producerGroup || last.address !== address) {
    const sender = `${producerGroup} ${address.slice(0, address.lastIndexOf(':'))}`;
    last = { producerGroup, address, sender };
  }
  return last.sender;
}

function answerOf(topic: string, receipts: readonly SendReceipt[], storeHost: string): Answer {
  const first = receipts[0];
  let msgId = '';
  for (const { physicalOffset } of receipts)
    msgId += (msgId === '' ? '' : ',') + placeId(physicalOffset, storeHost);
  return {
    code: OK.code,
    fields: {
      msgId,
      queueId: first?.queueId ?? 0,
      queueOffset: first?.queueOffset ?? 0,
      transactionId: first === undefined ? '' : transactionIdOf(topic, first),
      MSG_REGION: REGION,
      // Else clients that are set to leave traces do not.
      TRACE_ON: true,
    },
  };
}
