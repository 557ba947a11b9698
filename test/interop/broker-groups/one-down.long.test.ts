/** While one broker group is down, new consumer groups of the official clients get the messages of the other. */
import { deepEqual, equal } from 'node:assert/strict';
import { ConsumeResult } from 'rocketmq-client-nodejs';
import { aWorkingDirectory, mqRaft } from '../helpers/dev-process.ts';
import { ForeignClient } from '../helpers/foreign-client.ts';
import { classicJavaProgram } from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import { startProducer, startPushConsumer } from '../helpers/official-client.ts';
import { LONG_BODY_TIMEOUT_MS, owning } from '../helpers/owner.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const TOPIC = 'orders';
/** The classic client asks a random broker of the route for its group's members, and tries again after 20 s. */
const START_TIMEOUT_MS = 150_000;

testWith(
  await classicJavaProgram('5.5.0'),
  'new consumer groups of both protocols start while a broker group is down',
  (program, t) =>
    owning(async (owner) => {
      const a = await TestCluster.start({ nodeCount: 1 });
      owner.after(() => a.close());
      const { nameServer } = a;
      const b = await TestCluster.start({ nodeCount: 1, groupId: 'broker-b', nameServer });
      owner.after(() => b.close());
      const run = (line: string) =>
        mqRaft(owner, aWorkingDirectory(owner), ...line.split(' '), '--namesrv', nameServer);
      const hasCopy = async () => /follows/.test((await run('catalogue show')).stdout) || null;
      await waitFor('the copy of the catalogue', hasCopy);
      equal((await run(`topic create ${TOPIC} --queues 4`)).code, 0);
      await b.kill('n1');

      const { grpc } = a.node('n1');
      const producer = await startProducer(owner, grpc, TOPIC);
      await producer.send({ topic: TOPIC, tag: 'load', body: Buffer.from('first') });
      const pushed = new Set<string>();
      await startPushConsumer(owner, grpc, TOPIC, 'pushed', ({ body }) => {
        pushed.add(body.toString());
        return ConsumeResult.SUCCESS;
      });
      await waitFor('the gRPC consumer', async () => pushed.size > 0 || null);
      deepEqual([...pushed], ['first']);

      const startedAtMs = performance.now();
      const classic = new ForeignClient(
        owner,
        { ...program, command: ['env', 'SEND_PAUSE_MS=1000', ...program.command] },
        { mode: 'order', endpoints: nameServer, security: 'plaintext', topic: TOPIC },
      );
      const hasFirst = () => classic.received.some(({ body }) => body === 'first');
      await classic.until('the orderly consumer', hasFirst, START_TIMEOUT_MS);
      t.diagnostic(`the classic consumer took ${Math.round(performance.now() - startedAtMs)} ms`);
    }, LONG_BODY_TIMEOUT_MS),
);
