/** A broker whose database has a damaged page rebuilds it, and serves every message. */
import { equal, match, ok } from 'node:assert/strict';
import { truncateSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import {
  ALWAYS_CHECKED_SIZE_BYTES_MAX,
  CRASH_LOOP_RUN_COUNT,
} from '../../../src/store/state/limits.ts';
import { outgoing } from '../../broker/broker-fixture.ts';
import { DatabaseFile } from '../../store/damaged-database.ts';
import { clientOf, readWholeTopic } from '../helpers/audit.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const MESSAGE_COUNT = 3_000;
const BATCH_SIZE = 100;
const topic = 'orders';
/** Otherwise the scrubber may meet the page before the reader does, and LMDB ends a cursor's step in another way than a lookup. */
const UNSCRUBBED = ['--scrub-rate-bytes', '0'];

/** A stopped group of one, with a damaged page in the middle of its consume queue. */
async function aDamagedNode(
  t: TestContext,
  change: (page: Buffer) => unknown,
  brokerArgs = UNSCRUBBED,
) {
  const cluster = await TestCluster.start({ nodeCount: 1, brokerArgs });
  t.after(() => cluster.close());
  const client = clientOf(cluster);
  t.after(() => client.close());
  await client.topicPut(topic, 1);
  for (let first = 0; first < MESSAGE_COUNT; first += BATCH_SIZE) {
    const ids = Array.from({ length: BATCH_SIZE }, (_, i) => `id-${first + i}`);
    await client.send(ids.map((messageId) => outgoing({ topic, messageId })));
  }
  await cluster.kill('n1', 'SIGTERM');
  const directory = join(cluster.node('n1').directory, 'derived/1');
  const file = new DatabaseFile(directory);
  const chunks = file.leaves.filter(({ keys }) => keys.every((key) => key.startsWith('Q')));
  file.damage(chunks[chunks.length >> 1]!.number, change);
  /** Too large to be checked at every start. LMDB ignores what follows its last page. */
  const enlarge = () =>
    truncateSync(join(directory, 'data.mdb'), 2 * ALWAYS_CHECKED_SIZE_BYTES_MAX);
  return { cluster, enlarge };
}

async function servesEverything(cluster: TestCluster, why: RegExp): Promise<void> {
  await cluster.startNode('n1');
  await cluster.leader();
  const messages = await readWholeTopic(cluster, topic);
  equal(new Set(messages.map(({ messageId }) => messageId)).size, MESSAGE_COUNT);
  const setAside = /^.*derived\.set_aside.*$/m.exec(cluster.logOf('n1'));
  match(setAside?.[0] ?? '', why);
}

/** @returns how the node ended */
async function endOfReading(cluster: TestCluster): Promise<number | NodeJS.Signals> {
  await cluster.startNode('n1');
  await cluster.leader();
  const [read] = await Promise.allSettled([readWholeTopic(cluster, topic)]);
  equal(read.status, 'rejected');
  return cluster.exitOf('n1');
}

test('a small database is checked and rebuilt before the node serves', async (t) => {
  const { cluster } = await aDamagedNode(t, (page) => page.fill(0));
  await servesEverything(cluster, /has a wrong header/);
});

test('a read error in a large database ends the node, and the next start rebuilds', async (t) => {
  const { cluster, enlarge } = await aDamagedNode(t, (page) => page.fill(0));
  enlarge();
  equal(await endOfReading(cluster), 76);
  await servesEverything(cluster, /MDB_CORRUPTED/);
});

test('a large database that keeps ending the node by a signal is rebuilt', async (t) => {
  // A branch without keys fails an assertion of LMDB.
  const { cluster, enlarge } = await aDamagedNode(t, (page) => page.writeUInt32LE(1, 18));
  enlarge();
  for (let run = 0; run < CRASH_LOOP_RUN_COUNT; run++)
    ok(typeof (await endOfReading(cluster)) === 'string');
  await servesEverything(cluster, /has a wrong header/);
});

test('a damaged page of a large database that only the scrubber meets is rebuilt', async (t) => {
  const { cluster, enlarge } = await aDamagedNode(t, (page) => page.fill(0), []);
  enlarge();
  for (let run = 0; run < CRASH_LOOP_RUN_COUNT; run++) {
    await cluster.startNode('n1');
    equal(await cluster.exitOf('n1'), 'SIGABRT');
  }
  await servesEverything(cluster, /has a wrong header/);
});

test('a large database that has lost rows of a queue without an error is rebuilt', async (t) => {
  const { cluster, enlarge } = await aDamagedNode(t, (page) => page.fill(0, 24));
  enlarge();
  equal(await endOfReading(cluster), 76);
  await servesEverything(cluster, /is damaged/);
});
