/** Producers send a message, or several in one body. */
import { crc32 } from '../../../base/crc32.ts';
import { MESSAGE_PROPERTY, parseProperties } from '../../../protocol/message/message-properties.ts';
import { REGION } from '../../../protocol/message-contents.ts';
import { decodeBatchBody } from '../../../protocol/remoting/batch-body.ts';
import { REQUEST_CODE } from '../../../protocol/remoting/codes.ts';
import type { Frame } from '../../../protocol/remoting/frame.ts';
import {
  readSendHeader,
  SEND_V1,
  SEND_V2,
  type SendHeader,
} from '../../../protocol/remoting/requests.ts';
import type {
  CallContext,
  OutgoingMessage,
  SendReceipt,
  SendRequest,
  SendResult,
} from '../../common/broker-api.ts';
import { MESSAGE_LIMITS } from '../../common/limits/messages.ts';
import { hashOf, senderOf } from '../../common/message-identity.ts';
import { askToStore } from '../bundles.ts';
import { type Answer, OK } from './answer.ts';
import { NO_LISTENER } from './clients/producer-connection.ts';
import { type Environment, type Handler, outlivingPeer, type Peer, within } from './environment.ts';
import { incomingMessage, type Origin } from './incoming-message.ts';
import { REMOTING_LIMITS as LIMITS } from './limits.ts';
import { placeId } from './place-id.ts';
import { classicRecallHandle } from './recalling.ts';
import { noteFailure, receiptsToTell, suffixOf } from './repeated-sends.ts';
import { isRetryTopic, sendCopyBack } from './send-back.ts';
import { transactionIdOf } from './transactions.ts';

export const sendMessage: Handler = (frame, peer, environment) =>
  answerToSend(frame, peer, environment, null);

/** A send that the leader has seen as a draft already. */
interface Decided {
  readonly outcome: SendResult;
  /** Arrival time, on the monotonic clock. */
  readonly arrivedAtMs: number;
  /** The connection's sequence number when the send was read. */
  readonly sequence: number;
}

export function answerToSend(
  frame: Frame,
  peer: Peer,
  environment: Environment,
  known: Decided | null,
): Promise<Answer> {
  const header = readSendHeader(
    frame.code === REQUEST_CODE.sendMessage ? SEND_V1 : SEND_V2,
    frame.fields,
  );
  const origin = { bornHost: peer.address, clusterName: environment.clusterName };
  const messages = messagesIn(frame, header, origin);
  const { topic } = header;
  if (isRetryTopic(topic)) return sendCopyBack(header, messages, peer, environment);
  const { latestSends } = peer;
  const idCrc = crc32(messages[0]?.messageId ?? '');
  const sight =
    known === null ? latestSends.add(idCrc, header.bornTimestampMs, frame.body) : 'other';
  const { sequence } = known ?? latestSends;
  const own = clientIdOf(header.producerGroup, peer.address) + occasionOf(header, messages);
  const clientId = own + suffixOf(sight, environment);
  const queueId = header.queueId >= 0 ? header.queueId : undefined;
  const request: SendRequest = { kind: 'send', messages, clientId, queueId };
  const context = frame.isOneway
    ? outlivingPeer(environment, LIMITS.sendMs)
    : within(environment, peer, LIMITS.sendMs - peer.waitedMs);
  const send = {
    request,
    context,
    clientId: own,
    isOvertaken: () => latestSends.sequence !== sequence,
    recipient: frame.isOneway ? NO_LISTENER : peer.recipient,
    arrivedAtMs: known?.arrivedAtMs ?? environment.clock.monotonicMs() - peer.waitedMs,
  };
  // `await` would keep every local variable alive, and the collector copies whatever is in flight.
  return (known === null ? store(frame, request, context, environment) : sentOf(known))
    .then(({ receipts }) => receiptsToTell(send, receipts, environment))
    .then(
      (receipts) => {
        const answer = answerOf(topic, receipts, environment.storeHost);
        const handle = receipts[0]?.recallHandle;
        if (handle === undefined || messages[0]?.isTransactional === true) return answer;
        const recallHandle = classicRecallHandle(topic, environment.brokerName, handle);
        return { ...answer, fields: { ...answer.fields, recallHandle } };
      },
      (error: unknown) => {
        latestSends.clear();
        noteFailure(send, environment);
        throw error;
      },
    );
}

function store(frame: Frame, request: SendRequest, context: CallContext, environment: Environment) {
  const { admission, clock } = environment;
  const sent = askToStore(environment, request, context);
  const begun = admission.begin(frame.body.length, clock.monotonicMs());
  const end = (isStored: boolean) => () => admission.end(begun, isStored);
  sent.then(end(true), end(false));
  return sent;
}

async function sentOf({ outcome }: Decided) {
  if (outcome instanceof Error) throw outcome;
  return { receipts: outcome };
}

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

/** Properties of a received message. They are dropped when it is sent on, and differ for each hop or delivery. */
const MARKS_OF_DELIVERY = [MESSAGE_PROPERTY.sender, 'CONSUME_START_TIME', 'MAX_OFFSET', 'POP_CK'];

/**
 * What a retry shares with its first attempt besides the message: the rest of its batch, or the delivery that it
 * forwards.
 */
function occasionOf({ properties }: SendHeader, messages: readonly OutgoingMessage[]): string {
  if (messages.length > 1) return occasionOfBatch(messages.map((each) => each.messageId).join());
  if (!MARKS_OF_DELIVERY.some((name) => properties.includes(name))) return '';
  const parsed = parseProperties(properties);
  const marks = MARKS_OF_DELIVERY.flatMap((name) => parsed?.get(name) ?? []);
  return marks.length === 0 ? '' : ` ${senderOf(marks.join())}`;
}

/** @param ids joined by commas */
export function occasionOfBatch(ids: string): string {
  return ` ${hashOf(ids)}`;
}

/** Sends come in runs from one producer, and reusing the string makes the leader's lookup much faster. */
let last = { producerGroup: '', address: '', sender: ' ' };

/**
 * Identifies a producer across connections and nodes. Its own client id is not available: only its heartbeat carries that,
 * and may come after the first send.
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
  for (const receipt of receipts) msgId += (msgId === '' ? '' : ',') + placeId(receipt, storeHost);
  return {
    code: OK.code,
    fields: {
      msgId,
      queueId: first?.queueId ?? 0,
      queueOffset: first?.queueOffset ?? 0,
      transactionId: first === undefined ? '' : transactionIdOf(topic, first),
      MSG_REGION: REGION,
      // Without this field, clients write no message traces even if they are configured to.
      TRACE_ON: true,
    },
  };
}
