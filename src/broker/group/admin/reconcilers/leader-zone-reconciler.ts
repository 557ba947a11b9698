/**
 * Moves leadership to a voter in a preferred zone, once that voter has been healthy for a while. It does not wait for
 * the other members: when the first zone is lost, leadership goes to the second.
 */

import type { NodeId } from '../../../../base/units.ts';
import type { Clock } from '../../../../io/clock.ts';
import type { NodeHealth } from '../../../../protocol/admin/admin-report.ts';
import { worded } from '../../../../protocol/failures/reasons.ts';
import type { Replica } from '../../../../replica/replica.ts';
import type { AdminLog } from '../changes/admin-log.ts';
import { freeBytesNeeded, LEADER_ZONES, OWN_ACTOR } from '../limits.ts';
import { bestSuccessor } from '../plan/plan.ts';
import type { GroupObserver } from '../view/group-observer.ts';
import { type GroupView, isWell } from '../view/group-view.ts';
import { priorityOf } from '../view/leader-priority.ts';
import { LeaderTimer } from './leader-timer.ts';

export interface LeaderZoneReconcilerOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly observer: GroupObserver;
  readonly log: AdminLog;
}

/** Invariant: `#fitSinceMs` has only voters that were fit at every check since that time, under this leader. */
export class LeaderZoneReconciler {
  readonly #options: LeaderZoneReconcilerOptions;
  readonly #timer: LeaderTimer;
  /** The preferred voters that are fit, and since when this leader has seen that. */
  #fitSinceMs = new Map<NodeId, number>();
  /** A transfer that fails holds up writes, so it is not repeated at once. */
  #triedAtMs = Number.NEGATIVE_INFINITY;
  /** The commit index at the previous look. */
  #committedBefore = 0;

  constructor(options: LeaderZoneReconcilerOptions) {
    this.#options = options;
    const { replica, clock } = options;
    replica.onLeadership(() => this.#fitSinceMs.clear());
    const hasZones = () => replica.status().membership.membership.policy?.leaderZones !== undefined;
    this.#timer = new LeaderTimer(replica, clock, {
      delayMs: () => (hasZones() ? LEADER_ZONES.pollPeriodMs : null),
      run: () => this.#poll(),
    });
    replica.onApplied(({ type }) => {
      if (type === 'config') this.#timer.wake();
    });
  }

  close(): void {
    this.#timer.close();
  }

  async #poll(): Promise<void> {
    const { replica, clock, observer, log } = this.#options;
    const { membership: logged, nodeId: self, peers } = replica.status();
    const { membership } = logged;
    const own = priorityOf(membership, self);
    const better = peers
      .filter(({ nodeId, isActive }) => isActive === true && membership.voters.includes(nodeId))
      .map(({ nodeId }) => nodeId)
      .filter((nodeId) => priorityOf(membership, nodeId) > own);
    if (membership.policy?.leaderZones === undefined || better.length === 0) {
      this.#fitSinceMs.clear();
      return;
    }
    const view = observer.viewWith(await observer.answers((nodeId) => better.includes(nodeId)));
    const nowMs = clock.monotonicMs();
    this.#noteFit(view, nowMs);
    const waitMs = own === 0 ? LEADER_ZONES.fitMsMinOutside : LEADER_ZONES.fitMsMin;
    const unproven = membership.voters.filter(
      (nodeId) => nowMs - (this.#fitSinceMs.get(nodeId) ?? nowMs) < waitMs,
    );
    const to = bestSuccessor(view, unproven);
    const isDue = nowMs - this.#triedAtMs >= LEADER_ZONES.fitMsMin;
    if (to === null || !isDue || view.transferTo !== null || !observer.isSettled) return;
    this.#triedAtMs = nowMs;
    const words = { actor: OWN_ACTOR, action: `transfer ${to}`, details: worded('toLeaderZone') };
    await log.write({ kind: 'note' }, { ...words, phase: 'begun' });
    await observer.handOver(to);
  }

  #noteFit({ members, drained, commitIndex }: GroupView, nowMs: number): void {
    const fit = members.filter(
      (member) =>
        isWell(member) &&
        !drained.includes(member.nodeId) &&
        member.health !== null &&
        canServe(member.health, this.#committedBefore),
    );
    const known = this.#fitSinceMs;
    this.#fitSinceMs = new Map(fit.map(({ nodeId }) => [nodeId, known.get(nodeId) ?? nowMs]));
    this.#committedBefore = commitIndex;
  }
}

/** A node that is stopping, is short of space or still rebuilds its state would lead, but not serve. */
function canServe(health: NodeHealth, committedBefore: number): boolean {
  const { appliedIndex, departure, diskFreeBytes, diskTotalBytes } = health;
  const hasRoom = diskFreeBytes === null || diskFreeBytes >= freeBytesNeeded(diskTotalBytes);
  return hasRoom && appliedIndex >= committedBefore && departure.state === 'serving';
}
