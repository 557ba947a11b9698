/** The calls of a command that shows what it will remove before it removes it. */
import type { QueueReset, ResetOffsetRequest } from '../protocol/broker-api.ts';
import type { WithIds } from '../protocol/requests/item-ids.ts';
import type { Located } from './every-group.ts';
import type { MqClient } from './mq-client.ts';
import type { CallOptions } from './routing-client.ts';
import { aboutTopics, type Deletion, existedIn, withIds } from './with-ids.ts';

/** @returns a function that deletes what has the name now, and throws BrokerError if that was created again */
export async function prepareDeletion(
  client: MqClient,
  named: Deletion,
  options: CallOptions,
): Promise<() => Promise<boolean>> {
  const request = await withIds(named, (question) => client.askCatalogue(question, options));
  return async () => existedIn(await client.askCatalogue(request, options), request);
}

export async function topicIds(
  client: MqClient,
  topic: string,
  options: CallOptions,
): Promise<WithIds> {
  const { ids } = await client.askCatalogue(aboutTopics([topic]), options);
  return { ids };
}

/** A dry run, with the ids for the reset itself. */
export function planReset(
  client: MqClient,
  { brokerGroup, ...reset }: Located<Omit<ResetOffsetRequest, 'kind' | 'dryRun'>>,
  options: CallOptions,
): Promise<WithIds & { readonly queues: readonly Located<QueueReset>[] }> {
  const request = { kind: 'resetOffset', ...reset, dryRun: true } as const;
  return brokerGroup === undefined
    ? client.askCatalogue(request, options)
    : client.askGroup(brokerGroup, request, options);
}
