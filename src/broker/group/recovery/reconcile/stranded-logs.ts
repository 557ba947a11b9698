/** What `mq-raft site reconcile` needs for the log of a member whose committed entries this broker group lacks. */
import { NodeId } from '../../../../base/units.ts';
import { RECONCILE_LIMITS, type TermHistory } from '../../../../protocol/requests/reconcile.ts';
import { strandedMembers } from '../../../../store/state/features/reconcile/stranded-members.ts';
import type { GroupContext } from '../../core/context.ts';
import { rewindAfterFork } from '../../messaging/pull/reused-offsets.ts';
import { termRunsOf } from './term-history.ts';

/** Includes those that are settled or removed, so that the command can be repeated. */
export function everStranded({ state }: GroupContext) {
  return [...state.rows(strandedMembers).rows()];
}

export async function strandedHistory(
  context: GroupContext,
): Promise<Pick<TermHistory, 'stranded'>> {
  const { removed } = context.replica.status().membership.membership;
  const members = everStranded(context).map(({ nodeId, isSettled }) => ({
    nodeId,
    isSettled: isSettled || removed.includes(NodeId(nodeId)),
  }));
  if (members.length === 0) return {};
  const runs = (await termRunsOf(context)).slice(-RECONCILE_LIMITS.termsMax);
  return { stranded: { members, runs } };
}

/** @param forkOffset where their logs part from this one; absent if nothing was lost */
export async function settleStranded(
  context: GroupContext,
  nodeIds: readonly string[],
  forkOffset: number | undefined,
): Promise<void> {
  const { proposer } = context;
  for (const { nodeId, directory, isSettled } of everStranded(context)) {
    if (isSettled || !nodeIds.includes(nodeId)) continue;
    if (forkOffset !== undefined) await rewindAfterFork(context, forkOffset);
    const settled = { nodeId: NodeId(nodeId), directory, isSettled: true };
    await proposer.proposeCommand(proposer.requireTerm(), { kind: 'strandedPut', ...settled });
  }
}
