/** What a node of another broker group asks before it tells its clients where a topic is. */
import { onTopic } from '../security/access.ts';
import { field, flag, list, message, nodeId, text, type ValueOf } from '../wire/record-fields.ts';
import { optional, orNull } from './call-fields.ts';
import { answerWith, defineRequest } from './define-request.ts';
import { topic } from './topics.ts';

export const liveNode = {
  nodeId: field(1, nodeId),
  /** The address for RocketMQ 5 clients. */
  grpcAddress: field(2, text),
  /** The node is drained, or its process is stopping. */
  isLeaving: field(3, flag),
  isLeader: field(4, optional(flag)),
};

const route = {
  /** The name of the broker group. */
  group: field(1, text),
  /** null if this broker group does not have the topic. */
  topic: field(2, orNull(message(topic))),
  nodes: field(3, list(liveNode)),
  /** Without a leader, nothing can be stored. */
  hasLeader: field(4, flag),
};

/** Answered without a leader, like the routes of clients. */
export const topicRoute = defineRequest('topicRoute', 80, {
  needs: ({ topic }) => [onTopic(topic, 'get', 'pub', 'sub')],
  since: 2,
  answeredBy: 'askedNode',
  fields: { topic: field(1, text) },
  answer: answerWith('topicRoute', 80, 'route', route),
  routeBy: 'askedGroup',
});

export type LiveNode = ValueOf<typeof liveNode>;
export type TopicRoute = ValueOf<typeof route>;
