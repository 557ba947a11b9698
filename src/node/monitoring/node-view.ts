/** The part of a Replica that the HTTP endpoint reads. */
import type { Replica, ReplicaStatus } from '../../replica/replica.ts';
import type { DiskStats } from '../../store/log/commit-log.ts';
import type { DerivedState } from '../../store/state/derived-state.ts';
import type { HoldsView } from '../../store/state/features/holds/holds-view.ts';

export interface NodeView extends Pick<Replica, 'leadership' | 'onRoleChange'> {
  readonly state: Pick<DerivedState, 'topics' | 'groups'> & {
    readonly admin: Pick<DerivedState['admin'], 'paused'>;
    readonly holds: Pick<HoldsView, 'total' | 'earliestMs'>;
  };
  readonly log: { readonly diskStats: DiskStats };
  status(): ReplicaStatus;
}
