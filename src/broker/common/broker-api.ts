/**
 * The door to the broker, as the endpoints see it. The requests themselves lie in protocol/, where the
 * project's own client can reach them too; the broker layer imports them from here.
 */
import {
  type AnswerTo,
  BrokerError,
  type BrokerRequest,
  type BrokerResponse,
  isAnswerTo,
  type LiveNode,
  type TopicDescription,
  type TopicRoute,
} from '../../protocol/broker-api.ts';
import type { ConsumerGroupView } from './views.ts';

export * from '../../protocol/broker-api.ts';

/** Who asks, and until when. */
export interface CallContext {
  /** On the monotonic clock of this node. */
  readonly deadlineAtMonotonicMs: number;
  /** Aborted when the client has gone away. */
  readonly signal: AbortSignal;
}

/**
 * The one door to the broker on every node: serves here when this node leads, else forwards to the
 * leader, else waits for one until the deadline. Rejects with BrokerError only.
 */
export interface BrokerGateway {
  call(request: BrokerRequest, context: CallContext): Promise<BrokerResponse>;
  /** What this node itself knows, without a leader: routes must be answerable during elections. */
  local: {
    topic(topic: string): TopicDescription | null;
    group(group: string): ConsumerGroupView | null;
    /** Live nodes of the group, this one first; which of them clients are sent to is not said here. */
    liveNodes(): readonly LiveNode[];
    /** This node is drained or stopping: it serves, and clients should go elsewhere. */
    isLeaving(): boolean;
    hasLeader(): boolean;
    /** Whether sends may arrive as `sendDrafts`. A gateway that must see each message leaves it out. */
    takesDrafts?: (() => boolean) | undefined;
  };
  /** A topic that a client asks for and this group does not have: it comes into being in one group of the cluster. */
  makeTopic(topic: string, queueCount: number, context: CallContext): Promise<void>;
  /** The topic in each other broker group of the cluster. */
  elsewhere(topic: string): Promise<readonly TopicRoute[]>;
}

/** The answer that belongs to the request. */
export function ask<R extends BrokerRequest>(
  gateway: Pick<BrokerGateway, 'call'>,
  request: R,
  context: CallContext,
): Promise<AnswerTo<R>> {
  return gateway.call(request, context).then((response) => {
    if (isAnswerTo(request, response)) return response;
    throw new BrokerError('internal', `The leader answered ${response.kind} to ${request.kind}.`);
  });
}
