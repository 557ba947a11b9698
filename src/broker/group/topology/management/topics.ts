/** Operator requests on topics: put, change, delete, describe and list. */

import { assert } from '../../../../base/assert.ts';
import { QueueOffset, type Term } from '../../../../base/units.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { acceptedTypes } from '../../../../protocol/message/message-types.ts';
import {
  messageCountOf,
  type TopicListRequest,
  type TopicPutRequest,
} from '../../../../protocol/requests/topics.ts';
import { isFixed } from '../../../../protocol/topic-layout.ts';
import { ALL_TOPIC_SETTINGS, type AllTopicSettings } from '../../../../protocol/topic-settings.ts';
import type { DerivedState, TopicConfig } from '../../../../store/state/derived-state.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import { HOLD_KIND } from '../../../../store/state/tables/holds/hold-table.ts';
import type { AnswerTo, TopicChangeRequest, TopicDescription } from '../../../common/broker-api.ts';
import {
  DEFAULT_QUEUE_COUNT,
  LITE_LIMITS,
  METADATA_LIMITS,
} from '../../../common/limits/metadata.ts';
import { checkTopicName, liteHomeOf } from '../../../common/names.ts';
import { forEachInSlices } from '../../../common/slices.ts';
import type { GroupContext } from '../../core/context.ts';
import { timeAndActor } from '../../core/leader/account-fields.ts';
import { liteHomeKey } from '../../core/leader/message-locks.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { prepareTopicDeletion } from '../../core/leader/stepwise-removal.ts';
import { PERMISSION, topicNotFound } from '../../core/metadata/metadata.ts';
import { hasOrderHere } from '../../core/metadata/order-election.ts';
import { shownQueues } from '../../core/metadata/shown-queues.ts';
import { topicRoleOf } from '../../core/metadata/topic-role.ts';
import {
  checkTopicSettings,
  keepingCommands,
  keepsOwed,
  topicSettingCommands,
  topicSettingsOf,
} from '../../core/metadata/topic-settings.ts';
import { chosenTypes } from '../../messaging/produce/message-type.ts';
import { checkFixedCreation, fixedPlacement, withReservedName } from '../moves/create-fixed.ts';
import type { Recheck } from './discard-plans.ts';
import { periodCommands, untilOwnerKnows } from './period-change.ts';

export class Topics {
  readonly #context: GroupContext;

  constructor(context: GroupContext) {
    this.#context = context;
  }

  /** @returns whether the topic is new */
  async put({ topic, queueCount, isAutomatic }: TopicPutRequest): Promise<boolean> {
    const { proposer, metadata, gate, state } = this.#context;
    checkTopicName(topic);
    await metadata.reservationEnd(topic);
    return this.#serialized(topic, async () => {
      if (isAutomatic === true && isFixed(state.layout(topic))) return false;
      this.#checkQueueCount(topic, queueCount);
      gate.requireRoom();
      return metadata.putTopic(proposer.requireTerm(), topic, queueCount);
    });
  }

  /**
   * Applies all settings or none.
   * @returns whether the topic is new
   */
  async change(change: TopicChangeRequest, recheck?: Recheck): Promise<boolean> {
    const { state, proposer } = this.#context;
    const { topic } = change;
    checkTopicName(topic);
    const hasPeriod = (change.onceMs ?? 0) > 0;
    const mayFix = (change.isFixed === true || hasPeriod) && change.mayCreate;
    checkTopicSettings(change);
    if (mayFix || hasPeriod) await this.#requireCatalogue(topic);
    const isNew = await this.#serialized(topic, async () => {
      const term = proposer.requireTerm();
      await recheck?.();
      if (!mayFix || state.topic(topic) !== null) return this.#write(term, change, null);
      // An invalid change must not reserve the name.
      this.#commandsFor(change, null);
      return withReservedName(this.#context, topic, (owners) =>
        this.#write(term, change, hasPeriod ? owners.slice(0, 1) : owners),
      );
    });
    if (change.onceMs !== undefined) await untilOwnerKnows(this.#context, topic);
    return isNew;
  }

  /** @param owners null unless the topic is new and fixed @returns whether the topic is new */
  async #write(
    term: Term,
    change: TopicChangeRequest,
    owners: readonly string[] | null,
  ): Promise<boolean> {
    const { state, proposer, capacity, gate, refusePolls, wakePulls } = this.#context;
    const { topic, permission, queueCount = DEFAULT_QUEUE_COUNT } = change;
    const before = state.topic(topic);
    if (before === null && !change.mayCreate) throw topicNotFound(topic);
    const placing =
      owners === null ? [] : [fixedPlacement(this.#context, topic, queueCount, owners)];
    const commands = [...this.#commandsFor(change, before), ...placing];
    if (commands.length === 0) return false;
    // A change of retention or of the read permission may be what frees a full disk.
    const addsQueues = commands.some(
      (each) => each.kind === 'topicPut' && each.queueCount > (before?.queueCount ?? 0),
    );
    if (addsQueues) gate.requireRoom();
    const records = commands.map(commandRecord);
    await capacity.holding('topics-max', topic, () => proposer.propose(term, records));
    if (permission !== undefined && (permission & PERMISSION.read) === 0) {
      refusePolls(topic);
      wakePulls(topic);
    }
    return before === null;
  }

  /** The topic with the settings that the change would give it. @throws BrokerError as `change` does */
  preview(change: TopicChangeRequest): TopicDescription {
    checkTopicName(change.topic);
    // This runs before the check that the topic exists, so that the settings of a new topic are validated too.
    const commands = this.#commandsFor(change, this.#context.state.topic(change.topic));
    const { keepsOwed: _, ...now } = this.describe(change.topic);
    for (const { name } of ALL_TOPIC_SETTINGS) Reflect.deleteProperty(now, name);
    const chosen =
      change.messageTypes.length === 0 ? now.messageTypes : chosenTypes(change.messageTypes);
    return {
      ...now,
      permission: change.permission ?? now.permission,
      minRetentionMs: 0,
      queueCount: commands.find((each) => each.kind === 'topicPut')?.queueCount ?? now.queueCount,
      messageTypes: acceptedTypes({ messageTypes: chosen }),
      ...(commands.some(({ kind }) => kind === 'placementPut') && { isFixed: true }),
      ...topicSettingsOf(this.#context.state, change.topic, change),
      ...(keepsOwed(this.#context.state, change.topic, change) && { keepsOwed: true }),
    };
  }

  /** A broker group that copies the catalogue applies a change itself only to its own form of the topic (catalogue/changes.ts). */
  async #requireCatalogue(topic: string): Promise<void> {
    const { catalogue, groupId } = this.#context;
    if (catalogue.home === null || catalogue.home === groupId) return catalogue.requireHere();
    throw brokerError('topicDiffers', { topic, brokerGroup: groupId });
  }

  /** A change must see the previous one: `topicPut` includes the permission, and the retention limits bound each other. */
  #serialized<T>(topic: string, change: () => Promise<T>): Promise<T> {
    // All other lock names contain a blank.
    return this.#context.locks.withLock(topic, change);
  }

  /** Each command changes one setting, so that concurrent changes do not overwrite each other. */
  #commandsFor(change: TopicChangeRequest, before: TopicConfig | null): readonly Command[] {
    const { topic, messageTypes } = change;
    // An idempotency window makes an existing topic fixed, and has its own checks.
    if (change.isFixed === true && !change.onceMs) checkFixedCreation(this.#context, topic);
    if (change.queueCount !== undefined) this.#checkQueueCount(topic, change.queueCount);
    const queueCount =
      change.queueCount === undefined
        ? (before?.queueCount ?? DEFAULT_QUEUE_COUNT)
        : change.queueCount + (before?.priorityQueues.length ?? 0);
    if (change.permission !== undefined) checkPermission(change.permission);
    const put = this.#context.metadata.topicPut(topic, queueCount, change.permission);
    const { keepsUnconsumed, ...others } = change;
    const keeping = keepingCommands(
      this.#context.state,
      this.#context.settings,
      topic,
      keepsUnconsumed,
    );
    checkTopicSettings(change);
    const declared = topicSettingCommands(this.#context.state, topic, others);
    const commands = [
      ...(put === null ? [] : [put]),
      ...keeping,
      ...declared,
      ...periodCommands(this.#context, change),
    ];
    checkRetention(topicSettingsOf(this.#context.state, topic, change));
    for (const each of declared) if (each.kind === 'topicExpiryPut') checkLiteExpiry(each.expiryMs);
    if (messageTypes.length === 0) return commands;
    const chosen = chosenTypes(messageTypes);
    const isSame = chosen.join() === (before?.messageTypes ?? []).join();
    if (isSame) return commands;
    const exempt = chosen.length > 0 && { isClassicExempt: true };
    return [...commands, { kind: 'topicTypesPut', topic, messageTypes: chosen, ...exempt }];
  }

  #checkQueueCount(topic: string, queueCount: number): void {
    const countMax = METADATA_LIMITS.queueCountMax;
    if (!Number.isSafeInteger(queueCount) || queueCount < 1 || queueCount > countMax) {
      throw brokerError('queueCount', { count: queueCount, countMax });
    }
    const known = this.#context.state.topic(topic);
    // The requested queue count does not include the queues for priorities.
    const before = known === null ? 0 : known.queueCount - known.priorityQueues.length;
    const fixedCount = this.#context.state.layout(topic)?.placement.fixedCount ?? 0;
    if (fixedCount > 0 && queueCount !== fixedCount) {
      throw brokerError('fixedQueueCount', { topic, count: fixedCount });
    }
    if (queueCount < before) {
      throw brokerError('fewerQueues', { topic, before, count: queueCount });
    }
  }

  /** @throws BrokerError topicNotFound */
  async setMinRetention(topic: string, minRetentionMs: number): Promise<TopicDescription> {
    const { state, proposer } = this.#context;
    checkTopicName(topic);
    await this.#serialized(topic, async () => {
      const known = state.topic(topic);
      if (known === null) throw topicNotFound(topic);
      if (known.minRetentionMs === minRetentionMs) return;
      checkRetention(topicSettingsOf(state, topic, { minRetentionMs }));
      const command = { kind: 'topicRetentionPut', topic, minRetentionMs } as const;
      await proposer.proposeCommand(proposer.requireTerm(), command);
    });
    return this.describe(topic);
  }

  /**
   * Deletes the topic and its lite topics.
   * @returns whether the topic existed
   */
  delete(topic: string, actor?: string, recheck?: Recheck): Promise<boolean> {
    const { appender, locks, state } = this.#context;
    return locks.withLock(liteHomeKey(topic), () => {
      const topics = [liteHomeOf(topic), topic].filter((each) => state.topic(each) !== null);
      return appender.exclusivelyAll(topics, async () => {
        await recheck?.();
        let existed = false;
        for (const each of topics) existed = (await this.#deleteOne(each, actor)) && each === topic;
        return existed;
      });
    });
  }

  async #deleteOne(topic: string, actor: string | undefined): Promise<boolean> {
    const { proposer, wakePulls } = this.#context;
    const term = proposer.requireTerm();
    await prepareTopicDeletion(this.#context, term, topic, actor);
    const command = {
      kind: 'topicDelete',
      topic,
      keepsFormerQueues: true,
      ...timeAndActor(this.#context, actor),
    } as const;
    const result = await proposer.proposeCommand(term, command);
    assert(result.kind === 'topicDeleted', 'a deletion has its own result');
    wakePulls(topic);
    return result.existed;
  }

  /** @throws BrokerError topicNotFound, illegalTopic */
  describe(topic: string): TopicDescription {
    checkTopicName(topic);
    const config = this.#context.state.topic(topic);
    if (config === null) throw topicNotFound(topic);
    const { clock, counters, state } = this.#context;
    const { stored, delivered } = counters.traffic.lastMinuteOf(topic, clock.monotonicMs());
    return {
      ...describeTopic(this.#context, config),
      sizeBytes: estimatedSizeBytes(state, config),
      storedPerMinute: stored.messageCount,
      storedBytesPerMinute: stored.sizeBytes,
      deliveredPerMinute: delivered.messageCount,
      deliveredBytesPerMinute: delivered.sizeBytes,
    };
  }

  /** Reads in slices, so that thousands of topics do not delay messages. */
  async list(
    { withoutQueues = false, page }: TopicListRequest,
    signal: AbortSignal,
  ): Promise<AnswerTo<TopicListRequest>> {
    const { clock, state } = this.#context;
    const following = state.topics().filter(({ topic }) => topic > (page?.after ?? ''));
    let leftCount = page?.queueCountMax ?? Number.POSITIVE_INFINITY;
    const configs = following.filter(({ queueCount }, at) => {
      leftCount -= queueCount;
      return at === 0 || leftCount >= 0;
    });
    const until = configs.length < following.length ? configs.at(-1)?.topic : undefined;
    const topics: TopicDescription[] = [];
    const visit = ({ topic }: TopicConfig): void => {
      // The topic may have been changed or deleted between two slices.
      const config = state.topic(topic);
      if (config === null) return;
      const whole = describeTopic(this.#context, config);
      topics.push(
        withoutQueues ? { ...whole, queues: [], unlistedCount: messageCountOf(whole) } : whole,
      );
    };
    await forEachInSlices(clock, configs, visit, signal);
    return { kind: 'topicList', topics, ...(until !== undefined && { until }) };
  }
}

/** Samples evenly spaced messages of each queue; exact for short queues. */
function estimatedSizeBytes(state: DerivedState, { queueCount, topic }: TopicConfig): number {
  let sizeBytes = 0;
  const perQueueMax = Math.ceil(METADATA_LIMITS.sizeSamplesMax / queueCount);
  for (let queueId = 0; queueId < queueCount; queueId++) {
    const { min, next } = state.queueRange(topic, queueId);
    const step = Math.max(1, (next - min) / perQueueMax);
    let [count, sampleBytes] = [0, 0];
    for (let at: number = min; at < next; at += step) {
      const offset = QueueOffset(Math.floor(at));
      sampleBytes += state.queueUnit(topic, queueId, offset)?.sizeBytes ?? 0;
      count++;
    }
    if (count > 0) sizeBytes += (sampleBytes / count) * (next - min);
  }
  return Math.round(sizeBytes);
}

type Source = Pick<GroupContext, 'state' | 'groupId'>;

export function describeTopic(source: Source, config: TopicConfig): TopicDescription {
  const { groupId, state } = source;
  const local = Array.from({ length: config.queueCount }, (_, queueId) => {
    const { min, next } = state.queueRange(config.topic, queueId);
    const priority = config.priorityQueues.find((each) => each.queueId === queueId)?.priority;
    const offsets = { minOffset: min, nextOffset: next };
    return { queueId, ...offsets, ...(priority !== undefined && { priority }) };
  });
  const queues = shownQueues(source, config.topic, local, ['minOffset', 'nextOffset']);
  const delayedCount = state.holds.count(config.topic, HOLD_KIND.delivery);
  const nextDeliveryAtMs =
    delayedCount === 0 ? null : state.holds.nextDueMs(config.topic, HOLD_KIND.delivery);
  const waiting = nextDeliveryAtMs === null ? {} : { delayedCount, nextDeliveryAtMs };
  const hasOrder = hasOrderHere(state, config.topic);
  const more = {
    ...waiting,
    ...topicSettingsOf(state, config.topic),
    ...(keepsOwed(state, config.topic) && { keepsOwed: true }),
    ...(hasOrder && { hasOrder }),
  };
  const types = { messageTypes: acceptedTypes(config) };
  return { ...config, ...types, queues, ...more, ...topicRoleOf(state, groupId, config.topic) };
}

export function describeIfKnown(source: Source, topic: string): TopicDescription | null {
  const config = source.state.topic(topic);
  return config === null ? null : describeTopic(source, config);
}

function checkRetention({ minRetentionMs = 0, maxRetentionMs = 0 }: AllTopicSettings): void {
  if (maxRetentionMs === 0 || minRetentionMs <= maxRetentionMs) return;
  throw brokerError('retentionOrder', { minRetentionMs, maxRetentionMs });
}

function checkPermission(permission: number): void {
  if ((permission & (PERMISSION.read | PERMISSION.write)) === permission) return;
  throw brokerError('topicPermission', { permission });
}

/** 0 means no expiry. */
function checkLiteExpiry(expiryMs: number): void {
  const { expiryMsMax, expiryMsMin } = LITE_LIMITS;
  if (expiryMs === 0 || (expiryMs >= expiryMsMin && expiryMs <= expiryMsMax)) return;
  throw brokerError('liteExpiry', { expiryMs, expiryMsMin, expiryMsMax });
}
