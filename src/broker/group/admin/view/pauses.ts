import type { Pause } from '../../../../protocol/admin/pause.ts';
import type { Replica, ReplicaStatus } from '../../../../replica/replica.ts';
import { awaitsRejoin } from '../../../../store/state/features/placement/histories.ts';

/** Lists the pauses in the order in which `resume` ends them, so a group that cannot rejoin deletes nothing. */
export function pausesOf(
  { state }: Pick<Replica, 'state'>,
  status: ReplicaStatus,
): readonly Pause[] {
  return awaitsRejoin(state, status) ? ['queues', ...state.admin.paused] : state.admin.paused;
}
