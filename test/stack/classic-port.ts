/**
 * Plain sends as the classic port makes them (broker/front/classic/plain-sends.ts): drafts first, and `send` for each
 * that has no outcome. The port itself needs sockets, so the simulator has this model of it.
 */
import { readU64, viewOf } from '../../src/base/bytes.ts';
import { PhysicalOffset, QueueOffset } from '../../src/base/units.ts';
import { BrokerError, type OutgoingMessage } from '../../src/broker/common/broker-api.ts';
import { storedMessageOf } from '../../src/broker/common/message-contents.ts';
import { encodeMessageRecord, QUEUE_ID_AT } from '../../src/protocol/message/message-record.ts';
import { ANY_QUEUE, DECLINED, DRAFT_RECEIPT } from '../../src/protocol/message-draft.ts';
import type { StackNode } from './stack-node.ts';
import type { CallResult, StackWorld } from './stack-world.ts';

const NO_PLACE = { queueId: 0, queueOffset: QueueOffset(0), storeTimestampMs: 0 };

/** @returns for each message, what its producer hears */
export async function sendPlainly(
  world: StackWorld,
  node: StackNode,
  messages: readonly OutgoingMessage[],
  timeoutMs: number,
): Promise<readonly CallResult[]> {
  const sendGenerally = (message: OutgoingMessage) =>
    world.call(node, { kind: 'send', messages: [message] }, timeoutMs);
  if (node.running?.gateway?.local.takesDrafts?.(false) !== true) {
    return Promise.all(messages.map(sendGenerally));
  }
  const topics = [...new Set(messages.map(({ topic }) => topic))];
  const drafts = Buffer.concat(messages.map(draftOf));
  const { running } = node;
  const result = await world.call(
    node,
    { kind: 'sendDrafts', topics, drafts, quotaUsers: [], sends: [] },
    timeoutMs,
  );
  const outcomes = messages.map(async (message, number): Promise<CallResult> => {
    // The connection has died with its process.
    if (node.running !== running) return { kind: 'unanswered' };
    if (result.kind !== 'answer') return isRefusal(result) ? sendGenerally(message) : result;
    if (result.response.kind !== 'draftsSent') return result;
    const receipt = viewOf(result.response.receipts.subarray(number * DRAFT_RECEIPT.sizeBytes));
    const queueId = receipt.getUint32(0);
    if (queueId === DECLINED) {
      const outcome = result.response.outcomes.find((each) => each.number === number);
      if (outcome === undefined) return sendGenerally(message);
      const { failure, receipts } = outcome;
      if (failure === undefined) return { kind: 'answer', response: { kind: 'sent', receipts } };
      return { kind: 'failure', error: new BrokerError(failure, outcome.message) };
    }
    const queueOffset = QueueOffset(readU64(receipt, DRAFT_RECEIPT.queueOffsetAt));
    const physicalOffset = PhysicalOffset(readU64(receipt, DRAFT_RECEIPT.physicalOffsetAt));
    const { messageId } = message;
    const receipts = [{ messageId, queueId, queueOffset, physicalOffset, duplicate: false }];
    return { kind: 'answer', response: { kind: 'sent', receipts } };
  });
  return Promise.all(outcomes);
}

function draftOf(message: OutgoingMessage): Uint8Array {
  const record = encodeMessageRecord(storedMessageOf(message, null, NO_PLACE, '0.0.0.0:0'));
  viewOf(record).setUint32(QUEUE_ID_AT, ANY_QUEUE);
  return record;
}

function isRefusal(result: CallResult): boolean {
  if (result.kind !== 'failure') return false;
  return result.error instanceof BrokerError && result.error.code !== 'timeout';
}
