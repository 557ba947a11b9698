/**
 * Runs the changes that operators request: observes the group, builds the plan and the checks, takes the operator lock
 * and carries out the plan. Runs on the leader, one change at a time.
 */

import { unreachable } from '../../../../base/assert.ts';
import {
  type AdminChange,
  AdminError,
  type AdminResponse,
  type ChangeOptions,
} from '../../../../protocol/admin/admin.ts';
import type { Check, Plan } from '../../../../protocol/admin/admin-plan.ts';
import { adminError } from '../../../../protocol/failures/errors.ts';
import { joined, verbatim, type Worded, worded } from '../../../../protocol/failures/reasons.ts';
import { securityText } from '../../../../protocol/requests/security.ts';
import { MEMBER_COUNT_MAX } from '../../../../raft/membership.ts';
import { SITE_NAME } from '../../../../raft/sites.ts';
import type { Replica } from '../../../../replica/replica.ts';
import { stallOf } from '../../../../replica/two-site-stall.ts';
import { END_REWINDS_ACTION } from '../../../../store/state/features/consumers/restore-points.ts';
import { AUDIT_LINES_MAX } from '../../../../store/state/limits.ts';
import { PAUSE_FLAGS, pauseOperation } from '../../../../store/state/tables/admin/admin-table.ts';
import type { AdminOperation } from '../../../../store/state/tables/admin/formats.ts';
import type { NodeTasks } from '../admin-ports.ts';
import { ACTOR_LENGTH_MAX } from '../limits.ts';
import { hasFailed } from '../plan/check-builder.ts';
import { checksOf } from '../plan/checks.ts';
import {
  actionOf,
  courseOf,
  type DesiredMembership,
  desiredMembershipOf,
  isDesiredMembership,
  type Resumed,
  resumedBy,
} from '../plan/desired-membership.ts';
import { bestSuccessor, nextStepOf, planOf } from '../plan/plan.ts';
import { type RequireChange, requirementAfter, requireStep } from '../plan/requirement.ts';
import { checkSiteNames, isSiteChange, type SiteChange } from '../plan/site-change.ts';
import { stallCheck } from '../plan/site-checks.ts';
import type { GroupObserver } from '../view/group-observer.ts';
import type { GroupView } from '../view/group-view.ts';
import { type AdminLog, detailsFrom, type Words } from './admin-log.ts';
import { alreadySo, awaitingClients, type Decision, done, drainMessage } from './change-answers.ts';
import { doneMessage, type MembershipRunner, type Undertaking } from './membership-runner.ts';
import type { SiteRunner } from './site-runner.ts';
import type { NodeWork } from './snapshot-and-scrub.ts';

export interface ChangeRunnerOptions {
  readonly replica: Replica;
  readonly observer: GroupObserver;
  readonly log: AdminLog;
  readonly members: MembershipRunner;
  readonly work: NodeWork;
  readonly sites: SiteRunner;
  readonly rejoin: NodeTasks['rejoin'];
}

type OtherChange = Exclude<AdminChange, DesiredMembership | SiteChange>;

/**
 * Invariant: queued changes run one at a time. Only a lift, or a change while writes are stalled, bypasses the queue.
 */
export class ChangeRunner {
  readonly #options: ChangeRunnerOptions;
  /** Changes are serialised, so each sees the result of the one before. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(options: ChangeRunnerOptions) {
    this.#options = options;
  }

  /**
   * @throws LeadershipLost repeat the request at the next leader
   * @throws AdminError
   * @throws BrokerError busy
   */
  run(change: AdminChange, options: ChangeOptions): Promise<AdminResponse> {
    // These changes do not queue: an earlier change may be waiting for the lost site.
    if (change.kind === 'lift' || stallOf(this.#options.replica.status()) !== null)
      return this.#decide(change, options);
    const running = this.#last.then(() => this.#decide(change, options));
    // The caller gets the error; the next change only waits for this one to end.
    this.#last = running.then(
      () => undefined,
      () => undefined,
    );
    return running;
  }

  async #decide(change: AdminChange, options: ChangeOptions): Promise<AdminResponse> {
    checkOptions(options);
    checkNames(change);
    const { observer, replica, sites } = this.#options;
    const operationId = `${actionOf(change)} by ${options.actor}`;
    const stall = stallOf(replica.status());
    if (stall !== null && change.kind !== 'lift') {
      const checks = [stallCheck(stall)];
      return { kind: 'refused', plan: planOf(change, observer.glance()), checks };
    }
    const wasOurs = replica.state.admin.lock?.operationId === operationId;
    const view = change.kind === 'lift' ? observer.glance() : await this.#poll(options);
    const plan = planOf(change, view);
    const checks = checksOf(change, view, options, plan, operationId);
    const words = wordsOf(change, options, plan);
    const decision = { view, plan, checks, words };
    const isReached = this.#isReached(change, decision);
    if (options.dryRun) return { kind: 'planned', plan, checks: isReached ? [] : checks };
    if (isReached) {
      // An earlier attempt may have finished the change without releasing the lock.
      const isOurs = view.lock?.operationId === operationId;
      if (isOurs)
        await this.#options.log.write(
          { kind: 'releaseLock', operationId },
          { ...words, phase: 'done' },
        );
      // A switch-over always ends at a different leader from the one that began it.
      if (change.kind === 'switchOver' && wasOurs)
        return done(decision, doneMessage(change, options));
      return alreadySo(decision, change);
    }
    if (change.kind === 'rollingRestart') {
      throw adminError('restartByClient');
    }
    if (change.kind === 'add' && isPartOf(change, options, view)) {
      const ticket = await this.#options.members.issueTicket(change, words, view);
      return { ...done(decision, worded('hasNewToken', { nodeId: change.nodeId })), ticket };
    }
    if (hasFailed(checks)) return { kind: 'refused', plan, checks };
    if (isDesiredMembership(change))
      return this.#changeMembers(change, options, operationId, decision);
    if (isSiteChange(change)) return sites.run(change, options, decision);
    return this.#changeOther(change, decision);
  }

  async #poll({ dryRun }: ChangeOptions): Promise<GroupView> {
    const { observer } = this.#options;
    const view = await observer.look();
    return !dryRun && (await this.#sweepLock(view)) ? observer.look() : view;
  }

  /** True if nothing is left to do, not even to issue a new ticket or to release the lock. */
  #isReached(change: AdminChange, { plan, view }: Decision): boolean {
    if (nextStepOf(plan) !== null) return false;
    if (change.kind !== 'add') return true;
    const member = view.members.find(({ nodeId }) => nodeId === change.nodeId);
    const isAwaited = member?.storeUuid === null && !member.isMet;
    return courseOf(change, view).isReached && !isAwaited;
  }

  /**
   * Releases the lock of a change that is complete, left behind by a lost leader or an absent operator. Any other lock
   * stays with its owner.
   */
  async #sweepLock({ lock }: GroupView): Promise<boolean> {
    const desired = lock === null ? null : desiredMembershipOf(lock.action);
    if (lock === null || desired === null) return false;
    const { observer, log, replica } = this.#options;
    if (!courseOf(desired, observer.glance()).isReached) return false;
    const { operationId, owner, action } = lock;
    const events = replica.state.admin.eventsAfter(0, AUDIT_LINES_MAX);
    // The lock has the name that the operator gave; the events of the change have the authenticated user.
    const actor = events.findLast((event) => event.action === action)?.actor ?? owner;
    await log.write({ kind: 'releaseLock', operationId }, { actor, action, phase: 'done' });
    return true;
  }

  async #changeMembers(
    change: DesiredMembership,
    options: ChangeOptions,
    operationId: string,
    { view, plan, checks, words }: Decision,
  ): Promise<AdminResponse> {
    const { log, members } = this.#options;
    const isOurs = view.lock?.operationId === operationId;
    const former =
      view.lock === null || isOurs ? undefined : worded('takenFrom', { owner: view.lock.owner });
    if (!isOurs) {
      const phase = former === undefined ? 'begun' : 'stolen';
      const details = detailsFrom(words.details, former);
      const operation = { kind: 'takeLock', operationId, steal: options.steal } as const;
      const outcome = await log.write(operation, { ...words, phase, details });
      // Another operation took the lock first; fresh checks name its owner.
      if (outcome !== 'done')
        return this.#refusedByLock(change, options, operationId, checks, plan);
    }
    const undertaking: Undertaking = { change, options, operationId, words, ticket: null };
    const result = await members.run(undertaking, view);
    const warnings = checks.filter(({ verdict }) => verdict === 'warning');
    return result.kind === 'changed' && result.state === 'done'
      ? { ...result, checks: warnings }
      : result;
  }

  #refusedByLock(
    change: DesiredMembership,
    options: ChangeOptions,
    operationId: string,
    before: readonly Check[],
    plan: Plan,
  ): AdminResponse {
    const view = this.#options.observer.glance();
    const checks = checksOf(change, view, options, plan, operationId);
    const lock = checks.find(({ id }) => id === 'operatorLock');
    const others = before.filter(({ id }) => id !== 'operatorLock');
    return { kind: 'refused', plan, checks: lock === undefined ? others : [lock, ...others] };
  }

  async #resume(pauses: readonly Resumed[], decision: Decision): Promise<AdminResponse> {
    const { log, rejoin } = this.#options;
    const messages: Worded[] = [
      worded('resumed', {
        pauses: joined(
          'conjunction',
          pauses.map((pause) => worded(pause)),
        ),
      }),
    ];
    const words = { ...decision.words, phase: 'done' };
    for (const pause of pauses) {
      if (pause === 'queues') {
        const details = verbatim(await rejoin());
        messages.push(details);
        await log.write({ kind: 'note' }, { ...words, details });
      } else if (pause === 'freeStarts')
        await log.write({ kind: 'note' }, { ...words, action: END_REWINDS_ACTION });
      else await log.write(pauseOperation(pause, false), { ...words, details: worded(pause) });
    }
    return done(decision, joined('sentences', messages));
  }

  async #changeOther(change: OtherChange, decision: Decision): Promise<AdminResponse> {
    const { log, observer, work } = this.#options;
    const { view, words } = decision;
    const write = (operation: AdminOperation, phase: string) =>
      log.write(operation, { ...words, phase });
    switch (change.kind) {
      case 'transfer': {
        const to = change.to ?? bestSuccessor(view, [view.self]);
        if (to === null) throw adminError('noOtherLeader');
        await write({ kind: 'note' }, 'begun');
        await observer.handOver(to);
        return done(decision, worded('leads', { nodeId: to }));
      }
      case 'drain': {
        const { nodeId } = change;
        if (!view.drained.includes(nodeId)) await write({ kind: 'drain', nodeId }, 'done');
        const departure = await observer.departureOf(nodeId);
        const successor = nodeId === view.self ? bestSuccessor(view, [nodeId]) : null;
        if (successor !== null) await observer.handOver(successor);
        return departure === null || departure.state === 'left'
          ? done(decision, drainMessage(nodeId, departure))
          : awaitingClients(nodeId, departure, decision);
      }
      case 'undrain':
        await write({ kind: 'undrain', nodeId: change.nodeId }, 'done');
        return done(decision, worded('mayLeadAgain', { nodeId: change.nodeId }));
      case 'snapshot':
      case 'scrub': {
        await write({ kind: 'note' }, 'begun');
        try {
          const message = await work.doOn(change, view);
          await write({ kind: 'note' }, 'done');
          return done(decision, message);
        } catch (error) {
          // A failed job gets a closing audit line too, with its error code.
          if (error instanceof AdminError) await write({ kind: 'note' }, error.code);
          throw error;
        }
      }
      case 'finalizeFeatures':
        await write({ kind: 'setFeatureLevel', level: change.level }, 'done');
        return done(decision, worded('featureLevelInForce', { level: change.level }));
      case 'unlock': {
        const { lock } = view;
        if (lock === null) return alreadySo(decision, change);
        await write({ kind: 'releaseLock', operationId: lock.operationId }, 'given up');
        return done(
          decision,
          worded('operationGivenUp', { action: lock.action, owner: lock.owner }),
        );
      }
      case 'require':
        return this.#require(change, decision);
      case 'resume':
        return this.#resume(resumedBy(change, view), decision);
      case 'rollingRestart':
        throw adminError('restartPlanOnly');
      default:
        return unreachable(change);
    }
  }

  async #require(change: RequireChange, decision: Decision): Promise<AdminResponse> {
    const { view, words } = decision;
    const required = requirementAfter(change, view);
    const line = { ...words, phase: 'done', details: requireStep(change, view).sentence };
    await this.#options.log.write({ kind: 'require', ...required }, line);
    return done(decision, worded('groupRequires', { security: securityText(required) }));
  }
}

/** Reissuing the ticket for the new node of a replacement belongs to that replacement. */
function isPartOf(
  { nodeId }: Extract<AdminChange, { kind: 'add' }>,
  { actor }: ChangeOptions,
  { lock, members }: GroupView,
): boolean {
  if (lock === null || lock.owner !== actor) return false;
  const desired = desiredMembershipOf(lock.action);
  const member = members.find((one) => one.nodeId === nodeId);
  const isAwaited = member?.storeUuid === null && !member.isMet;
  return desired?.kind === 'replace' && desired.newNodeId === nodeId && isAwaited;
}

function wordsOf(change: AdminChange, options: ChangeOptions, plan: Plan): Omit<Words, 'phase'> {
  const parts: Worded[] = options.allow.map((allowance) => worded('allows', { allowance }));
  if ('raftAddress' in change && change.raftAddress !== '')
    parts.push(worded('atAddress', { raftAddress: change.raftAddress }));
  return {
    actor: options.user ?? options.actor,
    action: actionOf(change),
    planHash: plan.hash,
    details: detailsFrom(...parts),
  };
}

/** Bounds the operator's text, which every replica stores. */
function checkOptions({ actor }: ChangeOptions): void {
  if (actor.length >= 1 && actor.length <= ACTOR_LENGTH_MAX) return;
  throw adminError('actorLength', { length: actor.length, lengthMax: ACTOR_LENGTH_MAX });
}

function checkNames(change: AdminChange): void {
  const reserved = Object.values(PAUSE_FLAGS).find((name) => Object.values(change).includes(name));
  if (reserved !== undefined) throw adminError('nodeNameReserved', { nodeId: reserved });
  if (isSiteChange(change)) checkSiteNames(change);
  if (change.kind === 'switchOver' && !SITE_NAME.test(change.region))
    throw adminError('regionName');
  if (!('nodeIds' in change)) return;
  const { length } = change.nodeIds;
  if (length >= 1 && length <= MEMBER_COUNT_MAX) return;
  throw adminError('nodeCount', { change: change.kind, count: length, countMax: MEMBER_COUNT_MAX });
}
