/** Messages in order with official clients: push and simple consumers, some failures, and a killed leader. */
import { equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { ConsumeResult, type Producer, type SimpleConsumer } from 'rocketmq-client-nodejs';
import { clientOf } from '../helpers/audit.ts';
import { ForeignClient } from '../helpers/foreign-client.ts';
import { javaProgram, pythonProgram, rustProgram } from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import {
  closeClients,
  startProducer,
  startPushConsumer,
  startSimpleConsumer,
} from '../helpers/official-client.ts';
import { OrderBook } from '../helpers/order-book.ts';
import { type Owner, owning } from '../helpers/owner.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const TOPIC = 'accounts';
const MESSAGE_GROUPS = ['alice', 'bob', 'carol', 'dave', 'erin', 'frank'];
const FAILS_EVERY = 20;
const INVISIBLE_MS = 10_000;
const TIMEOUT_MS = 60_000;

const CLIENTS = [
  ['Java', await javaProgram('5.2.2'), ['push', 'simple']],
  ['Python', await pythonProgram(), ['push']],
  ['Rust', await rustProgram(), ['simple']],
] as const;

for (const [language, prepared, ways] of CLIENTS) {
  testWith(
    prepared,
    `${language}: messages of a group are consumed in order while the leader is killed`,
    async (program, t) => {
      await owning(async (owner) => {
        const cluster = await TestCluster.start();
        owner.after(() => cluster.close());
        const leader = await cluster.leader();
        const { grpc } = cluster.nodes.find(({ nodeId }) => nodeId !== leader)!;
        const options = {
          mode: 'order',
          endpoints: grpc,
          security: 'plaintext',
          topic: TOPIC,
        } as const;
        const client = new ForeignClient(owner, program, options);
        const sentMore = async (count: number) => {
          const goal = client.sent.size + count;
          await client.until(`${count} more sends`, () => client.sent.size >= goal, TIMEOUT_MS);
        };
        await sentMore(100);
        await cluster.kill(leader);
        await sentMore(100);
        await cluster.startNode(leader);
        await sentMore(100);
        await client.stopSending();
        const sent = new Map<string, number>();
        for (const body of client.sent.values()) {
          const [messageGroup = '', number] = body.split(' ');
          sent.set(messageGroup, Math.max(sent.get(messageGroup) ?? 0, Number(number) + 1));
        }
        const bookOf = (way: string) => {
          const book = new OrderBook();
          for (const { body, attempt } of client.received.filter((line) => line.way === way)) {
            book.saw(body, attempt > 1 || !body.endsWith('17'));
          }
          return book;
        };
        const isDone = () => ways.every((way) => bookOf(way).hasAll(sent));
        await client.until('everything to be consumed', isDone, 2 * TIMEOUT_MS);
        await client.ended();
        for (const way of ways) bookOf(way).isInOrder();
        t.diagnostic(`${[...sent.values()]} messages, ${client.failures.length} sends failed`);
      });
    },
  );
}

test('Node: messages of a group are consumed in order while the topic gets more queues and the leader is killed', async (t) => {
  await owning(async (owner) => {
    const cluster = await TestCluster.start();
    owner.after(() => cluster.close());
    const leader = await cluster.leader();
    const [first, second] = cluster.nodes.filter(({ nodeId }) => nodeId !== leader);
    const producer = await startProducer(owner, first!.grpc, TOPIC);
    const [pushed, pulled] = [new OrderBook(), new OrderBook()];
    await startPushConsumer(owner, second!.grpc, TOPIC, 'push', (view) => {
      const body = view.body.toString();
      const isConsumed = !isToFail(body, view.deliveryAttempt ?? 1);
      pushed.saw(body, isConsumed);
      return isConsumed ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE;
    });
    const load = new OrderedLoad(producer);
    const polls = await Promise.all(
      [first!, second!].map(({ grpc }) => startSimpleConsumer(owner, grpc, TOPIC, 'simple')),
    );
    const polling = polls.map((consumer) => pollUntil(consumer, pulled, () => load.isConsumed));
    await load.sentMore(100);
    await addQueues(owner, cluster);
    // The first one learns of the new queues later; from this one on they are known.
    load.producer = await startProducer(owner, second!.grpc, TOPIC);
    await load.sentMore(100);
    await cluster.kill(leader);
    await load.sentMore(200);
    await cluster.startNode(leader);
    const sent = await load.stop();
    const isDone = () => pushed.hasAll(sent) && pulled.hasAll(sent);
    // A delivery that was lost with the leader holds up its message group until its invisible time is over.
    await waitFor('everything to be consumed', async () => isDone() || null, 2 * TIMEOUT_MS);
    load.isConsumed = true;
    await Promise.all(polling);
    pushed.isInOrder();
    pulled.isInOrder();
    ok([...sent.values()].every((count) => count > 0));
    t.diagnostic(`${[...sent.values()]} messages, ${load.failureCount} sends failed`);
    await closeClients(owner);
  });
});

async function addQueues(owner: Owner, cluster: TestCluster): Promise<void> {
  const client = clientOf(cluster);
  owner.after(async () => client.close());
  const { queueCount } = await client.topicDescribe(TOPIC);
  await client.topicPut(TOPIC, 3 * queueCount);
  equal((await client.topicDescribe(TOPIC)).queueCount, 3 * queueCount);
}

function isToFail(body: string, attempt: number): boolean {
  return attempt === 1 && Number(body.split(' ')[1]) % FAILS_EVERY === FAILS_EVERY - 1;
}

async function pollUntil(consumer: SimpleConsumer, book: OrderBook, isOver: () => boolean) {
  while (!isOver()) {
    try {
      for (const view of await consumer.receive(16, INVISIBLE_MS)) {
        book.saw(view.body.toString(), true);
        await consumer.ack(view);
      }
    } catch (error) {
      // Its node or the leader was killed: what it had comes again.
      if (!(error instanceof Error)) throw error;
    }
  }
}

/** Sends the next message of a group when the one before has its receipt; one that fails is sent again. */
class OrderedLoad {
  /** Of the next sends. */
  producer: Producer;
  isConsumed = false;
  failureCount = 0;
  readonly #counts = new Map<string, number>();
  readonly #lanes: Promise<void>[];
  #isStopping = false;

  constructor(producer: Producer) {
    this.producer = producer;
    this.#lanes = MESSAGE_GROUPS.map((messageGroup) => this.#run(messageGroup));
  }

  async #run(messageGroup: string): Promise<void> {
    for (let number = 0; !this.#isStopping;) {
      const body = Buffer.from(`${messageGroup} ${number}`);
      try {
        await this.producer.send({ topic: TOPIC, messageGroup, body });
        this.#counts.set(messageGroup, ++number);
      } catch (error) {
        if (!(error instanceof Error)) throw error;
        this.failureCount++;
      }
    }
  }

  async sentMore(count: number): Promise<void> {
    const goal = this.#total + count;
    const isThere = async () => (this.#total >= goal ? true : null);
    await waitFor(`${count} more sends`, isThere, TIMEOUT_MS);
  }

  async stop(): Promise<ReadonlyMap<string, number>> {
    this.#isStopping = true;
    await Promise.all(this.#lanes);
    return this.#counts;
  }

  get #total(): number {
    return [...this.#counts.values()].reduce((sum, count) => sum + count, 0);
  }
}
