/**
 * A pull consumer failed to consume a message. As in RocketMQ, the consumer group later gets a copy in its retry topic,
 * and the member continues after the message. After the last attempt the copy is a dead letter.
 *
 * A request counts as repeated only if the same consumer group sent back the same record before, and that copy is still
 * a waiting retry or a recent dead letter. When in doubt, a second copy is stored.
 */

import { mapBounded } from '../../../../base/map-bounded.ts';
import { PhysicalOffset } from '../../../../base/units.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../../client/limits.ts';
import { parseDeath } from '../../../../protocol/dead-letter-origin.ts';
import { delayMsOfLevel } from '../../../../protocol/delay-levels.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { retryDelayMs } from '../../../../protocol/group-policy.ts';
import { failureCountOf } from '../../../../protocol/message/addressee.ts';
import { MESSAGE_PROPERTY } from '../../../../protocol/message/message-properties.ts';
import {
  isHeld,
  messageIdOf,
  type StoredMessage,
} from '../../../../protocol/message/message-record.ts';
import {
  deadLetterOf,
  isOrderedType,
  storedMessageOf,
} from '../../../../protocol/message-contents.ts';
import type { GroupConfig } from '../../../../store/state/derived-state.ts';
import { letterRuns } from '../../../../store/state/features/dead-letters/letter-runs.ts';
import { replays } from '../../../../store/state/features/dead-letters/replay-table.ts';
import { brokerGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import { HOLD_KIND } from '../../../../store/state/tables/holds/hold-table.ts';
import { BrokerError, type DeathReason, type SendBackRequest } from '../../../common/broker-api.ts';
import { SEND_BACK } from '../../../common/limits/pull.ts';
import {
  checkGroupName,
  checkTopicName,
  deadLetterTopicOf,
  retryTopicOf,
} from '../../../common/names.ts';
import { checkMessage } from '../../../common/send-validation.ts';
import type { GroupContext } from '../../core/context.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { roughSizeOf } from '../../core/leader/record-batch.ts';
import { holdRecordsOf, unqueuedAt } from '../../core/messages/hold-records.ts';
import { findMessageAt, readMessageAt, requireOwnLog } from '../../core/messages/message-reader.ts';
import { sourcesOfCopy } from './copy-source.ts';
import { isSkippedRetry } from './pull-scan.ts';
import { consumedTopicOf, descentOf, formatDescent, isFinished } from './retry-copy.ts';
import { UNREAD_RETRIES } from './retry-limits.ts';
import { firstAmbiguous, mayHaveLostPositions } from './reused-offsets.ts';

/** A record keeps the count as a signed 32-bit number. */
const RECONSUME_TIMES_MAX = 2 ** 30;

export class SendBack {
  readonly #context: GroupContext;

  constructor(context: GroupContext) {
    this.#context = context;
  }

  /** @returns whether the message is a dead letter now */
  async sendBack(request: SendBackRequest): Promise<boolean> {
    checkGroupName(request.group);
    requireOwnLog(request);
    if (request.copy === null) return this.#store(request, true);
    checkTopicName(request.copy.topic);
    checkMessage(request.copy);
    if (request.isAtSource === true) return this.#store(request, true);
    const context = this.#context;
    const sources = await sourcesOfCopy(context, request.group, await this.#messageOf(request));
    if (sources.length === 0) return this.#store(request, false);
    const areDead = await mapBounded(sources, GROUPS_AT_ONCE_MAX, (source) =>
      source === context.groupId ? this.#store(request, true) : this.#storeIn(source, request),
    );
    return areDead.includes(true);
  }

  async #store(request: SendBackRequest, isDeliveredHere: boolean): Promise<boolean> {
    const { gate, locks, metadata, replica } = this.#context;
    if (!this.#mayStore(isDeliveredHere)) return this.#passOn(request);
    gate.requireRoomForCopy(0);
    const group = await metadata.groupForReceive(request.group);
    const message = await this.#messageOf(request);
    // The member was processing this retry when a reset skipped it.
    if (request.copy === null && isSkippedRetry(replica.state, group.group, message)) return false;
    const isDead = request.isGivenUp || message.reconsumeTimes >= this.#retriesMax(group, request);
    // A retry is stored a second time when it falls due.
    gate.requireRoomForCopy((isDead ? 1 : 2) * roughSizeOf(message));
    const { topic } = isDead
      ? await metadata.deadLetterTopic(deadLetterTopicOf(group))
      : await metadata.retryTopic(group.group);
    await locks.withLock(`${topic} ${messageIdOf(message)}`, async () => {
      // A copy made by the member has no id to detect a repeated request by: it may be stored twice, but is never lost.
      if (request.copy === null && (await this.#isRepeated(topic, message, group.group))) return;
      if (isDead) await this.#bury(topic, message, request);
      else await this.#hold(topic, message, request, this.#delayMsOf(group, message, request));
      this.#count(group.group, message);
    });
    return isDead;
  }

  /**
   * Messages stored in a retired broker group are lost, and a retirement waits only for the group's own unfinished
   * messages.
   */
  #mayStore(isDeliveredHere: boolean): boolean {
    const { groupId, state } = this.#context;
    const row = state.rows(brokerGroups).get({ brokerGroup: groupId });
    return row === null || (row.heir === '' && (isDeliveredHere || !row.isLeaving));
  }

  /** The catalogue's group never retires. A client that has named a record here sends its own copy after a refusal. */
  #passOn(request: SendBackRequest): Promise<boolean> {
    const { catalogue, groupId } = this.#context;
    if (request.copy === null || catalogue.home === null || catalogue.isHere)
      throw new BrokerError('busy', `Broker group ${groupId} is leaving. Send it to another one.`);
    return this.#storeIn(catalogue.home, request);
  }

  async #storeIn(brokerGroup: string, request: SendBackRequest): Promise<boolean> {
    const forwarded = { ...request, isAtSource: true };
    return (await this.#context.brokerGroups().ask(brokerGroup, forwarded, UNREAD_RETRIES.callMs))
      .isDead;
  }

  #count(group: string, message: StoredMessage): void {
    const { clock, counters } = this.#context;
    const flow = { kind: 'sentBack', group, topic: consumedTopicOf(group, message) } as const;
    counters.traffic.recent.add(flow, 1, message.body.length, clock.monotonicMs());
  }

  /** A note for the account, because the member's offset shows only that it has passed the message. */
  #noteOf(group: string, message: StoredMessage, isDead: boolean) {
    const { state, time } = this.#context;
    const topic = consumedTopicOf(group, message);
    if (state.topic(topic) === null) return [];
    return [commandRecord({ kind: 'sentBack', group, topic, isDead, atMs: time.nowMs() })];
  }

  async #messageOf({ copy, group, messageId, physicalOffset, reconsumeTimes }: SendBackRequest) {
    const { replica, storeHost, time } = this.#context;
    if (copy !== null) {
      const place = unqueuedAt(time.nowMs());
      return { ...storedMessageOf(copy, null, place, storeHost), reconsumeTimes };
    }
    const message = await findMessageAt(replica, physicalOffset);
    // A restore or a recovery gives lost offsets to new messages. After a refusal, the client sends a copy or retries by itself.
    if (message !== null && this.#mayBeAnother(group, message, messageId))
      throw brokerError('otherMessageAt', { physicalOffset });
    // A held record was never delivered to a consumer, and a copy of it would be in no queue.
    if (message !== null && !isHeld(message)) {
      const { queueId, queueOffset, topic } = message;
      const { deliveries } = replica.state.inFlightOf(group, topic, queueId);
      // Counts the earlier attempts of pop consumers.
      const attempts = deliveries.at(queueOffset)?.attempt ?? 0;
      return { ...message, reconsumeTimes: failureCountOf(message, attempts) };
    }
    throw brokerError('noMessageAt', { physicalOffset });
  }

  /**
   * Whether the offset may now name another message than the client means. Without an id, a reused offset is trusted
   * only after members were rewound in its queue, and only while the message is unfinished.
   */
  #mayBeAnother(group: string, message: StoredMessage, messageId: string | undefined): boolean {
    if (messageId !== undefined) return messageId !== messageIdOf(message);
    const context = this.#context;
    const { pulling } = context.state;
    const queue = { group, topic: message.topic, queueId: message.queueId };
    if (!mayHaveLostPositions(context) || message.queueOffset < firstAmbiguous(context, queue))
      return false;
    const isBack = pulling.isPulled(queue) && pulling.reset(queue) === null;
    return !isBack || isFinished(context, group, message);
  }

  /**
   * Clients send their default retry count if the application set none, so the default does not override the group's
   * policy. The exception is an orderly member: it has already made all its attempts, and a retry would arrive after
   * later messages.
   */
  #retriesMax({ maxAttempts }: GroupConfig, request: SendBackRequest): number {
    const { retriesMax } = request;
    if (retriesMax === undefined) return maxAttempts - 1;
    const isAsked = retriesMax !== SEND_BACK.retriesMaxOfClients || this.#isOrderly(request);
    return isAsked ? retriesMax : maxAttempts - 1;
  }

  /** The delay level of the request, else the policy of the group, else a level that rises with each retry. */
  #delayMsOf(
    { retry }: GroupConfig,
    { reconsumeTimes }: StoredMessage,
    { delayLevel }: SendBackRequest,
  ): number {
    if (delayLevel === 0 && retry !== null) return retryDelayMs(retry, reconsumeTimes);
    const level = delayLevel > 0 ? delayLevel : SEND_BACK.firstDelayLevel + reconsumeTimes;
    return delayMsOfLevel(this.#context.settings.get('delay-levels'), level);
  }

  #isOrderly({ copy, group }: SendBackRequest): boolean {
    if (copy === null) return false;
    const { replica, time } = this.#context;
    const locks = replica.state.pulling.locks(group, copy.topic);
    return [...locks.values()].some(({ untilMs }) => untilMs > time.nowMs());
  }

  async #isRepeated(topic: string, message: StoredMessage, group: string): Promise<boolean> {
    const { log, state } = this.#context.replica;
    const places = state.findByKey(topic, messageIdOf(message) ?? '', SEND_BACK.comparedMax);
    for (const place of places) {
      const copy = await readMessageAt(log, place);
      if (copy === null || descentOf(copy)?.source !== message.physicalOffset) continue;
      const isOpen =
        topic === retryTopicOf(group)
          ? state.holds.nameOf(topic, place) !== null
          : await this.#isRecentLetter(copy, group);
      if (isOpen) return true;
    }
    return false;
  }

  async #isRecentLetter(letter: StoredMessage, group: string): Promise<boolean> {
    const { replica, time } = this.#context;
    const { log, state } = replica;
    const entry = await log.readEntryAt(letter.physicalOffset);
    const { topic, queueId, queueOffset } = letter;
    const place = { topicNumber: state.topicNumber(topic), queueId, queueOffset };
    return (
      parseDeath(letter.properties.get(MESSAGE_PROPERTY.death))?.group === group &&
      Math.abs(time.nowMs() - letter.storeTimestampMs) <= SEND_BACK.repeatMsMax &&
      (entry?.desc.index ?? 0) >= this.#runIndexOf(group) &&
      queueOffset >= state.queueRange(topic, queueId).min &&
      state.rows(replays).get(place) === null
    );
  }

  /** The first entry whose dead letters are newer than the group's last reset. */
  #runIndexOf(group: string): number {
    const { state } = this.#context;
    return state.rows(letterRuns).get({ group })?.firstIndex ?? Number.POSITIVE_INFINITY;
  }

  async #hold(
    topic: string,
    message: StoredMessage,
    request: SendBackRequest,
    delayMs: number,
  ): Promise<void> {
    const copy = copyOf(message, request);
    const { appender, proposer, storeHost, time } = this.#context;
    const nowMs = time.nowMs();
    const held = { ...copy, ...unqueuedAt(nowMs), topic, storeHost };
    // The hold goes through the appender: a hold that follows the deletion of its topic would stop every replica.
    await appender.append(topic, 0, {
      term: proposer.requireTerm(),
      messages: [],
      commands: [
        ...holdRecordsOf(held, HOLD_KIND.delivery, nowMs + delayMs),
        ...this.#noteOf(request.group, message, false),
      ],
      sizeBytes: copy.body.length,
    });
  }

  async #bury(topic: string, message: StoredMessage, request: SendBackRequest): Promise<void> {
    const { appender, counters, proposer, storeHost } = this.#context;
    const { group, isGivenUp } = request;
    const copy = { ...copyOf(message, request), topic: consumedTopicOf(group, message) };
    const { queueId, queueOffset } = message;
    const reason: DeathReason = isGivenUp ? 'givenUp' : 'failed';
    const death = {
      group,
      topic: message.topic,
      queueId,
      queueOffset,
      clientId: '',
      attempts: copy.reconsumeTimes,
      reason,
    };
    await appender.append(topic, 0, {
      term: proposer.requireTerm(),
      messages: [(place) => deadLetterOf(copy, death, topic, place, storeHost)],
      commands: this.#noteOf(group, message, true),
      sizeBytes: roughSizeOf(message),
    });
    counters.deadLettered++;
  }
}

/** The copy waits only for its delivery time. It has no message group any more, only the property. */
function copyOf(message: StoredMessage, { copy, group }: SendBackRequest): StoredMessage {
  const properties = new Map(message.properties);
  if (isOrderedType(properties.get(MESSAGE_PROPERTY.messageType))) {
    properties.delete(MESSAGE_PROPERTY.messageType);
  }
  properties.set(MESSAGE_PROPERTY.retryTopic, consumedTopicOf(group, message));
  if (copy === null) {
    const isRetry = message.topic === retryTopicOf(group);
    const original = isRetry ? (descentOf(message)?.original ?? null) : message;
    const descent = formatDescent({ source: message.physicalOffset, original });
    properties.set(MESSAGE_PROPERTY.descent, descent);
  }
  if (!properties.has(MESSAGE_PROPERTY.originMessageId)) {
    properties.set(MESSAGE_PROPERTY.originMessageId, messageIdOf(message) ?? '');
  }
  const { reconsumeTimes } = message;
  return {
    ...message,
    properties,
    physicalOffset: PhysicalOffset(0),
    reconsumeTimes: Math.min(reconsumeTimes, RECONSUME_TIMES_MAX) + 1,
  };
}
