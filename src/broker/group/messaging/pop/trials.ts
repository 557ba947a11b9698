/**
 * Gives the last suspects (suspects.ts) to a consumer one at a time. A client that asks while one is due gets nothing new,
 * of any topic, until it has finished its work. Then it gets the suspects in turn, and after them full batches again.
 *
 * Other messages do not wait for all suspects: each topic gets one answer between two trials, and comes first in the answer
 * after one with rationed suspects.
 *
 * Only progress depends on this: a trial that an election disturbs uses no attempt.
 */

import { LruCache } from '../../../../base/lru-cache.ts';
import { CLIENTS_MAX, SUSPECTS } from '../../../common/limits/consume.ts';
import { firstIdOf } from '../../../common/receipt-handle.ts';
import type { GroupContext } from '../../core/context.ts';
import { type DeliveryName, deliveryNameOf } from '../../core/messages/in-flight.ts';
import type { Suspects } from './suspects.ts';

export type Admission = 'usual' | 'suspect' | 'nothing';

/** One client's work on the suspects of one consumer group and topic. Times are monotonic. */
interface Hearing {
  readonly lane: string;
  askedAtMs: number;
  /** After this time the client gets suspects despite its other work, unless that work has fallen below `workCount`. */
  finishByMs: number;
  /** The deliveries that the client had when `finishByMs` was set; null: not counted yet. */
  workCount: number | null;
  /** A delivery that the client must finish first. */
  work: DeliveryName | null;
  /** The client holds no message except the suspect. */
  isClear: boolean;
  suspect: { readonly name: DeliveryName; readonly aloneUntilMs: number } | null;
  /** The lanes that have had their answer since the last suspect; null while the next one is on its way. */
  served: Set<string> | null;
  /** The next suspect leaves other messages this long to reach the client. */
  recessUntilMs: number;
}

/** Invariant: a client has at most one hearing, and so suspects on trial from one lane at a time. */
export class Trials {
  readonly #context: GroupContext;
  readonly #suspects: Suspects;
  readonly #hearings = new LruCache<string, Hearing>(CLIENTS_MAX);
  /** By client, the lanes whose last answer had rationed suspects. */
  readonly #rationed = new LruCache<string, Set<string>>(CLIENTS_MAX);

  constructor(context: GroupContext, suspects: Suspects) {
    this.#context = context;
    this.#suspects = suspects;
  }

  /** @param hasSuspect one is due that the poll would accept */
  admit(clientId: string, lane: string, hasSuspect: boolean): Admission {
    const known = this.#hearings.get(clientId);
    if (known === undefined && !hasSuspect) return 'usual';
    const nowMs = this.#context.clock.monotonicMs();
    const isOwn = known?.lane === lane;
    const idleMs = nowMs - (known?.askedAtMs ?? Number.NEGATIVE_INFINITY);
    if (isOwn && hasSuspect) known.askedAtMs = nowMs;
    if (this.#isTrying(known, nowMs)) {
      // The end of the trial does not wake a poll of another topic, so reserve time for that poll.
      if (!isOwn) this.beginRecess(clientId);
      return 'nothing';
    }
    if (!isOwn && idleMs < SUSPECTS.claimMs) return 'nothing';
    if (!hasSuspect) {
      if (isOwn) this.#hearings.delete(clientId);
      return 'usual';
    }
    const hearing = isOwn ? known : this.#open(clientId, lane);
    if (nowMs < hearing.recessUntilMs || !this.#isReady(clientId, hearing, nowMs)) return 'nothing';
    hearing.served = null;
    return 'suspect';
  }

  /** Whether the client is between two trials, and may get an answer with other messages of this lane. */
  isBetween(clientId: string, lane: string): boolean {
    const hearing = this.#hearings.get(clientId);
    if (hearing?.served?.has(lane) !== false) return false;
    return !this.#isTrying(hearing, this.#context.clock.monotonicMs());
  }

  beginRecess(clientId: string): void {
    const hearing = this.#hearings.get(clientId);
    if (hearing) hearing.recessUntilMs = this.#context.clock.monotonicMs() + SUSPECTS.recessMs;
  }

  /** Follows `onGiven` for an answer that has rationed suspects. */
  noteRation(clientId: string, lane: string): void {
    this.#rationed.set(clientId, (this.#rationed.get(clientId) ?? new Set<string>()).add(lane));
  }

  hadRation(clientId: string, lane: string): boolean {
    return this.#rationed.get(clientId)?.has(lane) === true;
  }

  /** @param suspect null: the client got other messages */
  onGiven(clientId: string, lane: string, suspect: DeliveryName | null): void {
    this.#rationed.get(clientId)?.delete(lane);
    const hearing = this.#hearings.get(clientId);
    if (hearing === undefined) return;
    const nowMs = this.#context.clock.monotonicMs();
    // Two topics were planned concurrently, so the client no longer holds the suspect alone.
    if (this.#isTrying(hearing, nowMs)) this.#suspects.noteAlone(hearing.suspect!.name, false); // it is being tried
    if (suspect === null) {
      if (hearing.isClear) Object.assign(hearing, workFrom(nowMs));
      hearing.served?.add(lane);
      return;
    }
    if (this.#isHeld(hearing.suspect?.name ?? null)) hearing.isClear = false;
    hearing.served = new Set();
    hearing.suspect = { name: suspect, aloneUntilMs: nowMs + SUSPECTS.aloneMsMax };
    this.#suspects.noteAlone(suspect, hearing.isClear);
  }

  forget(clientId: string): void {
    this.#hearings.delete(clientId);
    this.#rationed.delete(clientId);
  }

  /**
   * Broker groups take turns by wall-clock time slice. Otherwise a restarted consumer would get a suspect from each
   * broker group at once, and the same good message would arrive beside the poison message every time.
   */
  get isOwnTimeSlice(): boolean {
    const { brokerGroups, groupId, time } = this.#context;
    const { groups } = brokerGroups();
    if (groups.length < 2 || !groups.includes(groupId)) return true;
    const step = Math.floor(time.nowMs() / SUSPECTS.timeSliceMs) % (2 * groups.length);
    return step === 2 * groups.indexOf(groupId);
  }

  #open(clientId: string, lane: string): Hearing {
    const askedAtMs = this.#context.clock.monotonicMs();
    const none = { suspect: null, served: null, recessUntilMs: 0 };
    const hearing = { lane, askedAtMs, ...workFrom(askedAtMs), ...none };
    this.#hearings.set(clientId, hearing);
    return hearing;
  }

  /** Whether the client has finished its other work, or none of it for too long. */
  #isReady(clientId: string, hearing: Hearing, nowMs: number): boolean {
    if (hearing.isClear) return true;
    const isOverdue = nowMs >= hearing.finishByMs;
    if (!isOverdue && this.#isHeld(hearing.work)) return false;
    const work = this.#workOf(clientId);
    const isStuck = isOverdue && work.length >= (hearing.workCount ?? 0);
    if (isOverdue && !isStuck) Object.assign(hearing, workFrom(nowMs));
    hearing.workCount ??= work.length;
    hearing.work = work.at(-1) ?? null;
    hearing.isClear = work.length === 0;
    return hearing.isClear || isStuck;
  }

  #isTrying(hearing: Hearing | undefined, nowMs: number): boolean {
    const suspect = hearing?.suspect ?? null;
    return suspect !== null && nowMs < suspect.aloneUntilMs && this.#isHeld(suspect.name);
  }

  #isHeld(name: DeliveryName | null): boolean {
    if (name === null) return false;
    const { state, time } = this.#context;
    const { deliveryId, group, queueId, queueOffset, topic } = name;
    const inFlight = state.inFlightOf(group, topic, queueId).deliveries.at(queueOffset);
    if (inFlight === null || firstIdOf(inFlight.deliveryId) !== firstIdOf(deliveryId)) return false;
    return !this.#suspects.isLeftForRetry(inFlight) && inFlight.invisibleUntilMs > time.nowMs();
  }

  /** The client's deliveries, in the order in which it will probably finish them. */
  #workOf(clientId: string): readonly DeliveryName[] {
    const { state, time } = this.#context;
    const nowMs = time.nowMs();
    return state
      .deliveriesTo(clientId)
      .filter(({ inFlight }) => inFlight.invisibleUntilMs > nowMs)
      .filter(({ inFlight }) => !this.#suspects.isLeftForRetry(inFlight))
      .sort((a, b) => a.inFlight.invisibleUntilMs - b.inFlight.invisibleUntilMs)
      .map(deliveryNameOf);
  }
}

/** The fields of a hearing to reset when its client may have new work. */
function workFrom(nowMs: number): Pick<Hearing, 'finishByMs' | 'workCount' | 'work' | 'isClear'> {
  return { finishByMs: nowMs + SUSPECTS.aloneMsMax, workCount: null, work: null, isClear: false };
}
