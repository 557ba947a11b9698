/** Lists delayed messages, and recalls them by key. The asked node searches all broker groups. */
import { msToWireTime, wireTimeToMs } from '../../protocol/grpc-v2/time.ts';
import type { WireTime } from '../../protocol/grpc-v2/types.ts';
import { DELAYED_LIST } from '../../protocol/requests/delayed.ts';
import { checkAtLeast } from './arguments.ts';
import { MessagingError } from './messaging-error.ts';
import type { Answer } from './node-channel.ts';
import type { Routes } from './routes.ts';
import { nameOf, type Topic } from './typed-topics.ts';

export interface DelayedQuery {
  readonly topic: Topic;
  /** A key, a once key or a message id. Default: all messages. */
  readonly key?: string;
  /** Only messages that are due at this time or later. */
  readonly from?: Date;
  /** Default and maximum: 1,000. */
  readonly limit?: number;
}

export interface DelayedMessage {
  readonly topic: string;
  readonly messageId: string;
  readonly keys: readonly string[];
  readonly onceKey: string | null;
  readonly deliverAt: Date;
  readonly recallHandle: string;
}

interface Listed extends Answer {
  readonly messages: readonly (Pick<DelayedMessage, 'messageId' | 'keys' | 'recallHandle'> & {
    readonly onceKey: string;
    readonly deliveryTimestamp: WireTime;
  })[];
  readonly hasMore: boolean;
  readonly silentBrokerGroups: readonly string[];
}

/** @throws MessagingError `unavailable` if a broker group is silent @internal */
export async function listDelayed(
  routes: Routes,
  query: DelayedQuery,
  signal: AbortSignal | undefined,
): Promise<readonly DelayedMessage[]> {
  const { messages, silent } = await ask(routes, query, signal);
  requireAll(silent, false);
  return messages;
}

/** @throws MessagingError `unavailable` if a broker group is silent; the messages of the others are recalled then @internal */
export async function recallByKey(
  routes: Routes,
  query: Required<Pick<DelayedQuery, 'topic' | 'key'>>,
  signal: AbortSignal | undefined,
): Promise<readonly DelayedMessage[]> {
  // Without a key, the list has every delayed message.
  if (query?.key === undefined) throw new TypeError('recallByKey needs a topic and a key');
  const recalled: DelayedMessage[] = [];
  for (;;) {
    const { hasMore, messages, silent } = await ask(routes, query, signal);
    const countBefore = recalled.length;
    for (const message of messages) {
      const { recallHandle, topic } = message;
      const request = { topic: { name: topic }, recallHandle };
      try {
        await routes.ask({ what: 'recall', topic, signal }, 'recallMessage', request);
        recalled.push(message);
      } catch (error) {
        // It was delivered meanwhile.
        if (!(error instanceof MessagingError) || error.reason !== 'expired') throw error;
      }
    }
    if (hasMore && recalled.length > countBefore) continue;
    requireAll(silent, true);
    return recalled;
  }
}

async function ask(routes: Routes, query: DelayedQuery, signal: AbortSignal | undefined) {
  const { from, key, limit = DELAYED_LIST.countMax } = query;
  if (key !== undefined && (typeof key !== 'string' || key === ''))
    throw new TypeError('key must be a text that is not empty');
  checkAtLeast('limit', limit, 1);
  const topic = nameOf(query.topic);
  const request = {
    topic: { name: topic },
    key,
    from: from && msToWireTime(from.getTime()),
    limit: Math.min(Math.floor(limit), DELAYED_LIST.countMax),
  };
  const course = { what: 'the list of delayed messages', topic, signal };
  const answer = await routes.ask<Listed>(course, 'listDelayedMessages', request);
  const messages = answer.messages.map(
    ({ deliveryTimestamp, keys, messageId, onceKey, recallHandle }): DelayedMessage => ({
      topic,
      messageId,
      keys,
      onceKey: onceKey || null,
      deliverAt: new Date(wireTimeToMs(deliveryTimestamp) ?? 0),
      recallHandle,
    }),
  );
  return { messages, hasMore: answer.hasMore, silent: answer.silentBrokerGroups };
}

function requireAll(silent: readonly string[], isInDoubt: boolean): void {
  if (silent.length === 0) return;
  const text = `Broker group ${silent.join(', ')} has not listed its delayed messages`;
  throw new MessagingError(null, text, { isInDoubt });
}
