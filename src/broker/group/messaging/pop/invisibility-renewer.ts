/**
 * The leader task that maintains deliveries. It
 * - renews the deliveries of push consumers for which a node vouches (front/grpc/clients/held-deliveries.ts);
 * - moves expired deliveries without attempts left to the dead-letter topic, even if nobody polls;
 * - does the same with expired deliveries that no filter matches any more (consume/subscriptions.ts);
 * - releases the auto-renewed deliveries of a client that disconnects;
 * - moves all deadlines back when the time is set back.
 *
 * Timers only propose; the log decides.
 */

import { assert } from '../../../../base/assert.ts';
import { PeriodicTask } from '../../../../io/periodic-task.ts';
import type { AckOutcome, RenewRequest } from '../../../../protocol/requests/consume.ts';
import type { GroupConfig, InFlight, TopicConfig } from '../../../../store/state/derived-state.ts';
import type { ChangeInvisibleCommand } from '../../../../store/state/tables/consumers/formats.ts';
import {
  AUTO_RENEW,
  DEAD_LETTERS_PER_SWEEP_MAX,
  SUBSCRIPTIONS,
} from '../../../common/limits/consume.ts';
import { deadLetterTopicOf } from '../../../common/names.ts';
import { deliveryKeyOf } from '../../../common/receipt-handle.ts';
import type { GroupContext, LeaderTask } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';
import { messageKey } from '../../core/leader/message-locks.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import {
  type DeliveryName,
  deliveryNameOf,
  deliveryOf,
  handleFor,
} from '../../core/messages/in-flight.ts';
import type { DeadLetterMover, MoveConditions } from '../dead-letters/dead-letter-mover.ts';
import { isExhausted } from './queue-survey.ts';
import type { Suspects } from './suspects.ts';

interface InFlightMessage {
  readonly group: GroupConfig;
  readonly topic: TopicConfig;
  readonly queueId: number;
  readonly inFlight: InFlight;
}

export class InvisibilityRenewer implements LeaderTask {
  readonly #context: GroupContext;
  readonly #deadLetterMover: DeadLetterMover;
  readonly #suspects: Suspects;
  readonly #scans: PeriodicTask;
  /** Deliveries that an earlier sweep of this round tried to move. Those that stay must not starve the others. */
  #triedKeys: ReadonlySet<string> = new Set();

  constructor(context: GroupContext, deadLetterMover: DeadLetterMover, suspects: Suspects) {
    this.#context = context;
    this.#deadLetterMover = deadLetterMover;
    this.#suspects = suspects;
    this.#scans = new PeriodicTask(context.clock, () => {
      this.#sweep(context.time.nowMs());
      return AUTO_RENEW.scanPeriodMs;
    });
    context.time.onSetBack((byMs) => this.#bringForward(byMs));
  }

  start(): void {
    // Absorbs a clock correction from before this leadership: the last leader already moved the deadlines.
    this.#context.time.nowMs();
    this.#scans.start(AUTO_RENEW.scanPeriodMs);
  }

  stop(): void {
    this.#scans.stop();
  }

  async renew(request: RenewRequest): Promise<readonly AckOutcome[]> {
    const { state, time } = this.#context;
    const nowMs = time.nowMs();
    const renewals: ChangeInvisibleCommand[] = [];
    const outcomes = request.handles.map((text): AckOutcome => {
      const name = handleFor(state, request, text);
      if (name === null) return 'invalidHandle';
      const inFlight = deliveryOf(state, name);
      if (typeof inFlight === 'string' || !this.#mayRenew(inFlight, nowMs)) return 'staleHandle';
      renewals.push(changeOf(name, nowMs + AUTO_RENEW.invisibleMs));
      return 'ok';
    });
    const count = await this.#change(renewals);
    this.#context.counters.renewed += count;
    return outcomes;
  }

  /** Only shortens the client's deliveries. The handles stay valid, so late acknowledgements still succeed. */
  release(clientId: string): void {
    const { state, time } = this.#context;
    const untilMs = time.nowMs() + AUTO_RENEW.releaseDelayMs;
    const left = state.deliveriesTo(clientId);
    this.#suspects.noteGone(left.map(({ inFlight }) => inFlight));
    this.#shorten(
      left
        .filter(({ inFlight }) => inFlight.autoRenew && inFlight.invisibleUntilMs > untilMs)
        .map((message) => changeOf(deliveryNameOf(message), untilMs)),
    );
  }

  #sweep(nowMs: number): void {
    const triedKeys = new Set<string>();
    let deadLetters = 0;
    for (const message of this.#messagesDue(nowMs, nowMs)) {
      const { group, topic, inFlight } = message;
      // A dead letter has nowhere left to go.
      if (topic.topic === deadLetterTopicOf(group)) continue;
      const key = deliveryKeyOf(inFlight);
      if (this.#triedKeys.has(key)) {
        triedKeys.add(key);
        continue;
      }
      if (deadLetters >= DEAD_LETTERS_PER_SWEEP_MAX) continue;
      const next = this.#suspects.judge(message, nowMs);
      const isOver = next !== null && isExhausted(next.attempt, group, false);
      const conditions = isOver ? undefined : this.#ifUnwanted(message, nowMs);
      if (conditions === null) continue;
      deadLetters++;
      triedKeys.add(key);
      this.#deadLetterMover.moveInBackground(message, conditions);
    }
    this.#triedKeys = deadLetters < DEAD_LETTERS_PER_SWEEP_MAX ? new Set() : triedKeys;
  }

  /** Without this, each delivery and every ordered message behind it would wait `byMs` longer. */
  #bringForward(byMs: number): void {
    if (!this.#scans.isStarted) return;
    const free = [...this.#inFlightMessages()].filter((message) => !this.#isLocked(message));
    this.#shorten(
      free.map((message) =>
        changeOf(nameOf(message), Math.max(0, message.inFlight.invisibleUntilMs - byMs)),
      ),
    );
  }

  #shorten(changes: readonly ChangeInvisibleCommand[]): void {
    runInBackground(async () => {
      await this.#change(changes);
      for (const { group, topic } of changes) this.#context.wake(group, topic);
    });
  }

  /** @returns null if the message must stay, because a member's filter may match it */
  #ifUnwanted({ group, topic, inFlight }: InFlightMessage, nowMs: number): MoveConditions | null {
    if (nowMs - inFlight.invisibleUntilMs < SUBSCRIPTIONS.absenceMsMax) return null;
    const { subscriptions } = this.#context;
    const isUnwanted = subscriptions.unwanted(group.group, topic.topic);
    if (isUnwanted === null) return null;
    return {
      reason: 'unwanted',
      mayMove: isUnwanted,
      onMoved: (message) => subscriptions.gaveUp(group.group, topic.topic, message),
    };
  }

  #mayRenew(inFlight: InFlight, nowMs: number): boolean {
    return (
      inFlight.autoRenew &&
      inFlight.invisibleUntilMs > nowMs &&
      nowMs - inFlight.firstDeliveredAtMs < AUTO_RENEW.totalMsMax &&
      this.#context.clients.isAlive(inFlight.clientId)
    );
  }

  #isLocked({ group, topic, queueId, inFlight }: InFlightMessage): boolean {
    const key = messageKey(group.group, topic.topic, queueId, inFlight.queueOffset);
    return this.#context.locks.isLocked(key);
  }

  /** @returns how many took effect */
  async #change(changes: readonly ChangeInvisibleCommand[]): Promise<number> {
    const { proposer } = this.#context;
    let count = 0;
    for (let at = 0; at < changes.length; at += AUTO_RENEW.renewalsPerProposalMax) {
      const part = changes.slice(at, at + AUTO_RENEW.renewalsPerProposalMax);
      const results = await proposer.propose(proposer.requireTerm(), part.map(commandRecord));
      for (const result of results) {
        assert(result.kind === 'invisibleChanged', 'a change has its own result');
        if (result.outcome === 'ok') count++;
      }
    }
    return count;
  }

  /** Deliveries that have expired, or will by `untilMs`. */
  *#messagesDue(nowMs: number, untilMs: number): Generator<InFlightMessage> {
    const { state } = this.#context;
    for (const { group: groupName, topic: topicName, queueId } of state.queuesDue(untilMs)) {
      const [group, topic] = [state.group(groupName), state.topic(topicName)];
      if (group === null || topic === null) continue;
      // In a pulled queue, expired deliveries go only to pull consumers.
      const isPulled = state.pulling.queues(groupName, topicName).has(queueId);
      const { deliveries } = state.inFlightOf(groupName, topicName, queueId);
      for (const inFlight of deliveries.dueUntil(untilMs)) {
        if (isPulled && inFlight.invisibleUntilMs <= nowMs) continue;
        yield { group, topic, queueId, inFlight };
      }
    }
  }

  #inFlightMessages(): Generator<InFlightMessage> {
    return this.#messagesDue(Number.NEGATIVE_INFINITY, Number.MAX_SAFE_INTEGER);
  }
}

function nameOf({ group, topic, queueId, inFlight }: InFlightMessage): DeliveryName {
  return deliveryNameOf({ group: group.group, topic: topic.topic, queueId, inFlight });
}

/** A change of the deadline that keeps the handle. */
function changeOf(name: DeliveryName, invisibleUntilMs: number): ChangeInvisibleCommand {
  const kept = { newDeliveryId: null, isSuspended: false };
  return { kind: 'changeInvisible', ...name, invisibleUntilMs, ...kept };
}
