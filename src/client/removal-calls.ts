/** The calls of a command that shows what it will remove before it removes it. */
import type { QueueReset, ResetOffsetRequest } from '../protocol/broker-api.ts';
import { brokerError } from '../protocol/failures/errors.ts';
import type { DiscardPlan } from '../protocol/requests/discards.ts';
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
): Promise<(confirmed?: DiscardPlan) => Promise<boolean>> {
  const request = await withIds(named, (question) => client.askCatalogue(question, options));
  return async (confirmed) =>
    existedIn(
      await client.askCatalogue({ ...request, ...(confirmed && { confirmed }) }, options),
      request,
    );
}

export async function topicIds(
  client: MqClient,
  topic: string,
  options: CallOptions,
): Promise<WithIds> {
  const { ids } = await client.askCatalogue(aboutTopics([topic]), options);
  return { ids };
}

export type ResetIntent = Pick<ResetOffsetRequest, 'group' | 'topic' | 'queueId' | 'to' | 'actor'>;
export type ResetPlan = WithIds & { readonly queues: readonly Located<QueueReset>[] };

export function resetQuestion(intent: ResetIntent): ResetOffsetRequest {
  return { kind: 'resetOffset', ...intent, dryRun: true, isPlan: true };
}

/**
 * Gives each broker group its part of a confirmed plan. A part may be repeated, since the plan fixes the offsets.
 * @returns what was done
 */
export async function resetAsPlanned(
  intent: ResetIntent,
  { ids, queues: planned }: ResetPlan,
  ask: (brokerGroup: string | undefined, request: ResetOffsetRequest) => Promise<ResetPlan>,
): Promise<ResetPlan['queues']> {
  const done: Located<QueueReset>[] = [];
  for (const brokerGroup of new Set(planned.map((each) => each.brokerGroup))) {
    const queues = planned.filter((each) => each.brokerGroup === brokerGroup);
    const change = { ...intent, dryRun: false, confirmed: { queues }, ids };
    const answer = await ask(brokerGroup, { kind: 'resetOffset', ...change });
    const reached = new Set(answer.queues.map(({ queueId }) => queueId));
    const missed = queues.find(({ queueId }) => !reached.has(queueId));
    if (missed) throw brokerError('queueMoving', { queueId: missed.queueId, topic: intent.topic });
    done.push(...answer.queues.map((each) => ({ ...each, ...(brokerGroup && { brokerGroup }) })));
  }
  return done;
}
