/**
 * Which broker group stores an old message. That is the one that is asked, unless the message's consumers would
 * not find it there. Valid for one request.
 */

import type { StoredMessage } from '../../../../protocol/message/message-record.ts';
import { RECONCILE_LIMITS } from '../../../../protocol/requests/reconcile.ts';
import { isFixed } from '../../../../protocol/topic-layout.ts';
import { brokerGroups as listedGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import type { GroupContext } from '../../core/context.ts';
import { hasOrderHere } from '../../core/metadata/order-election.ts';
import { needsKey } from '../once/old-keys.ts';
import { fixedQueueOfOld, needsOrderHome, sendingGroupOf, sentContentsOf } from './put-back.ts';

/** Invariant: the order home of a topic is looked up at most once per request. */
export class StoringGroups {
  readonly #context: GroupContext;
  /** By topic. A failure is kept too, so that a silent broker group costs one timeout. */
  readonly #orderHomes = new Map<string, Promise<string | null>>();

  constructor(context: GroupContext) {
    this.#context = context;
  }

  /** @throws BrokerError if a broker group that may be the topic's order home does not answer */
  of(message: StoredMessage, isHeld: boolean): Promise<string> {
    const isOrdered = !isHeld && needsOrderHome(this.#context.state, sentContentsOf(message));
    return isOrdered ? this.inOrder(message) : this.#reachedBy(message, isHeld);
  }

  /** The broker group in which the message's consumers will find it; this one if possible. */
  async #reachedBy(message: StoredMessage, isHeld: boolean): Promise<string> {
    const { groupId, state } = this.#context;
    if (sendingGroupOf(message) !== null) return this.#rowOf(groupId)?.heir || groupId;
    const { liteTopic, messageGroup, topic } = sentContentsOf(message);
    if (needsKey(state, message))
      return this.#context.fence.ownerElsewhere(topic, 0)?.brokerGroup || groupId;
    const liteGroup = liteTopic === undefined ? null : await this.#orderHomeOf(topic);
    if (liteGroup !== null) return liteGroup;
    const { heir = '', isLeaving = false } = this.#rowOf(groupId) ?? {};
    if (heir !== '') return heir;
    const layout = state.layout(topic);
    if (isLeaving && state.topic(topic) === null) return this.#staying()[0] ?? groupId;
    if (layout === null || isHeld) return groupId;
    if (isFixed(layout))
      return (isLeaving && liteTopic !== undefined && this.#staying()[0]) || groupId;
    // A conversion or retirement may already have made its last check of this broker group, and would leave the message
    // behind.
    const { closed, home } = layout.placement;
    if (!closed.includes(groupId)) return groupId;
    if (home !== '') return home;
    if (!isLeaving || (messageGroup !== undefined && hasOrderHere(state, topic))) return groupId;
    return this.#staying().find((name) => !closed.includes(name)) ?? groupId;
  }

  /**
   * For a message that must not overtake earlier ones, or be overtaken: where a producer's message would be stored.
   * @throws BrokerError if that is not known now
   */
  async inOrder(message: StoredMessage): Promise<string> {
    const { fence, groupId, state } = this.#context;
    const contents = sentContentsOf(message);
    const { liteTopic, messageGroup, topic } = contents;
    if (sendingGroupOf(message) !== null) return this.#reachedBy(message, false);
    const hasHome = messageGroup !== undefined && !isFixed(state.layout(topic));
    const home = hasHome ? await this.#orderHomeOf(topic) : null;
    if (home !== null) return home;
    const reached = await this.#reachedBy(message, false);
    const layout = state.layout(topic);
    if (reached !== groupId || layout === null || liteTopic !== undefined) return reached;
    if (!isFixed(layout)) {
      const open = this.#staying().filter((name) => !layout.placement.closed.includes(name));
      return open.includes(groupId) ? groupId : (open[0] ?? groupId);
    }
    const owner = fence.ownerElsewhere(topic, fixedQueueOfOld(layout, contents, message.queueId));
    return owner?.brokerGroup || groupId;
  }

  #staying(): readonly string[] {
    const { groups } = this.#context.brokerGroups();
    return groups.filter((name) => this.#rowOf(name)?.isLeaving !== true);
  }

  #rowOf(brokerGroup: string) {
    return this.#context.state.rows(listedGroups).get({ brokerGroup });
  }

  #orderHomeOf(topic: string): Promise<string | null> {
    const found = this.#orderHomes.get(topic) ?? this.#findOrderHome(topic);
    this.#orderHomes.set(topic, found);
    return found;
  }

  /** Where nodes send the topic's ordered messages and lite consumers (cluster/placement.ts); null if that is still open. */
  async #findOrderHome(topic: string): Promise<string | null> {
    const { brokerGroups, groupId, state } = this.#context;
    const names = new Set([...brokerGroups().groups, groupId]);
    for (const name of [...names].sort()) {
      if (this.#rowOf(name)?.heir) continue;
      if (name === groupId ? hasOrderHere(state, topic) : await this.#hasOrder(name, topic))
        return name;
    }
    return null;
  }

  async #hasOrder(brokerGroup: string, topic: string): Promise<boolean> {
    const request = { kind: 'topicDescribe', topic } as const;
    try {
      const groups = this.#context.brokerGroups();
      const answer = await groups.ask(brokerGroup, request, RECONCILE_LIMITS.callMs);
      return answer.topic.hasOrder === true;
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      if (error.code === 'topicNotFound') return false;
      const why = `Broker group ${brokerGroup} may have the ordered messages, and does not answer: ${error.message}`;
      throw new BrokerError('timeout', why);
    }
  }
}
