/**
 * What a send and its receipts gain when they cross into another broker group.
 *
 * Invariant: a classic message that is stored outside the broker group that took it from its producer names that group in
 * its sender. Only that group's nodes know whether the producer got the receipt (front/classic/repeated-sends.ts).
 */
import { viewOf } from '../../base/bytes.ts';
import { MESSAGE_PROPERTY } from '../../protocol/message/message-properties.ts';
import { type MessageLayout, TOTAL_SIZE_AT } from '../../protocol/message/message-record.ts';
import type {
  BrokerRequest,
  BrokerResponse,
  Send,
  SendDraftsRequest,
  SendReceipt,
} from '../common/broker-api.ts';
import { layoutsOf } from '../common/drafts.ts';
import { type Numbering, numberOf } from '../common/group-numbers.ts';
import { JOINT_CALLS } from '../common/limits/produce.ts';
import { clientIdVia, entryMarkOf, SENDER_LENGTH } from '../common/message-identity.ts';
import { PLAIN_PROPERTIES_SIZE_BYTES_MAX } from '../common/plain-properties.ts';

/**
 * The leading separator is always there: the sender is never the first property, since the id and the producer's
 * properties precede it.
 */
const BEFORE_SENDER = Buffer.from(`\x02${MESSAGE_PROPERTY.sender}\x01`);
const PROPERTIES_LENGTH_SIZE_BYTES = 2;

/** The request as this node passes it to another broker group. Only classic sends change. @throws BrokerError */
export function passedOn<R extends BrokerRequest>(request: R, entryGroup: string): R {
  if (request.kind === 'sendDrafts') return { ...request, ...markedDrafts(request, entryGroup) };
  const isSend = request.kind === 'send' || request.kind === 'sendBundle';
  return isSend ? { ...request, ...markedSend(request, entryGroup) } : request;
}

function markedSend(send: Send, entryGroup: string): Send {
  if (send.clientId === undefined || send.messages[0]?.isTraced !== true) return send;
  return { ...send, clientId: clientIdVia(send.clientId, entryGroup) };
}

/** Makes the receipts in the answer of `askedGroup` say where their messages are, unless that is this node's group. */
export function withStoringGroup<A extends BrokerResponse>(
  numbering: Numbering,
  answer: A,
  askedGroup: string,
): A {
  if (askedGroup === numbering.groupId) return answer;
  // A duplicate may name an earlier owner already.
  const located = (receipt: SendReceipt): SendReceipt => {
    const { brokerGroup = askedGroup } = receipt;
    return { ...receipt, brokerGroup, groupNumber: numberOf(numbering, brokerGroup) };
  };
  if (answer.kind === 'sent' || answer.kind === 'bundleSent')
    return { ...answer, receipts: answer.receipts.map(located) };
  if (answer.kind !== 'draftsSent') return answer;
  const outcomes = answer.outcomes.map((each) => ({
    ...each,
    receipts: each.receipts.map(located),
  }));
  return { ...answer, outcomes };
}

/**
 * Adds the entry group to the sender of classic sends. Plain drafts are patched here, because the leader copies them
 * unchanged. It re-encodes other drafts if `clientId` names another sender.
 */
function markedDrafts(
  { drafts, sends }: SendDraftsRequest,
  entryGroup: string,
): Pick<SendDraftsRequest, 'drafts' | 'sends'> {
  if (!sends.some(({ isClassic }) => isClassic)) return { drafts, sends };
  const mark = Buffer.from(entryMarkOf(entryGroup));
  const source = Buffer.from(drafts.buffer, drafts.byteOffset, drafts.length);
  const layouts = layoutsOf(viewOf(drafts));
  const target = Buffer.allocUnsafe(source.length + sends.length * mark.length);
  let [next, copiedBytes, addedBytes] = [0, 0, 0];
  for (const { count, isClassic } of sends) {
    const draft = isClassic && count === 1 ? layouts[next] : undefined;
    next += count;
    const senderEnd = draft === undefined ? null : senderEndOf(source, draft);
    if (draft === undefined || senderEnd === null) continue;
    source.copy(target, copiedBytes + addedBytes, copiedBytes, senderEnd);
    target.set(mark, senderEnd + addedBytes);
    const lengthAt = draft.propertiesAt - PROPERTIES_LENGTH_SIZE_BYTES;
    target.writeUInt16BE(source.readUInt16BE(lengthAt) + mark.length, lengthAt + addedBytes);
    target.writeUInt32BE(draft.sizeBytes + mark.length, draft.at + TOTAL_SIZE_AT + addedBytes);
    copiedBytes = senderEnd;
    addedBytes += mark.length;
  }
  if (addedBytes > 0) source.copy(target, copiedBytes + addedBytes, copiedBytes);
  return {
    drafts: addedBytes === 0 ? drafts : target.subarray(0, source.length + addedBytes),
    sends: sends.map((send) =>
      send.isClassic && send.clientId !== undefined
        ? { ...send, clientId: clientIdVia(send.clientId, entryGroup) }
        : send,
    ),
  };
}

/** null: the draft has no sender, or is too large to be plain. */
function senderEndOf(drafts: Buffer, draft: MessageLayout): number | null {
  const properties = drafts.subarray(draft.propertiesAt, draft.at + draft.sizeBytes);
  if (draft.bodySizeBytes > JOINT_CALLS.sendSizeBytesMax) return null;
  if (properties.length > PLAIN_PROPERTIES_SIZE_BYTES_MAX) return null;
  const at = properties.lastIndexOf(BEFORE_SENDER);
  const end = at + BEFORE_SENDER.length + SENDER_LENGTH;
  return at < 0 || end >= properties.length ? null : draft.propertiesAt + end;
}
