/**
 * Changing the members of the group while it works (Raft 6; thesis chapter 4), by joint consensus.
 *
 *     old -- change is appended --> joint(old, new) -- committed --> new -- committed --> done
 *
 * Both phases are in force from their append on. The second step is automatic, and made by the node that
 * leads then. Changes that leave the voters alone need one step only.
 *
 * One change at a time, none before an entry of the own term is committed (the bug of 2015: two
 * leaders, each with one uncommitted change, commit without common voter), and only on the
 * membership that the caller has seen (H20).
 *
 * The exception is a change that only weakens the two-site rule, which may be what keeps everything else from
 * committing. It repeats the sets of voters that are in force, so it changes no majority, like a no-op.
 */
import { assert } from '../base/assert.ts';
import type { NodeId } from '../base/units.ts';
import type { CoreState } from './core-state.ts';
import type { Input } from './effects.ts';
import { passOn } from './handover.ts';
import { appendMembership, hasRoomFor } from './leader-log.ts';
import {
  type ChangeProblem,
  isJoint,
  isStandby,
  isVoter,
  type Membership,
  type MembershipStep,
} from './membership.ts';
import { applySteps, leaveJoint } from './membership-change.ts';
import { lagBytesOf } from './peers.ts';
import { majorityOf } from './quorum.ts';
import { sendHeartbeats } from './replication.ts';
import { becomeFollower } from './role-change.ts';
import type { LeaderState } from './role-state.ts';
import { holdsTwoSites, problemOfRule, weakensRule, withPolicy } from './sites.ts';

export type ChangeInput = Extract<Input, { kind: 'changeMembership' }>;

export function onChangeMembership(state: CoreState, input: ChangeInput): void {
  const { tag } = input;
  const { role } = state;
  if (role.kind !== 'leader') {
    refuse(state, tag, [{ kind: 'notLeader' }]);
    return;
  }
  const { membership: current } = state.membership;
  const lifting = liftingIn(input.steps, current);
  const blockers = situationProblems(state, role, input);
  // During a change, judge the steps against the membership that it will end in.
  const settled = isJoint(current) ? leaveJoint(current) : current;
  const applied = applySteps(settled, input.steps);
  if (applied.kind === 'invalid') {
    refuse(state, tag, [...blockers, ...applied.problems]);
    return;
  }
  const membership = lifting === null ? applied.membership : withPolicy(current, lifting.policy);
  // Only in a joint phase can a lifting be unsound although `applySteps` accepts it.
  const reason = problemOfRule(membership);
  if (lifting !== null && reason !== null) {
    refuse(state, tag, [...blockers, { kind: 'invalidStep', step: lifting, reason }]);
    return;
  }
  const problems = [...blockers, ...fitnessProblems(state, role, input.steps, membership)];
  // A lifting needs no room, which may be full of entries that cannot commit without it. At most two follow each other.
  const { payloadSizeBytes } = state.config.describeMembership(membership);
  if (lifting === null && !hasRoomFor(state, role, payloadSizeBytes))
    problems.push({ kind: 'noRoom' });
  if (problems.length > 0) {
    refuse(state, tag, problems);
    return;
  }
  const index = appendMembership(state, role, membership);
  role.isSecondSiteMissing = false;
  state.outbox.notify({ kind: 'changeResult', tag, result: 'accepted', index, term: state.term });
}

/** Runs after a commit. It ends a joint phase, which may also end our own leadership. */
export function settleMembership(state: CoreState, leader: LeaderState): void {
  const { index, membership } = state.membership;
  if (index > state.commitIndex) return;
  if (isJoint(membership)) {
    appendMembership(state, leader, leaveJoint(membership));
    return;
  }
  if (isVoter(membership, state.self)) return;
  // Our removal or demotion is committed: send the commit index to the others, then step down.
  sendHeartbeats(state, leader);
  passOn(state, leader);
  becomeFollower(state, state.term, null);
}

function refuse(state: CoreState, tag: number, problems: readonly ChangeProblem[]): void {
  assert(problems.length > 0, 'a refusal has reasons');
  state.outbox.notify({ kind: 'changeResult', tag, result: 'refused', problems });
}

/** The step of a change that does nothing but weaken the two-site rule; null for any other change. */
function liftingIn(steps: readonly MembershipStep[], current: Membership) {
  const [step] = steps;
  const isAlone = step?.kind === 'setPolicy' && steps.length === 1;
  return isAlone && weakensRule(current.policy, step.policy) ? step : null;
}

function situationProblems(
  state: CoreState,
  leader: LeaderState,
  { ifMembershipIndex, steps }: ChangeInput,
): readonly ChangeProblem[] {
  const { index, membership } = state.membership;
  const { hasCommittedInOwnTerm } = state;
  const hasChangeInFlight = index > state.commitIndex || isJoint(membership);
  const problems: ChangeProblem[] = [];
  if (
    liftingIn(steps, membership) === null &&
    !state.rules.mayChangeMembership({ hasCommittedInOwnTerm, hasChangeInFlight })
  ) {
    if (!hasCommittedInOwnTerm) problems.push({ kind: 'ownTermNotCommitted' });
    if (hasChangeInFlight) problems.push({ kind: 'changeInFlight', index });
  }
  if (ifMembershipIndex !== index) {
    problems.push({ kind: 'membershipMoved', asked: ifMembershipIndex, current: index });
  }
  if (leader.handover !== null) {
    problems.push({ kind: 'transferInProgress', to: leader.handover.to });
  }
  return problems;
}

/** Checks that the group would still work after the change. */
function fitnessProblems(
  state: CoreState,
  leader: LeaderState,
  steps: readonly MembershipStep[],
  next: Membership,
): readonly ChangeProblem[] {
  const problems: ChangeProblem[] = [];
  for (const step of steps) {
    const progress = step.kind === 'promote' ? leader.peers.get(step.nodeId) : undefined;
    if (step.kind !== 'promote' || progress === undefined) continue;
    const lagBytes = lagBytesOf(state, progress);
    // A standby is far away: under load, it always lacks what is on the wire.
    const { handoverLagBytesMax, inflightSizeBytesMax } = state.config;
    const isFar = isStandby(state.membership.membership, step.nodeId);
    const isClose = lagBytes <= Math.max(handoverLagBytesMax, isFar ? inflightSizeBytesMax : 0);
    if (isClose && progress.isActive(state.nowTicks)) continue;
    problems.push({ kind: 'learnerBehind', nodeId: step.nodeId, lagBytes });
  }
  const isActive = (voter: NodeId): boolean =>
    voter === state.self || leader.peers.get(voter)?.isActive(state.nowTicks) === true;
  for (const set of state.rules.decidingSets(next)) {
    const active = set.filter(isActive).length;
    const needed = majorityOf(set.length);
    if (active < needed) problems.push({ kind: 'noQuorumAfter', active, needed });
  }
  if (!holdsTwoSites(next, isActive)) problems.push({ kind: 'noSecondSite' });
  return problems;
}
