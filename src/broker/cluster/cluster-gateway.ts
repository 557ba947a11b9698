/**
 * The door of a node in a cluster with several broker groups. Routes send a client to the nodes of each group, and
 * most requests are for the group of the node that is asked. The others are passed on:
 *
 * - what names a handle, to the group that gave it;
 * - a message with a message group or a lite topic, and whoever consumes lite topics, to the group in which the first
 *   such message of the topic was stored: order holds in one group only. While that is unknown they are refused;
 * - what is about a topic that only other groups have, to one of them; a new topic is made in one group;
 * - a poll that is the only one of its client looks into all groups in turn.
 *
 * Where there is one group, everything goes straight to its gateway.
 */
import { assert } from '../../base/assert.ts';
import type { Clock } from '../../io/clock.ts';
import {
  type BrokerCall,
  BrokerError,
  type BrokerReply,
  type BrokerRequest,
  type BrokerResponse,
  type CallContext,
  type TopicRoute,
} from '../common/broker-api.ts';
import { GATEWAY_LIMITS } from '../common/limits.ts';
import type { Gateway } from './gateway.ts';
import { type AskOwn, GroupChoice, homeUnknown, orderedTopicOf } from './group-choice.ts';
import type { OtherGroups } from './other-groups.ts';

export interface ClusterGatewayOptions {
  readonly own: Gateway;
  readonly groupId: string;
  readonly others: Pick<
    OtherGroups,
    'names' | 'ask' | 'routes' | 'forget' | 'close' | 'isKnown' | 'refresh'
  >;
  readonly clock: Clock;
}

export class ClusterGateway implements Gateway {
  readonly #options: ClusterGatewayOptions;
  #pollCount = 0;

  constructor(options: ClusterGatewayOptions) {
    this.#options = options;
  }

  get local(): Gateway['local'] {
    return this.#options.own.local;
  }

  get waitingCount(): number {
    return this.#options.own.waitingCount;
  }

  elsewhere(topic: string): Promise<readonly TopicRoute[]> {
    return this.#options.others.routes(topic);
  }

  beginStopping(): void {
    this.#options.own.beginStopping();
  }

  close(): void {
    this.#options.own.close();
    this.#options.others.close();
  }

  call(request: BrokerRequest, context: CallContext): Promise<BrokerResponse> {
    return this.#isAlone && !this.#mayBeElsewhere(request)
      ? this.#options.own.call(request, context)
      : this.#choose(request, context);
  }

  async #choose(request: BrokerRequest, context: CallContext): Promise<BrokerResponse> {
    const { own } = this.#options;
    return this.#route((...asked) => own.call(...asked), request, context);
  }

  async #route(
    askOwn: AskOwn,
    request: BrokerRequest,
    context: CallContext,
  ): Promise<BrokerResponse> {
    if (this.#mayBeElsewhere(request)) await this.#options.others.refresh();
    if (this.#mayBeElsewhere(request)) {
      throw homeUnknown(orderedTopicOf(request) ?? '', 'a name server answers');
    }
    return this.#isAlone ? askOwn(request, context) : this.#choice(askOwn).answer(request, context);
  }

  /** A node that has heard no name server yet must not begin an order that a group unknown to it may have. */
  #mayBeElsewhere(request: BrokerRequest): boolean {
    const topic = this.#options.others.isKnown ? null : orderedTopicOf(request);
    return topic !== null && this.local.topic(topic)?.hasOrder !== true;
  }

  makeTopic(topic: string, queueCount: number, context: CallContext): Promise<void> {
    const { own } = this.#options;
    if (this.#isAlone) return own.makeTopic(topic, queueCount, context);
    return this.#choice((...asked) => own.call(...asked)).makeTopic(topic, queueCount, context);
  }

  async answer(call: BrokerCall, signal: AbortSignal): Promise<BrokerReply> {
    const { own, clock } = this.#options;
    const isOwn = this.#isAlone && !this.#mayBeElsewhere(call.request);
    if (isOwn || call.hops > 0 || call.group !== undefined) return own.answer(call, signal);
    const askOwn: AskOwn = async (request, context) => {
      const remainingMs = context.deadlineAtMonotonicMs - clock.monotonicMs();
      const reply = await own.answer({ ...call, request, remainingMs }, context.signal);
      assert(reply.kind !== 'notLeader', 'a call that was not forwarded finds the leader');
      if (reply.kind === 'failure') throw new BrokerError(reply.code, reply.message);
      return reply.response;
    };
    const budgetMs = Math.min(call.remainingMs, GATEWAY_LIMITS.callMsMax);
    const deadlineAtMonotonicMs = clock.monotonicMs() + budgetMs;
    const context = { deadlineAtMonotonicMs, signal };
    try {
      const response = await this.#route(askOwn, call.request, context);
      return { kind: 'answer', response };
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      return { kind: 'failure', code: error.code, message: error.message };
    }
  }

  #choice(askOwn: AskOwn): GroupChoice {
    const { own, ...options } = this.#options;
    const nextTurn = (): number => this.#pollCount++;
    return new GroupChoice({ ...options, local: own.local, nextTurn }, askOwn);
  }

  get #isAlone(): boolean {
    return this.#options.others.names.length === 0;
  }
}
