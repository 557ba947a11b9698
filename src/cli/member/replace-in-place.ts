/**
 * `member replace --in-place`: a node has lost its disk, and its machine keeps the address. Two members cannot share an
 * address, so the old node is removed before the new one is added. Removing a dead voter costs no fault tolerance.
 */
import type { NodeId } from '../../base/units.ts';
import { delay } from '../../io/pause.ts';
import type { Allowance } from '../../protocol/admin/admin-plan.ts';
import type { MemberReport, MembersReport } from '../../protocol/admin/admin-report.ts';
import { locationOf } from '../../protocol/requests/sites.ts';
import { askGroup } from '../change/admin-question.ts';
import { catchupText } from '../change/catchup-output.ts';
import { POLL_INTERVAL_MS, runChange } from '../change/change.ts';
import { type ChangeFlags, WAIT_COPY_MS, waitOf } from '../change/change-options.ts';
import { CliError, errorReportOf, isTransient } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { Progress } from '../invocation/progress.ts';
import type { ProductionFlags } from '../production/production-flags.ts';
import { joinerFolder } from './joiner-folder.ts';

/** These last until the new node votes. `lessTolerance` is not among them: it would allow removing a live voter. */
export const IN_PLACE_RISKS: readonly Allowance[] = ['evenVoters', 'belowThree', 'lessSurvival'];

export interface InPlace {
  readonly oldNodeId: NodeId;
  readonly newNodeId: NodeId;
  readonly typed: string;
  readonly flags: ChangeFlags & ProductionFlags;
  /** Risks that the operator accepts for the new voter. */
  readonly allow: readonly Allowance[];
}

export async function replaceInPlace(invocation: Invocation, job: InPlace): Promise<CliExit> {
  const { oldNodeId, newNodeId, flags } = job;
  const { report } = await askGroup(invocation, { kind: 'members' });
  const [old, added] = [oldNodeId, newNodeId].map((id) =>
    report.members.find(({ nodeId }) => nodeId === id),
  );
  const obstacle = obstacleOf(job, report, old, added);
  if (obstacle !== null) {
    const [why, todo] = obstacle;
    const what = `replace ${oldNodeId} ${newNodeId}: refused, nothing was changed`;
    throw new CliError({ exit: CLI_EXIT.refused, what, why, todo });
  }
  // The preconditions hold for the first step, which changes the membership.
  const { ifConfig: _config, ifPlan: _plan, ...later } = flags;
  if (old !== undefined) {
    const exit = await exchange(invocation, job, old, later);
    if (exit !== CLI_EXIT.ok || flags.dryRun) return exit;
  } else if (added?.isJoining) {
    invocation.note(
      `If the token of ${newNodeId} is lost, \`mq-raft add ${newNodeId} --addr ${added.raftAddress}\` issues another.`,
    );
  }
  if ((old ?? added)?.isStandby) return CLI_EXIT.ok;
  return promote(invocation, { ...job, flags: old === undefined ? flags : later });
}

function obstacleOf(
  { oldNodeId, newNodeId }: InPlace,
  { removed }: MembersReport,
  old: MemberReport | undefined,
  added: MemberReport | undefined,
): readonly [why: string, todo: string] | null {
  if (removed.includes(newNodeId) || (old && added))
    return [`the node id ${newNodeId} is taken, and ids are never reused`, 'choose a new id'];
  if (old?.isLive)
    return [
      `${oldNodeId} is running`,
      'stop it, or replace it with another machine: --addr HOST:PORT --planned',
    ];
  if (old?.role === 'learner' && !old.isStandby)
    return [`${oldNodeId} is a learner`, `remove it, and add ${newNodeId}`];
  if (old !== undefined) return null;
  if (!removed.includes(oldNodeId))
    return [`${oldNodeId} is not a member`, 'see `mq-raft member list`'];
  const todo = `run \`mq-raft add ${newNodeId} --addr HOST:PORT\` with its region and zone, then rerun this command`;
  return added ? null : [`${oldNodeId} has been removed, so its address is unknown`, todo];
}

async function exchange(
  invocation: Invocation,
  { newNodeId, flags, typed }: InPlace,
  old: MemberReport,
  later: ChangeFlags,
): Promise<CliExit> {
  const { nodeId, raftAddress, isStandby } = old;
  const add = {
    kind: 'add',
    nodeId: newNodeId,
    raftAddress,
    ...locationOf(old),
    ...(isStandby && { isStandby }),
  } as const;
  const writeFolder = await joinerFolder(invocation, flags, add, [nodeId]);
  const role = isStandby
    ? ' as a standby'
    : ', and promoted once it has the log. The warnings about the number of voters apply only until then';
  invocation.note(
    `${nodeId} is removed first. Then ${newNodeId} is added at ${raftAddress}${role}.`,
  );
  const kind = { confirm: nodeId, allow: IN_PLACE_RISKS, hasNoRiskFlags: true, typed } as const;
  const exit = await runChange(invocation, { kind: 'remove', nodeIds: [nodeId] }, flags, kind);
  if (exit !== CLI_EXIT.ok || flags.dryRun) return exit;
  invocation.changesMade.push(`${nodeId} is removed`);
  return runChange(invocation, add, later, { confirm: null, writeFolder });
}

/** Waits until the new node has the log. */
async function promote(
  invocation: Invocation,
  { newNodeId: nodeId, flags, allow }: InPlace,
): Promise<CliExit> {
  const { clock, stderr } = invocation.environment;
  const kind = { confirm: null, allow: [...allow, 'evenVoters'], waitMs: WAIT_COPY_MS } as const;
  const waitMs = flags.dryRun ? null : waitOf(flags, kind);
  const deadlineAtMs = clock.monotonicMs() + (waitMs ?? 0);
  let text = `waiting for ${nodeId}`;
  const progress = new Progress(stderr, clock, () => text);
  try {
    for (; ; await delay(clock, POLL_INTERVAL_MS, invocation.signal)) {
      try {
        const { report } = await askGroup(invocation, { kind: 'catchup', nodeId });
        text = catchupText(report);
        if (report.state === 'caughtUp' || report.state === 'voting') {
          progress.stop();
          return await runChange(invocation, { kind: 'promote', nodeIds: [nodeId] }, flags, kind);
        }
      } catch (error) {
        if (
          !isTransient(errorReportOf(error, invocation.doing())) ||
          clock.monotonicMs() >= deadlineAtMs
        )
          throw error;
      }
      if (clock.monotonicMs() >= deadlineAtMs) break;
    }
  } finally {
    progress.stop();
  }
  invocation.note(`under way: ${text}\nRerun the command to make ${nodeId} a voter.`);
  return waitMs === null ? CLI_EXIT.ok : CLI_EXIT.pending;
}
