/** Lite topics with the official Node client, on real processes whose leader is killed in the middle. */
import { deepEqual, rejects } from 'node:assert/strict';
import { suite, test } from 'node:test';
import { OffsetOption } from 'rocketmq-client-nodejs';
import { closeClients, startLiteConsumer, startProducer } from '../helpers/official-client.ts';
import { OrderBook } from '../helpers/order-book.ts';
import { owning } from '../helpers/owner.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const TOPIC = 'chats';
const ROUNDS = 12;
const KILLED_IN_ROUND = 5;
const TIMEOUT_MS = 60_000;

suite('lite topics', { timeout: 180_000 }, () => {
  test('each subscriber gets its own, whole and in order, while the leader is killed', async (t) => {
    await owning(async (owner) => {
      const cluster = await TestCluster.start();
      owner.after(() => cluster.close());
      const leader = await cluster.leader();
      const [first, second] = cluster.nodes.filter(({ nodeId }) => nodeId !== leader);
      const [books, bodies] = [
        [new OrderBook(), new OrderBook()],
        [new Set<string>(), new Set<string>()],
      ];
      // The last ones have no subscriber yet, and nobody will want the beginning of the last.
      const sessions = Array.from({ length: 15 }, (_, at) => `session-${at}`);
      const [ofFirst, ofSecond, ofNobody] = [0, 5, 10].map((at) => sessions.slice(at, at + 5));
      const late = ofNobody!.pop()!;
      const consumers = await Promise.all(
        [first!, second!].map(({ grpc }, at) =>
          startLiteConsumer(owner, grpc, TOPIC, 'servers', (view) => {
            const body = view.body.toString();
            bodies[at]!.add(body);
            if (view.liteTopic !== late) books[at]!.saw(body, true);
          }),
        ),
      );
      for (const session of ofFirst!) await consumers[0]!.subscribeLite(session);
      for (const session of ofSecond!) await consumers[1]!.subscribeLite(session);

      const producer = await startProducer(owner, second!.grpc, TOPIC);
      let failureCount = 0;
      const sendOne = async (liteTopic: string, number: number): Promise<void> => {
        const body = Buffer.from(`${liteTopic} ${number}`);
        for (;;) {
          try {
            await producer.send({ topic: TOPIC, liteTopic, body });
            return;
          } catch (error) {
            if (!(error instanceof Error)) throw error;
            failureCount++;
          }
        }
      };
      for (let number = 0; number < ROUNDS; number++) {
        const sending = Promise.all(sessions.map((session) => sendOne(session, number)));
        if (number === KILLED_IN_ROUND) await cluster.kill(leader);
        await sending;
      }
      await cluster.startNode(leader);

      const all = (names: readonly string[]) => new Map(names.map((name) => [name, ROUNDS]));
      const arrived = (at: number, names: readonly string[]) =>
        waitFor(
          `the messages of consumer ${at}`,
          async () => (books[at]!.hasAll(all(names)) ? true : null),
          TIMEOUT_MS,
        );
      await arrived(0, ofFirst!);
      await arrived(1, ofSecond!);
      // What waited for a subscriber is there; one that wants the end of it gets the end.
      for (const session of ofNobody!) await consumers[0]!.subscribeLite(session);
      await consumers[0]!.subscribeLite(late, OffsetOption.ofTailN(1));
      await arrived(0, [...ofFirst!, ...ofNobody!]);
      const last = `${late} ${ROUNDS - 1}`;
      await waitFor('the last message', async () => (bodies[0]!.has(last) ? true : null));
      for (const book of books) book.isInOrder();
      const counts = bodies.map(({ size }) => size);
      deepEqual(counts, [
        ROUNDS * (ofFirst!.length + ofNobody!.length) + 1,
        ROUNDS * ofSecond!.length,
      ]);
      await rejects(consumers[0]!.subscribeLite('a b'), /a b/);
      t.diagnostic(`${failureCount} sends failed`);
      await closeClients(owner);
    });
  });
});
