/**
 * AckMessage, ChangeInvisibleDuration and ForwardMessageToDeadLetterQueue. Push consumers repeat these until they get OK or
 * "invalid handle", so a delivery that is no longer theirs is always answered with one of the two.
 */

import { assert, unreachable } from '../../../../base/assert.ts';
import { wireTimeToMs } from '../../../../protocol/grpc-v2/time.ts';
import type {
  AckMessageRequest,
  ChangeInvisibleDurationRequest,
  ForwardToDeadLetterRequest,
  Status,
} from '../../../../protocol/grpc-v2/types.ts';
import { type AckOutcome, ask, type CallContext } from '../../../common/broker-api.ts';
import type { Caller } from '../caller.ts';
import { isNodeClient } from '../dialing.ts';
import type { Environment } from '../environment.ts';
import { storageName } from '../resource-names.ts';
import { CODE, OK, overallStatus, StatusError } from '../status-codes.ts';
import type { UnaryResponse, Write } from '../unary.ts';

export interface AckMessageResponse extends UnaryResponse {
  readonly entries: readonly {
    readonly messageId: string;
    readonly receiptHandle: string;
    readonly status: Status;
  }[];
}

export async function ackMessage(
  environment: Omit<Environment, 'gateway'>,
  request: AckMessageRequest,
  caller: Caller,
  write: Write,
): Promise<AckMessageResponse> {
  const { entries } = request;
  if (entries.length === 0) {
    throw new StatusError(CODE.badRequest, 'The request holds no receipt handle');
  }
  for (const { receiptHandle } of entries) environment.held.settle(caller.clientId, receiptHandle);
  const response = await write({
    kind: 'ack',
    group: storageName(request.group, caller.namespace),
    topic: storageName(request.topic, caller.namespace),
    handles: entries.map(({ receiptHandle }) => receiptHandle),
  });
  assert(response.outcomes.length === entries.length, 'each handle has an outcome');
  environment.clientDrain.settled(caller.clientId, entries.length);
  const statuses = response.outcomes.map(statusOfOutcome);
  return {
    status: overallStatus(statuses),
    entries: entries.map(({ messageId, receiptHandle }, i) => ({
      messageId,
      receiptHandle,
      status: statuses[i]!, // as many as entries, asserted above
    })),
  };
}

function statusOfOutcome(outcome: AckOutcome): Status {
  switch (outcome) {
    case 'ok':
      return OK;
    case 'staleHandle':
      return {
        code: CODE.invalidReceiptHandle,
        message: 'The delivery has expired or was undone, so the message is delivered again',
      };
    case 'invalidHandle':
      return {
        code: CODE.invalidReceiptHandle,
        message: 'The receipt handle names no delivery of this topic and group',
      };
    default:
      return unreachable(outcome);
  }
}

export interface ChangeInvisibleDurationResponse extends UnaryResponse {
  /** The old handle is void from now on. */
  readonly receiptHandle: string;
}

export async function changeInvisibleDuration(
  environment: Environment,
  request: ChangeInvisibleDurationRequest,
  caller: Caller,
  context: CallContext,
): Promise<ChangeInvisibleDurationResponse> {
  const duration = request.invisibleDuration;
  const invisibleMs = duration === null ? null : wireTimeToMs(duration);
  if (invisibleMs === null) {
    throw new StatusError(
      CODE.illegalInvisibleTime,
      'The invisible duration is missing or out of range; 0 makes the message visible at once',
    );
  }
  environment.held.settle(caller.clientId, request.receiptHandle);
  const response = await ask(
    environment.gateway,
    {
      kind: 'changeInvisible',
      group: storageName(request.group, caller.namespace),
      topic: storageName(request.topic, caller.namespace),
      handle: request.receiptHandle,
      invisibleMs,
      ...(request.suspend === true && { isSuspended: true }),
      ...(isNodeClient(caller.software) && { lacksDelayList: true }),
    },
    context,
  );
  return { status: OK, receiptHandle: response.handle };
}

export async function forwardToDeadLetterQueue(
  environment: Environment,
  request: ForwardToDeadLetterRequest,
  caller: Caller,
  context: CallContext,
): Promise<UnaryResponse> {
  environment.held.settle(caller.clientId, request.receiptHandle);
  await ask(
    environment.gateway,
    {
      kind: 'deadLetter',
      group: storageName(request.group, caller.namespace),
      topic: storageName(request.topic, caller.namespace),
      handle: request.receiptHandle,
      messageId: request.messageId,
    },
    context,
  );
  environment.clientDrain.settled(caller.clientId, 1);
  return { status: OK };
}
