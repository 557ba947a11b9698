/** Offset resets, and what other broker groups ask about a consumer group's progress in fixed queues. */

import { brokerError } from '../../../../protocol/failures/errors.ts';
import { isFixed } from '../../../../protocol/topic-layout.ts';
import type { GroupContext } from '../../core/context.ts';
import { type Handlers, read } from '../../core/leader/handlers.ts';
import { rejoinWaitOf } from '../../core/leader/rejoin-wait.ts';
import { fenced, idsOf } from '../../core/metadata/item-ids.ts';
import type { QueueOwnership } from '../../messaging/pull/queue-ownership.ts';
import { resetOffset } from '../../messaging/pull/reset-offset.ts';
import { resetFixed, resetSpans } from './fixed-reset.ts';
import { spanStatesOf } from './span-states.ts';
import type { SubscriptionSync } from './subscription-sync.ts';
import { recordSubscriptions } from './subscriptions.ts';

export function spanHandlers(
  context: GroupContext,
  ownership: QueueOwnership,
  sync: SubscriptionSync,
): Handlers<'resetOffset' | 'spanStates' | 'spanReset' | 'subscriptionsTell'> {
  const { state } = context;
  return {
    resetOffset: read(async (request, { signal }) => {
      const [own, layout] = [fenced(context, request), state.layout(request.topic)];
      const ids = request.dryRun && { ids: idsOf(context, request) };
      if (isFixed(layout)) return { ...(await resetFixed(own, layout, request, signal)), ...ids };
      const queues = await resetOffset(own, ownership, request, signal);
      return { kind: 'offsetReset', queues, ...ids };
    }),
    spanStates: read((request) => {
      if (context.awaitsRejoin()) throw brokerError('awaitsRejoin', rejoinWaitOf(context.replica));
      const spans = spanStatesOf(state, request, context.time.nowMs());
      // A `spanReset` names its topic by `topicId`, and creates a consumer group that is missing.
      const { group, withPulling } = request;
      const ids = withPulling && state.group(group) !== null && { ids: idsOf(context, { group }) };
      return { kind: 'spanStates', spans, ...ids };
    }),
    spanReset: read((request, { signal }) =>
      resetSpans(fenced(context, request), ownership, request, signal),
    ),
    subscriptionsTell: read(async (request) => ({
      kind: 'subscriptionsTold',
      missed: await recordSubscriptions(context, request),
      ...(request.askedBy !== undefined && { hasToldAll: sync.hasToldAll(request.askedBy) }),
    })),
  };
}
