/** What `mq-raft site reconcile` needs for the log of a member whose committed entries this broker group lacks. */
import { NodeId } from '../../../../base/units.ts';
import type { TermHistory } from '../../../../protocol/requests/reconcile.ts';
import { strandedMembers } from '../../../../store/state/features/reconcile/stranded-members.ts';
import type { GroupContext } from '../../core/context.ts';
import { laterRuns } from './term-history.ts';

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
  return members.length === 0
    ? {}
    : { stranded: { members, runs: await laterRuns(context, undefined) } };
}

export async function settleStranded(
  context: GroupContext,
  nodeIds: readonly string[],
): Promise<void> {
  const { proposer } = context;
  for (const { nodeId, directory, isSettled } of everStranded(context)) {
    if (isSettled || !nodeIds.includes(nodeId)) continue;
    const settled = { nodeId: NodeId(nodeId), directory, isSettled: true };
    await proposer.proposeCommand(proposer.requireTerm(), { kind: 'strandedPut', ...settled });
  }
}
