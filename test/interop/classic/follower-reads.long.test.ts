/** The classic Java client replays a backlog at a follower, and goes on when that follower is the only node left. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { KIB } from '../../../src/base/sizes.ts';
import { CLI_EXIT } from '../../../src/cli/invocation/exit-codes.ts';
import { outgoing } from '../../broker/broker-fixture.ts';
import { clientOf } from '../helpers/audit.ts';
import { aWorkingDirectory, mqRaft } from '../helpers/dev-process.ts';
import { ForeignClient } from '../helpers/foreign-client.ts';
import { classicJavaProgram } from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import { LONG_BODY_TIMEOUT_MS, owning } from '../helpers/owner.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const TOPIC = 'backlog';
const BATCH_SIZE = 32;
const COUNT = 100 * BATCH_SIZE;
const FIRST_COUNT = 600;
/** A start of the client, or two refreshes of its route. */
const READ_TIMEOUT_MS = 90_000;

for (const version of ['4.9.8', '5.5.0']) {
  testWith(
    await classicJavaProgram(version, 'BacklogReader'),
    `the classic Java client ${version} reads a backlog at a follower, also after the majority is killed`,
    (program) =>
      owning(async (owner) => {
        const brokerArgs = ['--follower-read-bytes', String(256 * KIB)];
        const cluster = await TestCluster.start({ brokerArgs });
        owner.after(() => cluster.close());
        await fill(cluster);
        const endpoints = cluster.nameServer;
        const options = { mode: 'steps', endpoints, security: 'plaintext', topic: TOPIC } as const;
        const client = new ForeignClient(owner, program, options);
        const idsOf = (wanted: string) =>
          client.received.flatMap(({ way, messageId }) => (way === wanted ? messageId : []));
        const consumed = (count: number) =>
          client.until(
            `${count} messages in each way`,
            () => program.ways.every((way) => idsOf(way).length >= count),
            READ_TIMEOUT_MS,
          );

        client.tell(String(FIRST_COUNT));
        await consumed(FIRST_COUNT);
        const nodeIds = cluster.nodes.map(({ nodeId }) => nodeId);
        const counts = await Promise.all(nodeIds.map((id) => readsAt(cluster, id, 'confirmed')));
        const survivor = nodeIds[counts.indexOf(Math.max(...counts))]!;
        ok(Math.max(...counts) >= FIRST_COUNT / BATCH_SIZE, `reads at followers: ${counts}`);

        await Promise.all(nodeIds.filter((id) => id !== survivor).map((id) => cluster.kill(id)));
        await waitFor('the loss of the leader', async () => {
          const metrics = await cluster.metrics(survivor);
          return metrics?.get('mqraft_raft_role{role="follower"}') === 0 || null;
        });
        client.tell(String(COUNT - FIRST_COUNT));
        await consumed(COUNT);
        const all = Array.from({ length: COUNT }, (_, at) => `m${at}`).sort();
        for (const way of program.ways) deepEqual(idsOf(way).sort(), all);
        ok((await readsAt(cluster, survivor, 'unconfirmed')) > 0);

        const find = (id: string) =>
          mqRaft(owner, aWorkingDirectory(owner), 'message', 'find', id, '--namesrv', endpoints);
        const found = await find('m7');
        equal(found.code, CLI_EXIT.ok, found.stderr);
        match(found.stdout, /m7/);
        match(found.stderr, /no leader/);
        equal((await find('absent')).code, CLI_EXIT.unavailable);
      }, LONG_BODY_TIMEOUT_MS),
  );
}

async function fill(cluster: TestCluster): Promise<void> {
  const client = clientOf(cluster);
  try {
    await client.topicPut(TOPIC, 2);
    const message = { topic: TOPIC, body: new Uint8Array(KIB) };
    for (let from = 0; from < COUNT; from += BATCH_SIZE) {
      const ids = Array.from({ length: BATCH_SIZE }, (_, at) => `m${from + at}`);
      await client.send(ids.map((messageId) => outgoing({ ...message, messageId })));
    }
    await cluster.converged();
  } finally {
    client.close();
  }
}

async function readsAt(cluster: TestCluster, nodeId: string, kind: string): Promise<number> {
  return (await cluster.metrics(nodeId))?.get(`mqraft_follower_reads_total{kind="${kind}"}`) ?? 0;
}
