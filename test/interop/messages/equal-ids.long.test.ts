/**
 * Worker threads of one process: the official client gives them the same message ids. Each message is
 * another one all the same, and none of them may be missing.
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { once } from 'node:events';
import { after, before, suite, type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import { readWholeTopic } from '../helpers/audit.ts';
import { inTime } from '../helpers/deadline.ts';
import type { ProducerThreadNews, ProducerThreadPlan } from '../helpers/producer-thread.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const THREADS = 2;
const SENDS_OF_EACH = 100;
const script = fileURLToPath(new URL('../helpers/producer-thread.js', import.meta.url));

suite('producers with equal message ids', { timeout: 120_000 }, () => {
  let cluster: TestCluster;
  before(async () => {
    cluster = await TestCluster.start();
  });
  after(async () => {
    await cluster.close();
  });

  /** @param createdAtMs null: each thread has its own client id, as a rule */
  async function allStored(
    t: TestContext,
    topic: string,
    bodies: readonly (readonly string[])[],
    createdAtMs: number | null,
  ): Promise<void> {
    const workers = bodies.map((each) => {
      const endpoints = cluster.nodes[0]!.grpc;
      const plan: ProducerThreadPlan = { endpoints, topic, bodies: each, createdAtMs };
      const worker = new Worker(script, { workerData: plan });
      t.after(() => worker.terminate());
      return worker;
    });
    const news = async (): Promise<readonly ProducerThreadNews[]> =>
      inTime(
        'all threads',
        Promise.all(workers.map(async (worker) => (await once(worker, 'message'))[0])),
      );
    deepEqual(new Set(await news()), new Set(['ready']));
    const sending = news();
    for (const worker of workers) worker.postMessage('go');
    const ids = (await sending).flat();
    equal(ids.length, THREADS * SENDS_OF_EACH);
    const equalIds = ids.length - new Set(ids).size;
    t.diagnostic(`${equalIds} ids were given twice`);
    ok(equalIds > 0, 'the client has come to give unique ids: this test needs another way');
    const stored = await readWholeTopic(cluster, topic);
    deepEqual(stored.map(({ body }) => Buffer.from(body).toString()).sort(), bodies.flat().sort());
  }

  const bodiesOf = (thread: number): readonly string[] =>
    Array.from({ length: SENDS_OF_EACH }, (_, i) => `message ${i} of thread ${thread}`);

  test('every message of two worker threads is stored', (t) =>
    allStored(t, 'equal-ids', [bodiesOf(0), bodiesOf(1)], null));

  test('also when they start in one millisecond, hence with one client id, and send the same', (t) =>
    allStored(t, 'equal-clients', [bodiesOf(0), bodiesOf(0)], Date.now()));
});
