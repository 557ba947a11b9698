import { deepEqual, equal, notEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import type { Answer } from '../../../../../test/grpc/raw-client.ts';
import {
  codeOfAnswer,
  GROUP,
  NORMAL,
  type RouteAnswer,
  TOPIC,
} from '../../../../../test/grpc/requests.ts';
import { addressPartsOf, setUp } from '../../../../../test/grpc/set-up.ts';
import { NodeId } from '../../../../base/units.ts';
import type { MessageQueue } from '../../../../protocol/grpc-v2/types.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { CODE } from '../status-codes.ts';
import { queuesRoundRobin } from './routes.ts';

const [FIFO, DELAY, TRANSACTION] = [2, 3, 4];

describe('the order of the queues in a route', () => {
  const shape = fc.record({
    brokers: fc.uniqueArray(fc.string(), { minLength: 1, maxLength: 9 }),
    queueCount: fc.integer({ min: 1, max: 20 }),
    startIndex: fc.nat(),
  });

  test('names every broker in any run of as many entries as there are brokers', () => {
    fc.assert(
      fc.property(shape, ({ brokers, queueCount, startIndex }) => {
        const queues = queuesRoundRobin(brokers, [...Array(queueCount).keys()]);
        const run = brokers.map((_, i) => queues[(startIndex + i) % queues.length]?.broker);
        deepEqual(new Set(run), new Set(brokers));
      }),
    );
  });

  test('names every queue of every broker once', () => {
    fc.assert(
      fc.property(shape, ({ brokers, queueCount }) => {
        const names = queuesRoundRobin(brokers, [...Array(queueCount).keys()]).map(
          ({ id, broker }) => `${id} ${broker}`,
        );
        const want = brokers.flatMap((broker) =>
          Array.from({ length: queueCount }, (_, id) => `${id} ${broker}`),
        );
        deepEqual(names.toSorted(), want.toSorted());
      }),
    );
  });
});

describe('a route', () => {
  test('lists one broker per live node with all queues', async (t) => {
    const { gateway, endpoint, connect } = await setUp(t);
    gateway.nodes = [
      ...gateway.nodes,
      { nodeId: NodeId('n2'), grpcAddress: 'mq2.example:8081', isLeaving: false },
    ];
    const answer = await connect('c').call<RouteAnswer>('queryRoute', { topic: TOPIC });
    equal(codeOfAnswer(answer), CODE.ok);
    const queues = answer.messageQueues.map(({ broker, id }) => `${broker?.name}/${id}`);
    deepEqual(queues, ['dev-n1/0', 'dev-n2/0', 'dev-n1/1', 'dev-n2/1', 'dev-n1/2', 'dev-n2/2']);
    for (const { broker, permission, acceptMessageTypes, topic } of answer.messageQueues) {
      equal(broker?.id, 0);
      equal(broker?.endpoints?.addresses.length, 1);
      notEqual(broker?.endpoints?.scheme, 0);
      equal(permission, 4);
      deepEqual(acceptMessageTypes, [NORMAL, FIFO, DELAY, TRANSACTION]);
      equal(topic?.name, 'orders');
    }
    deepEqual(
      answer.messageQueues[0]?.broker?.endpoints?.addresses.map(({ host, port }) => ({
        host,
        port,
      })),
      [addressPartsOf(endpoint.address)],
    );
  });

  test('has the queues of other broker groups behind, for consumers only while they have no leader', async (t) => {
    const { gateway, connect } = await setUp(t);
    const topic = gateway.local.topic('orders');
    const nodes = [{ nodeId: NodeId('n1'), grpcAddress: 'b1.example:8081', isLeaving: false }];
    const other = { group: 'broker-b', topic, nodes, hasLeader: false };
    gateway.others = [other, { ...other, group: 'broker-c', topic: null }];
    const seen = async (): Promise<readonly string[]> => {
      const answer = await connect('c').call<RouteAnswer>('queryRoute', { topic: TOPIC });
      const queues = answer.messageQueues.filter(({ id }) => id === 0);
      return queues.map(({ broker, permission }) => `${broker?.name} ${permission}`);
    };
    deepEqual(await seen(), ['dev-n1 4', 'dev-broker-b.n1 2']);
    gateway.hasLeader = false;
    deepEqual(await seen(), ['dev-n1 4', 'dev-broker-b.n1 4']);
  });

  test('lets producers of a fixed topic send to owners with a leader, and has queue 0 on every node', async (t) => {
    const { gateway, connect } = await setUp(t);
    const fixed = { ...gateway.local.topic('orders')!, isFixed: true };
    const nodes = [{ nodeId: NodeId('n1'), grpcAddress: 'b1.example:8081', isLeaving: false }];
    gateway.others = [
      { group: 'b', topic: { ...fixed, ownedQueueIds: [2] }, nodes, hasLeader: true },
      { group: 'c', topic: { ...fixed, ownedQueueIds: [1] }, nodes, hasLeader: false },
      { group: 'd', topic: { ...fixed, isClosed: true }, nodes, hasLeader: true },
    ];
    const answer = await connect('c').call<RouteAnswer>('queryRoute', { topic: TOPIC });
    const seen = answer.messageQueues
      .map(({ broker, id, permission }) => `${broker?.name}/${id} ${permission}`)
      .filter((entry) => !entry.includes('broker-a'));
    deepEqual(seen, ['dev-n1/0 4', 'dev-n1/2 4', 'dev-c.n1/0 2', 'dev-c.n1/1 2', 'dev-d.n1/0 2']);
  });

  test('has the address of the next node too, the same ones whichever node is asked', async (t) => {
    const { gateway, connect } = await setUp(t, { advertisedAddress: '10.0.0.1:8081' });
    const others = ['n3', 'n2'].map((name) => ({
      nodeId: NodeId(name),
      grpcAddress: `10.0.0.${name.slice(1)}:8081`,
      isLeaving: false,
    }));
    gateway.nodes = [...gateway.nodes, ...others];
    const client = connect('c');
    client.metadata.set('x-mq-language', 'JAVA');
    const { messageQueues } = await client.call<RouteAnswer>('queryRoute', { topic: TOPIC });
    const seen = messageQueues.slice(0, 3).map(({ broker }) => {
      const hosts = broker?.endpoints?.addresses.map(({ host }) => host);
      return `${broker?.name}: ${hosts?.join(', ')}`;
    });
    deepEqual(seen, [
      'dev-n1-n2: 10.0.0.1, 10.0.0.2',
      'dev-n2-n3: 10.0.0.2, 10.0.0.3',
      'dev-n3-n1: 10.0.0.3, 10.0.0.1',
    ]);
  });

  test('of an unknown topic says so in the words that clients look for', async (t) => {
    const { connect } = await setUp(t);
    const topic = { name: 'no-such-topic' };
    const { status } = await connect('c').call<RouteAnswer>('queryRoute', { topic });
    equal(status?.code, CODE.topicNotFound);
    equal(
      status?.message,
      'CODE: 17  DESC: No topic route info in name server for the topic: no-such-topic',
    );
  });

  test('of an unknown topic creates it when that is allowed', async (t) => {
    const { gateway, connect } = await setUp(t);
    await gateway.set('auto-create-topics', 'true');
    const topic = { name: 'new-topic' };
    const { status, messageQueues } = await connect('c').call<RouteAnswer>('queryRoute', { topic });
    equal(status?.code, CODE.ok);
    equal(messageQueues.length, gateway.requests('topicPut')[0]?.queueCount);
  });

  test('of a dead-letter topic never creates it', async (t) => {
    const { gateway, connect } = await setUp(t);
    await gateway.set('auto-create-topics', 'true');
    const topic = { name: '%DLQ%billing' };
    const { status } = await connect('c').call<RouteAnswer>('queryRoute', { topic });
    equal(status?.code, CODE.topicNotFound);
    deepEqual(gateway.requests('topicPut'), []);
  });

  for (const name of ['', 'a b', 'x'.repeat(128), 'TBW102', 'rmq_sys_x']) {
    test(`of the name "${name.slice(0, 9)}" is refused`, async (t) => {
      const { gateway, connect } = await setUp(t);
      await gateway.set('auto-create-topics', 'true');
      const answer = await connect('c').call('queryRoute', { topic: { name } });
      equal(codeOfAnswer(answer), CODE.illegalTopic);
    });
  }

  test('is assigned to every consumer alike, as one for each node (U-11)', async (t) => {
    const { connect } = await setUp(t);
    const answer = await connect('c').call<
      Answer & { readonly assignments: readonly { readonly messageQueue: MessageQueue }[] }
    >('queryAssignment', { topic: TOPIC, group: GROUP });
    const seen = answer.assignments.map(({ messageQueue: { id, permission, broker } }) => [
      id,
      permission,
      broker?.name,
    ]);
    deepEqual(seen, [[-1, 4, 'dev-n1']]);
  });

  test('is never assigned as an empty list with OK (U-12)', async (t) => {
    const { gateway, connect } = await setUp(t);
    gateway.refusals.set('topicDescribe', new BrokerError('timeout', 'There is no leader'));
    const answer = await connect('c').call('queryAssignment', { topic: { name: 'elsewhere' } });
    equal(codeOfAnswer(answer), CODE.proxyTimeout);
  });
});
