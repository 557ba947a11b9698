/**
 * SyncLiteSubscription: the lite topics that a consumer subscribes to. Clients resend the full list every 30 s, which restores
 * a lost subscription.
 */

import { LITE_ACTION, OFFSET_POLICY } from '../../../../protocol/grpc-v2/enums.ts';
import type {
  OffsetOption,
  SyncLiteSubscriptionRequest,
} from '../../../../protocol/grpc-v2/types.ts';
import {
  ask,
  type CallContext,
  type LitePlace,
  type LiteSyncRequest,
} from '../../../common/broker-api.ts';
import type { Caller } from '../caller.ts';
import type { Environment } from '../environment.ts';
import { storageName } from '../resource-names.ts';
import { CODE, OK, StatusError } from '../status-codes.ts';
import type { UnaryResponse } from '../unary.ts';

export async function syncLiteSubscription(
  { gateway }: Environment,
  request: SyncLiteSubscriptionRequest,
  caller: Caller,
  context: CallContext,
): Promise<UnaryResponse> {
  const names = {
    topic: storageName(request.topic, caller.namespace),
    group: storageName(request.group, caller.namespace),
    clientId: caller.clientId,
  };
  const action = actionOf(request.action);
  // Only an add carries a start position.
  const from = action === 'add' ? placeOf(request.offsetOption) : null;
  const liteTopics = request.liteTopicSet;
  await ask(gateway, { kind: 'liteSync', ...names, action, liteTopics, from }, context);
  return { status: OK };
}

function actionOf(action: number): LiteSyncRequest['action'] {
  switch (action) {
    case LITE_ACTION.partialAdd:
      return 'add';
    case LITE_ACTION.partialRemove:
      return 'remove';
    case LITE_ACTION.completeAdd:
      return 'replace';
    case LITE_ACTION.completeRemove:
      return 'leave';
    default:
      throw new StatusError(CODE.badRequest, `The action ${action} on lite topics is unknown`);
  }
}

/** null: continue at the consumer group's offset. */
function placeOf(option: OffsetOption | null): LitePlace | null {
  if (option === null) return null;
  const { offset, tailN, timestamp } = option;
  const chosen = (['offset', 'tailN', 'timestamp'] as const).find((name) => {
    return Object.hasOwn(option, name);
  });
  switch (chosen) {
    case 'offset':
      return { kind: 'offset', value: checked(offset) };
    case 'tailN':
      return { kind: 'tail', value: checked(tailN) };
    case 'timestamp':
      return { kind: 'time', value: checked(timestamp) };
    case undefined:
      if (option.policy === OFFSET_POLICY.min) return { kind: 'earliest', value: 0 };
      return option.policy === OFFSET_POLICY.max ? { kind: 'latest', value: 0 } : null;
  }
}

function checked(value: number): number {
  if (Number.isSafeInteger(value) && value >= 0) return value;
  throw new StatusError(
    CODE.illegalOffset,
    `The start position is ${value}; it must be 0 or higher`,
  );
}
