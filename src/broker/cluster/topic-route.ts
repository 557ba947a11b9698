/** What this node knows of a topic of its own group, without its leader. */
import type { Replica } from '../../replica/replica.ts';
import type { LiveNode, TopicRoute } from '../common/broker-api.ts';
import { describeTopic } from '../group/management/topics.ts';

export interface RouteOptions {
  readonly replica: Replica;
  readonly liveNodes: () => readonly LiveNode[];
}

export function routeOf({ replica, liveNodes }: RouteOptions, topic: string): TopicRoute {
  const { state } = replica;
  const config = state.topic(topic);
  return {
    group: replica.status().groupId,
    topic: config === null ? null : describeTopic(state, config),
    nodes: liveNodes(),
    hasLeader: replica.leader() !== null,
  };
}
