/**
 * A push consumer never hears of a message, because the node died that was handing it out, and gives up the queue
 * of that node. What came by the other nodes stays with it.
 */

import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import type { Answer, RawClient } from '../../grpc/raw-client.ts';
import { type Owner, owning } from '../helpers/owner.ts';
import {
  ackRaw,
  CODE_OK,
  pollOnce,
  pollRequest,
  rawClient,
  sendRaw,
} from '../helpers/raw-calls.ts';
import { type NodePlan, TestCluster, waitFor } from '../helpers/test-cluster.ts';

const PUSH_CONSUMER = 2;
/** A minute, and some more for a busy machine. */
const AGAIN_TIMEOUT_MS = 90_000;

test('kill -9 of the leader: what it was handing out comes again, and nothing else', async () => {
  await owning(async (owner) => {
    const cluster = await TestCluster.start();
    owner.after(() => cluster.close());
    const leader = await cluster.leader();
    for (const node of cluster.nodes) await handsOut(owner, node);
    await cluster.kill(leader);
    await cluster.startNode(leader);

    const { grpc } = cluster.nodes.find(({ nodeId }) => nodeId !== leader)!;
    const consumer = rawClient(owner, grpc, 'consumer');
    const other = rawClient(owner, grpc, 'other');
    await waitFor(
      'the message to come again',
      async () => {
        await lives(consumer);
        return (await receives(other, leader)) ? true : null;
      },
      AGAIN_TIMEOUT_MS,
    );
    for (const { nodeId } of cluster.nodes) equal(await receives(other, nodeId), false, nodeId);
  });
});

/** One message of a topic that is named after the node. */
async function handsOut(owner: Owner, { nodeId, grpc }: NodePlan): Promise<void> {
  const consumer = rawClient(owner, grpc, 'consumer');
  await sendRaw(consumer, nodeId, `message-${nodeId}`);
  const poll = { ...pollRequest(nodeId, 'group', { waitMs: 5_000 }), autoRenew: true };
  equal((await pollOnce(consumer, poll)).messages.length, 1);
}

async function lives(consumer: RawClient): Promise<void> {
  const request = { group: { name: 'group' }, clientType: PUSH_CONSUMER };
  const { status } = await consumer.call<Answer>('heartbeat', request);
  equal(status?.code, CODE_OK);
}

async function receives(client: RawClient, topic: string): Promise<boolean> {
  const { messages } = await pollOnce(client, pollRequest(topic, 'group', { waitMs: 1_000 }));
  for (const { systemProperties } of messages) {
    equal(systemProperties?.deliveryAttempt, 1);
    const { status } = await ackRaw(client, topic, 'group', systemProperties.receiptHandle!);
    equal(status?.code, CODE_OK);
  }
  return messages.length > 0;
}
