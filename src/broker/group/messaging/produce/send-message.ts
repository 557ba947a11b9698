/**
 * The one path on which the leader admits messages (ADR-15): quotas, validation, de-duplication, the checks of the topic,
 * the choice of a queue. Each send ends with a place for every message, or with a refusal.
 *
 * Invariant: within the window, a message of one producer is stored once per topic, as long as that copy is what its
 * receipt promised (first-outcome.ts), and no message is dropped because another one has its id (message-identity.ts).
 * A message can be in the log, in this request, or in a request that is being proposed. All three are checked, and the
 * message is claimed, in one turn.
 */

import { assert } from '../../../../base/assert.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { queueOfGroup } from '../../../../protocol/message/message-group.ts';
import { hostOf } from '../../../../protocol/message/message-record.ts';
import { MESSAGE_TYPES } from '../../../../protocol/message/message-types.ts';
import { isFixed, type TopicLayout } from '../../../../protocol/topic-layout.ts';
import type { Replica } from '../../../../replica/replica.ts';
import type { TopicConfig } from '../../../../store/state/derived-state.ts';
import { BrokerError, type Send } from '../../../common/broker-api.ts';
import type { BrokerCounters } from '../../../common/counters.ts';
import { JOINT_CALLS } from '../../../common/limits/produce.ts';
import { isBundleTopic } from '../../../common/names.ts';
import { checkBodySize, checkSend } from '../../../common/send-validation.ts';
import type { DiskSpaceGate } from '../../core/leader/disk-space-gate.ts';
import type { ServeContext } from '../../core/leader/handlers.ts';
import type { LeaderTime } from '../../core/leader/leader-time.ts';
import type { Proposer } from '../../core/leader/proposer.ts';
import type { QueueAppender } from '../../core/leader/queue-appender.ts';
import type { QueueFence } from '../../core/leader/queue-fence.ts';
import type { DelayLimits } from '../../core/messages/delivery-time.ts';
import { chosenQueueOf, plainQueueOf, queueOfPriority } from '../../core/messages/queue-choice.ts';
import type { TransactionSettings } from '../../core/messages/transaction-limits.ts';
import { type Metadata, PERMISSION, topicNotFound } from '../../core/metadata/metadata.ts';
import type { StandbyLag } from '../../core/standby/standby-lag.ts';
import { periodMsOf } from '../once/period.ts';
import { chargeSends, type RateLimiterOptions } from '../quotas/rate-limiter.ts';
import { BlockedSends } from './blocked-sends.ts';
import type { Claims } from './claims.ts';
import { type DelayedSends, delayedOf } from './delayed-sends.ts';
import { EarlierStores } from './earlier-stores.ts';
import { KeyedAttempts } from './keyed-attempt.ts';
import { KeyedSends, type KeyedSendsOptions } from './keyed-sends.ts';
import { checkType } from './message-type.ts';
import { type Attempt, messageGroupOf, type PendingSend, pendingSendOf } from './pending-send.ts';
import { allEnded, ProposedSends, type ProposedSendsOptions, refuse } from './proposed-sends.ts';
import { RecentSends, worthLookingFor } from './recent-sends.ts';
import { RepeatCheck, type RepeatCheckOptions } from './repeat-check.ts';
import { fixedQueueOfSend, SendRights, type SendRightsOptions } from './send-rights.ts';

export interface SendMessageOptions
  extends RateLimiterOptions,
    RepeatCheckOptions,
    KeyedSendsOptions {
  readonly replica: Replica;
  readonly proposer: Proposer;
  readonly appender: QueueAppender;
  readonly fence: QueueFence;
  readonly metadata: Metadata;
  readonly gate: DiskSpaceGate;
  readonly standbys: StandbyLag;
  readonly counters: BrokerCounters;
  readonly storeHost: string;
  readonly time: LeaderTime;
  readonly claims: Claims;
  readonly delays: DelayLimits;
  readonly transactions: TransactionSettings;
  /** Redirects a send for a lite topic to its home, and passes that to `store`. */
  readonly lite: { send(request: Send, store: (request: Send) => Promise<void>): Promise<void> };
}

interface Rights {
  readonly layout: TopicLayout | null;
  /** Why new messages of the send cannot be stored in this broker group. */
  readonly refusal: BrokerError | null;
  /** Set if the topic has an idempotency window. */
  readonly keyed: KeyedSends | null;
}

export class SendMessage {
  readonly #options: SendMessageOptions;
  readonly #parts: ProposedSendsOptions;
  readonly #ownGroup: SendRightsOptions;
  readonly #earlier: EarlierStores;
  readonly #repeats: RepeatCheck;
  readonly #lines = new BlockedSends();
  readonly #keyedAttempts = new KeyedAttempts();
  #nextQueue = 0;

  constructor(options: SendMessageOptions) {
    const { state, appender, claims, counters, standbys, storeHost } = options;
    const recent = new RecentSends(options);
    const storeAddress = hostOf(storeHost);
    const ownGroup = { ...options, groupId: options.replica.status().groupId };
    this.#options = options;
    this.#ownGroup = ownGroup;
    this.#earlier = new EarlierStores(ownGroup);
    this.#repeats = new RepeatCheck(options);
    this.#parts = { state, appender, counters, standbys, claims, recent, storeAddress };
  }

  /** Decides about each send as if it came alone. @throws LeadershipLost */
  async decide(sends: readonly PendingSend[], call: ServeContext): Promise<void> {
    const refundUnstored = chargeSends(this.#options, sends);
    const work: Promise<void>[] = [];
    try {
      const valid = sends.filter(
        (send) => send.refusal === null && this.#validate(send, work, call),
      );
      work.push(this.#admit(valid, call));
      await allEnded(work);
    } finally {
      refundUnstored();
    }
  }

  /**
   * Applies the rules of `decide` to a send of one message, and changes nothing. Rates and the lag of standbys only
   * delay a send.
   * @returns on a topic with an idempotency window, a digest of the contents that count
   * @throws BrokerError; with `elsewhere` if another broker group has the topic's keys
   */
  async rehearse(request: Send): Promise<string | undefined> {
    const { gate, metadata, state } = this.#options;
    const send = pendingSendOf(request);
    this.#checkBodySizes(send);
    const topic = checkSend(request);
    const refusal = new SendRights(this.#ownGroup).refusalOf(send, state.layout(topic));
    const keyed = this.#keyedOf(topic, new Map(), refusal);
    if (refusal !== null && refusal.elsewhere === undefined) throw refusal;
    const config = state.topic(topic);
    if (config !== null) this.#checkTopic(config, send.attempts);
    else if (!metadata.createsOnSend(topic)) throw topicNotFound(topic);
    const digest = await keyed?.rehearse(send);
    const fresh = send.attempts.filter(isFresh);
    if (fresh.length > 0 && refusal === null) gate.requireRoom();
    this.#delayedOf(send, fresh, 0);
    return digest;
  }

  /** Finds the earlier copies of the messages, and stores nothing. */
  async lookUp(topic: string, attempts: readonly Attempt[]): Promise<void> {
    // The loop ends, because each round compares places that the previous round did not.
    for (;;) {
      this.#parts.recent.markKnownIds([{ topic, attempts }]);
      const waits = this.#searchesOf(attempts);
      if (waits.length === 0) return;
      await Promise.all(waits);
    }
  }

  /** @returns whether the send can be admitted in this turn; if not, it is refused or added to `work` */
  #validate(send: PendingSend, work: Promise<void>[], call: ServeContext): boolean {
    const { request } = send;
    try {
      this.#checkBodySizes(send);
      if (send.bundle === undefined && isBundleTopic(send.topic)) throw brokerError('bundleForm');
      // Drafts were validated when they were read.
      if (request === null) return true;
      if (request.messages[0]?.liteTopic === undefined) {
        checkSend(request);
        return true;
      }
      const layout = this.#options.state.layout(send.topic);
      const refusal = new SendRights(this.#ownGroup).refusalOf(send, layout);
      if (refusal !== null) throw refusal;
      work.push(
        this.#admitLite(send, request, call).catch((error: unknown) => refuse(send, error)),
      );
    } catch (error) {
      refuse(send, error);
    }
    return false;
  }

  /** @throws BrokerError */
  #checkBodySizes({ attempts }: PendingSend): void {
    for (const { bodySizeBytes } of attempts) {
      // The setting is never below this size.
      if (bodySizeBytes > JOINT_CALLS.sendSizeBytesMax)
        checkBodySize(bodySizeBytes, this.#options.settings.get('body-size-bytes-max'));
    }
  }

  /** Messages of lite topics are stored in the home of their topic. */
  #admitLite(send: PendingSend, request: Send, call: ServeContext): Promise<void> {
    return this.#options.lite.send(request, async (placed) => {
      checkSend(placed);
      const atHome = pendingSendOf(placed);
      send.attempts = atHome.attempts;
      await this.#admit([atHome], call);
      if (atHome.refusal !== null) throw atHome.refusal;
    });
  }

  /** Nothing else runs between the search for earlier copies and the claims. A send that has to wait comes here again. */
  async #admit(sends: readonly PendingSend[], call: ServeContext): Promise<void> {
    const proposed = new ProposedSends(this.#parts, this.#options.proposer.requireTerm());
    const work: Promise<void>[] = [];
    this.#parts.recent.markKnownIds(sends);
    const rights = new SendRights(this.#ownGroup);
    const asking = new Map<Promise<void>, PendingSend[]>();
    const admission = {
      work,
      again: (waiting: readonly PendingSend[]) => this.#admitAgain(waiting, call),
    };
    const keyedByTopic = new Map<string, KeyedSends | null>();
    for (const send of sends) {
      try {
        const layout = this.#options.state.layout(send.topic);
        const refusal = send.elsewhere ?? rights.refusalOf(send, layout);
        if (refusal?.elsewhere !== undefined) send.elsewhere = refusal;
        const keyed = this.#keyedOf(send.topic, keyedByTopic, refusal);
        if (keyed !== null) {
          const searches = keyed.waitsOf(send);
          const waitsOf = () =>
            this.#waitsOf(
              send,
              keyed.needsIds ? [...searches, ...this.#idSearchesOf(send)] : searches,
            );
          if (!this.#lines.holds(send, admission, waitsOf))
            this.#accept(send, { layout, refusal, keyed }, proposed);
          continue;
        }
        const mayAsk = layout !== null && refusal === null;
        const asked = mayAsk ? this.#earlier.waitOf(send, layout) : null;
        if (asked !== null) {
          if (asking.get(asked)?.push(send) === undefined) asking.set(asked, [send]);
          continue;
        }
        const waitsOf = () => {
          const waits = refusal === null ? this.#waitsOf(send) : this.#searchesOf(send.attempts);
          const check = waits.length === 0 ? this.#repeats.waitOf(send) : null;
          return check === null ? waits : [check];
        };
        if (!this.#lines.holds(send, admission, waitsOf))
          this.#accept(send, { layout, refusal, keyed }, proposed);
      } catch (error) {
        // The error is not thrown here: the claims of earlier sends must still be proposed and released.
        if (error instanceof BrokerError) send.refusal = error;
        else work.push(Promise.reject(error));
      }
    }
    for (const [asked, waiting] of asking) work.push(this.#admitAfter(asked, waiting, call));
    const proposal = proposed.propose();
    work.push(proposal);
    for (const keyed of keyedByTopic.values())
      if (keyed !== null) work.push(proposal.finally(() => keyed.settle()));
    await allEnded(work);
  }

  /**
   * @returns null if the topic has no idempotency window
   * @throws BrokerError if it has one, and another broker group owns its keys
   */
  #keyedOf(
    topic: string,
    known: Map<string, KeyedSends | null>,
    refusal: BrokerError | null,
  ): KeyedSends | null {
    const found = known.get(topic);
    if (found === null) return null;
    const hasPeriod = found !== undefined || periodMsOf(this.#options.state, topic) > 0;
    if (hasPeriod && refusal !== null) throw refusal;
    const keyed =
      found ?? (hasPeriod ? new KeyedSends(this.#options, this.#keyedAttempts, topic) : null);
    known.set(topic, keyed);
    return keyed;
  }

  /**
   * Refuses sends whose deadline has passed during the wait: storing them now would only duplicate the client's retry.
   */
  async #admitAgain(sends: readonly PendingSend[], call: ServeContext): Promise<void> {
    if (call.remainingMs > 0) return this.#admit(sends, call);
    for (const send of sends) send.refusal = brokerError('groupTimedOut');
  }

  #admitAfter(
    asked: Promise<void>,
    sends: readonly PendingSend[],
    call: ServeContext,
  ): Promise<void> {
    return asked.then(
      () => this.#admitAgain(sends, call),
      (error: unknown) => {
        for (const send of sends) refuse(send, error);
      },
    );
  }

  /** If there is nothing to wait for, each attempt knows whether it was stored before. */
  #waitsOf(send: PendingSend, keySearches?: Promise<unknown>[]): readonly Promise<unknown>[] {
    const { metadata, state } = this.#options;
    const { topic } = send;
    const reserved = metadata.reservationEnd(topic);
    if (reserved !== null) return [...(keySearches ?? []), reserved];
    const config = state.topic(topic);
    if (config === null) {
      if (!send.mayCreateTopic) throw topicNotFound(topic);
      send.mayCreateTopic = false;
      return [metadata.topicForSend(topic)];
    }
    const waits: Promise<unknown>[] = keySearches ?? [];
    if (send.bundle !== undefined) waits.push(...send.bundle.waits());
    const priority = send.request?.messages[0]?.priority ?? 0;
    // The first message with a message group, or with this priority, needs a command before it.
    if (messageGroupOf(send) !== undefined) {
      if (state.orderedQueueCount(topic) === null) waits.push(metadata.beginOrder(topic));
    } else if (priority > 0 && queueOfPriority(config, priority) === null) {
      waits.push(metadata.beginPriority(topic, priority));
    }
    const firstWord = this.#options.standbys.waitOf(send.attempts.length);
    if (firstWord !== null) waits.push(firstWord);
    return keySearches === undefined ? this.#searchesOf(send.attempts, waits) : waits;
  }

  /** A classic application can send one message object in two transactions, so its id proves nothing. */
  #idSearchesOf({ topic, attempts: all }: PendingSend): readonly Promise<unknown>[] {
    const attempts = all.filter(
      ({ isClassic, type }) => !isClassic || type !== MESSAGE_TYPES.transaction,
    );
    this.#parts.recent.markKnownIds([{ topic, attempts }]);
    return this.#searchesOf(attempts);
  }

  #searchesOf(
    attempts: readonly Attempt[],
    waits: Promise<unknown>[] = [],
  ): readonly Promise<unknown>[] {
    const { claims, recent } = this.#parts;
    for (const attempt of worthLookingFor(attempts)) {
      const wait = claims.get(attempt) ?? recent.find(attempt);
      if (wait !== null) waits.push(wait);
    }
    return waits;
  }

  /** @throws BrokerError */
  #accept(send: PendingSend, { layout, refusal, keyed }: Rights, proposed: ProposedSends): void {
    const { counters, gate, standbys, state } = this.#options;
    const { attempts } = send;
    const config = state.topic(send.topic);
    if (config === null && refusal !== null) throw refusal;
    assert(config !== null, 'the topic was found in this turn');
    this.#checkTopic(config, attempts);
    const fresh =
      keyed?.take(send) ?? (attempts.every(isFresh) ? attempts : attempts.filter(isFresh));
    if (fresh !== attempts && keyed === null) this.#askForProof(send);
    if (fresh.length === 0) {
      // Duplicates get their receipts even when the disk is full.
      counters.sentDuplicates += attempts.length;
      return;
    }
    if (refusal !== null) throw refusal;
    gate.requireRoom();
    standbys.requireRoom(fresh.length);
    const queueId = isFixed(layout) ? fixedQueueOfSend(layout, send) : this.#queueFor(config, send);
    const delayed = fresh.some(mayBeHeld) ? this.#delayedOf(send, fresh, queueId) : null;
    proposed.add(send, fresh, queueId, delayed);
  }

  /** @throws BrokerError */
  #checkTopic(config: TopicConfig, attempts: readonly Attempt[]): void {
    checkWritable(config);
    // As in RocketMQ, types do not bind classic producers: their protocol cannot mark a send as ordered.
    for (const { isClassic, type } of attempts) if (!isClassic) checkType(config, type);
  }

  /** Without `needsProof`, a 0.6.0 node treats a doubtful classic send as a retry, and drops it. */
  #askForProof({ attempts }: PendingSend): void {
    for (const attempt of attempts) {
      if (attempt.isClassic) attempt.first &&= { ...attempt.first, needsProof: true };
    }
  }

  #delayedOf(send: PendingSend, fresh: readonly Attempt[], queueId: number): DelayedSends {
    const { delays: limits, state, time, transactions } = this.#options;
    const [{ topic }, storeHost] = [send, this.#parts.storeAddress];
    const chosenQueueId = send.queueId === undefined ? null : queueId;
    const nowMs = time.nowMs();
    return delayedOf(fresh, {
      state,
      nowMs,
      limits,
      transactions,
      topic,
      storeHost,
      chosenQueueId,
    });
  }

  /** The messages of one send have the same message group and priority. */
  #queueFor(config: TopicConfig, send: PendingSend): number {
    const priority = send.request?.messages[0]?.priority ?? 0;
    if (priority > 0) {
      const queueId = queueOfPriority(config, priority);
      assert(queueId !== null, 'a priority has its queue before its first message');
      return queueId;
    }
    if (send.queueId !== undefined) return chosenQueueOf(config, send.queueId);
    const messageGroup = messageGroupOf(send);
    if (messageGroup === undefined) return plainQueueOf(config, this.#nextQueue++);
    const orderedCount = this.#options.state.orderedQueueCount(config.topic);
    assert(orderedCount !== null, 'an order begins before its first message');
    return queueOfGroup(messageGroup, orderedCount);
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
    throw brokerError('topicNotWritable', { topic: config.topic });
  }
}
