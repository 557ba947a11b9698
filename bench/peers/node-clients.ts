/** The Node.js client of each system, on a cluster of its own with TLS and a user. The others' clients are downloaded. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { connect } from '../../src/bin/library.ts';
import { APP } from '../../test/interop/helpers/access-scene.ts';
import { Missing, nodePackages } from '../../test/interop/helpers/foreign-programs.ts';
import { HOST } from '../../test/interop/helpers/java-process.ts';
import type { Owner } from '../../test/interop/helpers/owner.ts';
import { waitFor } from '../../test/interop/helpers/test-cluster.ts';
import { startSecuredCluster } from '../secured-cluster.ts';
import { IN_FLIGHT, NODE_COUNT } from './java-load.ts';
import { startKafka } from './kafka.ts';
import { startNats } from './nats.ts';

export const TOPIC = 'bench';
export const PACED_TOPIC = 'bench-paced';
const PARTITION_COUNT = 4;
const NATS_PACKAGES = ['@nats-io/transport-node@3.4.0', '@nats-io/jetstream@3.4.0'];
const KAFKA_PACKAGE = '@platformatic/kafka@2.15.0';
const KAFKA_NODE_MIN = 22;

export interface NodeClient {
  /** The servers. */
  readonly pids: readonly number[];
  send(topic: string, key: string, body: Buffer): Promise<unknown>;
  /** Reads from the beginning, and acknowledges. @returns the function that stops it */
  consume(
    topic: string,
    group: string,
    onBody: (body: Buffer) => void,
  ): Promise<() => Promise<void>>;
}

/** Each `start` throws Missing if its system or its client cannot be had. */
export const NODE_CLIENTS = {
  'mq-raft': { system: 'grpc', start: startOwn },
  'nats.js': { system: 'nats', start: startNatsJs },
  '@platformatic/kafka': { system: 'kafka', start: startKafkaJs },
} as const;
export type NodeClientName = keyof typeof NODE_CLIENTS;

async function startOwn(owner: Owner): Promise<NodeClient> {
  const { cluster, senderOptions } = await startSecuredCluster(owner, {
    isEnforced: true,
    hasTls: true,
  });
  const credentials = { accessKey: APP.user, secretKey: APP.secret };
  const mq = connect(cluster.nodes.map(({ grpc }) => grpc).join(';'), {
    ca: String(senderOptions.tls?.ca),
    credentials,
  });
  owner.after(() => mq.close());
  return {
    pids: [...cluster.nodes.map(({ nodeId }) => cluster.pidOf(nodeId)), cluster.pidOf('namesrv')],
    send: (topic, key, body) => mq.send({ topic, keys: [key], body }),
    consume: async (topic, group, onBody) => {
      const consumer = mq.consume({ topic, group, concurrency: IN_FLIGHT }, ({ body }) =>
        onBody(body),
      );
      return () => consumer.stop();
    },
  };
}

async function startNatsJs(owner: Owner): Promise<NodeClient> {
  const load = createRequire(join(await nodePackages(NATS_PACKAGES), 'index.js'));
  const [nats, { jetstream, jetstreamManager }] = [
    load('@nats-io/transport-node'),
    load('@nats-io/jetstream'),
  ];
  const { address, caPath, pids } = await startNats(owner);
  // Without a host, nats.js checks the certificate for localhost.
  const tls = { caFile: caPath, host: HOST };
  const open = (servers: string) =>
    nats.connect({ servers, user: APP.user, pass: APP.secret, tls });
  const first = await open(address);
  const config = { name: TOPIC, subjects: [TOPIC, PACED_TOPIC], num_replicas: NODE_COUNT };
  // A stream is refused until the servers know each other.
  const add = async () => (await jetstreamManager(first)).streams.add(config);
  const stream = await waitFor('a stream', () => add().catch(() => null));
  await first.close();
  // The name of a server is its port.
  const connection = await open(address.replace(/\d+$/, stream.cluster.leader));
  owner.after(() => connection.close());
  const [client, manager] = [jetstream(connection), await jetstreamManager(connection)];
  return {
    pids,
    send: (topic, key, body) => client.publish(topic, body, { msgID: key }),
    consume: async (topic, group, onBody) => {
      await manager.consumers.add(TOPIC, {
        durable_name: group,
        filter_subject: topic,
        ack_policy: 'explicit',
      });
      const callback = (message: { readonly data: Uint8Array; ack(): void }): void => {
        onBody(Buffer.from(message.data.buffer, message.data.byteOffset, message.data.length));
        message.ack();
      };
      const messages = await (await client.consumers.get(TOPIC, group)).consume({
        max_messages: IN_FLIGHT,
        callback,
      });
      return () => messages.close();
    },
  };
}

async function startKafkaJs(owner: Owner): Promise<NodeClient> {
  if (Number.parseInt(process.versions.node, 10) < KAFKA_NODE_MIN)
    throw new Missing(`needs Node.js ${KAFKA_NODE_MIN}`);
  const { Admin, Consumer, Producer } = createRequire(
    join(await nodePackages([KAFKA_PACKAGE]), 'index.js'),
  )('@platformatic/kafka');
  const { address, pids } = await startKafka(owner);
  const [servers = '', caPath = ''] = address.split(';');
  const sasl = { mechanism: 'PLAIN', username: APP.user, password: APP.secret };
  const common = {
    clientId: 'bench',
    bootstrapBrokers: servers.split(','),
    tls: { ca: readFileSync(caPath) },
    sasl,
  };
  const admin = new Admin(common);
  // The first node leads all partitions, as in KafkaClient.java.
  const assignments = Array.from({ length: PARTITION_COUNT }, (_, partition) => ({
    partition,
    brokers: [0, 1, 2],
  }));
  const topics = {
    topics: [TOPIC, PACED_TOPIC],
    partitions: -1,
    replicas: -1,
    assignments,
    configs: [{ name: 'flush.messages', value: '1' }],
  };
  // Topics are refused until all nodes have registered.
  await waitFor('the topics', () => admin.createTopics(topics).catch(() => null));
  await admin.close();
  const producer = new Producer({ ...common, acks: -1, idempotent: true });
  owner.after(() => producer.close());
  // This client makes a request for each call, one at a time. The sends that wait share the next, as they do in ours.
  let previous: Promise<unknown> = Promise.resolve();
  let turn: { readonly messages: object[]; readonly sent: Promise<unknown> } | null = null;
  const nextTurn = (messages: object[] = []) => {
    const sent = previous.then(async () => {
      await new Promise(setImmediate);
      turn = null;
      return producer.send({ messages });
    });
    previous = sent;
    return { messages, sent };
  };
  return {
    pids,
    send: (topic, key, value) => {
      turn ??= nextTurn();
      turn.messages.push({ topic, key: Buffer.from(key), value });
      return turn.sent;
    },
    consume: async (topic, groupId, onBody) => {
      const consumer = new Consumer({ ...common, groupId });
      const stream: Readable = await consumer.consume({
        topics: [topic],
        mode: 'earliest',
        autocommit: 5_000,
        maxWaitTime: 500,
      });
      stream.on('data', ({ value }) => onBody(value));
      return () => consumer.close(true);
    },
  };
}
