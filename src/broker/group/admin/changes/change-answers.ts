/** Builds the answer to an operator's change. */

import type { NodeId } from '../../../../base/units.ts';
import type { AdminChange, ChangedResponse } from '../../../../protocol/admin/admin.ts';
import { type Check, type Plan, sentenceFields } from '../../../../protocol/admin/admin-plan.ts';
import type { Departure } from '../../../../protocol/admin/admin-report.ts';
import { type Worded, worded } from '../../../../protocol/failures/reasons.ts';
import { actionOf } from '../plan/desired-membership.ts';
import { type GroupView, memberOf } from '../view/group-view.ts';
import type { Words } from './admin-log.ts';

export interface Decision {
  readonly view: GroupView;
  readonly plan: Plan;
  readonly checks: readonly Check[];
  readonly words: Omit<Words, 'phase'>;
}

export function done({ view, plan, checks }: Decision, message: Worded): ChangedResponse {
  return changed('done', message, view, plan, checks);
}

export function alreadySo({ view, plan }: Decision, change: AdminChange): ChangedResponse {
  const message =
    change.kind === 'drain'
      ? drainMessage(change.nodeId, memberOf(view, change.nodeId)?.health?.departure ?? null)
      : worded('alreadySo', { action: actionOf(change) });
  return changed('alreadySo', message, view, plan, []);
}

export function awaitingClients(
  nodeId: NodeId,
  departure: Departure,
  { view, plan, checks }: Omit<Decision, 'words'>,
): ChangedResponse {
  const message = drainMessage(nodeId, departure);
  return { ...changed('pending', message, view, plan, checks), phase: 'leave' };
}

/** @param departure null if the node is down */
export function drainMessage(nodeId: NodeId, departure: Departure | null): Worded {
  const { state, userCount } = departure ?? { state: 'left', userCount: 0 };
  const users = worded(userCount === 1 ? 'oneClientLeft' : 'clientsLeft', { count: userCount });
  if (state === 'left') {
    return worded('drainedAndLeft', {
      nodeId,
      clients: userCount === 0 ? worded('noClientLeft') : users,
    });
  }
  // The message must fit in one terminal line, where it is redrawn repeatedly.
  return userCount === 0
    ? worded('drainedAwaitingRoutes', { nodeId })
    : worded('drainedInUse', { nodeId, clients: users });
}

export function changed(
  state: ChangedResponse['state'],
  message: Worded,
  view: GroupView,
  plan: Plan,
  checks: readonly Check[],
): ChangedResponse {
  const { configIndex } = view;
  const shown = { plan, checks: checks.filter(({ verdict }) => verdict === 'warning') };
  return {
    kind: 'changed',
    state,
    ...sentenceFields(message),
    phase: '',
    configIndex,
    ...shown,
    progress: null,
    ticket: null,
  };
}
