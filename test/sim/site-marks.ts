/** The situations of note (marks.ts) that concern sites. */
import { incarnationOf } from '../../src/raft/incarnation.ts';
import { isJoint } from '../../src/raft/membership.ts';
import type { Step } from './checkers/observers.ts';
import type { Mark } from './marks.ts';

export function siteMarksOf({ node, input, effects, before, after }: Step): readonly Mark[] {
  const [was, is] = [before.membership.membership, after.membership.membership];
  if (is.members[0]?.region === undefined) return [];
  const marks: Mark[] = [];
  if (after.isSecondSiteMissing && !before.isSecondSiteMissing) marks.push('secondSiteMissing');
  if (input.kind === 'changeMembership' && was.policy !== undefined && is.policy === undefined) {
    if (node.termAt(before.commitIndex) !== before.term) marks.push('liftedBeforeOwnCommit');
    if (isJoint(is)) marks.push('liftedInJointPhase');
  }
  const isCut = after.membership.index < before.membership.index;
  if (isCut && was.policy === undefined && is.policy !== undefined) marks.push('liftingRolledBack');
  const isPassedOn = effects.some(
    (one) => one.kind === 'send' && one.message.kind === 'campaignNow',
  );
  if (isPassedOn && is.learners.includes(node.id)) marks.push('demotedLeaderHandedOver');
  if (input.kind === 'force' && was !== is) marks.push(was.incarnation ? 'forcedAgain' : 'forced');
  if (after.supersededBy !== null && before.supersededBy === null) marks.push('superseded');
  const isAdopted =
    input.kind === 'receive' && incarnationOf(after.term) > incarnationOf(before.term);
  if (isAdopted) marks.push('newLearnerAdoptedIncarnation');
  return marks;
}
