/**
 * Counts the copies of committed entries. A copy counts if its node is active, no part of its log is under repair, and
 * this leader knows the entry to be durable there: from its own fsync, or from an acknowledgement in this term.
 *
 * No entry of a damaged log counts, since the leader does not know which are intact. Nor does a silent node, whose disk
 * may have failed. Entries that retention removed are not a loss.
 */

import { shellWord } from '../../../../base/shell-word.ts';
import type { NodeId } from '../../../../base/units.ts';
import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import {
  joined,
  namesOr,
  verbatim,
  type Worded,
  worded,
} from '../../../../protocol/failures/reasons.ts';
import { type GroupView, isUnderRepair, type MemberView, memberOf } from '../view/group-view.ts';
import { check, checkOf } from './check-builder.ts';
import type { Course } from './desired-membership.ts';

/** The highest committed index that the member is known to have. */
function provenIndexOf(member: MemberView, { commitIndex }: GroupView): number {
  const counts = member.isActive && !isUnderRepair(member);
  return counts ? Math.min(member.durableIndex, commitIndex) : 0;
}

/** A remaining voter must have every committed entry, so that no leaving node takes the only copy. */
export function soleCopyCheck({ leavers, votersAfter }: Course, view: GroupView): Check {
  const staying = view.members.filter(({ nodeId }) => votersAfter.includes(nodeId));
  const best = bestOf(staying, view);
  const provenIndex = best === null ? 0 : provenIndexOf(best, view);
  const missing = rangePhrase(provenIndex, view);
  const isSafe = missing === null;
  return check('soleCopy', isSafe, {
    subject: isSafe ? null : (leavers[0] ?? null),
    observed: isSafe
      ? worded('copyStays', {
          holder: namesOr(best === null ? [] : [best.nodeId], 'nobody'),
          index: view.commitIndex,
        })
      : worded('onlyCopyLeaves', {
          missing,
          proven: provenPhrase(staying, view),
          leavers: leavers.join(', '),
        }),
    limit: worded('needsRemainingCopy', { index: view.commitIndex }),
    remedy: worded('letVoterCatchUp'),
  });
}

/**
 * No check for members that are not stranded.
 * @param isGivenUp the operator accepts the loss
 */
export function strandedChecks(
  view: GroupView,
  nodeIds: readonly NodeId[],
  isGivenUp = false,
): readonly Check[] {
  const leader = memberOf(view, view.self);
  const address = leader?.raftAddress ?? '';
  return (view.stranded ?? [])
    .filter(({ nodeId }) => nodeIds.includes(nodeId))
    .map(({ nodeId, directory }) =>
      checkOf('soleCopy', isGivenUp ? 'warning' : 'failed', {
        subject: nodeId,
        observed: worded('isStranded', { nodeId }),
        limit: worded('needsAllCommitted'),
        remedy: worded('reconcileStranded', {
          nodeId,
          command: `mq-raft site reconcile ${shellWord(directory || 'DIRECTORY')} --resend --endpoints ${shellWord(address)}`,
        }),
      }),
    );
}

/** For `check`: losing any one disk must lose no entry. A group of one only gets a warning. */
export function twoCopiesCheck(view: GroupView): Check {
  const { members, membership } = view;
  const proven = members.map((member) => provenIndexOf(member, view)).toSorted((a, b) => b - a);
  const onceFrom = rangePhrase(proven[1] ?? 0, view);
  const isAlone = membership.voters.length === 1 && proven[0] === view.commitIndex;
  const holder = bestOf(members, view)?.nodeId ?? null;
  const verdict = onceFrom === null ? 'ok' : isAlone ? 'warning' : 'failed';
  return checkOf('twoCopies', verdict, {
    subject: verdict === 'ok' ? null : holder,
    observed:
      onceFrom === null
        ? worded('onTwoNodes', { index: view.commitIndex })
        : worded('belowTwoCopies', { missing: onceFrom, proven: provenPhrase(members, view) }),
    limit: worded('needsTwoCopies'),
    remedy: isAlone
      ? worded('addMembers')
      : worded('keepHolder', { holder: holder === null ? worded('anybody') : verbatim(holder) }),
  });
}

function bestOf(members: readonly MemberView[], view: GroupView): MemberView | null {
  const [best] = members.toSorted((a, b) => provenIndexOf(b, view) - provenIndexOf(a, view));
  return best ?? null;
}

/** `entries 501 to 1000`; null if no committed entry is beyond `provenIndex`. */
function rangePhrase(provenIndex: number, { commitIndex }: GroupView): Worded | null {
  return provenIndex >= commitIndex
    ? null
    : worded('entries', { from: provenIndex + 1, to: commitIndex });
}

/** `n1 up to 1000, n2 under repair, n3 silent`. */
function provenPhrase(members: readonly MemberView[], view: GroupView): Worded {
  const texts = members.map((member) => {
    const { nodeId, isActive } = member;
    if (!isActive) return worded('provenSilent', { nodeId });
    if (isUnderRepair(member)) return worded('provenUnderRepair', { nodeId });
    return worded('provenUpTo', { nodeId, index: provenIndexOf(member, view) });
  });
  return texts.length === 0 ? worded('nobodyStays') : joined('items', texts);
}
