/**
 * The project's own client, for the command line, the bench and tests: each request goes to a node of
 * the right broker group, and after a failure to the next node, until the deadline (retry-rounds.ts).
 *
 * A retry repeats the request as it is. That is safe: the log keeps one copy of a message that is sent
 * again, and the other requests may be repeated by nature, or are declared otherwise.
 *
 * Not here: which errors a user sees and how (cli/).
 */

import { unreachable } from '../base/assert.ts';
import type { QueueOffset } from '../base/units.ts';
import type { Clock } from '../io/clock.ts';
import type {
  AccessExplainRequest,
  AccessPutRequest,
  AccessTakeRequest,
  AckOutcome,
  AnswerTo,
  BrokerError,
  BrokerRequest,
  BrokerResponse,
  DeadLetterListRequest,
  DeadLetterReplayRequest,
  DeliveredMessage,
  FoundMessage,
  GroupChangeRequest,
  GroupDescription,
  MessageBrowseRequest,
  MessageFindRequest,
  MessageTraceRequest,
  OutgoingMessage,
  PurgePlan,
  QueueReset,
  QuotaDescription,
  QuotaPutRequest,
  ReceiveRequest,
  ReplayOutcome,
  ResetOffsetRequest,
  SendReceipt,
  TopicChangeRequest,
  TopicDescription,
  TopicPurgePlanRequest,
  TopicPurgeRequest,
  TransactionEndRequest,
  TransactionListRequest,
  UserChangeRequest,
  UserDescription,
} from '../protocol/broker-api.ts';
import { checkedAnswer, routeOf, splitHandle } from '../protocol/requests/broker-requests.ts';
import { isUnconfirmed } from '../protocol/requests/follower-reads.ts';
import type { ReplayRequest } from '../protocol/requests/put-back.ts';
import { chosenGroup, GroupUnclear } from './admin-client.ts';
import { attemptAt, attemptMsOf } from './attempt.ts';
import type { BrokerCallClient } from './broker-call-client.ts';
import { summaryOf } from './call-outcome.ts';
import { Connections } from './connections.ts';
import { askEvery, type Located, type OnSilentGroup } from './every-group.ts';
import { STATUS_TIMEOUT_MS } from './limits.ts';
import {
  type KnownGroup,
  type KnownNode,
  type NodeDirectory,
  NoNodesKnown,
} from './node-directory.ts';
import { inRounds } from './retry-rounds.ts';

export interface MqClientOptions {
  readonly directory: NodeDirectory;
  readonly connect: (raftAddress: string) => BrokerCallClient;
  readonly clock: Clock;
  /** Timeout of a whole call, including all attempts. */
  readonly timeoutMs: number;
}

export interface CallOptions {
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
  /** Returns a wait after which a refused call starts over, or null to retry as usual. */
  readonly waitOut?: (refusal: BrokerError) => Promise<void> | null;
  /** Allows a node without a leader to answer a read, and is called if one does. Newer data may then be missing. */
  readonly onUnconfirmed?: () => void;
  /** Lets a read from all broker groups succeed without the groups that fail, and is called for each of them. */
  readonly onSilentGroup?: OnSilentGroup;
  /** Called in a read from all broker groups if the client has node addresses instead of name servers. */
  readonly onOneGroup?: () => void;
  /** Limits a read from all broker groups to this one. */
  readonly brokerGroup?: string;
  /** Broker groups that a read from all broker groups skips. */
  readonly exceptGroups?: ReadonlySet<string>;
  /** The broker group whose nodes get every attempt. They pass on a request that belongs to another. */
  readonly via?: string;
}

export interface SendOptions extends CallOptions {
  /** Identifies the sender for de-duplication. If absent, the born host and time are used. */
  readonly clientId?: string;
  readonly queueId?: number | undefined;
}

export type DeadLetterPage = AnswerTo<DeadLetterListRequest>;

export class MqClient {
  readonly directory: NodeDirectory;
  readonly #options: MqClientOptions;
  readonly #connections: Connections<BrokerCallClient>;

  constructor(options: MqClientOptions) {
    this.directory = options.directory;
    this.#options = options;
    this.#connections = new Connections(options.connect);
  }

  async send(
    messages: readonly OutgoingMessage[],
    { clientId, queueId, ...options }: SendOptions = {},
  ): Promise<readonly SendReceipt[]> {
    return (await this.#ask({ kind: 'send', clientId, queueId, messages }, options)).receipts;
  }

  /** Makes one of the requests of `archive replay`. */
  askReplay<R extends ReplayRequest>(request: R, options: CallOptions = {}): Promise<AnswerTo<R>> {
    return this.#ask(request, options);
  }

  async receive(
    request: Omit<ReceiveRequest, 'kind'>,
    options: CallOptions = {},
  ): Promise<readonly DeliveredMessage[]> {
    const timeoutMs = options.timeoutMs ?? this.#options.timeoutMs + request.waitMs;
    const asked = { kind: 'receive' as const, ...request };
    return (await this.#ask(asked, { ...options, timeoutMs })).messages;
  }

  async ack(
    request: {
      readonly group: string;
      readonly topic: string;
      readonly handles: readonly string[];
    },
    options: CallOptions = {},
  ): Promise<readonly AckOutcome[]> {
    return (await this.#ask({ kind: 'ack', ...request }, options)).outcomes;
  }

  /** @returns whether the topic is new; also false if an earlier attempt created it and its answer was lost. */
  async topicPut(topic: string, queueCount: number, options: CallOptions = {}): Promise<boolean> {
    return (await this.#ask({ kind: 'topicPut', topic, queueCount }, options)).created;
  }

  async topicSet(
    topic: string,
    minRetentionMs: number,
    options: CallOptions = {},
  ): Promise<TopicDescription> {
    return (await this.#ask({ kind: 'topicSet', topic, minRetentionMs }, options)).topic;
  }

  /**
   * `latest` moves between calls, so repeat only an offset that a dry run has returned.
   *
   * @param brokerGroup if omitted, all broker groups that have the topic
   */
  async resetOffset(
    { brokerGroup, ...request }: Located<Omit<ResetOffsetRequest, 'kind'>>,
    options: CallOptions = {},
  ): Promise<readonly Located<QueueReset>[]> {
    return (await this.#ask({ kind: 'resetOffset', ...request }, options, brokerGroup)).queues;
  }

  async topicDelete(topic: string, options: CallOptions = {}): Promise<boolean> {
    return (await this.#ask({ kind: 'topicDelete', topic }, options)).existed;
  }

  async topicPurgePlans(
    request: Omit<TopicPurgePlanRequest, 'kind'>,
    options: CallOptions = {},
  ): Promise<readonly Located<PurgePlan>[]> {
    return (await this.#ask({ kind: 'topicPurgePlan', ...request }, options)).plans;
  }

  async topicPurge(
    { brokerGroup, ...request }: Located<Omit<TopicPurgeRequest, 'kind'>>,
    options: CallOptions = {},
  ): Promise<void> {
    await this.#ask({ kind: 'topicPurge', ...request }, options, brokerGroup);
  }

  async topicDescribe(topic: string, options: CallOptions = {}): Promise<TopicDescription> {
    return (await this.#ask({ kind: 'topicDescribe', topic }, options)).topic;
  }

  async topicChange(
    request: Omit<TopicChangeRequest, 'kind'>,
    options: CallOptions = {},
  ): Promise<{ readonly created: boolean; readonly topic: TopicDescription }> {
    return this.#ask({ kind: 'topicChange', ...request }, options);
  }

  /** The topics of all broker groups, sorted by name. */
  async topicList({
    withoutQueues,
    ...options
  }: CallOptions & { readonly withoutQueues?: boolean } = {}): Promise<
    readonly TopicDescription[]
  > {
    const { topics } = await this.#ask(
      { kind: 'topicList', ...(withoutQueues && { withoutQueues }) },
      options,
    );
    return topics.toSorted((a, b) => (a.topic < b.topic ? -1 : 1));
  }

  async groupPut(
    consumerGroup: string,
    maxAttempts: number,
    options: CallOptions = {},
  ): Promise<boolean> {
    return (await this.#ask({ kind: 'groupPut', group: consumerGroup, maxAttempts }, options))
      .created;
  }

  /** Also deletes the group's offsets and its own topics. @throws BrokerError `forbidden` while the group has consumers */
  async groupDelete(consumerGroup: string, options: CallOptions = {}): Promise<boolean> {
    const everything = { withOffsets: true, withTopics: true };
    return (await this.#ask({ kind: 'groupDelete', group: consumerGroup, ...everything }, options))
      .existed;
  }

  async groupDescribe(consumerGroup: string, options: CallOptions = {}): Promise<GroupDescription> {
    return (await this.#ask({ kind: 'groupDescribe', group: consumerGroup }, options)).group;
  }

  /** Recalls a delayed message. @returns its id */
  async recall(
    topic: string,
    handle: string,
    { isDryRun, ...options }: CallOptions & { readonly isDryRun?: boolean } = {},
  ): Promise<string> {
    return (
      await this.#ask({ kind: 'recall', topic, handle, ...(isDryRun && { isDryRun }) }, options)
    ).messageId;
  }

  /** @returns whether the transaction already had this outcome */
  async transactionEnd(
    request: Omit<TransactionEndRequest, 'kind'>,
    options: CallOptions = {},
  ): Promise<boolean> {
    return (await this.#ask({ kind: 'transactionEnd', ...request }, options)).repeated;
  }

  async transactionList(
    request: Omit<TransactionListRequest, 'kind'>,
    options: CallOptions = {},
  ): Promise<Omit<AnswerTo<TransactionListRequest>, 'kind'>> {
    const answer = await this.#ask({ kind: 'transactionList', ...request }, options);
    return { ...answer, transactions: answer.transactions.slice(0, request.countMax) };
  }

  /** Routes the request as it declares, for example through any broker group to the catalogue's. */
  askCatalogue<R extends BrokerRequest>(request: R, options: CallOptions): Promise<AnswerTo<R>> {
    return this.#ask(request, options);
  }

  /** Asks one broker group, even if others have the topic too. */
  async askGroup<R extends BrokerRequest>(
    brokerGroup: string,
    request: R,
    options: CallOptions = {},
  ): Promise<AnswerTo<R>> {
    const find = (): Promise<KnownGroup> => this.directory.groupNamed(brokerGroup);
    return checkedAnswer(request, await this.#callGroup(find, request, options, brokerGroup));
  }

  async groupChange(
    request: Omit<GroupChangeRequest, 'kind'>,
    options: CallOptions = {},
  ): Promise<{ readonly created: boolean; readonly group: GroupDescription }> {
    return this.#ask({ kind: 'groupChange', ...request }, options);
  }

  async groupList(options: CallOptions = {}): Promise<readonly GroupDescription[]> {
    return (await this.#ask({ kind: 'groupList' }, options)).groups;
  }

  async findMessages(
    request: Omit<MessageFindRequest, 'kind'>,
    options: CallOptions = {},
  ): Promise<readonly Located<FoundMessage>[]> {
    const { messages } = await this.#ask({ kind: 'messageFind', ...request }, options);
    return messages.slice(0, request.countMax);
  }

  async tracePage(
    { brokerGroup, ...request }: Located<Omit<MessageTraceRequest, 'kind'>>,
    options: CallOptions = {},
  ): Promise<AnswerTo<MessageTraceRequest>> {
    return this.#ask({ kind: 'messageTrace', ...request }, options, brokerGroup);
  }

  /** Reads a queue from an offset on, without consuming anything. */
  async browse(
    { brokerGroup, ...request }: Located<Omit<MessageBrowseRequest, 'kind'>>,
    options: CallOptions = {},
  ): Promise<{ readonly messages: readonly DeliveredMessage[]; readonly next: QueueOffset }> {
    return this.#ask({ kind: 'messageBrowse', ...request }, options, brokerGroup);
  }

  /** The first message of a queue that was stored at this time or later. */
  async offsetAtTime(
    { brokerGroup, ...place }: Located<{ topic: string; queueId: number; atMs: number }>,
    options: CallOptions = {},
  ): Promise<QueueOffset> {
    const request = { kind: 'offsetAtTime', ...place } as const;
    return (await this.#ask(request, options, brokerGroup)).queueOffset;
  }

  /** The offsets of dead letters are local to one broker group. */
  async deadLetters(
    { brokerGroup, ...request }: Located<Omit<DeadLetterListRequest, 'kind'>>,
    options: CallOptions = {},
  ): Promise<DeadLetterPage> {
    return this.#ask({ kind: 'deadLetterList', ...request }, options, brokerGroup);
  }

  /** @returns an outcome for each letter */
  async replay(
    { brokerGroup, ...request }: Located<Omit<DeadLetterReplayRequest, 'kind'>>,
    options: CallOptions = {},
  ): Promise<readonly ReplayOutcome[]> {
    const asked = { kind: 'deadLetterReplay', ...request } as const;
    return (await this.#ask(asked, options, brokerGroup)).outcomes;
  }

  async quotas(options: CallOptions = {}): Promise<readonly Located<QuotaDescription>[]> {
    return (await this.#ask({ kind: 'quotaList' }, options)).quotas;
  }

  async quotaPut(request: Omit<QuotaPutRequest, 'kind'>, options: CallOptions = {}): Promise<void> {
    await this.#ask({ kind: 'quotaPut', ...request }, options);
  }

  async users(options: CallOptions = {}): Promise<readonly UserDescription[]> {
    return (await this.#ask({ kind: 'userList' }, options)).users;
  }

  async userChange(
    request: Omit<UserChangeRequest, 'kind'>,
    options: CallOptions = {},
  ): Promise<UserDescription> {
    return (await this.#ask({ kind: 'userChange', ...request }, options)).user;
  }

  /** @returns whether the user existed */
  async userDelete(user: string, options: CallOptions = {}): Promise<boolean> {
    return (await this.#ask({ kind: 'userDelete', user }, options)).existed;
  }

  async accessPut(
    request: Omit<AccessPutRequest, 'kind'>,
    options: CallOptions = {},
  ): Promise<UserDescription> {
    return (await this.#ask({ kind: 'accessPut', ...request }, options)).user;
  }

  async accessTake(
    request: Omit<AccessTakeRequest, 'kind'>,
    options: CallOptions = {},
  ): Promise<UserDescription> {
    return (await this.#ask({ kind: 'accessTake', ...request }, options)).user;
  }

  async accessExplain(
    request: Omit<AccessExplainRequest, 'kind'>,
    options: CallOptions = {},
  ): Promise<AnswerTo<AccessExplainRequest>> {
    return this.#ask({ kind: 'accessExplain', ...request }, options);
  }

  /** Asks only this node, with the whole timeout. @returns the reason if the node does not answer */
  async askNode<R extends BrokerRequest>(
    node: KnownNode,
    request: R,
    signal: AbortSignal = new AbortController().signal,
    leftMs = STATUS_TIMEOUT_MS,
  ): Promise<AnswerTo<R> | BrokerError> {
    const outcome = await attemptAt(
      this.#connections,
      node,
      request,
      { leftMs, isRetry: false },
      signal,
    );
    if (outcome.kind === 'answer') return checkedAnswer(request, outcome.answer);
    signal.throwIfAborted();
    return outcome.problem;
  }

  close(): void {
    this.directory.close();
    this.#connections.close();
  }

  /**
   * Follows the request's declared route, unless the caller names a broker group.
   *
   * @throws GroupUnclear if the request needs a named group and there are several
   */
  async #ask<R extends BrokerRequest>(
    request: R,
    options: CallOptions,
    brokerGroup?: string,
  ): Promise<AnswerTo<R>> {
    if (brokerGroup !== undefined) return this.askGroup(brokerGroup, request, options);
    const route = routeOf(request);
    let topic = 'topic' in request ? request.topic : null;
    switch (route.to) {
      case 'everyGroup': {
        const names = await this.brokerGroupNames();
        const asked = options.brokerGroup;
        if (asked === undefined && this.directory.isFixed) options.onOneGroup?.();
        const named = asked === undefined ? null : (await chosenGroup(this.directory, asked)).group;
        const { issuer, bare } = splitHandle(request, names);
        if (issuer === null && names.length < 2 && (named ?? names[0]) === names[0]) break;
        const ask = (name: string) => this.askGroup(name, bare, options);
        const only = issuer ?? named;
        const all = names.filter((name) => options.exceptGroups?.has(name) !== true);
        return askEvery(only === null ? all : [only], bare, ask, options.onSilentGroup);
      }
      case 'namedGroup': {
        const names = await this.brokerGroupNames();
        if (names.length > 1) throw new GroupUnclear(null, names);
        break;
      }
      case 'orderHome':
      case 'holder':
      case 'holdersInTurn':
        topic = route.topic;
        break;
      case 'askedGroup':
      case 'catalogue':
      case 'issuer':
      case 'issuers':
      case 'requester':
        break;
      default:
        unreachable(route);
    }
    // Prefers a broker group that has the topic. The node passes the request on if it belongs elsewhere.
    const find = (): Promise<KnownGroup> => this.directory.groupOf(topic ?? null, options.via);
    return checkedAnswer(request, await this.#callGroup(find, request, options));
  }

  /** Returns an empty list if no name server answers yet; the call itself then retries. */
  async brokerGroupNames(): Promise<readonly string[]> {
    try {
      return await this.directory.names();
    } catch (error) {
      if (!(error instanceof NoNodesKnown)) throw error;
      return [];
    }
  }

  /** Goes round the nodes until one answers or the deadline is over. */
  async #callGroup(
    findGroup: () => Promise<KnownGroup>,
    request: BrokerRequest,
    options: CallOptions,
    brokerGroup?: string,
  ): Promise<BrokerResponse> {
    const { clock, directory } = this.#options;
    const asked = options.onUnconfirmed ? { ...request, allowsFollower: true } : request;
    const timeoutMs = options.timeoutMs ?? this.#options.timeoutMs;
    const signal = options.signal ?? new AbortController().signal;
    const outcome = await inRounds<BrokerResponse, BrokerError>({
      directory,
      clock,
      timeoutMs,
      signal,
      findGroup,
      ...(options.waitOut && { waitOut: options.waitOut }),
      attempt: (node, how) => {
        const leftMs = Math.min(how.leftMs, attemptMsOf(asked, how.leftMs));
        return attemptAt(this.#connections, node, asked, { ...how, leftMs }, signal, brokerGroup);
      },
    });
    if (outcome.kind !== 'answer') throw summaryOf(request, timeoutMs, outcome.attempts);
    if (isUnconfirmed(outcome.answer)) options.onUnconfirmed?.();
    return outcome.answer;
  }
}
