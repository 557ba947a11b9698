/** Our own client puts several sends into one request. Each is stored or refused as if it had come alone. */
import type { SendMessageRequest, Status } from '../../../protocol/grpc-v2/types.ts';
import { checkedAnswer } from '../../../protocol/requests/broker-requests.ts';
import {
  type AnswerTo,
  awaited,
  type BrokerGateway,
  type SendReceipt,
  type SendRequest,
  settle,
  submit,
  type Waiter,
} from '../../common/broker-api.ts';
import { GRPC_MESSAGE_LIMITS } from '../../common/limits/messages.ts';
import { withReason } from './own-client.ts';
import { CODE, StatusError, statusOf } from './status-codes.ts';

type Outcome = SendReceipt | Status;
type Sent = AnswerTo<SendRequest> & { readonly outcomes?: readonly Outcome[] };

/** @throws StatusError */
export function submitParts(
  gateway: Pick<BrokerGateway, 'call' | 'submit'>,
  asked: SendRequest,
  waiter: Waiter,
  { parts = [] }: SendMessageRequest,
): void {
  if (parts.length < 2) {
    submit(gateway, asked, waiter);
    return;
  }
  const count = parts.reduce((sum, length) => sum + length, 0);
  const { messagesPerSendMax } = GRPC_MESSAGE_LIMITS;
  if (count !== asked.messages.length || count > messagesPerSendMax || parts.includes(0)) {
    const why = `The parts must divide the messages, of which there may be ${messagesPerSendMax}`;
    throw new StatusError(CODE.badRequest, why);
  }
  let end = 0;
  const outcomes = parts.map((length): Promise<readonly Outcome[]> => {
    end += length;
    const part = { ...asked, messages: asked.messages.slice(end - length, end) };
    return awaited(waiter, (own) => submit(gateway, part, own)).then(
      (answer) => checkedAnswer(part, answer).receipts,
      (error: unknown) => {
        const status = statusOf(error);
        if (status === null) throw error;
        return Array(length).fill(withReason(status, error));
      },
    );
  });
  settle(
    waiter,
    Promise.all(outcomes).then(
      (all): Sent => ({ kind: 'sent', receipts: [], outcomes: all.flat() }),
    ),
  );
}

/** One for each message. */
export function outcomesOf({ outcomes, receipts }: Sent): readonly Outcome[] {
  return outcomes ?? receipts;
}
