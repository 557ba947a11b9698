/**
 * What a leader tells the other broker groups about where it runs and where it could go. Recent changes are read from
 * the audit trail of the group, so a new leader knows them too.
 */

import { machineOf } from '../../../../base/machine.ts';
import type { LeaderStanding } from '../../../../protocol/requests/machines.ts';
import { isStandby } from '../../../../raft/membership.ts';
import type { Replica } from '../../../../replica/replica.ts';
import type { AuditEvent } from '../../../../store/state/tables/admin/admin-view.ts';
import type { GroupContext } from '../../core/context.ts';
import { type Handlers, read } from '../../core/leader/handlers.ts';
import { OWN_ACTOR, SPREADING } from '../limits.ts';
import { viewOf } from '../view/build-view.ts';
import { canLead, type GroupView } from '../view/group-view.ts';
import { priorityOf } from '../view/leader-priority.ts';

/** @param isOn the setting `leader-spreading` */
export function spreadHandlers(
  { replica, time }: Pick<GroupContext, 'replica' | 'time'>,
  isOn: boolean,
): Handlers<'leaderStanding'> {
  return {
    leaderStanding: read(() => ({
      kind: 'leaderStanding',
      ...leaderStandingOf(replica, time.nowMs(), isOn),
    })),
  };
}

export function leaderStandingOf(replica: Replica, nowMs: number, isOn: boolean): LeaderStanding {
  const { admin } = replica.state;
  const from = Math.max(0, admin.lastSequence - SPREADING.eventsReadCount);
  const events = admin.eventsAfter(from, SPREADING.eventsReadCount);
  const standing = standingOf(viewOf(replica, new Map(), new Map()), events, nowMs);
  return isOn ? standing : { ...standing, successors: [] };
}

export function standingOf(
  view: GroupView,
  events: readonly Pick<AuditEvent, 'action' | 'actor' | 'atMs'>[],
  nowMs: number,
): LeaderStanding {
  const { drained, membership, self } = view;
  const isYounger = (event: { readonly atMs: number }, ms: number) => nowMs - event.atMs < ms;
  const isHeld =
    view.lock !== null ||
    !view.isCommitted ||
    drained.length > 0 ||
    !view.members.every((member) => canLead(member) || isStandby(membership, member.nodeId)) ||
    events.some((event) => isYounger(event, holdMsAfter(event)));
  const voters = membership.members.filter(({ nodeId }) => membership.voters.includes(nodeId));
  const priority = Math.max(...voters.map(({ nodeId }) => priorityOf(membership, nodeId)));
  // Leadership returns to a voter of the highest priority anyway, so it is spread only among those.
  const preferred = voters.filter(({ nodeId }) => priorityOf(membership, nodeId) === priority);
  const mayMove = !isHeld && preferred.some(({ nodeId }) => nodeId === self);
  const own = membership.members.find(({ nodeId }) => nodeId === self);
  const machine = machineOf(own?.raftAddress ?? '');
  return {
    machine,
    isMoving:
      view.transferTo !== null ||
      events.some((event) => isTransfer(event) && isYounger(event, SPREADING.settleMs)),
    successors: (mayMove ? preferred : [])
      .map(({ nodeId, raftAddress }) => ({ nodeId, machine: machineOf(raftAddress) }))
      .filter((successor) => successor.machine !== machine),
    drainedMachines: membership.members
      .filter(({ nodeId }) => drained.includes(nodeId))
      .map(({ raftAddress }) => machineOf(raftAddress)),
  };
}

function isTransfer({ action }: Pick<AuditEvent, 'action'>): boolean {
  return action.startsWith('transfer');
}

function holdMsAfter(event: Pick<AuditEvent, 'action' | 'actor'>): number {
  if (event.actor === OWN_ACTOR) return isTransfer(event) ? SPREADING.heldMs : 0;
  return isTransfer(event) ? SPREADING.heldAfterTransferMs : SPREADING.heldMs;
}
