/** Where a broker group serves gRPC clients. */
import type { MqClient } from '../mq-client.ts';

/** Any name will do: the route of an unknown topic has the nodes too. */
const SOME_TOPIC = 'mq-raft';

export async function clientPortsOf(
  client: MqClient,
  brokerGroup: string,
): Promise<readonly string[]> {
  const { nodes } = await client.directory.groupNamed(brokerGroup);
  const registered = nodes.flatMap(({ grpc }) => grpc ?? []);
  if (registered.length > 0) return registered;
  // Nodes that were given by their raft addresses.
  const { route } = await client.askGroup(brokerGroup, { kind: 'topicRoute', topic: SOME_TOPIC });
  return route.nodes.map(({ grpcAddress }) => grpcAddress);
}
