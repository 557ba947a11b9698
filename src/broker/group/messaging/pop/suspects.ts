/**
 * Decides whether an expired delivery has used an attempt (ADR-3). It has if its consumer gave the message back. Otherwise,
 * and after a change that may have prolonged it (change-invisible.ts):
 *
 * | Its consumer | Attempt used | The message |
 * |---|---|---|
 * | lives, and chose the invisible time | yes | is cleared |
 * | lives, and is a push consumer | no: nobody vouched that it has arrived | stays as it was |
 * | vanished while it had only this | yes | is a suspect |
 * | vanished with others too | no | is a suspect |
 *
 * Each further crash narrows the search: a consumer holds fewer of those suspects at a time, and in the end one alone
 * (trials.ts), which ends the doubt. Most crashes have another cause, so the first steps leave a consumer its pace.
 *
 * A client that is silent but still connected is taken to be alive, and the attempt is counted. The next delivery logs
 * that doubt. If the client proves to have vanished with others too, any leader leaves a later failure uncounted instead.
 *
 * Only the leader's memory proves that a message was held alone. Without that proof, a death makes no dead letter.
 */

import { LruCache } from '../../../../base/lru-cache.ts';
import type { GroupConfig, InFlight, RecordResult } from '../../../../store/state/derived-state.ts';
import { pullEpochs } from '../../../../store/state/features/consumers/pull-epochs.ts';
import { nextAttemptOf } from '../../../../store/state/tables/consumers/deliveries.ts';
import type { Doubt } from '../../../../store/state/tables/values.ts';
import { AUTO_RENEW, SUSPECTS } from '../../../common/limits/consume.ts';
import {
  crashCountOf,
  deliveryKeyOf,
  firstIdOf,
  isFirstOfDelivery,
  isGivenBack,
  termOf,
} from '../../../common/receipt-handle.ts';
import type { GroupContext } from '../../core/context.ts';
import type { DeliveryName } from '../../core/messages/in-flight.ts';
import type { ExpiredDelivery } from '../dead-letters/dead-letter-mover.ts';

/** What follows an expired delivery. */
export interface Redelivery {
  readonly expired: InFlight;
  readonly attempt: number;
  /**
   * Consecutive consumers that vanished while they held the message, capped at `TRIAL_CRASH_COUNT`; 0 if it is no
   * suspect.
   */
  readonly crashCount: number;
  readonly doubts: readonly Doubt[];
}

/** Indexed by a suspect's crash count: the most suspects that a consumer may hold when it gets that suspect. */
const HELD_MAX = [Infinity, Infinity, SUSPECTS.heldAfterTwoMax, SUSPECTS.heldAfterThreeMax];
const TRIAL_CRASH_COUNT = HELD_MAX.length;

/** 0 if it goes only to a consumer that has nothing else. */
export function heldMaxOf({ crashCount }: Pick<Redelivery, 'crashCount'>): number {
  return HELD_MAX[crashCount] ?? 0;
}

export function isRationed(suspect: Pick<Redelivery, 'crashCount'>): boolean {
  return heldMaxOf(suspect) < Infinity;
}

export function isTrial({ crashCount }: Redelivery): boolean {
  return crashCount >= TRIAL_CRASH_COUNT;
}

/** The deliveries that a client has let expire since its last contact. */
interface Remains {
  readonly heardAtMs: number | null;
  /** null: more than one delivery. */
  deliveryKey: string | null;
  isCounted: boolean;
}

type PlacedDoubt = Doubt & Pick<InFlight, 'queueOffset'>;

/**
 * Invariant: all state is bounded and in memory only. A delivery without a record here does not count as held alone.
 */
export class Suspects {
  readonly #context: Pick<GroupContext, 'clients' | 'replica' | 'state' | 'time'>;
  /** Deliveries whose client was reported as gone. Another process may use that client id by now. */
  readonly #orphans = new LruCache<string, true>(SUSPECTS.rememberedMax);
  /** Deliveries that their client is known to have had alone. */
  readonly #alone = new LruCache<string, true>(SUSPECTS.rememberedMax);
  readonly #remains = new LruCache<string, Remains>(SUSPECTS.rememberedMax);
  /** Monotonic time at which deliveries may last have ended without their clients. */
  #removedAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: GroupContext) {
    this.#context = context;
    // The result of a reset is that of any saved offset, but only a reset raises an epoch.
    const epochsVersion = () => context.state.tables.of(pullEpochs).version;
    let seenVersion = epochsVersion();
    context.replica.onApplied((_entry, results) => {
      if (epochsVersion() === seenVersion && !results.some(mayEndDeliveries)) return;
      seenVersion = epochsVersion();
      this.#removedAtMs = context.clock.monotonicMs();
    });
  }

  noteAlone(delivery: DeliveryName | InFlight, isAlone: boolean): void {
    const key = firstIdOf(deliveryKeyOf(delivery));
    if (isAlone) this.#alone.set(key, true);
    else this.#alone.delete(key);
  }

  /**
   * @param left a delivery of a client that is gone
   * @param leftCount the number of that client's deliveries, counted up to two
   */
  noteGone(left: InFlight, leftCount: number): void {
    if (this.#isOrphan(left) || this.#isOutlived(left, this.#context.time.nowMs())) return;
    if (this.#isOnlyRemainder(left, () => leftCount)) this.noteAlone(left, true);
    this.#orphans.set(deliveryKeyOf(left), true);
  }

  /** @returns null while that depends on a sign of life that may still come */
  judge({ group, inFlight }: ExpiredDelivery, nowMs: number): Redelivery | null {
    const next = this.#judgeByClient(inFlight, group, nowMs);
    if (next === null || inFlight.doubts === undefined) return next;
    const { attempt } = inFlight;
    const open = inFlight.doubts.filter((doubt) => this.#isOpen(doubt, inFlight, nowMs));
    const doubts = [...open, ...next.doubts];
    if (next.attempt === attempt) return { ...next, doubts };
    const proven = open.find(({ clientId }) => !this.#mayLive(clientId));
    if (proven !== undefined)
      return {
        ...next,
        attempt,
        crashCount: Math.max(1, next.crashCount),
        doubts: doubts.filter((each) => each !== proven),
      };
    const isLast = open.length > 0 && attempt >= group.maxAttempts;
    return isLast || doubts.length > SUSPECTS.doubtsMax ? null : { ...next, doubts };
  }

  /** Whether the client may have vanished with more than this message. */
  #isOpen(doubt: Doubt, latest: InFlight, nowMs: number): boolean {
    const { clientId } = doubt;
    // Only the latest deadline moves when the time is set back.
    const invisibleUntilMs = Math.min(doubt.invisibleUntilMs, latest.invisibleUntilMs);
    if (this.#isOutlived({ ...doubt, invisibleUntilMs }, nowMs)) return false;
    return !this.#isOnlyRemainder(
      { ...doubt, queueOffset: latest.queueOffset },
      () => 1 + this.#context.state.deliveriesTo(clientId, 1).length,
    );
  }

  #judgeByClient(
    expired: InFlight,
    { maxAttempts }: GroupConfig,
    nowMs: number,
  ): Redelivery | null {
    const { state } = this.#context;
    const { attempt, autoRenew, clientId, deliveryId, isSuspect = false } = expired;
    const cleared = { expired, attempt: nextAttemptOf(expired), crashCount: 0, doubts: [] };
    if (clientId === '' || isGivenBack(deliveryId)) return cleared;

    const crashCount = isSuspect ? Math.min(crashCountOf(deliveryId) + 1, TRIAL_CRASH_COUNT) : 1;
    const isOrphan = this.#isOrphan(expired);
    const mayLive = !isOrphan && this.#mayLive(clientId);
    if ((!isOrphan && this.#isOutlived(expired, nowMs)) || (autoRenew && mayLive)) {
      const isOverdue = nowMs - expired.firstDeliveredAtMs >= AUTO_RENEW.totalMsMax;
      if (!autoRenew || isOverdue) return cleared;
      return { ...cleared, attempt, crashCount: isSuspect ? crashCount : 0 };
    }
    // A connected client is taken to be alive, since waiting for proof would delay every retry. Suspects and last attempts wait.
    if (mayLive && !isSuspect && attempt < maxAttempts) {
      const doubt = { clientId, deliveryId, invisibleUntilMs: expired.invisibleUntilMs };
      this.#remainsWith(expired);
      return { ...cleared, doubts: [doubt] };
    }
    const isAlone =
      this.#alone.get(firstIdOf(deliveryKeyOf(expired))) === true ||
      (!isOrphan && this.#isOnlyRemainder(expired, () => state.deliveriesTo(clientId, 2).length));
    if (mayLive && !isAlone) return null;
    return {
      ...cleared,
      attempt: isAlone ? attempt + 1 : attempt,
      crashCount: isAlone && isSuspect ? TRIAL_CRASH_COUNT : crashCount,
    };
  }

  /** Whether the delivery counts against the suspects that its client may hold. */
  isHeldRation(delivery: InFlight, nowMs: number): boolean {
    const { deliveryId, invisibleUntilMs, isSuspect } = delivery;
    if (!isSuspect || invisibleUntilMs <= nowMs || isGivenBack(deliveryId)) return false;
    return isRationed({ crashCount: crashCountOf(deliveryId) }) && !this.#isOrphan(delivery);
  }

  /** Whether the delivery only waits for its retry. A job may delay a failed message, exit, and start again with the same client id. */
  isLeftForRetry(delivery: InFlight): boolean {
    const { deliveryId } = delivery;
    return isGivenBack(deliveryId) || (!isFirstOfDelivery(deliveryId) && this.#isOrphan(delivery));
  }

  #mayLive(clientId: string): boolean {
    const { clients } = this.#context;
    return clients.isAlive(clientId) && !clients.isDisconnected(clientId);
  }

  #isOrphan(delivery: InFlight): boolean {
    return this.#orphans.get(deliveryKeyOf(delivery)) === true;
  }

  /** Whether the client made contact after the deadline. */
  #isOutlived({ clientId, invisibleUntilMs }: Doubt, nowMs: number): boolean {
    return this.#context.clients.silenceMsOf(clientId) <= nowMs - invisibleUntilMs;
  }

  /**
   * Whether the delivery is provably the only one that its client has left unfinished.
   * @param count the client's current deliveries, counted up to two
   */
  #isOnlyRemainder(delivery: PlacedDoubt, count: () => number): boolean {
    const remains = this.#remainsWith(delivery);
    // An earlier leader may have given the others to another client.
    if (termOf(delivery.deliveryId) !== this.#context.replica.leadership()?.term) return false;
    // The count is complete only if no delivery was removed since the client's last contact. A removed message may be
    // the one that crashed the client.
    const isWhole = this.#removedAtMs < (remains.heardAtMs ?? 0);
    if (remains.deliveryKey !== null && !remains.isCounted && (!isWhole || count() > 1))
      remains.deliveryKey = null;
    remains.isCounted = true;
    return remains.deliveryKey !== null;
  }

  /**
   * Records the delivery as left by its client. Without this record, the last delivery of a batch to be reassigned
   * would look as if the client had held it alone.
   */
  #remainsWith(delivery: PlacedDoubt): Remains {
    const [{ clientId }, deliveryKey] = [delivery, deliveryKeyOf(delivery)];
    const heardAtMs = this.#context.clients.heardAtMsOf(clientId);
    let remains = this.#remains.get(clientId);
    if (remains === undefined || remains.heardAtMs !== heardAtMs) {
      remains = { heardAtMs, deliveryKey, isCounted: false };
      this.#remains.set(clientId, remains);
    }
    if (remains.deliveryKey !== deliveryKey) remains.deliveryKey = null;
    return remains;
  }
}

function mayEndDeliveries(result: RecordResult): boolean {
  if (result.kind === 'topicPurged') return result.messageCount > 0;
  if (result.kind === 'logStartAdvanced') return result.advanced;
  return result.kind === 'topicDeleted' || result.kind === 'groupDeleted';
}
