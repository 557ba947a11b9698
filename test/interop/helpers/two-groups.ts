/** Two broker groups with the same name servers, whose nodes have the same names. */

import { createBrokerCallClient } from '../../../src/client/broker-call-client.ts';
import { MqClient } from '../../../src/client/mq-client.ts';
import { NameServerClient } from '../../../src/client/name-server-client.ts';
import { NodeDirectory } from '../../../src/client/node-directory.ts';
import { NodeClock } from '../../../src/io/node/node-clock.ts';
import { BrokerError } from '../../../src/protocol/broker-api.ts';
import type { MessageQueue } from '../../../src/protocol/grpc-v2/types.ts';
import type { Owner } from './owner.ts';
import { queryRoute } from './raw-calls.ts';
import { TestCluster, waitFor } from './test-cluster.ts';

const CALL_TIMEOUT_MS = 10_000;

export class TwoGroups {
  readonly a: TestCluster;
  readonly b: TestCluster;
  readonly client: MqClient;

  private constructor(a: TestCluster, b: TestCluster, client: MqClient) {
    this.a = a;
    this.b = b;
    this.client = client;
  }

  /** @param topics in both of them */
  static async start(owner: Owner, topics: readonly string[]): Promise<TwoGroups> {
    const a = await TestCluster.start();
    owner.after(() => a.close());
    const b = await TestCluster.start({ groupId: 'broker-b', nameServer: a.nameServer });
    owner.after(() => b.close());
    const clock = new NodeClock();
    const nameServers = [new NameServerClient(a.nameServer)];
    const client = new MqClient({
      directory: new NodeDirectory({ nameServers, endpoints: [], clock }),
      connect: createBrokerCallClient,
      clock,
      timeoutMs: CALL_TIMEOUT_MS,
    });
    owner.after(async () => client.close());
    const groups = new TwoGroups(a, b, client);
    for (const topic of topics) {
      for (const group of ['broker-a', 'broker-b']) {
        await client.askGroup(group, { kind: 'topicPut', topic, queueCount: 4 });
      }
    }
    for (const node of [...a.nodes, ...b.nodes]) {
      await waitFor(`the routes of ${node.grpc}`, async () => {
        const queues = await queryRoute(owner, node.grpc, topics[0]!);
        return brokersOf(queues).length === 6 ? true : null;
      });
    }
    return groups;
  }

  /** Messages in each group; null: it does not have the topic. */
  stored(topic: string): Promise<readonly (number | null)[]> {
    const counts = ['broker-a', 'broker-b'].map(async (group) => {
      try {
        const { topic: found } = await this.client.askGroup(group, {
          kind: 'topicDescribe',
          topic,
        });
        return found.queues.reduce((sum, { nextOffset }) => sum + nextOffset, 0);
      } catch (error) {
        if (error instanceof BrokerError && error.code === 'topicNotFound') return null;
        throw error;
      }
    });
    return Promise.all(counts);
  }
}

export function brokersOf(queues: readonly MessageQueue[]): readonly string[] {
  return [...new Set(queues.flatMap(({ broker }) => broker?.name ?? []))];
}
