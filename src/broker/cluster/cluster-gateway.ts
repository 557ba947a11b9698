/**
 * A node's gateway in a cluster with several broker groups. Requests go through the router, which passes on those that
 * belong to another group. If there is one broker group, they go straight to its gateway. Sends and acknowledgements are batched first.
 */

import { assert } from '../../base/assert.ts';
import { Term } from '../../base/units.ts';
import type { Clock } from '../../io/clock.ts';
import { worded } from '../../protocol/failures/reasons.ts';
import { NO_RECEIPTS } from '../../protocol/message-draft.ts';
import {
  checkedAnswer,
  routeOf,
  withNamedHandles,
} from '../../protocol/requests/broker-requests.ts';
import type { TopicLayout } from '../../protocol/topic-layout.ts';
import {
  type AckRequest,
  awaited,
  type BrokerCall,
  BrokerError,
  type BrokerErrorCode,
  type BrokerReply,
  type BrokerRequest,
  type BrokerResponse,
  type CallContext,
  type EncodedSend,
  errorOfFailure,
  failureReplyOf,
  type SendDraftsRequest,
  type SendReceipt,
  type SendRequest,
  type SendResult,
  settle,
  type TopicRoute,
  type Waiter,
} from '../common/broker-api.ts';
import { draftsOf, isOneSend, plainIdIn } from '../common/drafts.ts';
import { GATEWAY_LIMITS } from '../common/limits/cluster.ts';
import {
  hasNamedHandle,
  issuerKeyOf,
  namedIssuersOf,
  orAtFounder,
  withIssuers,
} from './earlier-handles.ts';
import { passedOn, withStoringGroup } from './forwarded-sends.ts';
import type { Gateway } from './gateway.ts';
import { routesElsewhere } from './holders.ts';
import { JointAcks } from './joint-acks.ts';
import { KnownEnds, needsEnds } from './known-ends.ts';
import type { OtherGroups } from './other-groups.ts';
import { isMisrouted } from './outdated-layouts.ts';
import { orderHomeUnknown } from './placement.ts';
import { PollRotation } from './poll-rotation.ts';
import { goesByQueue, type QueueRouterOptions, routeByQueue } from './queue-router.ts';
import { type AskOwn, Router } from './router.ts';
import { SendBatcher } from './send-batcher.ts';
import type { AskGroup } from './send-call.ts';

export interface ClusterGatewayOptions {
  readonly own: Gateway;
  readonly groupId: string;
  readonly others: Pick<
    OtherGroups,
    'names' | 'ask' | 'routes' | 'forget' | 'close' | 'isKnown' | 'refresh'
  > &
    Partial<Pick<OtherGroups, 'hasHadAny'>>;
  readonly clock: Clock;
  /** The sends and acknowledgements that arrive before it calls `run` are passed on together. Default: a microtask. */
  readonly soon?: (run: () => void) => void;
  /** Counts a refused send or acknowledgement. */
  readonly onRefusal?: (code: BrokerErrorCode) => void;
}

/** A request with one send. */
type LoneSend = SendRequest | SendDraftsRequest;

/** Invariant: at most one lookup of unknown issuers is in flight. */
export class ClusterGateway implements Gateway {
  readonly #options: ClusterGatewayOptions;
  readonly #sends: SendBatcher;
  readonly #acks: JointAcks;
  readonly #ends = new KnownEnds(() => this.logEnd());
  readonly #pollRotation: PollRotation;
  /** All requests with an unknown issuer share one lookup at a time. */
  #issuerLookup: Promise<boolean> | null = null;

  constructor(options: ClusterGatewayOptions) {
    this.#options = options;
    this.#pollRotation = new PollRotation(options.groupId);
    const { clock, groupId, others, own, soon = queueMicrotask, onRefusal = () => {} } = options;
    this.#sends = new SendBatcher({
      groupId,
      clock,
      soon,
      onRefusal,
      layout: (topic) => own.layout(topic),
      hasOrderHomes: () => !this.#isAlone || !others.isKnown,
      storesHere: (topic) => own.hasTopic(topic),
      locate: (...asked) => this.#locate(...asked),
      ask: this.#askToStore,
    });
    this.#acks = new JointAcks({
      soon,
      onRefusal,
      issuerOf: (handle) => issuerKeyOf(handle, others.names),
      call: (request, context) => this.#call(request, context),
    });
  }

  readonly submit = (request: LoneSend | AckRequest, waiter: Waiter): void => {
    if (request.kind === 'ack') this.#acks.add(request, waiter);
    else this.#send(request, waiter);
  };

  readonly send = (send: EncodedSend): void => this.#sends.add(send);

  get local(): Gateway['local'] {
    return this.#options.own.local;
  }

  layout(topic: string): TopicLayout | null {
    return this.#options.own.layout(topic);
  }

  hasTopic(topic: string): boolean {
    return this.#options.own.hasTopic(topic);
  }

  isFollower(): boolean {
    return this.#options.own.isFollower();
  }

  founder(): string | null {
    return this.#options.own.founder();
  }

  readonly logEnd: Gateway['logEnd'] = () => this.#options.own.logEnd();
  readonly listed: Gateway['listed'] = (key) => this.#options.own.listed(key);

  get waitingCount(): number {
    return this.#options.own.waitingCount;
  }

  elsewhere(topic: string): Promise<readonly TopicRoute[]> {
    return routesElsewhere({ ...this.#options, layout: (name) => this.layout(name) }, topic);
  }

  beginStopping(): void {
    this.#options.own.beginStopping();
  }

  close(): void {
    this.#sends.close();
    this.#options.own.close();
    this.#options.others.close();
  }

  call(request: BrokerRequest, context: CallContext): Promise<BrokerResponse> {
    if (needsEnds(request)) return this.#ends.poll(request, (each) => this.#call(each, context));
    if (request.kind !== 'ack' && !isLoneSend(request)) return this.#call(request, context);
    return awaited(context, (waiter) => this.submit(request, waiter));
  }

  #call(request: BrokerRequest, context: CallContext): Promise<BrokerResponse> {
    return this.#isOwn(request)
      ? this.#options.own.call(request, context)
      : this.#choose(request, context);
  }

  #send(request: LoneSend, context: Waiter): void {
    const encoded = request.kind === 'send' ? draftsOf(request) : request;
    if (encoded === null || (encoded === request && !isOneSend(encoded))) {
      settle(context, this.#sendInvalid(request, context));
      return;
    }
    const onResult = (result: SendResult): void => {
      if (result instanceof Error) context.reject(result);
      else if (request.kind === 'send')
        context.resolve({ kind: 'sent', receipts: withId(result, request) });
      else {
        const outcomes = [{ receipts: result, message: '', number: 0 }];
        context.resolve({ kind: 'draftsSent', receipts: NO_RECEIPTS, outcomes });
      }
    };
    const { topics, drafts, sends, quotaUsers } = encoded;
    const [topic, drafted] = [topics[0]!, sends[0]!]; // it has one of each
    const isGrpc = request.kind === 'send' && request.isGrpc === true;
    const plainId = isGrpc && drafted.queueId === undefined ? plainIdIn(drafts) : null;
    const quotaUser = quotaUsers[0]?.user;
    this.#sends.add({ topic, drafts, drafted, quotaUser, plainId, context, onResult });
  }

  /** An invalid send must not share a call. The leader reports what is wrong with it. */
  async #sendInvalid(request: LoneSend, context: CallContext): Promise<BrokerResponse> {
    try {
      return await this.#call(request, context);
    } catch (error) {
      if (error instanceof BrokerError) this.#options.onRefusal?.(error.code);
      throw error;
    }
  }

  async #locate(topic: string, isOrdered: boolean, context: CallContext): Promise<string> {
    const { groupId, own } = this.#options;
    if (isOrdered && this.#mayBeElsewhere(topic)) await this.#learnGroups(topic);
    if (this.#isAlone) return groupId;
    const mayBeBehind = !isOrdered && own.isFollower() && !own.hasTopic(topic);
    if (mayBeBehind && (await this.#leaderHas(topic, context))) return groupId;
    return this.#router((...asked) => own.call(...asked)).locate(topic, isOrdered, context);
  }

  /**
   * Asks the leader whether it has the topic. Only the broker group that stored a send recognises its retry, so a stale
   * local state must not redirect the send.
   */
  async #leaderHas(topic: string, context: CallContext): Promise<boolean> {
    const { clock, groupId, own } = this.#options;
    const request = { kind: 'topicDescribe', topic } as const;
    const remainingMs = context.deadlineAtMonotonicMs - clock.monotonicMs();
    // `call` is avoided because it would count "not found" as a refusal.
    const call = { request, remainingMs, hops: 0, leaderTerm: Term(0), retried: false };
    const reply = await own.answer({ ...call, group: groupId }, context.signal);
    if (reply.kind !== 'failure') return reply.kind === 'answer';
    const error = errorOfFailure(reply);
    if (error.code === 'topicNotFound') return false;
    throw error;
  }

  readonly #askToStore: AskGroup = async (brokerGroup, request, context) => {
    const { groupId, others, own } = this.#options;
    const isOwn = brokerGroup === groupId;
    const answer = await (isOwn
      ? own.call(request, context)
      : others.ask(brokerGroup, passedOn(request, groupId), context));
    if (isOwn && this.#isAlone) return checkedAnswer(request, answer);
    const named = checkedAnswer(request, withNamedHandles(request, answer, brokerGroup));
    return withStoringGroup({ groupId, listed: own.listed }, named, brokerGroup);
  };

  async #choose(request: BrokerRequest, context: CallContext): Promise<BrokerResponse> {
    const { own } = this.#options;
    return this.#route((...asked) => own.call(...asked), request, context);
  }

  async #route(
    askOwn: AskOwn,
    request: BrokerRequest,
    context: CallContext,
  ): Promise<BrokerResponse> {
    const ordered = this.#orderedTopicOf(request);
    if (ordered !== null && this.#mayBeElsewhere(ordered)) await this.#learnGroups(ordered);
    if (namedIssuersOf(request).some((issuer) => !this.#knows(issuer))) await this.#learnIssuer();
    const { clock, groupId, others, own } = this.#options;
    const usual = (each: BrokerRequest) => this.#routeAsDeclared(askOwn, each, context);
    // Classic polls are routed for every topic, because their acknowledgement may reach a broker group that did not
    // deliver the message and has other messages at those offsets.
    const isClassicPoll = request.kind === 'receive' && request.isClassic === true;
    if (!isClassicPoll && !goesByQueue(own, request)) return usual(request);
    const ask: QueueRouterOptions['ask'] = async (brokerGroup, each, call) =>
      brokerGroup === groupId
        ? checkedAnswer(each, await askOwn(each, call))
        : others.ask(brokerGroup, each, call);
    const layout = (topic: string) => own.layout(topic);
    return routeByQueue(
      { clock, groupId, listed: own.listed, layout, ask, usual },
      request,
      context,
    );
  }

  #routeAsDeclared(
    askOwn: AskOwn,
    request: BrokerRequest,
    context: CallContext,
  ): Promise<BrokerResponse> {
    if (this.#isOwn(request)) return askOwn(request, context);
    const founder = () => this.founder();
    const named = withIssuers(request, this.#options.others.names);
    return orAtFounder(named, founder, (each) => this.#router(askOwn).answer(each, context));
  }

  #isOwn(request: BrokerRequest): boolean {
    return (
      this.#isAlone &&
      this.#orderedTopicOf(request) === null &&
      !hasNamedHandle(request) &&
      // Routes may still list a retired broker group. It would mistake a bare handle for its own, and report the
      // message as acknowledged.
      !(request.kind === 'receive' && this.#options.others.hasHadAny) &&
      !goesByQueue(this.#options.own, request)
    );
  }

  /** The topic of a request for an order home; null for other requests, and once the other broker groups are known. */
  #orderedTopicOf(request: BrokerRequest): string | null {
    const route = this.#options.others.isKnown ? null : routeOf(request);
    return route?.to === 'orderHome' ? route.topic : null;
  }

  /** Until a name server has answered, the topic's order home may be a broker group that this node does not know. */
  #mayBeElsewhere(topic: string): boolean {
    return !this.#options.others.isKnown && this.local.topic(topic)?.hasOrder !== true;
  }

  async #learnGroups(topic: string): Promise<void> {
    await this.#options.others.refresh();
    if (this.#mayBeElsewhere(topic)) throw orderHomeUnknown(topic, worded('nameServerAnswers'));
  }

  #knows(brokerGroup: string): boolean {
    const { groupId, others, own } = this.#options;
    return (
      brokerGroup === groupId ||
      others.names.includes(brokerGroup) ||
      own.listed(brokerGroup) !== null
    );
  }

  /**
   * A node that is behind may not know a new broker group yet. If it reported the handle as invalid, the client would
   * give up.
   */
  async #learnIssuer(): Promise<void> {
    this.#issuerLookup ??= this.#options.others.refresh().finally(() => {
      this.#issuerLookup = null;
    });
    if (await this.#issuerLookup) return;
    throw new BrokerError(
      'timeout',
      'The handle is from a broker group that this node does not know, and no name server answers. Repeat the request.',
    );
  }

  makeTopic(topic: string, queueCount: number, context: CallContext): Promise<void> {
    const { own } = this.#options;
    if (this.#isAlone) return own.makeTopic(topic, queueCount, context);
    return this.#router((...asked) => own.call(...asked)).makeTopic(topic, queueCount, context);
  }

  async answer(call: BrokerCall, signal: AbortSignal): Promise<BrokerReply> {
    const { own, clock } = this.#options;
    if (isMisrouted(own, call))
      return this.answer({ ...call, hops: 0, spreadTopic: undefined }, signal);
    const { request } = call;
    const isOwn = this.#isOwn(request) && !isLoneSend(request) && !needsEnds(request);
    if (isOwn || call.hops > 0 || call.group !== undefined) return own.answer(call, signal);
    const askOwn: AskOwn = async (request, context) => {
      const remainingMs = context.deadlineAtMonotonicMs - clock.monotonicMs();
      const reply = await own.answer({ ...call, request, remainingMs }, context.signal);
      assert(reply.kind !== 'notLeader', 'a call that was not forwarded finds the leader');
      if (reply.kind === 'failure') throw errorOfFailure(reply);
      return reply.response;
    };
    const budgetMs = Math.min(call.remainingMs, GATEWAY_LIMITS.callMsMax);
    const deadlineAtMonotonicMs = clock.monotonicMs() + budgetMs;
    const context = { deadlineAtMonotonicMs, signal, authorizedUsers: call.authorizedUsers };
    const route = (each: BrokerRequest) => this.#route(askOwn, each, context);
    try {
      const response = await (isLoneSend(request)
        ? this.call(request, context)
        : needsEnds(request)
          ? this.#ends.poll(request, route)
          : route(request));
      return { kind: 'answer', response };
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      return failureReplyOf(error);
    }
  }

  #router(askOwn: AskOwn): Router {
    const { own, ...options } = this.#options;
    return new Router(
      {
        ...options,
        local: own.local,
        listed: own.listed,
        pollRotation: this.#pollRotation,
        layout: (topic) => own.layout(topic),
      },
      askOwn,
    );
  }

  get #isAlone(): boolean {
    return this.#options.others.names.length === 0;
  }
}

function isLoneSend(request: BrokerRequest): request is LoneSend {
  return request.kind === 'send' || (request.kind === 'sendDrafts' && request.sends.length === 1);
}

/** The short form leaves out the id of a new message. */
function withId(
  receipts: readonly SendReceipt[],
  { messages }: SendRequest,
): readonly SendReceipt[] {
  if (receipts[0]?.messageId !== '') return receipts;
  return receipts.map(({ queueId, queueOffset, physicalOffset, duplicate }, at) => {
    const messageId = messages[at]?.messageId ?? '';
    return { messageId, queueId, queueOffset, physicalOffset, duplicate };
  });
}
