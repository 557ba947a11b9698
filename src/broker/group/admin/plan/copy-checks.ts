/**
 * Counts the copies of committed entries. A copy counts if its node is active, no part of its log is under repair, and
 * this leader knows the entry to be durable there: from its own fsync, or from an acknowledgement in this term.
 *
 * No entry of a damaged log counts, since the leader does not know which are intact. Nor does a silent node, whose disk
 * may have failed. Entries that retention removed are not a loss.
 */
import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import { type GroupView, isUnderRepair, type MemberView } from '../view/group-view.ts';
import { check, checkOf } from './check-builder.ts';
import type { Course } from './desired-membership.ts';

/** The highest committed index that the member is known to have. */
export function provenIndexOf(member: MemberView, { commitIndex }: GroupView): number {
  const counts = member.isActive && !isUnderRepair(member);
  return counts ? Math.min(member.durableIndex, commitIndex) : 0;
}

/** A remaining voter must have every committed entry, so that no leaving node takes the only copy. */
export function soleCopyCheck({ leavers, votersAfter }: Course, view: GroupView): Check {
  const staying = view.members.filter(({ nodeId }) => votersAfter.includes(nodeId));
  const best = bestOf(staying, view);
  const provenIndex = best === null ? 0 : provenIndexOf(best, view);
  const missing = rangeText(provenIndex, view);
  const isSafe = missing === null;
  return check('soleCopy', isSafe, {
    subject: isSafe ? null : (leavers[0] ?? null),
    observed: isSafe
      ? `${best?.nodeId ?? 'nobody'} stays and has everything up to ${view.commitIndex}`
      : `${missing} are proven on nobody who stays (${provenTexts(staying, view)}); ` +
        `${leavers.join(', ')} may have the only copy`,
    limit: `a remaining voter that answers, is undamaged and has everything up to ${view.commitIndex}`,
    remedy:
      'let a remaining voter catch up or repair its log first: `mq-raft status`, `mq-raft repair --status`',
  });
}

/** For `check`: losing any one disk must lose no entry. A group of one only gets a warning. */
export function twoCopiesCheck(view: GroupView): Check {
  const { members, membership } = view;
  const proven = members.map((member) => provenIndexOf(member, view)).toSorted((a, b) => b - a);
  const onceFrom = rangeText(proven[1] ?? 0, view);
  const isAlone = membership.voters.length === 1 && proven[0] === view.commitIndex;
  const holder = bestOf(members, view)?.nodeId ?? null;
  const verdict = onceFrom === null ? 'ok' : isAlone ? 'warning' : 'failed';
  return checkOf('twoCopies', verdict, {
    subject: verdict === 'ok' ? null : holder,
    observed:
      onceFrom === null
        ? `everything up to ${view.commitIndex} is on two nodes`
        : `${onceFrom} are proven on fewer than two nodes: ${provenTexts(members, view)}`,
    limit: 'two copies of everything that is committed, on undamaged nodes that answer',
    remedy: isAlone
      ? 'add members: what one disk holds is lost with it'
      : `do not stop ${holder ?? 'anybody'}; wait until another one has caught up or is repaired`,
  });
}

function bestOf(members: readonly MemberView[], view: GroupView): MemberView | null {
  const [best] = members.toSorted((a, b) => provenIndexOf(b, view) - provenIndexOf(a, view));
  return best ?? null;
}

/** `entries 501 to 1000`; null if no committed entry is beyond `provenIndex`. */
function rangeText(provenIndex: number, { commitIndex }: GroupView): string | null {
  return provenIndex >= commitIndex ? null : `entries ${provenIndex + 1} to ${commitIndex}`;
}

/** `n1 up to 1000, n2 under repair, n3 silent`. */
function provenTexts(members: readonly MemberView[], view: GroupView): string {
  const texts = members.map((member) => {
    const { nodeId, isActive } = member;
    if (!isActive) return `${nodeId} silent`;
    if (isUnderRepair(member)) return `${nodeId} under repair`;
    return `${nodeId} up to ${provenIndexOf(member, view)}`;
  });
  return texts.join(', ') || 'nobody stays';
}
