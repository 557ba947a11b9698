/** A message fails at an official client, becomes a dead letter, is shown, replayed and consumed. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { suite, test } from 'node:test';
import { ConsumeResult } from 'rocketmq-client-nodejs';
import { aBasePort, aWorkingDirectory, DevProcess, mqRaft } from '../helpers/dev-process.ts';
import { startProducer, startPushConsumer } from '../helpers/official-client.ts';
import { owning } from '../helpers/owner.ts';
import { waitFor } from '../helpers/test-cluster.ts';

suite('dead letters', { timeout: 120_000 }, () => {
  test('a message that failed twice is shown, replayed and consumed', async () => {
    await owning(async (owner) => {
      const cwd = aWorkingDirectory(owner);
      const basePort = await aBasePort();
      const dev = await DevProcess.start(owner, cwd, '--nodes', '1', '--base-port', `${basePort}`);
      const create = ['group', 'create', 'billing', '--attempts', '2', '--backoff', '100ms'];
      const { code, stderr } = await mqRaft(owner, cwd, ...create);
      equal(code, 0, stderr);

      let isBroken = true;
      const seen: { readonly messageId: string; readonly attempt: number }[] = [];
      const endpoint = dev.line.grpcEndpoints;
      await startPushConsumer(owner, endpoint, 'payments', 'billing', (view) => {
        seen.push({ messageId: view.messageId, attempt: view.deliveryAttempt ?? 0 });
        return isBroken ? ConsumeResult.FAILURE : ConsumeResult.SUCCESS;
      });
      const producer = await startProducer(owner, endpoint, 'payments');
      const { messageId } = await producer.send({
        topic: 'payments',
        body: Buffer.from('5 to bob'),
      });

      await waitFor('the message to die', async () => {
        const shown = await mqRaft(owner, cwd, 'dlq', 'show', 'billing', messageId);
        if (shown.code !== 0) return null;
        match(shown.stdout, /payments\/\d@0 .*\n[\s\S]*after 2 attempts, consumer failed/);
        match(shown.stdout, /^ {2}body +5 to bob$/m);
        return true;
      });

      isBroken = false;
      const replayed = await mqRaft(owner, cwd, 'dlq', 'replay', 'billing', '--all');
      equal(
        replayed.stdout,
        '1 message was sent again to consumer group billing\n',
        replayed.stderr,
      );
      await waitFor('the message to come again', async () => seen[2] ?? null);
      deepEqual(
        seen,
        [1, 2, 1].map((attempt) => ({ messageId, attempt })),
      );
    });
  });
});
