/** Answers a restored broker group that takes its place in the cluster (rejoin.ts). */
import { BROKER_GROUP_NAME } from '../../../../base/broker-group-name.ts';
import { SPAN_LIST_TOPICS_MAX } from '../../../../protocol/requests/rejoin.ts';
import {
  historyOf,
  isHistory,
  isReplaced,
  isSuccessor,
} from '../../../../store/state/features/placement/histories.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import type { GroupContext } from '../../core/context.ts';
import { decided, type Handlers, read } from '../../core/leader/handlers.ts';
import { spansIn } from '../../topology/placement/topic-spans.ts';
import { earlyGroupsOf } from './abandoned-queues.ts';
import { endedHoldsOf, inboundOf, passPageAgain } from './forwarded-holds.ts';

export function rejoinHandlers(
  context: GroupContext,
): Handlers<'historyPut' | 'outboundRepeat' | 'spanList'> {
  const { state, proposer, replica } = context;
  return {
    historyPut: decided(async ({ brokerGroup, clusterId }) => {
      const isOther =
        BROKER_GROUP_NAME.test(brokerGroup) && brokerGroup !== replica.status().groupId;
      if (!isOther || !isHistory(clusterId) || !isSuccessor(clusterId)) {
        throw new BrokerError(
          'badRequest',
          'The request must name another, restored broker group.',
        );
      }
      const command = { kind: 'historyPut', brokerGroup, clusterId } as const;
      const term = proposer.requireTerm();
      await proposer.proposeCommand(term, command);
      // The second proposal is a barrier: it follows every step of a move that was proposed before the first was
      // applied (moves/move-log.ts), so the caller finds all those steps in the catalogue.
      await proposer.proposeCommand(term, command);
      if (isReplaced(state.tables, brokerGroup, clusterId)) {
        throw new BrokerError('forbidden', `${brokerGroup} of ${clusterId} has been replaced.`);
      }
      const history = context.awaitsRejoin() ? '' : historyOf(replica.status());
      return { kind: 'historyPut', history };
    }),
    outboundRepeat: read(async ({ after = null, inbound = [], receiver, topic, topicId }) => {
      const kind = 'outboundRepeated';
      if (state.layout(topic)?.placement.topicId !== topicId) return { kind, count: 0 };
      const receivers = new Map([[receiver, { inbound }]]);
      return { kind, ...(await passPageAgain(context, topic, receivers, { after })) };
    }),
    spanList: read(({ topics, withEarlyGroups }) => {
      if (topics.length > SPAN_LIST_TOPICS_MAX) {
        throw new BrokerError('badRequest', `Ask for ${SPAN_LIST_TOPICS_MAX} topics at most.`);
      }
      const found = topics.flatMap((topic) => {
        const spans = spansIn(state, topic);
        if (spans === null) return [];
        const inbound = inboundOf(state, topic);
        const mayRepeat = endedHoldsOf(state, topic, null).length > 0;
        return {
          ...spans,
          ...(inbound.length > 0 && { inbound }),
          ...(mayRepeat && { mayRepeat }),
          ...(withEarlyGroups && { earlyGroups: earlyGroupsOf(state, topic) }),
        };
      });
      return { kind: 'spanList', topics: found, awaitsRejoin: context.awaitsRejoin() };
    }),
  };
}
