/** The steps of a change, with the quorum at each step and the progress so far. */

import { unreachable } from '../../../../base/assert.ts';
import { crc32 } from '../../../../base/crc32.ts';
import type { NodeId } from '../../../../base/units.ts';
import type { AdminChange } from '../../../../protocol/admin/admin.ts';
import {
  type Plan,
  type PlanStep,
  type QuorumArithmetic,
  type StepKind,
  sentenceFields,
} from '../../../../protocol/admin/admin-plan.ts';
import { joined, verbatim, type Worded, worded } from '../../../../protocol/failures/reasons.ts';
import { HANDOVER_LAG_BYTES_MAX } from '../../../../raft/limits.ts';
import { standbysOf } from '../../../../raft/standbys.ts';
import {
  canLead,
  type GroupView,
  isWell,
  isWellIn,
  type MemberView,
  memberOf,
} from '../view/group-view.ts';
import { priorityOf } from '../view/leader-priority.ts';
import {
  actionOf,
  type Course,
  courseOf,
  type DesiredMembership,
  isKnown,
  resumedBy,
} from './desired-membership.ts';
import { arithmeticOf, setText } from './quorum-arithmetic.ts';
import { requireStep } from './requirement.ts';
import { siteDraft } from './site-change.ts';
import { mustBuildFirst, promotionLagMax } from './target-checks.ts';

const HASH_DIGITS = 8;
const RESUME_STEPS = {
  queues: worded('resumeQueues'),
  deletion: worded('resumeDeletion'),
  timers: worded('resumeTimers'),
  freeStarts: worded('resumeFreeStarts'),
} as const;
const encoder = new TextEncoder();

/** A step whose state is not assigned yet. */
interface Draft {
  readonly kind: StepKind;
  readonly sentence: Worded;
  readonly isDone: boolean;
  readonly quorums?: readonly QuorumArithmetic[];
  readonly bytes?: number;
}

export function planOf(change: AdminChange, view: GroupView): Plan {
  const action = actionOf(change);
  const drafts = draftsOf(change, view);
  const nextAt = drafts.findIndex(({ isDone }) => !isDone);
  const steps = drafts.map(({ kind, sentence, quorums, bytes }, i): PlanStep => {
    const status = nextAt === -1 || i < nextAt ? 'done' : i === nextAt ? 'now' : 'later';
    return {
      kind,
      ...sentenceFields(sentence),
      status,
      quorums: quorums ?? [],
      bytes: bytes ?? null,
    };
  });
  return { hash: hashOf(action, view, steps), configIndex: view.configIndex, action, steps };
}

export function nextStepOf({ steps }: Plan): PlanStep | null {
  return steps.find(({ status }) => status === 'now') ?? null;
}

/** Covers what is decided, not what is observed: sizes, liveness and leadership change from second to second. */
function hashOf(action: string, { configIndex }: GroupView, steps: readonly PlanStep[]): string {
  // Leave out finished steps and the leadership transfer. A leader that drains itself may step down before it answers,
  // and the next leader must compute the same hash.
  const left = steps.filter(
    ({ kind, status }) => kind === 'drain' || (status !== 'done' && kind !== 'handOver'),
  );
  const parts = [action, String(configIndex), ...left.map(({ kind, sentence }) => kind + sentence)];
  return crc32(encoder.encode(parts.join('\n')))
    .toString(16)
    .padStart(HASH_DIGITS, '0');
}

function draftsOf(change: AdminChange, view: GroupView): readonly Draft[] {
  switch (change.kind) {
    case 'add':
      return [
        { ...addDraft(change.nodeId, view, change), isDone: courseOf(change, view).isReached },
      ];
    case 'switchOver':
      return switchOverDrafts(change.region, courseOf(change, view), view);
    case 'promote':
    case 'remove':
    case 'replace':
      return membershipDrafts(change, view);
    case 'transfer': {
      const to = change.to ?? bestSuccessor(view, [view.self]);
      const isDone = change.to === view.self;
      return [
        {
          kind: 'handOver',
          sentence: to === null ? worded('handOver') : worded('handOverTo', { nodeId: to }),
          isDone,
        },
      ];
    }
    case 'drain':
      return drainDrafts(change.nodeId, view);
    case 'undrain': {
      const isDone = !view.drained.includes(change.nodeId);
      const sentence = worded('letLeadAgain', { nodeId: change.nodeId });
      return [{ kind: 'undrain', sentence, isDone }];
    }
    case 'snapshot':
      return [oneDraft('snapshot', worded('takeSnapshot', { nodeId: change.nodeId }))];
    case 'scrub':
      return [oneDraft('scrub', worded('scrubLog', { nodeId: change.nodeId }))];
    case 'finalizeFeatures': {
      const isDone = view.featureLevel >= change.level;
      const sentence = worded('raiseLevel', { from: view.featureLevel, to: change.level });
      return [{ kind: 'features', sentence, isDone }];
    }
    case 'unlock': {
      const what = view.lock === null ? worded('theOperation') : verbatim(`"${view.lock.action}"`);
      return [{ kind: 'unlock', sentence: worded('giveUp', { what }), isDone: view.lock === null }];
    }
    case 'require':
      return [requireStep(change, view)];
    case 'setSites':
    case 'locate':
    case 'lift':
      return [siteDraft(change, view)];
    case 'resume':
      return resumedBy(change, view).map((pause) => oneDraft('resume', RESUME_STEPS[pause]));
    case 'rollingRestart':
      return restartDrafts(view);
    default:
      return unreachable(change);
  }
}

function oneDraft(kind: StepKind, sentence: Worded): Draft {
  return { kind, sentence, isDone: false };
}

function quorumNow(view: GroupView): readonly QuorumArithmetic[] {
  return [arithmeticOf(view.membership.voters, isWellIn(view))];
}

function addDraft(
  nodeId: NodeId,
  view: GroupView,
  { isStandby, region }: Pick<Extract<AdminChange, { kind: 'add' }>, 'isStandby' | 'region'>,
): Draft {
  const added = isStandby ? worded('addStandby', { nodeId }) : worded('addLearner', { nodeId });
  const sentence = region === undefined ? added : worded('inRegion', { added, region });
  return { kind: 'addLearner', sentence, isDone: isKnown(view, nodeId), quorums: quorumNow(view) };
}

function membershipDrafts(change: DesiredMembership, view: GroupView): readonly Draft[] {
  const course = courseOf(change, view);
  const { joiners, leavers } = course;
  const drafts: Draft[] = [];
  if (change.kind === 'replace') drafts.push(addDraft(change.newNodeId, view, change));
  drafts.push(...joiners.flatMap((joiner) => arrivalDrafts(joiner, course, view)));
  const learners = leavers.filter((id) => view.membership.learners.includes(id));
  if (learners.length > 0 && isOfLearnersOnly(course)) {
    const sentence = worded(learners.length === 1 ? 'dropLearner' : 'dropLearners', {
      nodeIds: learners.join(', '),
    });
    drafts.push({ kind: 'removeLearner', sentence, isDone: false, quorums: quorumNow(view) });
  } else {
    if (leavers.includes(view.self) && !course.isInJoint) {
      const successor = bestSuccessor(view, leavers);
      const sentence =
        successor === null
          ? worded('handsOver', { nodeId: view.self })
          : worded('handsOverToSuccessor', { nodeId: view.self, successor });
      drafts.push({ kind: 'handOver', sentence, isDone: false });
    }
    drafts.push(...jointDrafts(course, view));
  }
  for (const leaver of leavers) {
    const store = memberOf(view, leaver)?.storeUuid ?? null;
    const name =
      store === null ? verbatim(leaver) : worded('nodeWithStore', { nodeId: leaver, store });
    const sentence = worded('neverRejoins', { name });
    drafts.push({ kind: 'tombstone', sentence, isDone: course.isReached });
  }
  return drafts;
}

/** The Raft core passes leadership on as the joint phase ends. */
function switchOverDrafts(region: string, course: Course, view: GroupView): readonly Draft[] {
  const arrivals = course.joiners.flatMap((joiner) => arrivalDrafts(joiner, course, view));
  const leads = worded('regionLeads', { region });
  const sentence =
    course.demoted.length === 0
      ? leads
      : joined('clauses', [leads, worded('standBy', { nodeIds: course.demoted.join(', ') })]);
  return [
    ...arrivals.filter(({ kind, isDone }) => kind === 'catchUp' || !isDone),
    ...jointDrafts(course, view),
    { kind: 'handOver', sentence, isDone: course.isReached },
  ];
}

/** No voter joins or leaves. */
function isOfLearnersOnly({ votersNow, votersAfter, isInJoint }: Course): boolean {
  return !isInJoint && votersNow.join() === votersAfter.join();
}

/** The first future voter that is not connected yet or lags too far. */
export function awaitedOf(course: Course, view: GroupView): NodeId | null {
  const isAwaited = (id: NodeId) => arrivalDrafts(id, course, view).some(({ isDone }) => !isDone);
  return course.joiners.find(isAwaited) ?? null;
}

function arrivalDrafts(joiner: NodeId, course: Course, view: GroupView): readonly Draft[] {
  const member = memberOf(view, joiner);
  const isVoter = view.membership.voters.includes(joiner);
  const lagBytes = member?.lagBytes ?? view.logSizeBytes;
  const isHere = member !== null && (member.storeUuid !== null || member.isMet);
  const isFit = mustBuildFirst(course, view) ? canLead : isWell;
  return [
    {
      kind: 'join',
      sentence: worded('startWithToken', { nodeId: joiner }),
      isDone: isVoter || isHere,
    },
    {
      kind: 'catchUp',
      sentence: worded('copiesLog', { nodeId: joiner }),
      // Stricter than `isWell`: the Raft core promotes no node that lags further.
      isDone: isVoter || (isHere && isFit(member) && lagBytes <= promotionLagMax(joiner, view)),
      bytes: isVoter ? 0 : lagBytes,
    },
  ];
}

function jointDrafts(course: Course, view: GroupView): readonly Draft[] {
  const { outgoing } = view.membership;
  const { votersAfter, isInJoint, isReached } = course;
  const before = outgoing.length > 0 ? outgoing : course.votersNow;
  const isLive = isWellIn(view);
  const sets = [arithmeticOf(before, isLive), arithmeticOf(votersAfter, isLive)];
  return [
    {
      kind: 'joint',
      sentence: worded('bothDecide', { before: setText(before), after: setText(votersAfter) }),
      isDone: isInJoint || isReached,
      quorums: sets,
    },
    {
      kind: 'leaveJoint',
      sentence: worded('setDecides', { voters: setText(votersAfter) }),
      isDone: isReached,
      quorums: sets.slice(1),
    },
  ];
}

function drainDrafts(nodeId: NodeId, view: GroupView): readonly Draft[] {
  const isDrained = view.drained.includes(nodeId);
  const sentence = worded('leadsNotWhileDrained', { nodeId });
  const drafts: Draft[] = [{ kind: 'drain', sentence, isDone: isDrained }];
  if (nodeId === view.self) {
    const successor = bestSuccessor(view, [nodeId]);
    const to = successor === null ? worded('somebodyElse') : verbatim(successor);
    drafts.push({
      kind: 'handOver',
      sentence: worded('handsOverTo', { nodeId, to }),
      isDone: false,
    });
  }
  const isDone = isDrained && hasLeft(view, nodeId);
  return [...drafts, { kind: 'leave', sentence: worded('clientsLeave', { nodeId }), isDone }];
}

/** A node that is down or does not report its clients is not waited for; one that is only late is asked again. */
function hasLeft(view: GroupView, nodeId: NodeId): boolean {
  const member = memberOf(view, nodeId);
  if (member === null || member.health === null) return member?.isActive !== true;
  return member.health.departure.state === 'left';
}

/** Standbys restart first and the leader last, so leadership moves only once. */
function restartDrafts(view: GroupView): readonly Draft[] {
  const { voters } = view.membership;
  const order = [
    ...voters.filter((id) => id !== view.self),
    ...voters.filter((id) => id === view.self),
  ];
  const isLive = isWellIn(view);
  const ofStandbys = standbysOf(view.membership).flatMap(({ nodeId }) => [
    oneDraft('restart', worded('restartUnlessSilent', { nodeId })),
    oneDraft('gate', worded('waitUntilCaughtUp', { nodeId })),
  ]);
  const ofVoters = order.flatMap((nodeId): readonly Draft[] => {
    const without = arithmeticOf(voters, (id) => id !== nodeId && isLive(id));
    return [
      oneDraft('drain', verbatim(`mq-raft drain ${nodeId}`)),
      oneDraft('leave', worded('waitForClients', { nodeId })),
      { ...oneDraft('restart', worded('restartProcess', { nodeId })), quorums: [without] },
      {
        ...oneDraft('gate', worded('waitUntilGreen', { nodeId })),
        quorums: quorumNow(view),
      },
      oneDraft('undrain', verbatim(`mq-raft undrain ${nodeId}`)),
    ];
  });
  return [...ofStandbys, ...ofVoters];
}

/** The best next leader: healthy, not drained, in the best leader zone, with the longest log. Ties go to the first by name. */
export function bestSuccessor(view: GroupView, except: readonly NodeId[]): NodeId | null {
  const fit = view.membership.voters.flatMap((nodeId) => {
    const member = memberOf(view, nodeId);
    const isOut = except.includes(nodeId) || view.drained.includes(nodeId);
    return member === null || member.isSelf || isOut || !canLead(member) ? [] : [member];
  });
  // The Raft core hands over to no node that lags further, whatever its priority.
  const rankOf = ({ nodeId, lagBytes }: MemberView): number =>
    lagBytes <= HANDOVER_LAG_BYTES_MAX ? priorityOf(view.membership, nodeId) : -1;
  const [best] = fit.toSorted(
    (a, b) => rankOf(b) - rankOf(a) || a.lagBytes - b.lagBytes || (a.nodeId < b.nodeId ? -1 : 1),
  );
  return best?.nodeId ?? null;
}
