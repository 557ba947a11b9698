/** The classic Java client tells its zone, and reads live messages at the follower there. */
import { deepEqual, equal } from 'node:assert/strict';
import { outgoing } from '../../broker/broker-fixture.ts';
import { clientOf } from '../helpers/audit.ts';
import { ForeignClient } from '../helpers/foreign-client.ts';
import { classicJavaProgram } from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import { LONG_BODY_TIMEOUT_MS, owning } from '../helpers/owner.ts';
import { waitFor } from '../helpers/test-cluster.ts';
import { startLocated } from './located-cluster.ts';

const TOPIC = 'near';
const ZONES = ['east-1', 'east-2', 'west-1'];
const READS_MIN = 40;
const READ_TIMEOUT_MS = 90_000;

testWith(
  await classicJavaProgram('5.5.0', 'BacklogReader'),
  'the classic Java client 5.5.0 reads at the follower in its zone',
  (program) =>
    owning(async (owner) => {
      const cluster = await startLocated(owner, ZONES);
      const producer = clientOf(cluster);
      owner.after(async () => producer.close());
      await producer.topicPut(TOPIC, 1);
      const leader = await cluster.leader();
      const nodeIds = cluster.nodes.map(({ nodeId }) => nodeId);
      const [other = '', near = ''] = nodeIds.filter((nodeId) => nodeId !== leader);
      const readsAt = async (nodeId: string) =>
        (await cluster.metrics(nodeId))?.get('mqraft_follower_reads_total{kind="confirmed"}') ?? 0;

      const [java, ...args] = program.command;
      const command = [java, `-Drocketmq.zone=${ZONES[nodeIds.indexOf(near)]}`, ...args] as const;
      const options = { mode: 'steps', security: 'plaintext', topic: TOPIC } as const;
      const endpoints = cluster.nameServer;
      const client = new ForeignClient(owner, { ...program, command }, { ...options, endpoints });
      const sent: string[] = [];
      const sendOne = async (): Promise<true | null> => {
        const messageId = `m${sent.length}`;
        await producer.send([outgoing({ topic: TOPIC, messageId })]);
        sent.push(messageId);
        client.tell('1');
        return (await readsAt(near)) >= READS_MIN || null;
      };
      await waitFor('reads in the zone', sendOne, READ_TIMEOUT_MS);

      const idsOf = (wanted: string) =>
        client.received.flatMap(({ way, messageId }) => (way === wanted ? messageId : []));
      const hasAll = () => program.ways.every((way) => idsOf(way).length >= sent.length);
      await client.until('every message in each way', hasAll, READ_TIMEOUT_MS);
      for (const way of program.ways) deepEqual(idsOf(way).sort(), sent.toSorted());
      equal(await readsAt(other), 0);
    }, LONG_BODY_TIMEOUT_MS),
);
