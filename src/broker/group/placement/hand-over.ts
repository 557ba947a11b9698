/** The two steps by which a fixed queue changes its owner (ADR-23). */
import type {
  HandOver,
  QueueAdoptRequest,
  QueueSealRequest,
} from '../../../protocol/requests/placement.ts';
import { OPEN, ownSpansOf } from '../../../store/state/features/placement/own-spans.ts';
import { placementOf } from '../../../store/state/features/placement/placements.ts';
import { BrokerError } from '../../common/broker-api.ts';
import type { GroupContext } from '../context.ts';
import { decided, type Handlers } from '../leader/handlers.ts';

type Context = Pick<GroupContext, 'state' | 'proposer' | 'awaitsRejoin'>;

export function handOverHandlers(context: Context): Handlers<'queueSeal' | 'queueAdopt'> {
  return {
    queueSeal: decided(async (request) => {
      return { kind: 'queuesSealed', handOvers: await seal(context, request) };
    }),
    queueAdopt: decided(async (request) => {
      await adopt(context, request);
      return { kind: 'queuesAdopted' };
    }),
  };
}

async function seal(context: Context, request: QueueSealRequest): Promise<readonly HandOver[]> {
  const { state, proposer } = context;
  const { topic, queues, to } = request;
  requireFixed(context, request, queues);
  await proposer.proposeCommand(proposer.requireTerm(), { kind: 'queueSeal', topic, queues, to });
  return queues.map(({ queueId, epoch }) => {
    const span = ownSpansOf(state.tables, topic, queueId).find((each) => each.epoch === epoch);
    if (span === undefined || span.localEnd === OPEN || span.to !== to) {
      throw new BrokerError(
        'badRequest',
        `This broker group cannot hand over queue ${queueId} of topic "${topic}" in epoch ${epoch}.`,
      );
    }
    return { queueId, epoch: epoch + 1, first: span.first + span.localEnd - span.localFirst };
  });
}

async function adopt(context: Context, request: QueueAdoptRequest): Promise<void> {
  const { proposer } = context;
  const { topic, handOvers, from } = request;
  requireFixed(context, request, handOvers);
  const command = { kind: 'queueAdopt', topic, handOvers, from } as const;
  await proposer.proposeCommand(proposer.requireTerm(), command);
}

function requireFixed(
  { state, awaitsRejoin }: Context,
  { topic, topicId }: Readonly<Record<'topic' | 'topicId', string>>,
  queues: readonly { readonly queueId: number }[],
): void {
  if (awaitsRejoin()) {
    throw new BrokerError(
      'busy',
      'This broker group was restored, and waits for `mq-raft resume`.',
    );
  }
  const placement = placementOf(state.tables, topic);
  if (placement?.topicId === topicId && queues.every((q) => q.queueId < placement.fixedCount)) {
    return;
  }
  throw new BrokerError('topicNotFound', `This broker group has no such queues of "${topic}".`);
}
