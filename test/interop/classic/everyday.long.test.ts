/** What applications of RocketMQ rely on, with the official clients and mqadmin, in one cluster that creates no topics by itself. */
import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { ConsumeResult } from 'rocketmq-client-nodejs';
import { ForeignClient } from '../helpers/foreign-client.ts';
import { classicJavaProgram, type ForeignProgram } from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import {
  INVISIBLE_MS,
  startLiteConsumer,
  startProducer,
  startPushConsumer,
  startSimpleConsumer,
} from '../helpers/official-client.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../helpers/owner.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const BROKER = 'east@broker-a';
const STEP_TIMEOUT_MS = 45_000;
const HOUR_MS = 3_600_000;
/** Who consumes each of four queues. */
const STRATEGIES = {
  average: /^0east 1east 2west 3west$/,
  circle: /^0east 1west 2east 3west$/,
  hash: /^0\w+ 1\w+ 2\w+ 3\w+$/,
  config: /^0east 1west 2west 3west$/,
  room: /^0east 1east 2west 3west$/,
  nearby: /^0east 1east 2east 3east$/,
};

type Scene = Awaited<ReturnType<typeof openScene>>;

testWith(await classicJavaProgram('5.5.0', 'EverydayClient'), 'everyday features', (program, t) =>
  owning(async (owner) => {
    const scene = await openScene(owner, program);
    await classicFeatures(t, scene);
    await grpcFeatures(t, scene);
  }, LONG_BODY_TIMEOUT_MS),
);

async function openScene(owner: Owner, program: ForeignProgram) {
  const cluster = await TestCluster.start({
    groupId: BROKER,
    autoCreateTopics: false,
    segmentSizeBytes: 32 * 1024 * 1024,
  });
  owner.after(() => cluster.close());
  const options = { mode: 'steps', security: 'plaintext', topic: BROKER } as const;
  const java = new ForeignClient(owner, program, { ...options, endpoints: cluster.nameServer });
  const step = async (...words: readonly string[]) => {
    java.tell(words.join('\t'));
    await java.until(words.join(' '), () => java.said.includes('done'), STEP_TIMEOUT_MS);
    return java.said.splice(0).slice(0, -1).join('\n').trim();
  };
  const shows = (pattern: RegExp, ...words: readonly string[]) =>
    waitFor(
      `${pattern} from ${words[0]}`,
      async () => pattern.test(await step(...words)) || null,
      STEP_TIMEOUT_MS,
    );
  const change = (command: string, ...words: readonly string[]) =>
    shows(/success/, command, '-c', 'test', ...words);
  for (const topic of ['delays', 'large', 'receipts', 'shares', 'orders', 'chats'])
    await change('updateTopic', '-t', topic, '-r', '4', '-w', '4');
  await shows(/-relay/, 'topicRoute', '-t', 'chats');
  const setRetries = (group: string, next: readonly number[]) =>
    change(
      'updateSubGroup',
      '-g',
      group,
      '-p',
      JSON.stringify({ type: 'CUSTOMIZED', customizedRetryPolicy: { next } }),
    );
  return { owner, endpoints: cluster.nodes[0]!.grpc, step, shows, change, setRetries };
}

async function classicFeatures(t: TestContext, { change, setRetries, shows, step }: Scene) {
  await t.test(
    'a message comes by the levels of the cluster, and again by the list of its group',
    async () => {
      await change('updateBrokerConfig', '-k', 'messageDelayLevel', '-v', `${'1h '.repeat(17)}1s`);
      await setRetries('delays', [500, 100, HOUR_MS]);
      equal(await step('delays', 'delays'), 'retries 2');
    },
  );
  await t.test('a body of 4 MiB arrives', async () => {
    equal(await step('large', 'large'), 'bytes 4194304');
  });
  await t.test(
    "the relay's queue of a receipt serves pulls, offsets, views and recalls",
    async () => {
      deepEqual((await step('relay', 'receipts')).split('\n'), [
        'pulled paid',
        'offsets [0, 0, 1]',
        'saved [1, 1]',
        'viewed paid',
        'viewed paid',
        'recalled true',
      ]);
    },
  );
  for (const [name, shares] of Object.entries(STRATEGIES)) {
    await t.test(`the allocation strategy "${name}" gives each queue to one member`, async () => {
      match(await step('allocate', 'shares', name), shares);
    });
  }
  await t.test('a producer that switches tracing on leaves a trace', async () => {
    await shows(/Pub +traced/, 'queryMsgTraceById', '-i', await step('trace', 'receipts'));
  });
}

async function grpcFeatures(
  t: TestContext,
  { change, endpoints, owner, setRetries, shows, step }: Scene,
) {
  const producer = await startProducer(owner, endpoints, 'orders');
  await t.test(
    'a Node.js consumer is retried by the list, where doubling would take minutes',
    async () => {
      await setRetries('billing', [...Array(14).fill(50), HOUR_MS]);
      let attempt = 0;
      await startPushConsumer(owner, endpoints, 'orders', 'billing', (view) => {
        attempt = view.deliveryAttempt ?? 0;
        return ConsumeResult.FAILURE;
      });
      await producer.send({ topic: 'orders', body: Buffer.from('paid') });
      await waitFor('the 15th attempt', async () => attempt === 15 || null, STEP_TIMEOUT_MS);
    },
  );
  await t.test('mqadmin lists gRPC clients', async () => {
    match(await step('consumerConnection', '-g', 'billing'), /NODE_JS +V5_0_0.*orders +\*/s);
    match(await step('producerConnection', '-g', 'orders', '-t', 'orders'), /NODE_JS/);
  });
  await t.test('a Node.js consumer is told of the body that it cannot read', async () => {
    const consumer = await startSimpleConsumer(owner, endpoints, 'large', 'narrow');
    await rejects(consumer.receive(1, INVISIBLE_MS), /dead letter in topic "%DLQ%narrow"/);
    await shows(/broker-a +0 +0 +1 /, 'topicStatus', '-t', '%DLQ%narrow');
  });
  await t.test('a wildcard group gets lite topics without subscribing', async () => {
    await change('updateSubGroup', '-g', 'all', '--attributes', '+lite.sub.wildcard=true');
    const bodies = new Set<string>();
    await startLiteConsumer(owner, endpoints, 'chats', 'all', ({ body }) => bodies.add(`${body}`));
    for (const liteTopic of ['x', 'y'])
      await producer.send({ topic: 'chats', liteTopic, body: Buffer.from(liteTopic) });
    await waitFor('both lite topics', async () => bodies.size === 2 || null, STEP_TIMEOUT_MS);
  });
}
