/** Takes a request to the broker group that its declaration names (protocol/requests/route-by.ts). */

import { assert, unreachable } from '../../base/assert.ts';
import type { Clock } from '../../io/clock.ts';
import { type NamedHandle, readHandle } from '../../protocol/message/named-handle.ts';
import {
  checkedAnswer,
  routeOf,
  splitHandle,
  withNamedHandles,
} from '../../protocol/requests/broker-requests.ts';
import type { RenewRequest } from '../../protocol/requests/consume.ts';
import type {
  AckOutcome,
  AckRequest,
  AnswerTo,
  BrokerRequest,
  BrokerResponse,
  CallContext,
  ReceiveRequest,
} from '../common/broker-api.ts';
import type { Numbering } from '../common/group-numbers.ts';
import { CONSUME_LIMITS } from '../common/limits/consume.ts';
import { followElsewhere } from './bundle-route.ts';
import { type FixedViewOptions, fixedView } from './fixed-views.ts';
import { passedOn, withStoringGroup } from './forwarded-sends.ts';
import type { Gateway } from './gateway.ts';
import type { OtherGroups } from './other-groups.ts';
import { Placement, type PlacementOptions } from './placement.ts';
import type { PollRotation } from './poll-rotation.ts';
import { type PollOptions, pollHolders } from './polls.ts';
import { deliverReply } from './replies.ts';

/** Asks the broker group of this node. */
export type AskOwn = (request: BrokerRequest, context: CallContext) => Promise<BrokerResponse>;

export interface RouterOptions extends PlacementOptions, Numbering {
  readonly local: Gateway['local'];
  readonly others: Pick<OtherGroups, 'names' | 'ask' | 'routes' | 'forget'>;
  readonly clock: Clock;
  readonly pollRotation: PollRotation;
}

export class Router {
  readonly #options: RouterOptions;
  readonly #placement: Placement;
  readonly #askOwn: AskOwn;

  constructor(options: RouterOptions, askOwn: AskOwn) {
    this.#options = options;
    this.#placement = new Placement(options);
    this.#askOwn = askOwn;
  }

  async answer(request: BrokerRequest, context: CallContext): Promise<BrokerResponse> {
    const { groupId } = this.#options;
    const placement = this.#placement;
    const ask: FixedViewOptions['ask'] = (...asked) => this.#ask(...asked);
    const view = fixedView({ ...this.#options, ask }, request, context);
    if (view !== null) return view;
    const route = routeOf(request);
    switch (route.to) {
      case 'askedGroup':
      case 'catalogue':
      case 'namedGroup':
      case 'everyGroup':
        return this.#ask(groupId, splitHandle(request, placement.brokerGroups).bare, context);
      case 'issuer': {
        const { issuer, bare } = splitHandle(request, placement.brokerGroups);
        return this.#ask(issuer ?? groupId, bare, context);
      }
      case 'issuers':
        assert(request.kind === 'ack' || request.kind === 'renew', 'it has handles');
        return this.#askIssuers(request, context);
      case 'requester':
        assert(request.kind === 'reply', 'only a reply has a requester');
        return deliverReply({ ...this.#options, ask }, request, context);
      case 'orderHome':
      case 'holder': {
        const holder = await this.locate(route.topic, route.to === 'orderHome', context);
        if (request.kind !== 'sendBundle') return this.#ask(holder, request, context);
        return followElsewhere(this.#options.clock, holder, context, (each) =>
          ask(each, request, context),
        );
      }
      case 'holdersRoundRobin':
        assert(request.kind === 'receive', 'only polls go to groups in turn');
        return this.#receive(request, context);
      default:
        return unreachable(route);
    }
  }

  /** The broker group that is asked about a spread topic. */
  async locate(topic: string, isOrdered: boolean, context: CallContext): Promise<string> {
    if (isOrdered) return this.#orderHome(topic, context);
    const placement = this.#placement;
    return placement.isHere(topic) ? this.#options.groupId : placement.holderElsewhere(topic);
  }

  async makeTopic(topic: string, queueCount: number, context: CallContext): Promise<void> {
    const home = await this.#placement.homeOfNew(topic);
    if (home === null) return;
    await this.#ask(home, { kind: 'topicPut', topic, queueCount, isAutomatic: true }, context);
    this.#options.others.forget(topic);
  }

  #orderHome(topic: string, context: CallContext): Promise<string> {
    // Time out before the sender does, so that it learns which broker group is unreachable.
    const deadlineAtMonotonicMs = context.deadlineAtMonotonicMs - CONSUME_LIMITS.answerMarginMs;
    const early = { signal: context.signal, deadlineAtMonotonicMs };
    return this.#placement.orderHome(topic, async (brokerGroup) => {
      const call = brokerGroup === this.#options.groupId ? context : early;
      return (await this.#ask(brokerGroup, { kind: 'topicDescribe', topic }, call)).topic;
    });
  }

  #receive(request: ReceiveRequest, context: CallContext): Promise<BrokerResponse> {
    const ask: PollOptions['ask'] = (...asked) => this.#ask(...asked);
    return pollHolders({ ...this.#options, ask }, request, context);
  }

  async #askIssuers(
    request: AckRequest | RenewRequest,
    context: CallContext,
  ): Promise<BrokerResponse> {
    const { brokerGroups } = this.#placement;
    const read = request.handles.map((handle) => readHandle(handle, brokerGroups));
    const outcomes = new Map<NamedHandle, AckOutcome | undefined>();
    await Promise.all(
      [...new Set(read.map(({ group: brokerGroup }) => brokerGroup))].map(async (issuer) => {
        const issued = read.filter(({ group: brokerGroup }) => brokerGroup === issuer);
        const part = { ...request, handles: issued.map(({ handle }) => handle) };
        const answer = await this.#ask(issuer ?? this.#options.groupId, part, context);
        for (const [at, each] of issued.entries()) outcomes.set(each, answer.outcomes[at]);
      }),
    );
    return { kind: 'acked', outcomes: read.map((each) => outcomes.get(each) ?? 'invalidHandle') };
  }

  async #ask<R extends BrokerRequest>(
    brokerGroup: string,
    request: R,
    context: CallContext,
  ): Promise<AnswerTo<R>> {
    const { groupId, others } = this.#options;
    const response = await (brokerGroup === groupId
      ? this.#askOwn(request, context)
      : others.ask(brokerGroup, passedOn(request, groupId), context));
    const named = checkedAnswer(request, withNamedHandles(request, response, brokerGroup));
    return withStoringGroup(this.#options, named, brokerGroup);
  }
}
