/** Builds checks, and holds those that several kinds of change share. */

import type { NodeId } from '../../../../base/units.ts';
import type { ChangeOptions } from '../../../../protocol/admin/admin.ts';
import {
  type Check,
  type CheckId,
  type CheckTexts,
  type CheckVerdict,
  checkTexts,
  type Plan,
  type QuorumArithmetic,
} from '../../../../protocol/admin/admin-plan.ts';
import {
  joined,
  verbatim,
  type Worded,
  withReason,
  worded,
} from '../../../../protocol/failures/reasons.ts';
import { isJoint } from '../../../../raft/membership.ts';
import { type GroupView, isUnderRepair, type MemberView } from '../view/group-view.ts';
import { arithmeticPhrase, canDecide } from './quorum-arithmetic.ts';

export interface CheckWords extends CheckTexts {
  readonly subject?: NodeId | null;
}

export function check(id: CheckId, isOk: boolean, words: CheckWords): Check {
  return checkOf(id, isOk ? 'ok' : 'failed', words);
}

export function checkOf(id: CheckId, verdict: CheckVerdict, words: CheckWords): Check {
  const remedy = verdict === 'ok' ? null : words.remedy;
  return { id, verdict, subject: words.subject ?? null, ...checkTexts({ ...words, remedy }) };
}

export function withRemedy(one: Check, remedy: Worded): Check {
  return { ...one, remedy: remedy.message, ...withReason(remedy, 'remedyReason') };
}

/** `n1: …; n2: …` */
export function perNode<Node extends { readonly nodeId: string }>(
  nodes: readonly Node[],
  detailOf: (node: Node) => Worded,
): Worded {
  return joined(
    'clauses',
    nodes.map((node) => worded('labelled', { label: node.nodeId, detail: detailOf(node) })),
  );
}

export function silenceOf({
  silence,
  silenceReason,
}: Pick<MemberView, 'silence' | 'silenceReason'>): Worded {
  return { message: silence, reason: silenceReason };
}

export function lockPhrase(lock: GroupView['lock']): Worded {
  if (lock === null) return worded('lockFree');
  const { action, owner, takenAtMs } = lock;
  return worded('lockHeldSince', { action, owner, time: new Date(takenAtMs).toISOString() });
}

/** Preconditions of every change. */
export function commonChecks(
  view: GroupView,
  options: ChangeOptions,
  plan: Plan,
  operationId: string,
): readonly Check[] {
  const { lock } = view;
  const isOurs = lock !== null && lock.operationId === operationId;
  const checks: Check[] = [
    check('ownTermCommitted', view.isOwnTermCommitted, {
      observed: view.isOwnTermCommitted
        ? worded('termCommitted', { term: view.term })
        : worded('termUncommitted', { term: view.term }),
      limit: worded('needsTermCommitted'),
      remedy: worded('askInAMoment'),
    }),
    checkOf('operatorLock', lock === null || isOurs || options.steal ? 'ok' : 'failed', {
      observed: lockPhrase(lock),
      limit: worded('needsOneOperation'),
      remedy:
        lock === null ? null : worded('letOwnerFinish', { owner: lock.owner, action: lock.action }),
    }),
  ];
  // A resumed operation finds its own entries, which must not block it.
  return isOurs ? checks : [...checks, ...unmovedChecks(view, options, plan)];
}

export function unmovedChecks(
  view: GroupView,
  options: ChangeOptions,
  plan: Plan,
): readonly Check[] {
  const checks: Check[] = [];
  if (options.ifConfig !== null) {
    checks.push(
      check('configUnmoved', options.ifConfig === view.configIndex, {
        observed: worded('configInForce', { index: view.configIndex }),
        limit: worded('config', { index: options.ifConfig }),
        remedy: worded('planAgain'),
      }),
    );
  }
  if (options.ifPlan !== null) {
    checks.push(
      check('planUnmoved', options.ifPlan === plan.hash, {
        observed: worded('planIsNow', { hash: plan.hash }),
        limit: worded('plan', { hash: options.ifPlan }),
        remedy: worded('lookAtPlan'),
      }),
    );
  }
  return checks;
}

/** Preconditions of every membership change. */
export function settledChecks(view: GroupView, isInOwnJoint: boolean): readonly Check[] {
  const { membership, isCommitted, configIndex, transferTo } = view;
  const isUnderWay = !isCommitted || isJoint(membership);
  return [
    check('noChangeInFlight', !isUnderWay || isInOwnJoint, {
      observed: isUnderWay
        ? isJoint(membership)
          ? worded('configJoint', { configIndex })
          : worded('configUncommitted', { configIndex })
        : worded('configStable', { configIndex }),
      limit: worded('needsOneChange'),
      remedy: worded('retryWhenComplete'),
    }),
    check('noTransferInProgress', transferTo === null, {
      observed:
        transferTo === null
          ? worded('leadershipStays')
          : worded('leadershipGoes', { nodeId: transferTo }),
      limit: worded('needsNoHandOver'),
      remedy: worded('askInASecond'),
    }),
  ];
}

export function quorumCheck(
  id: 'quorumBefore' | 'quorumDuring' | 'quorumAfter',
  sets: readonly QuorumArithmetic[],
  remedy: Worded,
): Check {
  return check(id, sets.every(canDecide), {
    observed: joined('clauses', sets.map(arithmeticPhrase)),
    limit: worded('needsMajorities'),
    remedy,
  });
}

export function repairCheck(view: GroupView, leavers: readonly NodeId[]): Check {
  const sick = view.members.filter((one) => isUnderRepair(one) && !leavers.includes(one.nodeId));
  return check('nobodyUnderRepair', sick.length === 0, {
    subject: sick[0]?.nodeId ?? null,
    observed:
      sick.length === 0
        ? worded('noneUnderRepair')
        : perNode(sick, (one) =>
            one.health === null ? silenceOf(one) : verbatim(one.health.repair),
          ),
    limit: worded('needsOnlyLeaverRepairing'),
    remedy: worded('waitForRepair'),
  });
}

export function hasFailed(checks: readonly Check[]): boolean {
  return checks.some(({ verdict }) => verdict === 'failed');
}
