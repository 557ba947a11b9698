/**
 * A deleted topic leaves its former queues (former-queues.ts) in the broker groups that stored them. A new topic of that
 * name may have those queues in other groups, where running members would go on at their old offsets.
 *
 * So before a consumer group first uses a queue, the other broker groups are asked. While one is silent, a pull that
 * passes messages that may be owed is refused (cluster-starts.ts). A member may start before them, and the other members are
 * then fenced until all broker groups have answered (newcomers.ts).
 */

import { InFlightMap } from '../../../../base/in-flight-map.ts';
import type { LocalOffset } from '../../../../base/units.ts';
import type { FormerQueuesRequest } from '../../../../protocol/requests/pull.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { formerEnds, slotOf } from '../../../../store/state/features/consumers/former-ends.ts';
import { formerQueues } from '../../../../store/state/features/consumers/former-queues.ts';
import { brokerGroups as everyGroup } from '../../../../store/state/features/placement/broker-groups.ts';
import { lostGroups } from '../../../../store/state/features/placement/lost-groups.ts';
import { readers } from '../../../../store/state/tables/consumers/reader-tables.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { OTHER_GROUPS } from '../../../common/limits/cluster.ts';
import {
  checkGroupName,
  checkTopicName,
  isReservedKind,
  TOOLS_GROUP,
} from '../../../common/names.ts';
import { isOlderThanTopic, sinceMsOf } from '../../core/consume/reader-starts.ts';
import type { GroupContext } from '../../core/context.ts';
import { firstStoredFrom, type GroupQueue } from '../../core/messages/queues.ts';
import { earliestOwedMs } from './cluster-starts.ts';
import { LostStarts } from './lost-starts.ts';
import type { MemberQueue } from './member-fence.ts';
import { writePosition } from './position-commands.ts';
import { firstReadableFrom, hasOffset } from './pull-scan.ts';
import { RestoredOffsets } from './restored-offsets.ts';
import { rewindUnknownGroup } from './reused-offsets.ts';

/** What a broker group knows of a consumer group in deleted topics of one name. */
interface FormerQueues {
  readonly queueIds: readonly number[];
  readonly isOlder?: boolean | undefined;
  readonly isWhole?: boolean | undefined;
}

type Question = Omit<FormerQueuesRequest, 'kind' | 'topicId'>;

/** Invariant: at most one `#askAll` query is in flight per consumer group and topic. */
export class FormerOwners {
  readonly lostStarts: LostStarts;
  readonly #context: GroupContext;
  readonly #restored: RestoredOffsets;
  /** Open queries by consumer group and topic, because the members of a group ask about all their queues at once. */
  readonly #asking = new InFlightMap<string, Promise<readonly FormerQueues[]>>();

  constructor(context: GroupContext) {
    this.#context = context;
    this.lostStarts = new LostStarts(context);
    this.#restored = new RestoredOffsets(context);
  }

  /**
   * Must run before a member's offset is used. An offset from a deleted topic or from before a disaster leaves a reset pending.
   * @param epoch the epoch of the span that has the offset: the member passes all earlier ones
   */
  async check(queue: MemberQueue, at: LocalOffset, epoch = 0): Promise<void> {
    await this.#restored.rewind();
    await this.#checkEarlierSpans(queue, epoch);
    await this.#rewindIf(queue, () => this.#mayBeFromDeleted(queue, at));
    await this.#checkDeleted(queue, at, epoch);
    await rewindUnknownGroup(this.#context, queue, at);
    if (this.#context.state.forks.incarnation > 0) await this.lostStarts.rewind(queue, at);
    const { pulling } = this.#context.state;
    if (!pulling.isPulled(queue) && pulling.reset(queue) !== null)
      await writePosition(this.#context, queue, { kind: 'follow', queueId: queue.queueId });
  }

  /**
   * Whether a member's position may come from a deleted topic of this name or, if the queue has moved, from a lost part
   * of another broker group's log. True if a broker group does not answer.
   *
   * @param position a shown offset
   * @param proofs `isNew`: the member has had no position in this broker group. `isReached`: this topic gave out the
   * position
   */
  async mayHaveOldPosition(
    queue: GroupQueue,
    position: number,
    proofs: { readonly isNew: boolean; readonly isReached: boolean },
  ): Promise<boolean> {
    const { group, queueId, topic } = queue;
    const { state } = this.#context;
    const hasMoved = (state.layout(topic)?.queues[queueId]?.epoch ?? 0) > 0;
    const [lost] = state.rows(lostGroups).rows();
    if (hasMoved && lost !== undefined) return true;
    try {
      const former = await this.#formerElsewhere(group, topic);
      if (hasMoved && former.some(({ isWhole }) => !isWhole)) return true;
      const hasPast =
        (!proofs.isNew && isOlderThanTopic(state, group, topic)) ||
        former.some(({ isOlder, queueIds }) => isOlder || queueIds.length > 0);
      return (
        hasPast &&
        !proofs.isReached &&
        !(await this.#isBeyondEverywhere({ group, topic, position }))
      );
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      return true;
    }
  }

  /** A retired or lost broker group cannot tell how far its part of a deleted topic had grown. */
  async #isBeyondEverywhere(question: Question): Promise<boolean> {
    const { brokerGroups, groupId, state } = this.#context;
    const [lost] = state.rows(lostGroups).rows();
    const present = [groupId, ...brokerGroups().groups];
    const all = [...state.rows(everyGroup).rows()];
    const areAllPresent = all.every(({ brokerGroup }) => present.includes(brokerGroup));
    if (lost !== undefined || !areAllPresent || !isBeyondDeleted(state, question)) return false;
    return (await this.#askAll(question)).every(({ isOlder }) => !isOlder);
  }

  async #rewindIf(
    queue: GroupQueue,
    isStillWanted: () => boolean,
    doubt: { readonly isInDoubt?: true; readonly ifNew?: LocalOffset } = {},
  ): Promise<void> {
    const intent = { kind: 'rewind', queueIds: [queue.queueId], ...doubt, isStillWanted } as const;
    if (isStillWanted()) await writePosition(this.#context, queue, intent);
  }

  /** The owner of an earlier span may have been restored. A reset here makes the member follow the one that is pending there. */
  async #checkEarlierSpans(queue: GroupQueue, epoch: number): Promise<void> {
    const { brokerGroups, groupId, metadata, state } = this.#context;
    const { group, topic, queueId } = queue;
    if (epoch === 0 || !this.#isUnknown(queue)) return;
    const spans = state.layout(topic)?.queues[queueId]?.spans ?? [];
    const owners = brokerGroups().groups.filter(
      (name) =>
        name !== groupId && spans.some((span) => span.epoch < epoch && span.brokerGroup === name),
    );
    const question = { group, topic, beginsAt: { queueId, epoch } };
    const answers = await Promise.all(owners.map((owner) => this.#ask(owner, question)));
    if (!answers.some(({ isRewound }) => isRewound)) return;
    await metadata.groupForReceive(group);
    await this.#rewindIf(queue, () => this.#isUnknown(queue));
  }

  async #checkDeleted(queue: MemberQueue, at: LocalOffset, epoch: number): Promise<void> {
    if (!this.#isInDoubt(queue, at, epoch)) return;
    const { metadata } = this.#context;
    const { group, topic, queueId } = queue;
    let doubt = {};
    try {
      const former = await this.#formerElsewhere(group, topic);
      if (!former.some(({ isOlder, queueIds }) => isOlder || queueIds.includes(queueId))) return;
    } catch (error) {
      const isPassing = this.#passesMessages(queue, at, epoch);
      if (!(error instanceof BrokerError) || (isPassing && this.#mayPassOwed(queue, at)))
        throw error;
      doubt = { isInDoubt: true, ...(isPassing && { ifNew: at }) };
    }
    await metadata.groupForReceive(group);
    await this.#rewindIf(queue, () => this.#isInDoubt(queue, at, epoch), doubt);
  }

  /** A consumer group that has read a deleted topic is owed the whole new one. */
  #mayPassOwed(queue: GroupQueue, at: LocalOffset): boolean {
    const { state } = this.#context;
    const fromMs = earliestOwedMs(this.#context, queue);
    if (fromMs === null || hasOffset(state, queue)) return true;
    return at > firstStoredFrom(state, queue.topic, queue.queueId, fromMs);
  }

  /**
   * Covers queues that were not pulled when the topic was deleted, and so are not recorded as former queues. A member
   * may still have a position there: it had only asked where to start, or pop consumers had taken over. Its consumer
   * group is owed the whole new topic.
   */
  #mayBeFromDeleted(queue: MemberQueue, at: LocalOffset): boolean {
    const { state } = this.#context;
    return this.#mayBeFormer(queue, at, 0) && isOlderThanTopic(state, queue.group, queue.topic);
  }

  #isUnknown(queue: GroupQueue): boolean {
    const { state } = this.#context;
    if (state.pulling.isPulled(queue) || state.pulling.reset(queue) !== null) return false;
    return queue.group !== TOOLS_GROUP;
  }

  #isInDoubt(queue: MemberQueue, at: LocalOffset, epoch: number): boolean {
    return this.#mayBeFormer(queue, at, epoch) && this.#context.brokerGroups().groups.length > 1;
  }

  #mayBeFormer(queue: MemberQueue, at: LocalOffset, epoch: number): boolean {
    return this.#passesMessages(queue, at, epoch) || this.#isFirstMember(queue);
  }

  /**
   * Whether this is the first member in the queue. It triggers the query on behalf of all: once the queue is known, a
   * paused member with an old offset would not be checked.
   */
  #isFirstMember(queue: MemberQueue): boolean {
    const { state } = this.#context;
    const { connection, member = connection, queueId, topic } = queue;
    if (member === undefined || !this.#isUnknown(queue) || isReservedKind(topic)) return false;
    return queueId < (state.topic(topic)?.queueCount ?? 0);
  }

  /** Whether the consumer group's first position in this queue is past messages that it has not consumed. */
  #passesMessages(queue: GroupQueue, at: LocalOffset, epoch: number): boolean {
    const { state } = this.#context;
    const { group, topic, queueId } = queue;
    if (!this.#isUnknown(queue) || queueId >= (state.topic(topic)?.queueCount ?? 0)) return false;
    const consumerOffset = state.consumerOffset(group, topic, queueId);
    return epoch > 0 || at > firstReadableFrom(state, queue, consumerOffset);
  }

  #formerElsewhere(group: string, topic: string): Promise<readonly FormerQueues[]> {
    const key = `${group} ${topic}`;
    const asking =
      this.#asking.get(key) ??
      this.#askAll({ group, topic }).finally(() => this.#asking.delete(key));
    this.#asking.set(key, asking);
    return asking;
  }

  #askAll(question: Question): Promise<readonly FormerQueues[]> {
    const { brokerGroups, groupId } = this.#context;
    const others = brokerGroups().groups.filter((each) => each !== groupId);
    return Promise.all(others.map((each) => this.#ask(each, question)));
  }

  async #ask(brokerGroup: string, question: Question) {
    const { brokerGroups, state } = this.#context;
    const { group, topic } = question;
    const topicId = state.layout(topic)?.placement.topicId ?? '';
    const request = { kind: 'formerQueues', ...question, topicId } as const;
    try {
      return await brokerGroups().ask(brokerGroup, request, OTHER_GROUPS.partCallMs);
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      throw new BrokerError(
        'busy',
        `Broker group ${brokerGroup} does not answer, and may know that the offset of "${group}" is from a deleted topic "${topic}", or from before a restore. The consumer resumes when it answers; if it is gone for good, see \`mq-raft cluster declare-lost\`.`,
      );
    }
  }
}

/** If this broker group has not applied the deletion yet, it still has the old topic, under another id. */
export function formerQueuesOf(
  state: DerivedState,
  { group, position, topic, topicId }: FormerQueuesRequest,
): FormerQueues {
  checkGroupName(group);
  checkTopicName(topic);
  const ownId = state.layout(topic)?.placement.topicId ?? '';
  const isOutdated = ownId !== '' && topicId !== '' && ownId !== topicId;
  if (position !== undefined)
    return {
      queueIds: [],
      isOlder: isOutdated || !isBeyondDeleted(state, { group, topic, position }),
    };
  const kept = [...state.rows(formerQueues).rows({ group, topic })].map(({ queueId }) => queueId);
  if (!isOutdated) return { queueIds: kept, isOlder: isOlderThanTopic(state, group, topic) };
  const isOlder = sinceMsOf(state, { group, topic, clientId: '' }) !== null;
  return { queueIds: [...kept, ...state.pulling.queues(group, topic)], isOlder };
}

/** False also if the consumer group began in a topic whose end is not recorded. */
function isBeyondDeleted(state: DerivedState, { group, position = 0, topic }: Question): boolean {
  const row = state.rows(formerEnds).get(slotOf(topic));
  if (row?.topic !== topic || position <= row.end) return false;
  const reader = state.rows(readers).get({ group, topic, clientId: '' });
  return reader === null || reader.topicNumber >= row.firstTopicNumber;
}

/** A member that comes straight here from an earlier span must be sent to the reset that is pending there. */
export async function expectReset(context: GroupContext, queue: GroupQueue): Promise<void> {
  const { state } = context;
  const { group, topic, queueId } = queue;
  const isKnown = state.group(group) !== null && state.layout(topic)?.queues[queueId] !== undefined;
  if (isKnown) await writePosition(context, queue, { kind: 'rewind', queueIds: [queueId] });
}
