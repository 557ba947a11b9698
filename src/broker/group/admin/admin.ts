/**
 * Administration of the broker group on one node: answers what this node can, and forwards the rest to the leader.
 * Every call is safe to repeat, because a change names a target state.
 *
 * A call is forwarded at most once: a follower that receives a forwarded call answers `notLeader`.
 */

import type { LogIndex, NodeId } from '../../../base/units.ts';
import { BrokerCallFailure } from '../../../client/broker-call-client.ts';
import type { Clock } from '../../../io/clock.ts';
import type { AdminChange } from '../../../protocol/admin/admin.ts';
import {
  ADMIN_CALLS,
  type AdminCall,
  AdminError,
  type AdminReply,
  type AdminRequest,
  type AdminResponse,
  type ChangeOptions,
  isChange,
  NO_OPTIONS,
} from '../../../protocol/admin/admin.ts';
import { sentenceFields } from '../../../protocol/admin/admin-plan.ts';
import { adminError } from '../../../protocol/failures/errors.ts';
import { type Worded, worded } from '../../../protocol/failures/reasons.ts';
import { SERVED_LEVEL_MIN } from '../../../protocol/level-of.ts';
import { stallOf } from '../../../replica/two-site-stall.ts';
import { BrokerError } from '../../common/broker-api.ts';
import { LeadershipLost } from '../../common/leadership-lost.ts';
import { LeaderTime } from '../core/leader/leader-time.ts';
import { Proposer } from '../core/leader/proposer.ts';
import type { AdminOptions } from './admin-ports.ts';
import { AdminLog } from './changes/admin-log.ts';
import { ChangeRunner } from './changes/change-runner.ts';
import { JoinHandler } from './changes/join-handler.ts';
import { MembershipRunner } from './changes/membership-runner.ts';
import { SiteRunner } from './changes/site-runner.ts';
import { NodeWork } from './changes/snapshot-and-scrub.ts';
import { ADMIN_CALL_MS_MAX, ADMIN_CALLS_MAX, ADMIN_RETRY_MS, OWN_ACTOR } from './limits.ts';
import { inheritedLocation } from './plan/inherited-location.ts';
import { bestSuccessor } from './plan/plan.ts';
import { type QuestionHandler, type QuestionHandlers, questionHandlers } from './questions.ts';
import { CertificateReconciler } from './reconcilers/certificate-reconciler.ts';
import { ClockReconciler } from './reconcilers/clock-reconciler.ts';
import { keepDrainedFromLeading } from './reconcilers/drain-reconciler.ts';
import { FeatureReconciler } from './reconcilers/feature-reconciler.ts';
import { LeaderTimer } from './reconcilers/leader-timer.ts';
import { LeaderZoneReconciler } from './reconcilers/leader-zone-reconciler.ts';
import { keepLocations } from './reconcilers/location-reconciler.ts';
import { Migration } from './reconcilers/migration.ts';
import { keepRequirement } from './reconcilers/requirement-reconciler.ts';
import { keepLeadersSpread } from './reconcilers/spread-reconciler.ts';
import { recordStranded } from './reconcilers/stranded-reconciler.ts';
import { SettingsRecorder } from './settings/settings-recorder.ts';
import { CatchupMeter } from './view/catchup-meter.ts';
import { GroupObserver } from './view/group-observer.ts';
import { localHealth } from './view/local-health.ts';

/** `again`: retry shortly, at the node that leads then. */
type TryResult =
  | { readonly kind: 'reply'; readonly reply: AdminReply }
  /** `interrupted`: a leader may have acted on the call. */
  | { readonly kind: 'again' | 'interrupted' };

const INTERRUPTED: TryResult = { kind: 'interrupted' };

const BY_ITSELF: ChangeOptions = { ...NO_OPTIONS, actor: OWN_ACTOR };

/** Invariant: `#openCount` is the number of calls being answered, at most `ADMIN_CALLS_MAX`. */
export class Admin {
  readonly #options: AdminOptions;
  readonly #self: NodeId;
  readonly #observer: GroupObserver;
  readonly #work: NodeWork;
  readonly #runner: ChangeRunner;
  readonly #questions: QuestionHandlers;
  readonly #drain: LeaderTimer;
  readonly #migration: Migration;
  readonly #features: FeatureReconciler;
  readonly #requirement: LeaderTimer;
  readonly #locations: LeaderTimer;
  readonly #stranded: LeaderTimer;
  readonly #leaderZones: LeaderZoneReconciler;
  readonly #spread: LeaderTimer | undefined;
  readonly #certificates: LeaderTimer | null;
  readonly #settings: LeaderTimer | null;
  readonly #clocks: ClockReconciler | null;
  #openCount = 0;
  #isClosed = false;

  constructor(options: AdminOptions) {
    const { replica, clock, transport, founders, tasks, randomBytes } = options;
    this.#options = options;
    this.#self = replica.status().nodeId;
    const ownHealth = () => localHealth(options);
    this.#observer = new GroupObserver({ replica, clock, transport, ownHealth });
    const observer = this.#observer;
    const proposer = new Proposer(replica);
    const { time = new LeaderTime(clock), onClockOff = () => undefined } = options;
    const watched = { replica, clock, transport, ownHealth, time, onClockOff };
    this.#clocks = options.time === undefined ? null : new ClockReconciler(watched);
    const log = new AdminLog({ replica, proposer, time, randomBytes });
    const meter = new CatchupMeter(clock);
    this.#work = new NodeWork({ replica, clock, transport, tasks });
    const { adminFrom = [], security } = options;
    const members = new MembershipRunner({ replica, observer, log, meter, adminFrom, security });
    this.#runner = new ChangeRunner({
      replica,
      observer,
      log,
      members,
      work: this.#work,
      sites: new SiteRunner({ replica, observer, log, time }),
      rejoin: tasks.rejoin,
    });
    const known = () => options.security?.().required ?? null;
    this.#requirement = keepRequirement({
      replica,
      clock,
      known,
      run: (change) => this.#runner.run(change, BY_ITSELF),
    });
    const joins = new JoinHandler({ replica, founders, observer, log, security: options.security });
    this.#questions = questionHandlers(options, { observer, meter, joins, time });
    this.#drain = keepDrainedFromLeading(replica, clock, observer);
    this.#locations = keepLocations({ replica, clock, observer, log });
    this.#stranded = recordStranded({ replica, clock, observer, proposer });
    this.#leaderZones = new LeaderZoneReconciler({ replica, clock, observer, log });
    const { brokerGroups } = options;
    const transfer = async (to: NodeId): Promise<void> => {
      const { kind } = await this.#runner.run({ kind: 'transfer', to }, BY_ITSELF);
      const words = { actor: OWN_ACTOR, action: `transfer ${to}`, phase: kind };
      if (kind === 'refused') await log.write({ kind: 'note' }, words);
    };
    this.#spread = brokerGroups && keepLeadersSpread({ replica, clock, brokerGroups, transfer });
    this.#certificates = keepCertificates(options, observer, log);
    this.#settings = recordSettings(options, observer);
    const finalLevel = finalLevelOf(options);
    this.#migration = new Migration({
      ...watched,
      finalLevel,
      onOlderMember: options.onOlderMember,
    });
    this.#features = new FeatureReconciler({
      replica,
      clock,
      observer,
      finalLevel,
      raise: (level) => this.#runner.run({ kind: 'finalizeFeatures', level }, BY_ITSELF),
    });
  }

  /** Answers a call from the peer port. Rejects only on a bug. */
  async answer(call: AdminCall, signal: AbortSignal): Promise<AdminReply> {
    if (this.#openCount >= ADMIN_CALLS_MAX) {
      return failure(adminError('adminCallsBusy', { count: this.#openCount }));
    }
    this.#openCount += 1;
    try {
      return await this.#untilAnswered(call, signal);
    } finally {
      this.#openCount -= 1;
    }
  }

  /** If this node leads, tries to transfer leadership to a suitable voter. */
  async stepAside(): Promise<void> {
    const { replica } = this.#options;
    if (replica.leadership() === null) return;
    const successor = bestSuccessor(this.#observer.glance(), [this.#self]);
    // The transfer never rejects. If it fails, the others elect a leader after this node is gone.
    if (successor !== null) await replica.transferLeadership(successor);
  }

  /** Idempotent. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#drain.close();
    this.#migration.close();
    this.#features.close();
    this.#requirement.close();
    this.#locations.close();
    this.#stranded.close();
    this.#leaderZones.close();
    this.#spread?.close();
    this.#certificates?.close();
    this.#settings?.close();
    this.#clocks?.close();
    this.#options.transport.close();
  }

  async #untilAnswered(call: AdminCall, signal: AbortSignal): Promise<AdminReply> {
    const { clock, replica } = this.#options;
    const configIndex = replica.status().membership.index;
    let wasInterrupted = false;
    const budgetMs = Math.min(call.remainingMs, ADMIN_CALL_MS_MAX);
    const untilMs = clock.monotonicMs() + budgetMs;
    for (;;) {
      const remainingMs = Math.max(0, untilMs - clock.monotonicMs());
      const result = await this.#tryOnce({ ...call, remainingMs }, signal);
      if (result.kind === 'reply')
        return wasInterrupted ? afterInterruption(call, result.reply, configIndex) : result.reply;
      if (result.kind === 'interrupted') wasInterrupted = true;
      if (this.#isClosed) return failure(adminError('shuttingDown'));
      if (signal.aborted || clock.monotonicMs() + ADMIN_RETRY_MS >= untilMs) {
        return failure(timedOut(call.request, replica.leader()));
      }
      await pause(clock);
    }
  }

  async #tryOnce(call: AdminCall, signal: AbortSignal): Promise<TryResult> {
    const { replica } = this.#options;
    const { request } = call;
    try {
      const own = await this.#answerAlone(call);
      if (own !== null) return answered(own);
      const isLeading = replica.leadership() !== null || stallOf(replica.status()) !== null;
      if (isLeading) return answered(await this.#answerAsLeader(call));
      const leader = replica.leader();
      if (call.hops > 0) return { kind: 'reply', reply: this.#notLeader() };
      // Fail instead of waiting for a leader: the lift was authorized by unconfirmed rules, which may have changed by
      // then.
      if (leader === null && request.kind === 'lift')
        return { kind: 'reply', reply: failure(timedOut(request, leader)) };
      if (leader === null || leader === this.#self) return { kind: 'again' };
      return await this.#forward(call, leader, signal);
    } catch (error) {
      if (error instanceof LeadershipLost) {
        return call.hops > 0 ? { kind: 'reply', reply: this.#notLeader() } : INTERRUPTED;
      }
      return { kind: 'reply', reply: failureOf(error, request) };
    }
  }

  /** Answers what needs no leader; null if the request is for the leader. */
  async #answerAlone({ request, stale, hops }: AdminCall): Promise<AdminResponse | null> {
    if (request.kind === 'snapshot' || request.kind === 'scrub') {
      return stale && hops > 0 && request.nodeId === this.#self ? this.#doWork(request) : null;
    }
    if (isChange(request)) return null;
    const handler: QuestionHandler<AdminRequest, AdminResponse> = this.#questions[request.kind];
    const isOwn = ADMIN_CALLS.formOf(request).answeredBy === 'askedNode';
    if (isOwn) return handler.answer(request);
    return stale ? (handler.alone?.(request) ?? null) : null;
  }

  async #doWork(request: Parameters<NodeWork['doHere']>[0]): Promise<AdminResponse> {
    const message = await this.#work.doHere(request);
    const { index: configIndex } = this.#options.replica.status().membership;
    const plan = { hash: '', configIndex, action: `${request.kind} ${request.nodeId}`, steps: [] };
    const nothing = { phase: '', checks: [], progress: null, ticket: null };
    return {
      kind: 'changed',
      state: 'done',
      ...sentenceFields(message),
      configIndex,
      plan,
      ...nothing,
    };
  }

  async #answerAsLeader({ request, options }: AdminCall): Promise<AdminResponse> {
    if (isChange(request))
      return this.#withWholeTicket(request, await this.#runner.run(request, options));
    const handler: QuestionHandler<AdminRequest, AdminResponse> = this.#questions[request.kind];
    return handler.answer(request);
  }

  /** Adds the location to the ticket of a replacement, which inherits it from the old node. */
  #withWholeTicket(change: AdminChange, response: AdminResponse): AdminResponse {
    if (response.kind !== 'changed' || response.ticket === null) return response;
    const { ticket } = response;
    const { membership } = this.#options.replica.status().membership;
    const location =
      change.kind === 'replace' && inheritedLocation(membership, change.oldNodeId, ticket);
    return { ...response, ticket: { ...ticket, ...location } };
  }

  async #forward(call: AdminCall, leader: NodeId, signal: AbortSignal): Promise<TryResult> {
    const { replica, transport } = this.#options;
    const { members } = replica.status().membership.membership;
    const address =
      replica.addressesOf(leader)?.raft ??
      members.find(({ nodeId }) => nodeId === leader)?.raftAddress;
    if (address === undefined) return { kind: 'again' };
    try {
      const reply = await transport.call(address, { ...call, hops: call.hops + 1 }, signal);
      return reply.kind === 'notLeader' ? INTERRUPTED : { kind: 'reply', reply };
    } catch (error) {
      if (!(error instanceof BrokerCallFailure)) throw error;
      return INTERRUPTED;
    }
  }

  #notLeader(): AdminReply {
    const { replica } = this.#options;
    return { kind: 'notLeader', term: replica.status().term, leader: replica.leader() };
  }
}

/**
 * A refusal promises that nothing was changed. That is unknown if an earlier attempt may have changed the membership
 * and another change followed it.
 */
function afterInterruption(call: AdminCall, reply: AdminReply, configIndex: LogIndex): AdminReply {
  if (call.options.dryRun || reply.kind !== 'answer') return reply;
  const { response } = reply;
  if (response.kind !== 'refused' || response.plan.configIndex === configIndex) return reply;
  return failure(adminError('changeInterrupted'));
}

function answered(response: AdminResponse): TryResult {
  return { kind: 'reply', reply: { kind: 'answer', response } };
}

/** Rethrows unexpected errors, which are bugs. */
function failureOf(error: unknown, request: AdminRequest): AdminReply {
  if (error instanceof AdminError) return failure(error);
  if (error instanceof BrokerError && error.code === 'busy')
    return failure({ code: 'busy', message: error.message, reason: error.reason });
  if (error instanceof BrokerError)
    return failure({
      code: 'badRequest',
      message: `${request.kind}: ${error.message}`,
      reason: error.reason,
    });
  throw error;
}

function failure({ code, message, reason }: Worded & Pick<AdminError, 'code'>): AdminReply {
  return { kind: 'failure', code, message, ...(reason && { reason }) };
}

function timedOut(request: AdminRequest, leader: NodeId | null): AdminError {
  const why = leader === null ? worded('noMajority') : worded('leaderSilent', { leader });
  return adminError(isChange(request) ? 'changeTimedOut' : 'questionTimedOut', { why });
}

function pause(clock: Clock): Promise<void> {
  return new Promise((resolve) => {
    clock.setTimer(ADMIN_RETRY_MS, resolve);
  });
}

function finalLevelOf({ featureLevelMax, replica }: AdminOptions): number {
  const wanted = Math.max(featureLevelMax ?? Number.POSITIVE_INFINITY, SERVED_LEVEL_MIN);
  return Math.min(wanted, replica.state.featureLevelMax);
}

function recordSettings(options: AdminOptions, observer: GroupObserver) {
  const { replica, clock, brokerGroups, settings } = options;
  if (!brokerGroups || !settings) return null;
  const task = new SettingsRecorder({ replica, clock, observer, brokerGroups, settings });
  return new LeaderTimer(replica, clock, task);
}

function keepCertificates(options: AdminOptions, observer: GroupObserver, log: AdminLog) {
  const { replica, clock, brokerGroups, mayRun, security } = options;
  if (!brokerGroups || !mayRun || security?.().isNodeCertificate !== true) return null;
  const task = new CertificateReconciler({ replica, clock, observer, log, brokerGroups, mayRun });
  const timer = new LeaderTimer(replica, clock, task);
  replica.onApplied(({ type }) => {
    if (type === 'config') timer.hurry();
  });
  return timer;
}
