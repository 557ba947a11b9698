/**
 * A drained node should not lead. If it wins an election anyway, perhaps as the only eligible node, it serves and
 * transfers leadership as soon as another voter is fit.
 */

import type { Clock } from '../../../../io/clock.ts';
import type { Replica } from '../../../../replica/replica.ts';
import { DRAIN_PERIOD_MS } from '../limits.ts';
import { bestSuccessor } from '../plan/plan.ts';
import type { GroupObserver } from '../view/group-observer.ts';
import { LeaderTimer } from './leader-timer.ts';

export function keepDrainedFromLeading(
  replica: Replica,
  clock: Clock,
  observer: GroupObserver,
): LeaderTimer {
  const { nodeId } = replica.status();
  const isDrained = () => replica.state.admin.isDrained(nodeId);
  const timer = new LeaderTimer(replica, clock, {
    delayMs: () => (isDrained() ? DRAIN_PERIOD_MS : null),
    run: async () => {
      if (!isDrained() || replica.status().transferTo !== null) return;
      const successor = bestSuccessor(observer.glance(), [nodeId]);
      // If the transfer fails, the next run tries again.
      if (successor !== null) await replica.transferLeadership(successor);
    },
  });
  replica.onApplied(() => timer.wake());
  return timer;
}
