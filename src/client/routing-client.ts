/**
 * Sends a request to a node of the right broker group, and after a failure to the next, until the deadline (retry-rounds.ts).
 *
 * A retry repeats the request as it is. That is safe: the log keeps one copy of a message that is sent
 * again, and the other requests may be repeated by nature, or are declared otherwise.
 *
 * Not here: which errors a user sees and how (cli/).
 */

import { unreachable } from '../base/assert.ts';
import type { Clock } from '../io/clock.ts';
import {
  type AnswerTo,
  BrokerError,
  type BrokerRequest,
  type BrokerResponse,
} from '../protocol/broker-api.ts';
import { worded } from '../protocol/failures/reasons.ts';
import { checkedAnswer, routeOf, splitHandle } from '../protocol/requests/broker-requests.ts';
import { isUnconfirmed } from '../protocol/requests/follower-reads.ts';
import { chosenGroup, GroupUnclear } from './admin-client.ts';
import { attemptAt, attemptMsOf } from './attempt.ts';
import type { BrokerCallClient } from './broker-call-client.ts';
import { summaryOf } from './call-outcome.ts';
import { Connections } from './connections.ts';
import {
  askEvery,
  lackingAllowedFor,
  type OnLackingGroup,
  type OnSilentGroup,
} from './every-group.ts';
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

export class RoutingClient {
  readonly directory: NodeDirectory;
  /** If set, a change that the catalogue has committed succeeds without the broker groups for which this is called. */
  onLackingGroup: OnLackingGroup | undefined;
  protected readonly clientOptions: MqClientOptions;
  readonly #connections: Connections<BrokerCallClient>;

  constructor(options: MqClientOptions) {
    this.directory = options.directory;
    this.clientOptions = options;
    this.#connections = new Connections(options.connect);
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

  /** Asks only this node, with the whole timeout. @returns the reason if the node does not answer */
  async askNode<R extends BrokerRequest>(
    node: KnownNode,
    request: R,
    signal: AbortSignal = new AbortController().signal,
    leftMs = STATUS_TIMEOUT_MS,
  ): Promise<AnswerTo<R> | BrokerError> {
    if (node.raft === '') {
      const { message, reason } = worded('addressUnknown');
      return new BrokerError('timeout', message, { reason });
    }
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
  protected async route<R extends BrokerRequest>(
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
        const lacking = this.onLackingGroup && lackingAllowedFor(bare, this.onLackingGroup);
        return askEvery(only === null ? all : [only], bare, ask, lacking ?? options.onSilentGroup);
      }
      case 'namedGroup': {
        const names = await this.brokerGroupNames();
        if (names.length > 1) throw new GroupUnclear(null, names);
        break;
      }
      case 'orderHome':
      case 'holder':
      case 'holdersRoundRobin':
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
    const { clock, directory } = this.clientOptions;
    const asked = options.onUnconfirmed ? { ...request, allowsFollower: true } : request;
    const timeoutMs = options.timeoutMs ?? this.clientOptions.timeoutMs;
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
