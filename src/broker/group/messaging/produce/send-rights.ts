/** Whether this broker group may store a send, according to the placement of its topic. Valid for one turn. */
import { crc32 } from '../../../../base/crc32.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { queueElsewhere, topicClosed } from '../../../../protocol/stored-elsewhere.ts';
import { fixedQueueOf, isFixed, type TopicLayout } from '../../../../protocol/topic-layout.ts';
import { brokerGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import type { BrokerError } from '../../../common/broker-api.ts';
import { topicOfLiteHome } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { hasOrderHere } from '../../core/metadata/order-election.ts';
import { isOrderedSend, messageGroupOf, type PendingSend } from './pending-send.ts';

export type SendRightsOptions = Pick<GroupContext, 'state' | 'fence' | 'brokerGroups'> & {
  readonly groupId: string;
};

/** Invariant: `#openQueueIds` belongs to `#layout`, and is cleared when the layout changes. */
export class SendRights {
  readonly #options: SendRightsOptions;
  readonly #isLeaving: boolean;
  readonly #successor: string;
  /** The last fixed topic of the turn, and those of its queues that were found open. */
  #layout: TopicLayout | null = null;
  readonly #openQueueIds = new Set<number>();

  constructor(options: SendRightsOptions) {
    const own = options.state.rows(brokerGroups).get({ brokerGroup: options.groupId });
    this.#options = options;
    this.#isLeaving = own?.isLeaving ?? false;
    this.#successor = own?.heir ?? '';
  }

  /** Applies to new messages. A duplicate gets its receipt wherever it is found. */
  refusalOf(send: PendingSend, layout: TopicLayout | null): BrokerError | null {
    const { fixedId } = send;
    // This copy of the catalogue or the sender's is behind. The send must neither create the topic nor enter an older
    // one.
    if (
      fixedId !== undefined &&
      !(isFixed(layout) && (fixedId === '' || fixedId === layout.placement.topicId))
    ) {
      return queueElsewhere(send.topic, 0, { brokerGroup: '', epoch: 0 });
    }
    if (isFixed(layout)) return this.#refusalOfFixed(send, layout);
    const { groupId, state } = this.#options;
    const { topic } = send;
    if (needsSpread(send) && state.layout(topicOfLiteHome(topic) ?? topic)?.placement.home) {
      return brokerError('topicBecomingFixed', { topic });
    }
    const closed = layout?.placement.closed ?? [];
    // A retry that arrives after the retirement must hash to the same broker group as its first try.
    const isPassedByHash = closed.includes(groupId) && !isOrderedSend(send);
    if (this.#successor !== '' && !isPassedByHash) return topicClosed(topic, this.#successor);
    const wouldCreate = this.#isLeaving && state.topic(topic) === null;
    if (!wouldCreate && !closed.includes(groupId)) return null;
    if (isOrderedSend(send)) {
      // Order holds within one broker group only, so ordered messages stay here until the topic is made fixed.
      return hasOrderHere(state, topic) ? null : topicClosed(topic, this.#open(closed)[0] ?? '');
    }
    // The hash makes each retry choose the same broker group.
    const open = this.#open(closed);
    const hash = crc32(Buffer.from(wouldCreate ? topic : (send.attempts[0]?.messageId ?? '')));
    return topicClosed(topic, open[hash % open.length] ?? this.#successor);
  }

  #refusalOfFixed(send: PendingSend, layout: TopicLayout): BrokerError | null {
    if (needsSpread(send)) return brokerError('fixedTopicType', { topic: send.topic });
    if (layout !== this.#layout) this.#openQueueIds.clear();
    this.#layout = layout;
    if (this.#openQueueIds.size === layout.queues.length) return null;
    const queueId = fixedQueueOfSend(layout, send);
    if (this.#openQueueIds.has(queueId)) return null;
    const owner = this.#options.fence.ownerElsewhere(send.topic, queueId);
    if (owner === null) this.#openQueueIds.add(queueId);
    return owner && queueElsewhere(send.topic, queueId, owner);
  }

  /** The open broker groups, sorted by name. */
  #open(closed: readonly string[]): readonly string[] {
    const { brokerGroups: cluster, groupId, state } = this.#options;
    const rows = state.rows(brokerGroups);
    const others = cluster().groups.filter((name) => name !== groupId && !closed.includes(name));
    const staying = others.filter((brokerGroup) => rows.get({ brokerGroup })?.isLeaving !== true);
    return staying.length > 0 ? staying : others;
  }
}

function needsSpread({ request }: PendingSend): boolean {
  const first = request?.messages[0];
  return first?.liteTopic !== undefined || (first?.priority ?? 0) > 0;
}

export function fixedQueueOfSend(layout: TopicLayout, send: PendingSend): number {
  const { queueId } = send;
  // Avoids decoding the id of a draft.
  const messageId = queueId === undefined ? (send.attempts[0]?.messageId ?? '') : '';
  const messageGroup = messageGroupOf(send);
  return fixedQueueOf(layout, { queueId, messageGroup, messageId });
}
