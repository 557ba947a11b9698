/** One topic in two broker groups: what clients are told, where messages go, and who finds what by its handle. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { suite, test } from 'node:test';
import {
  closeClients,
  drain,
  startProducer,
  startSimpleConsumer,
} from '../helpers/official-client.ts';
import { owning } from '../helpers/owner.ts';
import {
  ackRaw,
  CODE_OK,
  pollOnce,
  pollRequest,
  queryRoute,
  rawClient,
  rawMessage,
  trySend,
} from '../helpers/raw-calls.ts';
import { waitFor } from '../helpers/test-cluster.ts';
import { brokersOf, TwoGroups } from '../helpers/two-groups.ts';

const DRAIN_TIMEOUT_MS = 40_000;
const MESSAGE_COUNT = 60;
const READ_ONLY = 2;
const FIFO = 2;
const DELAY = 3;
const TRANSACTION = 4;

suite('two broker groups', { timeout: 280_000 }, () => {
  test('serve one topic', () =>
    owning(async (owner) => {
      const topics = ['orders', 'ordered', 'paid', 'other'];
      const groups = await TwoGroups.start(owner, topics);
      const { a, b } = groups;
      const [atA, atB] = [a, b].map(({ nodes }) => rawClient(owner, nodes[0]!.grpc));
      ok(atA !== undefined && atB !== undefined);
      const names = brokersOf(await queryRoute(owner, a.nodes[0]!.grpc, 'orders'));
      deepEqual(names.toSorted(), [
        ...['test-broker-b.n1', 'test-broker-b.n2', 'test-broker-b.n3'],
        ...['test-n1', 'test-n2', 'test-n3'],
      ]);

      // Messages go to both, and one consumer gets them all.
      const producer = await startProducer(owner, a.nodes[0]!.grpc, 'orders');
      const sent = new Set<string>();
      while (sent.size < MESSAGE_COUNT) {
        const receipt = await producer.send({ topic: 'orders', body: Buffer.from('paid') });
        sent.add(receipt.messageId);
      }
      const counts = await groups.stored('orders');
      ok(
        counts.every((count) => count !== null && count >= MESSAGE_COUNT / 4),
        String(counts),
      );
      const consumer = await startSimpleConsumer(owner, b.nodes[1]!.grpc, 'orders', 'readers');
      const received = await drain(consumer, sent, DRAIN_TIMEOUT_MS);
      equal(received.length, sent.size);
      await closeClients(owner);

      // A topic that clients of both ask for at once is made once.
      await Promise.all([a, b].map(({ nodes }) => queryRoute(owner, nodes[0]!.grpc, 'new')));
      const made = await groups.stored('new');
      equal(made.filter((count) => count !== null).length, 1, String(made));

      // Messages of a message group stay together, wherever they are sent to.
      for (const [at, client] of [atA, atB, atB, atA].entries()) {
        const ordered = rawMessage('ordered', {
          messageType: FIFO,
          messageGroup: 'alice',
          messageId: `o${at}`,
        });
        equal((await trySend(client, ordered)).status?.code, CODE_OK);
      }
      deepEqual(await groups.stored('ordered'), [4, 0]);

      // What one group has given is acknowledged at a node of the other; so are its transactions decided, and its
      // messages taken back.
      equal((await trySend(atA, rawMessage('other'))).status?.code, CODE_OK);
      const { messages } = await pollOnce(atB, pollRequest('other', 'g', { waitMs: 5_000 }));
      const handle = messages[0]?.systemProperties?.receiptHandle ?? '';
      equal((await ackRaw(atA, 'other', 'g', handle)).status?.code, CODE_OK);
      equal((await ackRaw(atB, 'other', 'g', handle)).status?.code, CODE_OK);
      const half = await trySend(atA, rawMessage('paid', { messageType: TRANSACTION }));
      const decision = {
        topic: { name: 'paid' },
        resolution: 1,
        messageId: half.entries[0]?.messageId,
        transactionId: half.entries[0]?.transactionId,
      };
      equal((await atB.call('endTransaction', decision)).status?.code, CODE_OK);
      deepEqual(await groups.stored('paid'), [1, 0]);
      const inAnHour = { seconds: Math.floor(Date.now() / 1_000) + 3_600 };
      const delayed = { messageType: DELAY, deliveryTimestamp: inAnHour };
      const { recallHandle } = (await trySend(atA, rawMessage('paid', delayed))).entries[0]!;
      const recall = { topic: { name: 'paid' }, recallHandle };
      equal((await atB.call('recallMessage', recall)).status?.code, CODE_OK);

      // Without a majority a group gives what it has, and gets nothing new.
      for (const { nodeId } of b.nodes.slice(1)) await b.kill(nodeId);
      await waitFor('routes that keep producers away', async () => {
        const queues = await queryRoute(owner, a.nodes[0]!.grpc, 'orders');
        const ofB = queues.filter(({ broker }) => broker?.name.includes('broker-b'));
        const isAvoided = ofB.every(({ permission }) => permission === READ_ONLY);
        return isAvoided && ofB.length > 0 && ofB.length < queues.length ? true : null;
      });
      equal((await trySend(atA, rawMessage('orders'))).status?.code, CODE_OK);
    }));
});
