/** Ends a consumer group's subscription to a topic, so that it has no lag there and retention no longer waits for it. */

import { brokerError } from '../../../../protocol/failures/errors.ts';
import type {
  GroupUnsubscribeRequest,
  UnsubscribedPart,
} from '../../../../protocol/requests/unsubscribe.ts';
import { liteReaders } from '../../../../store/state/features/lite/lite-readers.ts';
import {
  checkGroupName,
  checkTopicName,
  liteHomeOf,
  topicOfLiteHome,
} from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { timeAndActor } from '../../core/leader/account-fields.ts';
import { type Handlers, read } from '../../core/leader/handlers.ts';
import { fenced, idsOf } from '../../core/metadata/item-ids.ts';
import { mergeMembers, type Poller } from '../activity/merge-members.ts';
import { askAllNodes } from '../activity/node-consumers.ts';

type Pollers = () => readonly Poller[];

export function unsubscribeHandlers(
  context: GroupContext,
  pollers: Pollers,
): Handlers<'groupUnsubscribe'> {
  return {
    groupUnsubscribe: read(async (request) => {
      const parts = await context.locks.withLock(request.group, () =>
        unsubscribe(context, pollers, request),
      );
      return {
        kind: 'groupUnsubscribed',
        parts,
        ...(request.isDryRun && { ids: idsOf(context, request) }),
      };
    }),
  };
}

/** The running members of the consumer group, each with the topics that it names. */
export async function runningMembers(context: GroupContext, pollers: Pollers, group: string) {
  const { answers } = await askAllNodes(context, group);
  return mergeMembers({
    sessions: answers.flatMap(({ consumers }) => consumers),
    pollers: pollers().filter((each) => each.group === group),
    inFlightCounts: new Map(),
  }).map(({ clientId, queues, subscriptions }) => ({
    clientId,
    topics: [...subscriptions, ...queues].map(({ topic }) => topicOfLiteHome(topic) ?? topic),
  }));
}

async function unsubscribe(
  unfenced: GroupContext,
  pollers: Pollers,
  request: GroupUnsubscribeRequest,
): Promise<readonly UnsubscribedPart[]> {
  const { actor, confirmed, group, isDryRun, topic } = request;
  checkGroupName(group);
  checkTopicName(topic);
  const context = fenced(unfenced, request);
  const term = context.proposer.requireTerm();
  // Such a member would subscribe again, and might get every stored message once more.
  const member = (await runningMembers(context, pollers, group)).find(({ topics }) =>
    topics.includes(topic),
  );
  if (member !== undefined)
    throw brokerError('topicStillNamed', { clientId: member.clientId, group, topic });
  // Nothing is awaited between the count and the proposal.
  const part = partOf(context, group, topic);
  if (part === null) return [];
  if (isDryRun) return [part];
  const planned = confirmed.find(({ brokerGroup }) => brokerGroup === part.brokerGroup);
  const countMax =
    planned === undefined ? 0 : planned.messageCount + part.storedCount - planned.storedCount;
  if (part.messageCount > countMax)
    throw brokerError('unsubscribeOutdated', { count: part.messageCount, group, topic });
  await context.proposer.proposeCommand(term, {
    kind: 'groupLeave',
    group,
    topics: [topic, liteHomeOf(topic)],
    withOffsets: true,
    isUnsubscribed: true,
    ...timeAndActor(context, actor),
  });
  return [part];
}

/** @returns null if the consumer group does not read the topic here */
function partOf(
  { groupId, state }: GroupContext,
  group: string,
  parent: string,
): UnsubscribedPart | null {
  const part = { brokerGroup: groupId, messageCount: 0, inFlightCount: 0, storedCount: 0 };
  let isSubscribed = state.rows(liteReaders).get({ topic: parent, group }) !== null;
  for (const topic of [parent, liteHomeOf(parent)]) {
    const isBroadcasting = state.pulling.isBroadcasting(group, topic);
    const hasAccount =
      state.tables.groupAccounts.get({ topicNumber: state.topicNumber(topic), group }) !== null;
    isSubscribed ||= hasAccount || isBroadcasting !== null;
    for (let queueId = 0; queueId < (state.topic(topic)?.queueCount ?? 0); queueId++) {
      part.storedCount += state.queueRange(topic, queueId).next;
      if (!hasAccount || isBroadcasting === true) continue;
      const { deliveries, nextOffset, order } = state.inFlightOf(group, topic, queueId);
      part.inFlightCount += deliveries.length;
      part.messageCount +=
        state.messageCount(topic, queueId, nextOffset) + deliveries.length + order.waitingCount;
    }
  }
  return isSubscribed ? part : null;
}
