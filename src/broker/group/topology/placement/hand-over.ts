/** The two steps by which a fixed queue changes its owner (ADR-23). */

import { brokerError } from '../../../../protocol/failures/errors.ts';
import type {
  HandOver,
  QueueAdoptRequest,
  QueueSealRequest,
} from '../../../../protocol/requests/placement.ts';
import type { QueueLayout, TopicLayout } from '../../../../protocol/topic-layout.ts';
import { historyOf, isHistory } from '../../../../store/state/features/placement/histories.ts';
import { assertOwnSpans } from '../../../../store/state/features/placement/invariants.ts';
import { isLost } from '../../../../store/state/features/placement/lost-groups.ts';
import { OPEN } from '../../../../store/state/features/placement/own-spans.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import type { GroupContext } from '../../core/context.ts';
import { decided, type Handlers } from '../../core/leader/handlers.ts';
import { rejoinWaitOf } from '../../core/leader/rejoin-wait.ts';
import type { Writer } from '../../messaging/pull/position-commands.ts';
import { rewindBeforeAdoption } from '../../messaging/pull/reused-offsets.ts';
import { shareSubscriptions } from '../spans/subscriptions.ts';
import { asAdopted } from './adopted-spans.ts';

type Context = Writer & Pick<GroupContext, 'awaitsRejoin' | 'brokerGroups' | 'fence' | 'replica'>;
type OfTopic = Readonly<Record<'topic' | 'topicId', string>>;

/** These bounds leave room for epochs and offsets to grow. */
const EPOCH_MAX = 2 ** 31;
const FIRST_MAX = 2 ** 52;
/** The name is stored with the span, and quoted in refusals. */
const BROKER_GROUP_NAME = /^[!#-~]{1,128}$/;

/** @param onSealed is called with the topic, even if the seal's answer is lost */
export function handOverHandlers(
  context: Context,
  onSealed: (topic: string) => void,
): Handlers<'queueSeal' | 'queueAdopt'> {
  return {
    queueSeal: decided(async (request) => {
      const sealed = await seal(context, request);
      onSealed(request.topic);
      const handOvers = await asAdopted(context, request, sealed);
      return { kind: 'queuesSealed', handOvers, history: historyOf(context.replica.status()) };
    }),
    queueAdopt: decided(async (request) => {
      await adopt(context, request);
      return { kind: 'queuesAdopted' };
    }),
  };
}

async function seal(context: Context, request: QueueSealRequest): Promise<readonly HandOver[]> {
  const { fence, proposer } = context;
  const { topic, queues, to } = request;
  const spanOf = (layout: TopicLayout, { queueId, epoch }: (typeof queues)[number]) => {
    const span = layout.queues[queueId]?.own.find((each) => each.epoch === epoch);
    if (span !== undefined && (span.localEnd === OPEN || span.to === to)) return span;
    throw cannot('hand over', topic, queueId, epoch);
  };
  // All queues are sealed or none: a sealed queue takes no message until its move continues.
  const before = checkedLayout(context, request, queues, to);
  const spans = queues.map((queue) => spanOf(before, queue));
  if (spans.some(({ localEnd }) => localEnd === OPEN)) {
    await shareSubscriptions(
      context,
      topic,
      to,
      queues.map(({ queueId }) => queueId),
    );
    const now = checkedLayout(context, request, queues, to);
    for (const queue of queues) spanOf(now, queue);
  }
  await fence.seal(proposer.requireTerm(), request);
  const layout = checkedLayout(context, request, queues, to);
  return queues.map((queue) => {
    const { queueId, epoch } = queue;
    const span = spanOf(layout, queue);
    if (span.localEnd === OPEN) throw cannot('hand over', topic, queueId, epoch);
    const first = context.state.shownQueue(topic, queueId).firstAfter(span);
    return { queueId, epoch: epoch + 1, first };
  });
}

async function adopt(context: Context, request: QueueAdoptRequest): Promise<void> {
  const { proposer, replica, state, time } = context;
  const { topic, handOvers, from, history } = request;
  if (history !== undefined && !isHistory(history)) {
    throw new BrokerError('badRequest', 'The history id of the broker group is invalid.');
  }
  const { groupId } = replica.status();
  const requireEach = (holds: (queue: QueueLayout, handOver: HandOver) => boolean): void => {
    const { queues } = checkedLayout(context, request, handOvers, from);
    const odd = handOvers.find((each) => !holds(queues[each.queueId]!, each)); // checked
    if (odd !== undefined) throw cannot('take over', topic, odd.queueId, odd.epoch);
  };
  const isPossible = (queue: QueueLayout, each: HandOver) =>
    isAdopted(queue, each) || mayAdopt(queue, each, groupId);
  requireEach(isPossible);
  await rewindBeforeAdoption(context, request);
  requireEach(isPossible);
  await proposer.proposeCommand(proposer.requireTerm(), {
    kind: 'queueAdopt',
    topic,
    handOvers,
    from,
    atMs: time.nowMs(),
    topicNumber: state.topicNumber(topic),
    history,
  });
  requireEach(isAdopted);
}

function isAdopted({ own }: QueueLayout, { epoch, first }: HandOver): boolean {
  return own.some((span) => span.epoch === epoch && span.first === first);
}

/** Whether the hand-over agrees with everything that this broker group knows. */
function mayAdopt(queue: QueueLayout, { epoch, first }: HandOver, groupId: string): boolean {
  if (epoch === 0 || epoch > EPOCH_MAX || first > FIRST_MAX || queue.open !== null) return false;
  return epoch > queue.epoch || (epoch === queue.epoch && queue.owner === groupId);
}

/** @param other the broker group that the queues go to, or come from */
function checkedLayout(
  { state, awaitsRejoin, replica }: Context,
  { topic, topicId }: OfTopic,
  queues: readonly { readonly queueId: number }[],
  other: string,
): TopicLayout {
  if (awaitsRejoin()) {
    throw brokerError('awaitsRejoin', rejoinWaitOf(replica));
  }
  if (isLost(state.tables, other)) {
    throw new BrokerError('forbidden', `Broker group ${other} has been declared lost.`);
  }
  const layout = state.layout(topic);
  const count = Math.min(layout?.queues.length ?? 0, state.topic(topic)?.queueCount ?? 0);
  if (layout?.placement.topicId !== topicId || queues.some(({ queueId }) => queueId >= count)) {
    throw new BrokerError('topicNotFound', `This broker group has no such queues of "${topic}".`);
  }
  const areDistinct = new Set(queues.map(({ queueId }) => queueId)).size === queues.length;
  if (areDistinct && BROKER_GROUP_NAME.test(other) && other !== replica.status().groupId) {
    for (const { queueId } of queues) assertOwnSpans(topic, layout.queues[queueId]?.own ?? []);
    return layout;
  }
  throw new BrokerError(
    'badRequest',
    'A hand-over must name another broker group, and each queue once.',
  );
}

function cannot(verb: string, topic: string, queueId: number, epoch: number): BrokerError {
  return new BrokerError(
    'badRequest',
    `This broker group cannot ${verb} queue ${queueId} of topic "${topic}" in epoch ${epoch}.`,
  );
}
