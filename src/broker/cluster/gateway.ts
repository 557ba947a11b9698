/** A node's entry point for its broker group. It takes each call to the leader. */

import type { NodeId } from '../../base/units.ts';
import type { LogEnd } from '../../protocol/requests/consume.ts';
import type { TopicLayout } from '../../protocol/topic-layout.ts';
import type { NodeAddresses, Replica } from '../../replica/replica.ts';
import {
  type BrokerCall,
  type BrokerGateway,
  type BrokerReply,
  type BrokerRequest,
  type BrokerResponse,
  type CallContext,
  failureReplyOf,
  type LiveNode,
  type LocalView,
  type TopicDescription,
} from '../common/broker-api.ts';
import { LeadershipLost } from '../common/leadership-lost.ts';
import { GATEWAY_LIMITS } from '../common/limits/cluster.ts';
import { logEndOf } from '../common/log-ends.ts';
import { isToldToLeave } from '../common/routable-nodes.ts';
import { asBrokerError } from './gateway-errors.ts';
import { LeaderCalls, type LeaderCallsOptions } from './leader-calls.ts';
import { liveNodesOf } from './live-nodes.ts';

export interface GatewayOptions extends LeaderCallsOptions {
  /** What this node tells clients about itself. */
  readonly ownAddresses: NodeAddresses;
  /** The leader from which this node is cut off. Routes name only that node. */
  readonly unreachedLeader?: () => LiveNode | null;
}

export interface Gateway extends BrokerGateway {
  local: LocalView<TopicDescription> & { readonly nodeId: NodeId };
  /** The topic's layout, as far as this node has applied its log. */
  layout(topic: string): TopicLayout | null;
  hasTopic(topic: string): boolean;
  /** Where this node's own log ends. */
  logEnd(): LogEnd;
  /** Whether another node is known to lead, whose state may be newer. */
  isFollower(): boolean;
  /** The first broker group of the cluster; null: there is no catalogue yet. */
  founder(): string | null;
  /** The catalogue's row for the broker group with this name or number. */
  readonly listed: Replica['state']['listedGroup'];
  /** A call that came in over the port for peers and administration. */
  answer(call: BrokerCall, signal: AbortSignal): Promise<BrokerReply>;
  /** Calls that wait for a leader. */
  readonly waitingCount: number;
  /** Keeps serving, but leaves this node out of the routes that it gives. Idempotent. */
  beginStopping(): void;
  /** Ends all calls; later ones fail. Idempotent. */
  close(): void;
}

export function createGateway(options: GatewayOptions): Gateway {
  return new GroupGateway(options);
}

const NEW_CALL = { hops: 0, retried: false } as const;

class GroupGateway implements Gateway {
  readonly local: Gateway['local'];
  readonly #options: GatewayOptions;
  readonly #calls: LeaderCalls;
  #isStopping = false;

  constructor(options: GatewayOptions) {
    this.#options = options;
    const { replica, ownAddresses } = options;
    const { nodeId: ownId } = replica.status();
    this.#calls = new LeaderCalls(options);
    this.local = {
      nodeId: ownId,
      topic: (name) => options.broker.describeTopic(name),
      group: (name) => replica.state.group(name),
      liveNodes: () => {
        const unreached = options.unreachedLeader?.() ?? null;
        if (unreached !== null) return [unreached];
        const { isStale, staleNodeIds } = options.broker.freshness;
        const isLeaving = isStale || this.local.isLeaving();
        return liveNodesOf(replica, { grpcAddress: ownAddresses.grpc, isLeaving }, staleNodeIds);
      },
      isLeaving: () => this.#isStopping || isToldToLeave(replica.state.admin, ownId),
      hasLeader: () => replica.leader() !== null,
      settings: (topic) => options.broker.settings.all(topic),
    };
  }

  layout(topic: string): TopicLayout | null {
    return this.#options.replica.state.layout(topic);
  }

  hasTopic(topic: string): boolean {
    return this.#options.replica.state.topic(topic) !== null;
  }

  logEnd(): LogEnd {
    return logEndOf(this.#options.replica);
  }

  isFollower(): boolean {
    const leader = this.#options.replica.leader();
    return leader !== null && leader !== this.local.nodeId;
  }

  readonly founder = (): string | null => this.#options.replica.state.founder();
  readonly listed: Gateway['listed'] = (key) => this.#options.replica.state.listedGroup(key);

  async makeTopic(topic: string, queueCount: number, context: CallContext): Promise<void> {
    await this.call({ kind: 'topicPut', topic, queueCount, isAutomatic: true }, context);
  }

  /** Only cluster-gateway.ts knows other broker groups. */
  readonly elsewhere: BrokerGateway['elsewhere'] = async () => [];

  get waitingCount(): number {
    return this.#calls.waitingCount;
  }

  call(request: BrokerRequest, context: CallContext): Promise<BrokerResponse> {
    // The batcher counts refused sends, because only the batcher knows which refusals are final.
    const isSend = request.kind === 'send' || request.kind === 'sendDrafts';
    const onFailure = isSend ? throwAsBrokerError : this.#onFailure;
    return this.#calls.run(request, context, NEW_CALL).catch(onFailure);
  }

  readonly #onFailure = (error: unknown): never => {
    const failure = asBrokerError(error);
    // A request that belongs to another broker group is passed on.
    if (failure.elsewhere === undefined) this.#options.broker.counters.rejected[failure.code]++;
    throw failure;
  };

  async answer(call: BrokerCall, signal: AbortSignal): Promise<BrokerReply> {
    const { clock, replica } = this.#options;
    const budgetMs = Math.min(call.remainingMs, GATEWAY_LIMITS.callMsMax);
    const deadlineAtMonotonicMs = clock.monotonicMs() + budgetMs;
    const context = { deadlineAtMonotonicMs, signal, authorizedUsers: call.authorizedUsers };
    try {
      const response = await this.#calls.run(call.request, context, call);
      return { kind: 'answer', response };
    } catch (error) {
      if (error instanceof LeadershipLost) {
        return { kind: 'notLeader', term: replica.term(), leader: replica.leader() };
      }
      return failureReplyOf(asBrokerError(error));
    }
  }

  beginStopping(): void {
    this.#isStopping = true;
  }

  close(): void {
    this.#calls.close();
  }
}

function throwAsBrokerError(error: unknown): never {
  throw asBrokerError(error);
}
