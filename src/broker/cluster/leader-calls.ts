/**
 * Takes one call to the leader of this node's broker group: serves here when this node leads, forwards when another
 * does, and waits when there is none, all within the caller's deadline. Some reads are first tried on this node's own
 * state (group/messaging/follower/).
 *
 * Asking again is safe: sends are recognised (produce/recent-sends.ts), acknowledgements and dead letters
 * find their message gone, a repeated change or poll finds its own effect (`retried`). So a try that ended without
 * an answer is simply repeated, here or elsewhere, unless the request is declared otherwise.
 *
 * A call is forwarded once at most: a node that was asked by another one and does not lead says so.
 */

import { unreachable } from '../../base/assert.ts';
import { InFlightMap } from '../../base/in-flight-map.ts';
import type { NodeId, Term } from '../../base/units.ts';
import { BrokerCallFailure } from '../../client/broker-call-client.ts';
import { type Identify, idQuestionOf, withIds } from '../../client/with-ids.ts';
import type { Clock } from '../../io/clock.ts';
import type { SettingValues } from '../../protocol/cluster-settings.ts';
import { brokerError } from '../../protocol/failures/errors.ts';
import {
  allowsFollower,
  BROKER_CALLS,
  checkedAnswer,
} from '../../protocol/requests/broker-requests.ts';
import type { Replica } from '../../replica/replica.ts';
import { stallOf } from '../../replica/two-site-stall.ts';
import {
  type BrokerCall,
  type BrokerError,
  type BrokerReply,
  type BrokerRequest,
  type BrokerResponse,
  type CallContext,
  errorOfFailure,
  type TopicDescription,
} from '../common/broker-api.ts';
import { CallScope, type ScopeEnd } from '../common/call-scope.ts';
import type { BrokerCounters } from '../common/counters.ts';
import type { ForwardTransport } from '../common/forward-transport.ts';
import { bodyBytesOf, HeldBodies } from '../common/held-bodies.ts';
import { LeadershipLost } from '../common/leadership-lost.ts';
import { GATEWAY_LIMITS } from '../common/limits/cluster.ts';
import { FOLLOWER_READS } from '../common/limits/pull.ts';
import { checkNumbers, checkRequestBounds } from '../common/request-bounds.ts';
import { endedEarly, ignoreExpected, noLeader, outcomeUnknown } from './gateway-errors.ts';
import { isMisrouted, spreadTopicOf } from './outdated-layouts.ts';
import { RuleVersions } from './rule-versions.ts';
import { SendRetryOrder, type SendTicket } from './send-retry-order.ts';

/** This node's share of its broker group: group/broker.ts. */
interface LocalBroker {
  serve(request: BrokerRequest, scope: CallScope): Promise<BrokerResponse>;
  describeTopic(topic: string): TopicDescription | null;
  readonly counters: BrokerCounters;
  readonly freshness: { readonly isStale: boolean; readonly staleNodeIds: readonly NodeId[] };
  readonly settings: { all(topic?: string): SettingValues };
}

export interface LeaderCallsOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly broker: LocalBroker;
  readonly transport: ForwardTransport;
  /** A member's configured raft address, used until a handshake reports one. */
  readonly memberRaftAddress: (nodeId: NodeId) => string | null;
}

type Origin = Pick<Attempt, 'hops' | 'retried'> & Pick<BrokerCall, 'group' | 'spreadTopic'>;

/** The state of a call across its tries. */
interface Attempt {
  readonly request: BrokerRequest;
  readonly context: CallContext;
  readonly startedAtMs: number;
  /** 0: from a client or the command line; 1: forwarded to us. */
  readonly hops: number;
  retried: boolean;
  /** See outdated-layouts.ts. */
  readonly spreadTopic: string | undefined;
  /** The next try is on this node's own state, if it does not lead. */
  triesFollower: boolean;
  /** Set for the sends of this node's batcher. */
  ticket: SendTicket | null;
}

/** `again`: retry at once. `pause`: our view of the leader is stale; wait briefly for a change. */
type TryResult =
  | { readonly kind: 'answer'; readonly response: BrokerResponse }
  | { readonly kind: 'again' }
  | { readonly kind: 'pause' }
  | { readonly kind: 'noLeader' };

/** What a node answers while it awaits its migration: reports on itself, and the steps that give its group a leader. */
const BEFORE_MIGRATION: readonly BrokerRequest['kind'][] = [
  'status',
  'diagnostics',
  'accessReport',
  'keyReport',
  'failOverSurvey',
  'failOverFence',
  'failOverForce',
];

/**
 * Invariant: at most `waitingCallsMax` calls wait for a leader. Every open scope is in `#scopes`, so that `close` and a
 * change of leader reach it.
 */
export class LeaderCalls {
  readonly #options: LeaderCallsOptions;
  readonly #nodeId: NodeId;
  readonly #scopes = new InFlightMap<number, CallScope>();
  /** The polls of users that wait at this leader. */
  readonly #polls = new Map<CallScope, Attempt>();
  #scopeCount = 0;
  readonly #bodies = new HeldBodies();
  readonly #versions: RuleVersions;
  readonly #retryOrder = new SendRetryOrder();
  #waiting = 0;
  #attemptCount = 0;
  #closed = false;
  /** The last known leader other than this node. */
  #lastLeader: NodeId | null = null;

  constructor(options: LeaderCallsOptions) {
    const { replica } = options;
    this.#options = options;
    this.#nodeId = replica.status().nodeId;
    this.#versions = new RuleVersions(replica.state, () => this.#onUsersChange());
    replica.onRoleChange(() => this.#onChange());
    replica.onLeadership(() => this.#onChange());
  }

  get waitingCount(): number {
    return this.#waiting;
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    for (const scope of this.#scopes.values()) scope.end('closed');
    this.#options.transport.close();
  }

  /** @throws LeadershipLost for forwarded calls only */
  run(request: BrokerRequest, context: CallContext, origin: Origin): Promise<BrokerResponse> {
    if (idQuestionOf(request) === null) return this.#run(request, context, origin);
    // RocketMQ's tools give only names. The leader is asked, since this node's state may be stale.
    const identify: Identify = async (question) =>
      checkedAnswer(question, await this.#run(question, context, origin));
    return withIds(request, identify).then((named) => this.#run(named, context, origin));
  }

  #run(request: BrokerRequest, context: CallContext, origin: Origin): Promise<BrokerResponse> {
    const isRoutedHere = origin.hops === 0 && origin.group === undefined;
    return this.#untilAnswered({
      request: origin.hops === 0 ? this.#withAttemptId(request) : request,
      context,
      startedAtMs: this.#options.clock.monotonicMs(),
      hops: origin.hops,
      retried: origin.retried,
      spreadTopic: isRoutedHere
        ? spreadTopicOf(this.#options.replica.state, request)
        : origin.spreadTopic,
      triesFollower: origin.hops === 0 && allowsFollower(request),
      ticket: null,
    });
  }

  async #untilAnswered(attempt: Attempt): Promise<BrokerResponse> {
    checkRequestBounds(attempt.request);
    const bodyBytes = bodyBytesOf(attempt.request);
    const refusal = this.#bodies.take(bodyBytes);
    if (refusal !== null) throw refusal;
    const { replica } = this.#options;
    const isOwnSend = attempt.request.kind === 'sendDrafts' && attempt.hops === 0;
    const ticket = isOwnSend ? this.#retryOrder.enter() : null;
    attempt.ticket = ticket;
    try {
      for (;;) {
        if (
          ticket !== null &&
          replica.leader() !== null &&
          !this.#retryOrder.tryBegin(ticket, replica.term())
        ) {
          await this.#untilChange(attempt, null);
          continue;
        }
        const result = await this.#tryOnce(attempt);
        if (result.kind === 'answer') return result.response;
        if (ticket !== null) ticket.term = null;
        if (result.kind === 'pause') await this.#untilChange(attempt, GATEWAY_LIMITS.retryPauseMs);
        else if (result.kind === 'noLeader') await this.#untilLeader(attempt);
      }
    } finally {
      this.#bodies.release(bodyBytes);
      if (ticket !== null) this.#retryOrder.leave(ticket);
    }
  }

  #tryOnce(attempt: Attempt): TryResult | Promise<TryResult> {
    const { replica } = this.#options;
    if (replica.awaitsMigration() && !BEFORE_MIGRATION.includes(attempt.request.kind)) {
      if (attempt.hops > 0) throw new LeadershipLost();
      return this.#beforeServing(attempt);
    }
    const leadership = replica.leadership();
    const { answeredBy } = BROKER_CALLS.formOf(attempt.request);
    if (answeredBy === 'askedNode' || leadership !== null) {
      return this.#serveHere(attempt, leadership?.term ?? null);
    }
    if (attempt.triesFollower) {
      attempt.triesFollower = false;
      return this.#serveHere(attempt, null);
    }
    attempt.triesFollower = attempt.hops === 0 && allowsFollower(attempt.request);
    const leader = replica.leader();
    if (leader === this.#nodeId) return this.#beforeServing(attempt);
    if (attempt.hops > 0) throw new LeadershipLost();
    if (leader === null) return this.#withoutLeader(attempt);
    this.#lastLeader = leader;
    return this.#forward(attempt, leader, () => replica.leader() === leader);
  }

  /**
   * Requests wait until this leader has applied its no-op or the migration. They fail at once if that is blocked by a
   * lost site.
   */
  #beforeServing({ retried }: Attempt): TryResult {
    const status = this.#options.replica.status();
    const stall = stallOf(status);
    if (stall !== null)
      throw brokerError(retried ? 'secondSiteLost' : 'secondSiteMissing', { why: stall });
    // No event signals that the second site is given up, so poll.
    const hasRule = status.membership.membership.policy?.commitsInTwo !== undefined;
    return { kind: hasRule ? 'pause' : 'noLeader' };
  }

  /**
   * A removed node hears of no new leader, so calls must not wait for one. They go to the last known leader, which
   * answers or names its successor.
   */
  async #withoutLeader(attempt: Attempt): Promise<TryResult> {
    if (!this.#options.replica.status().isRemoved) return { kind: 'noLeader' };
    const last = this.#lastLeader;
    if (last !== null) return this.#forward(attempt, last, () => true);
    throw brokerError('nodeRemoved');
  }

  async #serveHere(attempt: Attempt, term: Term | null): Promise<TryResult> {
    const { broker, replica } = this.#options;
    if (term !== null && isMisrouted(replica.state, attempt)) throw brokerError('topicJustFixed');
    const isStillRight = () => term === null || replica.leadership()?.term === term;
    const authorizedUsers = term === null ? undefined : attempt.context.authorizedUsers;
    const asked = this.#currentRequest(attempt);
    const request =
      authorizedUsers === undefined ? asked : this.#versions.admit(asked, authorizedUsers);
    const scope = this.#openScope(attempt, isStillRight);
    // Drop a send whose caller has gone: storing it would only duplicate the retry. Other writes are worth finishing.
    if (asked.kind === 'sendDrafts' && scope.remainingMs === 0) scope.end('timedOut');
    if (asked.kind === 'sendDrafts' && scope.isOver)
      return this.#onScopeEnd(attempt, await scope.ended());
    const isPoll = BROKER_CALLS.formOf(attempt.request).stream === 'polls';
    if (isPoll && authorizedUsers !== undefined) this.#polls.set(scope, attempt);
    const serving = broker.serve(request, scope);
    try {
      const first = await scope.race(serving);
      if (typeof first === 'object') {
        // A follower catches up before it reads.
        const isPartial = term === null && isMisrouted(replica.state, attempt);
        return isPartial ? { kind: 'again' } : { kind: 'answer', response: first };
      }
      ignoreExpected(serving);
      const revoked = this.#polls.has(scope) ? this.#objectionTo(attempt) : null;
      if (revoked !== null) throw revoked;
      return this.#onScopeEnd(attempt, first);
    } catch (error) {
      if (!(error instanceof LeadershipLost)) throw error;
      if (attempt.hops > 0) throw error;
      // This node could not answer as a follower, and has done nothing.
      if (term === null && allowsFollower(attempt.request)) return { kind: 'again' };
      noteTry(attempt);
      return { kind: isStillRight() ? 'pause' : 'again' };
    } finally {
      if (isPoll) this.#polls.delete(scope);
      scope.complete();
    }
  }

  async #forward(
    attempt: Attempt,
    leader: NodeId,
    isStillRight: () => boolean,
  ): Promise<TryResult> {
    const { broker, memberRaftAddress, replica, transport } = this.#options;
    const address = replica.addressesOf(leader)?.raft ?? memberRaftAddress(leader);
    if (address === null) return { kind: 'pause' };
    const scope = this.#openScope(attempt, isStillRight);
    broker.counters.forwarded++;
    const forwarding = transport.call(
      address,
      {
        remainingMs: this.#remainingMs(attempt),
        hops: attempt.hops + 1,
        leaderTerm: replica.term(),
        retried: attempt.retried,
        request: this.#currentRequest(attempt),
        authorizedUsers: attempt.context.authorizedUsers,
        spreadTopic: attempt.spreadTopic,
      },
      scope.signal,
    );
    try {
      const first = await scope.race(forwarding);
      if (typeof first === 'object') {
        if (first.kind === 'notLeader') this.#lastLeader = first.leader ?? this.#lastLeader;
        return resultOf(first, attempt);
      }
      ignoreExpected(forwarding);
      return this.#onScopeEnd(attempt, first);
    } catch (error) {
      if (!(error instanceof BrokerCallFailure)) throw error;
      if (error.reason === 'unsupported') {
        // `unsupported` may also mean that the request had a number out of range.
        checkNumbers(attempt.request);
        throw brokerError('leaderTooOld', { leader, request: attempt.request.kind });
      }
      noteTry(attempt);
      return { kind: 'pause' };
    } finally {
      scope.complete();
    }
  }

  #onScopeEnd(attempt: Attempt, end: ScopeEnd): TryResult {
    if (end !== 'moved') throw endedEarly(end);
    if (attempt.hops > 0) throw new LeadershipLost();
    noteTry(attempt);
    return { kind: 'again' };
  }

  async #untilLeader(attempt: Attempt): Promise<void> {
    const { replica } = this.#options;
    // Check again first: a leader that has appeared since the try will cause no further event.
    const isLed =
      replica.leadership() !== null || (replica.leader() ?? this.#nodeId) !== this.#nodeId;
    if (isLed && !replica.awaitsMigration()) return;
    if (this.#waiting >= GATEWAY_LIMITS.waitingCallsMax) {
      throw brokerError('leaderWaitersMax', {
        count: this.#waiting,
        countMax: GATEWAY_LIMITS.waitingCallsMax,
      });
    }
    this.#waiting++;
    try {
      await this.#untilChange(attempt, attempt.triesFollower ? FOLLOWER_READS.retryPeriodMs : null);
    } finally {
      this.#waiting--;
    }
  }

  /** @param pauseMsMax null: as long as the caller waits */
  async #untilChange(attempt: Attempt, pauseMsMax: number | null): Promise<void> {
    const { clock, replica } = this.#options;
    const scope = this.#openScope(attempt, () => false);
    const timer = pauseMsMax === null ? null : clock.setTimer(pauseMsMax, () => scope.end('moved'));
    if (attempt.ticket !== null) attempt.ticket.wake = () => scope.end('moved');
    try {
      const end = await scope.ended();
      if (end === 'moved') return;
      if (end === 'timedOut' && replica.leader() === null) throw noLeader();
      this.#onScopeEnd(attempt, end);
    } finally {
      timer?.cancel();
      scope.complete();
    }
  }

  #openScope(attempt: Attempt, isStillRight: () => boolean): CallScope {
    const number = this.#scopeCount++;
    const scope = new CallScope({
      clock: this.#options.clock,
      remainingMs: this.#remainingMs(attempt),
      isRetry: attempt.retried,
      callerSignal: attempt.context.signal,
      onDispose: () => this.#scopes.delete(number),
      isStillRight,
    });
    // The scope is over already if the caller has gone.
    if (!scope.isOver) this.#scopes.set(number, scope);
    if (this.#closed) scope.end('closed');
    return scope;
  }

  #onChange(): void {
    for (const scope of this.#scopes.values()) scope.onLeadershipChange();
  }

  #objectionTo({ context: { authorizedUsers } }: Attempt): BrokerError | null {
    return authorizedUsers === undefined ? null : this.#versions.objectionTo(authorizedUsers);
  }

  /** A write that was admitted before the change may still commit: the two are concurrent. */
  #onUsersChange(): void {
    for (const [scope, attempt] of this.#polls)
      if (this.#objectionTo(attempt) !== null) scope.end('moved');
  }

  #remainingMs({ context }: Attempt): number {
    return Math.max(0, context.deadlineAtMonotonicMs - this.#options.clock.monotonicMs());
  }

  /** A long poll that moves from one leader to the next does not start its waiting time again. */
  #currentRequest({ request, startedAtMs }: Attempt): BrokerRequest {
    if (request.kind !== 'receive') return request;
    const waitedMs = this.#options.clock.monotonicMs() - startedAtMs;
    return { ...request, waitMs: Math.max(0, Math.round(request.waitMs - waitedMs)) };
  }

  /** A poll without an attempt id gets one, so that a repeated try can find what it was given. */
  #withAttemptId(request: BrokerRequest): BrokerRequest {
    if (request.kind !== 'receive' || request.attemptId !== '') return request;
    const { clock } = this.#options;
    this.#attemptCount++;
    return { ...request, attemptId: `${this.#nodeId}.${clock.wallMs()}.${this.#attemptCount}` };
  }
}

function resultOf(reply: BrokerReply, attempt: Attempt): TryResult {
  switch (reply.kind) {
    case 'answer':
      return { kind: 'answer', response: reply.response };
    case 'failure':
      throw errorOfFailure(reply);
    case 'notLeader':
      noteTry(attempt);
      return { kind: 'pause' };
    default:
      return unreachable(reply);
  }
}

/** Records that a try ended without an answer and may have taken effect. */
function noteTry(attempt: Attempt): void {
  attempt.retried = true;
  if (BROKER_CALLS.formOf(attempt.request).repeat === 'safe') return;
  throw outcomeUnknown(attempt.request);
}
