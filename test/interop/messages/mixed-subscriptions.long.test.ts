/** Two official clients of one group ask for different tags, each at another node: the operator hears of it. */
import { equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { aWorkingDirectory, mqRaft } from '../helpers/dev-process.ts';
import { startProducer, startSimpleConsumer } from '../helpers/official-client.ts';
import { owning } from '../helpers/owner.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

interface CheckLine {
  readonly checks: readonly {
    readonly id: string;
    readonly verdict: string;
    readonly observed: string;
  }[];
}

test('clients of one group with different tags are named in the log and by check', async () => {
  await owning(async (owner) => {
    const cluster = await TestCluster.start();
    owner.after(() => cluster.close());
    const topic = 'mixed';
    const [one, other] = cluster.nodes;
    await startProducer(owner, one!.grpc, topic);
    const consumers = [
      await startSimpleConsumer(owner, one!.grpc, topic, 'billing', 'a'),
      await startSimpleConsumer(owner, other!.grpc, topic, 'billing', 'b'),
    ];
    const told = cluster.said(await cluster.leader(), 'consumer.subscriptions_differ');
    for (let round = 0; round < 2; round++) {
      for (const consumer of consumers) await consumer.receive(1, 10_000);
    }
    await told;
    const cwd = aWorkingDirectory(owner);
    const end = await mqRaft(owner, cwd, 'check', '--namesrv', cluster.nameServer, '-o', 'json');
    const { checks } = JSON.parse(end.stdout) as CheckLine;
    const found = checks.find(({ id }) => id === 'sameSubscriptions');
    equal(found?.verdict, 'warning');
    match(
      found.observed,
      /^consumer group billing, topic mixed: \S+ asks for "a", \S+ asks for "b"$/,
    );
  });
});
