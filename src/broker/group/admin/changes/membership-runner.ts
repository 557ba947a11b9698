/**
 * Carries out membership changes step by step. Each step is derived from the current membership, so a repeated request
 * resumes the change at any leader.
 *
 * The operator lock is taken first. An immediate change releases it at the end; a change that waits for a new node
 * keeps it until the change is complete or aborted.
 */

import { assert, InvariantError, unreachable } from '../../../../base/assert.ts';
import { sizeText } from '../../../../base/size-text.ts';
import type { NodeId } from '../../../../base/units.ts';
import type {
  ChangedResponse,
  ChangeOptions,
  JoinTicket,
} from '../../../../protocol/admin/admin.ts';
import {
  type Check,
  type Plan,
  type PlanStep,
  sentenceFields,
} from '../../../../protocol/admin/admin-plan.ts';
import type { CatchupReport } from '../../../../protocol/admin/admin-report.ts';
import { joined, type Worded, worded } from '../../../../protocol/failures/reasons.ts';
import { locationOf } from '../../../../protocol/requests/sites.ts';
import type { MembershipStep } from '../../../../raft/membership.ts';
import type { Replica } from '../../../../replica/replica.ts';
import { LeadershipLost } from '../../../common/leadership-lost.ts';
import type { AdminOptions } from '../admin-ports.ts';
import { hasFailed } from '../plan/check-builder.ts';
import { checksOf } from '../plan/checks.ts';
import { checkOfProblem, isPassing } from '../plan/core-problems.ts';
import {
  type Course,
  coreSteps,
  courseOf,
  type DesiredMembership,
} from '../plan/desired-membership.ts';
import { awaitedOf, bestSuccessor, nextStepOf, planOf } from '../plan/plan.ts';
import type { CatchupMeter } from '../view/catchup-meter.ts';
import type { GroupObserver } from '../view/group-observer.ts';
import { type GroupView, isWell, memberOf } from '../view/group-view.ts';
import type { AdminLog, Words } from './admin-log.ts';
import { awaitingClients } from './change-answers.ts';

export interface MembershipRunnerOptions {
  readonly replica: Replica;
  readonly observer: GroupObserver;
  readonly log: AdminLog;
  readonly meter: CatchupMeter;
  readonly adminFrom: readonly string[];
  readonly security: AdminOptions['security'];
}

/** A running change that has passed its checks. */
export interface Undertaking {
  readonly change: DesiredMembership;
  readonly options: ChangeOptions;
  readonly operationId: string;
  readonly words: Omit<Words, 'phase'>;
  ticket: JoinTicket | null;
}

export type RunOutcome =
  | ChangedResponse
  | { readonly kind: 'refused'; readonly plan: Plan; readonly checks: readonly Check[] };

/** An upper bound on the steps of any change, including attempts that lost a race. */
const STEPS_MAX = 16;

export class MembershipRunner {
  readonly #options: MembershipRunnerOptions;

  constructor(options: MembershipRunnerOptions) {
    this.#options = options;
  }

  /** Requires that the lock is taken and that all checks passed on `first`. */
  async run(undertaking: Undertaking, first: GroupView): Promise<RunOutcome> {
    const { change } = undertaking;
    let view = first;
    for (let i = 0; i < STEPS_MAX; i++) {
      const plan = planOf(change, view);
      const step = nextStepOf(plan);
      if (step === null) return this.#finish(undertaking, view);
      const outcome = await this.#doStep(step, undertaking, view);
      if (outcome !== null) return outcome;
      view = await this.#options.observer.look();
      // Another leader may have given the lock to another operation meanwhile, so start over.
      if (view.term !== first.term) throw new LeadershipLost();
    }
    const plan = planOf(change, view);
    return this.#refuse(undertaking, plan, this.#checks(undertaking, view, plan));
  }

  /** @returns null if the step is done and the next one can follow */
  async #doStep(
    step: PlanStep,
    undertaking: Undertaking,
    view: GroupView,
  ): Promise<RunOutcome | null> {
    const { observer } = this.#options;
    switch (step.kind) {
      case 'addLearner':
        return this.#addLearner(undertaking, view);
      case 'join':
      case 'catchUp':
        return this.#wait(step, undertaking, view);
      case 'handOver': {
        const successor = bestSuccessor(view, courseOf(undertaking.change, view).leavers);
        assert(successor !== null, 'a leader leaves only when somebody can lead');
        await observer.handOver(successor);
        // The next leader continues when the request is repeated.
        throw new LeadershipLost();
      }
      case 'joint':
      case 'removeLearner':
        return this.#changeVoters(undertaking, view);
      case 'leaveJoint':
      case 'tombstone':
        await observer.untilSettled(view.configIndex);
        return null;
      case 'drain':
      case 'leave':
      case 'undrain':
      case 'restart':
      case 'gate':
      case 'snapshot':
      case 'scrub':
      case 'features':
      case 'unlock':
      case 'require':
      case 'sites':
      case 'resume':
        throw new InvariantError(`no step of a change of members: ${step.kind}`);
      default:
        return unreachable(step.kind);
    }
  }

  async #addLearner(undertaking: Undertaking, view: GroupView): Promise<RunOutcome | null> {
    const { change } = undertaking;
    assert(change.kind === 'add' || change.kind === 'replace', 'somebody new is added');
    const nodeId = change.kind === 'add' ? change.nodeId : change.newNodeId;
    const { raftAddress } = change;
    const role = change.kind === 'add' && change.isStandby && ({ isStandby: true } as const);
    const member = {
      nodeId,
      raftAddress,
      storeUuid: null,
      priority: 0,
      ...locationOf(change),
      ...role,
    };
    const refusal = await this.#ask([{ kind: 'addLearner', member }], undertaking, view);
    if (refusal !== null) return refusal;
    undertaking.ticket = await this.issueTicket(change, undertaking.words, view);
    return null;
  }

  /** Also serves a learner whose ticket was lost: a token is shown only once, and a new token voids the old one. */
  async issueTicket(
    change: DesiredMembership,
    words: Omit<Words, 'phase'>,
    view: GroupView,
  ): Promise<JoinTicket> {
    assert(change.kind === 'add' || change.kind === 'replace', 'somebody new gets a ticket');
    const nodeId = change.kind === 'add' ? change.nodeId : change.newNodeId;
    const { log, replica } = this.#options;
    const issued = await log.issueToken(nodeId, { ...words, phase: 'token issued' });
    const { clusterId, groupId } = replica.status();
    const raftAddress = memberOf(view, nodeId)?.raftAddress ?? change.raftAddress;
    const joinAddresses = view.members.filter((one) => one.isActive).map((one) => one.raftAddress);
    const adminFrom = this.#options.adminFrom.join(',');
    const place = locationOf(
      view.membership.members.find((one) => one.nodeId === nodeId) ?? change,
    );
    const ticket = { clusterId, groupId, nodeId, raftAddress, joinAddresses, ...issued, ...place };
    const security = this.#options.security?.();
    const isSecured = security !== undefined && (security.keyId !== '' || security.hasCertificate);
    return { ...ticket, ...(adminFrom !== '' && { adminFrom }), ...(isSecured && { security }) };
  }

  /** A new node needs time to catch up; the caller repeats its request to keep waiting. */
  async #wait(step: PlanStep, undertaking: Undertaking, view: GroupView): Promise<RunOutcome> {
    const { change } = undertaking;
    const isTicketDue = step.kind === 'join' && undertaking.ticket === null;
    if (isTicketDue && change.kind === 'replace' && this.#isTicketVoid(change.newNodeId)) {
      undertaking.ticket = await this.issueTicket(change, undertaking.words, view);
    }
    return this.#pending(step.kind, undertaking, view);
  }

  #pending(phase: PlanStep['kind'], undertaking: Undertaking, view: GroupView): RunOutcome {
    const { change } = undertaking;
    const plan = planOf(change, view);
    const course = courseOf(change, view);
    // A node that counts as caught up here may still be behind for the Raft core.
    const awaited = awaitedOf(course, view) ?? course.newcomers[0];
    assert(awaited !== undefined, 'somebody is waited for');
    const progress = this.#options.meter.report(awaited, view);
    const checks = this.#checks(undertaking, view, plan);
    return {
      kind: 'changed',
      state: 'pending',
      phase,
      plan,
      checks,
      progress,
      ...sentenceFields(messageAbout(progress, view)),
      configIndex: view.configIndex,
      ticket: undertaking.ticket,
    };
  }

  #isTicketVoid(nodeId: NodeId): boolean {
    return this.#options.replica.state.admin.tokenOf(nodeId) === null;
  }

  async #changeVoters(undertaking: Undertaking, view: GroupView): Promise<RunOutcome | null> {
    const { log, observer, replica } = this.#options;
    const { change, words } = undertaking;
    const plan = planOf(change, view);
    const checks = this.#checks(undertaking, view, plan);
    // The checks that passed at the start may fail by now.
    if (hasFailed(checks)) return this.#refuse(undertaking, plan, checks);
    const course = courseOf(change, view);
    const leavers = view.members.filter(({ nodeId }) => course.leavers.includes(nodeId));
    // Taking the lock has removed the leaving nodes from the routes. Wait for their clients, unless a node is unhealthy
    // or does not confirm that.
    for (const { nodeId } of leavers.filter((one) => isWell(one) && one.health !== null)) {
      const departure = await observer.departureOf(nodeId);
      if (departure?.state !== 'leaving') continue;
      const waiting = awaitingClients(nodeId, departure, { view, plan, checks });
      return { ...waiting, ticket: undertaking.ticket };
    }
    // The leavers are retired before the removal, after which their stores are no longer known.
    for (const { nodeId, raftAddress, ...leaver } of leavers) {
      const storeUuid = leaver.storeUuid ?? leaver.health?.storeUuid ?? '';
      const isNoted = replica.state.admin.retired.some((one) => one.nodeId === nodeId);
      const retired = { kind: 'retire', nodeId, raftAddress, storeUuid } as const;
      if (!isNoted) await log.write(retired, { ...words, phase: 'leaves' });
    }
    return this.#ask(coreSteps(course, view), undertaking, view);
  }

  /**
   * Proposes the change to the Raft core.
   * @returns null if it is committed and stable, or must be examined again
   */
  async #ask(
    steps: readonly MembershipStep[],
    undertaking: Undertaking,
    view: GroupView,
  ): Promise<RunOutcome | null> {
    const { replica, observer } = this.#options;
    const outcome = await replica.changeMembership(steps, view.configIndex);
    if (outcome.kind === 'accepted') {
      await observer.untilSettled(outcome.index);
      return null;
    }
    const { problems } = outcome;
    if (problems.some(({ kind }) => kind === 'notLeader')) throw new LeadershipLost();
    if (problems.every(isPassing)) {
      await observer.pause();
      return null;
    }
    const isOnlyBehind = problems.every((one) => isPassing(one) || one.kind === 'learnerBehind');
    // The node had caught up at the last check. Brief lag in a busy broker group does not refuse the change.
    if (['replace', 'switchOver'].includes(undertaking.change.kind) && isOnlyBehind) {
      return this.#pending('catchUp', undertaking, view);
    }
    const plan = planOf(undertaking.change, view);
    return this.#refuse(undertaking, plan, problems.map(checkOfProblem));
  }

  async #finish(undertaking: Undertaking, view: GroupView): Promise<RunOutcome> {
    const { change, options } = undertaking;
    const isWaited =
      change.kind === 'add' && undertaking.ticket === null && this.#awaitsProcess(change, view);
    if (isWaited) undertaking.ticket = await this.issueTicket(change, undertaking.words, view);
    await this.#release(undertaking, 'done');
    const plan = planOf(change, view);
    return {
      kind: 'changed',
      state: 'done',
      phase: '',
      plan,
      progress: null,
      ...sentenceFields(withBuilding(doneMessage(change, options), courseOf(change, view), view)),
      configIndex: view.configIndex,
      checks: [],
      ticket: undertaking.ticket,
    };
  }

  #awaitsProcess({ nodeId }: { nodeId: GroupView['self'] }, view: GroupView): boolean {
    const member = memberOf(view, nodeId);
    return member !== null && member.storeUuid === null && !member.isMet;
  }

  /** A change that waits for a node keeps its lock; any other ends with the refusal. */
  async #refuse(
    undertaking: Undertaking,
    plan: Plan,
    checks: readonly Check[],
  ): Promise<RunOutcome> {
    if (undertaking.change.kind !== 'replace') await this.#release(undertaking, 'refused');
    return { kind: 'refused', plan, checks };
  }

  async #release({ operationId, words }: Undertaking, phase: string): Promise<void> {
    // If another operation has taken over the lock meanwhile, this releases nothing.
    await this.#options.log.write({ kind: 'releaseLock', operationId }, { ...words, phase });
  }

  #checks({ change, options, operationId }: Undertaking, view: GroupView, plan: Plan) {
    return checksOf(change, view, options, plan, operationId);
  }
}

function withBuilding(done: Worded, { joiners }: Course, view: GroupView): Worded {
  const building = joiners.filter((nodeId) => memberOf(view, nodeId)?.isBuilding);
  if (building.length === 0) return done;
  return joined('clauses', [done, ...building.map((nodeId) => worded('isBuilding', { nodeId }))]);
}

function messageAbout({ nodeId, state, lagBytes }: CatchupReport, view: GroupView): Worded {
  if (state === 'caughtUp' && memberOf(view, nodeId)?.isBuilding)
    return worded('isBuilding', { nodeId });
  switch (state) {
    case 'joining':
      return worded('awaitsJoin', { nodeId });
    case 'silent':
      return worded('joinedButSilent', { nodeId });
    case 'copying':
    case 'caughtUp':
      return worded('copiesAndLacks', { nodeId, size: sizeText(lagBytes) });
    case 'voting':
      return worded('isVoter', { nodeId });
    default:
      return unreachable(state);
  }
}

export function doneMessage(change: DesiredMembership, options: ChangeOptions): Worded {
  const [actor, outcome] = [options.user ?? options.actor, outcomeOf(change)];
  return actor === '' ? outcome : worded('askedBy', { outcome, actor });
}

function outcomeOf(change: DesiredMembership): Worded {
  switch (change.kind) {
    case 'add':
      return worded(change.isStandby ? 'isStandby' : 'isLearner', { nodeId: change.nodeId });
    case 'switchOver':
      return worded('regionVotes', { region: change.region });
    case 'promote':
      return worded(change.nodeIds.length === 1 ? 'isVoter' : 'areVoters', {
        nodeId: change.nodeIds.join(', '),
      });
    case 'remove':
      return worded(change.nodeIds.length === 1 ? 'isRemoved' : 'areRemoved', {
        nodeId: change.nodeIds.join(', '),
      });
    case 'replace':
      return worded('hasReplaced', { newNodeId: change.newNodeId, oldNodeId: change.oldNodeId });
    default:
      return unreachable(change);
  }
}
