/** Ends a consumer group's subscription to a topic, so that it has no lag there and retention no longer waits for it. */

import { brokerError } from '../../../../protocol/failures/errors.ts';
import type { Discard } from '../../../../protocol/requests/discards.ts';
import type { GroupUnsubscribeRequest } from '../../../../protocol/requests/unsubscribe.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { broadcastersOf } from '../../../../store/state/features/keeping/broadcasters.ts';
import { liteReaders } from '../../../../store/state/features/lite/lite-readers.ts';
import {
  checkGroupName,
  checkTopicName,
  liteHomeOf,
  topicOfLiteHome,
} from '../../../common/names.ts';
import { countAtChange, discardOfLeaving, requireConfirmed } from '../../core/consume/discards.ts';
import type { GroupContext } from '../../core/context.ts';
import { timeAndActor } from '../../core/leader/account-fields.ts';
import { type Handlers, read } from '../../core/leader/handlers.ts';
import { topicsConsumedBy } from '../../core/metadata/group-topics.ts';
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
      const outcome = await context.locks.withLock(request.group, () =>
        unsubscribe(context, pollers, request),
      );
      return {
        kind: 'groupUnsubscribed',
        ...outcome,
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
) {
  const { actor, confirmed, group, isDryRun, only, topic } = request;
  checkGroupName(group);
  checkTopicName(topic);
  const context = fenced(unfenced, request);
  const term = context.proposer.requireTerm();
  const { state, subscribers } = context;
  const running = [
    ...(await runningMembers(context, pollers, group)).filter(({ topics }) =>
      topics.includes(topic),
    ),
    ...subscribers.broadcastPullsOf(topic).filter((pull) => pull.group === group),
  ].map(({ clientId }) => clientId);
  // A running member that names the topic would subscribe again, and might get every stored message once more.
  const named = running.find((each) => only?.clientIds.includes(each) ?? true);
  if (named !== undefined) throw brokerError('topicStillNamed', { clientId: named, group, topic });
  const members = broadcastersOf(state.tables, group, topic).map(({ clientId }) => ({
    clientId,
    isRunning: running.includes(clientId),
  }));
  if (only !== undefined) {
    const wanted = new Set(isDryRun ? [] : only.clientIds);
    const known = members.flatMap(({ clientId }) => (wanted.has(clientId) ? clientId : []));
    const command = { kind: 'broadcastersForget', group, topic, clientIds: known } as const;
    if (known.length > 0) await context.proposer.proposeCommand(term, command);
    return { parts: [], members };
  }
  const topics = [topic, liteHomeOf(topic)];
  if (!isSubscribed(state, group, topic)) return { parts: [] };
  const consumed = topicsConsumedBy(state, group).filter((each) => topics.includes(each));
  const count = (planned: readonly Discard[]) =>
    consumed.map((each) => discardOfLeaving(context, { group, topic: each }, planned));
  const part = { discards: count([]) };
  if (isDryRun) return { parts: [part], members };
  const planned = confirmed
    .flatMap(({ discards }) => discards)
    .filter((each) => each.brokerGroup === context.groupId);
  requireConfirmed(await countAtChange(context.proposer, () => count(planned)), planned);
  await context.proposer.proposeCommand(term, {
    kind: 'groupLeave',
    group,
    topics,
    withOffsets: true,
    isUnsubscribed: true,
    ...timeAndActor(context, actor),
  });
  return { parts: [part], members };
}

function isSubscribed(state: DerivedState, group: string, parent: string): boolean {
  const reads = (topic: string): boolean =>
    state.pulling.isBroadcasting(group, topic) !== null ||
    state.tables.groupAccounts.get({ topicNumber: state.topicNumber(topic), group }) !== null;
  const readsLite = state.rows(liteReaders).get({ topic: parent, group }) !== null;
  return readsLite || [parent, liteHomeOf(parent)].some(reads);
}
