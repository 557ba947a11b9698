/** The official push consumer asks again for an answer that it did not get, and gets it at once. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { ConsumeResult, type MessageView } from 'rocketmq-client-nodejs';
import { AnswerThief } from '../helpers/answer-thief.ts';
import { startProducer, startPushConsumer } from '../helpers/official-client.ts';
import { owning } from '../helpers/owner.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

/** Far below the minute that the broker holds a message for a push consumer, and renews. */
const AGAIN_TIMEOUT_MS = 25_000;

test('a message whose delivery was lost on the way arrives as the same attempt', async () => {
  await owning(async (owner) => {
    let cluster: TestCluster | null = null;
    const thief = await AnswerThief.open(owner, () => cluster?.nodes[0]?.grpc ?? '');
    const brokerArgs = ['--advertise-grpc', thief.address];
    cluster = await TestCluster.plan({ nodeCount: 1, brokerArgs });
    owner.after(async () => cluster?.close());
    await cluster.startNameServer();
    await cluster.startNode('n1');
    await cluster.leader();

    const topic = 'lost-answer';
    const producer = await startProducer(owner, thief.address, topic);
    const seen: MessageView[] = [];
    await startPushConsumer(owner, thief.address, topic, 'patient', (view) => {
      seen.push(view);
      return ConsumeResult.SUCCESS;
    });
    thief.takeNext('pay 5 to bob');
    const { messageId } = await producer.send({ topic, body: Buffer.from('pay 5 to bob') });
    const isSeen = async () => (seen.length > 0 ? true : null);
    await waitFor('the message to come again', isSeen, AGAIN_TIMEOUT_MS);
    equal(thief.takenCount, 1);
    deepEqual(
      seen.map((view) => [view.messageId, view.deliveryAttempt]),
      [[messageId, 1]],
    );
  });
});
