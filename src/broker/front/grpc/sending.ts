/** SendMessage: one answer per message, in order; OK means committed and durable on a majority. */
import { assert } from '../../../base/assert.ts';
import { MESSAGE_TYPE } from '../../../protocol/grpc-v2/enums.ts';
import type {
  RecallMessageRequest,
  SendMessageRequest,
  SendResultEntry,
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
import { isOwnAgent } from './own-client.ts';
import { storageName } from './resource-names.ts';
import { outcomesOf, submitParts } from './send-parts.ts';
import { OK, overallStatus } from './status-codes.ts';
import type { UnaryResponse } from './unary.ts';
import type { WriteMethod } from './write-calls.ts';

export interface SendMessageResponse extends UnaryResponse {
  readonly entries: readonly SendResultEntry[];
}

export const sendMessage: WriteMethod<SendMessageRequest, SendRequest> = {
  kind: 'SendMessage',

  ask({ clients, clock, clientDrain }, request, caller) {
    clientDrain.refuse(caller.clientId);
    const nowMs = clock.wallMs();
    const messages = request.messages.map((message) => toOutgoingMessage(message, caller, nowMs));
    const isGrpc = request.hasWideLimits !== true;
    return { kind: 'send', clientId: clients.senderOf(caller), messages, isGrpc };
  },

  submit: submitParts,

  answer({ clients }, { messages }, caller, sent, user): SendMessageResponse {
    const outcomes = outcomesOf(sent);
    assert(outcomes.length === messages.length, 'each message has an outcome');
    const isOwn = isOwnAgent(caller.software.grpcLibrary);
    const refusals: Status[] = [];
    const entries = messages.map(({ systemProperties, topic }, at) => {
      const outcome = outcomes[at]!; // asserted above
      if ('code' in outcome) {
        refusals.push(outcome);
        return { status: outcome, messageId: '', transactionId: '', offset: 0, recallHandle: '' };
      }
      const isTransactional = systemProperties?.messageType === MESSAGE_TYPE.transaction;
      clients.sent(caller, storageName(topic, caller.namespace), isTransactional, user);
      const entry = toEntry(outcome, isTransactional);
      return isOwn ? Object.assign(entry, placeOf(outcome)) : entry;
    });
    if (refusals.length < entries.length) refusals.push(OK);
    return { status: overallStatus(refusals), entries };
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

function placeOf({ queueId, physicalOffset, duplicate, brokerGroup }: SendReceipt) {
  return { queueId, physicalOffset, isDuplicate: duplicate || null, brokerGroup };
}
