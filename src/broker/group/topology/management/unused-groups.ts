/**
 * Lists and deletes consumer groups that clients created and no longer use.
 *
 * Invariant: a group is judged and its deletion is proposed in the same turn, while its uses and changes wait.
 */

import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { QUOTA_MEASURES } from '../../../../protocol/quota.ts';
import {
  type GroupPruneRequest,
  type GroupUsage,
  type GroupUsagesRequest,
  UNUSED_MS_MIN,
  type UseVerdict,
} from '../../../../protocol/requests/unused-groups.ts';
import type { DerivedState, GroupConfig } from '../../../../store/state/derived-state.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import { hasFilter } from '../../../../store/state/features/consumers/member-filters.ts';
import { popModes } from '../../../../store/state/features/consumers/pop-modes.ts';
import { Needs } from '../../../../store/state/features/keeping/needs.ts';
import { exclusiveGroups } from '../../../../store/state/features/lite/lite-choices.ts';
import { HOLD_KIND } from '../../../../store/state/tables/holds/hold-table.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { DEFAULT_MAX_ATTEMPTS, GROUP_USE } from '../../../common/limits/metadata.ts';
import { checkGroupName, retryTopicOf } from '../../../common/names.ts';
import { forEachInSlices } from '../../../common/slices.ts';
import { countAtChange, requireConfirmed } from '../../core/consume/discards.ts';
import type { GroupContext } from '../../core/context.ts';
import { timeAndActor } from '../../core/leader/account-fields.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { prepareGroupDeletion } from '../../core/leader/stepwise-removal.ts';
import { describeGroup, describeQueues } from '../../core/metadata/group-description.ts';
import { groupsReading, ownTopicsOf, topicsConsumedBy } from '../../core/metadata/group-topics.ts';
import { askAllNodes } from '../../messaging/activity/node-consumers.ts';
import { discardsHere } from './discard-plans.ts';

const WHY_KEPT: Readonly<Record<Exclude<UseVerdict, 'unused'>, string>> = {
  configured: 'it was created or configured by hand',
  used: 'it is connected or was used recently',
  inFlight: 'it has messages in flight or waiting for a retry',
  deadLetters: 'it has dead letters that were not replayed',
  backlog: 'it is owed messages that it has not consumed',
};

export class UnusedGroups {
  readonly #context: GroupContext;

  constructor(context: GroupContext) {
    this.#context = context;
  }

  async list({ groups, unusedForMs }: GroupUsagesRequest): Promise<readonly GroupUsage[]> {
    const { clock, state } = this.#context;
    this.#checkRequest(unusedForMs);
    const { answers } = await askAllNodes(this.#context, null);
    const connected = new Set(answers.flatMap((each) => each.groups.map(({ group }) => group)));
    const names =
      groups.length > 0 ? [...new Set(groups)].sort() : state.groups().map(({ group }) => group);
    const usages: GroupUsage[] = [];
    await forEachInSlices(clock, names, (group) => {
      const config = state.group(group);
      if (config !== null) usages.push(this.#usageOf(config, unusedForMs, connected.has(group)));
    });
    return usages;
  }

  /**
   * One entry deletes the group and its topics, after a large group has left its other topics.
   * @returns whether the group existed
   * @throws BrokerError forbidden, with the reason to keep it
   */
  async prune(request: GroupPruneRequest): Promise<boolean> {
    const { acceptsLoss, actor, confirmed, group, unusedForMs } = request;
    const { appender, groupId, locks, proposer, state, uses } = this.#context;
    checkGroupName(group);
    this.#checkRequest(unusedForMs);
    if (state.group(group) === null) return false;
    const term = proposer.requireTerm();
    const isConnected = await this.#isConnected(group);
    const decide = async (topics: readonly string[]): Promise<boolean> => {
      if (confirmed !== undefined) {
        const count = () => discardsHere(this.#context, { group, confirmed });
        const own = confirmed.discards.filter(({ brokerGroup }) => brokerGroup === groupId);
        requireConfirmed(await countAtChange(proposer, count), own);
      }
      const config = state.group(group);
      if (config === null) return false;
      this.#requireSettled(group);
      const { verdict } = this.#usageOf(config, unusedForMs, isConnected);
      const isAccepted = verdict === 'backlog' && acceptsLoss === true;
      if (verdict !== 'unused' && !isAccepted) throw kept(group, WHY_KEPT[verdict]);
      const unread = topics.filter((topic) =>
        groupsReading(state, topic).every((each) => each === group),
      );
      await prepareGroupDeletion(this.#context, term, { group, withOffsets: true, actor }, topics);
      const by = timeAndActor(this.#context, actor);
      // The topics are deleted first: without the group, all their messages would count as unconsumed.
      const commands: Command[] = [
        ...unread.map((topic) => ({ kind: 'topicDelete', topic, ...by }) as const),
        { kind: 'groupDelete', group, withOffsets: true, ...by },
      ];
      await proposer.propose(term, commands.map(commandRecord));
      return true;
    };
    return locks.withLock(group, () =>
      uses.deleting(group, () => {
        const topics = ownTopicsOf(state, group);
        return appender.exclusivelyAll(topics, () => decide(topics));
      }),
    );
  }

  #checkRequest(unusedForMs: number): void {
    if (unusedForMs >= UNUSED_MS_MIN) return;
    throw new BrokerError(
      'badRequest',
      `The unused period is ${unusedForMs} ms; at least ${UNUSED_MS_MIN} ms are required.`,
    );
  }

  /** A consumer may be connected without polling. @throws BrokerError forbidden if a node cannot be asked */
  async #isConnected(group: string): Promise<boolean> {
    const { answers, silentNodes } = await askAllNodes(this.#context, group);
    const { peers } = this.#context.replica.status();
    const silent = silentNodes[0] ?? peers.find(({ connected }) => !connected)?.nodeId;
    if (silent !== undefined)
      throw kept(group, `node ${silent} does not answer, and may have its consumers`);
    return answers.some(({ consumers }) => consumers.length > 0);
  }

  /** After an outage or a restore, every group looks unused. */
  #requireSettled(group: string): void {
    const { state, uses } = this.#context;
    if (state.admin.paused.includes('deletion')) {
      throw kept(group, 'deletion is paused since the restore. End that with: mq-raft resume');
    }
    const leftSeconds = Math.ceil((GROUP_USE.leadingMsMin - uses.leadingMs) / 1_000);
    if (leftSeconds <= 0) return;
    throw kept(
      group,
      `the leader is new, and consumers may still reconnect. Try again in ${leftSeconds} s`,
    );
  }

  #usageOf(config: GroupConfig, unusedForMs: number, isConnected: boolean): GroupUsage {
    const { state, uses } = this.#context;
    const { group } = config;
    const unusedMs = uses.unusedMs(group);
    const bare = { group, unusedMs: 0, isAutomatic: false, backlog: [] };
    if (unusedMs === null) return { ...bare, verdict: 'configured' };
    if (isConnected || unusedMs < unusedForMs) return { ...bare, verdict: 'used' };
    const topics = topicsConsumedBy(state, group);
    if (hasSettings(state, config, topics)) return { ...bare, verdict: 'configured' };
    const retries = retryTopicOf(group);
    let isInFlight = state.holds.count(retries, HOLD_KIND.delivery) > 0;
    const backlog = topics.flatMap((topic) => {
      const queues = describeQueues(state, config, topic);
      const lag = queues.reduce((sum, queue) => sum + queue.lag, 0);
      isInFlight ||= topic === retries ? lag > 0 : queues.some((queue) => queue.inFlightCount > 0);
      return lag > 0 ? [{ topic, lag }] : [];
    });
    const { deadLetters } = describeGroup(state, config);
    const hasLetters = deadLetters !== null && deadLetters.messageCount > deadLetters.replayedCount;
    const needs = new Needs(state.tables);
    // Nodes of 0.6.0 cannot read this verdict.
    const isOwed =
      state.featureLevel >= LEVEL_OF.keepOwed && backlog.some(({ topic }) => needs.keeps(topic));
    const idle = isOwed ? 'backlog' : 'unused';
    const verdict = isInFlight ? 'inFlight' : hasLetters ? 'deadLetters' : idle;
    return {
      group,
      verdict,
      unusedMs,
      isAutomatic: state.groupUse(group)?.isAutomatic === true,
      backlog,
      ...(hasFilter(state.tables, group) && { isFiltered: true }),
    };
  }
}

/** Detects settings made before configuration was tracked, and those made by requests other than `groupChange`. */
function hasSettings(state: DerivedState, config: GroupConfig, topics: readonly string[]): boolean {
  const { group } = config;
  const popRows = state.rows(popModes);
  return (
    config.maxAttempts !== DEFAULT_MAX_ATTEMPTS ||
    config.retry !== null ||
    config.deadLetterTopic !== null ||
    state.rows(exclusiveGroups).get({ group }) !== null ||
    QUOTA_MEASURES.some((measure) =>
      state.quotas.limitOf({ scope: 'group', name: group, measure }),
    ) ||
    topics.some((topic) => popRows.get({ topicNumber: state.topicNumber(topic), group }) !== null)
  );
}

function kept(group: string, why: string): BrokerError {
  return new BrokerError('forbidden', `Consumer group "${group}" is kept: ${why}.`);
}
