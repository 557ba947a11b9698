/** Gives the leader views of the group for plans and checks, and waits for membership changes to complete. */

import { unreachable } from '../../../../base/assert.ts';
import type { LogIndex, NodeId } from '../../../../base/units.ts';
import type { Clock } from '../../../../io/clock.ts';
import type { Departure } from '../../../../protocol/admin/admin-report.ts';
import { adminError } from '../../../../protocol/failures/errors.ts';
import { type Location, locationOf } from '../../../../protocol/requests/sites.ts';
import { isJoint } from '../../../../raft/membership.ts';
import type { Replica, TransferOutcome } from '../../../../replica/replica.ts';
import { LeadershipLost } from '../../../common/leadership-lost.ts';
import { DRAIN_HEARD_MS_MAX, STEP_MS_MAX, STEP_POLL_MS, UNDER_WAY_MS_MAX } from '../limits.ts';
import { type Locations, viewOf } from './build-view.ts';
import { type GroupView, memberOf } from './group-view.ts';
import { type Answers, type SurveyOptions, surveyMembers } from './survey.ts';

/** The departure that is assumed for a live node that did not answer in time. */
const NOT_HEARD: Departure = { state: 'serving', userCount: 0 };

/** Invariant: `#reported` has each member's last reported location, and keeps it while the member is silent. */
export class GroupObserver {
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #survey: SurveyOptions;
  readonly #reported = new Map<NodeId, Location>();

  constructor(survey: SurveyOptions) {
    this.#replica = survey.replica;
    this.#clock = survey.clock;
    this.#survey = survey;
  }

  /** The current view, without asking the other members. */
  glance(): GroupView {
    return this.viewWith(new Map());
  }

  viewWith(answers: Answers): GroupView {
    return viewOf(this.#replica, answers, this.#reported);
  }

  async answers(isAsked: (nodeId: NodeId) => boolean = () => true): Promise<Answers> {
    const answers = await surveyMembers(this.#survey, isAsked);
    for (const [nodeId, { health }] of answers) {
      if (health !== null) this.#reported.set(nodeId, locationOf(health));
    }
    return answers;
  }

  get reported(): Locations {
    return this.#reported;
  }

  /** Refreshes the locations. Asks only active members, to avoid waiting for a timeout. */
  async locations(): Promise<Locations> {
    const { nodeId: self, peers } = this.#replica.status();
    const isHeard = (nodeId: NodeId): boolean =>
      nodeId === self || peers.some((peer) => peer.nodeId === nodeId && peer.isActive === true);
    await this.answers(isHeard);
    return this.#reported;
  }

  /**
   * A view with the answers of all members, taken after a pending membership change has committed. The leader pins the
   * stores of new members by itself; that is brief, and no reason to refuse a change.
   */
  async look(): Promise<GroupView> {
    const answers = await this.answers();
    const untilMs = this.#clock.monotonicMs() + UNDER_WAY_MS_MAX;
    while (!this.isSettled && this.#clock.monotonicMs() < untilMs) {
      this.requireLeadership();
      await this.pause();
    }
    this.requireLeadership();
    return this.viewWith(answers);
  }

  /**
   * The progress of moving clients off a node that was just told to leave, once the node has applied that.
   * @returns null if the node is down; `serving` if it has not confirmed in time
   * @throws LeadershipLost
   */
  async departureOf(nodeId: NodeId): Promise<Departure | null> {
    const untilMs = this.#clock.monotonicMs() + DRAIN_HEARD_MS_MAX;
    for (;;) {
      this.requireLeadership();
      const member = memberOf(this.viewWith(await this.answers()), nodeId);
      if (member === null || (member.health === null && !member.isActive)) return null;
      const departure = member.health === null ? NOT_HEARD : member.health.departure;
      if (departure.state !== 'serving' || this.#clock.monotonicMs() >= untilMs) return departure;
      await this.pause();
    }
  }

  get isSettled(): boolean {
    const { membership, isMembershipCommitted } = this.#replica.status();
    return isMembershipCommitted && !isJoint(membership.membership);
  }

  /**
   * Resolves when the membership at `index`, and any entry that follows from it, is committed and stable.
   * @throws LeadershipLost the next leader completes the change, and answers a repeated request
   */
  async untilSettled(index: LogIndex): Promise<void> {
    const untilMs = this.#clock.monotonicMs() + STEP_MS_MAX;
    for (;;) {
      this.requireLeadership();
      const { membership } = this.#replica.status();
      if (membership.index >= index && this.isSettled) return;
      if (this.#clock.monotonicMs() >= untilMs) {
        throw adminError('membershipUncommitted', {
          index: membership.index,
          timeoutMs: STEP_MS_MAX,
        });
      }
      await this.pause();
    }
  }

  /** @throws LeadershipLost if the outcome is unknown */
  async handOver(to: NodeId): Promise<void> {
    const outcome: TransferOutcome = await this.#replica.transferLeadership(to);
    switch (outcome.kind) {
      case 'handedOver':
        return;
      case 'unknown':
        throw new LeadershipLost();
      case 'aborted':
        throw adminError('transferTimedOut', { nodeId: to });
      case 'refused':
        // A drained leader also transfers by itself (drain-reconciler.ts). The request is repeated at the next leader.
        if (outcome.why === 'notLeader' || outcome.why === 'inProgress') throw new LeadershipLost();
        throw adminError('transferRefused', { nodeId: to, why: outcome.why });
      default:
        unreachable(outcome);
    }
  }

  requireLeadership(): void {
    if (this.#replica.leadership() === null) throw new LeadershipLost();
  }

  pause(): Promise<void> {
    return new Promise((resolve) => {
      this.#clock.setTimer(STEP_POLL_MS, resolve);
    });
  }
}
