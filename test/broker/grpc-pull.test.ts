/** PullMessage and the offsets of groups over gRPC, on a broker whose queues are known. */
import { deepEqual, equal, match, notDeepEqual } from 'node:assert/strict';
import { createRequire } from 'node:module';
import { type TestContext, test } from 'node:test';
import { Metadata } from '@grpc/grpc-js';
import fc from 'fast-check';
import { Endpoints, RpcClient } from 'rocketmq-client-nodejs';
import { NodeId } from '../../src/base/units.ts';
import { startMessagingEndpoint } from '../../src/broker/front/grpc/endpoint.ts';
import type { SystemProperties } from '../../src/protocol/grpc-v2/types.ts';
import { type Answer, RawClient } from '../grpc/raw-client.ts';
import { GROUP, ids, TOPIC } from './broker-fixture.ts';
import { openClassic } from './classic-client.ts';

const OFFICIAL = 'rocketmq-client-nodejs/proto/apache/rocketmq/v2';
const require = createRequire(import.meta.url);
const service: typeof import('rocketmq-client-nodejs/proto/apache/rocketmq/v2/service_pb.js') = require(
  `${OFFICIAL}/service_pb.js`,
);
const definition: typeof import('rocketmq-client-nodejs/proto/apache/rocketmq/v2/definition_pb.js') =
  require(`${OFFICIAL}/definition_pb.js`);

interface Pulled extends Answer {
  readonly message?: { readonly systemProperties: SystemProperties } | null;
  readonly nextOffset?: number | null;
}

interface OffsetAnswer extends Answer {
  readonly offset: number;
}

const QUEUE = { topic: { name: TOPIC }, id: 0 };
const MINE = { group: { name: GROUP }, messageQueue: QUEUE };

async function start(t: TestContext) {
  const fixture = await openClassic(t);
  const { clock, gateway } = fixture;
  const endpoint = await startMessagingEndpoint({
    gateway,
    clock,
    listenAddress: '127.0.0.1:0',
    advertisedAddress: null,
    clusterName: 'test',
    groupId: 'broker-a',
    nodeId: NodeId('n1'),
  });
  const client = new RawClient(endpoint.address, 'puller');
  t.after(async () => {
    client.close();
    const closing = endpoint.close();
    await clock.advanceSettling(30_000);
    await closing;
  });
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  const pull = async (offset: number, batchSize: number, more: object = {}) => {
    const request = { ...MINE, offset, batchSize, ...more };
    const elements = await client.collect<Pulled>('pullMessage', request);
    const properties = elements.flatMap(({ message }) => message?.systemProperties ?? []);
    return {
      code: elements[0]?.status?.code,
      properties,
      ids: properties.map(({ messageId }) => messageId),
      next: elements.at(-1)?.nextOffset ?? null,
    };
  };
  const ask = (method: string, more: object = {}) =>
    client.call<OffsetAnswer>(method, { ...MINE, ...more });
  return { ...fixture, address: endpoint.address, pull, ask };
}

type Step = { readonly code: number | undefined; readonly ids: readonly string[] } & {
  readonly next: number | null;
};

/** Pulls to the end of the queue. */
async function readFrom(
  pull: (offset: number, batchSize: number) => Promise<Step>,
  from: number,
  sizes: readonly number[],
): Promise<readonly string[]> {
  const got: string[] = [];
  let at = from;
  for (let step = 0; ; step++) {
    const pulled = await pull(at, sizes[step % sizes.length]!); // there is one at least
    got.push(...pulled.ids);
    at = pulled.next ?? 0;
    if (pulled.code !== 20000) return got;
  }
}

test('from any offset and in steps of any size a consumer pulls each message once, in order', async (t) => {
  const { pull, send } = await start(t);
  const sent = Array.from({ length: 40 }, (_, at) => `m-${at}`);
  await send(...sent.map((messageId) => ({ messageId })));
  await fc.assert(
    fc.asyncProperty(
      fc.nat(40),
      fc.array(fc.integer({ min: -1, max: 50 }), { minLength: 1, maxLength: 5 }),
      async (from, sizes) => {
        deepEqual(await readFrom(pull, from, sizes), sent.slice(from));
      },
    ),
    { numRuns: 20 },
  );
  // The law finds an answer that sends its reader one too far.
  const careless = async (offset: number, batchSize: number) => {
    const pulled = await pull(offset, batchSize);
    const isFull = pulled.ids.length === batchSize;
    return { ...pulled, next: isFull ? (pulled.next ?? 0) + 1 : pulled.next };
  };
  notDeepEqual(await readFrom(careless, 0, [9]), sent);
});

test('a pulled message has all that a received one has, but no receipt', async (t) => {
  const { pull, send } = await start(t);
  await send({ messageId: 'a', tag: 'x', keys: ['k'] }, { messageId: 'b', tag: 'y' });
  const [a] = (await pull(0, 9)).properties;
  deepEqual([a?.tag, a?.keys, a?.queueOffset, a?.receiptHandle], ['x', ['k'], 0, null]);
  match(a?.bodyDigest?.checksum ?? '', /^[0-9A-F]{32}$/);
  const tagged = await pull(0, 9, { filterExpression: { type: 1, expression: 'y' } });
  deepEqual([tagged.code, tagged.ids, tagged.next], [20000, ['b'], 2]);
});

test('an offset that the queue does not have is told with the nearest one', async (t) => {
  const { pull, send } = await start(t);
  await send({}, {});
  deepEqual(await pull(7, 1), { code: 40019, properties: [], ids: [], next: 2 });
  equal((await pull(-1, 1)).code, 40019);
  equal((await pull(0, 1, { messageQueue: { topic: { name: 'none' } } })).code, 40402);
});

test('a group has an offset when one was saved, and members that receive go on there', async (t) => {
  const { ask, clock, pull, receive, send } = await start(t);
  await send({ messageId: 'a' }, { messageId: 'b' }, { messageId: 'c' });
  equal((await ask('getOffset')).status?.code, 40404);
  await pull(0, 1);
  equal((await ask('updateOffset', { offset: 2 })).status?.code, 20000);
  equal((await ask('getOffset')).offset, 2);
  deepEqual(await receive(), []);
  // The member that pulled is gone.
  await clock.advanceSettling(120_000);
  await receive();
  await clock.advanceSettling(1_000);
  deepEqual(ids(await receive()), ['c']);
});

test("a client's position in a deleted topic stays void although it reads the new one through another entry of the route", async (t) => {
  const { ask, pull, send, serve } = await start(t);
  const through = (name: string) => ({ messageQueue: { ...QUEUE, broker: { name } } });
  const [first, second] = [through('broker-a-n1'), through('broker-b-n4')];
  await send({}, {});
  await pull(0, 2, second);
  await ask('updateOffset', { ...second, offset: 2 });
  await serve({ kind: 'topicDelete', topic: TOPIC }, 'topicDeleted');
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  await send({ messageId: 'a' }, { messageId: 'b' }, { messageId: 'c' });
  // The client never gets this answer.
  deepEqual((await pull(0, 1, first)).ids, ['a']);
  for (const offset of [2, 9])
    deepEqual(await pull(offset, 1, second), { code: 40019, properties: [], ids: [], next: 0 });
  equal((await ask('updateOffset', { ...second, offset: 2 })).status?.code, 40300);
  deepEqual((await pull(0, 2, second)).ids, ['a', 'b']);
  equal((await ask('updateOffset', { ...second, offset: 2 })).status?.code, 20000);
  equal((await ask('getOffset')).offset, 2);
});

test('the ends of a queue and the place of a time are found', async (t) => {
  const { ask, clock, send } = await start(t);
  await send({});
  await clock.advanceSettling(5_000);
  const atMs = clock.wallMs();
  await send({}, {});
  const timestamp = { seconds: Math.floor(atMs / 1_000), nanos: (atMs % 1_000) * 1e6 };
  const offsets = [];
  for (const queryOffsetPolicy of [0, 1, 2]) {
    offsets.push((await ask('queryOffset', { queryOffsetPolicy, timestamp })).offset);
  }
  deepEqual(offsets, [0, 3, 1]);
  equal((await ask('queryOffset', { queryOffsetPolicy: 2 })).status?.code, 40000);
  const nowhere = { messageQueue: { topic: { name: TOPIC }, id: 5 } };
  equal((await ask('queryOffset', nowhere)).status?.code, 40000);
});

test('the calls of the official Node client get the same', async (t) => {
  const { address, send } = await start(t);
  await send({ messageId: 'a' }, { messageId: 'b' });
  const rpc = new RpcClient(new Endpoints(address), false);
  t.after(() => rpc.close());
  const metadata = new Metadata();
  metadata.set('x-mq-client-id', 'official');
  const resource = (name: string) => new definition.Resource().setName(name);
  const queue = new definition.MessageQueue().setTopic(resource(TOPIC));
  const request = new service.PullMessageRequest()
    .setGroup(resource(GROUP))
    .setMessageQueue(queue)
    .setBatchSize(9);
  const elements = await rpc.pullMessage(request, metadata, 3_000);
  deepEqual(
    elements.flatMap((each) => each.getMessage()?.getSystemProperties()?.getMessageId() ?? []),
    ['a', 'b'],
  );
  equal(elements.at(-1)?.getNextOffset(), 2);
  const place = new service.UpdateOffsetRequest().setGroup(resource(GROUP)).setMessageQueue(queue);
  await rpc.updateOffset(place.setOffset(1), metadata, 3_000);
  const where = new service.GetOffsetRequest().setGroup(resource(GROUP)).setMessageQueue(queue);
  equal((await rpc.getOffset(where, metadata, 3_000)).getOffset(), 1);
  const end = new service.QueryOffsetRequest().setMessageQueue(queue).setQueryOffsetPolicy(1);
  equal((await rpc.queryOffset(end, metadata, 3_000)).getOffset(), 2);
});

test('GetOffset names the first message of a queue that was added after the group began', async (t) => {
  const { ask, clock, pull, send, serve } = await start(t);
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 2 }, 'topicPut');
  await send({});
  await send({});
  await pull(0, 1);
  await clock.advanceSettling(1_000);
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 3 }, 'topicPut');
  for (let count = 0; count < 3; count++) await send({});
  const [older, added] = await Promise.all(
    [1, 2].map((id) => ask('getOffset', { messageQueue: { ...QUEUE, id } })),
  );
  deepEqual([older?.status?.code, added?.status?.code, added?.offset], [40404, 20000, 0]);
});
