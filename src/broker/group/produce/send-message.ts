/**
 * Send: store messages together or not at all, and each of them once, however often it is sent.
 *
 * Invariant: within the window, a message of one producer is stored once per topic, as long as that copy
 * is what its receipt promised (first-outcome.ts), and no message is dropped because another one has its id (message-identity.ts). Three places
 * can know a message: the log, this request, and requests that are being proposed; the check of all
 * three and the claim happen in one turn.
 */

import { assert } from '../../../base/assert.ts';
import { LruCache } from '../../../base/lru-cache.ts';
import type { PhysicalOffset, Term } from '../../../base/units.ts';
import { queueOfGroup } from '../../../protocol/message/message-group.ts';
import { MESSAGE_TYPES } from '../../../protocol/message/message-types.ts';
import type { Replica } from '../../../replica/replica.ts';
import type { DerivedState, TopicConfig } from '../../../store/state/derived-state.ts';
import type { Command } from '../../../store/state/features/commands.ts';
import { liteTopics } from '../../../store/state/tables/lite/lite-topics.ts';
import {
  BrokerError,
  type OutgoingMessage,
  type Send,
  type SendOutcome,
  type SendReceipt,
} from '../../common/broker-api.ts';
import type { BrokerCounters } from '../../common/counters.ts';
import { RECENT_SENDS } from '../../common/limits.ts';
import { storedMessageOf } from '../../common/message-contents.ts';
import { senderOf } from '../../common/message-identity.ts';
import type { LeaderTime } from '../leader/leader-time.ts';
import { commandRecord, type EncodedRecord, type Proposer } from '../leader/proposer.ts';
import type { QueueAppender } from '../leader/queue-appender.ts';
import { roughSizeOf } from '../leader/record-batch.ts';
import type { RoomGate } from '../leader/room-gate.ts';
import type { LiteTopics } from '../lite/lite-topics.ts';
import type { DelayLimits } from '../messages/delivery-time.ts';
import { chosenQueueOf, plainQueueOf, queueOfPriority } from '../messages/queue-choice.ts';
import type { TransactionSettings } from '../messages/transaction-limits.ts';
import { type Metadata, PERMISSION, topicNotFound } from '../metadata/metadata.ts';
import type { Claims } from './claims.ts';
import { delayedOf, placesOfDelayed } from './delayed-sends.ts';
import { type JointAppend, JointAppends } from './joint-appends.ts';
import { checkTypeOf, messageTypeOf } from './message-type.ts';
import { Attempt, type MessagePlace, RecentSends, worthLookingFor } from './recent-sends.ts';
import { checkBodySizes, checkSend } from './send-validation.ts';

export interface SendMessageOptions {
  readonly replica: Replica;
  readonly proposer: Proposer;
  readonly appender: QueueAppender;
  readonly metadata: Metadata;
  readonly gate: RoomGate;
  readonly counters: BrokerCounters;
  readonly storeHost: string;
  readonly time: LeaderTime;
  readonly bodySizeBytesMax: number;
  readonly delays: DelayLimits;
  readonly transactions: TransactionSettings;
  readonly lite: Pick<LiteTopics, 'send'>;
}

interface Look {
  readonly term: Term;
  readonly waits: readonly Promise<void>[];
}

export class SendMessage {
  readonly #options: SendMessageOptions;
  readonly #recent: RecentSends;
  readonly #senders = new LruCache<string, string>(RECENT_SENDS.sendersMax);
  readonly #claims: Claims;
  #nextQueue = 0;

  constructor(options: SendMessageOptions, claims: Claims) {
    this.#claims = claims;
    this.#options = options;
    this.#recent = new RecentSends(options);
  }

  send(request: Send): Promise<readonly SendReceipt[]> {
    const { bodySizeBytesMax, lite } = this.#options;
    // Drafts and joined sends are below the smallest value of the setting.
    checkBodySizes(request, bodySizeBytesMax);
    return lite.send(request, (placed) => this.#send(placed));
  }

  async #send(request: Send): Promise<readonly SendReceipt[]> {
    const { replica, metadata, gate, counters } = this.#options;
    const topic = checkSend(request);
    await metadata.topicForSend(topic);
    const sender = this.#senderOf(request);
    const taken = request.messages.length > 1 ? new Set<PhysicalOffset>() : null;
    const attempts = request.messages.map((message) => new Attempt(message, sender, taken));
    const sought = worthLookingFor(attempts);
    let look = this.#look(sought);
    while (look.waits.length > 0) {
      await Promise.all(look.waits);
      look = this.#look(sought);
    }
    // From the last look to our own claims nothing else runs: what was found stays true.
    const config = replica.state.topic(topic);
    if (config === null) throw topicNotFound(topic);
    checkWritable(config);
    for (const message of request.messages) checkTypeOf(replica.state, config, message);
    const fresh = attempts.filter((attempt) => attempt.first === null);
    const places = new Map<Attempt, MessagePlace>();
    if (fresh.length > 0) {
      // What was stored before is told also when there is no room for more.
      gate.requireRoom();
      const takenIdCount = this.#takenIdCount(fresh);
      const stored = await this.#store(look.term, config, fresh, request.queueId);
      for (const [at, attempt] of fresh.entries()) places.set(attempt, stored[at]!); // one for each
      counters.sentWithTakenId += takenIdCount;
    }
    counters.sent += fresh.length;
    counters.sentDuplicates += attempts.length - fresh.length;
    return attempts.map((attempt) => {
      const own = places.get(attempt);
      const place = own ?? attempt.first;
      assert(place !== null, 'each message of a send has a place');
      return receiptOf(attempt.message.messageId, place, own === undefined);
    });
  }

  /** Each as if it came alone: what has nothing to wait for shares the work of those for the same queue. */
  async sendEach(requests: readonly Send[]): Promise<readonly SendOutcome[]> {
    const outcomes = new Array<SendOutcome>(requests.length);
    const joint = new JointAppends();
    const alone: Promise<void>[] = [];
    for (let at = 0; at < requests.length; at++) {
      const request = requests[at]!; // below the length
      try {
        if (!this.#join(joint, at, request)) {
          const sending = this.send(request).then((receipts) => {
            outcomes[at] = { receipts, message: '' };
          });
          alone.push(
            sending.catch((error: unknown) => {
              outcomes[at] = failureOf(error);
            }),
          );
        }
      } catch (error) {
        outcomes[at] = failureOf(error);
      }
    }
    const settling = joint.appends.map(async (append) => {
      try {
        await this.#appendJoint(append, outcomes);
      } catch (error) {
        const outcome = failureOf(error);
        for (const { at } of append.sends) outcomes[at] = outcome;
      }
    });
    // All are settled before the caller hears of a lost leadership, and asks again.
    const settled = await Promise.allSettled([...alone, ...settling]);
    const lost = settled.find((each) => each.status === 'rejected');
    if (lost !== undefined) throw lost.reason;
    return outcomes;
  }

  /** @returns false: it has to wait for something, or is not only for a queue */
  #join(joint: JointAppends, at: number, request: Send): boolean {
    const { counters, gate, proposer, replica } = this.#options;
    const topic = checkSend(request);
    const message = request.messages[0];
    const config = replica.state.topic(topic);
    if (message === undefined || request.messages.length > 1 || config === null) return false;
    const type = messageTypeOf(message);
    if (type !== MESSAGE_TYPES.normal) return false;
    const term = proposer.requireTerm();
    const attempt = new Attempt(message, this.#senderOf(request));
    const claim = this.#claims.get(attempt);
    if (claim !== undefined || this.#recent.find(attempt) !== null) return false;
    checkWritable(config);
    checkTypeOf(replica.state, config, message);
    gate.requireRoom();
    if (attempt.isIdKnown || this.#claims.hasId(attempt)) counters.sentWithTakenId++;
    this.#claims.add(attempt, joint.settled);
    joint.add(term, topic, this.#queueFor(config, message, request.queueId), { at, attempt });
    return true;
  }

  async #appendJoint(append: JointAppend, outcomes: SendOutcome[]): Promise<void> {
    const { appender, counters, storeHost } = this.#options;
    const { term, topic, queueId, sends, sizeBytes } = append;
    try {
      const { stored } = await appender.append(topic, queueId, {
        term,
        messages: sends.map(
          ({ attempt: { message, sender } }) =>
            (place) =>
              storedMessageOf(message, sender, place, storeHost),
        ),
        commands: [],
        sizeBytes,
      });
      let next = 0;
      for (const { at, attempt } of sends) {
        const place = stored[next++]!; // one for each
        this.#recent.add(attempt, place);
        const receipts = [receiptOf(attempt.message.messageId, place, false)];
        outcomes[at] = { receipts, message: '' };
      }
      counters.sent += sends.length;
    } finally {
      for (const { attempt } of sends) this.#claims.release(attempt);
      append.onSettled();
    }
  }

  /**
   * Stores a copy of an existing message. De-duplication does not apply to it.
   *
   * @param note a command in the same entry, which records that the copy exists
   */
  async copy(term: Term, message: OutgoingMessage, note: Command): Promise<void> {
    const { replica, metadata, gate, counters } = this.#options;
    await metadata.topicForSend(checkSend({ messages: [message] }));
    await Promise.all(this.#beginningsOf(message));
    const config = replica.state.topic(message.topic);
    if (config === null) throw topicNotFound(message.topic);
    checkWritable(config);
    checkTypeOf(replica.state, config, message);
    gate.requireRoom();
    const attempts = [new Attempt(message, null)];
    await this.#store(term, config, attempts, undefined, [commandRecord(note)]);
    counters.sent++;
  }

  /** Whether each message was stored before; with nothing to wait for, it is known in this turn. */
  #look(attempts: readonly Attempt[]): Look {
    const term = this.#options.proposer.requireTerm();
    const waits: Promise<void>[] = [];
    const [first] = attempts;
    if (first !== undefined) waits.push(...this.#beginningsOf(first.message));
    for (const attempt of attempts) {
      const claim = this.#claims.get(attempt);
      const wait = claim ?? this.#recent.find(attempt);
      if (wait !== null) waits.push(wait);
    }
    return { term, waits };
  }

  /** What has to be in the log before the first message of a topic that has a message group, or this priority. */
  #beginningsOf({ topic, messageGroup, priority = 0 }: OutgoingMessage): readonly Promise<void>[] {
    const { metadata, replica } = this.#options;
    if (messageGroup !== undefined) {
      return replica.state.orderedQueueCount(topic) === null ? [metadata.beginOrder(topic)] : [];
    }
    if (priority === 0) return [];
    const config = replica.state.topic(topic);
    const isKnown = config === null || queueOfPriority(config, priority) !== null;
    return isKnown ? [] : [metadata.beginPriority(topic, priority)];
  }

  /** How many have the id of another message, which is here, on its way, or in the same send. */
  #takenIdCount(fresh: readonly Attempt[]): number {
    const ids = new Set<string>();
    let count = 0;
    for (const attempt of fresh) {
      const { idKey, isIdKnown } = attempt;
      if (isIdKnown || ids.has(idKey) || this.#claims.hasId(attempt)) count++;
      ids.add(idKey);
    }
    return count;
  }

  async #store(
    term: Term,
    config: TopicConfig,
    attempts: readonly Attempt[],
    chosenQueue: number | undefined,
    note: readonly EncodedRecord[] = [],
  ): Promise<readonly MessagePlace[]> {
    const { appender, delays: limits, replica, storeHost, time, transactions } = this.#options;
    const { state } = replica;
    const queueId = this.#queueFor(config, attempts[0]?.message, chosenQueue);
    const chosenQueueId = chosenQueue === undefined ? null : queueId;
    const waiting = { nowMs: time.nowMs(), limits, transactions, storeHost, chosenQueueId };
    const delayed = delayedOf(attempts, { state, ...waiting });
    const queued = delayed.size === 0 ? attempts : attempts.filter((each) => !delayed.has(each));
    const appending = appender.append(config.topic, queueId, {
      term,
      messages: queued.map(
        ({ message, sender }) =>
          (place) =>
            storedMessageOf(message, sender, place, storeHost, liteOrderKeyOf(state, message)),
      ),
      commands: [...[...delayed.values()].flat(), ...note],
      sizeBytes: attempts.reduce((sum, { message }) => sum + roughSizeOf(message), 0),
    });
    const settled = appending.then(
      () => {},
      // The failure belongs to the request that claimed; the others look again.
      () => {},
    );
    for (const attempt of attempts) this.#claims.add(attempt, settled);
    try {
      const { stored, others } = await appending;
      const places =
        delayed.size === 0
          ? stored
          : placesOf(attempts, stored, placesOfDelayed(delayed, others, chosenQueueId));
      for (const [at, attempt] of attempts.entries()) this.#recent.add(attempt, places[at]!); // one for each
      return places;
    } finally {
      for (const attempt of attempts) this.#claims.release(attempt);
    }
  }

  /** The messages of one send have one message group, or none, and one priority. */
  #queueFor(
    config: TopicConfig,
    { messageGroup, priority = 0 }: Partial<OutgoingMessage> = {},
    chosen: number | undefined,
  ): number {
    if (priority > 0) {
      const queueId = queueOfPriority(config, priority);
      assert(queueId !== null, 'a priority has its queue before its first message');
      return queueId;
    }
    if (chosen !== undefined) return chosenQueueOf(config, chosen);
    if (messageGroup === undefined) return plainQueueOf(config, this.#nextQueue++);
    const orderedCount = this.#options.replica.state.orderedQueueCount(config.topic);
    assert(orderedCount !== null, 'the topic has an order before the first message of a group');
    return queueOfGroup(messageGroup, orderedCount);
  }

  #senderOf({ clientId }: Send): string | null {
    if (clientId === undefined) return null;
    const known = this.#senders.get(clientId);
    if (known !== undefined) return known;
    const sender = senderOf(clientId);
    this.#senders.set(clientId, sender);
    return sender;
  }
}

/** @throws what is no outcome of a send: a lost leadership, or a bug */
function failureOf(error: unknown): SendOutcome {
  if (!(error instanceof BrokerError)) throw error;
  return { receipts: [], failure: error.code, message: error.message };
}

/** null: it has no lite topic. */
function liteOrderKeyOf(state: DerivedState, { topic, liteTopic }: OutgoingMessage): number | null {
  if (liteTopic === undefined) return null;
  const row = state.rows(liteTopics).get({ topicNumber: state.topicNumber(topic), liteTopic });
  // It had its number a moment ago.
  if (row === null) throw topicNotFound(topic);
  return row.orderKey;
}

function receiptOf(messageId: string, place: MessagePlace, duplicate: boolean): SendReceipt {
  const { queueId, queueOffset, physicalOffset, recallHandle, firstBornTimestampMs } = place;
  const receipt = { messageId, queueId, queueOffset, physicalOffset, duplicate };
  const named = recallHandle === undefined ? receipt : { ...receipt, recallHandle };
  return firstBornTimestampMs === undefined ? named : { ...named, firstBornTimestampMs };
}

/** In the order of the attempts: some wait for their time, the others are in their queue. */
function placesOf(
  attempts: readonly Attempt[],
  queued: readonly MessagePlace[],
  delayed: ReadonlyMap<Attempt, MessagePlace>,
): readonly MessagePlace[] {
  let next = 0;
  return attempts.map((attempt) => delayed.get(attempt) ?? queued[next++]!); // one for each
}

export function checkWritable(config: TopicConfig): void {
  if ((config.permission & PERMISSION.write) === 0) {
    throw new BrokerError('forbidden', `Topic "${config.topic}" does not accept messages.`);
  }
}
