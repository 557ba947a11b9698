/**
 * The one path on which the leader admits messages (ADR-15): quotas, validation, de-duplication, the checks of the topic,
 * the choice of a queue. Each send ends with a place for every message, or with a refusal.
 *
 * Invariant: within the window, a message of one producer is stored once per topic, as long as that copy is what its
 * receipt promised (first-outcome.ts), and no message is dropped because another one has its id (message-identity.ts).
 * A message can be in the log, in this request, or in a request that is being proposed. All three are checked, and the
 * message is claimed, in one turn.
 */
import { assert } from '../../../base/assert.ts';
import type { Term } from '../../../base/units.ts';
import { queueOfGroup } from '../../../protocol/message/message-group.ts';
import { hostOf } from '../../../protocol/message/message-record.ts';
import { MESSAGE_TYPES } from '../../../protocol/message/message-types.ts';
import type { Replica } from '../../../replica/replica.ts';
import type { TopicConfig } from '../../../store/state/derived-state.ts';
import type { Command } from '../../../store/state/features/commands.ts';
import { BrokerError, type OutgoingMessage, type Send } from '../../common/broker-api.ts';
import type { BrokerCounters } from '../../common/counters.ts';
import { checkBodySizes, checkSend } from '../../common/send-validation.ts';
import type { LeaderTime } from '../leader/leader-time.ts';
import { commandRecord, type Proposer } from '../leader/proposer.ts';
import type { QueueAppender } from '../leader/queue-appender.ts';
import type { RoomGate } from '../leader/room-gate.ts';
import type { DelayLimits } from '../messages/delivery-time.ts';
import { chosenQueueOf, plainQueueOf, queueOfPriority } from '../messages/queue-choice.ts';
import type { TransactionSettings } from '../messages/transaction-limits.ts';
import { type Metadata, PERMISSION, topicNotFound } from '../metadata/metadata.ts';
import { chargeSends, type RateLimiterOptions } from '../quotas/rate-limiter.ts';
import { Claims } from './claims.ts';
import { type DelayedSends, delayedOf } from './delayed-sends.ts';
import { checkClassicType, checkType } from './message-type.ts';
import { type Attempt, type PendingSend, pendingSendOf } from './pending-send.ts';
import { allEnded, ProposedSends, type ProposedSendsOptions, refuse } from './proposed-sends.ts';
import { RecentSends, worthLookingFor } from './recent-sends.ts';

export interface SendMessageOptions extends RateLimiterOptions {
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
  /** Redirects a send for a lite topic to its home, and passes that to `store`. */
  readonly lite: { send(request: Send, store: (request: Send) => Promise<void>): Promise<void> };
}

export class SendMessage {
  readonly #options: SendMessageOptions;
  readonly #parts: ProposedSendsOptions;
  #nextQueue = 0;

  constructor(options: SendMessageOptions) {
    const { state, appender, counters, storeHost } = options;
    const [claims, recent] = [new Claims(), new RecentSends(options)];
    const storeAddress = hostOf(storeHost);
    this.#options = options;
    this.#parts = { state, appender, counters, claims, recent, storeHost, storeAddress };
  }

  /** Decides about each send as if it came alone. @throws LeadershipLost */
  async decide(sends: readonly PendingSend[]): Promise<void> {
    const refundUnstored = chargeSends(this.#options, sends);
    const work: Promise<void>[] = [];
    try {
      const valid = sends.filter((send) => send.refusal === null && this.#validate(send, work));
      work.push(this.#admit(valid));
      await allEnded(work);
    } finally {
      refundUnstored();
    }
  }

  /**
   * Stores a copy of an existing message. Quotas and de-duplication do not apply to it.
   *
   * @param note a command in the same entry, which records that the copy exists
   */
  async copy(term: Term, message: OutgoingMessage, note: Command): Promise<void> {
    const request = { messages: [message] };
    checkSend(request);
    const send = pendingSendOf(request, commandRecord(note));
    await this.#admit([send], term);
    if (send.refusal !== null) throw send.refusal;
  }

  /** @returns whether the send can be admitted in this turn; if not, it is refused or added to `work` */
  #validate(send: PendingSend, work: Promise<void>[]): boolean {
    const { request } = send;
    // A plain draft was validated when it was read, and is smaller than any setting of the body size.
    if (request === null) return true;
    try {
      checkBodySizes(request, this.#options.bodySizeBytesMax);
      if (request.messages[0]?.liteTopic === undefined) {
        checkSend(request);
        return true;
      }
      work.push(this.#admitLite(send, request).catch((error: unknown) => refuse(send, error)));
    } catch (error) {
      refuse(send, error);
    }
    return false;
  }

  /** Messages of lite topics are stored in the home of their topic. */
  #admitLite(send: PendingSend, request: Send): Promise<void> {
    return this.#options.lite.send(request, async (placed) => {
      checkSend(placed);
      const atHome = pendingSendOf(placed);
      send.attempts = atHome.attempts;
      await this.#admit([atHome]);
      if (atHome.refusal !== null) throw atHome.refusal;
    });
  }

  /** From the search for earlier copies to the claims nothing else runs. A send that has to wait comes here again. */
  async #admit(sends: readonly PendingSend[], term?: Term): Promise<void> {
    const proposed = new ProposedSends(this.#parts, term ?? this.#options.proposer.requireTerm());
    const work: Promise<void>[] = [];
    this.#parts.recent.markKnownIds(sends);
    for (const send of sends) {
      try {
        const waits = this.#waitsOf(send);
        if (waits.length === 0) this.#accept(send, proposed);
        else work.push(this.#admitAfter(waits, send, term));
      } catch (error) {
        // Not thrown here: the claims of earlier sends must still be proposed and released.
        if (error instanceof BrokerError) send.refusal = error;
        else work.push(Promise.reject(error));
      }
    }
    work.push(proposed.propose());
    await allEnded(work);
  }

  #admitAfter(waits: readonly Promise<unknown>[], send: PendingSend, term?: Term): Promise<void> {
    return Promise.all(waits).then(
      () => this.#admit([send], term),
      (error: unknown) => refuse(send, error),
    );
  }

  /** If there is nothing to wait for, each attempt knows whether it was stored before. */
  #waitsOf(send: PendingSend): readonly Promise<unknown>[] {
    const { metadata, state } = this.#options;
    const { claims, recent } = this.#parts;
    const { topic } = send;
    const config = state.topic(topic);
    if (config === null) {
      if (!send.mayCreateTopic) throw topicNotFound(topic);
      send.mayCreateTopic = false;
      return [metadata.topicForSend(topic)];
    }
    const waits: Promise<void>[] = [];
    const first = send.request?.messages[0];
    const priority = first?.priority ?? 0;
    // The first message with a message group, or with this priority, needs a command before it.
    if (first?.messageGroup !== undefined) {
      if (state.orderedQueueCount(topic) === null) waits.push(metadata.beginOrder(topic));
    } else if (priority > 0 && queueOfPriority(config, priority) === null) {
      waits.push(metadata.beginPriority(topic, priority));
    }
    if (send.note !== null) return waits;
    for (const attempt of worthLookingFor(send.attempts)) {
      const wait = claims.get(attempt) ?? recent.find(attempt);
      if (wait !== null) waits.push(wait);
    }
    return waits;
  }

  /** @throws BrokerError */
  #accept(send: PendingSend, proposed: ProposedSends): void {
    const { counters, gate, state } = this.#options;
    const { attempts } = send;
    const config = state.topic(send.topic);
    assert(config !== null, 'the topic was found in this turn');
    checkWritable(config);
    for (const { isClassic, type } of attempts) {
      if (isClassic) checkClassicType(state, config, type);
      else checkType(config, type);
    }
    const fresh = attempts.every(isFresh) ? attempts : attempts.filter(isFresh);
    if (fresh.length === 0) {
      // Duplicates get their receipts even when the disk is full.
      counters.sentDuplicates += attempts.length;
      return;
    }
    gate.requireRoom();
    const queueId = this.#queueFor(config, send);
    const delayed = fresh.some(mayBeHeld) ? this.#delayedOf(send, fresh, queueId) : null;
    proposed.add(send, fresh, queueId, delayed);
  }

  #delayedOf(send: PendingSend, fresh: readonly Attempt[], queueId: number): DelayedSends {
    const { delays: limits, state, storeHost, time, transactions } = this.#options;
    const chosenQueueId = send.queueId === undefined ? null : queueId;
    const nowMs = time.nowMs();
    return delayedOf(fresh, { state, nowMs, limits, transactions, storeHost, chosenQueueId });
  }

  /** The messages of one send have the same message group and priority. */
  #queueFor(config: TopicConfig, { request, queueId: chosen }: PendingSend): number {
    const first = request?.messages[0];
    const priority = first?.priority ?? 0;
    if (priority > 0) {
      const queueId = queueOfPriority(config, priority);
      assert(queueId !== null, 'a priority has its queue before its first message');
      return queueId;
    }
    if (chosen !== undefined) return chosenQueueOf(config, chosen);
    if (first?.messageGroup === undefined) return plainQueueOf(config, this.#nextQueue++);
    const orderedCount = this.#options.state.orderedQueueCount(config.topic);
    assert(orderedCount !== null, 'the topic has an order before the first message of a group');
    return queueOfGroup(first.messageGroup, orderedCount);
  }
}

function isFresh({ first }: Attempt): boolean {
  return first === null;
}

function mayBeHeld({ type }: Attempt): boolean {
  return type === MESSAGE_TYPES.delay || type === MESSAGE_TYPES.transaction;
}

export function checkWritable(config: TopicConfig): void {
  if ((config.permission & PERMISSION.write) === 0) {
    throw new BrokerError('forbidden', `Topic "${config.topic}" does not accept messages.`);
  }
}
