/** ListDelayedMessages, which only this project's client calls. */
import { msToWireTime, wireTimeToMs } from '../../../protocol/grpc-v2/time.ts';
import type { Resource, WireTime } from '../../../protocol/grpc-v2/types.ts';
import { ask, type CallContext } from '../../common/broker-api.ts';
import type { Caller } from './caller.ts';
import type { Environment } from './environment.ts';
import { storageName } from './resource-names.ts';
import { OK } from './status-codes.ts';

interface ListDelayedMessagesRequest {
  readonly topic: Resource | null;
  readonly key: string;
  readonly from: WireTime | null;
  readonly limit: number;
}

export async function listDelayedMessages(
  { gateway }: Environment,
  { from, key, limit, topic: named }: ListDelayedMessagesRequest,
  caller: Caller,
  context: CallContext,
) {
  const topic = storageName(named, caller.namespace);
  const fromMs = Math.max(0, (from && wireTimeToMs(from)) ?? 0);
  const request = { topic, key, fromMs, countMax: limit, isPassed: false };
  const answer = await ask(gateway, { kind: 'delayedList', ...request }, context);
  return {
    status: OK,
    messages: answer.messages.map(({ dueMs, onceKey, ...message }) => ({
      ...message,
      onceKey: onceKey ?? '',
      deliveryTimestamp: msToWireTime(dueMs),
    })),
    hasMore: answer.hasMore,
    silentBrokerGroups: answer.silent.map(({ group }) => group),
  };
}
