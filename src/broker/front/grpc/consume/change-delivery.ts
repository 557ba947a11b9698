/**
 * ChangeInvisibleDuration and ForwardMessageToDeadLetterQueue. Push consumers repeat these until they get OK or
 * "invalid handle", so a delivery that is no longer theirs is always answered with one of the two.
 */

import { wireTimeToMs } from '../../../../protocol/grpc-v2/time.ts';
import type {
  ChangeInvisibleDurationRequest,
  ForwardToDeadLetterRequest,
} from '../../../../protocol/grpc-v2/types.ts';
import { ask, type CallContext } from '../../../common/broker-api.ts';
import type { Caller } from '../caller.ts';
import { isNodeClient } from '../dialing.ts';
import type { Environment } from '../environment.ts';
import { storageName } from '../resource-names.ts';
import { CODE, OK, StatusError } from '../status-codes.ts';
import type { UnaryResponse } from '../unary.ts';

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
      ...(request.failure && { failure: request.failure }),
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
      ...(request.failure && { failure: request.failure }),
    },
    context,
  );
  environment.clientDrain.settled(caller.clientId, 1);
  return { status: OK };
}
