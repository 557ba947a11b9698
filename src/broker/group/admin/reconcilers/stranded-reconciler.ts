/**
 * Records the members that have committed entries which this log lacks (replica/stranding.ts). Such a member may not know:
 * it refuses a leader whose disk it recognises as rolled back, and never sees its entries. So the leader compares too.
 *
 * Retention may pass the fork before the member returns, so the extent of the terms is recorded while it is away.
 */
import { CorruptionError } from '../../../../base/errors.ts';
import { LogIndex, Term } from '../../../../base/units.ts';
import type { Clock } from '../../../../io/clock.ts';
import type { NodeHealth } from '../../../../protocol/admin/admin-report.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { incarnationOf } from '../../../../raft/incarnation.ts';
import type { Replica } from '../../../../replica/replica.ts';
import { contradicts } from '../../../../replica/stranding.ts';
import { EntriesGone } from '../../../../store/log/commit-log.ts';
import { strandedMembers } from '../../../../store/state/features/reconcile/stranded-members.ts';
import { termBounds, termRuns } from '../../../../store/state/features/reconcile/term-runs.ts';
import type { Proposer } from '../../core/leader/proposer.ts';
import { recordTerms } from '../../recovery/reconcile/term-history.ts';
import { STRANDED_POLL_MS } from '../limits.ts';
import type { GroupObserver } from '../view/group-observer.ts';
import { LeaderTimer } from './leader-timer.ts';

export interface StrandedReconcilerOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly observer: GroupObserver;
  readonly proposer: Proposer;
}

export function recordStranded(options: StrandedReconcilerOptions): LeaderTimer {
  const task = { delayMs: () => STRANDED_POLL_MS, run: () => look(options) };
  return new LeaderTimer(options.replica, options.clock, task);
}

async function look({ replica, observer, proposer }: StrandedReconcilerOptions): Promise<void> {
  if (replica.state.featureLevel < LEVEL_OF.strandedMembers) return;
  const term = proposer.requireTerm();
  const rows = replica.state.rows(strandedMembers);
  const { peers, membership } = replica.status();
  const away = peers.filter(({ isActive, nodeId }) => !isActive && rows.get({ nodeId }) === null);
  if (away.length === 0) return;
  await recordTerms({ replica, proposer, state: replica.state });
  const answers = await observer.answers((id) => away.some(({ nodeId }) => nodeId === id));
  for (const { nodeId, storeUuid } of membership.membership.members) {
    const health = answers.get(nodeId)?.health;
    if (!health || (storeUuid !== null && health.storeUuid !== storeUuid)) continue;
    if (!health.isStranded && !(await lacksApplied(replica, health))) continue;
    const { directory = '' } = health;
    await proposer.proposeCommand(term, {
      kind: 'strandedPut',
      nodeId,
      directory,
      isSettled: false,
    });
  }
}

/**
 * Whether this log lacks an entry that the member has applied. The read barrier proves that this node still leads, and
 * so should have every such entry.
 */
async function lacksApplied(replica: Replica, health: NodeHealth): Promise<boolean> {
  if (incarnationOf(health.term) !== incarnationOf(replica.term())) return false;
  const barrier = await replica.readBarrier();
  if (barrier.kind !== 'ok') return false;
  if (health.appliedIndex > replica.status().commitIndex) return true;
  if (health.appliedTerm === undefined) return false;
  const applied = { index: LogIndex(health.appliedIndex), term: Term(health.appliedTerm) };
  const own = await termAt(replica, applied.index);
  if (own !== null) return own !== applied.term;
  return termBounds(replica.state.rows(termRuns)).some((each) => contradicts(each, applied));
}

/** @returns null if retention has removed the entry */
async function termAt(replica: Replica, index: LogIndex): Promise<Term | null> {
  const { firstIndex, appliedIndex } = replica.status();
  if (index < firstIndex || index > appliedIndex) return null;
  try {
    const [entry] = await replica.log.readEntries(index, index, 1);
    return entry?.desc.term ?? null;
  } catch (error) {
    // The read has reported the damage, and the next run tries again.
    if (error instanceof EntriesGone || error instanceof CorruptionError) return null;
    throw error;
  }
}
