/** Plans the polls of one round in sequence. Each gets the usual plan with its share of suspects, one suspect, or nothing (trials.ts). */

import type { GroupConfig } from '../../../../store/state/derived-state.ts';
import type { GroupContext } from '../../core/context.ts';
import { type DeliveryPlan, type PlanOptions, planDelivery, planTrial } from './delivery-plan.ts';
import type { Poll } from './poll.ts';
import type { QueueView } from './queue-survey.ts';
import { isRationed, isTrial, type Suspects } from './suspects.ts';
import type { Trials } from './trials.ts';

interface Lane {
  readonly lane: string;
  readonly topic: string;
  readonly suspects: Suspects;
  readonly trials: Trials;
}

/** Invariant: a client in `#answered` gets no further plan in this round. */
export class RoundPlanner {
  /** A poll got nothing because of a suspect. */
  isWithholding = false;
  readonly #trials: Trials;
  readonly #lane: string;
  readonly #group: GroupConfig;
  readonly #views: readonly QueueView[];
  /** The rationed suspects that each client holds or gets in this round; null if none is due. */
  readonly #heldCounts: Map<string, number> | null;
  readonly #hasTrials: boolean;
  /** The clients that get only one answer in this round: a suspect, or other messages between two of them. */
  readonly #answered: string[] = [];

  constructor(context: GroupContext, lane: Lane, group: GroupConfig, views: readonly QueueView[]) {
    this.#trials = lane.trials;
    this.#lane = lane.lane;
    this.#group = group;
    this.#views = views;
    const hasRationed = views.some(({ due }) => due.some(isRationed));
    this.#heldCounts = hasRationed ? heldCountsOf(context, lane, group) : null;
    this.#hasTrials = hasRationed && views.some(({ due }) => due.some(isTrial));
  }

  /** @returns null if the poll has to wait */
  plan({ isOwn, request: { clientId } }: Poll, options: PlanOptions): DeliveryPlan | null {
    if (isOwn) return planDelivery(this.#views, options);
    if (this.#answered.includes(clientId)) return this.#withhold();
    if (this.#trials.isBetween(clientId, this.#lane)) {
      const others = this.#planUsual(clientId, options);
      if (others.nextOffsets.size > 0 || others.unread.length > 0) {
        this.#trials.beginRecess(clientId);
        this.#answered.push(clientId);
        return others;
      }
    }
    // Plan on copies: planning changes the views, and the client may not be admitted to this trial.
    const trial = this.#hasTrials ? planTrial(this.#views.map(copyOf), options) : null;
    const first = trial?.picks[0]?.again ?? null;
    if (trial !== null && first === null && trial.unread.length > 0) return trial;
    const suspect = first !== null && isTrial(first) ? first : null;
    const admission = this.#trials.admit(clientId, this.#lane, suspect !== null);
    if (admission === 'usual') return this.#planUsual(clientId, options);
    if (admission === 'nothing' || suspect === null) return this.#withhold();
    const { attempt, expired } = suspect;
    const isDecisive = attempt > expired.attempt || attempt >= this.#group.maxAttempts;
    if (isDecisive && !this.#trials.isOwnTimeSlice) return this.#withhold();
    this.#answered.push(clientId);
    return planTrial(this.#views, options);
  }

  #planUsual(clientId: string, options: PlanOptions): DeliveryPlan {
    if (this.#heldCounts === null) return planDelivery(this.#views, options);
    const heldCount = this.#heldCounts.get(clientId) ?? 0;
    const isFirst = !this.#trials.hadRation(clientId, this.#lane);
    const plan = planDelivery(this.#views, options, { heldCount, isFirst });
    const taken = plan.picks.filter(({ again }) => again !== null && isRationed(again));
    this.#heldCounts.set(clientId, heldCount + taken.length);
    // An acknowledgement makes room for more.
    if (heldCount > 0 && plan.picks.length === 0) this.isWithholding = true;
    return plan;
  }

  #withhold(): null {
    this.isWithholding = true;
    return null;
  }
}

function heldCountsOf(
  { state, time }: GroupContext,
  { suspects, topic }: Lane,
  { group }: GroupConfig,
): Map<string, number> {
  const counts = new Map<string, number>();
  const nowMs = time.nowMs();
  for (let queueId = 0; queueId < (state.topic(topic)?.queueCount ?? 0); queueId++) {
    for (const inFlight of state.inFlightOf(group, topic, queueId).deliveries.suspectsAt(nowMs)) {
      const { clientId } = inFlight;
      if (suspects.isHeldRation(inFlight, nowMs))
        counts.set(clientId, (counts.get(clientId) ?? 0) + 1);
    }
  }
  return counts;
}

function copyOf(view: QueueView): QueueView {
  return { ...view };
}
