/** Which broker group answers a request in a cluster with several: the rules are in cluster-gateway.ts. */
import { crc32 } from '../../base/crc32.ts';
import type { Clock } from '../../io/clock.ts';
import { type NamedHandle, nameHandle, readHandle } from '../../protocol/message/named-handle.ts';
import {
  type AckOutcome,
  type AckRequest,
  type AnswerTo,
  BrokerError,
  type BrokerErrorCode,
  type BrokerGateway,
  type BrokerRequest,
  type BrokerResponse,
  type CallContext,
  isAnswerTo,
  type ReceiveRequest,
  type SendRequest,
  type TopicDescription,
  type TopicRoute,
} from '../common/broker-api.ts';
import { OTHER_GROUPS } from '../common/limits.ts';
import type { OtherGroups } from './other-groups.ts';

/** Asks the group of this node. */
export type AskOwn = (request: BrokerRequest, context: CallContext) => Promise<BrokerResponse>;

export interface GroupChoiceOptions {
  readonly groupId: string;
  readonly local: BrokerGateway['local'];
  readonly others: Pick<OtherGroups, 'names' | 'ask' | 'routes' | 'forget'>;
  readonly clock: Clock;
  /** Polls begin with another group each time. */
  readonly nextTurn: () => number;
}

export class GroupChoice {
  readonly #options: GroupChoiceOptions;
  readonly #askOwn: AskOwn;

  constructor(options: GroupChoiceOptions, askOwn: AskOwn) {
    this.#options = options;
    this.#askOwn = askOwn;
  }

  answer(request: BrokerRequest, context: CallContext): Promise<BrokerResponse> {
    const orderedTopic = orderedTopicOf(request);
    if (orderedTopic !== null) return this.#askHome(orderedTopic, request, context);
    switch (request.kind) {
      case 'send':
        return this.#send(request, context);
      case 'receive':
        return this.#receive(request, context);
      case 'ack':
        return this.#acknowledge(request, context);
      case 'changeInvisible':
      case 'deadLetter':
      case 'recall': {
        const { handle, group } = this.#read(request.handle);
        return this.#ask(group, { ...request, handle }, context);
      }
      case 'transactionEnd': {
        const { handle: transactionId, group } = this.#read(request.transactionId);
        return this.#ask(group, { ...request, transactionId }, context);
      }
      case 'transactionList':
        return this.#ask(null, { ...request, id: this.#read(request.id).handle }, context);
      default:
        return this.#ask(null, request, context);
    }
  }

  async makeTopic(topic: string, queueCount: number, context: CallContext): Promise<void> {
    const { others } = this.#options;
    const routes = await others.routes(topic);
    if (routes.some(hasTopic)) return;
    const request = { kind: 'topicPut', topic, queueCount } as const;
    await this.#ask(this.#homeOfNew(topic, routes), request, context);
    others.forget(topic);
  }

  async #send(request: SendRequest, context: CallContext): Promise<BrokerResponse> {
    const { groupId, local, others } = this.#options;
    const topic = request.messages[0]?.topic ?? '';
    if (local.topic(topic) !== null) return this.#ask(null, request, context);
    const routes = await others.routes(topic);
    const holders = routes.filter(hasTopic);
    const able = holders.filter(({ hasLeader }) => hasLeader);
    const [first] = (able.length > 0 ? able : holders).map(({ group }) => group).sort();
    const home = first ?? this.#homeOfNew(topic, routes) ?? groupId;
    // Only the nodes of this group will know whether a classic sender has heard the answer (produce/told-receipts.ts).
    const isPassedOn =
      home !== groupId && request.queueId !== undefined && request.clientId !== undefined;
    const passed = isPassedOn
      ? { ...request, clientId: `${request.clientId} ${groupId}` }
      : request;
    return this.#ask(home, passed, context);
  }

  /**
   * A push consumer polls each node that its assignments name. Any other may ask one node at a time, and would wait
   * there while its messages lie in another group.
   */
  async #receive(request: ReceiveRequest, context: CallContext): Promise<BrokerResponse> {
    const { clock, groupId, local, others, nextTurn } = this.#options;
    const isHere = local.topic(request.topic) !== null;
    if (isHere && request.autoRenew) return this.#ask(null, request, context);
    const holders = (await others.routes(request.topic)).filter(hasTopic);
    const groups = holders.filter(({ hasLeader }) => hasLeader).map(({ group }) => group);
    if (isHere) groups.unshift(groupId);
    if (groups.length < 2) return this.#ask(groups[0] ?? null, request, context);
    const turn = nextTurn();
    const inTurn = [
      ...groups.slice(turn % groups.length),
      ...groups.slice(0, turn % groups.length),
    ];
    const attemptId = request.attemptId || `${groupId}.${clock.wallMs()}.${turn}`;
    const endMs = Math.min(clock.monotonicMs() + request.waitMs, context.deadlineAtMonotonicMs);
    for (let waitMs = 0; ; waitMs = OTHER_GROUPS.pollMs) {
      const troubles: BrokerError[] = [];
      for (const group of inTurn) {
        const leftMs = Math.max(0, endMs - clock.monotonicMs());
        const poll = { ...request, attemptId, waitMs: Math.min(waitMs, leftMs) };
        const found = await this.#poll(group, poll, context);
        if (found instanceof BrokerError) troubles.push(found);
        else if (found.messages.length > 0) return found;
      }
      const [trouble] = troubles;
      if (trouble !== undefined && troubles.length === inTurn.length) throw trouble;
      if (clock.monotonicMs() >= endMs) return { kind: 'received', messages: [] };
    }
  }

  /** Where the ordered messages of the topic are. That never changes, so whatever node has heard of it is right. */
  async #askHome(
    topic: string,
    request: BrokerRequest,
    context: CallContext,
  ): Promise<BrokerResponse> {
    const { groupId, local, others } = this.#options;
    const known = [...(await others.routes(topic)), { group: groupId, topic: local.topic(topic) }];
    const home = firstOf(known.filter(hasOrder)) ?? (await this.#findHome(topic, context));
    return this.#ask(home, request, context);
  }

  /** Routes may be old, and a silent group may be the home: the leader of every group has to answer. */
  async #findHome(topic: string, context: CallContext): Promise<string> {
    const { groupId, others } = this.#options;
    const groups = [groupId, ...others.names];
    const all = await Promise.all(groups.map((group) => this.#holding(group, topic, context)));
    others.forget(topic);
    const home = firstOf(all.filter(hasOrder)) ?? firstOf(all.filter(hasTopic));
    return home ?? bestFor(topic, groups) ?? groupId;
  }

  async #holding(group: string, topic: string, context: CallContext): Promise<Holding> {
    const request = { kind: 'topicDescribe', topic } as const;
    try {
      return { group, topic: answerTo(request, await this.#ask(group, request, context)).topic };
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      if (error.code === 'topicNotFound') return { group, topic: null };
      if (error.code !== 'timeout') throw error;
      throw homeUnknown(topic, `broker group ${group} answers`);
    }
  }

  /** @returns the error where another group may have messages all the same */
  async #poll(
    group: string,
    request: ReceiveRequest,
    { deadlineAtMonotonicMs, signal }: CallContext,
  ): Promise<AnswerTo<ReceiveRequest> | BrokerError> {
    const patienceMs = request.waitMs + OTHER_GROUPS.pollSlackMs;
    const untilMs = this.#options.clock.monotonicMs() + patienceMs;
    const context = { signal, deadlineAtMonotonicMs: Math.min(deadlineAtMonotonicMs, untilMs) };
    try {
      return answerTo(request, await this.#ask(group, request, context));
    } catch (error) {
      const isPassing = error instanceof BrokerError && PASSING.includes(error.code);
      if (!isPassing || signal.aborted) throw error;
      return error;
    }
  }

  async #acknowledge(request: AckRequest, context: CallContext): Promise<BrokerResponse> {
    const read = request.handles.map((handle) => this.#read(handle));
    const outcomes = new Map<NamedHandle, AckOutcome>();
    await Promise.all(
      [...new Set(read.map(({ group }) => group))].map(async (group) => {
        const own = read.filter((each) => each.group === group);
        const part = { ...request, handles: own.map(({ handle }) => handle) };
        const answer = answerTo(request, await this.#ask(group, part, context));
        for (const [at, outcome] of answer.outcomes.entries()) outcomes.set(own[at]!, outcome); // one for each
      }),
    );
    return { kind: 'acked', outcomes: read.map((each) => outcomes.get(each) ?? 'invalidHandle') };
  }

  #read(text: string): NamedHandle {
    const { groupId, others } = this.#options;
    return readHandle(text, [groupId, ...others.names]);
  }

  /** @param group null: that of this node */
  async #ask(
    group: string | null,
    request: BrokerRequest,
    context: CallContext,
  ): Promise<BrokerResponse> {
    const { groupId, others } = this.#options;
    const isOwn = group === null || group === groupId;
    const asking = isOwn ? this.#askOwn(request, context) : others.ask(group, request, context);
    return withNames(await asking, group ?? groupId);
  }

  /** Every node chooses the same group as long as the same groups have a leader. */
  #homeOfNew(topic: string, routes: readonly TopicRoute[]): string | null {
    const { groupId, local } = this.#options;
    const able = routes.filter(({ hasLeader }) => hasLeader).map(({ group }) => group);
    if (local.hasLeader()) able.push(groupId);
    return bestFor(topic, able);
  }
}

type Holding = { readonly group: string; readonly topic: TopicDescription | null };

/** The topic of a request that only the group with its ordered messages can serve; null: it is another request. */
export function orderedTopicOf(request: BrokerRequest): string | null {
  if (request.kind === 'liteSync') return request.topic;
  if (request.kind === 'receive') return request.isLite === true ? request.topic : null;
  if (request.kind !== 'send') return null;
  const ordered = request.messages.find(({ messageGroup, liteTopic }) => {
    return messageGroup !== undefined || liteTopic !== undefined;
  });
  return ordered?.topic ?? null;
}

export function homeUnknown(topic: string, condition: string): BrokerError {
  return new BrokerError(
    'timeout',
    `It is unknown which broker group has the ordered messages of topic "${topic}". Nothing was stored. Try again when ${condition}.`,
  );
}

function bestFor(topic: string, groups: readonly string[]): string | null {
  const rankOf = (group: string): number => crc32(Buffer.from(`${group} ${topic}`));
  return groups.toSorted((a, b) => rankOf(b) - rankOf(a))[0] ?? null;
}

/** By name. Where version 0.2.0 has moved the ordered messages, two groups have some, and the first has the later ones. */
function firstOf(holdings: readonly Holding[]): string | null {
  return holdings.map(({ group }) => group).sort()[0] ?? null;
}

/** Another moment cures these, or the group has lost the topic meanwhile. */
const PASSING: readonly BrokerErrorCode[] = ['timeout', 'busy', 'quotaExceeded', 'topicNotFound'];

function hasTopic({ topic }: Holding): boolean {
  return topic !== null;
}

function hasOrder({ topic }: Holding): boolean {
  return topic?.hasOrder === true;
}

function answerTo<R extends BrokerRequest>(request: R, response: BrokerResponse): AnswerTo<R> {
  if (isAnswerTo(request, response)) return response;
  throw new BrokerError('internal', `A group answered ${response.kind} to ${request.kind}.`);
}

function withNames(response: BrokerResponse, group: string): BrokerResponse {
  const named = (handle: string): string => nameHandle(handle, group);
  switch (response.kind) {
    case 'received':
      return {
        ...response,
        messages: response.messages.map((each) => ({ ...each, handle: named(each.handle) })),
      };
    case 'sent':
      return {
        ...response,
        receipts: response.receipts.map((each) => {
          const { recallHandle } = each;
          return recallHandle === undefined ? each : { ...each, recallHandle: named(recallHandle) };
        }),
      };
    case 'invisibleChanged':
      return { ...response, handle: named(response.handle) };
    case 'transactions':
      return {
        ...response,
        transactions: response.transactions.map((each) => {
          return { ...each, transactionId: named(each.transactionId) };
        }),
      };
    default:
      return response;
  }
}
