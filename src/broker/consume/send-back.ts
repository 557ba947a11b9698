/**
 * A member that pulls could not consume a message. As in RocketMQ, the group gets a copy later, in a topic of its own that
 * all its members read, and the member goes on behind the message; after the last attempt the copy is a dead letter.
 */

import { PhysicalOffset } from '../../base/units.ts';
import { MESSAGE_PROPERTY } from '../../protocol/message-properties.ts';
import { messageIdOf, type StoredMessage } from '../../protocol/message-record.ts';
import type { Replica } from '../../replica/replica.ts';
import type { GroupConfig } from '../../store/derived/derived-state.ts';
import { HOLD_KIND } from '../../store/tables/holds/hold-table.ts';
import { BrokerError, type DeathReason, type SendBackRequest } from '../broker-api.ts';
import type { BrokerCounters } from '../counters.ts';
import { DELAY_LEVELS_MS } from '../holds/delivery-time.ts';
import { holdRecordsOf, unqueuedAt } from '../holds/hold-records.ts';
import type { LeaderTime } from '../leader-time.ts';
import { SEND_BACK } from '../limits.ts';
import { deadLetterOf, isOrderedType, storedMessageOf } from '../message-contents.ts';
import type { Metadata } from '../metadata/metadata.ts';
import { checkGroupName, checkTopicName, deadLetterTopicOf } from '../metadata/names.ts';
import type { QueueAppender } from '../produce/queue-appender.ts';
import { checkMessage } from '../produce/send-validation.ts';
import type { Proposer } from '../proposer.ts';
import type { RoomGate } from '../room-gate.ts';
import type { MessageLocks } from './message-locks.ts';
import { findMessageAt, readMessageAt } from './message-reader.ts';

/** A record keeps the count as a signed 32-bit number. */
const RECONSUME_TIMES_MAX = 2 ** 30;

export interface SendBackOptions {
  readonly replica: Replica;
  readonly time: LeaderTime;
  readonly proposer: Proposer;
  readonly appender: QueueAppender;
  readonly metadata: Metadata;
  readonly gate: RoomGate;
  readonly locks: MessageLocks;
  readonly counters: BrokerCounters;
  readonly storeHost: string;
}

export class SendBack {
  readonly #options: SendBackOptions;

  constructor(options: SendBackOptions) {
    this.#options = options;
  }

  /** @returns whether it is a dead letter now */
  async sendBack(request: SendBackRequest): Promise<boolean> {
    const { gate, locks, metadata } = this.#options;
    checkGroupName(request.group);
    if (request.copy !== null) {
      checkTopicName(request.copy.topic);
      checkMessage(request.copy);
    }
    gate.requireRoom();
    const group = await metadata.groupForReceive(request.group);
    const message = await this.#messageOf(request);
    const isDead = request.isGivenUp || message.reconsumeTimes >= retriesMaxOf(group, request);
    const { topic } = isDead
      ? await metadata.deadLetterTopic(deadLetterTopicOf(group))
      : await metadata.retryTopic(group.group);
    await locks.withLock(`${topic} ${messageIdOf(message)}`, async () => {
      // A copy made by the member has no id to detect a repeated request by: it may be stored twice, but is never lost.
      if (request.copy === null && (await this.#isThere(topic, message))) return;
      if (isDead) await this.#bury(topic, message, request);
      else await this.#hold(topic, message, delayMsOf(group, message, request));
    });
    return isDead;
  }

  async #messageOf({ copy, group, physicalOffset, reconsumeTimes }: SendBackRequest) {
    const { replica, storeHost, time } = this.#options;
    if (copy !== null) {
      const place = unqueuedAt(time.nowMs());
      return { ...storedMessageOf(copy, null, place, storeHost), reconsumeTimes };
    }
    const message = await findMessageAt(replica, physicalOffset);
    if (message !== null) {
      const { queueId, queueOffset, topic } = message;
      const { deliveries } = replica.state.heldOf(group, topic, queueId);
      // Members that receive have had it before.
      const attempts = deliveries.at(queueOffset)?.attempt ?? 0;
      return { ...message, reconsumeTimes: message.reconsumeTimes + attempts };
    }
    throw new BrokerError(
      'badRequest',
      `No message is at ${physicalOffset} in the log. It was removed, or the offset is from another group of brokers.`,
    );
  }

  /** The copy of this attempt, from a request whose answer was lost. */
  async #isThere(topic: string, message: StoredMessage): Promise<boolean> {
    const { log, state } = this.#options.replica;
    const places = state.findByKey(topic, messageIdOf(message) ?? '', SEND_BACK.comparedMax);
    for (const place of places) {
      const copy = await readMessageAt(log, place);
      if (copy !== null && isCopyOf(copy, message)) return true;
    }
    return false;
  }

  async #hold(topic: string, message: StoredMessage, delayMs: number): Promise<void> {
    const { proposer, storeHost, time } = this.#options;
    const term = proposer.requireTerm();
    const nowMs = time.nowMs();
    const copy = { ...copyOf(message), ...unqueuedAt(nowMs), topic, storeHost };
    await proposer.propose(term, holdRecordsOf(copy, HOLD_KIND.delivery, nowMs + delayMs));
  }

  async #bury(
    topic: string,
    message: StoredMessage,
    { group, isGivenUp }: SendBackRequest,
  ): Promise<void> {
    const { appender, counters, proposer, storeHost } = this.#options;
    const copy = { ...copyOf(message), topic: originOf(message) };
    const { queueId, queueOffset } = message;
    const reason: DeathReason = isGivenUp ? 'givenUp' : 'failed';
    const death = {
      ...{ group, topic: message.topic, queueId, queueOffset, clientId: '' },
      ...{ attempts: copy.reconsumeTimes, reason },
    };
    await appender.append(topic, 0, {
      term: proposer.requireTerm(),
      messages: [(place) => deadLetterOf(copy, death, topic, place, storeHost)],
      commands: [],
      sizeBytes: message.body.length,
    });
    counters.deadLettered++;
  }
}

/** Clients send their default number of retries if none was configured. It does not override the policy of the group. */
function retriesMaxOf({ maxAttempts }: GroupConfig, { retriesMax }: SendBackRequest): number {
  const isAsked = retriesMax !== undefined && retriesMax !== SEND_BACK.retriesMaxOfClients;
  return isAsked ? retriesMax : maxAttempts - 1;
}

/** The delay level of the request, else the policy of the group, else RocketMQ's delays. */
function delayMsOf(
  { retry }: GroupConfig,
  { reconsumeTimes }: StoredMessage,
  { delayLevel }: SendBackRequest,
): number {
  if (delayLevel === 0 && retry !== null) {
    return Math.min(retry.firstMs * 2 ** reconsumeTimes, retry.lastMs);
  }
  const level = delayLevel > 0 ? delayLevel : SEND_BACK.firstDelayLevel + reconsumeTimes;
  return DELAY_LEVELS_MS[Math.min(level, DELAY_LEVELS_MS.length) - 1] ?? 0;
}

/** The topic that the producer chose, also of a copy. */
function originOf({ properties, topic }: StoredMessage): string {
  return properties.get(MESSAGE_PROPERTY.retryTopic) ?? topic;
}

/** The copy waits only for its delivery time. It has no message group any more, only the property. */
function copyOf(message: StoredMessage): StoredMessage {
  const properties = new Map(message.properties);
  if (isOrderedType(properties.get(MESSAGE_PROPERTY.messageType))) {
    properties.delete(MESSAGE_PROPERTY.messageType);
  }
  properties.set(MESSAGE_PROPERTY.retryTopic, originOf(message));
  if (!properties.has(MESSAGE_PROPERTY.originMessageId)) {
    properties.set(MESSAGE_PROPERTY.originMessageId, messageIdOf(message) ?? '');
  }
  const { reconsumeTimes } = message;
  return {
    ...{ ...message, properties, physicalOffset: PhysicalOffset(0) },
    reconsumeTimes: Math.min(reconsumeTimes, RECONSUME_TIMES_MAX) + 1,
  };
}

function isCopyOf(copy: StoredMessage, message: StoredMessage): boolean {
  return (
    copy.reconsumeTimes === message.reconsumeTimes + 1 &&
    copy.bornHost === message.bornHost &&
    copy.bornTimestampMs === message.bornTimestampMs &&
    Buffer.compare(copy.body, message.body) === 0
  );
}
