/** A cluster grows, moves and shrinks while the official clients of both protocols work under access control. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { AccessScene, OPERATOR_HEADERS } from '../helpers/access-scene.ts';
import {
  checkOffsets,
  checkOrder,
  hasReceivedAll,
  KEYED_CATCH_UP_MS,
  KEYED_NAMES,
  KEYED_TOPICS,
  keyedPrograms,
  startKeyedClients,
  untilMoreConsumed,
} from '../helpers/keyed-clients.ts';
import { LONG_BODY_TIMEOUT_MS, owning } from '../helpers/owner.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const TOPICS = Object.values(KEYED_TOPICS);

/**
 * The simple consumer needs two calls for each message of a key, and the producer one. On a busy machine a short pause
 * lets its backlog grow, and the retirement waits for that.
 */
const PAUSES_MS = { grpc: 1_200, classic: 250 };

const programs = await keyedPrograms();

test(
  'a group is added, ordered topics move there and back, and it retires',
  {
    skip: typeof programs === 'string' && programs,
  },
  () =>
    owning(async (owner) => {
      ok(typeof programs !== 'string');
      const scene = await AccessScene.start(3, [KEYED_NAMES]);
      owner.after(() => scene.close());
      const a = scene.cluster;
      for (const topic of TOPICS) {
        await scene.mqRaft('topic', 'create', topic, '--fixed', '--queues', '8');
      }
      const addresses = { grpc: a.nodes.map(({ grpc }) => grpc), classic: [a.nameServer] };
      const clients = await startKeyedClients(owner, programs, addresses, PAUSES_MS);
      const move = (to: string) =>
        Promise.all(
          TOPICS.map((topic) => scene.mqRaft('topic', 'move', topic, '--to', to, '--yes')),
        );
      const queuesOf = async (topic: string) =>
        JSON.parse(await scene.mqRaft('topic', 'describe', topic, '-o', 'json')).topic.queues;
      const failures = () => clients.map(({ client }) => [...client.failures]);
      const atStart = failures();

      const b = await TestCluster.start({
        groupId: 'broker-b',
        nameServer: a.nameServer,
        brokerArgs: a.brokerArgs,
        httpHeaders: OPERATOR_HEADERS,
      });
      owner.after(() => b.close());
      await waitFor('the new group in the catalogue', () =>
        scene
          .mqRaft('topic', 'move', TOPICS[0]!, '--to', 'broker-b', '--dry-run')
          .catch(() => null),
      );
      await move('broker-b');
      await untilMoreConsumed(clients);
      // A move fails no send.
      deepEqual(failures(), atStart);
      for (const topic of TOPICS) {
        const queues = await queuesOf(topic);
        for (const { brokerGroup } of queues) equal(brokerGroup, 'broker-b');
      }

      // The first group's leader also drives the moves.
      const leader = await a.leader();
      const back = TOPICS.map((topic) => ['topic', 'move', topic, '--to', 'broker-a', '--yes']);
      await Promise.all(back.map((words) => scene.mqRaft(...words, '--no-wait')));
      await a.kill(leader);
      await a.leader();
      await a.startNode(leader);
      await move('broker-a');
      await untilMoreConsumed(clients);

      await move('broker-b');
      await untilMoreConsumed(clients);
      await scene.mqRaft('cluster', 'retire', 'broker-b', '--allow-duplicates', '--yes');
      await b.close();
      await untilMoreConsumed(clients);

      for (const { topic, client } of clients) {
        await client.stopSending();
        await client.until('every message', () => hasReceivedAll(client), KEYED_CATCH_UP_MS);
        checkOrder(client);
        const queues = await queuesOf(topic);
        const offsetSum = queues.reduce(
          (sum: number, queue: { nextOffset: string }) => sum + Number(queue.nextOffset),
          0,
        );
        checkOffsets({ topic, client }, offsetSum, 1);
      }
    }, LONG_BODY_TIMEOUT_MS),
);
