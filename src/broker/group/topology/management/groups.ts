/** Operator requests on consumer groups: put, change, delete, describe and list. */

import { isDeepStrictEqual } from 'node:util';
import { assert } from '../../../../base/assert.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { delayFieldsOf, delaysProblem, retryOf } from '../../../../protocol/group-policy.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import type { GroupConfig } from '../../../../store/state/derived-state.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import { hasFilter } from '../../../../store/state/features/consumers/member-filters.ts';
import { exclusiveGroups } from '../../../../store/state/features/lite/lite-choices.ts';
import { withPolicy } from '../../../../store/state/tables/groups/group-table.ts';
import {
  BrokerError,
  type GroupChangeRequest,
  type GroupDeleteRequest,
  type GroupDescription,
} from '../../../common/broker-api.ts';
import { DEFAULT_MAX_ATTEMPTS, METADATA_LIMITS } from '../../../common/limits/metadata.ts';
import {
  checkGroupName,
  checkTopicName,
  deadLetterTopicOf,
  groupOfRetryTopic,
} from '../../../common/names.ts';
import { forEachInSlices } from '../../../common/slices.ts';
import type { GroupContext } from '../../core/context.ts';
import { timeAndActor } from '../../core/leader/account-fields.ts';
import { commandRecord, FeatureNotYet } from '../../core/leader/proposer.ts';
import { prepareGroupDeletion } from '../../core/leader/stepwise-removal.ts';
import { describeGroup, describeQueues } from '../../core/metadata/group-description.ts';
import { ownTopicsOf, topicsConsumedBy } from '../../core/metadata/group-topics.ts';
import { fenced } from '../../core/metadata/item-ids.ts';
import { groupNotFound } from '../../core/metadata/metadata.ts';
import { shownQueues } from '../../core/metadata/shown-queues.ts';
import { describeHolds } from '../../messaging/dead-letters/holding-letters.ts';
import { checkTakesDeadLetters } from '../catalogue/overrides.ts';
import type { Recheck } from './discard-plans.ts';
import { Topics } from './topics.ts';

export class Groups {
  readonly #context: GroupContext;

  constructor(context: GroupContext) {
    this.#context = context;
  }

  /** @returns whether the consumer group is new */
  async put(group: string, maxAttempts: number): Promise<boolean> {
    const { proposer, metadata, gate, locks } = this.#context;
    checkGroupName(group);
    checkMaxAttempts(maxAttempts);
    gate.requireRoom();
    return locks.withLock(group, () =>
      metadata.putGroup(proposer.requireTerm(), group, maxAttempts),
    );
  }

  /**
   * Applies all settings or none.
   * @returns whether the consumer group is new
   */
  async change(change: GroupChangeRequest): Promise<boolean> {
    const { group } = change;
    checkChange(change);
    // Changes are serialised, so that concurrent ones do not overwrite each other. A topic becomes fixed under its own lock.
    return this.#context.locks.withLocks([group, change.deadLetterTopic || group], async () => {
      const { capacity, gate, proposer, state } = this.#context;
      const term = proposer.requireTerm();
      const before = state.group(group);
      if (before === null && !change.mayCreate) throw groupNotFound(group);
      const commands = this.#commandsFor(change, before);
      if (commands.length > 0) {
        // Only a new group needs room: fewer attempts may be what lets the consumers of an existing one finish.
        if (before === null) gate.requireRoom();
        const records = commands.map(commandRecord);
        await capacity.holding('consumer-groups-max', group, () => proposer.propose(term, records));
      }
      return before === null;
    });
  }

  /**
   * Deletes the consumer group itself last, so that an interrupted request can be repeated.
   * @returns whether the consumer group existed
   */
  async delete(request: GroupDeleteRequest, recheck?: Recheck): Promise<boolean> {
    const { group, withOffsets, withTopics, actor } = request;
    checkGroupName(group);
    return this.#context.locks.withLock(group, async () => {
      this.#requireNoConsumer(group);
      const context = fenced(this.#context, request);
      const { proposer, state, uses } = context;
      await recheck?.();
      if (withTopics)
        for (const topic of ownTopicsOf(state, group))
          await new Topics(context).delete(topic, actor);
      const isNothingLeft = !withOffsets || state.topicsOf(group).length === 0;
      if (state.group(group) === null && isNothingLeft) return false;
      const result = await uses.deleting(group, async () => {
        const term = proposer.requireTerm();
        await prepareGroupDeletion(context, term, { group, withOffsets, actor });
        const by = timeAndActor(this.#context, actor);
        return proposer.proposeCommand(term, { kind: 'groupDelete', group, withOffsets, ...by });
      });
      assert(result.kind === 'groupDeleted', 'a deletion has its own result');
      return result.existed;
    });
  }

  /** Running consumers would recreate the consumer group and consume everything again. */
  #requireNoConsumer(group: string): void {
    const clientIds = this.#context.consumersOf(group);
    const [first] = clientIds;
    if (first === undefined) return;
    const others = clientIds.length === 1 ? '' : ` and ${clientIds.length - 1} more`;
    throw new BrokerError(
      'forbidden',
      `Consumer group "${group}" has consumers: ${first}${others}. Stop them, then delete it.`,
    );
  }

  #commandsFor(change: GroupChangeRequest, before: GroupConfig | null): readonly Command[] {
    const { group, maxAttempts = before?.maxAttempts ?? DEFAULT_MAX_ATTEMPTS } = change;
    const put = this.#context.metadata.groupPut(group, maxAttempts);
    const had = {
      ...delayFieldsOf(before?.retry ?? null),
      deadLetterTopic: before?.deadLetterTopic ?? '',
      ...(before?.isWildcard && { isWildcard: true }),
      ...(before?.holdsOrder && { holdsOrder: true }),
    };
    if (change.holdsOrder && !had.holdsOrder) this.#requireHoldsPossible(group);
    const own = deadLetterTopicOf({ group, deadLetterTopic: null });
    const wanted = change.deadLetterTopic ?? (before === null ? '' : deadLetterTopicOf(before));
    const deadLetterTopic = wanted === own ? '' : wanted;
    if (deadLetterTopic !== '' && deadLetterTopic !== had.deadLetterTopic)
      this.#checkDeadLetterTopic(group, deadLetterTopic);
    const { firstDelayMs = had.firstDelayMs, lastDelayMs = had.lastDelayMs } = change;
    const { delaysMs } = change.firstDelayMs === undefined ? had : change;
    const policy = {
      ...delayFieldsOf(retryOf({ firstDelayMs, lastDelayMs, delaysMs })),
      deadLetterTopic,
      ...((change.isWildcard ?? had.isWildcard) && { isWildcard: true }),
      ...((change.holdsOrder ?? had.holdsOrder) && { holdsOrder: true }),
    };
    const commands: Command[] = put === null ? [] : [put];
    const { isExclusive = this.#isExclusive(group) } = change;
    if (isExclusive !== this.#isExclusive(group)) {
      commands.push({ kind: 'groupExclusivePut', group, isExclusive });
    }
    const wasPaused = before?.isPaused === true;
    const { isPaused = wasPaused } = change;
    if (isPaused !== wasPaused) commands.push({ kind: 'groupPausePut', group, isPaused });
    if (isDeepStrictEqual(policy, had)) return commands;
    return [...commands, { kind: 'groupPolicyPut', group, ...policy }];
  }

  #requireHoldsPossible(group: string): void {
    const { consumersOf, state } = this.#context;
    if (state.featureLevel < LEVEL_OF.letterHolds) throw new FeatureNotYet();
    const isPulled = (topic: string) => state.pulling.queues(group, topic).size > 0;
    if (consumersOf(group).length > 0 && topicsConsumedBy(state, group).some(isPulled))
      throw brokerError('holdsNeedReceivers', { group });
  }

  #isExclusive(group: string): boolean {
    return this.#context.state.rows(exclusiveGroups).get({ group }) !== null;
  }

  #checkDeadLetterTopic(group: string, topic: string): void {
    checkTopicName(topic);
    checkTakesDeadLetters(this.#context.state, topic);
    const reader = groupOfRetryTopic(topic) ?? group;
    const isRead = topicsConsumedBy(this.#context.state, group).includes(topic);
    if (!isRead && groupOfRetryTopic(topic) === null) return;
    throw new BrokerError(
      'badRequest',
      `Consumer group "${reader}" consumes topic "${topic}": ${reader === group ? 'its' : 'the'} dead letters would come back to it. Choose another topic for them.`,
    );
  }

  /** @throws BrokerError groupNotFound, illegalGroup */
  async describe(group: string): Promise<GroupDescription> {
    checkGroupName(group);
    const { clock, state } = this.#context;
    const config = state.group(group);
    if (config === null) throw groupNotFound(group);
    const queues: GroupDescription['queues'][] = [];
    await forEachInSlices(clock, topicsConsumedBy(state, group), (topic) => {
      const local = describeQueues(state, config, topic);
      queues.push(shownQueues(this.#context, topic, local, ['consumerOffset', 'nextOffset']));
    });
    const filtered = hasFilter(state.tables, config.group) && { isFiltered: true };
    const holds = await describeHolds(this.#context, group, topicsConsumedBy(state, group));
    return { ...describeGroup(state, config), ...filtered, ...holds, queues: queues.flat() };
  }

  /** Lists the consumer groups by name, without their queues. */
  async list(signal: AbortSignal): Promise<readonly GroupDescription[]> {
    const { clock, state } = this.#context;
    const groups: GroupDescription[] = [];
    const visit = (config: GroupConfig) => void groups.push(describeGroup(state, config));
    await forEachInSlices(clock, state.groups(), visit, signal);
    return groups;
  }

  /** The group as {@link change} would leave it, after the same checks. */
  preview(change: GroupChangeRequest): {
    readonly created: boolean;
    readonly group: GroupDescription;
  } {
    checkChange(change);
    const { clock, state } = this.#context;
    const { group, isExclusive = this.#isExclusive(group) } = change;
    const before = state.group(group);
    if (before === null && !change.mayCreate) throw groupNotFound(group);
    const policy = this.#commandsFor(change, before).find((each) => each.kind === 'groupPolicyPut');
    const config: GroupConfig = {
      group,
      fifo: false,
      createdAtMs: clock.wallMs(),
      retry: null,
      deadLetterTopic: null,
      ...before,
      maxAttempts: change.maxAttempts ?? before?.maxAttempts ?? DEFAULT_MAX_ATTEMPTS,
    };
    const after = policy === undefined ? config : withPolicy(config, policy);
    const { isPaused: wasPaused, ...described } = describeGroup(state, after);
    const pause = (change.isPaused ?? wasPaused) && { isPaused: true };
    return { created: before === null, group: { ...described, isExclusive, ...pause } };
  }
}

function checkChange(change: GroupChangeRequest): void {
  checkGroupName(change.group);
  // A topic name with a space could match a lock that the caller already holds.
  if (change.deadLetterTopic?.includes(' ')) checkTopicName(change.deadLetterTopic);
  if (change.maxAttempts !== undefined) checkMaxAttempts(change.maxAttempts);
  const { firstDelayMs = 0, lastDelayMs = 0, delaysMs = [] } = change;
  const problem = delaysProblem({ firstDelayMs, lastDelayMs, delaysMs });
  if (problem !== null) throw new BrokerError('badRequest', problem);
}

function checkMaxAttempts(maxAttempts: number): void {
  const { maxAttemptsMax } = METADATA_LIMITS;
  if (Number.isSafeInteger(maxAttempts) && maxAttempts >= 1 && maxAttempts <= maxAttemptsMax) {
    return;
  }
  throw new BrokerError(
    'badRequest',
    `The maximum number of attempts is ${maxAttempts}; 1 to ${maxAttemptsMax} are allowed.`,
  );
}
