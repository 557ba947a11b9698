/**
 * Records in the membership the regions and zones that members report. It only fills in what is missing: a wrong
 * setting must not change what the group survives, so a recorded location changes only by `site locate`.
 */

import type { NodeId } from '../../../../base/units.ts';
import type { Clock } from '../../../../io/clock.ts';
import {
  contradicts,
  type Location,
  locationOf,
  locationPhrase,
} from '../../../../protocol/requests/sites.ts';
import type { Member } from '../../../../raft/membership.ts';
import type { Replica } from '../../../../replica/replica.ts';
import type { AdminLog } from '../changes/admin-log.ts';
import { LOCATION_POLL_MS, OWN_ACTOR } from '../limits.ts';
import { perNode } from '../plan/check-builder.ts';
import type { GroupObserver } from '../view/group-observer.ts';
import { LeaderTimer } from './leader-timer.ts';

export interface LocationReconcilerOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly observer: GroupObserver;
  readonly log: AdminLog;
}

export function keepLocations(options: LocationReconcilerOptions): LeaderTimer {
  const { replica, clock } = options;
  /** Settings change only with a restart, so each start of a member is asked once. */
  const askedBoots = new Map<NodeId, string>();
  return new LeaderTimer(replica, clock, {
    delayMs: () => LOCATION_POLL_MS,
    run: async () => {
      await askNewStarts(options, askedBoots);
      await record(options);
    },
  });
}

/** @returns null if the report adds nothing, or contradicts the record */
function withReported(member: Member, reported: Location): Member | null {
  if (contradicts(member, reported)) return null;
  const next = { ...member, ...locationOf(reported) };
  return next.region === member.region && next.zone === member.zone ? null : next;
}

async function askNewStarts(
  { replica, observer }: LocationReconcilerOptions,
  askedBoots: Map<NodeId, string>,
): Promise<void> {
  const status = replica.status();
  const fresh = new Map<NodeId, string>();
  for (const { nodeId, bootId } of [status, ...status.peers]) {
    if (bootId !== null && askedBoots.get(nodeId) !== bootId) fresh.set(nodeId, bootId);
  }
  if (fresh.size === 0) return;
  const answers = await observer.answers((nodeId) => fresh.has(nodeId));
  for (const [nodeId, bootId] of fresh) {
    if (answers.get(nodeId)?.health != null) askedBoots.set(nodeId, bootId);
  }
}

async function record({ replica, observer, log }: LocationReconcilerOptions): Promise<void> {
  const { index, membership } = replica.status().membership;
  const located = membership.members.flatMap(
    (member) => withReported(member, observer.reported.get(member.nodeId) ?? {}) ?? [],
  );
  if (located.length === 0 || !observer.isSettled) return;
  const steps = located.map((member) => ({ kind: 'describe', member }) as const);
  const outcome = await replica.changeMembership(steps, index);
  // The next run tries again.
  if (outcome.kind === 'refused') return;
  await observer.untilSettled(outcome.index);
  const details = perNode(located, locationPhrase);
  const words = { actor: OWN_ACTOR, action: 'site locate', phase: 'done', details };
  await log.write({ kind: 'note' }, words);
}
