/** SendMessage: one answer per message, in order; OK means committed and durable on a majority. */
import { assert } from '../../../base/assert.ts';
import { MESSAGE_TYPE } from '../../../protocol/grpc-v2/enums.ts';
import type {
  RecallMessageRequest,
  SendMessageRequest,
  Status,
} from '../../../protocol/grpc-v2/types.ts';
import {
  ask,
  type CallContext,
  type SendReceipt,
  type SendRequest,
} from '../../common/broker-api.ts';
import type { Caller } from './caller.ts';
import type { Environment } from './environment.ts';
import { toOutgoingMessage } from './incoming-message.ts';
import { storageName } from './resource-names.ts';
import { OK } from './status-codes.ts';
import type { UnaryResponse } from './unary.ts';
import type { WriteMethod } from './write-calls.ts';

export interface SendMessageResponse extends UnaryResponse {
  readonly entries: readonly SendResultEntry[];
}

interface SendResultEntry {
  readonly status: Status;
  readonly messageId: string;
  /**
   * The handle of a transactional message, else the message id. RocketMQ always answers the id, and its client tests
   * expect that, but producers that are started alike give equal ids to different messages.
   */
  readonly transactionId: string;
  readonly offset: number;
  /** Set only for a delayed message. */
  readonly recallHandle: string;
}

export const sendMessage: WriteMethod<SendMessageRequest, SendRequest> = {
  kind: 'SendMessage',

  ask({ clients, clock, clientDrain }, request, caller) {
    clientDrain.refuse(caller.clientId);
    const nowMs = clock.wallMs();
    const messages = request.messages.map((message) => toOutgoingMessage(message, caller, nowMs));
    return { kind: 'send', clientId: clients.senderOf(caller), messages, isGrpc: true };
  },

  answer({ clients }, { messages }, caller, { receipts }, user): SendMessageResponse {
    assert(receipts.length === messages.length, 'each message has a receipt');
    const entries = messages.map(({ systemProperties, topic }, at) => {
      const isTransactional = systemProperties?.messageType === MESSAGE_TYPE.transaction;
      clients.sent(caller, storageName(topic, caller.namespace), isTransactional, user);
      return toEntry(receipts[at]!, isTransactional);
    });
    return { status: OK, entries };
  },
};

export interface RecallMessageResponse extends UnaryResponse {
  readonly messageId: string;
}

export async function recallMessage(
  { gateway }: Environment,
  request: RecallMessageRequest,
  caller: Caller,
  context: CallContext,
): Promise<RecallMessageResponse> {
  const topic = storageName(request.topic, caller.namespace);
  const handle = request.recallHandle;
  const { messageId } = await ask(gateway, { kind: 'recall', topic, handle }, context);
  return { status: OK, messageId };
}

function toEntry(receipt: SendReceipt, isTransactional: boolean): SendResultEntry {
  return {
    status: OK,
    messageId: receipt.messageId,
    transactionId: isTransactional ? (receipt.recallHandle ?? '') : receipt.messageId,
    offset: receipt.queueOffset,
    recallHandle: isTransactional ? '' : (receipt.recallHandle ?? ''),
  };
}
